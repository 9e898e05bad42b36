/*
 * SORT and SORT_RO. With BY or GET they read keys that follow from the elements, and so run at the
 * gateway, which fetches what a run has missed and starts another.
 */
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/collection.h"
#include "command/types/number.h"
#include "command/types/sort_pattern.h"
#include "command/types/string_access.h"

static enum command_result sort_run(struct command_call *call);

static size_t stored_at(const struct bytes *args, size_t arg_count);
static bool has_patterns(const struct bytes *args, size_t arg_count);

#define PATTERNS_NOTE                                                                              \
    "For the optional BY/GET keyword. It is marked 'unknown' because the key names derive from "   \
    "the content of the key we sort"

static const struct command_option_key sort_options[] = {
    {.access = "RO access", .note = PATTERNS_NOTE},
    {
        .access = "OW update",
        .note = "For the optional STORE keyword. It is marked 'unknown' because the keyword can "
                "appear anywhere in the argument array",
    },
    {.access = NULL},
};

static const struct command_option_key sort_ro_options[] = {
    {.access = "RO access", .note = PATTERNS_NOTE},
    {.access = NULL},
};

#define SORT_COMMAND                                                                               \
    .handler = sort_run, ONE_SHARD_COMMAND(SECTION_GENERIC), .level = LEVEL_SETS, .arity = -2,     \
    .complexity =                                                                                  \
        "O(N+M*log(M)) where N is the number of elements in the list or set to sort, and M the "   \
        "number of returned elements. When the elements are not sorted, complexity is O(N).",      \
    .also_in = CATEGORY_SET | CATEGORY_SORTEDSET | CATEGORY_LIST | CATEGORY_DANGEROUS,             \
    .not_in = CATEGORY_KEYSPACE

const struct command command_table_sort[] = {
    {
        .name = "sort",
        SORT_COMMAND,
        .id = COMMAND_ID_SORT,
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES | COMMAND_COPIES,
        .keys =
            {
                .first = 1,
                .last = 1,
                .step = 1,
                .access = "RO access",
                .stored_at = stored_at,
                .reader = COMMAND_ID_SORT_RO,
                .options = sort_options,
                .finds_more = has_patterns,
            },
        .syntax = "key [BY pattern] [LIMIT offset:int count:int] [<GET pattern> ...] [ASC "
                  "| DESC] [ALPHA] [STORE destination:key]",
        .since = "1.0.0",
        .summary = "Sort the elements in a list, set or sorted set",
    },
    {
        .name = "sort_ro",
        SORT_COMMAND,
        .id = COMMAND_ID_SORT_RO,
        .flags = COMMAND_READ,
        .keys =
            {
                .first = 1,
                .last = 1,
                .step = 1,
                .access = "RO access",
                .options = sort_ro_options,
                .finds_more = has_patterns,
            },
        .syntax = "key [BY pattern] [LIMIT offset:int count:int] [<GET pattern> ...] [ASC "
                  "| DESC] [ALPHA]",
        .since = "7.0.0",
        .summary = "Sort the elements in a list, set or sorted set. Read-only variant of SORT.",
    },
    {.name = NULL},
};

/* ---- arguments ------------------------------------------------------------------------------- */

struct options {
    bool is_descending;
    bool is_alpha;
    bool keeps_order; /* BY has a pattern that names no keys. */
    bool has_patterns;
    int64_t offset;
    int64_t most;
    size_t by_at; /* These are positions among the arguments, or 0. */
    size_t store_at;
    uint64_t gets;
};

/* Returns how many arguments belong to an option, without its word. */
static size_t operands_of(struct bytes word)
{
    if (bytes_equal_nocase(word, "limit")) {
        return 2;
    }
    return bytes_equal_nocase(word, "by") || bytes_equal_nocase(word, "get") ||
           bytes_equal_nocase(word, "store");
}

/* Takes the option at args[at], whose operands are all there. Returns an error text, or NULL. */
static const char *read_option(const struct bytes *args,
                               size_t at,
                               bool may_store,
                               struct options *o)
{
    struct bytes word = args[at];
    if (bytes_equal_nocase(word, "asc") || bytes_equal_nocase(word, "desc")) {
        o->is_descending = bytes_equal_nocase(word, "desc");
    } else if (bytes_equal_nocase(word, "alpha")) {
        o->is_alpha = true;
    } else if (bytes_equal_nocase(word, "limit")) {
        bool is_good =
            bytes_to_i64(args[at + 1], &o->offset) && bytes_to_i64(args[at + 2], &o->most);
        return is_good ? NULL : ERROR_NOT_AN_INTEGER;
    } else if (may_store && bytes_equal_nocase(word, "store")) {
        o->store_at = at + 1;
    } else if (bytes_equal_nocase(word, "by")) {
        o->by_at = at + 1;
        o->keeps_order = o->keeps_order || !sort_pattern_names_keys(args[at + 1]);
    } else if (bytes_equal_nocase(word, "get")) {
        o->gets++;
        o->has_patterns = o->has_patterns || sort_pattern_names_keys(args[at + 1]);
    } else {
        return ERROR_SYNTAX;
    }
    return NULL;
}

