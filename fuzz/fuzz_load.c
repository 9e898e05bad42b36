/* Fuzzes load reports. One that is accepted must be written back the same, and can be listed. */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "cluster/load_report.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct load_report report;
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
    while (load_report_next_key(&report, keys + count)) {
        load_report_add_key(&out, &keys[count++]);
    }
    ensure(bytes_equal(buf_bytes(&out), bytes_of(data, size)));
    count = hot_keys_merge(keys, count);
    for (size_t i = 0; i < count; i++) {
        hot_keys_write(&out, 3, &keys[i], 1);
    }
    buf_deinit(&out);
    return 0;
}
