#include "command/stream/access.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "model/keyspace/budget.h"

#define ID_TEXT_BYTES_MAX 127u
#define DIGITS_MAX 20u
#define REFUSAL_BYTES 512u
/* In a reply, the id of an entry and the headers before it take at most this much. */
#define ENTRY_EXTRA_BYTES 128u
/* A consumer that gets nothing is noted as seen only this often, so that polling writes no page. */
#define SEEN_INTERVAL_MS 1000

bool stream_begin(struct stream_access *a, struct command_call *call, struct bytes key)
{
    if (!collection_open(&a->c, call, key)) {
        return false;
    }
    stream_open(&a->stream, &a->c.tree);
    return true;
}

enum command_result stream_finish(struct stream_access *a)
{
    stream_seal(&a->stream);
    return collection_finish(&a->c);
}

enum command_result stream_finish_count(struct stream_access *a, uint64_t count)
{
    resp_write_integer(a->c.call->reply, (int64_t)count);
    return stream_finish(a);
}

enum command_result stream_refuse_group(struct stream_access *a)
{
    const struct command *command = a->c.call->command;
    struct argument_shown key = argument_shown(a->c.tree.pages.key);
    struct argument_shown group = argument_shown(a->group.name);
    char text[REFUSAL_BYTES];
    if (command->container != NULL) {
        (void)snprintf(text,
                       sizeof text,
                       "NOGROUP No such consumer group '%s' for key name '%s'",
                       group.text,
                       key.text);
    } else {
        (void)snprintf(text,
                       sizeof text,
                       "NOGROUP No such key '%s' or consumer group '%s'%s",
                       key.text,
                       group.text,
                       command->id == COMMAND_ID_XREADGROUP ? " in XREADGROUP with GROUP option"
                                                            : "");
    }
    return collection_refuse(&a->c, text);
}

const char *stream_check_name(struct bytes name)
{
    _Static_assert(LIMIT_STREAM_NAME_BYTES == 4096, "the error names the limit");
    return name.size > LIMIT_STREAM_NAME_BYTES
               ? "ERR the name of a group or consumer is longer than 4096 bytes"
               : NULL;
}

int64_t stream_idle_ms(const struct command_call *call, int64_t since_ms)
{
    return (uint64_t)since_ms < call->now_ms ? (int64_t)call->now_ms - since_ms : 0;
}

bool stream_meet(struct stream_access *a, struct bytes name, struct stream_consumer *out_consumer)
{
    bool is_new = !stream_consumer_find(&a->stream, a->group.number, name, out_consumer);
    if (is_new || stream_idle_ms(a->c.call, out_consumer->seen_ms) >= SEEN_INTERVAL_MS) {
        out_consumer->seen_ms = (int64_t)a->c.call->now_ms;
        stream_consumer_put(&a->stream, a->group.number, out_consumer);
    }
    return is_new;
}

void stream_note_active(struct stream_access *a, struct stream_consumer *consumer)
{
    consumer->seen_ms = consumer->active_ms = (int64_t)a->c.call->now_ms;
    stream_consumer_put(&a->stream, a->group.number, consumer);
}

/* ---- arguments ------------------------------------------------------------------------------- */

/* As in Redis, whatever strtoull takes is a number, except a plainly negative one. */
static bool parse_number(const char *text, uint64_t *out_number)
{
    int64_t plain = 0;
    char *end = NULL;
    if (bytes_to_i64(bytes_of_text(text), &plain)) {
        *out_number = (uint64_t)plain;
        return plain >= 0;
    }
    errno = 0;
    *out_number = strtoull(text, &end, 10);
    return errno == 0 && end != text && *end == '\0';
}

static bool parse_id(struct bytes text, uint64_t missing_sequence, struct stream_id *out_id)
{
    char copy[ID_TEXT_BYTES_MAX + 1];
    *out_id = (struct stream_id){.sequence = missing_sequence};
    if (text.size > ID_TEXT_BYTES_MAX) {
        return false;
    }
    copy[bytes_copy(copy, text).size] = '\0';
    char *dash = strchr(copy, '-');
    if (dash != NULL) {
        *dash = '\0';
    }
    return parse_number(copy, &out_id->ms) &&
           (dash == NULL || parse_number(dash + 1, &out_id->sequence));
}