/* Returns the first error text, or NULL. */
static const char *read_options(const struct bytes *args,
                                size_t arg_count,
                                bool may_store,
                                struct options *out)
{
    const char *error = NULL;
    *out = (struct options){.most = -1};
    for (size_t i = 2; i < arg_count && error == NULL; i += 1 + operands_of(args[i])) {
        error = i + operands_of(args[i]) < arg_count ? read_option(args, i, may_store, out)
                                                     : ERROR_SYNTAX;
    }
    out->by_at = out->keeps_order ? 0 : out->by_at;
    out->has_patterns = out->has_patterns || out->by_at > 0;
    return error;
}

/* Like COMMAND GETKEYS of Redis, this also finds a destination behind a wrong option. */
static size_t stored_at(const struct bytes *args, size_t arg_count)
{
    size_t at = 0;
    for (size_t i = 2; i + 1 < arg_count; i += 1 + operands_of(args[i])) {
        at = bytes_equal_nocase(args[i], "store") ? i + 1 : at;
    }
    return at;
}

size_t sort_first_pattern_option(const struct bytes *args, size_t arg_count)
{
    for (size_t i = 2; i + 1 < arg_count; i += 1 + operands_of(args[i])) {
        if ((bytes_equal_nocase(args[i], "by") || bytes_equal_nocase(args[i], "get")) &&
            sort_pattern_names_keys(args[i + 1])) {
            return i;
        }
    }
    return 0;
}

static bool has_patterns(const struct bytes *args, size_t arg_count)
{
    struct options o;
    return read_options(args, arg_count, true, &o) == NULL && o.has_patterns;
}

/* ---- sorting --------------------------------------------------------------------------------- */

struct sort {
    struct options options;
    struct collection result;
    struct worktable table; /* The value of an element is its weight for BY with ALPHA. */
    struct sort_patterns patterns;
    bool has_bad_weight;
};

/* This is the round of an element whose key for BY exists. */
#define HAS_WEIGHT 1u

static void add_element(struct sort *s, struct bytes name)
{
    const struct options *o = &s->options;
    struct bytes weight = name;
    bool has_weight =
        o->by_at == 0 ||
        sort_pattern_look_up(&s->patterns, s->result.call->args[o->by_at], name, &weight);
    bool keeps_weight = has_weight && o->is_alpha && o->by_at > 0;
    struct element *e = worktable_add(&s->table, name, keeps_weight ? weight : (struct bytes){0});
    if (e == NULL || !has_weight) {
        return;
    }
    e->round = HAS_WEIGHT;
    if (!o->is_alpha && !o->keeps_order &&
        pages_spend(&s->result.tree.pages, number_parse_work(weight)) &&
        number_loose_parse(weight, &e->score) != NUMBER_LOOSE_GOOD) {
        s->has_bad_weight = true;
    }
}

/* Adds the elements of the range that was chosen in the tree. */
static void gather(struct sort *s, struct tree *t)
{
    struct item item;
    tree_expect_range(t);
    worktable_init(&s->table, &s->result.tree, tree_left(t), 0);
    while (collection_is_good(&s->result) && tree_next(t, &item)) {
        add_element(s, type_ops(t->type)->decode(t, &item).name);
    }
    pages_fail(&s->result.tree.pages, tree_status(t));
    sort_patterns_settle(&s->patterns);
}

/* An element without a weight comes before one with an empty weight. */
static uint64_t order_of_weight(const struct element *e)
{
    return e->round;
}

static void arrange(struct worktable *w, const struct options *o)
{
    if (o->is_descending) {
        worktable_reverse(w); /* Reversing twice leaves equal elements in their order. */
    }
    if (o->is_alpha) {
        worktable_sort(w, order_of_weight, o->by_at > 0 ? element_value : element_name);
    } else {
        worktable_sort_by_score(w);
    }
    if (o->is_descending) {
        worktable_reverse(w);
    }
}

