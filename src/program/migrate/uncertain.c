#include "program/migrate/uncertain.h"

/* In the map, a key stands behind its list in two bytes and its database in one. */
#define PREFIX_BYTES 3u
/* The number of a list is that of its master, plus this for series. */
#define SERIES_LISTS IMPORT_MASTERS_MAX

/*
 * Masters rewrite the other commands of this kind, such as SPOP, INCRBYFLOAT and XTRIM with `~`. A
 * call is uncertain if it has more arguments than `certain_count`, and the word if there is one.
 */
static const struct {
    enum command_id id;
    uint32_t certain_count;
    const char *word;
} uncertain_commands[] = {
    /* Equal weights have no fixed order, and texts may be compared by the locale. */
    {COMMAND_ID_SORT, 0, "by"},
    {COMMAND_ID_SORT, 0, "alpha"},
    /* COUNT cuts between equal distances, and distances depend on the C library. */
    {COMMAND_ID_GEORADIUS, 0, NULL},
    {COMMAND_ID_GEORADIUSBYMEMBER, 0, NULL},
    {COMMAND_ID_GEOSEARCHSTORE, 0, NULL},
    /* Beyond two plain sources, a sum depends on the order in which they are taken. */
    {COMMAND_ID_ZUNIONSTORE, 5, NULL},
    {COMMAND_ID_ZINTERSTORE, 5, NULL},
    /* Among unequal scores, a lexical range depends on the random levels of a skip list. */
    {COMMAND_ID_ZRANGESTORE, 0, "bylex"},
    {COMMAND_ID_ZREMRANGEBYLEX, 0, NULL},
    /* RedisJSON deletes a document that has become empty only from version 8 on. */
    {COMMAND_ID_JSON_DEL, 2, NULL},
    {COMMAND_ID_JSON_FORGET, 2, NULL},
};

/* These write their first key, and only read the others. */
static const bool stores_in_first[] = {
    [COMMAND_ID_GEOSEARCHSTORE] = true,
    [COMMAND_ID_SDIFFSTORE] = true,
    [COMMAND_ID_SINTERSTORE] = true,
    [COMMAND_ID_SUNIONSTORE] = true,
    [COMMAND_ID_ZDIFFSTORE] = true,
    [COMMAND_ID_ZINTERSTORE] = true,
    [COMMAND_ID_ZRANGESTORE] = true,
    [COMMAND_ID_ZUNIONSTORE] = true,
};

/* ---- the map --------------------------------------------------------------------------------- */

static uint32_t list_of(const struct uncertain_key *u)
{
    return u->master + (u->is_series ? SERIES_LISTS : 0);
}

/* The name is lent until the next call. */
static struct bytes name_of(struct target *t, uint32_t list, uint8_t database, struct bytes key)
{
    const uint8_t prefix[PREFIX_BYTES] = {(uint8_t)(list >> 8), (uint8_t)list, database};
    buf_clear(&t->uncertain_name, SIZE_MAX);
    buf_append(&t->uncertain_name, prefix, sizeof prefix);
    buf_append_bytes(&t->uncertain_name, key);
    return buf_bytes(&t->uncertain_name);
}

static struct uncertain_key *value_of(const struct omap_item *item)
{
    struct uncertain_key *u = (void *)item->value->data;
    u->key = bytes_of(item->key.data + PREFIX_BYTES, item->key.size - PREFIX_BYTES);
    return u;
}

struct uncertain_key *uncertain_find(struct target *t,
                                     uint32_t master,
                                     uint64_t database,
                                     struct bytes key)
{
    struct omap_item item;
    bool is_there =
        t->uncertain.count > 0 && database < LIMIT_DATABASES &&
        (omap_get(&t->uncertain, name_of(t, master, (uint8_t)database, key), &item) ||
         omap_get(&t->uncertain, name_of(t, master + SERIES_LISTS, (uint8_t)database, key), &item));
    return is_there ? value_of(&item) : NULL;
}

static struct uncertain_key *seek(struct target *t, uint32_t list, struct bytes name)
{
    struct omap_item item;
    struct uncertain_key *u = omap_seek(&t->uncertain, name, &item) ? value_of(&item) : NULL;
    return u != NULL && list_of(u) == list ? u : NULL;
}

struct uncertain_key *uncertain_first(struct target *t, uint32_t master)
{
    return seek(t, master, name_of(t, master, 0, bytes_of_text("")));
}

struct uncertain_key *uncertain_first_series(struct target *t, uint32_t master)
{
    return uncertain_first(t, master + SERIES_LISTS);
}

struct uncertain_key *uncertain_next(struct target *t, const struct uncertain_key *u)
{
    (void)name_of(t, list_of(u), u->database, u->key);
    buf_append(&t->uncertain_name, "", 1);
    return seek(t, list_of(u), buf_bytes(&t->uncertain_name));
}

/* The key must not be borrowed from the map. */
static void put(struct target *t, const struct uncertain_key *u)
{
    uint32_t other = u->master + (u->is_series ? 0 : SERIES_LISTS);
    omap_remove(&t->uncertain, name_of(t, other, u->database, u->key));
    omap_put(&t->uncertain,
             name_of(t, list_of(u), u->database, u->key),
             blob_copy(bytes_of(u, sizeof *u)));
}

