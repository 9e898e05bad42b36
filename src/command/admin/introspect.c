/* COMMAND and its subcommands, answered entirely from the command table. */

#include "base/glob.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/port.h"
#include "command/argument.h"
#include "command/command.h"
#include "command/getkeys.h"
#include "command/help.h"
#include "command/syntax.h"
#include "command/words.h"

#define NAMES_MAX 1024u
#define PATTERN_BYTES_MAX 1024u

static enum command_result command_run(struct command_call *call);
static enum command_result count_run(struct command_call *call);
static enum command_result info_run(struct command_call *call);
static enum command_result docs_run(struct command_call *call);
static enum command_result list_run(struct command_call *call);

/* The tips may be followed by further columns. */
#define ROW(name_, run, arity_, since_, complexity_, summary_, ...)                                \
    {                                                                                              \
        .name = (name_), .container = "command", .handler = (run), .arity = (arity_),              \
        .flags = COMMAND_STALE_OK, .section = SECTION_SERVER, .since = (since_),                   \
        .complexity = (complexity_), .summary = (summary_), .also_in = CATEGORY_CONNECTION,        \
        .outage = OUTAGE_OBSERVES, .is_of_sentinel = true, .tips = __VA_ARGS__,                    \
    }

#define TIP_ORDER "nondeterministic_output_order"
#define PER_NAME "O(N) where N is the number of commands to look up"
#define PER_ARGUMENT "O(N) where N is the number of arguments to the command"
#define PER_COMMAND "O(N) where N is the total number of Redis commands"

static const char *const help_lines[] = {
    "(no subcommand)",
    "    Return details about all Redis commands.",
    "COUNT",
    "    Return the total number of commands in this Redis server.",
    "LIST",
    "    Return a list of all commands in this Redis server.",
    "INFO [<command-name> ...]",
    "    Return details about multiple Redis commands.",
    "    If no command names are given, documentation details for all",
    "    commands are returned.",
    "DOCS [<command-name> ...]",
    "    Return documentation details about multiple Redis commands.",
    "    If no command names are given, documentation details for all",
    "    commands are returned.",
    "GETKEYS <full-command>",
    "    Return the keys from a full Redis command.",
    "GETKEYSANDFLAGS <full-command>",
    "    Return the keys and the access flags from a full Redis command.",
    NULL,
};

static const struct command command_subcommands[] = {
    ROW("count", count_run, 2, "2.8.13", "O(1)", "Get total number of Redis commands", NULL),
    ROW("docs",
        docs_run,
        -2,
        "7.0.0",
        PER_NAME,
        "Get array of specific Redis command documentation",
        TIP_ORDER,
        .syntax = "[command-name ...]"),
    ROW("getkeys",
        getkeys_run,
        -4,
        "2.8.13",
        PER_ARGUMENT,
        "Extract keys given a full Redis command",
        NULL,
        .syntax = "command [arg ...]"),
    ROW("getkeysandflags",
        getkeys_run,
        -4,
        "7.0.0",
        PER_ARGUMENT,
        "Extract keys and access flags given a full Redis command",
        NULL,
        .syntax = "command [arg ...]",
        .form = GETKEYS_WITH_FLAGS),
    {
        HELP_COMMAND(help_lines),
        .is_of_sentinel = true,
        .container = "command",
        .section = SECTION_SERVER,
        .since = "5.0.0",
        .summary = HELP_SUMMARY,
        .also_in = CATEGORY_CONNECTION,
    },
    ROW("info",
        info_run,
        -2,
        "2.8.13",
        PER_NAME,
        "Get array of specific Redis command details, or all when no argument is given.",
        TIP_ORDER,
        .syntax = "[command-name ...]",
        .runs_on_any_node = true),
    ROW("list",
        list_run,
        -2,
        "7.0.0",
        PER_COMMAND,
        "Get an array of Redis command names",
        TIP_ORDER,
        .syntax = "[FILTERBY <MODULE module-name | ACLCAT category | PATTERN pattern>]"),
    {.name = NULL},
};

