/* The tests of src/model/lock share this fixture: one table, with its rows and a clock set by hand.
 */
#ifndef LOCK_LOCK_WORLD_H
#define LOCK_LOCK_WORLD_H

#include <stdio.h>

#include "base/endian.h"
#include "base/protocol/resp_reply.h"
#include "harness.h"
#include "model/data/row.h"
#include "model/data/slot.h"
#include "model/lock/table_internal.h"

#define TTL_MS 9000u
#ifndef SESSION
#define SESSION "session:6000:0123456789abcdef01234567"
#endif
#define SESSION_TTL_MS 6000u
#define TEXT(text) bytes_of_text(text)

struct lock_world {
    struct lock_table *table;
    uint64_t operations;
    uint64_t clock_us;
    uint64_t term;
    uint64_t memory_max;
    struct omap rows; /* by number */
    uint64_t row_writes;
    struct buf notices; /* "name event owner;" for each */
    struct buf items;   /* of the next request */
    struct buf reply;   /* to the last request */
    enum lock_reading reading;
    struct lock_stub needed; /* with LOCK_NEEDS_LENGTH */
};

static inline void on_put_row(void *owner, uint64_t number, const struct bytes *value)
{
    struct lock_world *w = owner;
    uint8_t key[sizeof number];
    put_u64_be(key, number);
    w->row_writes++;
    if (value != NULL) {
        omap_put(&w->rows, bytes_of(key, sizeof key), blob_copy(*value));
    } else {
        omap_remove(&w->rows, bytes_of(key, sizeof key));
    }
}

static inline void on_notice(void *owner, const struct lock_notice *n)
{
    static const char *const words[] =
        {" granted ", " changed ", " released ", " danger ", " lost ", " left "};
    struct lock_world *w = owner;
    buf_append_bytes(&w->notices, n->name);
    buf_append_text(&w->notices, words[n->event]);
    buf_append_bytes(&w->notices, lock_session_ttl(n->owner) > 0 ? TEXT("S") : n->owner);
    buf_append_text(&w->notices, ";");
}

static inline struct lock_table *world_new_table(struct lock_world *w)
{
    return lock_table_create(&(struct lock_table_options){&w->operations,
                                                          .put_row = on_put_row,
                                                          .notice = on_notice,
                                                          .owner = w});
}

static inline void world_lead(struct lock_world *w)
{
    lock_table_lead(w->table, ++w->term, w->clock_us);
}

static inline void world_start(struct lock_world *w)
{
    *w = (struct lock_world){.operations = 100, .clock_us = 1};
    w->table = world_new_table(w);
    omap_init(&w->rows);
    buf_init(&w->notices, SIZE_MAX / 2);
    buf_init(&w->items, SIZE_MAX / 2);
    buf_init(&w->reply, SIZE_MAX / 2);
    world_lead(w);
}

/* Replaces the table by one that is loaded from the rows, and that does not lead. */
static inline void world_reload(struct lock_world *w)
{
    struct lock_table *t = world_new_table(w);
    struct omap_item item;
    for (const struct omap_node *at = NULL; omap_next(&w->rows, &at, &item);) {
        CHECK_EQ(lock_table_load(t, get_u64_be(item.key.data), blob_bytes(item.value)), STATUS_OK);
    }
    CHECK_EQ(lock_table_rows(t), lock_table_rows(w->table));
    CHECK_EQ(lock_table_hash(t), lock_table_hash(w->table));
    lock_table_destroy(w->table);
    w->table = t;
}

static inline void world_free(struct lock_world *w)
{
    lock_table_destroy(w->table);
    omap_deinit(&w->rows);
    buf_deinit(&w->notices);
    buf_deinit(&w->items);
    buf_deinit(&w->reply);
}

