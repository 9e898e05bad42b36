#include "command/types/set_options.h"

#include "command/argument.h"

enum set_condition set_comparison_of(struct bytes word)
{
    static const char *const words[] = {"ifeq", "ifne", "ifdeq", "ifdne"};
    for (unsigned i = 0; i < COUNT_OF(words); i++) {
        if (bytes_equal_nocase(word, words[i])) {
            return (enum set_condition)(SET_IF_EQUAL + i);
        }
    }
    return SET_ALWAYS;
}

/*
 * The take_* functions return false if an option conflicts with an earlier one. Repeating the same
 * option is allowed, and the last one wins.
 */
static bool take_condition(struct set_options *o, enum set_condition condition)
{
    bool is_free = o->condition == SET_ALWAYS || o->condition == condition;
    o->condition = condition;
    return is_free;
}

static bool take_keepttl(struct set_options *o)
{
    bool is_free = o->expiry != SET_HAS_EXPIRY;
    o->expiry = SET_KEEPS_EXPIRY;
    return is_free;
}

static bool take_expiry(struct set_options *o, enum expiry_form form, struct bytes text)
{
    bool is_free = o->expiry == SET_NO_EXPIRY || (o->expiry == SET_HAS_EXPIRY && o->form == form);
    o->expiry = SET_HAS_EXPIRY;
    o->form = form;
    o->expiry_text = text;
    return is_free;
}

static bool set_parse(const struct command_call *call, struct set_options *out_options)
{
    struct set_options o = {0};
    bool has_pairs = call->command->keys.is_counted;
    /* Under its old number, SET refuses comparisons as older builds do (COMMAND-5). */
    bool may_compare = call->command->id == COMMAND_ID_SET_IF;
    size_t first =
        has_pairs ? 2 + 2 * command_key_count(call->command, call->args, call->arg_count) : 3;
    for (size_t i = first; i < call->arg_count; i++) {
        struct bytes word = call->args[i];
        enum expiry_form form;
        bool is_good = false;
        if (bytes_equal_nocase(word, "nx")) {
            is_good = take_condition(&o, SET_IF_ABSENT);
        } else if (bytes_equal_nocase(word, "xx")) {
            is_good = take_condition(&o, SET_IF_PRESENT);
        } else if (bytes_equal_nocase(word, "get")) {
            is_good = !has_pairs;
            o.returns_old = true;
        } else if (bytes_equal_nocase(word, "keepttl")) {
            is_good = take_keepttl(&o);
        } else if (expiry_option(word, &form) && i + 1 < call->arg_count) {
            is_good = take_expiry(&o, form, call->args[++i]);
        } else if (may_compare && set_comparison_of(word) != SET_ALWAYS &&
                   i + 1 < call->arg_count) {
            is_good = take_condition(&o, set_comparison_of(word));
            o.operand = call->args[++i];
        }
        if (!is_good) {
            return false;
        }
    }
    *out_options = o;
    return true;
}

bool set_options_read(struct command_call *call, struct set_options *out, int64_t *out_expires_ms)
{
    *out_expires_ms = 0;
    if (!set_parse(call, out)) {
        return argument_refuse(call, ERROR_SYNTAX);
    }
    return out->expiry != SET_HAS_EXPIRY ||
           expiry_parse_positive(call, out->expiry_text, out->form, out_expires_ms);
}

bool set_keeps_expiry(const struct command_call *call)
{
    struct set_options o;
    bool has_options = call->command->arity < 0;
    return has_options && set_parse(call, &o) && o.expiry == SET_KEEPS_EXPIRY;
}
