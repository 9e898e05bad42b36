/* Look-ups in the command table, and the checks that every command passes. */
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/error_texts.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/command.h"
#include "command/help.h"
#include "model/keyspace/budget.h"

static const struct command *const families[] = {
#define FAMILY(name) command_table_##name,
#include "command/families.def"
#undef FAMILY
};

#define FAMILY_COUNT COUNT_OF(families)
#define NAMED_ROWS 1024u /* a power of two, at least twice the number of commands */

/* ---- look-up --------------------------------------------------------------------------------- */

const struct command *command_find_in(const struct command *table, struct bytes name)
{
    for (const struct command *c = table; c != NULL && c->name != NULL; c++) {
        if (bytes_equal_nocase(name, c->name)) {
            return c;
        }
    }
    return NULL;
}

/*
 * This hash table finds client commands by name. Each thread fills an identical copy on first use.
 */
struct named {
    bool is_filled;
    const struct command *rows[NAMED_ROWS];
};

/* Hashes the name, ignoring case. */
static size_t named_place(struct bytes name)
{
    uint32_t hash = (uint32_t)name.size;
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        hash = (hash ^ (c >= 'A' && c <= 'Z' ? c + ('a' - 'A') : c)) * 16777619u;
    }
    return (hash ^ hash >> 16) % NAMED_ROWS;
}

static void fill_named(struct named *n)
{
    size_t count = 0;
    for (size_t i = 0; i < FAMILY_COUNT; i++) {
        for (const struct command *c = families[i]; c->name != NULL; c++) {
            if ((c->flags & COMMAND_INTERNAL) != 0) {
                continue;
            }
            size_t at = named_place(bytes_of_text(c->name));
            while (n->rows[at] != NULL) {
                at = (at + 1) % NAMED_ROWS;
            }
            n->rows[at] = c;
            /* A fuller table would make lookups slow, and a full one would make them endless. */
            ensure(++count <= NAMED_ROWS / 2);
        }
    }
    n->is_filled = true;
}

static const struct command *find_top(struct bytes name)
{
    /* This lookup runs for every command that a client sends, so it uses an index. */
    static _Thread_local struct named named;
    if (!named.is_filled) {
        fill_named(&named);
    }
    if (name.size >= COMMAND_WORD_BYTES) {
        return NULL;
    }
    size_t at = named_place(name);
    while (named.rows[at] != NULL && !bytes_equal_nocase(name, named.rows[at]->name)) {
        at = (at + 1) % NAMED_ROWS;
    }
    return named.rows[at];
}

const struct command *command_find(const struct bytes *args, size_t arg_count)
{
    ensure(arg_count > 0);
    const struct command *c = find_top(args[0]);
    if (c != NULL && c->subcommands != NULL && arg_count > 1) {
        const struct command *sub = command_find_in(c->subcommands, args[1]);
        return sub != NULL ? sub : c;
    }
    return c;
}

enum command_role command_container_role(const struct command *command)
{
    const char *name = command->container;
    return name != NULL ? find_top(bytes_of_text(name))->role : ROLE_NONE;
}

const struct command *command_by_name(struct bytes name)
{
    struct bytes first;
    struct bytes rest = name;
    const struct command *c = rights_split(&rest, '|', &first) ? find_top(first) : NULL;
    return c != NULL && first.size < name.size ? command_find_in(c->subcommands, rest) : c;
}

/* This table finds commands by number. Each thread fills an identical copy on first use. */
struct numbered {
    bool is_filled;
    const struct command *rows[COMMAND_ID_COUNT];
};

static void fill_family(struct numbered *n, const struct command *table)
{
    for (const struct command *c = table; c->name != NULL; c++) {
        ensure(c->id < COMMAND_ID_COUNT);
        n->rows[c->id] = c;
        if (c->extension != NULL) {
            n->rows[c->extension->id] = c->extension;
        }
        for (const struct command *sub = c->subcommands; sub != NULL && sub->name != NULL; sub++) {
            ensure(sub->id < COMMAND_ID_COUNT);
            n->rows[sub->id] = sub;
        }
    }
}

