#include "program/migrate/dumps.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/crc.h"
#include "base/level.h"
#include "base/mem.h"
#include "command/rdb/module.h"
#include "program/migrate/recreate.h"
#include "program/migrate/uncertain.h"

/*
 * A later run makes the same batches of the same files, and passes over those that are stored.
 * Any change of what goes into a batch takes a new number (IMPORT-2). Only the files that it
 * concerns get that, so that the import of others can go on where an older tool has stopped.
 */
#define BATCHES_FORMAT 1u
/* This is for files with an odd item, or with a key twice in one of them. */
#define BATCHES_FORMAT_ODD 2u
/* One round of the search for duplicates keeps about so much in memory. */
#define ROUND_BYTES ((uint64_t)256 * MIB)
#define KEPT_KEY_BYTES 128u
/* The filter of all keys has a word for so many bytes of the files, within these bounds. */
#define FILTER_WORD_BYTES 128u
#define FILTER_WORDS_MIN ((uint64_t)8 * KIB)
#define FILTER_WORDS_MAX (ROUND_BYTES / sizeof(uint64_t))
#define FILTER_KEY_BITS 5u
/* This bit of a word says that a key has found all of its own bits set, so it may be a duplicate.
 */
#define SUSPECT_BIT 63u

struct traversal {
    struct target *target;
    struct survey *survey;
    struct master master; /* Its `all` is NULL for files. */
    const struct import_dump *dump;
    const char *label;
    struct rdb_file file;
    uint64_t items; /* before the current one, in all dumps */
    uint64_t keys;  /* that are stored, or counted */
    uint64_t series;
    uint64_t batches;
    uint64_t crc;
    bool is_at_end;
    bool is_odd;
    /* The rest is only for files. A Bloom filter leaves few keys that have to be compared. */
    uint64_t *filter;
    uint64_t filter_words;
    uint64_t suspect_bytes;
    struct buf duplicates;             /* a bit for each item */
    struct omap seen[LIMIT_DATABASES]; /* key → the number of its first item */
    uint64_t first_item;               /* of the current file */
    uint64_t round;
    uint64_t rounds;
};

typedef void (*visit_fn)(struct traversal *p, const struct rdb_item *item);

static void survey_item(struct traversal *p, const struct rdb_item *item);

static void on_progress(void *owner, uint64_t offset)
{
    struct traversal *p = owner;
    p->target->options->progress(p->label, p->dump->bytes, offset);
    target_keep_alive(p->target);
}

static bool is_foreign(const struct traversal *p, struct bytes key)
{
    return p->master.all != NULL && !master_owns(p->master, key);
}

/* A master is asked for its series at the switch. */
static bool is_left_to_switch(const struct traversal *p, const struct rdb_item *item)
{
    return p->master.all != NULL && rdb_item_is_series(item);
}

static void judge_file(struct traversal *p, struct bytes last_key)
{
    const char *name = p->dump->name;
    const struct error *error = &p->file.error;
    if (error->code != STATUS_OK && last_key.size > 0) {
        (void)target_fail(p->target,
                          "%s, at the key %s: %s",
                          name,
                          target_quote(last_key).text,
                          error->text);
    } else if (error->code != STATUS_OK) {
        (void)target_fail(p->target, "%s: %s", name, error->text);
    } else if (p->master.all != NULL && p->file.has_arriving_slots) {
        (void)target_fail(p->target, "%s: slots are moving; let that end, and try again", name);
    }
}

static void add_to_id(struct traversal *p, uint64_t number)
{
    uint8_t bytes[sizeof number];
    put_u64_le(bytes, number);
    p->crc = crc64_jones(p->crc, bytes, sizeof bytes);
}

/* A large value is read in steps, after each of which the pages of the file may leave memory. */
static void add_to_footprint(struct traversal *p, const struct rdb_item *item)
{
    footprint_add(p->survey->footprint, item->key);
    for (struct decoder d = decoder_of(item->value.bytes); d.rest.size > 0;) {
        footprint_add(p->survey->footprint, decode_bytes(&d, MIN(d.rest.size, MIB)));
        if (d.rest.size > 0) {
            on_progress(p, (uint64_t)(d.rest.data - p->dump->bytes.data));
        }
    }
}

