/* The JSON commands that put values into a document, and those that take values out of it. */
#include "base/mem.h"
#include "base/omap.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/json/document.h"
#include "model/json/number.h"
#include "model/json/parse.h"

static enum command_result set_run(struct command_call *call);
static enum command_result mset_run(struct command_call *call);
static enum command_result del_run(struct command_call *call);
static enum command_result clear_run(struct command_call *call);
static bool deletes_key(struct command_call *call);

enum way {
    SETS,
    SETS_IF_ABSENT,
    SETS_IF_PRESENT,
    MERGES,
};

#define DEL_COMMAND(id_)                                                                           \
    JSON_COMMAND(id_, "Delete values from a JSON document"), JSON_SHRINKS,                         \
        .handler = del_run, .frees_with = deletes_key, .arity = -2, .arity_max = 3,                \
        .syntax = "key [path]"

const struct command command_table_json_set[] = {
    {
        .name = "json.set",
        JSON_COMMAND(SET, "Set a JSON document, or values in it"),
        JSON_GROWS,
        .handler = set_run,
        .form = SETS,
        .arity = -4,
        .syntax = "key path value [NX | XX]",
    },
    {
        .name = "json.merge",
        JSON_COMMAND(MERGE, "Merge a patch into values of a JSON document"),
        JSON_GROWS,
        .handler = set_run,
        .form = MERGES,
        .arity = 4,
        .syntax = "key path value",
    },
    {
        .name = "json.mset",
        JSON_COMMAND(MSET, "Set values in several JSON documents at once"),
        .handler = mset_run,
        .arity = -4,
        .syntax = "<key path value> ...",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES,
        .keys = {.first = 1, .last = -1, .step = 3, .access = "RW update"},
    },
    {.name = "json.del", DEL_COMMAND(DEL)},
    {.name = "json.forget", DEL_COMMAND(FORGET)},
    {
        .name = "json.clear",
        JSON_COMMAND(CLEAR, "Empty arrays and objects of a JSON document, and set numbers to 0"),
        JSON_SHRINKS,
        .handler = clear_run,
        .arity = -2,
        .arity_max = 3,
        .syntax = "key [path]",
    },
    {.name = NULL},
};

/* ---- JSON.SET and JSON.MERGE ----------------------------------------------------------------- */

static void replace_matches(struct document *d, enum way way)
{
    for (size_t i = 0; i < d->match_count && document_is_good(d); i++) {
        struct bytes old = document_match(d, i);
        (void)json_may_nest(d->job, d->value_depth, d->matches[i].depth);
        json_replace(&d->edit, old.data, old.data + old.size, (struct bytes){0});
        if (way == MERGES) {
            json_merge(d->job, old, buf_bytes(&d->value), &d->edit.pieces);
        } else {
            (void)json_append(d->job, &d->edit.pieces, buf_bytes(&d->value));
        }
    }
}

static void add_member(struct document *d)
{
    struct bytes name = json_path_cut_name(d->job, &d->path);
    if (document_select(d, 1) && d->match_count > 0 && json_is_object(document_match(d, 0)) &&
        json_may_nest(d->job, d->value_depth, d->matches[0].depth + 1)) {
        json_extend(&d->edit, document_match(d, 0));
        (void)json_append(d->job, &d->edit.pieces, name);
        (void)json_append_text(d->job, &d->edit.pieces, ":");
        (void)json_append(d->job, &d->edit.pieces, buf_bytes(&d->value));
    }
}

static bool is_whole(const struct document *d, bool is_there, enum way way)
{
    return !is_there || (json_path_is_root(&d->path) && way != MERGES);
}

/*
 * Returns the buffer with the new text, or NULL if nothing changes. Unless is_whole holds, the old
 * text must be loaded.
 */
static struct buf *change(struct document *d, bool is_there, enum way way)
{
    if (!is_there && way != SETS_IF_PRESENT && !json_path_is_root(&d->path)) {
        (void)json_fail(d->job, "ERR new objects must be created at the root");
    }
    if (is_whole(d, is_there, way)) {
        return way != (is_there ? SETS_IF_ABSENT : SETS_IF_PRESENT) ? &d->value : NULL;
    }
    if (document_select(d, SIZE_MAX) && d->match_count > 0 && way != SETS_IF_ABSENT) {
        replace_matches(d, way);
    } else if (d->match_count == 0 && way != SETS_IF_PRESENT) {
        add_member(d);
    }
    if (json_edit_is_empty(&d->edit)) {
        return NULL;
    }
    /* A patch that is left out would be lost, whereas an outer value replaces an inner one. */
    if (json_edit_apply(&d->edit, &d->out) < d->match_count && way == MERGES) {
        (void)json_fail(d->job, "ERR the path selects a value twice, or one within another");
    }
    return &d->out;
}

