/*
 * Fuzzes a lock table with rows, and then with requests, time and changes of leader; and notices.
 * The input is a series of records: a kind, a size and the bytes. Afterwards the table's rows must
 * load into an equal table, and with enough time all leases must end.
 */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/endian.h"
#include "base/limits.h"
#include "base/omap.h"
#include "base/protocol/resp_reply.h"
#include "model/data/slot.h"
#include "model/lock/table.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum kind {
    KIND_REQUEST,
    KIND_ROW,
    KIND_NOTICE,
    KIND_TIME, /* 100 ms pass for each of its bytes. */
    KIND_LEADER,
    KIND_COUNT
};

struct group {
    struct lock_table *table;
    struct omap rows;
    struct buf out;
    uint64_t operations;
    uint64_t clock_us;
    uint64_t term; /* 0 while rows may be loaded */
};

static void put_row(void *owner, uint64_t number, const struct bytes *value)
{
    struct group *g = owner;
    uint8_t key[sizeof number];
    put_u64_be(key, number);
    if (value != NULL) {
        omap_put(&g->rows, bytes_of(key, sizeof key), blob_copy(*value));
    } else {
        omap_remove(&g->rows, bytes_of(key, sizeof key));
    }
}

static void on_notice(void *owner, const struct lock_notice *notice)
{
    struct buf out;
    struct lock_notice back;
    (void)owner;
    buf_init(&out, SIZE_MAX / 2);
    lock_notice_append(&out, notice);
    ensure(lock_notice_read(buf_bytes(&out), &back) && bytes_equal(back.name, notice->name));
    lock_notice_text(notice, &out);
    lock_notice_push(notice, &out);
    buf_deinit(&out);
}

static struct lock_table *create_table(struct group *g)
{
    return lock_table_create(&(struct lock_table_options){&g->operations,
                                                          .put_row = put_row,
                                                          .notice = on_notice,
                                                          .owner = g});
}

static bool accept_name(void *ctx, struct bytes name)
{
    (void)ctx;
    return name.size <= LIMIT_LOCK_NAME_BYTES;
}

static void run(struct group *g, const struct lock_request *r)
{
    struct lock_stub stub;
    struct bytes name;
    size_t size = 0;
    struct lock_call call = {
        .clock_us = g->clock_us,
        .term = g->term,
        .slot_end = SLOT_COUNT,
        .resp = r->client % 2 == 0 ? 2 : 3,
        .reply = &g->out,
    };
    buf_clear(&g->out, SIZE_MAX);
    if (lock_verb_effect(r->verb) == LOCK_READS) {
        (void)lock_table_read(g->table, r, &call, &stub);
    } else {
        ensure(lock_table_each_name(g->table, r, accept_name, NULL));
        lock_table_apply(g->table, r, &call);
    }
    ensure(g->out.size == 0 || resp_reply_size(buf_bytes(&g->out), &size) == STATUS_OK);
    ensure(size == g->out.size);
    if (lock_name_take(&(struct bytes){r->items.data, r->items.size}, &name)) {
        (void)lock_table_holders(g->table, name);
    }
}

static void pass_time(struct group *g, uint64_t ms)
{
    struct buf items;
    struct lock_stub stub;
    buf_init(&items, LOCK_STUB_BYTES);
    g->clock_us += ms * 1000;
    while (lock_table_next_due(g->table) <= g->clock_us) {
        if (lock_table_take_due(g->table, g->clock_us, &stub)) {
            buf_clear(&items, SIZE_MAX);
            lock_stub_append(&items, &stub);
            run(g, &(struct lock_request){LOCK_END, .number = g->term, .items = buf_bytes(&items)});
        }
    }
    buf_deinit(&items);
}

static void take_record(struct group *g, enum kind kind, struct bytes bytes)
{
    struct lock_request request;
    struct lock_notice notice;
    if (kind == KIND_LEADER || (kind != KIND_ROW && g->term == 0)) {
        lock_table_lead(g->table, ++g->term, g->clock_us);
    }
    if (kind == KIND_REQUEST && lock_request_read(bytes, &request) == STATUS_OK) {
        run(g, &request);
    } else if (kind == KIND_NOTICE && lock_notice_read(bytes, &notice)) {
        on_notice(g, &notice);
    } else if (kind == KIND_TIME) {
        pass_time(g, 100 * bytes.size);
    } else if (kind == KIND_ROW && g->term == 0 &&
               lock_table_load(g->table, ++g->operations, bytes) == STATUS_OK) {
        put_row(g, g->operations, &bytes);
    }
}

static void check_rows(struct group *g)
{
    struct lock_table *again = create_table(g);
    struct omap_item item;
    for (const struct omap_node *at = NULL; omap_next(&g->rows, &at, &item);) {
        ensure(lock_table_load(again, get_u64_be(item.key.data), blob_bytes(item.value)) ==
               STATUS_OK);
    }
    ensure(lock_table_hash(again) == lock_table_hash(g->table));
    lock_table_destroy(again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct group g = {.clock_us = 1};
    g.table = create_table(&g);
    omap_init(&g.rows);
    buf_init(&g.out, SIZE_MAX / 2);
    for (size_t at = 0; at + 2 <= size && data[at + 1] <= size - at - 2; at += 2u + data[at + 1]) {
        /* The allocation has the exact size, so that AddressSanitizer catches any overread. */
        struct blob *copy = blob_copy(bytes_of(data + at + 2, data[at + 1]));
        take_record(&g, (enum kind)(data[at] % KIND_COUNT), blob_bytes(copy));
        blob_unref(copy);
    }
    check_rows(&g);
    take_record(&g, KIND_TIME, (struct bytes){0});
    for (unsigned i = 0; i < 2; i++) { /* A holder can leave a delay. */
        pass_time(&g, LIMIT_LEASE_MS);
    }
    ensure(lock_table_rows(g.table) == 0 && g.rows.count == 0);
    lock_table_destroy(g.table);
    omap_deinit(&g.rows);
    buf_deinit(&g.out);
    return 0;
}