static bool walk(struct traversal *p, const struct import_dump *dumps, size_t count, visit_fn visit)
{
    struct rdb_item item = {0};
    p->items = 0;
    for (p->dump = dumps; p->dump < dumps + count && target_is_good(p->target); p->dump++) {
        rdb_file_open(&p->file, p->dump->bytes);
        p->first_item = p->items;
        p->file.on_progress = on_progress;
        p->file.owner = p;
        for (; target_is_good(p->target) && rdb_file_next(&p->file, &item); p->items++) {
            if (item.kind == RDB_ITEM_KEY && is_foreign(p, item.key)) {
                item.obstacle = "its slot belongs to another master; let slots finish moving";
            } else if (target_is_own_key(item.key)) {
                item.obstacle = "the import needs this key itself";
            } else if ((rdb_module_of(item.type) != NULL || rdb_item_is_series(&item)) &&
                       p->target->level < LEVEL_MODULE_TYPES) {
                item.obstacle = "its type needs a higher level of the cluster; upgrade all nodes";
            }
            /* Nodes with other memory get other batches, so those are another load (IMPORT-2). */
            if (!recreate_check_memory(&item, &p->target->limits) && visit == survey_item) {
                add_to_id(p, p->items);
            }
            visit(p, &item);
        }
        if (visit == survey_item && target_is_good(p->target)) {
            add_to_id(p, rdb_file_verify(&p->file));
        }
        judge_file(p, item.key);
        on_progress(p, p->dump->bytes.size);
        rdb_file_close(&p->file);
    }
    return target_is_good(p->target);
}

/* ---- checking -------------------------------------------------------------------------------- */

/* Returns the key's word of the filter, and its bits there. */
static uint64_t *word_of(const struct traversal *p, const struct rdb_item *item, uint64_t *out_bits)
{
    uint64_t hash = omap_hash(item->key, 2 + item->database);
    uint64_t rest = hash / p->filter_words;
    *out_bits = 0;
    for (unsigned i = 0; i < FILTER_KEY_BITS; i++, rest /= SUSPECT_BIT) {
        *out_bits |= UINT64_C(1) << rest % SUSPECT_BIT;
    }
    return &p->filter[hash % p->filter_words];
}

/* All keys of a suspect word are compared, and its bits tell about how many those are. */
static void filter_key(struct traversal *p, const struct rdb_item *item)
{
    uint64_t bits = 0;
    uint64_t *word = word_of(p, item, &bits);
    uint64_t keys = *word >> SUSPECT_BIT;
    if (keys == 0 && (*word & bits) == bits) {
        keys = 1 + (unsigned)__builtin_popcountll(*word) / FILTER_KEY_BITS;
        bits = UINT64_C(1) << SUSPECT_BIT;
    }
    p->suspect_bytes += keys * (item->key.size + KEPT_KEY_BYTES);
    *word |= bits;
}

static void survey_key(struct traversal *p, const struct rdb_item *item)
{
    rights_check_key(&p->survey->rights, item);
    add_to_footprint(p, item);
    if (item->is_miscounted) {
        target_note(p->target,
                    "%s: the counters of the stream %s of database %" PRIu64
                    " do not fit its entries, and will be corrected",
                    p->dump->name,
                    target_quote(item->key).text,
                    item->database);
    }
    if (p->filter != NULL) {
        filter_key(p, item);
    }
}

static uint64_t counted_bytes(const struct rdb_item *item)
{
    bool is_stored = item->kind == RDB_ITEM_KEY && item->obstacle == NULL;
    return is_stored ? recreate_counted_bytes(item) : 0;
}

static void survey_item(struct traversal *p, const struct rdb_item *item)
{
    p->survey->bytes += counted_bytes(item);
    p->is_odd |= item->is_odd;
    if (item->kind == RDB_ITEM_LIBRARY) {
        survey_add_library(p->survey, p->dump->name, item->text);
    } else if (item->kind == RDB_ITEM_INDEXES) {
        target_note(p->target, "%s: " IMPORT_INDEXES_NOTE, p->dump->name);
    } else if (item->kind == RDB_ITEM_OTHER) {
        survey_list(p->survey, p->dump->name, item->obstacle);
    } else if (is_left_to_switch(p, item)) {
        rights_check_key(&p->survey->rights, item);
    } else if (item->obstacle != NULL) {
        survey_list_key(p->survey, p->dump->name, item->database, item->key, item->obstacle);
    } else {
        survey_key(p, item);
    }
}