const struct command *command_by_id(uint16_t id)
{
    /* This lookup runs for every command that is applied, so it uses an index. */
    static _Thread_local struct numbered numbered;
    if (!numbered.is_filled) {
        for (size_t i = 0; i < FAMILY_COUNT; i++) {
            fill_family(&numbered, families[i]);
        }
        numbered.is_filled = true;
    }
    return id != COMMAND_ID_NONE && id < COMMAND_ID_COUNT ? numbered.rows[id] : NULL;
}

/* ---- the checks ------------------------------------------------------------------------------ */

void command_refuse_unknown(const struct bytes *args, size_t arg_count, struct buf *reply)
{
    struct buf shown = buf_empty(4 * KIB);
    for (size_t i = 1; i < arg_count && shown.size < ARGUMENT_SHOWN_BYTES; i++) {
        int room = (int)(ARGUMENT_SHOWN_BYTES - shown.size);
        buf_printf(&shown, "'%.*s' ", room, argument_shown(args[i]).text);
    }
    buf_append(&shown, "", 1);
    resp_write_errorf(reply,
                      ERROR_UNKNOWN_COMMAND " '%s', with args beginning with: %s",
                      argument_shown(args[0]).text,
                      (const char *)shown.data);
    buf_deinit(&shown);
}

bool command_arity_fits(const struct command *c, size_t arg_count)
{
    if (c->arity > 0) {
        return arg_count == (size_t)c->arity;
    }
    return arg_count >= command_arity_min(c) &&
           (c->arity_max == 0 || arg_count <= (size_t)c->arity_max);
}

enum command_keys_verdict command_judge_keys(const struct command *command,
                                             const struct bytes *args,
                                             size_t arg_count)
{
    if (command->keys.options != NULL && arg_count > LIMIT_OPTION_ARGUMENTS) {
        return COMMAND_KEYS_AMONG_TOO_MANY;
    }
    /* Shard channels only look like keys. */
    size_t count =
        (command->flags & COMMAND_PUBSUB) != 0 ? 0 : command_key_count(command, args, arg_count);
    if (count > LIMIT_COMMAND_KEYS) {
        return COMMAND_KEYS_TOO_MANY;
    }
    for (size_t i = 0; i < count; i++) {
        if (args[command_key_at(command, args, arg_count, i)].size > LIMIT_KEY_BYTES) {
            return COMMAND_KEYS_TOO_LONG;
        }
    }
    return COMMAND_KEYS_FIT;
}

bool command_keys_fit(const struct command *c,
                      const struct bytes *args,
                      size_t arg_count,
                      struct buf *reply)
{
    switch (command_judge_keys(c, args, arg_count)) {
    case COMMAND_KEYS_FIT:
        return true;
    case COMMAND_KEYS_TOO_MANY:
        resp_write_errorf(reply, "ERR more than %u keys in one command", LIMIT_COMMAND_KEYS);
        return false;
    case COMMAND_KEYS_TOO_LONG:
        resp_write_errorf(reply, "ERR key is longer than %u bytes", LIMIT_KEY_BYTES);
        return false;
    case COMMAND_KEYS_AMONG_TOO_MANY:
        resp_write_errorf(reply,
                          "ERR more than %u arguments for '%s'",
                          LIMIT_OPTION_ARGUMENTS,
                          c->name);
        return false;
    }
    unreachable("every verdict on keys is handled");
}

struct command_name command_name(const struct command *command)
{
    struct command_name name;
    char *at = name.text;
    if (command->container != NULL) {
        at = stpcpy(at, command->container);
        *at++ = '|';
    }
    (void)stpcpy(at, command->name);
    return name;
}

enum command_result command_refuse_arity(const struct command *command, struct buf *reply)
{
    resp_write_errorf(reply,
                      "ERR wrong number of arguments for '%s' command",
                      command_name(command).text);
    return COMMAND_ERROR;
}