const struct command command_table_introspect[] = {
    {
        .name = "command",
        .outage = OUTAGE_OBSERVES,
        .is_of_sentinel = true,
        .handler = command_run,
        .arity = -1,
        .flags = COMMAND_STALE_OK,
        .section = SECTION_SERVER,
        .since = "2.8.13",
        .complexity = PER_COMMAND,
        .summary = "Get array of Redis command details",
        .also_in = CATEGORY_CONNECTION,
        .tips = TIP_ORDER,
        .subcommands = command_subcommands,
    },
    {.name = NULL},
};

/* ---- names ----------------------------------------------------------------------------------- */

/* Returns the first visible subcommand at or after s, or NULL. */
static const struct command *shown_from(const struct command_call *call, const struct command *s)
{
    while (s != NULL && s->name != NULL && port_command(port_mode_of(call), s) != s) {
        s++;
    }
    return s != NULL && s->name != NULL ? s : NULL;
}

static size_t subcommand_count(const struct command_call *call, const struct command *c)
{
    size_t count = 0;
    for (const struct command *s = shown_from(call, c->subcommands); s != NULL;
         s = shown_from(call, s + 1)) {
        count++;
    }
    return count;
}

/* Finds a command by a name such as "get" or "client|id", ignoring case. */
static const struct command *find_full(const struct command_call *call, struct bytes name)
{
    return port_command(port_mode_of(call), command_by_name(name));
}

/* ---- one command as COMMAND INFO shows it ---------------------------------------------------- */

/* The flags are listed in Redis' order. */
static const struct {
    const char *name;
    unsigned flag;
    unsigned unless; /* Redis does not show the name with this flag, except for @admin. */
} flag_names[] = {
    {"write", COMMAND_WRITE, COMMAND_SCRIPT},
    {"readonly", COMMAND_READ, 0},
    {"denyoom", COMMAND_GROWS, 0},
    {"admin", COMMAND_ADMIN, 0},
    {"pubsub", COMMAND_PUBSUB, 0},
    {"noscript", COMMAND_NO_SCRIPT, 0},
    {"blocking", COMMAND_BLOCKING, 0},
    {"loading", COMMAND_STALE_OK, COMMAND_PREPARED},
    {"stale", COMMAND_STALE_OK, 0},
    {"skip_monitor", COMMAND_SKIP_MONITOR, 0},
    {"skip_slowlog", COMMAND_SKIP_SLOWLOG, 0},
    {"fast", COMMAND_FAST, 0},
    {"no_auth", COMMAND_NO_AUTH, 0},
    {"no_mandatory_keys", COMMAND_SCRIPT, 0},
    {"no_multi", COMMAND_NO_MULTI, 0},
    {"allow_busy", COMMAND_ALLOW_BUSY, 0},
};

#define FLAG_NAME_COUNT COUNT_OF(flag_names)

static bool shows_flag(unsigned flags, size_t i)
{
    unsigned unless = (flags & COMMAND_ADMIN) != 0 ? 0 : flag_names[i].unless;
    return (flags & flag_names[i].flag) != 0 && (flags & unless) == 0;
}

static void write_flags(struct command_call *call, const struct command *c)
{
    unsigned flags = c->flags;
    bool is_movable = c->keys.is_counted || c->keys.options != NULL || c->keys.streams_at != NULL;
    size_t count = is_movable ? 1 : 0;
    for (size_t i = 0; i < FLAG_NAME_COUNT; i++) {
        count += shows_flag(flags, i) ? 1 : 0;
    }
    resp_write_set(call->reply, call->resp, count);
    for (size_t i = 0; i < FLAG_NAME_COUNT; i++) {
        if (shows_flag(flags, i)) {
            resp_write_simple(call->reply, flag_names[i].name);
        }
    }
    if (is_movable) {
        resp_write_simple(call->reply, "movablekeys");
    }
}

static void write_categories(struct command_call *call, unsigned categories)
{
    resp_write_set(call->reply, call->resp, (size_t)__builtin_popcount(categories));
    for (size_t i = 0; categories != 0; i++, categories >>= 1) {
        if ((categories & 1) != 0) {
            buf_printf(call->reply, "+@%s\r\n", rights_category(i));
        }
    }
}

