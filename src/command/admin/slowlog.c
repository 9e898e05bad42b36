#include "command/admin/slowlog.h"

#include <assert.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "base/units.h"
#include "command/secret.h"
#include "protocol/resp_reply.h"
#include "protocol/resp_writer.h"

/* Arguments are truncated at the same limits as in Redis. */
#define ARGS_SHOWN 32u
#define ARG_BYTES_SHOWN 128u
#define ENTRY_FIELDS 6u
#define MORE_BYTES 64u /* "... (n more bytes)" */

static_assert(ARGS_SHOWN * (ARG_BYTES_SHOWN + MORE_BYTES + RESP_FRAME_BYTES_MAX) <
                  SLOWLOG_NOTE_BYTES_MAX,
              "a note fits");

struct slowlog_entry {
    struct list link;
    uint64_t id;
    uint64_t wall_ms;
    uint64_t took_us;
    struct buf rest; /* the remaining fields as RESP: arguments, address, name */
};

void slowlog_init(struct slowlog *s)
{
    *s = (struct slowlog){0};
    list_init(&s->entries);
}

static void entry_destroy(struct slowlog_entry *e)
{
    list_remove(&e->link);
    buf_deinit(&e->rest);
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
    struct buf text;
    buf_init(&text, ARG_BYTES_SHOWN + MORE_BYTES);
    buf_append(&text, arg.data, ARG_BYTES_SHOWN);
    buf_printf(&text, "... (%zu more bytes)", arg.size - ARG_BYTES_SHOWN);
    resp_write_bulk(out, buf_bytes(&text));
    buf_deinit(&text);
}

void slowlog_note(const struct command *command,
                  const struct bytes *args,
                  size_t arg_count,
                  struct buf *out)
{
    bool is_cut = arg_count > ARGS_SHOWN;
    size_t shown = is_cut ? ARGS_SHOWN - 1 : arg_count;
    resp_write_array(out, is_cut ? ARGS_SHOWN : arg_count);
    for (size_t i = 0; i < shown; i++) {
        bool is_secret = command_arg_is_secret(command, args, arg_count, i);
        write_arg(is_secret ? bytes_of_text(COMMAND_SECRET_SHOWN) : args[i], out);
    }
    if (is_cut) {
        char text[MORE_BYTES];
        (void)snprintf(text, sizeof text, "... (%zu more arguments)", arg_count - shown);
        resp_write_bulk_text(out, text);
    }
}

void slowlog_add(struct slowlog *s, const struct slowlog_fact *fact, uint64_t entries_max)
{
    struct slowlog_entry *e = mem_alloc_zero(sizeof *e);
    e->id = s->id_next++;
    e->wall_ms = fact->wall_ms;
    e->took_us = fact->took_us;
    buf_init(&e->rest,
             SLOWLOG_NOTE_BYTES_MAX + CLIENT_ADDRESS_BYTES + LIMIT_CLIENT_NAME_BYTES +
                 2 * RESP_FRAME_BYTES_MAX);
    buf_append_bytes(&e->rest, fact->note);
    resp_write_bulk_text(&e->rest, fact->client->peer);
    resp_write_bulk(&e->rest, buf_bytes(&fact->client->name));
    list_insert_before(s->entries.next, &e->link);
    s->count++;
    cut_to(s, entries_max < LIMIT_SLOWLOG_ENTRIES ? entries_max : LIMIT_SLOWLOG_ENTRIES);
}

void slowlog_write(const struct slowlog *s, uint64_t count, struct buf *reply)
{
    uint64_t left = count < s->count ? count : s->count;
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
        buf_append_bytes(reply, buf_bytes(&e->rest));
    }
}

/* ---- all nodes ------------------------------------------------------------------------------- */

/* A report is a series of these (docs/protocol.md). */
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
    ensure(status == STATUS_OK); /* slowlog_add has written it. */
    return value;
}

static void report_entry(const struct slowlog_entry *e, uint32_t node, struct buf *out)
{
    struct bytes rest = buf_bytes(&e->rest);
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
    buf_append_sized(out, take_value(&rest).text);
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