bool stream_parse_id(struct bytes text, struct stream_id *out_id)
{
    return parse_id(text, 0, out_id);
}

bool stream_parse_bound(struct bytes text, bool is_end, struct stream_id *out_id)
{
    if (bytes_equal_text(text, "-") || bytes_equal_text(text, "+")) {
        *out_id = text.data[0] == '-' ? STREAM_ID_MIN : STREAM_ID_MAX;
        return true;
    }
    return parse_id(text, is_end ? UINT64_MAX : 0, out_id);
}

const char *stream_parse_border(struct bytes text, bool is_end, struct stream_id *out_id)
{
    if (text.size < 2 || text.data[0] != '(') {
        return stream_parse_bound(text, is_end, out_id) ? NULL : STREAM_BAD_ID;
    }
    if (!parse_id(bytes_from(text, 1), is_end ? UINT64_MAX : 0, out_id)) {
        return STREAM_BAD_ID;
    }
    if (is_end) {
        return stream_id_decrement(out_id) ? NULL : "ERR invalid end ID for the interval";
    }
    return stream_id_increment(out_id) ? NULL : "ERR invalid start ID for the interval";
}

size_t stream_count_ids(struct stream_access *a, const struct bytes *args, size_t count)
{
    struct stream_id id;
    size_t i = 0;
    while (i < count && pages_spend(&a->c.tree.pages, WORK_MISS) && stream_parse_id(args[i], &id)) {
        i++;
    }
    return i;
}

struct stream_id stream_id_of(struct bytes text)
{
    struct stream_id id;
    bool is_id = stream_parse_id(text, &id);
    ensure(is_id);
    return id;
}

/* ---- replies --------------------------------------------------------------------------------- */

/* Writes the digits so that they end at `end`, and returns where they start. */
static uint8_t *digits_before(uint8_t *end, uint64_t number)
{
    do {
        *--end = (uint8_t)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    return end;
}

void stream_write_id(struct buf *reply, struct stream_id id)
{
    uint8_t text[2 * DIGITS_MAX + 1];
    uint8_t *start = digits_before(text + sizeof text, id.sequence);
    *--start = '-';
    start = digits_before(start, id.ms);
    resp_write_bulk(reply, bytes_of(start, (size_t)(text + sizeof text - start)));
}

void stream_write_entry(struct stream_access *a, struct stream_entry *entry)
{
    struct buf *reply = a->c.call->reply;
    resp_write_array(reply, 2);
    stream_write_id(reply, entry->id);
    resp_write_array(reply, entry->string_count);
    for (uint32_t i = 0; i < entry->string_count && pages_spend(&a->c.tree.pages, WORK_MISS); i++) {
        collection_write(&a->c, stream_entry_string(entry));
    }
}

void stream_write_range(struct stream_access *a)
{
    struct stream_entry entry;
    resp_write_array(a->c.call->reply, tree_left(&a->c.tree));
    while (stream_next(&a->stream, &entry)) {
        stream_write_entry(a, &entry);
    }
}

bool stream_has_room(const struct stream_access *a, const struct stream_entry *entry)
{
    uint64_t size = a->c.tree.pages.key.size + ENTRY_EXTRA_BYTES + stream_entry_bytes(entry);
    return collection_reply_bytes(&a->c) + size <= LIMIT_REPLY_ELEMENTS_BYTES &&
           !budget_ends_reply(a->c.call->view, collection_reply_bytes(&a->c));
}

struct stream_array stream_array_begin(struct buf *reply, uint64_t likely_count)
{
    size_t at = reply->size;
    resp_write_array(reply, likely_count);
    return (struct stream_array){.at = at, .end = reply->size - strlen("\r\n")};
}

void stream_array_end(struct buf *reply, const struct stream_array *array)
{
    uint8_t text[DIGITS_MAX];
    const uint8_t *digits = digits_before(text + sizeof text, array->count);
    size_t size = (size_t)(text + sizeof text - digits);
    size_t end = array->at + 1 + size;
    size_t rest = reply->size - array->end;
    if (end != array->end) {
        (void)buf_reserve(reply, size);
        memmove(reply->data + end, reply->data + array->end, rest);
        reply->size = end + rest;
    }
    memcpy(reply->data + array->at + 1, digits, size);
}
