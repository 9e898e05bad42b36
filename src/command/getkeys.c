#include "command/getkeys.h"

#include "base/protocol/resp_writer.h"
#include "command/admin/port.h"
#include "command/words.h"

bool getkeys_access(const char *access, struct bytes *out_first, struct bytes *out_rest)
{
    const char *bar = strchr(access, '|');
    *out_first = bar != NULL ? bytes_of(access, (size_t)(bar - access)) : bytes_of_text(access);
    *out_rest = bar != NULL ? bytes_of_text(bar + 1) : *out_first;
    return bar != NULL;
}

size_t getkeys_spec_count(const struct command_keys *keys)
{
    if (keys->first == 0) {
        return 0;
    }
    size_t count = strchr(keys->access, '|') != NULL ? 2 : 1;
    for (size_t i = 0; keys->options != NULL && keys->options[i].access != NULL; i++) {
        count++;
    }
    return count;
}

void getkeys_write_words(struct command_call *call, struct bytes words)
{
    resp_write_set(call->reply, call->resp, words_count(words));
    for (struct bytes word; words_next(&words, &word);) {
        buf_printf(call->reply, "+%.*s\r\n", (int)word.size, (const char *)word.data);
    }
}

/* ---- flags that depend on the arguments ------------------------------------------------------ */

static const char *set_access(const struct command *c, const struct bytes *args, size_t arg_count)
{
    for (size_t i = 3; i < arg_count; i++) {
        if (bytes_equal_nocase(args[i], "get")) {
            return "RW access update";
        }
    }
    return c->is_extended(args, arg_count) ? "RW update" : "OW update";
}

/* Only GET and OVERFLOW are read-only. Anything else, even if invalid, counts as a write. */
static const char *bitfield_access(const struct bytes *args, size_t arg_count)
{
    for (size_t i = 2; i < arg_count;) {
        size_t left = arg_count - i - 1;
        if (bytes_equal_nocase(args[i], "get") && left >= 2) {
            i += 3;
        } else if (bytes_equal_nocase(args[i], "overflow") && left >= 1) {
            i += 2;
        } else {
            return "RW access update";
        }
    }
    return "RO access";
}

static const char *access_of(const struct command *c, const struct bytes *args, size_t arg_count)
{
    if (c->id == COMMAND_ID_SET) {
        return set_access(c, args, arg_count);
    }
    if (c->id == COMMAND_ID_DELEX) {
        return arg_count > 2 ? "RW delete" : "RM delete";
    }
    return c->id == COMMAND_ID_BITFIELD ? bitfield_access(args, arg_count) : c->keys.access;
}

void getkeys_access_of(const struct command *c,
                       const struct bytes *args,
                       size_t arg_count,
                       struct bytes *out_first,
                       struct bytes *out_rest)
{
    (void)getkeys_access(access_of(c, args, arg_count), out_first, out_rest);
    *out_rest = c->keys.stored_at != NULL ? bytes_of_text("OW update") : *out_rest;
}

/* ---- the commands ---------------------------------------------------------------------------- */

static const char *problem_of(const struct command *c, const struct bytes *args, size_t arg_count)
{
    if (c == NULL || (c->subcommands != NULL && arg_count > 1)) {
        return "ERR Invalid command specified";
    }
    if (c->keys.first == 0 || (c->flags & COMMAND_PUBSUB) != 0) {
        return "ERR The command has no key arguments";
    }
    if (!command_arity_fits(c, arg_count)) {
        return "ERR Invalid number of arguments specified for command";
    }
    if ((c->keys.is_counted && (c->flags & COMMAND_SCRIPT) == 0 &&
         command_stated_key_count(c, args, arg_count) == 0) ||
        (c->keys.streams_at != NULL && c->keys.streams_at(args, arg_count) == 0)) {
        return "ERR Invalid arguments specified for command";
    }
    return NULL;
}

enum command_result getkeys_run(struct command_call *call)
{
    const struct bytes *args = call->args + 2;
    size_t arg_count = call->arg_count - 2;
    const struct command *c = port_command(port_mode_of(call), command_find(args, arg_count));
    const char *problem = problem_of(c, args, arg_count);
    if (problem != NULL) {
        return command_fail(call, problem);
    }
    bool with_flags = call->command->form == GETKEYS_WITH_FLAGS;
    struct bytes first;
    struct bytes rest;
    getkeys_access_of(c, args, arg_count, &first, &rest);
    size_t count = command_key_count(c, args, arg_count);
    resp_write_array(call->reply, count);
    for (size_t i = 0; i < count; i++) {
        if (with_flags) {
            resp_write_array(call->reply, 2);
        }
        resp_write_bulk(call->reply, args[command_key_at(c, args, arg_count, i)]);
        if (with_flags) {
            getkeys_write_words(call, i == 0 ? first : rest);
        }
    }
    return COMMAND_DONE;
}
