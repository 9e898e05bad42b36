#include "command/script/trace.h"

#include "base/codec.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/monitor_text.h"
#include "command/pubsub.h"
#include "command/search.h"

/* No refusal and no message begins with this byte, which tells the two envelopes apart. */
#define TRACE_MARK 0xffu
#define LINE_WORK_PER_BYTE 20u

enum record_field {
    AT_TYPE = 0,
    AT_SIZE = 1,
    HEADER_BYTES = 5,
};

/* ---- at the script --------------------------------------------------------------------------- */

void script_trace_init(struct script_trace *t, unsigned program_flags, struct trace_budget *budget)
{
    *t = (struct script_trace){.parts = program_flags, .budget = budget};
    buf_init(&t->records, BUF_UNBOUNDED);
    buf_init(&t->counts, BUF_UNBOUNDED);
    omap_init(&t->reads);
    omap_init(&t->writes);
    t->names_writes = (program_flags & TRACE_READS) != 0;
}

void script_trace_deinit(struct script_trace *t)
{
    buf_deinit(&t->records);
    buf_deinit(&t->counts);
    omap_deinit(&t->reads);
    omap_deinit(&t->writes);
}

/* Returns where the record begins. end_record sets its size. */
static size_t begin_record(struct script_trace *t, enum trace_record_type type)
{
    if (t->records.size == 0) {
        buf_append(&t->records, &(uint8_t){TRACE_MARK}, 1);
    }
    uint8_t head[HEADER_BYTES] = {[AT_TYPE] = (uint8_t)type};
    buf_append(&t->records, head, sizeof head);
    return t->records.size - sizeof head;
}

static void end_record(struct script_trace *t, size_t at)
{
    put_u32_le(t->records.data + at + AT_SIZE, (uint32_t)(t->records.size - at - HEADER_BYTES));
}

static struct trace_record *count_at(const struct script_trace *t, size_t offset)
{
    return (struct trace_record *)(void *)(t->counts.data + offset);
}

static struct trace_record *count_of(struct script_trace *t, const struct command *command)
{
    struct trace_record fresh = {.command = command};
    size_t at = 0;
    while (at < t->counts.size && count_at(t, at)->command != command) {
        at += sizeof fresh;
    }
    if (at == t->counts.size) {
        buf_append(&t->counts, &fresh, sizeof fresh);
    }
    return count_at(t, at);
}

void script_trace_reject(struct script_trace *t, const struct command *command)
{
    if ((t->parts & TRACE_COUNTS) != 0 && command != NULL) {
        count_of(t, command)->rejected++;
    }
}

static void note_line(struct script_trace *t, const struct command_call *call)
{
    if (t->budget->line_bytes >= LIMIT_MONITOR_SCRIPT_BYTES) {
        t->unshown_calls++;
        return;
    }
    size_t at = begin_record(t, TRACE_LINE);
    monitor_append_call(call, "lua", &t->records);
    end_record(t, at);
    t->budget->line_bytes += t->records.size - at;
}

static bool note_read(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct script_trace *t = ctx;
    (void)database;
    (void)is_written;
    if (omap_has(&t->reads, key)) {
        return true;
    }
    t->budget->read_bytes += key.size;
    if (++t->budget->read_keys > LIMIT_TRACKED_READ_KEYS ||
        t->budget->read_bytes > LIMIT_TRACKED_READ_BYTES) {
        t->parts &= ~(unsigned)TRACE_READS;
        return false;
    }
    omap_put_later(&t->reads, key, NULL);
    size_t at = begin_record(t, TRACE_READ);
    buf_append_bytes(&t->records, key);
    end_record(t, at);
    return true;
}

static bool note_write(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct script_trace *t = ctx;
    (void)database;
    if (!is_written || omap_has(&t->writes, key)) {
        return true;
    }
    t->budget->written_bytes += key.size;
    if (++t->budget->written_keys > LIMIT_TRACKED_READ_KEYS ||
        t->budget->written_bytes > LIMIT_TRACKED_READ_BYTES) {
        return false;
    }
    omap_put_later(&t->writes, key, NULL);
    size_t at = begin_record(t, TRACE_WRITE);
    buf_append_bytes(&t->records, key);
    end_record(t, at);
    return true;
}

static void note_writes(struct script_trace *t, const struct command_call *call)
{
    if (command_is_of_databases(call->command) ||
        !command_each_key(call->command, call->args, call->arg_count, 0, note_write, t)) {
        end_record(t, begin_record(t, TRACE_ANY_WRITE));
        t->names_writes = false;
    }
}

