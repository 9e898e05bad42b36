/*
 * A tree in memory. Every operation through it also checks the promises of znode.h: one that stops
 * has done nothing, none pauses after a write, a read uses only named rows, and a row that is said
 * to be absent is.
 */
#ifndef UNIT_ZNODE_FIXTURE_H
#define UNIT_ZNODE_FIXTURE_H

#include <stdio.h>

#include "model/keyspace/page_view.h"
#include "model/znode/acl.h"
#include "model/znode/request.h"
#include "model/znode/znode.h"

#define TEXT(literal) bytes_of((literal), sizeof(literal) - 1)
#define ANYONE(permissions) TEXT("\0\0\0\1\0\0\0" permissions "\0\0\0\5world\0\0\0\6anyone")

static struct fixture {
    struct page_view base;
    struct omap rows;
    struct omap cached; /* during one operation */
    struct omap missed;
    struct znode_call call;
    struct buf request;
    struct buf reply;
    struct buf events; /* of the last operation; "!" marks those that not anyone may see */
    struct decoder body;
    bool is_in_multi;
} f;

static inline enum status fixture_get(struct view *v, struct bytes key, struct object *out_object)
{
    struct omap_item item;
    (void)v;
    if (!omap_has(&f.cached, key)) {
        omap_put(&f.missed, key, NULL);
        return STATUS_NOT_CACHED;
    }
    return omap_get(&f.rows, key, &item) ? object_of_row(item.value, out_object) : STATUS_NOT_FOUND;
}

static inline enum status fixture_put(struct view *v, struct bytes key, const struct object *object)
{
    CHECK(omap_has(&f.cached, key));
    omap_put(&f.rows, key, object_row(object, NULL));
    page_view_of(v)->writes++;
    return STATUS_OK;
}

static inline enum status fixture_delete(struct view *v, struct bytes key)
{
    CHECK(omap_has(&f.cached, key));
    omap_remove(&f.rows, key);
    page_view_of(v)->writes++;
    return STATUS_OK;
}

static inline bool fixture_cache(void *ctx, struct bytes key)
{
    (void)ctx;
    omap_put(&f.cached, key, NULL);
    return true;
}

static inline void fixture_know_absent(struct view *v, struct bytes key)
{
    CHECK(!omap_has(&f.rows, key));
    fixture_cache(v, key);
}

static inline void fixture_select(struct view *v, uint8_t database)
{
    CHECK(v == f.call.view && database == DATABASE_ZNODES);
}

static inline void fixture_spare(struct view *v, const struct extent *extent)
{
    (void)v;
    (void)extent;
}

static inline bool fixture_pause(struct execution *e)
{
    struct omap_item item;
    CHECK_EQ(f.base.writes, 0);
    for (const struct omap_node *at = NULL; omap_next(&f.missed, &at, &item);) {
        fixture_cache(NULL, item.key);
    }
    omap_deinit(&f.missed);
    e->work = 0;
    return page_view_pause(e);
}

static inline void fixture_changed(void *ctx, const struct znode_event *event)
{
    (void)ctx;
    CHECK_EQ(event->zxid, f.call.summary.zxid);
    buf_append(&f.events, &"?+-=#?*"[event->event], 1);
    buf_append_bytes(&f.events, event->path);
    buf_append_text(&f.events, event->acl.size > 0 ? "! " : " ");
}

/* Runs an operation as a shard does: once without pauses, and if need be again with them. */
static inline void operate(bool (*operation)(struct znode_call *))
{
    omap_deinit(&f.cached);
    omap_deinit(&f.missed);
    CHECK(znode_each_key(buf_bytes(&f.request), f.call.session, fixture_cache, NULL));
    f.reply.size = f.events.size = 0;
    f.base.writes = f.base.pauses = f.base.execution.work = 0;
    f.base.execution.pause = NULL;
    if (!operation(&f.call)) {
        CHECK_EQ(f.base.writes + f.reply.size + f.events.size, 0);
        f.base.execution.pause = fixture_pause;
        CHECK(operation(&f.call));
    }
    CHECK_EQ(f.base.writes > 0, f.call.has_new_zxid);
    f.request.size = 0;
}

