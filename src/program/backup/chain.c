/*
 * A *tip* is a file that is no other's base. Each slot is owned by one tip, and so is the catalog.
 * All files are in the order of their keys, so one pass through each is enough: the chain visits
 * the *stretches* of slots with one owner, database by database, and skips what a tip does not own.
 * A base is read only to find the object for an UNCHANGED, so keys that the tip lacks are gone.
 */
#include "program/backup/chain.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/crc.h"
#include "base/mem.h"
#include "model/keyspace/bands.h"
#include "model/keyspace/tree/tree.h"

/* A position counts the slots of all databases. The catalog comes before them. */
#define POSITION_CATALOG 0u
#define POSITION_KEYS 1u
#define POSITION_END (POSITION_KEYS + DATABASES_STORED * SLOT_COUNT)

struct file {
    const char *name;
    struct backup_reader *reader;
    const struct backup_manifest *manifest;
    struct file *base;
    struct backup_record record; /* the last one that was read, except for pages */
    uint32_t position;           /* of that record */
    bool is_ahead;               /* A tip's record waits for its turn. */
    bool is_base;
};

struct backup_chain {
    struct backup_summary summary;
    struct file *catalog_owner;
    bool is_catalog_chosen; /* by the operator */
    struct file *owners[SLOT_COUNT];
    const struct lost_slots *lost; /* NULL unless it fills slots */
    struct file *filler;           /* It is a tip, but owns nothing. */
    struct pass {
        struct file *owner; /* of the stretch, or NULL */
        uint32_t first;     /* its positions */
        uint32_t end;
        struct file *lender; /* of the last record */
        uint64_t pages_due;  /* The lender has them next. */
        uint64_t expiring_hashes;
        uint64_t series;
        uint64_t counted_bytes;
        uint64_t largest_bytes;
        struct backup_counts counts;
        struct backup_counts filled;
    } pass;
    size_t count;
    struct file files[]; /* in the order of their ids */
};

static bool is_same_id(const uint8_t *a, const uint8_t *b)
{
    return memcmp(a, b, BACKUP_ID_BYTES) == 0;
}

static int compare_files(const void *a, const void *b)
{
    const struct file *first = a;
    const struct file *second = b;
    return memcmp(first->manifest->id, second->manifest->id, BACKUP_ID_BYTES);
}

static enum status refuse_pair(const struct file *a,
                               const struct file *b,
                               const char *fault,
                               struct error *error)
{
    return error_set(error, STATUS_INVALID, "%s and %s %s", a->name, b->name, fault);
}

static enum status refuse_clusters(const struct file *a, const struct file *b, struct error *error)
{
    enum status s = refuse_pair(a, b, "are backups of different clusters", error);
    if ((a->manifest->sequence > 0) == (b->manifest->sequence > 0)) {
        return s;
    }
    return error_advise(error,
                        s,
                        "if one is of a standby, restore the deltas that it followed alone: they "
                        "have all its data");
}

static enum status find_base(struct backup_chain *c, struct file *f, struct error *error)
{
    for (struct file *other = c->files; other < c->files + c->count; other++) {
        /* A rescued file may have versions that its cluster has later given to other values. */
        if (is_same_id(other->manifest->id, f->manifest->base) &&
            backup_manifest_is_whole(other->manifest)) {
            f->base = other;
            other->is_base = true;
            return STATUS_OK;
        }
    }
    return error_set(error,
                     STATUS_INVALID,
                     "%s is incremental, and its base, the backup %s, is missing; name the full "
                     "backup and each incremental one since",
                     f->name,
                     backup_id_text(f->manifest->base).text);
}

/* Keys that were merely deleted since would make any older backup look like a filler (FILE-8). */
static enum status check_filler(struct backup_chain *c,
                                const struct file *newer,
                                struct error *error)
{
    const struct backup_manifest *m = c->filler->manifest;
    if (!backup_manifest_shows_recovery(m)) {
        return STATUS_OK;
    }
    c->summary.is_filler_proven = m->ancestry.recovered < newer->manifest->ancestry.recovered;
    return c->summary.is_filler_proven || m->ancestry.recovered == 0
               ? STATUS_OK
               : refuse_pair(c->filler,
                             newer,
                             "are both from after `dougong recover`; one must be from before the "
                             "recovery, as by --until",
                             error);
}