static void write_tips(struct command_call *call, const char *tips)
{
    struct bytes words = bytes_of_text(tips != NULL ? tips : "");
    resp_write_set(call->reply, call->resp, words_count(words));
    for (struct bytes word; words_next(&words, &word);) {
        resp_write_bulk(call->reply, word);
    }
}

/* Writes name and {"type": type, "spec": …} for a key spec. The caller writes the last value. */
static void write_search(struct command_call *call, const char *name, const char *type)
{
    resp_write_bulk_text(call->reply, name);
    resp_write_map(call->reply, call->resp, 2);
    resp_field_text(call->reply, "type", type);
    resp_write_bulk_text(call->reply, "spec");
}

static void begin_key_spec(struct command_call *call, struct bytes access, const char *note)
{
    resp_write_map(call->reply, call->resp, note != NULL ? 4 : 3);
    if (note != NULL) {
        resp_field_text(call->reply, "notes", note);
    }
    resp_write_bulk_text(call->reply, "flags");
    getkeys_write_words(call, access);
}

static void write_range(struct command_call *call, int last, int step, int limit)
{
    write_search(call, "find_keys", "range");
    resp_write_map(call->reply, call->resp, 3);
    resp_field_integer(call->reply, "lastkey", last);
    resp_field_integer(call->reply, "keystep", step);
    resp_field_integer(call->reply, "limit", limit);
}

static void write_keyword(struct command_call *call, const char *keyword, int start_from)
{
    write_search(call, "begin_search", "keyword");
    resp_write_map(call->reply, call->resp, 2);
    resp_field_text(call->reply, "keyword", keyword);
    resp_field_integer(call->reply, "startfrom", start_from);
}

static void write_key_spec(struct command_call *call,
                           const struct command_keys *keys,
                           struct bytes access)
{
    struct buf *out = call->reply;
    begin_key_spec(call, access, keys->note);
    if (keys->streams_at != NULL) {
        write_keyword(call, "STREAMS", keys->first - 1);
        write_range(call, keys->last, keys->step, 2);
        return;
    }
    write_search(call, "begin_search", "index");
    resp_write_map(out, call->resp, 1);
    resp_field_integer(out, "index", keys->is_counted ? keys->first - 1 : keys->first);
    if (!keys->is_counted) {
        write_range(call, keys->last < 0 ? keys->last : keys->last - keys->first, keys->step, 0);
        return;
    }
    write_search(call, "find_keys", "keynum");
    resp_write_map(out, call->resp, 3);
    resp_field_integer(out, "keynumidx", 0);
    resp_field_integer(out, "firstkey", 1);
    resp_field_integer(out, "keystep", keys->step);
}

static void write_option_spec(struct command_call *call, const struct command_option_key *option)
{
    struct buf *out = call->reply;
    begin_key_spec(call, bytes_of_text(option->access), option->note);
    if (option->keyword == NULL) {
        write_search(call, "begin_search", "unknown");
        resp_write_map(out, call->resp, 0);
        write_search(call, "find_keys", "unknown");
        resp_write_map(out, call->resp, 0);
        return;
    }
    write_keyword(call, option->keyword, option->start_from);
    write_range(call, 0, 1, 0);
}

/* Returns the range of the very first key. */
static struct command_keys first_key(const struct command_keys *keys)
{
    int at = keys->has_destination ? 1 : keys->first;
    return (struct command_keys){.first = at, .last = at, .step = keys->step, .note = keys->note};
}

static void write_key_specs(struct command_call *call, const struct command_keys *keys)
{
    resp_write_set(call->reply, call->resp, getkeys_spec_count(keys));
    if (keys->first == 0) {
        return;
    }
    struct bytes first_access;
    struct bytes rest_access;
    struct command_keys first = first_key(keys);
    struct command_keys rest = *keys;
    if (getkeys_access(keys->access, &first_access, &rest_access)) {
        write_key_spec(call, &first, first_access);
        rest.first += keys->has_destination ? 0 : keys->step;
    }
    write_key_spec(call, &rest, rest_access);
    for (size_t i = 0; keys->options != NULL && keys->options[i].access != NULL; i++) {
        write_option_spec(call, &keys->options[i]);
    }
}