const struct command *command_resolve(const struct bytes *args, size_t arg_count, struct buf *reply)
{
    const struct command *c = command_find(args, arg_count);
    if (c == NULL) {
        command_refuse_unknown(args, arg_count, reply);
        return NULL;
    }
    if (c->subcommands != NULL && arg_count > 1) {
        resp_write_errorf(reply,
                          ERROR_UNKNOWN_SUBCOMMAND " '%s'. Try %s HELP.",
                          argument_shown(args[1]).text,
                          help_title(c).text);
        return NULL;
    }
    if (!command_arity_fits(c, arg_count) || c->handler == NULL) {
        (void)command_refuse_arity(c, reply);
        return NULL;
    }
    return command_keys_fit(c, args, arg_count, reply) ? c : NULL;
}

enum status command_look_up(struct command_call *call, struct bytes key, struct object *out_object)
{
    enum status s = view_get(call->view, key, out_object);
    if (call->lookups != NULL) {
        call->lookups->hits += s == STATUS_OK ? 1 : 0;
        call->lookups->misses += s == STATUS_NOT_FOUND ? 1 : 0;
    }
    return s;
}

enum command_result command_refuse(struct command_call *call)
{
    return command_fail(call, call->command->hint);
}

enum command_result command_integer(struct command_call *call, int64_t value)
{
    resp_write_integer(call->reply, value);
    return COMMAND_DONE;
}

enum command_result command_ok(struct command_call *call)
{
    resp_write_simple(call->reply, "OK");
    return COMMAND_DONE;
}

enum command_result command_fail(struct command_call *call, const char *text)
{
    resp_write_error(call->reply, text);
    return COMMAND_ERROR;
}

enum command_result command_failf(struct command_call *call, const char *format, ...)
{
    char text[RESP_ERROR_TEXT_BYTES_MAX + 1];
    va_list args;
    va_start(args, format);
    int size = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    ensure(size >= 0);
    return command_fail(call, text);
}

enum command_result command_stop(struct command_call *call, enum status status, size_t reply_before)
{
    if (status == STATUS_NOT_CACHED) {
        return COMMAND_NOT_CACHED;
    }
    call->reply->size = reply_before;
    if (status == STATUS_TOO_MUCH_WORK) {
        return command_failf(
            call,
            "ERR the command is too large: it may sort or combine at most %u elements "
            "of %u bytes in all; nothing was changed",
            LIMIT_WORKTABLE_ELEMENTS,
            LIMIT_WORKTABLE_BYTES);
    }
    ensure(status == STATUS_TOO_LARGE);
    return command_failf(
        call,
        "ERR the command is too large: it may change at most %u bytes of pages of one "
        "key; nothing was changed",
        LIMIT_CHANGED_PAGES_BYTES);
}

bool command_write_bulk(struct command_call *call, struct bytes value)
{
    size_t at = 0;
    if (!budget_allows_reply(call->view, call->reply, value.size)) {
        return false;
    }
    resp_write_bulk_room(call->reply, value.size, &at);
    return view_copy(call->view, call->reply->data + at, value);
}

bool command_write_value(struct command_call *call, struct bytes value)
{
    struct command_gaps *gaps = call->gaps;
    if (gaps == NULL || value.size < VIEW_LARGE_BYTES_MIN) {
        return command_write_bulk(call, value);
    }
    if (gaps->count == gaps->capacity) {
        gaps->capacity = gaps->capacity > 0 ? 2 * gaps->capacity : 4;
        gaps->items = mem_realloc(gaps->items, gaps->capacity * sizeof gaps->items[0]);
    }
    struct command_gap *gap = &gaps->items[gaps->count++];
    gap->bytes = value;
    resp_write_bulk_room(call->reply, value.size, &gap->at);
    return true;
}

/* ---- derived facts --------------------------------------------------------------------------- */

void command_each(void (*fn)(void *ctx, const struct command *command), void *ctx)
{
    for (size_t i = 0; i < FAMILY_COUNT; i++) {
        for (const struct command *c = families[i]; c->name != NULL; c++) {
            if ((c->flags & (COMMAND_INTERNAL | COMMAND_REFUSED)) == 0) {
                fn(ctx, c);
            }
        }
    }
}

static void count_one(void *ctx, const struct command *command)
{
    (void)command;
    size_t *count = ctx;
    (*count)++;
}

size_t command_count(void)
{
    size_t count = 0;
    command_each(count_one, &count);
    return count;
}