static inline void fixture_open(void)
{
    static const struct view_ops ops = {
        .get = fixture_get,
        .put = fixture_put,
        .delete = fixture_delete,
        .select = fixture_select,
        .spare = fixture_spare,
        .get_page = page_view_get_page,
        .put_page = page_view_put_page,
        .damaged = page_view_damaged,
        .know_absent = fixture_know_absent,
    };
    f = (struct fixture){.call = {.database = DATABASE_ZNODES, .session = 1, .now_ms = 1000}};
    page_view_init(&f.base);
    f.base.view.ops = &ops;
    f.base.execution.work_max = WORK_STEP;
    f.call.view = &f.base.view;
    f.call.changed = fixture_changed;
    omap_init(&f.rows);
    omap_init(&f.cached);
    omap_init(&f.missed);
    buf_init(&f.request, SIZE_MAX / 2);
    buf_init(&f.reply, SIZE_MAX / 2);
    buf_init(&f.events, SIZE_MAX / 2);
    operate(znode_advance);
}

static inline void fixture_close(void)
{
    page_view_deinit(&f.base);
    omap_deinit(&f.rows);
    omap_deinit(&f.cached);
    omap_deinit(&f.missed);
    buf_deinit(&f.request);
    buf_deinit(&f.reply);
    buf_deinit(&f.events);
}

/* ---- requests -------------------------------------------------------------------------------- */

static inline bool fixture_answer(struct znode_call *call)
{
    struct bytes request = buf_bytes(&f.request);
    bool reads = znode_access_of(request) == ZNODE_READS;
    return (reads ? znode_read : znode_write)(call, request, &f.reply);
}

/* Returns the error of f.request, and leaves its body in f.body. A part waits for end_multi. */
static inline int32_t submit(void)
{
    if (f.is_in_multi) {
        return ZK_OK;
    }
    operate(fixture_answer);
    f.body = decoder_of(buf_bytes(&f.reply));
    CHECK_EQ(jute_i64(&f.body), f.call.summary.zxid);
    return jute_i32(&f.body);
}

static inline void begin(int32_t opcode, const char *path)
{
    if (f.is_in_multi) {
        jute_put_part(&f.request, opcode, -1);
    } else {
        jute_put_i32(&f.request, opcode);
    }
    jute_put_bytes(&f.request, bytes_of_text(path));
}

static inline void begin_multi(int32_t opcode)
{
    jute_put_i32(&f.request, opcode);
    f.is_in_multi = true;
}

static inline int32_t end_multi(void)
{
    jute_put_parts_end(&f.request);
    f.is_in_multi = false;
    return submit();
}

static inline int32_t next_failed_part(void)
{
    CHECK(jute_i32(&f.body) == ZK_FAILED_PART && !jute_bool(&f.body));
    int32_t error = jute_i32(&f.body);
    CHECK_EQ(jute_i32(&f.body), error);
    return error;
}

/* A TTL is 100 ms. */
static inline int32_t create(const char *path, enum zk_mode mode)
{
    begin(mode >= ZK_MODE_TTL ? ZK_CREATE_TTL : ZK_CREATE, path);
    jute_put_nullable(&f.request, (struct bytes){0});
    buf_append_bytes(&f.request, ANYONE("\37"));
    jute_put_i32(&f.request, (int32_t)mode);
    if (mode >= ZK_MODE_TTL) {
        jute_put_i64(&f.request, 100);
    }
    return submit();
}

static inline int32_t erase(const char *path)
{
    begin(ZK_DELETE, path);
    jute_put_i32(&f.request, ZK_ANY_VERSION);
    return submit();
}

static inline int32_t set_size(const char *path, size_t size)
{
    begin(ZK_SET_DATA, path);
    jute_put_i32(&f.request, (int32_t)size);
    memset(encoder_append(&f.request, size).at, 'x', size);
    jute_put_i32(&f.request, ZK_ANY_VERSION);
    return submit();
}

static inline int32_t look(int32_t opcode, const char *path)
{
    begin(opcode, path);
    jute_put_bool(&f.request, false);
    return submit();
}

/* Returns the number or the length with which the body of a read begins. */
static inline int32_t number(int32_t opcode, const char *path)
{
    CHECK_EQ(look(opcode, path), ZK_OK);
    return jute_i32(&f.body);
}

static inline struct zk_stat stat_of(const char *path)
{
    CHECK_EQ(look(ZK_EXISTS, path), ZK_OK);
    return jute_stat(&f.body);
}

/* The result is valid until the next call. */
static inline const char *numbered(const char *prefix, unsigned n)
{
    static char path[64];
    (void)snprintf(path, sizeof path, "%s%010u", prefix, n);
    return path;
}

#define CHECK_EVENTS(text) CHECK_BYTES(buf_bytes(&f.events), TEXT(text))

#endif