/* Writes nine of the ten elements. The caller writes the last one, the subcommands. */
static void write_facts(struct command_call *call, const struct command *c)
{
    struct buf *out = call->reply;
    resp_write_array(out, 10);
    resp_write_bulk_text(out, command_name(c).text);
    resp_write_integer(out, c->arity);
    write_flags(call, c);
    struct command_keys fixed =
        c->keys.is_counted || c->keys.streams_at != NULL ? (struct command_keys){0} : c->keys;
    fixed = c->keys.has_destination ? first_key(&c->keys) : fixed;
    resp_write_integer(out, fixed.first);
    resp_write_integer(out, fixed.last);
    resp_write_integer(out, fixed.step);
    write_categories(call, command_categories(c));
    write_tips(call, c->tips);
    write_key_specs(call, &c->keys);
}

/* As in Redis, the subcommands are an array, or an empty set if there are none. */
static void write_command(void *ctx, const struct command *c)
{
    struct command_call *call = ctx;
    size_t count = subcommand_count(call, c);
    write_facts(call, c);
    if (count == 0) {
        resp_write_set(call->reply, call->resp, 0);
        return;
    }
    resp_write_array(call->reply, count);
    for (const struct command *s = shown_from(call, c->subcommands); s != NULL;
         s = shown_from(call, s + 1)) {
        write_facts(call, s);
        resp_write_set(call->reply, call->resp, 0);
    }
}

/* ---- COMMAND, COUNT, INFO -------------------------------------------------------------------- */

static enum command_result command_run(struct command_call *call)
{
    resp_write_array(call->reply, port_command_count(port_mode_of(call)));
    port_each_command(port_mode_of(call), write_command, call);
    return COMMAND_DONE;
}

static enum command_result count_run(struct command_call *call)
{
    return command_integer(call, (int64_t)port_command_count(port_mode_of(call)));
}

/* The number of names is limited, because each short name adds kilobytes to the reply. */
static bool too_many_names(struct command_call *call)
{
    if (call->arg_count - 2 <= NAMES_MAX) {
        return false;
    }
    resp_write_errorf(call->reply, "ERR more than %u names in one command", NAMES_MAX);
    return true;
}

static enum command_result info_run(struct command_call *call)
{
    if (too_many_names(call)) {
        return COMMAND_ERROR;
    }
    if (call->arg_count == 2) {
        return command_run(call);
    }
    resp_write_array(call->reply, call->arg_count - 2);
    for (size_t i = 2; i < call->arg_count; i++) {
        const struct command *c = find_full(call, call->args[i]);
        if (c != NULL) {
            write_command(call, c);
        } else {
            resp_write_null(call->reply, call->resp);
        }
    }
    return COMMAND_DONE;
}

/* ---- DOCS ------------------------------------------------------------------------------------ */

static void write_doc_field(struct buf *out, const char *name, const char *text)
{
    if (text != NULL) {
        resp_write_bulk_text(out, name);
        resp_write_bulk_text(out, text);
    }
}

/* Redis' "history" and "doc_flags" are omitted, because the table lacks them. */
static void write_doc_fields(struct command_call *call, const struct command *c)
{
    struct buf *out = call->reply;
    size_t fields = (c->complexity != NULL ? 4u : 3u) + (c->syntax != NULL ? 1 : 0);
    resp_write_bulk_text(out, command_name(c).text);
    resp_write_map(out, call->resp, fields + (subcommand_count(call, c) > 0 ? 1 : 0));
    write_doc_field(out, "summary", c->summary);
    write_doc_field(out, "since", c->since);
    write_doc_field(out, "group", command_section_name(c));
    write_doc_field(out, "complexity", c->complexity);
    if (c->syntax != NULL) {
        resp_write_bulk_text(out, "arguments");
        syntax_write(c, call->resp, out);
    }
}