static size_t last_key(const struct command *c, size_t arg_count)
{
    long last = c->keys.last >= 0 ? c->keys.last : (long)arg_count + c->keys.last;
    return last < (long)arg_count ? (size_t)last : arg_count - 1;
}

static size_t key_count_max(const struct command *command, size_t arg_count)
{
    if (command->keys.first == 0 || arg_count <= (size_t)command->keys.first) {
        return 0;
    }
    size_t span = last_key(command, arg_count) - (size_t)command->keys.first;
    return span / (size_t)command->keys.step + 1;
}

size_t command_stated_key_count(const struct command *command,
                                const struct bytes *args,
                                size_t arg_count)
{
    size_t most = key_count_max(command, arg_count);
    int64_t stated = 0;
    bool is_number = most > 0 && bytes_to_i64(args[command->keys.first - 1], &stated);
    return is_number && stated > 0 && (uint64_t)stated <= most ? (size_t)stated : 0;
}

static size_t streams_at(const struct command *command, const struct bytes *args, size_t arg_count)
{
    return command->keys.streams_at != NULL ? command->keys.streams_at(args, arg_count) : 0;
}

/* Returns the number of keys from keys.first on. */
static size_t ranged_key_count(const struct command *command,
                               const struct bytes *args,
                               size_t arg_count)
{
    size_t most = key_count_max(command, arg_count);
    if (command->keys.streams_at != NULL && most > 0) {
        size_t at = streams_at(command, args, arg_count);
        return at > 0 ? (arg_count - at) / 2 : 1;
    }
    if (!command->keys.is_counted || most == 0) {
        return most;
    }
    size_t stated = command_stated_key_count(command, args, arg_count);
    return stated > 0 || (command->flags & COMMAND_SCRIPT) != 0 ? stated : 1;
}

static size_t stored_at(const struct command *command, const struct bytes *args, size_t arg_count)
{
    return command->keys.stored_at != NULL ? command->keys.stored_at(args, arg_count) : 0;
}

/* Returns true if args[1] is the command's only key, whatever the others say. Most are like that.
 */
static bool has_one_key(const struct command *command, size_t arg_count)
{
    const struct command_keys *k = &command->keys;
    return k->first == 1 && k->last == 1 && k->stored_at == NULL && arg_count > 1;
}

size_t command_key_count(const struct command *command, const struct bytes *args, size_t arg_count)
{
    if (has_one_key(command, arg_count)) {
        ensure_slow(ranged_key_count(command, args, arg_count) == 1);
        return 1;
    }
    bool has_another =
        (command->keys.has_destination && arg_count > 1) || stored_at(command, args, arg_count) > 0;
    return ranged_key_count(command, args, arg_count) + (has_another ? 1 : 0);
}

size_t command_key_at(const struct command *command,
                      const struct bytes *args,
                      size_t arg_count,
                      size_t i)
{
    if ((command->keys.first == 1 && i == 0) || (command->keys.has_destination && i-- == 0)) {
        return 1;
    }
    size_t first_stream = streams_at(command, args, arg_count);
    if (first_stream > 0) {
        return first_stream + i;
    }
    size_t at = i < key_count_max(command, arg_count)
                    ? (size_t)command->keys.first + i * (size_t)command->keys.step
                    : stored_at(command, args, arg_count);
    ensure(at > 0);
    return at;
}

bool command_each_key(const struct command *command,
                      const struct bytes *args,
                      size_t arg_count,
                      uint8_t selected,
                      command_key_fn fn,
                      void *ctx)
{
    bool is_written = (command->flags & COMMAND_WRITE) != 0;
    if (has_one_key(command, arg_count) && command->database_of == NULL) {
        return fn(ctx, command_database(command, selected), args[1], is_written);
    }
    size_t count = command_key_count(command, args, arg_count);
    for (size_t i = 0; i < count; i++) {
        size_t at = command_key_at(command, args, arg_count, i);
        uint8_t other = selected;
        if (command->database_of != NULL) {
            other = command->database_of(args, arg_count, at, selected);
        }
        if (!fn(ctx, command_database(command, selected), args[at], is_written) ||
            (other != selected && !fn(ctx, other, args[at], is_written))) {
            return false;
        }
    }
    return true;
}