static void compare_item(struct traversal *p, const struct rdb_item *item)
{
    uint64_t bits = 0;
    if (item->kind != RDB_ITEM_KEY || item->obstacle != NULL ||
        *word_of(p, item, &bits) >> SUSPECT_BIT == 0 ||
        omap_hash(item->key, 1) % p->rounds != p->round) {
        return;
    }
    struct omap_item first;
    if (!omap_get(&p->seen[item->database], item->key, &first)) {
        struct blob *number = blob_create(sizeof p->items);
        put_u64_le(number->data, p->items);
        omap_put_later(&p->seen[item->database], item->key, number);
        return;
    }
    p->is_odd |= get_u64_le(first.value->data) >= p->first_item;
    p->survey->bytes -= counted_bytes(item);
    while (p->duplicates.size <= p->items / 8) {
        buf_append_u64(&p->duplicates, 0);
    }
    p->duplicates.data[p->items / 8] |= (uint8_t)(1u << p->items % 8);
    survey_list_key(p->survey,
                    p->dump->name,
                    item->database,
                    item->key,
                    "it has come before, in this file or an earlier one");
}

static bool is_duplicate(const struct traversal *p)
{
    return p->items / 8 < p->duplicates.size &&
           (p->duplicates.data[p->items / 8] & 1u << p->items % 8) != 0;
}

static bool find_duplicates(struct traversal *p, const struct import_dump *dumps, size_t count)
{
    p->label = "comparing";
    p->rounds = (p->suspect_bytes + ROUND_BYTES - 1) / ROUND_BYTES;
    for (p->round = 0; p->round < p->rounds; p->round++) {
        for (size_t d = 0; d < LIMIT_DATABASES; d++) {
            omap_init(&p->seen[d]);
        }
        (void)walk(p, dumps, count, compare_item);
        for (size_t d = 0; d < LIMIT_DATABASES; d++) {
            omap_deinit(&p->seen[d]);
        }
    }
    return target_is_good(p->target);
}

/* The files are checked even if the cluster does not answer. */
static bool survey_files(struct traversal *p, const struct import_dump *dumps, size_t count)
{
    struct target *t = p->target;
    uint64_t words = FILTER_WORDS_MIN;
    for (size_t i = 0; i < count; i++) {
        words += dumps[i].bytes.size / FILTER_WORD_BYTES;
    }
    if (target_connect(t)) {
        rights_check_begin(&p->survey->rights);
    }
    const struct error access = t->error;
    t->error.code = STATUS_OK;
    p->filter_words = MIN(words, FILTER_WORDS_MAX);
    p->filter = mem_alloc_zero(p->filter_words * sizeof *p->filter);
    if (walk(p, dumps, count, survey_item) && find_duplicates(p, dumps, count)) {
        t->error = access;
    }
    mem_free(p->filter);
    p->filter = NULL;
    return survey_conclude(p->survey);
}

void dumps_survey(struct survey *s, struct master master, struct bytes dump)
{
    struct traversal p = {.target = s->target, .survey = s, .master = master, .label = "checking"};
    (void)walk(&p, &(struct import_dump){master_address(master), dump}, 1, survey_item);
}

/* ---- storing --------------------------------------------------------------------------------- */

static bool flush(void *owner)
{
    struct traversal *p = owner;
    struct target *t = p->target;
    if (p->master.all == NULL && ++p->batches <= t->checkpoint.batches) {
        batch_clear(&t->batch);
        return target_is_good(t);
    }
    return target_commit_soon(t, p->master.all == NULL, p->is_at_end);
}