static void write_doc(void *ctx, const struct command *c)
{
    struct command_call *call = ctx;
    size_t count = subcommand_count(call, c);
    write_doc_fields(call, c);
    if (count == 0) {
        return;
    }
    resp_write_bulk_text(call->reply, "subcommands");
    resp_write_map(call->reply, call->resp, count);
    for (const struct command *s = shown_from(call, c->subcommands); s != NULL;
         s = shown_from(call, s + 1)) {
        write_doc_fields(call, s);
    }
}

static enum command_result docs_run(struct command_call *call)
{
    if (too_many_names(call)) {
        return COMMAND_ERROR;
    }
    if (call->arg_count == 2) {
        resp_write_map(call->reply, call->resp, port_command_count(port_mode_of(call)));
        port_each_command(port_mode_of(call), write_doc, call);
        return COMMAND_DONE;
    }
    size_t known = 0; /* unknown names are left out, as Redis does */
    for (size_t i = 2; i < call->arg_count; i++) {
        known += find_full(call, call->args[i]) != NULL ? 1 : 0;
    }
    resp_write_map(call->reply, call->resp, known);
    for (size_t i = 2; i < call->arg_count; i++) {
        const struct command *c = find_full(call, call->args[i]);
        if (c != NULL) {
            write_doc(call, c);
        }
    }
    return COMMAND_DONE;
}

/* ---- LIST ------------------------------------------------------------------------------------ */

/* Holds the filter of COMMAND LIST. If `passes` is NULL, all commands match. */
struct list_filter {
    struct command_call *call;
    bool (*passes)(struct bytes wanted, const struct command *c);
    struct bytes wanted;
    size_t count;
    bool is_counting;
};

static bool in_no_module(struct bytes wanted, const struct command *c)
{
    (void)wanted;
    (void)c;
    return false;
}

/* `wanted` has no leading "@". */
static bool in_category(struct bytes wanted, const struct command *c)
{
    const char *category = rights_find_category(wanted);
    return category != NULL && categories_have(command_categories(c), bytes_of_text(category));
}

static bool fits_pattern(struct bytes wanted, const struct command *c)
{
    return glob_matches_nocase(wanted, bytes_of_text(command_name(c).text));
}

static void list_one(struct list_filter *f, const struct command *c)
{
    if (f->passes != NULL && !f->passes(f->wanted, c)) {
        return;
    }
    f->count++;
    if (!f->is_counting) {
        resp_write_bulk_text(f->call->reply, command_name(c).text);
    }
}

static void list_with_subcommands(void *ctx, const struct command *c)
{
    const struct command_call *call = ((struct list_filter *)ctx)->call;
    list_one(ctx, c);
    for (const struct command *s = shown_from(call, c->subcommands); s != NULL;
         s = shown_from(call, s + 1)) {
        list_one(ctx, s);
    }
}

/* Parses FILTERBY MODULE name | ACLCAT category | PATTERN pattern. */
static bool list_parse(struct command_call *call, struct list_filter *out_filter)
{
    if (call->arg_count == 2) {
        return true;
    }
    if (call->arg_count != 5 || !bytes_equal_nocase(call->args[2], "filterby")) {
        return false;
    }
    if (bytes_equal_nocase(call->args[3], "module")) {
        out_filter->passes = in_no_module;
    } else if (bytes_equal_nocase(call->args[3], "aclcat")) {
        out_filter->passes = in_category;
    } else if (bytes_equal_nocase(call->args[3], "pattern")) {
        out_filter->passes = fits_pattern;
    }
    out_filter->wanted = call->args[4];
    return out_filter->passes != NULL;
}

static enum command_result list_run(struct command_call *call)
{
    struct list_filter filter = {.call = call, .is_counting = true};
    if (!list_parse(call, &filter)) {
        return command_fail(call, ERROR_SYNTAX);
    }
    if (filter.wanted.size > PATTERN_BYTES_MAX) {
        return command_fail(call, "ERR pattern is too long");
    }
    port_each_command(port_mode_of(call), list_with_subcommands, &filter);
    filter.is_counting = false;
    resp_write_array(call->reply, filter.count);
    port_each_command(port_mode_of(call), list_with_subcommands, &filter);
    return COMMAND_DONE;
}
