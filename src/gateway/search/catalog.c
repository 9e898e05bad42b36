/*
 * Each command reads its definition from the metadata group, so no copy decides what exists. A
 * node's copy only says what it builds: a group whose node lacks an index is asked again.
 */
#include "base/level.h"
#include "command/rights.h"
#include "gateway/search/internal.h"

#define RETRY_PAUSE_MS 200u
/* This covers a gateway that has died between a change and the news of it. */
#define WATCH_MS 30000u
/* Services take this for the id of no question of theirs, as those are random and odd. */
#define UNAWAITED 2u

static struct gateway_search *search_of(const struct routine *routine)
{
    return routine_state(routine, &search_service);
}

static bool ask(struct routine *routine, enum command_id id, struct bytes name, struct bytes value)
{
    return routine_ask_metadata(routine, id, INDEXES_KEY, (struct bytes[2]){name, value});
}

/* Fills a map from names to definitions. */
static bool read_all(struct routine *routine, struct omap *out)
{
    struct resp_value name;
    struct resp_value definition;
    if (*routine->all->level < LEVEL_SEARCH) {
        return true;
    }
    if (!ask(routine, COMMAND_ID_HGETALL, (struct bytes){0}, (struct bytes){0})) {
        return false;
    }
    for (struct bytes rest = routine->call.rest;
         resp_value_read(&rest, &name) == STATUS_OK &&
         resp_value_read(&rest, &definition) == STATUS_OK;) {
        if (name.text.size > 0) {
            omap_put(out, name.text, blob_copy(definition.text));
        }
    }
    return true;
}

bool search_catalog_read(struct routine *routine, struct buf *out)
{
    struct omap all = {0};
    bool is_read = read_all(routine, &all);
    omap_each(item, &all) {
        buf_append_sized(out, blob_bytes(item.value));
    }
    omap_deinit(&all);
    return is_read;
}

/* ---- the node's copy ------------------------------------------------------------------------- */

/* A node that has been told of an index may not have heard of the level yet. */
static void run_refresher(struct routine *routine)
{
    struct gateway_search *g = search_of(routine);
    struct buf catalog = buf_empty(BUF_UNBOUNDED);
    while (g->is_outdated && !g->routines->is_stopped) {
        g->is_outdated = false;
        routine_renew(routine);
        buf_clear(&catalog, SIZE_MAX);
        if (*g->routines->level >= LEVEL_SEARCH && search_catalog_read(routine, &catalog)) {
            indexes_set_catalog(g->indexes, buf_bytes(&catalog));
        } else {
            g->is_outdated = true;
            routine_linger(routine, RETRY_PAUSE_MS);
        }
    }
    buf_deinit(&catalog);
}

static void refresh(struct gateway_search *g)
{
    g->is_outdated = true;
    routine_start_once(g->routines, &g->has_refresher, run_refresher, 0);
}

static void run_watcher(struct routine *routine)
{
    refresh(search_of(routine));
    routine_linger(routine, WATCH_MS);
}

void search_flush(struct gateway_search *g)
{
    if (!g->has_watcher && indexes_are_defined(g->indexes)) {
        routine_start_once(g->routines, &g->has_watcher, run_watcher, 0);
    }
}

static bool on_told(void *state, const struct peer_question *q)
{
    (void)q;
    refresh(state);
    return true;
}

static void on_connected(void *state, uint32_t node)
{
    struct gateway_search *g = state;
    if (indexes_are_defined(g->indexes)) {
        refresh(g);
        (void)question_send(g->routines, node, QUESTION_INDEXES, UNAWAITED, (struct bytes){0});
    }
}

void search_tell_nodes(struct routine *routine)
{
    struct routines *all = routine->all;
    refresh(search_of(routine));
    for (uint32_t node = 1; node <= all->channel.last && !all->is_stopped; node++) {
        (void)question_send(all, node, QUESTION_INDEXES, UNAWAITED, (struct bytes){0});
    }
}

/* ---- one index ------------------------------------------------------------------------------- */

static struct schema *parse(struct routine *routine, struct bytes definition)
{
    struct error error;
    struct schema *s = schema_create(definition, &error);
    if (s == NULL) {
        (void)routine_fail(routine, error.text);
    }
    return s;
}

