/* Fuzzes load and size reports. One that is accepted must be written back the same. */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "cluster/reports/load_report.h"
#include "cluster/reports/size_report.h"
#include "command/admin/slowlog.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_sizes(struct bytes body)
{
    struct disk_use use;
    struct bytes sections;
    struct section section;
    struct buf out;
    if (size_report_read(body, &use, &sections) != STATUS_OK) {
        return;
    }
    buf_init(&out, body.size);
    size_report_start(&out, &use);
    while (size_report_next(&sections, &section)) {
        size_report_add(&out, &section);
    }
    ensure(bytes_equal(buf_bytes(&out), body));
    buf_deinit(&out);
}

/* Any report of slow commands must give exactly one valid reply. */
static void check_slow_commands(struct bytes body)
{
    struct buf reports;
    struct buf reply;
    size_t size = 0;
    buf_init(&reports, SIZE_MAX / 2);
    buf_init(&reply, MIB);
    resp_write_bulk(&reports, body);
    slowlog_write_merged(buf_bytes(&reports), 3, &reply);
    enum status status = resp_reply_size(buf_bytes(&reply), &size);
    ensure(status == STATUS_OK && size == reply.size);
    buf_deinit(&reply);
    buf_deinit(&reports);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct load_report report;
    check_sizes(bytes_of(data, size));
    check_slow_commands(bytes_of(data, size));
    if (load_report_read(bytes_of(data, size), LIMIT_GROUPS + 1, &report) != STATUS_OK) {
        return 0;
    }
    struct buf out;
    struct group_load load;
    struct hot_key keys[LIMIT_HOT_KEYS];
    uint32_t group = 0;
    size_t count = 0;
    buf_init(&out, MIB);
    load_report_start(&out);
    while (load_report_next_group(&report, &group, &load)) {
        load_report_add_group(&out, group, &load);
    }
    for (struct hot_key key; load_report_next_key(&report, &key);) {
        ensure(count < COUNT_OF(keys));
        load_report_add_key(&out, &key);
        keys[count++] = key;
    }
    ensure(bytes_equal(buf_bytes(&out), bytes_of(data, size)));
    count = hot_keys_merge(keys, count);
    for (size_t i = 0; i < count; i++) {
        hot_keys_write(&out, 3, &keys[i], 1);
    }
    buf_deinit(&out);
    return 0;
}
