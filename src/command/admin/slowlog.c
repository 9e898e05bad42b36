#include "command/admin/slowlog.h"

#include <assert.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "command/secret.h"

/* Arguments are truncated at the same limits as in Redis. */
#define ARGS_SHOWN 32u
#define ARG_BYTES_SHOWN 128u
#define ENTRY_FIELDS 6u
#define MORE_BYTES 64u /* "... (n more bytes)" */

/* Every command gets a note and few are ever shown, so it is formatted only then. */
struct note {
    size_t arg_count;
    /* These are the arguments to show, with their full sizes. The bytes to show follow them. */
    struct bytes args[];
};

static_assert(ARGS_SHOWN * (ARG_BYTES_SHOWN + MORE_BYTES + RESP_FRAME_BYTES_MAX) <
                  SLOWLOG_NOTE_BYTES_MAX,
              "a note fits, and so does its text");

/* One allocation has the entry, its note, and the client's name. */
struct slowlog_entry {
    struct list link;
    uint64_t id;
    uint64_t wall_ms;
    uint64_t took_us;
    const struct note *note; /* a copy, whose pointers are not valid */
    struct bytes name;
    char peer[CLIENT_ADDRESS_BYTES];
};

void slowlog_init(struct slowlog *s)
{
    *s = (struct slowlog){0};
    list_init(&s->entries);
}

static void entry_destroy(struct slowlog_entry *e)
{
    list_remove(&e->link);
    mem_free(e);
}

static void cut_to(struct slowlog *s, uint64_t entries_max)
{
    while (s->count > entries_max) {
        s->count--;
        entry_destroy(container_of(s->entries.prev, struct slowlog_entry, link));
    }
}

void slowlog_clear(struct slowlog *s)
{
    cut_to(s, 0);
}

void slowlog_deinit(struct slowlog *s)
{
    slowlog_clear(s);
}

static void write_arg(struct bytes arg, struct buf *out)
{
    if (arg.size <= ARG_BYTES_SHOWN) {
        resp_write_bulk(out, arg);
        return;
    }
    struct buf text = buf_empty(ARG_BYTES_SHOWN + MORE_BYTES);
    buf_append(&text, arg.data, ARG_BYTES_SHOWN);
    buf_printf(&text, "... (%zu more bytes)", arg.size - ARG_BYTES_SHOWN);
    resp_write_bulk(out, buf_bytes(&text));
    buf_deinit(&text);
}

static size_t shown_count(size_t arg_count)
{
    return arg_count > ARGS_SHOWN ? ARGS_SHOWN - 1 : arg_count;
}

static size_t shown_size(struct bytes arg)
{
    return MIN(arg.size, ARG_BYTES_SHOWN);
}

static void write_note(const struct note *note, struct buf *out)
{
    size_t shown = shown_count(note->arg_count);
    const uint8_t *at = (const uint8_t *)(note->args + shown);
    resp_write_array(out, shown < note->arg_count ? shown + 1 : shown);
    for (size_t i = 0; i < shown; at += shown_size(note->args[i++])) {
        write_arg(bytes_of(at, note->args[i].size), out);
    }
    if (shown < note->arg_count) {
        char text[MORE_BYTES];
        (void)snprintf(text, sizeof text, "... (%zu more arguments)", note->arg_count - shown);
        resp_write_bulk_text(out, text);
    }
}

const struct bytes *slowlog_note(const struct command *command,
                                 const struct bytes *args,
                                 size_t arg_count,
                                 struct buf *out)
{
    struct bytes redacted[ARGS_SHOWN];
    size_t shown = shown_count(arg_count);
    bool is_whole = shown == arg_count;
    if (command->secrets != SECRETS_NONE) {
        for (size_t i = 0; i < shown; i++) {
            bool is_secret = command_arg_is_secret(command, args, i);
            redacted[i] = is_secret ? bytes_of_text(COMMAND_SECRET_SHOWN) : args[i];
            is_whole = is_whole && !is_secret;
        }
        args = redacted;
    }
    size_t size = sizeof(struct note) + shown * sizeof args[0];
    for (size_t i = 0; i < shown; i++) {
        size += shown_size(args[i]);
        is_whole = is_whole && args[i].size <= ARG_BYTES_SHOWN;
    }
    ensure(out->size == 0);
    struct note *note = (void *)buf_reserve(out, size);
    buf_extend(out, size);
    note->arg_count = arg_count;
    uint8_t *at = (uint8_t *)(note->args + shown);
    for (size_t i = 0; i < shown; i++) {
        note->args[i] = bytes_of(at, args[i].size);
        at += bytes_copy(at, bytes_of(args[i].data, shown_size(args[i]))).size;
    }
    return is_whole ? note->args : NULL;
}