/* Counters tell which of the two tips is earlier, as time may have been set back. */
static enum status find_filler(struct backup_chain *c, struct error *error)
{
    uint64_t lowest = UINT64_MAX;
    const struct file *tips[2] = {0};
    size_t count = 0;
    uint16_t slot = 0;
    while (slot + 1u < SLOT_COUNT && !c->lost->has_slot[slot]) {
        slot++;
    }
    for (struct file *f = c->files; f < c->files + c->count; f++) {
        if (f->is_base || !backup_manifest_is_whole(f->manifest)) {
            continue;
        }
        tips[count++ % COUNT_OF(tips)] = f;
        uint64_t operations = backup_manifest_range(f->manifest, slot)->operations;
        if (operations < lowest) {
            lowest = operations;
            c->filler = f;
        }
    }
    return count == COUNT_OF(tips)
               ? check_filler(c, tips[tips[0] == c->filler], error)
               : error_set(error,
                           STATUS_INVALID,
                           "--fill-slots needs a full backup from after the recovery, and "
                           "one backup or moment from before the loss");
}

/* The files that are whole must form one line, from a tip down to a full backup. A filler has its
 * own. */
static enum status check_line(const struct backup_chain *c, struct error *error)
{
    const struct file *tip = NULL;
    size_t unvisited = 0;
    for (const struct file *f = c->files; f < c->files + c->count; f++) {
        if (!backup_manifest_is_whole(f->manifest)) {
            continue;
        }
        unvisited++;
        if (f->is_base || f == c->filler) {
            continue;
        }
        if (tip != NULL) {
            return refuse_pair(tip, f, "do not build on each other; leave out one of them", error);
        }
        tip = f;
    }
    for (const struct file *f = c->filler; f != NULL && unvisited > 0; f = f->base) {
        unvisited--;
    }
    for (; tip != NULL && unvisited > 0; tip = tip->base) {
        unvisited--;
    }
    if (tip != NULL || unvisited > 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "the bases of these backups form a cycle or a fork");
    }
    return STATUS_OK;
}

static enum status link_files(struct backup_chain *c, struct error *error)
{
    qsort(c->files, c->count, sizeof c->files[0], compare_files);
    for (const struct file *f = c->files; f + 1 < c->files + c->count; f++) {
        if (compare_files(f, f + 1) == 0) {
            return refuse_pair(f, f + 1, "are the same backup", error);
        }
        if (!is_same_id(f->manifest->cluster, f[1].manifest->cluster)) {
            return refuse_clusters(f, f + 1, error);
        }
    }
    for (struct file *f = c->files; f < c->files + c->count; f++) {
        if (backup_manifest_is_incremental(f->manifest) && find_base(c, f, error) != STATUS_OK) {
            return STATUS_INVALID;
        }
    }
    enum status s = c->lost != NULL ? find_filler(c, error) : STATUS_OK;
    return s == STATUS_OK ? check_line(c, error) : s;
}

/*
 * Returns on how many of two counts a rescued catalog is later than a backup without an origin, or
 * 1 if that is unknown. Neither is proof alone: counters of different groups compare only as well
 * as the clocks have, and one replica of a survivor may lag behind another.
 */
static int signs_of_later(const struct backup_manifest *rescued,
                          const struct backup_manifest *backup)
{
    const struct backup_origin *o = &rescued->origin;
    if (o->witness_operations == 0 || !backup_manifest_is_whole(backup)) {
        return 1;
    }
    uint64_t cut = backup_manifest_range(backup, o->witness_slot)->operations;
    return (o->operations > cut) + (o->witness_operations >= cut);
}

/* Returns true if the files show that a's catalog is not older than b's. Logs compare as in Raft.
 */
static bool is_as_new(const struct backup_manifest *a, const struct backup_manifest *b)
{
    if (a->origin.index == 0 || b->origin.index == 0) {
        return signs_of_later(a, b) == 2 || signs_of_later(b, a) == 0;
    }
    return a->origin.term != b->origin.term ? a->origin.term > b->origin.term
                                            : a->origin.index >= b->origin.index;
}

/* The time is only a guess, and find_rival tells if more than scripts depend on it. */
static bool is_preferred(const struct backup_manifest *a, const struct backup_manifest *b)
{
    return is_as_new(a, b) || (!is_as_new(b, a) && a->time_ms > b->time_ms);
}