static enum way read_way(struct document *d)
{
    const struct command_call *call = d->call;
    enum way way = call->command->form;
    for (size_t i = 4; i < call->arg_count; i++) {
        bool is_nx = bytes_equal_nocase(call->args[i], "nx");
        if (bytes_equal_nocase(call->args[i], "format") ||
            bytes_equal_nocase(call->args[i], "fpha")) {
            (void)json_fail(d->job, "ERR FORMAT and FPHA are not supported; send plain JSON");
        } else if (way != SETS || (!is_nx && !bytes_equal_nocase(call->args[i], "xx"))) {
            (void)json_fail(d->job, ERROR_SYNTAX);
        }
        way = is_nx ? SETS_IF_ABSENT : SETS_IF_PRESENT;
    }
    return way;
}

static enum command_result set_run(struct command_call *call)
{
    struct document d;
    document_init(&d, call);
    enum way way = read_way(&d);
    if (document_open(&d, call->args[1]) && document_parse_path(&d, 2) &&
        document_parse_values(&d, 3, 4) &&
        (is_whole(&d, d.stored.is_there, way) || document_load(&d))) {
        const struct buf *text = change(&d, d.stored.is_there, way);
        if (text != NULL) {
            resp_write_simple(call->reply, "OK");
            document_store(&d, buf_bytes(text));
        } else {
            resp_write_null(call->reply, call->resp);
        }
    }
    return document_finish(&d);
}

/* ---- JSON.MSET ------------------------------------------------------------------------------- */

/* A draft is the new text of a key. None is written until all are ready (DATA-3). */
struct draft {
    struct bytes key;
    struct buf text;
    struct object object;
    struct string paged; /* is open only if the text needs pages */
};

struct drafts {
    struct draft **list;
    size_t count;
    struct omap by_key; /* Each value is the index of a draft. */
    uint64_t bytes;
};

static struct draft *find_draft(const struct drafts *all, struct bytes key)
{
    struct omap_item item;
    return omap_get(&all->by_key, key, &item) ? all->list[get_u32_le(item.value->data)] : NULL;
}

static struct draft *add_draft(struct drafts *all, struct bytes key, uint64_t expires_ms)
{
    struct draft *draft = mem_alloc_zero(sizeof *draft);
    struct blob *index = blob_create(sizeof(uint32_t));
    put_u32_le(index->data, (uint32_t)all->count);
    omap_put_later(&all->by_key, key, index);
    draft->key = key;
    draft->text = buf_empty(LIMIT_VALUE_BYTES);
    draft->object = (struct object){.type = OBJECT_TYPE_JSON, .expires_ms = expires_ms};
    return all->list[all->count++] = draft;
}

/* Works on the draft of the key if it has one. Returns false if nothing changes. */
static bool draft_one(struct document *d, struct drafts *all, size_t arg)
{
    struct bytes key = d->call->args[arg];
    struct draft *draft = find_draft(all, key);
    buf_clear(&d->value, 0);
    buf_clear(&d->out, 0);
    d->value_depth = 0;
    if (!json_spend_freely(d->job, WORK_PAGE) || !document_open(d, key) ||
        !document_parse_path(d, arg + 1) || !document_parse_values(d, arg + 2, arg + 3)) {
        return false;
    }
    bool is_there = draft != NULL || d->stored.is_there;
    if (draft != NULL) {
        document_use(d, buf_bytes(&draft->text));
    } else if (!is_whole(d, is_there, SETS)) {
        (void)document_load(d);
    }
    struct buf *text = change(d, is_there, SETS);
    if (text == NULL || !document_is_good(d)) {
        return false;
    }
    draft = draft != NULL ? draft : add_draft(all, key, d->stored.object.expires_ms);
    all->bytes += text->size - draft->text.size;
    buf_move(&draft->text, text);
    draft->object.value = buf_bytes(&draft->text);
    return all->bytes <= LIMIT_CHANGED_PAGES_BYTES
               ? json_afford(d->job, all->bytes)
               : json_fail(d->job,
                           "ERR the documents of one JSON.MSET may have at most %u bytes",
                           LIMIT_CHANGED_PAGES_BYTES);
}