/* Fills the table, and returns which of its elements are wanted. */
static struct collection_span select_elements(struct sort *s,
                                              struct collection *source,
                                              bool is_in_script)
{
    struct options *o = &s->options;
    uint64_t total = collection_count(source);
    uint64_t first = o->offset > 0 ? (uint64_t)o->offset : 0;
    first = MIN(first, total);
    uint64_t count = MIN((uint64_t)o->most, total - first);
    bool is_set = source->tree.type == OBJECT_TYPE_SET;
    if (o->keeps_order && is_set && (o->store_at > 0 || is_in_script)) {
        o->keeps_order = false; /* A set has no order, so Redis sorts it as text for these. */
        o->is_alpha = true;
    }
    if (o->keeps_order) {
        bool is_backward = o->is_descending && !is_set;
        tree_range(&source->tree,
                   is_backward ? total - 1 - first : first,
                   count,
                   is_backward ? TREE_BACKWARD : TREE_FORWARD);
        gather(s, &source->tree);
        return (struct collection_span){.count = count};
    }
    tree_range(&source->tree, 0, total, TREE_FORWARD);
    gather(s, &source->tree);
    arrange(&s->table, o);
    return (struct collection_span){.first = first, .count = count};
}

/* ---- the result ------------------------------------------------------------------------------ */

/* Stores a value if there is a loader, or else writes it. NULL is what GET gives for no value. */
static void put_value(struct sort *s, struct tree_loader *loader, const struct bytes *value)
{
    struct collection *c = &s->result;
    if (loader != NULL) {
        tree_loader_add(loader,
                        &(struct item){.value = value != NULL ? *value : (struct bytes){0}});
    } else if (value != NULL) {
        collection_write(c, *value);
    } else {
        resp_write_null(c->call->reply, c->call->resp);
    }
}

static void put_element(struct sort *s, struct tree_loader *loader, struct bytes name)
{
    const struct command_call *call = s->result.call;
    if (s->options.gets == 0) {
        put_value(s, loader, &name);
        return;
    }
    for (size_t i = 2; i < call->arg_count && pages_spend(&s->result.tree.pages, WORK_ITEM);
         i += 1 + operands_of(call->args[i])) {
        struct bytes value;
        if (bytes_equal_nocase(call->args[i], "get")) {
            bool is_there = sort_pattern_look_up(&s->patterns, call->args[i + 1], name, &value);
            put_value(s, loader, is_there ? &value : NULL);
        } else {
            (void)worktable_pass(&s->table, 0); /* Any number of options may be repeated. */
        }
    }
}

static void put_result(struct sort *s, struct collection_span span)
{
    struct buf *reply = s->result.call->reply;
    struct tree_loader loader;
    bool stores = s->options.store_at > 0;
    uint64_t values = span.count * (s->options.gets > 0 ? s->options.gets : 1);
    if (stores) {
        resp_write_integer(reply, (int64_t)values);
        tree_loader_begin(&loader, &s->result.tree);
    } else {
        resp_write_array(reply, values);
    }
    for (uint64_t i = 0; i < span.count && pages_spend(&s->result.tree.pages, WORK_MISS); i++) {
        const struct element *e = worktable_at(&s->table, (uint32_t)(span.first + i));
        put_element(s, stores ? &loader : NULL, element_name(e));
    }
    if (stores) {
        tree_loader_end(&loader);
    }
    sort_patterns_settle(&s->patterns);
}

/* Works like collection_open for a list, a set or a sorted set. */
static bool open_source(struct collection *c, struct command_call *call)
{
    struct object object;
    enum status status = command_look_up(call, call->args[1], &object);
    if (status == STATUS_NOT_CACHED) {
        c->stop = COMMAND_NOT_CACHED;
        return false;
    }
    if (status == STATUS_NOT_FOUND) {
        object = (struct object){.type = OBJECT_TYPE_LIST};
    }
    if (!type_ops(object.type)->is_sortable) {
        c->stop = command_fail(call, STRING_WRONG_TYPE);
        return false;
    }
    return collection_open_object(c, call, call->args[1], &object);
}

static enum command_result sort_run(struct command_call *call)
{
    struct sort s = {0};
    struct collection source;
    const struct options *o = &s.options;
    const char *error =
        read_options(call->args, call->arg_count, call->command->id == COMMAND_ID_SORT, &s.options);
    if (error == NULL && o->has_patterns && !call->view->spans_groups) {
        error =
            "ERR the patterns of SORT may name keys of any group, so no single group can run it";
    }
    if (error != NULL) {
        return command_fail(call, error);
    }
    if (!open_source(&source, call)) {
        return source.stop;
    }
    if (!collection_create(&s.result,
                           call,
                           o->store_at > 0 ? &call->args[o->store_at] : NULL,
                           OBJECT_TYPE_LIST)) {
        collection_close(&source);
        return s.result.stop;
    }
    sort_patterns_init(&s.patterns, call, &s.table);
    struct collection_span span = select_elements(&s, &source, call->is_in_script);
    collection_close(&source);
    if (!s.has_bad_weight) {
        put_result(&s, span);
    }
    sort_patterns_deinit(&s.patterns);
    worktable_deinit(&s.table);
    return s.has_bad_weight
               ? collection_refuse(&s.result,
                                   "ERR One or more scores can't be converted into double")
               : collection_finish(&s.result);
}