static void give_catalog(struct backup_chain *c, struct file *f)
{
    c->catalog_owner = f;
    c->summary.has_catalog = true;
    c->summary.catalog_file = f->name;
}

static const char *find_rival(const struct backup_chain *c)
{
    for (const struct file *f = c->files; f < c->files + c->count && !c->is_catalog_chosen; f++) {
        if (!f->is_base && f != c->filler && f->manifest->has_catalog &&
            backup_reader_counts(f->reader)->catalog_crc != c->pass.counts.catalog_crc &&
            !is_as_new(c->catalog_owner->manifest, f->manifest)) {
            return f->name;
        }
    }
    return NULL;
}

/* Every group has a copy of the limit, so the newest may come with any slot (EVICT-4). */
static void choose_limit(struct backup_chain *c)
{
    struct evict_settings *limit = &c->summary.settings.limit;
    if (c->catalog_owner != NULL) {
        *limit = c->catalog_owner->manifest->settings.limit;
    }
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        const struct file *f = c->owners[slot];
        if (f != NULL && f->manifest->settings.limit.version > limit->version) {
            *limit = f->manifest->settings.limit;
        }
    }
}

/* Makes a tip the owner of all that it has in a later state than the owner so far. */
static void claim(struct backup_chain *c, struct file *f)
{
    const struct backup_manifest *m = f->manifest;
    if (m->has_catalog &&
        (c->catalog_owner == NULL || is_preferred(m, c->catalog_owner->manifest))) {
        give_catalog(c, f);
    }
    for (const struct backup_range *r = m->ranges; r < m->ranges + m->range_count; r++) {
        for (uint16_t slot = r->slots.first; slot < r->slots.end; slot++) {
            const struct backup_range *rival = backup_chain_range(c, slot);
            c->summary.missing_slots -= rival == NULL;
            if (rival == NULL || r->operations > rival->operations) {
                c->owners[slot] = f;
            }
        }
    }
}

static void summarize(struct backup_summary *sum, const struct backup_manifest *m)
{
    for (size_t i = 0; i < BACKUP_ID_BYTES; i++) {
        sum->id[i] ^= m->id[i];
    }
    memcpy(sum->cluster, m->cluster, sizeof sum->cluster);
    sum->is_rescued |= m->is_rescued;
    sum->is_partial |= m->is_partial;
    if (!backup_manifest_is_whole(m)) {
        sum->loss_ms = MAX(sum->loss_ms, m->time_ms);
    }
    if (m->sequence > 0) {
        sum->every_ms = MAX(sum->every_ms, m->every_ms > 0 ? m->every_ms : BACKUP_USUAL_EVERY_MS);
    }
    sum->doubts += m->doubts.count;
    sum->level = (uint8_t)MAX(sum->level, m->level);
    for (uint32_t i = 0; i < m->range_count; i++) {
        sum->operations = MAX(sum->operations, m->ranges[i].operations);
        sum->time_ms = MAX(sum->time_ms, m->ranges[i].time_ms);
    }
}

static void begin_pass(struct backup_chain *c)
{
    c->pass =
        (struct pass){.owner = c->catalog_owner, .first = POSITION_CATALOG, .end = POSITION_KEYS};
}

/* Gives a chain whose files were opened with the status s, or closes it. */
static enum status complete(struct backup_chain *c,
                            enum status s,
                            struct backup_chain **out_chain,
                            struct error *error)
{
    if (s == STATUS_OK) {
        s = link_files(c, error);
    }
    if (s != STATUS_OK) {
        backup_chain_close(c);
        return s;
    }
    c->summary.missing_slots = SLOT_COUNT;
    for (struct file *f = c->files; f < c->files + c->count; f++) {
        summarize(&c->summary, f->manifest);
        if (f == c->filler) {
            /* Other slots, or further deletions, make it another load. */
            for (size_t i = 0; i < COUNT_OF(c->lost->deleted); i++) {
                put_u64_le(c->summary.id, get_u64_le(c->summary.id) + c->lost->deleted[i].count);
            }
            put_u64_le(c->summary.id,
                       get_u64_le(c->summary.id) ^ crc32c(0, c->lost->has_slot, SLOT_COUNT));
            c->summary.filler_file = f->name;
        } else if (!f->is_base) {
            claim(c, f);
            c->summary.settings.event_flags |= f->manifest->settings.event_flags;
        }
    }
    choose_limit(c);
    begin_pass(c);
    *out_chain = c;
    return STATUS_OK;
}