static void store_item(struct traversal *p, const struct rdb_item *item)
{
    struct target *t = p->target;
    struct recreation r = {.file = &p->file,
                           .batch = &t->batch,
                           .flush = flush,
                           .owner = p,
                           .whole_weight = RECREATE_WHOLE_WEIGHT};
    if (item->kind != RDB_ITEM_KEY || is_duplicate(p)) {
        return;
    }
    if (item->obstacle == NULL) {
        p->keys += recreate_key(&r, item) ? 1 : 0;
    } else if (is_left_to_switch(p, item)) {
        if (!batch_is_full(&t->batch) || flush(p)) {
            uncertain_note_type(t, p->master.number, (uint8_t)item->database, item->key, true);
            p->series++;
        }
    } else if (p->master.all != NULL) {
        t->checkpoint.has_skipped = true;
        if (!is_foreign(p, item->key) && (!batch_is_full(&t->batch) || flush(p))) {
            target_skip_key(t, item->database, item->key);
        }
    }
}

static bool store(struct traversal *p, const struct import_dump *dumps, size_t count)
{
    p->label = "importing";
    p->is_at_end = walk(p, dumps, count, store_item);
    return p->is_at_end && flush(p);
}

bool dumps_store(struct target *t, struct master master, struct bytes dump, uint64_t *out_database)
{
    struct traversal p = {.target = t, .master = master};
    if (!store(&p, &(struct import_dump){master_address(master), dump}, 1)) {
        return false;
    }
    target_note(t, "%s: its dump is stored, keys: %" PRIu64, master_address(master), p.keys);
    if (p.series > 0) {
        target_note(t,
                    "%s: its time series (%" PRIu64
                    ") are copied only by --switch, while its writes are paused",
                    master_address(master),
                    p.series);
    }
    *out_database = p.file.stream_database;
    return true;
}

static void count_lasting(struct traversal *p, const struct rdb_item *item)
{
    p->keys += item->kind == RDB_ITEM_KEY && item->obstacle == NULL && item->expires_ms == 0 &&
               !is_duplicate(p);
}

/* That run may have been a rehearsal, followed by a FLUSHALL, which leaves the functions. */
static void confirm_earlier_run(struct traversal *p, const struct import_dump *dumps, size_t count)
{
    struct target *t = p->target;
    uint64_t keys = 0;
    const struct error refusal = t->error;
    t->error.code = STATUS_OK;
    for (unsigned d = 0; d < LIMIT_DATABASES; d++) {
        keys += target_ask_number(t, d, (const char *[]){"DBSIZE", NULL});
    }
    if (walk(p, dumps, count, count_lasting) && keys >= p->keys && keys > 0) {
        target_note(t,
                    "an earlier run has completed this import, so nothing was changed; what "
                    "clients have written since stays, unless you repeat the import with --flush");
        return;
    }
    (void)target_fail(t,
                      "an earlier run has completed this import, but the cluster has only %" PRIu64
                      " keys now; %s",
                      keys,
                      refusal.text);
}

enum status import_dumps(const struct import_options *options,
                         const struct import_dump *dumps,
                         size_t count)
{
    struct target *t = target_create(options);
    struct survey survey;
    struct traversal p = {.target = t, .survey = &survey, .label = "checking"};
    char id[48];
    survey_init(&survey, t);
    buf_init(&p.duplicates, SIZE_MAX);
    bool is_good = survey_files(&p, dumps, count);
    unsigned format = p.is_odd ? BATCHES_FORMAT_ODD : BATCHES_FORMAT;
    (void)snprintf(id, sizeof id, "import-%u-%016" PRIx64, format, p.crc);
    is_good = is_good && target_begin(t, id) && target_take_over(t);
    if (is_good && t->checkpoint.batches > 0) {
        target_note(t, "going on where an earlier run has stopped");
    }
    if (is_good && survey_store_libraries(&survey) && store(&p, dumps, count) && target_open(t)) {
        target_note(t,
                    "imported keys: %" PRIu64 ", libraries: %" PRIu64 "; left out: %" PRIu64,
                    p.keys,
                    survey.libraries.names.count,
                    survey.obstacles);
    } else if (t->error.code == STATUS_EXISTS) {
        confirm_earlier_run(&p, dumps, count);
    }
    buf_deinit(&p.duplicates);
    survey_deinit(&survey);
    return target_destroy(t);
}
