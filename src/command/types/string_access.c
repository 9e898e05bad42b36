#include "command/types/string_access.h"

#include "base/assert.h"
#include "base/protocol/resp_writer.h"
#include "model/keyspace/budget.h"

/* Converts the result of view_get into the result of string_get. */
static bool take(struct command_call *call,
                 enum status s,
                 struct bytes key,
                 const struct object *object,
                 struct string *out_string,
                 enum command_result *out_stop)
{
    if (s == STATUS_NOT_CACHED) {
        *out_stop = COMMAND_NOT_CACHED;
        return false;
    }
    if (s == STATUS_OK && object->type != OBJECT_TYPE_STRING) {
        *out_stop = command_fail(call, STRING_WRONG_TYPE);
        return false;
    }
    ensure(s == STATUS_OK || s == STATUS_NOT_FOUND);
    string_open(out_string, call->view, key, s == STATUS_OK ? object : NULL);
    *out_stop = COMMAND_NOT_CACHED;
    return string_is_ok(out_string);
}

static bool can_be_whole(struct command_call *call,
                         const struct string *string,
                         enum command_result *out_stop)
{
    if (string_is_sparse(string)) {
        *out_stop = command_fail(call, STRING_NOT_WHOLE);
    }
    return !string_is_sparse(string);
}

bool string_get(struct command_call *call,
                struct bytes key,
                struct string *out_string,
                enum command_result *out_stop)
{
    return string_get_in_parts(call, key, out_string, out_stop) &&
           can_be_whole(call, out_string, out_stop);
}

bool string_look_up(struct command_call *call,
                    struct bytes key,
                    struct string *out_string,
                    enum command_result *out_stop)
{
    struct object object;
    enum status s = command_look_up(call, key, &object);
    return take(call, s, key, &object, out_string, out_stop) &&
           can_be_whole(call, out_string, out_stop);
}

bool string_get_in_parts(struct command_call *call,
                         struct bytes key,
                         struct string *out_string,
                         enum command_result *out_stop)
{
    struct object object;
    enum status s = view_get(call->view, key, &object);
    return take(call, s, key, &object, out_string, out_stop);
}

bool string_look_up_in_parts(struct command_call *call,
                             struct bytes key,
                             struct string *out_string,
                             enum command_result *out_stop)
{
    struct object object;
    enum status s = command_look_up(call, key, &object);
    return take(call, s, key, &object, out_string, out_stop);
}

enum command_result string_end(struct command_call *call, struct string *string)
{
    enum status s = string->pages.status;
    if (s == STATUS_OK && string->is_changed) {
        string_save(string);
    }
    string_close(string);
    return s == STATUS_OK ? COMMAND_DONE : command_stop(call, s, call->reply->size);
}

enum command_result string_end_integer(struct command_call *call,
                                       struct string *string,
                                       int64_t reply)
{
    if (string_is_ok(string)) {
        resp_write_integer(call->reply, reply);
    }
    return string_end(call, string);
}

enum command_result string_put(struct command_call *call,
                               struct bytes key,
                               const struct object *object)
{
    ensure(!object_is_plain(object) || object->value.size <= LIMIT_VALUE_BYTES);
    return string_store(call->view, key, object) ? COMMAND_DONE : COMMAND_NOT_CACHED;
}

void string_delete(struct command_call *call, struct bytes key)
{
    enum status s = view_delete(call->view, key);
    ensure(s == STATUS_OK); /* it was just found */
}

bool string_write_part(struct command_call *call, struct string *string, size_t offset, size_t size)
{
    if (string_is_flat(string)) {
        return command_write_value(
            call,
            bytes_of(size > 0 ? string->object.value.data + offset : NULL, size));
    }
    if (!budget_allows_reply(call->view, call->reply, size)) {
        pages_fail(&string->pages, STATUS_NOT_CACHED);
    }
    if (string_expect(string, size)) {
        size_t at = 0;
        resp_write_bulk_room(call->reply, size, &at);
        string_read(string, offset, size, call->reply->data + at);
    }
    return string_is_ok(string);
}

bool string_write(struct command_call *call, struct string *string)
{
    if (string->is_there) {
        return string_write_part(call, string, 0, string->size);
    }
    resp_write_null(call->reply, call->resp);
    return true;
}

bool string_range_is_reversed(const struct string_range *range)
{
    return range->first < 0 && range->last < 0 && range->first > range->last;
}

static int64_t from_begin(int64_t position, int64_t size)
{
    int64_t from = position < 0 ? size + position : position;
    return MAX(from, 0);
}

bool string_range_clamp(struct string_range *range, size_t size)
{
    int64_t end = (int64_t)size;
    range->first = from_begin(range->first, end);
    range->last = from_begin(range->last, end);
    range->last = range->last < end ? range->last : end - 1;
    return range->first <= range->last;
}