enum status backup_chain_open(struct backup_source *const *sources,
                              size_t count,
                              struct bytes secret,
                              struct backup_chain **out_chain,
                              struct error *error)
{
    return backup_chain_open_filling(sources, count, secret, NULL, out_chain, error);
}

enum status backup_chain_open_filling(struct backup_source *const *sources,
                                      size_t count,
                                      struct bytes secret,
                                      const struct lost_slots *lost,
                                      struct backup_chain **out_chain,
                                      struct error *error)
{
    ensure(count > 0 && count <= BACKUP_CHAIN_FILES_MAX);
    struct backup_chain *c = mem_alloc_zero(sizeof *c + count * sizeof c->files[0]);
    c->count = count;
    c->lost = lost;
    enum status s = STATUS_OK;
    for (size_t i = 0; i < count && s == STATUS_OK; i++) {
        struct file *f = &c->files[i];
        f->name = sources[i]->name;
        s = backup_reader_open(sources[i],
                               sources[i]->is_own ? (struct bytes){0} : secret,
                               &f->reader,
                               error);
        f->manifest = s == STATUS_OK ? backup_reader_manifest(f->reader) : NULL;
        if (s == STATUS_OK && f->manifest->is_delta) {
            s = error_set(error,
                          STATUS_INVALID,
                          "%s is a delta; name its directory instead",
                          f->name);
        }
    }
    return complete(c, s, out_chain, error);
}

enum status backup_chain_open_one(struct backup_source *source,
                                  struct bytes secret,
                                  struct backup_key_cache *keys,
                                  struct backup_chain **out_chain,
                                  struct error *error)
{
    struct backup_chain *c = mem_alloc_zero(sizeof *c + sizeof c->files[0]);
    struct file *f = &c->files[c->count++];
    f->name = source->name;
    enum status s = backup_reader_open_cached(source, secret, keys, &f->reader, error);
    f->manifest = s == STATUS_OK ? backup_reader_manifest(f->reader) : NULL;
    return complete(c, s, out_chain, error);
}

const struct backup_manifest *backup_chain_manifest(const struct backup_chain *c)
{
    ensure(c->count == 1);
    return c->files[0].manifest;
}

void backup_chain_close(struct backup_chain *c)
{
    for (size_t i = 0; c != NULL && i < c->count; i++) {
        backup_reader_close(c->files[i].reader);
    }
    mem_free(c);
}

enum status backup_chain_choose_catalog(struct backup_chain *c,
                                        const char *name,
                                        struct error *error)
{
    struct file *f = c->files;
    while (f < c->files + c->count && strcmp(f->name, name) != 0) {
        f++;
    }
    if (f == c->files + c->count || f->is_base || !f->manifest->has_catalog) {
        return error_set(error,
                         STATUS_INVALID,
                         "--catalog-from %s: it must be one of the files, and either the latest "
                         "backup or a rescued one with a copy of group 0",
                         name);
    }
    /* Other records make it another load, which must not continue the first. */
    for (size_t i = 0; i < BACKUP_ID_BYTES && f != c->catalog_owner; i++) {
        c->summary.id[i] += f->manifest->id[i];
    }
    give_catalog(c, f);
    c->is_catalog_chosen = true;
    c->summary.counts = (struct backup_counts){0};
    backup_chain_rewind(c);
    return STATUS_OK;
}

const struct backup_summary *backup_chain_summary(const struct backup_chain *c)
{
    return &c->summary;
}

const struct backup_range *backup_chain_range(const struct backup_chain *c, uint16_t slot)
{
    ensure(slot < SLOT_COUNT);
    return c->owners[slot] != NULL ? backup_manifest_range(c->owners[slot]->manifest, slot) : NULL;
}

static uint32_t end_of_stretch(const struct backup_chain *c, uint32_t first)
{
    if (c->count == 1 && c->summary.missing_slots == 0) {
        return SLOT_COUNT;
    }
    uint32_t end = first + 1;
    while (end < SLOT_COUNT && c->owners[end] == c->owners[first] &&
           (c->lost == NULL || c->lost->has_slot[end] == c->lost->has_slot[first])) {
        end++;
    }
    return end;
}