void slowlog_add(struct slowlog *s, const struct slowlog_fact *fact, uint64_t entries_max)
{
    struct slowlog_entry *e = mem_alloc(sizeof *e + fact->note.size + fact->client->name.size);
    uint8_t *rest = (uint8_t *)(e + 1);
    e->id = s->id_next++;
    e->wall_ms = fact->wall_ms;
    e->took_us = fact->took_us;
    e->note = memcpy(rest, fact->note.data, fact->note.size);
    e->name = bytes_copy(rest + fact->note.size, buf_bytes(&fact->client->name));
    memcpy(e->peer, fact->client->peer, sizeof e->peer);
    list_insert_before(s->entries.next, &e->link);
    s->count++;
    cut_to(s, MIN(entries_max, LIMIT_SLOWLOG_ENTRIES));
}

void slowlog_write(const struct slowlog *s, uint64_t count, struct buf *reply)
{
    uint64_t left = MIN(count, s->count);
    resp_write_array(reply, left);
    list_each(link, &s->entries) {
        if (left-- == 0) {
            break;
        }
        const struct slowlog_entry *e = container_of(link, struct slowlog_entry, link);
        resp_write_array(reply, ENTRY_FIELDS);
        resp_write_integer(reply, (int64_t)e->id);
        resp_write_integer(reply, (int64_t)(e->wall_ms / SECOND_MS));
        resp_write_integer(reply, (int64_t)e->took_us);
        write_note(e->note, reply);
        resp_write_bulk_text(reply, e->peer);
        resp_write_bulk(reply, e->name);
    }
}

/* ---- all nodes ------------------------------------------------------------------------------- */

/* A report is a series of these (docs/internals/protocol.md). */
struct reported {
    uint32_t node;
    uint64_t wall_ms;
    uint64_t took_us;
    struct bytes command;
    struct bytes client;
};

struct newest {
    struct reported rows[LIMIT_CLUSTER_SLOWLOG_ENTRIES + 1]; /* The last takes what drops out. */
    size_t count;
};

static struct resp_value take_value(struct bytes *inout_rest)
{
    struct resp_value value = {0};
    enum status status = resp_value_read(inout_rest, &value);
    ensure(status == STATUS_OK); /* write_note has written it. */
    return value;
}

static void report_entry(const struct slowlog_entry *e, uint32_t node, struct buf *out)
{
    struct buf args;
    buf_init(&args, (size_t)SLOWLOG_NOTE_BYTES_MAX);
    write_note(e->note, &args);
    struct bytes rest = buf_bytes(&args);
    struct buf line;
    buf_init(&line, (size_t)SLOWLOG_NOTE_BYTES_MAX);
    for (int64_t left = take_value(&rest).count; left > 0; left--) {
        buf_append_bytes(&line, take_value(&rest).text);
        buf_append_text(&line, left > 1 ? " " : "");
    }
    if (line.size > SLOWLOG_LINE_BYTES_MAX) {
        line.size = SLOWLOG_LINE_BYTES_MAX - strlen("...");
        buf_append_text(&line, "...");
    }
    buf_append_u32(out, node);
    buf_append_u64(out, e->wall_ms);
    buf_append_u64(out, e->took_us);
    buf_append_sized(out, buf_bytes(&line));
    buf_append_sized(out, bytes_of_text(e->peer));
    buf_deinit(&args);
    buf_deinit(&line);
}

void slowlog_report(const struct slowlog *s, uint32_t node, struct buf *out)
{
    unsigned left = LIMIT_CLUSTER_SLOWLOG_ENTRIES;
    list_each(link, &s->entries) {
        if (left-- == 0) {
            break;
        }
        report_entry(container_of(link, struct slowlog_entry, link), node, out);
    }
}

static bool take_reported(struct decoder *d, struct reported *out)
{
    out->node = decode_u32(d);
    out->wall_ms = decode_u64(d);
    out->took_us = decode_u64(d);
    out->command = decode_sized(d);
    out->client = decode_sized(d);
    return !d->has_failed && out->wall_ms <= INT64_MAX && out->took_us <= INT64_MAX &&
           out->command.size <= SLOWLOG_LINE_BYTES_MAX && out->client.size <= CLIENT_ADDRESS_BYTES;
}

static void keep_if_newer(struct newest *n, const struct reported *row)
{
    size_t at = n->count;
    for (; at > 0 && n->rows[at - 1].wall_ms < row->wall_ms; at--) {
        n->rows[at] = n->rows[at - 1];
    }
    n->rows[at] = *row;
    n->count += n->count < LIMIT_CLUSTER_SLOWLOG_ENTRIES ? 1 : 0;
}

void slowlog_write_merged(struct bytes reports, int resp, struct buf *reply)
{
    struct newest newest = {0};
    for (struct resp_value report; resp_value_read(&reports, &report) == STATUS_OK;) {
        struct decoder d = decoder_of(report.text);
        for (struct reported row; take_reported(&d, &row);) {
            keep_if_newer(&newest, &row);
        }
    }
    resp_write_array(reply, newest.count);
    for (const struct reported *row = newest.rows; row < newest.rows + newest.count; row++) {
        resp_write_map(reply, resp, 5);
        resp_field_count(reply, "time_ms", row->wall_ms);
        resp_field_count(reply, "node", row->node);
        resp_field_count(reply, "duration_us", row->took_us);
        resp_field_bulk(reply, "command", row->command);
        resp_field_bulk(reply, "client", row->client);
    }
}