const struct command *command_variant(const struct command *command,
                                      const struct bytes *args,
                                      size_t arg_count)
{
    bool only_reads =
        command->keys.reader != COMMAND_ID_NONE && stored_at(command, args, arg_count) == 0;
    return only_reads ? command_by_id((uint16_t)command->keys.reader)
                      : command_extended(command, args, arg_count);
}

bool command_needs_gateway(const struct command *command,
                           const struct bytes *args,
                           size_t arg_count)
{
    unsigned both = COMMAND_INEXACT | COMMAND_WRITE;
    return (command->flags & both) == both || (command->flags & COMMAND_SCRIPT) != 0 ||
           (command->keys.finds_more != NULL && command->keys.finds_more(args, arg_count));
}

static const struct section {
    const char *name;
    unsigned category;
} sections[] = {
    [SECTION_GENERIC] = {"generic", CATEGORY_KEYSPACE},
    [SECTION_STRING] = {"string", CATEGORY_STRING},
    [SECTION_BITMAP] = {"bitmap", CATEGORY_BITMAP},
    [SECTION_HYPERLOGLOG] = {"hyperloglog", CATEGORY_HYPERLOGLOG},
    [SECTION_LIST] = {"list", CATEGORY_LIST},
    [SECTION_HASH] = {"hash", CATEGORY_HASH},
    [SECTION_SET] = {"set", CATEGORY_SET},
    [SECTION_SORTED_SET] = {"sorted-set", CATEGORY_SORTEDSET},
    [SECTION_GEO] = {"geo", CATEGORY_GEO},
    [SECTION_STREAM] = {"stream", CATEGORY_STREAM},
    [SECTION_PUBSUB] = {"pubsub", CATEGORY_PUBSUB},
    [SECTION_TRANSACTIONS] = {"transactions", CATEGORY_TRANSACTION},
    [SECTION_SCRIPTING] = {"scripting", CATEGORY_SCRIPTING},
    [SECTION_CONNECTION] = {"connection", CATEGORY_CONNECTION},
    [SECTION_SERVER] = {"server", 0},
    [SECTION_CLUSTER] = {"cluster", 0},
    [SECTION_LOCKS] = {"locks", 0},
    [SECTION_CHANGES] = {"changes", 0},
    [SECTION_JSON] = {"json", CATEGORY_JSON},
    [SECTION_BLOOM] = {"bf", CATEGORY_BLOOM},
    [SECTION_SEARCH] = {"search", CATEGORY_SEARCH},
    [SECTION_TIMESERIES] = {"timeseries", CATEGORY_TIMESERIES},
};

const char *command_section_name(const struct command *command)
{
    return sections[command->section].name;
}

unsigned command_categories(const struct command *c)
{
    unsigned implied = (c->flags & COMMAND_FAST) != 0 ? CATEGORY_FAST : CATEGORY_SLOW;
    implied |= (c->flags & COMMAND_ADMIN) != 0 ? CATEGORY_ADMIN | CATEGORY_DANGEROUS : 0;
    implied |= (c->flags & COMMAND_BLOCKING) != 0 ? CATEGORY_BLOCKING : 0;
    /* Whether a script may read or write is judged for each command that it calls. */
    if ((c->flags & COMMAND_SCRIPT) == 0) {
        implied |= (c->flags & COMMAND_READ) != 0 ? CATEGORY_READ : 0;
        implied |= (c->flags & COMMAND_WRITE) != 0 ? CATEGORY_WRITE : 0;
    }
    if (c->subcommands == NULL && (c->flags & COMMAND_REFUSED) == 0) {
        implied |= sections[c->section].category;
    }
    return (implied | c->also_in) & ~c->not_in;
}

void command_refuse_level(const struct command *command,
                          unsigned needed,
                          unsigned level,
                          struct buf *reply)
{
    resp_write_errorf(reply,
                      "ERR the command '%s' needs level %u of the cluster; it stands at %u until "
                      "all nodes are upgraded (see `dougong status`)",
                      command->name,
                      needed,
                      level);
}