static void write_drafts(struct document *d, const struct drafts *all)
{
    struct view *view = d->call->view;
    for (size_t i = 0; i < all->count && json_settle(d->job); i++) {
        struct draft *draft = all->list[i];
        if (string_needs_pages(view, &draft->object)) {
            string_open(&draft->paged, view, draft->key, &draft->object);
            string_split(&draft->paged);
            (void)(string_is_ok(&draft->paged) || json_stop(d->job));
        }
    }
    for (size_t i = 0; i < all->count && document_is_good(d); i++) {
        struct draft *draft = all->list[i];
        if (draft->paged.is_changed) {
            string_save(&draft->paged);
        } else {
            enum status s = view_put(view, draft->key, &draft->object);
            ensure(s == STATUS_OK); /* draft_one has read the key. */
        }
    }
}

static enum command_result mset_run(struct command_call *call)
{
    if (call->arg_count % 3 != 1) {
        return command_refuse_arity(call->command, call->reply);
    }
    struct document d;
    struct drafts all = {.list = mem_alloc(call->arg_count / 3 * sizeof(struct draft *))};
    bool has_set_all = true;
    all.by_key.seed = call->seed;
    document_init(&d, call);
    for (size_t i = 1; i < call->arg_count && document_is_good(&d); i += 3) {
        has_set_all &= draft_one(&d, &all, i);
    }
    if (has_set_all) {
        resp_write_simple(call->reply, "OK");
    } else {
        resp_write_null(call->reply, call->resp);
    }
    write_drafts(&d, &all);
    for (size_t i = 0; i < all.count; i++) {
        string_close(&all.list[i]->paged);
        buf_deinit(&all.list[i]->text);
        mem_free(all.list[i]);
    }
    mem_free((void *)all.list);
    omap_deinit(&all.by_key);
    return document_finish(&d);
}

/* ---- JSON.DEL and JSON.CLEAR ----------------------------------------------------------------- */

static bool deletes_key(struct command_call *call)
{
    return call->arg_count == 2 || bytes_equal_text(call->args[2], "$") ||
           bytes_equal_text(call->args[2], ".");
}

/* Stores the edited text, and replies how many splices have taken effect. */
static void store_and_count(struct document *d)
{
    uint64_t count = json_edit_is_empty(&d->edit) ? 0 : json_edit_apply(&d->edit, &d->out);
    resp_write_integer(d->call->reply, (int64_t)count);
    /* As in RedisJSON 8, a document goes with its last item. */
    if (count > 0 && d->call->command->handler == del_run && d->out.size == 2) {
        if (json_settle(d->job)) {
            string_delete(d->call, d->call->args[1]);
        }
    } else if (count > 0) {
        document_store(d, buf_bytes(&d->out));
    }
}

static enum command_result del_run(struct command_call *call)
{
    struct document d;
    document_init(&d, call);
    if (!document_open(&d, call->args[1]) || !document_parse_path(&d, 2)) {
        return document_finish(&d);
    }
    if (!d.stored.is_there || json_path_is_root(&d.path)) {
        resp_write_integer(call->reply, d.stored.is_there ? 1 : 0);
        if (d.stored.is_there) {
            string_delete(call, call->args[1]);
        }
    } else if (document_load(&d) && document_select(&d, SIZE_MAX)) {
        for (size_t i = 0; i < d.match_count && document_is_good(&d); i++) {
            struct bytes value = document_match(&d, i);
            json_remove(&d.edit, d.text.data + d.matches[i].item_at, value.data + value.size);
        }
        store_and_count(&d);
    }
    return document_finish(&d);
}

static void clear(struct document *d, struct bytes value)
{
    struct json_number number;
    const uint8_t *end = value.data + value.size;
    if (json_is_container(value) && json_inside(value).size > 0) {
        json_replace(&d->edit, value.data, end, bytes_of_text(json_is_array(value) ? "[]" : "{}"));
    } else if (json_is_number(json_kind_of(value)) && json_number_read(value, &number) &&
               number.real != 0) {
        json_replace(&d->edit, value.data, end, bytes_of_text("0"));
    }
}

static enum command_result clear_run(struct command_call *call)
{
    struct document d;
    document_init(&d, call);
    if (document_open(&d, call->args[1]) && document_parse_path(&d, 2) &&
        (d.stored.is_there || json_fail(d.job, JSON_NO_KEY)) && document_load(&d) &&
        document_select(&d, SIZE_MAX)) {
        for (size_t i = 0; i < d.match_count && json_spend(d.job, JSON_WORK_VALUE); i++) {
            clear(&d, document_match(&d, i));
        }
        store_and_count(&d);
    }
    return document_finish(&d);
}
