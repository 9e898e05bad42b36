/* Runs commands on collections in memory, where they can be stopped and paused. */
#ifndef UNIT_COMMAND_COLLECTION_WORLD_H
#define UNIT_COMMAND_COLLECTION_WORLD_H

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "command/command.h"
#include "model/keyspace/page_view.h"

#define WORDS_MAX 16u
#define TOO_LARGE_REPLY "-ERR the reply would be larger than 67633152 bytes"

/* This is a page_view with any number of keys. */
static struct world {
    struct page_view p;
    struct view_ops ops;
    struct omap rows;
    struct buf reply;
    struct command_lookups lookups;
    struct bytes payload; /* The word "@" stands for this. */
    uint64_t seed;
    uint64_t now_ms;
    unsigned level;
    enum command_result result;
} world;

static inline enum status get_row(struct view *v, struct bytes key, struct object *out_object)
{
    (void)v;
    struct omap_item item;
    bool is_there = omap_get(&world.rows, key, &item) && item.value != NULL;
    enum status status = is_there ? object_of_row(item.value, out_object) : STATUS_NOT_FOUND;
    if (status != STATUS_OK) {
        return status;
    }
    object_hide_due_fields(out_object, world.now_ms);
    return object_is_expired(out_object, world.now_ms) ? STATUS_NOT_FOUND : STATUS_OK;
}

static inline enum status put_row(struct view *v, struct bytes key, const struct object *object)
{
    enum status status = page_view_put(v, key, object);
    omap_put(&world.rows, key, object != NULL ? blob_ref(world.p.row) : NULL);
    return status;
}

static inline enum status delete_row(struct view *v, struct bytes key)
{
    return put_row(v, key, NULL);
}

/* All databases share the rows. */
static inline void select_nothing(struct view *v, uint8_t database)
{
    (void)v;
    (void)database;
}

static inline void begin(void)
{
    world = (struct world){0};
    page_view_init(&world.p);
    world.ops = *world.p.view.ops;
    world.ops.get = get_row;
    world.ops.put = put_row;
    world.ops.select = select_nothing;
    world.ops.delete = delete_row;
    world.p.view.ops = &world.ops;
    omap_init(&world.rows);
    buf_init(&world.reply, SIZE_MAX / 2);
}

static inline void end(void)
{
    CHECK(!world.p.is_damaged);
    page_view_deinit(&world.p);
    omap_deinit(&world.rows);
    buf_deinit(&world.reply);
}

/* Runs a command and returns its reply. The word "#n" stands for n zero bytes. */
__attribute__((format(printf, 1, 2))) static inline const char *ask(const char *format, ...)
{
    static uint8_t zeros[LIMIT_VALUE_BYTES];
    char text[512];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(text, sizeof text, format, list);
    va_end(list);
    struct bytes args[WORDS_MAX];
    struct command_call call = {
        .args = args,
        .resp = 2,
        .reply = &world.reply,
        .view = &world.p.view,
        .now_ms = world.now_ms,
        .seed = world.seed,
        .level = world.level,
        .lookups = &world.lookups,
    };
    for (char *rest = text; rest != NULL;) {
        const char *word = strsep(&rest, " ");
        struct bytes plain = strcmp(word, "@") == 0 ? world.payload : bytes_of_text(word);
        args[call.arg_count++] =
            word[0] == '#' ? bytes_of(zeros, strtoul(word + 1, NULL, 10)) : plain;
    }
    world.reply.size = 0;
    world.p.writes = world.p.pauses = world.p.execution.work = 0;
    call.command = command_extended(command_find(args, call.arg_count), args, call.arg_count);
    world.result = call.command->handler(&call);
    CHECK(world.result == COMMAND_DONE || world.p.writes == 0);
    CHECK_EQ(world.p.execution.memory, 0);
    *buf_reserve(&world.reply, 1) = '\0';
    return (const char *)world.reply.data;
}

static inline bool starts(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static inline long number_in(const char *reply)
{
    return strtol(reply + 1, NULL, 10);
}

static inline bool pause_often(struct execution *e)
{
    e->work = 0;
    return page_view_pause(e);
}

/* Each command is stopped after every `stride` of work, until it succeeds. */
static inline void run_stopped(const char *const *commands,
                               size_t count,
                               uint64_t stride,
                               struct buf *replies)
{
    for (size_t i = 0; i < count; i++) {
        world.p.execution.work_max = 0;
        do {
            world.p.execution.work_max += stride;
            (void)ask("%s", commands[i]);
        } while (world.result == COMMAND_NOT_CACHED);
        CHECK(world.p.execution.work > 0 && world.p.execution.work <= world.p.execution.work_max);
        buf_append_bytes(replies, buf_bytes(&world.reply));
    }
}

/* Commands must give the same replies if they are stopped anywhere and run again. */
static inline void check_stops(void (*prepare)(void), const char *const *commands, size_t count)
{
    struct buf replies[2];
    for (unsigned i = 0; i < 2; i++) {
        buf_init(&replies[i], MIB);
        begin();
        prepare();
        run_stopped(commands, count, i == 0 ? UINT64_MAX : WORK_SEEK / 2, &replies[i]);
        end();
    }
    CHECK_BYTES(buf_bytes(&replies[1]), buf_bytes(&replies[0]));
    buf_deinit(&replies[0]);
    buf_deinit(&replies[1]);
}

#endif