bool command_level_permits(const struct command *command, unsigned level, struct buf *reply)
{
    if (command->level > level) {
        command_refuse_level(command, command->level, level, reply);
        return false;
    }
    return true;
}

bool command_is_of_body(const struct command *c)
{
    bool is_clients = (c->flags & COMMAND_INTERNAL) == 0 || c->id == COMMAND_ID_WALK;
    return is_clients && c->id != COMMAND_ID_FILL && c->id != COMMAND_ID_ZNODES &&
           (c->flags & COMMAND_SCRIPT) == 0 && c->handler != NULL && c->id != COMMAND_ID_NONE &&
           (c->keys.first != 0 || c->policy == COMMAND_ALL_GROUPS) &&
           (c->flags & (COMMAND_READ | COMMAND_WRITE)) != 0;
}

/* ---- the table's own consistency ------------------------------------------------------------- */

/* A command's policy determines which other fields it must set. */
static void check_policy(const struct command *c)
{
    bool is_keyed = c->policy == COMMAND_ONE_SHARD || c->policy == COMMAND_FAN_OUT_BY_KEY;
    bool is_here = c->policy == COMMAND_LOCAL || c->policy == COMMAND_LOCKER ||
                   c->policy == COMMAND_CHANGE_FEED || c->policy == COMMAND_BY_INDEX;
    bool is_shard = !is_here && c->policy != COMMAND_CLUSTER_SCAN;
    bool is_merged = c->policy == COMMAND_FAN_OUT_BY_KEY || c->policy == COMMAND_ALL_GROUPS;
    bool reads = (c->flags & COMMAND_READ) != 0;
    bool writes = (c->flags & COMMAND_WRITE) != 0;
    ensure(!(reads && writes));
    ensure(!writes || c->policy != COMMAND_LOCAL || (c->flags & COMMAND_PREPARED) != 0);
    ensure(writes || ((c->flags & COMMAND_FREES) == 0 && c->frees_with == NULL));
    /* A LOCAL command may have READ too, because Redis flags LOLWUT as a read. */
    ensure(reads || writes || c->policy == COMMAND_LOCAL);
    ensure(!is_keyed || c->keys.first != 0);
    ensure(is_keyed || c->keys.first == 0 || is_here);
    /* A command that reaches a shard is logged or forwarded, so it needs a number and a version. */
    ensure(is_shard == (c->id != COMMAND_ID_NONE));
    ensure(is_shard == (c->semantics > 0));
    ensure(c->id < COMMAND_ID_COUNT);
    /* A command that runs on several groups must say how to merge their replies. */
    ensure(c->policy == COMMAND_CLUSTER_SCAN || is_merged == (c->merge != COMMAND_MERGE_FIRST));
    switch (c->policy) {
    case COMMAND_LOCAL:
    case COMMAND_ONE_SHARD:
    case COMMAND_FAN_OUT_BY_KEY:
        break;
    case COMMAND_ALL_GROUPS:
        ensure(c->merge == COMMAND_MERGE_SUM || c->merge == COMMAND_MERGE_OK ||
               c->merge == COMMAND_MERGE_WALK || c->merge == COMMAND_MERGE_EACH);
        break;
    case COMMAND_LOCKER:
    case COMMAND_CHANGE_FEED:
        ensure((c->flags & COMMAND_NO_MULTI) != 0 && (c->flags & COMMAND_NO_SCRIPT) != 0);
        break;
    case COMMAND_BY_INDEX:
        ensure(reads && (c->flags & COMMAND_PREPARED) != 0);
        break;
    case COMMAND_BY_CURSOR:
        ensure(reads && command_arity_min(c) > 1); /* the cursor is args[1] */
        break;
    case COMMAND_CLUSTER_SCAN:
        /* The reply is either an array of all keys that match args[1], or the first key found. */
        ensure(reads && c->arity > 0);
        ensure(c->merge == COMMAND_MERGE_ARRAY ? c->arity == 2 : c->merge == COMMAND_MERGE_FIRST);
        break;
    }
}

/*
 * Checks a command that the shard runs itself. It has no key spec, because the shard finds the keys
 * inside its single argument.
 */