/* A result may show any key with a prefix, and its total counts them all (INDEX-6). */
static bool may_use(struct routine *routine, const struct schema *s, unsigned key_uses)
{
    struct bytes rights = buf_bytes(&routine->rights);
    for (size_t i = 0; i < s->prefix_count; i++) {
        if (!rights_allow_prefix(rights, routine->command, s->prefixes[i], key_uses)) {
            return routine_fail(routine,
                                "NOPERM this user has no permissions to access all keys with the "
                                "prefixes of the index");
        }
    }
    return true;
}

static bool is_in_database_0(struct routine *routine)
{
    return routine->database == 0 || routine_fail(routine, "ERR indexes exist only in database 0");
}

struct schema *search_find(struct routine *routine, unsigned key_uses)
{
    struct bytes name = routine->args[1];
    if (!is_in_database_0(routine) || !ask(routine, COMMAND_ID_HGET, name, (struct bytes){0})) {
        return NULL;
    }
    if (routine->call.value.text.size > 0) {
        struct schema *s = parse(routine, routine->call.value.text);
        if (s != NULL && may_use(routine, s, key_uses)) {
            return s;
        }
        schema_unref(s);
    } else {
        search_write_unknown(&routine->out, routine->command, name);
    }
    return NULL;
}

bool search_remove(struct routine *routine, struct bytes name, struct blob *definition)
{
    return ask(routine, COMMAND_ID_UNDEFINE, name, blob_bytes(definition));
}

/*
 * An *era* is the time between two flushes of database 0. It is named by an operation counter,
 * which does not repeat even if a recovery loses a flush (RECOVER-4). The eras of two clusters
 * differ, so that a flush also takes an index that has come from a backup.
 */
static bool read_era(struct routine *routine, uint64_t *out_era)
{
    struct call_request request = {router_slots(routine->all->router)->owners[0],
                                   COMMAND_ID_LASTFLUSH,
                                   .pass = routine->pass};
    if (!routine_ask_past_splits(routine, &request)) {
        return false;
    }
    *out_era =
        get_u64_le(search_of(routine)->cluster_id.data) + (uint64_t)routine->call.value.integer;
    return true;
}

/* Several gateways may pass this at once, so a stored catalog can be a little larger. */
static bool has_room(struct routine *routine, size_t definition_bytes)
{
    struct omap all = {0};
    bool is_read = read_all(routine, &all);
    bool fits = all.count < LIMIT_INDEXES && all.bytes + definition_bytes <= LIMIT_INDEXES_BYTES;
    omap_deinit(&all);
    if (is_read && !fits) {
        resp_write_errorf(&routine->out,
                          "ERR there may be at most %u indexes, whose definitions have %u bytes",
                          LIMIT_INDEXES,
                          LIMIT_INDEXES_BYTES);
    }
    return is_read && fits;
}

static void append_definition(struct routine *routine, uint64_t id, uint64_t era, struct buf *out)
{
    schema_definition_append(out, id, era, routine->args + 1, routine->arg_count - 1);
}

static bool store_in_era(struct routine *routine, const struct schema *s)
{
    struct buf definition = buf_empty(BUF_UNBOUNDED);
    uint64_t era = 0;
    bool is_good = read_era(routine, &era);
    append_definition(routine, s->id, era, &definition);
    is_good = is_good && ask(routine, COMMAND_ID_HSETNX, s->name, buf_bytes(&definition));
    buf_deinit(&definition);
    return is_good;
}

/* Some clients create their indexes before each write, so a refusal needs only a read. */
static bool store_new(struct routine *routine, const struct schema *s)
{
    if (!ask(routine, COMMAND_ID_HEXISTS, s->name, (struct bytes){0})) {
        return false;
    }
    bool exists = routine->call.value.integer == 1;
    if (!exists && (!has_room(routine, s->definition->size) || !store_in_era(routine, s))) {
        return false;
    }
    if (exists || routine->call.value.integer == 0) {
        return routine_fail(routine, SEARCH_EXISTS);
    }
    /* The next command may be a flush at another node, which must know of the index by then. */
    if (!routine_ask_nodes(routine, QUESTION_INDEXES, (struct bytes){0})) {
        buf_clear(&routine->out, 0);
    }
    return true;
}

static void create(struct routine *routine)
{
    struct buf definition = buf_empty(BUF_UNBOUNDED);
    append_definition(routine, env_random(routine->all->env) | 1, 0, &definition);
    struct schema *s = parse(routine, buf_bytes(&definition));
    buf_deinit(&definition);
    routine_confirm(routine,
                    s != NULL && is_in_database_0(routine) && may_use(routine, s, KEY_READ) &&
                        store_new(routine, s));
    schema_unref(s);
}