static void add(struct target *t, const struct uncertain_key *u)
{
    put(t, u);
    t->series_changes += u->is_series;
    t->checkpoint.has_uncertain = true;
    target_add_to_set(t, TARGET_UNCERTAIN_KEY, u->database, u->key);
}

void uncertain_note_type(struct target *t,
                         uint32_t master,
                         uint8_t database,
                         struct bytes key,
                         bool is_series)
{
    add(t,
        &(struct uncertain_key){.key = key,
                                .master = master,
                                .database = database,
                                .is_series = is_series});
}

void uncertain_remove(struct target *t, struct uncertain_key *u)
{
    batch_begin(&t->batch, u->database, "SREM " TARGET_UNCERTAIN_KEY);
    batch_add(&t->batch, u->key);
    omap_remove(&t->uncertain, name_of(t, list_of(u), u->database, u->key));
    if (batch_is_full(&t->batch)) {
        (void)target_commit(t);
    }
}

bool uncertain_remove_all(struct target *t, uint32_t master, uint64_t first, uint64_t end)
{
    for (uint32_t list = master; list <= master + SERIES_LISTS; list += SERIES_LISTS) {
        for (struct uncertain_key *u = uncertain_first(t, list), *next; u != NULL; u = next) {
            next = uncertain_next(t, u);
            if (u->database >= first && u->database < end) {
                uncertain_remove(t, u);
            }
        }
    }
    return t->batch.weight == 0 ? target_is_good(t) : target_commit(t);
}

static void load_key(struct target *t, const void *context, uint64_t database, struct bytes key)
{
    const struct masters *masters = context;
    uint32_t master = masters->is_cluster ? masters->owner[slot_of_key(key)] : 0;
    put(t, &(struct uncertain_key){.key = key, .master = master, .database = (uint8_t)database});
}

bool uncertain_load(struct target *t, const struct masters *masters)
{
    return !t->checkpoint.has_uncertain ||
           target_scan_sets(t, TARGET_UNCERTAIN_KEY, load_key, masters);
}

/* ---- writes ---------------------------------------------------------------------------------- */

struct marking {
    struct target *target;
    const struct streamed_write *write;
    uint64_t since; /* UINT64_MAX while the write is certain */
    bool deletes;
};

static bool has_word(const struct streamed_write *w, const char *word)
{
    bool is_there = word == NULL;
    for (size_t i = 2; i < w->count && !is_there; i++) {
        is_there = bytes_equal_nocase(w->args[i], word);
    }
    return is_there;
}

static bool is_uncertain_itself(const struct target *t, const struct streamed_write *w)
{
    for (size_t i = 0; i < COUNT_OF(uncertain_commands); i++) {
        if (w->count > uncertain_commands[i].certain_count &&
            w->command->id == uncertain_commands[i].id && has_word(w, uncertain_commands[i].word)) {
            return true;
        }
    }
    if (w->command->section == SECTION_TIMESERIES) {
        return true;
    }
    /* A pattern may name any key. */
    return t->uncertain.count > 0 && w->command->id == COMMAND_ID_SORT && has_word(w, "get");
}

/* Returns the position of the only key that it writes, or 0 if it may write all of its keys. */
static size_t destination_at(const struct streamed_write *w)
{
    if (w->command->keys.stored_at != NULL) {
        return w->command->keys.stored_at(w->args, w->count);
    }
    return w->command->id < COUNT_OF(stores_in_first) && stores_in_first[w->command->id] ? 1 : 0;
}

static bool inherit(void *context, uint8_t database, struct bytes key, bool is_written)
{
    struct marking *m = context;
    const struct uncertain_key *u = uncertain_find(m->target, m->write->master, database, key);
    (void)is_written;
    if (u != NULL && u->since < m->since) {
        m->since = u->since;
    }
    return true;
}

static bool mark(void *context, uint8_t database, struct bytes key, bool is_written)
{
    struct marking *m = context;
    struct target *t = m->target;
    const struct uncertain_key *was = uncertain_find(t, m->write->master, database, key);
    (void)is_written;
    if (was == NULL && m->deletes) {
        return true;
    }
    bool was_series = was != NULL && was->is_series;
    bool is_series =
        m->write->command->section == SECTION_TIMESERIES || (was_series && !m->deletes);
    t->series_changes += was_series;
    add(t,
        &(struct uncertain_key){.since = m->since,
                                .written = m->write->end,
                                .fetched = was != NULL ? was->fetched : 0,
                                .key = key,
                                .master = m->write->master,
                                .database = database,
                                .is_deleted = m->deletes,
                                .is_series = is_series});
    return true;
}

bool uncertain_note_write(struct target *t, const struct streamed_write *w)
{
    struct marking m = {t, w, is_uncertain_itself(t, w) ? w->offset : UINT64_MAX, false};
    if (t->uncertain.count > 0) {
        (void)command_each_key(w->command, w->args, w->count, w->database, inherit, &m);
    }
    if (m.since == UINT64_MAX) {
        return false;
    }
    size_t at = destination_at(w);
    m.deletes = w->command->id == COMMAND_ID_DEL || w->command->id == COMMAND_ID_UNLINK;
    if (at > 0) {
        return mark(&m, w->database, w->args[at], true);
    }
    return command_each_key(w->command, w->args, w->count, w->database, mark, &m) && !m.deletes;
}