static void check_shards_own(const struct command *c)
{
    bool reads = (c->flags & COMMAND_READ) != 0;
    bool writes = (c->flags & COMMAND_WRITE) != 0;
    ensure(reads != writes && c->keys.first == 0);
    ensure(c->policy == COMMAND_ONE_SHARD || (reads && c->policy == COMMAND_ALL_GROUPS));
    ensure(c->id != COMMAND_ID_NONE && c->id < COMMAND_ID_COUNT && c->semantics > 0);
    ensure(c->arity == 2 && c->summary != NULL);
    ensure(c->argument != ARGUMENT_NONE);
}

static void check_row(const struct command *c)
{
    if ((c->flags & COMMAND_INTERNAL) != 0 && c->handler == NULL) {
        check_shards_own(c);
        return;
    }
    ensure(strlen(c->name) < COMMAND_WORD_BYTES);
    ensure(c->arity != 0 && (c->arity_max == 0 || (c->arity < 0 && c->arity_max > -c->arity)));
    ensure((c->handler != NULL) || (c->subcommands != NULL));
    /* COMMAND DOCS shows these of every command that is not refused. */
    ensure(c->hint != NULL || (c->summary != NULL && c->section != 0 && c->since != NULL));
    ensure(((c->flags & COMMAND_REFUSED) != 0) == (c->hint != NULL));
    ensure(((c->flags & COMMAND_PREPARED) != 0) == (c->preparation != PREPARE_NOTHING));
    ensure(c->type < OBJECT_TYPE_END && (c->also_in & c->not_in) == 0);
    check_policy(c);
    if (c->keys.first != 0) {
        ensure((size_t)c->keys.first < command_arity_min(c) ||
               (c->flags & (COMMAND_SCRIPT | COMMAND_PUBSUB)) != 0);
        ensure(c->keys.step > 0 && c->keys.access != NULL);
    }
    /* A count of keys, or the word STREAMS, stands before the first key. */
    ensure(c->keys.first > 1 || (!c->keys.is_counted && c->keys.streams_at == NULL));
    ensure(c->keys.is_counted || !c->keys.has_destination);
    ensure((c->keys.stored_at != NULL) == (c->keys.reader != COMMAND_ID_NONE));
    /* A fast read may be placed in the log. */
    ensure((c->flags & COMMAND_INEXACT) == 0 || (c->flags & COMMAND_FAST) == 0);
}

/* Checks that c's number is unique, and that no other command in `beside` has its name. */
static void check_unique(const struct command *c, const struct command *beside)
{
    for (const struct command *o = beside; o->name != NULL; o++) {
        ensure(o == c || strcmp(c->name, o->name) != 0);
    }
    ensure(c->id == COMMAND_ID_NONE || command_by_id((uint16_t)c->id) == c);
}

static void check_container(const struct command *container)
{
    ensure(container->container == NULL && container->policy == COMMAND_LOCAL);
    for (const struct command *c = container->subcommands; c->name != NULL; c++) {
        ensure(c->container != NULL && strcmp(c->container, container->name) == 0);
        ensure(command_arity_min(c) >= 2 && c->subcommands == NULL);
        check_row(c);
        check_unique(c, container->subcommands);
    }
}

static void check_extension(const struct command *c)
{
    const struct command *e = c->extension;
    check_row(e);
    ensure(c->is_extended != NULL && e->extension == NULL && strcmp(e->name, c->name) == 0);
    ensure(e->level > c->level && e->flags == c->flags && command_by_id((uint16_t)e->id) == e);
}

void command_table_check(void)
{
    for (size_t i = 0; i < FAMILY_COUNT; i++) {
        for (const struct command *c = families[i]; c->name != NULL; c++) {
            check_row(c);
            for (size_t j = 0; j < FAMILY_COUNT; j++) {
                check_unique(c, families[j]);
            }
            if (c->subcommands != NULL) {
                check_container(c);
            }
            if (c->extension != NULL) {
                check_extension(c);
            }
        }
    }
    for (unsigned id = 1; id < COMMAND_ID_COUNT; id++) {
        ensure(command_by_id((uint16_t)id) != NULL); /* an old log may contain any number */
    }
}