static void list(struct routine *routine)
{
    struct omap all = {0};
    if (read_all(routine, &all)) {
        resp_write_set(&routine->out, routine->resp, all.count);
        omap_each(item, &all) {
            resp_write_bulk(&routine->out, item.key);
        }
    }
    omap_deinit(&all);
}

/* ---- backups --------------------------------------------------------------------------------- */

static bool decode_catalog(struct routine *routine, struct bytes catalog, struct omap *out)
{
    for (struct decoder d = decoder_of(catalog); d.rest.size > 0;) {
        struct schema *s = parse(routine, decode_sized(&d));
        if (s == NULL) {
            return false;
        }
        omap_put(out, s->name, blob_ref(s->definition));
        schema_unref(s);
    }
    return out->count <= 2u * (uint64_t)LIMIT_INDEXES ||
           routine_fail(routine, "ERR the backup has too many indexes");
}

bool search_catalog_check(struct routine *routine, struct bytes catalog)
{
    struct omap wanted = {0};
    bool is_good =
        decode_catalog(routine, catalog, &wanted) &&
        (catalog.size == 0 ||
         routine_has_level(routine, LEVEL_SEARCH, "ERR indexes need all nodes to be upgraded"));
    omap_deinit(&wanted);
    return is_good;
}

bool search_catalog_replace(struct routine *routine, struct bytes catalog)
{
    struct omap wanted = {0};
    struct omap stored = {0};
    struct omap_item same;
    bool is_good = decode_catalog(routine, catalog, &wanted) && read_all(routine, &stored);
    omap_each(item, &stored) {
        routine_renew(routine);
        is_good = is_good &&
                  (omap_has(&wanted, item.key) || search_remove(routine, item.key, item.value));
    }
    omap_each(item, &wanted) {
        struct bytes definition = blob_bytes(item.value);
        routine_renew(routine);
        is_good = is_good && ((omap_get(&stored, item.key, &same) &&
                               bytes_equal(blob_bytes(same.value), definition)) ||
                              ask(routine, COMMAND_ID_HSET, item.key, definition));
    }
    if (wanted.count + stored.count > 0) {
        search_tell_nodes(routine);
    }
    omap_deinit(&wanted);
    omap_deinit(&stored);
    return is_good;
}

/* ---- flushes --------------------------------------------------------------------------------- */

static bool knows_of_any(const struct gateway_search *g)
{
    return indexes_are_defined(g->indexes) || g->has_refresher;
}

/* The era is read after the catalog, so that no index in there is of a later one (INDEX-8). */
static bool remove_flushed(struct routine *routine)
{
    struct omap stored = {0};
    uint64_t era = 0;
    bool is_good = read_all(routine, &stored) && (stored.count == 0 || read_era(routine, &era));
    omap_each(item, &stored) {
        struct error error;
        struct schema *s = schema_create(blob_bytes(item.value), &error);
        if (is_good && (s == NULL || s->era != era)) {
            routine_renew(routine);
            is_good = search_remove(routine, item.key, item.value);
        }
        schema_unref(s);
    }
    if (stored.count > 0) {
        search_tell_nodes(routine);
    }
    omap_deinit(&stored);
    return is_good;
}

/*
 * It has no reply unless it fails. Removals only free, so they pass a full disk. A node may not
 * have heard of a new index yet, so it always asks. But a cluster without indexes must be able to
 * flush while the metadata group is lost.
 */
static void flush(struct routine *routine)
{
    bool is_done = remove_flushed(routine);
    ensure(is_done || routine->out.size > 0 || routine->all->is_stopped);
    if (!is_done && !routine->all->is_stopped && !knows_of_any(search_of(routine))) {
        buf_clear(&routine->out, 0);
    }
}

const struct service search_service = {
    .preparations[PREPARE_INDEX_FLUSH] = {flush, .args_copied = 1},
    .preparations[PREPARE_SEARCH] = {.run = search_run},
    .preparations[PREPARE_INDEX_INFO] = {.run = search_info},
    .preparations[PREPARE_INDEX_LIST] = {.run = list},
    .preparations[PREPARE_INDEX_CREATE] = {.run = create},
    .preparations[PREPARE_INDEX_DROP] = {.run = search_drop},
    .questions[QUESTION_INDEXES] = {.answer = on_told, .level = LEVEL_SEARCH},
    .connected = on_connected,
};