static inline void world_stop(struct lock_world *w)
{
    world_reload(w);
    world_free(w);
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Runs a request with the items that are in w->items, and returns its reply. */
static inline struct bytes run(struct lock_world *w, struct lock_request r)
{
    struct buf encoded;
    struct lock_call call = {
        .time_ms = w->clock_us / MS_US,
        .clock_us = w->clock_us,
        .term = w->term,
        .memory_max = w->memory_max,
        .node = 3,
        .start_number = 4,
        .slot_end = SLOT_COUNT,
        .resp = 2,
        .reply = &w->reply,
    };
    buf_init(&encoded, SIZE_MAX / 2);
    r.items = buf_bytes(&w->items);
    lock_request_append(&encoded, &r);
    buf_clear(&w->items, SIZE_MAX);
    buf_clear(&w->reply, SIZE_MAX);
    CHECK_EQ(lock_request_read(buf_bytes(&encoded), &r), STATUS_OK);
    if (lock_verb_effect(r.verb) == LOCK_READS) {
        w->reading = lock_table_read(w->table, &r, &call, &w->needed);
    } else {
        lock_table_apply(w->table, &r, &call);
    }
    buf_deinit(&encoded);
    return buf_bytes(&w->reply);
}

/* Each character of `names` is a name. */
static inline struct bytes run_named(struct lock_world *w, const char *names, struct lock_request r)
{
    for (; *names != '\0'; names++) {
        lock_name_append(&w->items, bytes_of(names, 1));
    }
    return run(w, r);
}

static inline struct bytes run_stub(struct lock_world *w, struct lock_stub s, struct lock_request r)
{
    lock_stub_append(&w->items, &s);
    return run(w, r);
}

static inline struct resp_value value_of(struct bytes reply)
{
    struct resp_value value;
    CHECK_EQ(resp_value_read(&reply, &value), STATUS_OK);
    return value;
}

/* Returns a stub of zeros if the reply has none at that position. */
static inline struct lock_stub stub_at(struct bytes reply, size_t position)
{
    struct resp_value value = value_of(reply);
    struct lock_stub stub = {0};
    for (size_t i = 0; i <= position && value.type == RESP_TYPE_BULK; i++) {
        stub = lock_stub_take(&value.text, &stub) ? stub : (struct lock_stub){0};
    }
    return stub;
}

static inline bool has_text(struct bytes reply, const char *text)
{
    for (size_t at = 0; at + strlen(text) <= reply.size; at++) {
        if (bytes_equal_text(bytes_of(reply.data + at, strlen(text)), text)) {
            return true;
        }
    }
    return false;
}

static inline struct lock_request wish(const char *owner, unsigned flags)
{
    return (struct lock_request){LOCK_ACQUIRE, flags, TTL_MS, .count = 1, .owner = TEXT(owner)};
}

static inline struct lock_stub take_as(struct lock_world *w,
                                       const char *names,
                                       struct lock_request r)
{
    return stub_at(run_named(w, names, r), 0);
}

static inline struct lock_stub take(struct lock_world *w,
                                    const char *names,
                                    const char *owner,
                                    unsigned flags)
{
    return take_as(w, names, wish(owner, flags));
}

static inline int64_t release(struct lock_world *w,
                              const char *name,
                              const char *owner,
                              uint64_t token)
{
    struct lock_request r = {LOCK_RELEASE, .number = token, .owner = TEXT(owner)};
    return value_of(run_named(w, name, r)).integer;
}

static inline struct lock_stub look(struct lock_world *w, struct lock_stub stub, unsigned flags)
{
    return stub_at(run_stub(w, stub, (struct lock_request){LOCK_LOOK, .flags = flags}), 0);
}

static inline struct bytes of_session(struct lock_world *w, enum lock_verb verb, uint64_t number)
{
    return run(w, (struct lock_request){verb, .number = number, .owner = TEXT(SESSION)});
}

static inline void end(struct lock_world *w, struct lock_stub stub)
{
    (void)run_stub(w, stub, (struct lock_request){LOCK_END, .number = w->term});
}

/* ---- time ------------------------------------------------------------------------------------ */

/* Lets time pass, and returns the first lease that runs out. Its END is not applied. */
static inline struct lock_stub pass_to_due(struct lock_world *w, uint64_t ms)
{
    struct lock_stub stub;
    w->clock_us += ms * MS_US;
    while (lock_table_next_due(w->table) <= w->clock_us) {
        if (lock_table_take_due(w->table, w->clock_us, &stub)) {
            return stub;
        }
    }
    return (struct lock_stub){0};
}

static inline void pass(struct lock_world *w, uint64_t ms)
{
    for (struct lock_stub due = pass_to_due(w, ms); due.number != 0; due = pass_to_due(w, 0)) {
        end(w, due);
    }
}

/* Checks the notices since the last check. */
#define CHECK_TOLD(w, text)                                                                        \
    (CHECK_BYTES(buf_bytes(&(w)->notices), TEXT(text)), buf_clear(&(w)->notices, SIZE_MAX))

/* Returns the object that FENCE would read, or one of zeros. */
static inline struct object holders_of(struct lock_world *w, const char *name)
{
    struct object object = {0};
    const struct blob *row = lock_table_holders(w->table, TEXT(name));
    if (row != NULL) {
        CHECK_EQ(object_decode(blob_bytes(row), &object), STATUS_OK);
    }
    return object;
}

#endif
