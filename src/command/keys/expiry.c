/*
 * An expiry is scaled to milliseconds and then made absolute. Either step may overflow, which is
 * reported with Redis' error text. Relative times are based on call->now_ms, which is the same on
 * all replicas.
 */
#include "command/keys/expiry.h"

#include "base/assert.h"
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "command/argument.h"
#include "model/keyspace/hash.h"

bool expiry_option(struct bytes word, enum expiry_form *out_form)
{
    static const char *const words[] = {
        [EXPIRY_EX] = "ex",
        [EXPIRY_PX] = "px",
        [EXPIRY_EXAT] = "exat",
        [EXPIRY_PXAT] = "pxat",
    };
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (bytes_equal_nocase(word, words[i])) {
            *out_form = (enum expiry_form)i;
            return true;
        }
    }
    return false;
}

static bool fail_time(struct command_call *call)
{
    resp_write_errorf(call->reply, "ERR invalid expire time in '%s' command", call->command->name);
    return false;
}

static bool to_absolute(struct command_call *call,
                        int64_t value,
                        enum expiry_form form,
                        int64_t *out_expires_ms)
{
    ensure(call->now_ms <= INT64_MAX);
    bool in_seconds = form == EXPIRY_EX || form == EXPIRY_EXAT;
    bool is_relative = form == EXPIRY_EX || form == EXPIRY_PX;
    if (in_seconds && (value > INT64_MAX / SECOND_MS || value < INT64_MIN / SECOND_MS)) {
        return fail_time(call);
    }
    int64_t value_ms = in_seconds ? value * SECOND_MS : value;
    int64_t base_ms = is_relative ? (int64_t)call->now_ms : 0;
    if (value_ms > INT64_MAX - base_ms) {
        return fail_time(call);
    }
    *out_expires_ms = value_ms + base_ms;
    return true;
}

bool expiry_parse(struct command_call *call,
                  struct bytes text,
                  enum expiry_form form,
                  int64_t *out_expires_ms)
{
    int64_t value = 0;
    return argument_integer(call, text, &value) && to_absolute(call, value, form, out_expires_ms);
}

bool expiry_parse_positive(struct command_call *call,
                           struct bytes text,
                           enum expiry_form form,
                           int64_t *out_expires_ms)
{
    int64_t value = 0;
    if (!argument_integer(call, text, &value)) {
        return false;
    }
    return value > 0 ? to_absolute(call, value, form, out_expires_ms) : fail_time(call);
}

bool expiry_take_condition(struct bytes word, struct expiry_condition *c)
{
    if (bytes_equal_nocase(word, "nx")) {
        c->is_nx = true;
    } else if (bytes_equal_nocase(word, "xx")) {
        c->is_xx = true;
    } else if (bytes_equal_nocase(word, "gt")) {
        c->is_gt = true;
    } else if (bytes_equal_nocase(word, "lt")) {
        c->is_lt = true;
    } else {
        return false;
    }
    return true;
}

bool expiry_condition_holds(const struct expiry_condition *c, int64_t new_ms, uint64_t old_ms)
{
    bool is_expiring = old_ms != 0;
    bool is_later = is_expiring && new_ms > 0 && (uint64_t)new_ms > old_ms;
    bool is_earlier = !is_expiring || new_ms < 0 || (uint64_t)new_ms < old_ms;
    return (!c->is_nx || !is_expiring) && (!c->is_xx || is_expiring) && (!c->is_gt || is_later) &&
           (!c->is_lt || is_earlier);
}

bool expiry_parse_field(struct command_call *call,
                        struct bytes text,
                        enum expiry_form form,
                        int64_t *out_expires_ms)
{
    int64_t value = 0;
    if (!argument_integer(call, text, &value)) {
        return false;
    }
    if (value < 0) {
        return argument_refuse(call, "ERR invalid expire time, must be >= 0");
    }
    return to_absolute(call, value, form, out_expires_ms) &&
           ((uint64_t)*out_expires_ms <= HASH_EXPIRY_MS_MAX || fail_time(call));
}