uint64_t script_trace_note(struct script_trace *t, const struct command_call *call, bool has_failed)
{
    const struct command *command = call->command;
    size_t before = t->records.size;
    if ((t->parts & TRACE_COUNTS) != 0) {
        struct trace_record *count = count_of(t, command);
        count->calls++;
        count->failed += has_failed ? 1 : 0;
        t->has_flushed |= !has_failed && call->level >= LEVEL_SEARCH &&
                          command_flushes_indexes(command, call->database);
    }
    if ((t->parts & TRACE_LINES) != 0) {
        note_line(t, call);
    }
    if ((t->parts & TRACE_READS) != 0 && (command->flags & COMMAND_READ) != 0) {
        (void)command_each_key(command, call->args, call->arg_count, 0, note_read, t);
    }
    if (t->names_writes && (command->flags & COMMAND_WRITE) != 0 && !has_failed &&
        call->level >= LEVEL_TRACED_WRITES) {
        note_writes(t, call);
    }
    return (t->records.size - before) * LINE_WORK_PER_BYTE;
}

static void append_count(struct script_trace *t, const struct trace_record *count)
{
    size_t at = begin_record(t, TRACE_COUNT);
    buf_append_u32(&t->records, count->calls);
    buf_append_u32(&t->records, count->failed);
    buf_append_u32(&t->records, count->rejected);
    buf_append_text(&t->records, command_name(count->command).text);
    end_record(t, at);
}

void script_trace_wrap(struct script_trace *t, struct buf *reply, size_t reply_at)
{
    size_t before = reply->size;
    for (size_t at = 0; at < t->counts.size; at += sizeof(struct trace_record)) {
        append_count(t, count_at(t, at));
    }
    if (t->unshown_calls > 0) {
        size_t at = begin_record(t, TRACE_LINE);
        buf_printf(&t->records, "[0 lua] \"... (%u more calls)\"", (unsigned)t->unshown_calls);
        end_record(t, at);
    }
    if ((t->parts & TRACE_READS) != 0) {
        end_record(t, begin_record(t, TRACE_ALL_READS));
    }
    if (t->has_flushed) {
        end_record(t, begin_record(t, TRACE_FLUSH));
    }
    /* Being watched must not make a script fail. */
    if (t->records.size > 0 && before + t->records.size + 2 * (size_t)RESP_FRAME_BYTES_MAX <=
                                   LIMIT_TRANSACTION_REPLIES_BYTES) {
        command_wrap_reply(reply, reply_at, buf_bytes(&t->records));
        t->budget->envelope_bytes += reply->size - before;
    }
}

/* ---- at the gateway -------------------------------------------------------------------------- */

struct bytes script_trace_unwrap(struct bytes *reply)
{
    struct bytes inner = *reply;
    struct bytes records = command_unwrap_reply(&inner);
    if (records.size == 0 || records.data[0] != TRACE_MARK) {
        return (struct bytes){0};
    }
    *reply = inner;
    return bytes_from(records, 1);
}

static bool read_count(struct trace_record *r)
{
    struct decoder d = decoder_of(r->text);
    struct bytes first;
    r->calls = decode_u32(&d);
    r->failed = decode_u32(&d);
    r->rejected = decode_u32(&d);
    struct bytes name = decode_rest(&d);
    if (!rights_split(&name, '|', &first)) {
        return false;
    }
    /* A subcommand that this build does not know counts for its container. */
    r->command = command_find((struct bytes[]){first, name}, 2);
    return true;
}

bool script_trace_take(struct bytes *records, struct trace_record *r)
{
    struct decoder d = decoder_of(*records);
    *r = (struct trace_record){.type = (enum trace_record_type)decode_u8(&d)};
    r->text = decode_sized(&d);
    if (d.has_failed) {
        return false;
    }
    size_t size = r->text.size;
    *records = d.rest;
    switch (r->type) {
    case TRACE_COUNT:
        return read_count(r);
    case TRACE_LINE:
        return size <= MONITOR_CALL_BYTES_MAX && memchr(r->text.data, '\r', size) == NULL &&
               memchr(r->text.data, '\n', size) == NULL;
    case TRACE_READ:
    case TRACE_WRITE:
        return size <= LIMIT_KEY_BYTES;
    case TRACE_ALL_READS:
    case TRACE_ANY_WRITE:
    case TRACE_FLUSH:
        return true;
    }
    return false;
}
