/* The tests of records share these objects, and the way to send them. */
#ifndef SHARD_FILL_WORLD_H
#define SHARD_FILL_WORLD_H

#include "loading_world.h"
#include "model/format/backup_record.h"

static struct script_world sw;

/* Runs a command for each number from 1 to `count`, whatever it replies. # stands for the number.
 */
static inline void repeat(struct shard_world *w, unsigned count, const char *text)
{
    struct buf line;
    buf_init(&line, MIB);
    for (unsigned i = 1; i <= count; i++) {
        struct ask a;
        buf_clear(&line, MIB);
        for (const char *c = text; *c != '\0'; c++) {
            if (*c == '#') {
                buf_printf(&line, "%u", i);
            } else if (*c == '_') {
                buf_printf(&line, "%0900u", 0u);
            } else {
                buf_append(&line, c, 1);
            }
        }
        buf_append(&line, "", 1);
        w->watermark = w->sequence;
        ask(w, &a, (const char *)line.data);
        await(w, &a);
        buf_deinit(&a.reply);
    }
    buf_deinit(&line);
}

static inline void append_key(struct shard_world *w, const char *name, struct buf *out)
{
    struct backup_record r = {BACKUP_OBJECT, .key.name = bytes_of_text(name)};
    struct view *view = &w->shard->read_view.base;
    w->store.is_starting = true; /* It then misses no row. */
    shard_view_begin(w->shard, &w->shard->read_view, 0);
    CHECK_EQ(view_get(view, r.key.name, &r.object), STATUS_OK);
    r.object.version = r.object.created_version = 1;
    backup_record_append(out, &r);
    for (uint32_t i = 0; i < r.object.extent.count; i++) {
        struct page_name page_name = extent_page(&r.object.extent, i);
        struct blob *page = NULL;
        CHECK_EQ(view->ops->get_page(view, &page_name, &page), STATUS_OK);
        backup_record_append(out, &(struct backup_record){BACKUP_PAGE, .bytes = blob_bytes(page)});
    }
    w->store.is_starting = false;
}

#define ELEMENTS 6u
#define STEPS_MAX 5u

/* Each step runs for all elements. An underscore is 900 zeros, so all of these have pages. */
static const struct sample {
    const char *making[STEPS_MAX];
    const char *using[STEPS_MAX];
} samples[] = {
    {{"RPUSH k _# _ _", "LPOP k 2"}, {"LPUSH k _", "RPOP k 2"}},
    {{"HSET k # _", "HPEXPIRE k 9999# FIELDS 2 1 5"}, {"HPEXPIRE k 1 FIELDS 1 #", "HGETALL k"}},
    {{"SADD k _#"}, {"SPOP k"}},
    {{"ZADD k # _#"}, {"ZPOPMIN k"}},
    {{"SETRANGE k 16384 #"}, {"GET k"}},
    {{"XADD k # f _",
      "XGROUP CREATE k g 4",
      "XREADGROUP GROUP g c# COUNT 1 STREAMS k >",
      "XTRIM k MAXLEN 5"},
     {"XINFO STREAM k FULL", "XACK k g #", "XGROUP DELCONSUMER k g c#", "XDEL k #"}},
};
#define SAMPLE_COUNT (sizeof samples / sizeof samples[0])

static inline void run_steps(struct shard_world *w, const char *const steps[STEPS_MAX])
{
    for (unsigned i = 0; i < STEPS_MAX && steps[i] != NULL; i++) {
        repeat(w, ELEMENTS, steps[i]);
    }
}

/* Returns the first letter of the reply: that of OK, ERR or TRYAGAIN. */
static inline char fill(struct shard_world *w, struct loading_fill head, struct bytes bytes)
{
    struct bytes args[ARGS_MAX];
    struct buf encoded;
    struct ask a;
    size_t count = words_of("DOUGONG FILL k", args);
    buf_init(&encoded, MIB);
    head.first = head.after;
    loading_fill_append(&encoded, &head);
    args[count++] = buf_bytes(&encoded);
    args[count++] = bytes;
    w->watermark = w->sequence;
    ask_args(w, &a, args, count, (struct request_id){0}, 0);
    await(w, &a);
    char letter = (char)a.reply.data[1];
    buf_deinit(&a.reply);
    buf_deinit(&encoded);
    return letter;
}

static inline void finish(struct shard_world *w, enum loading_phase phase)
{
    CHECK_EQ(enter(w, phase), phase);
    for (unsigned i = 0; shard_page_counts(w->shard).chores > 0; i++) {
        CHECK(i < TIMEOUT_MS);
        tick(w);
    }
    CHECK(shard_audit_pages(w->shard) && shard_audit_bands(w->shard));
}

#endif