void backup_chain_append_missing(const struct backup_chain *c, struct buf *out)
{
    const char *comma = "";
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot = end_of_stretch(c, slot)) {
        if (c->owners[slot] != NULL) {
            continue;
        }
        if (buf_room(out) < sizeof ", 16383-16383, ...") {
            buf_printf(out, "%s...", comma);
            return;
        }
        buf_printf(out, "%s%u-%u", comma, slot, end_of_stretch(c, slot) - 1);
        comma = ", ";
    }
}

/* Reads a file's next record that is not a page. */
static enum status step(struct file *f, struct error *error)
{
    enum status s = STATUS_OK;
    do {
        s = backup_reader_next(f->reader, &f->record, error);
    } while (s == STATUS_OK && backup_is_page(f->record.kind));
    if (s != STATUS_OK) {
        f->position = POSITION_END;
    } else if (backup_has_key(f->record.kind)) {
        f->position =
            POSITION_KEYS + f->record.key.database * SLOT_COUNT + slot_of_key(f->record.key.name);
    } else {
        f->position = POSITION_CATALOG;
    }
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

static int compare_records(const struct file *a, const struct file *b)
{
    if (a->position != b->position) {
        return a->position < b->position ? -1 : 1;
    }
    return backup_key_compare(a->record.key, b->record.key);
}

/* Brings the base to the key that is unchanged in the file. */
static enum status seek_base(const struct file *f, struct error *error)
{
    struct file *base = f->base;
    ensure(base != NULL);
    int order = -1;
    while (order < 0) {
        enum status s = step(base, error);
        if (s != STATUS_OK) {
            return s;
        }
        order = compare_records(base, f);
    }
    if (order != 0 || base->record.object.version != f->record.object.version) {
        return error_set(error,
                         STATUS_CORRUPT,
                         "%s needs a value that its base %s does not have",
                         f->name,
                         base->name);
    }
    return STATUS_OK;
}

/* Brings a tip, which may be NULL, to its next record in the stretch, or returns NOT_FOUND. */
static enum status look_ahead(const struct pass *p, struct file *f, struct error *error)
{
    if (f == NULL) {
        return STATUS_NOT_FOUND;
    }
    while (!f->is_ahead || f->position < p->first) {
        enum status s = step(f, error);
        if (s != STATUS_OK) {
            return s;
        }
        f->is_ahead = true;
    }
    return f->position >= p->end ? STATUS_NOT_FOUND : STATUS_OK;
}

/* Lets the filler lend, if its record goes before the owner's or replaces it. */
static void weigh_filler(struct pass *p, struct file *filler)
{
    /* Znodes count their children, so two trees cannot be mixed. */
    if (filler->record.key.database == DATABASE_ZNODES) {
        p->owner = p->lender = NULL;
    }
    int order = p->lender != NULL ? compare_records(filler, p->lender) : -1;
    if (order == 0) {
        filler->is_ahead = p->lender->is_ahead = false;
    }
    if (order < 0 ||
        (order == 0 && filler->record.object.version > p->lender->record.object.version)) {
        p->lender = filler;
        backup_counts_add(&p->filled, &filler->record, 0);
    }
}

/* Makes the tip with the stretch's next record the lender. Returns NOT_FOUND if there is none. */
static enum status step_in_stretch(struct backup_chain *c, struct error *error)
{
    struct pass *p = &c->pass;
    enum status s = look_ahead(p, p->owner, error);
    p->lender = s == STATUS_OK ? p->owner : NULL;
    if ((s == STATUS_OK || s == STATUS_NOT_FOUND) && c->filler != NULL &&
        p->first >= POSITION_KEYS && c->lost->has_slot[(p->first - POSITION_KEYS) % SLOT_COUNT]) {
        while ((s = look_ahead(p, c->filler, error)) == STATUS_OK &&
               lost_slots_is_deleted(c->lost, &c->filler->record)) {
            c->filler->is_ahead = false;
        }
        if (s == STATUS_OK) {
            weigh_filler(p, c->filler);
        }
    }
    if (p->lender == NULL) {
        return s;
    }
    p->lender->is_ahead = false;
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

/* Only its trailer proves a file, so each is read to its end, whether that is needed or not. */
static enum status end_pass(struct backup_chain *c, struct error *error)
{
    for (size_t i = 0; i < c->count; i++) {
        enum status s = backup_reader_finish(c->files[i].reader, error);
        if (s != STATUS_OK) {
            return s;
        }
    }
    c->summary.counts = c->pass.counts;
    c->summary.filled = c->pass.filled;
    c->summary.counted_bytes = c->pass.counted_bytes;
    c->summary.largest_bytes = c->pass.largest_bytes;
    c->summary.catalog_rival = find_rival(c);
    c->summary.expiring_hashes = c->pass.expiring_hashes;
    c->summary.series = c->pass.series;
    return STATUS_NOT_FOUND;
}

static enum status find_lender(struct backup_chain *c, struct error *error)
{
    struct pass *p = &c->pass;
    if (p->lender != NULL) {
        backup_reader_release(p->lender->reader);
    }
    enum status s = STATUS_OK;
    while ((s = step_in_stretch(c, error)) == STATUS_NOT_FOUND) {
        if (p->end == POSITION_END) {
            return end_pass(c, error);
        }
        uint32_t slot = (p->end - POSITION_KEYS) % SLOT_COUNT;
        p->owner = c->owners[slot];
        p->first = p->end;
        p->end += end_of_stretch(c, slot) - slot;
    }
    while (s == STATUS_OK && p->lender->record.kind == BACKUP_UNCHANGED) {
        s = seek_base(p->lender, error);
        p->lender = p->lender->base;
    }
    return s;
}

/* A restore measures a collection that lacks its size (EVICT-3), so then its leaves count. */
static uint64_t counted_bytes_of(const struct backup_record *owner, const struct backup_record *r)
{
    if (owner->kind != BACKUP_OBJECT || owner->key.database >= LIMIT_DATABASES) {
        return 0;
    }
    bool is_measured = tree_lacks_size(&owner->object);
    if (r->kind == BACKUP_OBJECT) {
        uint64_t assumed = is_measured ? (uint64_t)r->object.extent.count * LIMIT_PAGE_BYTES : 0;
        return bands_bytes_of(r->key.name, &r->object) - assumed;
    }
    bool counts = is_measured && block_is_valid(r->bytes) && block_height(r->bytes) == 0;
    return counts ? r->bytes.size - BLOCK_HEADER_BYTES : 0;
}

enum status backup_chain_next(struct backup_chain *c,
                              struct backup_record *out_record,
                              struct error *error)
{
    struct pass *p = &c->pass;
    bool is_page = p->pages_due > 0;
    enum status s =
        is_page ? backup_reader_next(p->lender->reader, out_record, error) : find_lender(c, error);
    if (s != STATUS_OK) {
        return s;
    }
    if (is_page) {
        ensure(backup_is_page(out_record->kind));
        p->pages_due--;
    } else {
        *out_record = p->lender->record;
        p->pages_due = backup_pages_after(out_record);
        p->expiring_hashes += out_record->object.fields.count > 0;
        p->series += out_record->object.type == OBJECT_TYPE_TIMESERIES;
    }
    p->counted_bytes += counted_bytes_of(&p->lender->record, out_record);
    if (backup_has_key(out_record->kind) || backup_is_page(out_record->kind)) {
        p->largest_bytes = MAX(p->largest_bytes, backup_chain_encoded(c).size);
    }
    backup_counts_add(&p->counts, out_record, backup_chain_encoded(c).size);
    return STATUS_OK;
}

struct bytes backup_chain_encoded(const struct backup_chain *c)
{
    ensure(c->pass.lender != NULL);
    return backup_reader_encoded(c->pass.lender->reader);
}

enum status backup_chain_check(struct backup_chain *c, struct error *error)
{
    struct backup_record record;
    enum status s = STATUS_OK;
    while (s == STATUS_OK) {
        s = backup_chain_next(c, &record, error);
    }
    if (s != STATUS_NOT_FOUND) {
        return s;
    }
    backup_chain_rewind(c);
    return STATUS_OK;
}

void backup_chain_rewind(struct backup_chain *c)
{
    for (size_t i = 0; i < c->count; i++) {
        backup_reader_rewind(c->files[i].reader);
        c->files[i].is_ahead = false;
    }
    begin_pass(c);
}
