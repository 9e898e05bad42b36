/*
 * When an entry or a read needs rows that are not cached, it waits while a store worker fetches
 * them. A fetch owns all its memory, so its request may be refused while it runs.
 *
 * The first fetch reads only the missing rows. If other rows are evicted meanwhile and the same
 * entry or read misses again, the second fetch reads all its rows. Fetched rows stay cached until
 * the end of the turn, however small the cache is, which guarantees progress.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "shard/apply/parts.h"
#include "shard/txn/internal.h"

#define ROW_KEYS_BYTES_KEPT (64u * KIB)
/* Riders add rows to a fetch while it stays a short one (STORE-9), and up to this many bytes. */
#define RIDER_BYTES_MAX (1u * MIB)

/* Describes a running fetch of rows that a read needs. */
struct read_fetch {
    struct store_fetch fetch;
    struct list link; /* in fetches.running */
    struct shard *shard;
    struct shard_request *request; /* NULL if none waits. Invariant: its fetch is this one. */
    bool is_of_script;
    bool is_expiry; /* reads the expiry index; ends in shard_expiry_fetched */
};

/* ---- prefetching ----------------------------------------------------------------------------- */

static bool is_lacking_row(struct shard *s, struct bytes row_key, enum status *out_damage)
{
    struct blob *row = NULL;
    enum status status = store_get(s->store, row_key, &row);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND && status != STATUS_NOT_CACHED) {
        *out_damage = status;
    }
    return status == STATUS_NOT_CACHED;
}

bool shard_lacks_row(struct shard *s, uint8_t database, struct bytes key, enum status *out_damage)
{
    struct bytes row_key = shard_row_key(s, database, key);
    if (!database_has_rows(database)) {
        return false;
    }
    bool lacks = is_lacking_row(s, row_key, out_damage);
    if (lacks || !overlay_is_visible(&s->state.overlay)) {
        return lacks;
    }
    row_key = overlay_row_key(&s->read_view, row_key);
    buf_clear(&s->row_key, SIZE_MAX);
    buf_append_bytes(&s->row_key, row_key);
    return is_lacking_row(s, row_key, out_damage);
}

enum prefetch_mode {
    PREFETCH_MISSING, /* the rows that are not cached */
    PREFETCH_ALL,
};

/* Collects row keys for one call of store_warm_cpu_cache. */
struct prefetch {
    struct shard *shard;       /* The keys are in shard->fetches->row_keys. */
    struct store_trail *trail; /* or NULL */
    struct store_fetch *fetch; /* gets the rows that `mode` names; NULL if none is fetched */
    enum prefetch_mode mode;
    enum status damage;
    unsigned count;
    size_t ends[STORE_PREFETCH_MAX];
};

static void gather_clear(struct prefetch *p)
{
    p->count = 0;
    buf_clear(&p->shard->fetches->row_keys, ROW_KEYS_BYTES_KEPT);
}

static void prefetch_start(struct prefetch *p, struct shard *s, struct store_fetch *fetch)
{
    p->shard = s;
    p->trail = NULL;
    p->fetch = fetch;
    p->damage = STATUS_OK;
    gather_clear(p);
}

_Static_assert(STORE_PREFETCH_MAX % 2 == 0, "under an overlay, each key has two rows");

/* Adds a key. Returns false if the collection is now full. */
static bool gather_key(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct prefetch *p = ctx;
    struct keyspace space = shard_keyspace(p->shard, database);
    (void)is_written;
    if (database_has_rows(database)) {
        struct buf *keys = &p->shard->fetches->row_keys;
        size_t start = keys->size;
        row_key_append(keys, &space, key);
        p->ends[p->count++] = keys->size;
        if (overlay_is_visible(&p->shard->state.overlay)) {
            struct bytes row_key = bytes_from(buf_bytes(keys), start);
            buf_append_bytes(keys, overlay_row_key(&p->shard->read_view, row_key));
            p->ends[p->count++] = keys->size;
        }
    }
    return p->count < STORE_PREFETCH_MAX;
}

/* Returns the bit mask of the keys that are known to be cached. */
static uint32_t gather_end(const struct prefetch *p, struct bytes out_keys[STORE_PREFETCH_MAX])
{
    size_t at = 0;
    for (unsigned i = 0; i < p->count; i++) {
        out_keys[i] = bytes_of(p->shard->fetches->row_keys.data + at, p->ends[i] - at);
        at = p->ends[i];
    }
    return p->trail != NULL ? store_trail_add(p->shard->store, p->trail, out_keys, p->count)
                            : store_warm_cpu_cache(p->shard->store, out_keys, p->count);
}

/* Looks up the collected keys and adds them to the fetch as the mode requires. */
static enum status prefetch_gathered(struct prefetch *p)
{
    struct shard *s = p->shard;
    struct bytes keys[STORE_PREFETCH_MAX];
    enum status damage = STATUS_OK;
    uint32_t cached = gather_end(p, keys);
    for (unsigned i = 0; i < p->count && damage == STATUS_OK; i++) {
        bool is_missing = (cached >> i & 1) == 0 && is_lacking_row(s, keys[i], &damage);
        if (p->mode == PREFETCH_ALL || is_missing) {
            store_fetch_add(p->fetch, keys[i]);
        }
    }
    gather_clear(p);
    return damage;
}

static bool prefetch_one(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct prefetch *p = ctx;
    if (!gather_key(p, database, key, is_written)) {
        p->damage = prefetch_gathered(p);
    }
    return p->damage == STATUS_OK;
}

/* ---- entries --------------------------------------------------------------------------------- */

/* Its rows are needed at the EXECUTE. A trial run that misses some goes on as a task (SEQ-4). */
static bool is_sequenced_vote(const struct shard *s, const struct shard_command *c)
{
    struct txn_work work;
    return c->command->id == COMMAND_ID_TXNPREPARE &&
           txn_work_open(s->args.list[1], &work) == STATUS_OK &&
           (work.flags & TXN_IS_SEQUENCED) != 0;
}

/* Prefetches the keys of all commands, and reports which databases the entry walks over. */
static enum status prefetch_commands(struct shard *s,
                                     struct bytes entry,
                                     enum prefetch_mode mode,
                                     struct store_trail *trail,
                                     uint32_t *out_walked)
{
    struct prefetch p;
    struct entry_reader reader;
    enum status status = entry_read(entry, &reader);
    prefetch_start(&p, s, &s->fetches->entry);
    p.mode = mode;
    p.trail = trail;
    for (uint32_t i = 0; status == STATUS_OK && i < reader.header.count; i++) {
        struct shard_command c;
        if (shard_read_command(s, &s->args, &reader, &c) != STATUS_OK) {
            break; /* shard_apply reports the error when it reaches this command. */
        }
        if (is_sequenced_vote(s, &c)) {
            continue;
        }
        (void)shard_each_key(s, &c, prefetch_one, &p);
        status = p.damage;
        *out_walked |= shard_databases(s, &c).walked;
    }
    return status == STATUS_OK ? prefetch_gathered(&p) : status;
}

bool shard_entry_awaits_rows(const struct shard *s)
{
    return s->fetches->is_entry_running || s->fetches->ahead.awaited != NULL;
}

void shard_resume_apply(struct shard *s)
{
    if (!shard_entry_awaits_rows(s)) {
        replica_resume(s->replica);
    }
}

static void on_apply_fetched(struct store_fetch *fetch)
{
    struct shard *s = container_of(fetch, struct fetches, entry)->shard;
    ensure(s->fetches->is_entry_running);
    s->fetches->is_entry_running = false;
    store_fetch_deinit(fetch);
    shard_resume_apply(s);
}

/*
 * Keys for a walk are fetched first, because they stay once collected, whereas other rows may be
 * evicted at the end of the turn. Returns true if fetches.entry is now set up for the walk.
 */
static bool prefetch_walk(struct shard *s,
                          uint64_t index,
                          struct bytes entry,
                          uint32_t databases,
                          enum status *inout_status)
{
    if (*inout_status != STATUS_OK || databases == 0) {
        return false;
    }
    *inout_status = shard_walk_entry(s, index, entry, databases);
    if (*inout_status != STATUS_NOT_CACHED) {
        return false;
    }
    store_fetch_deinit(&s->fetches->entry);
    shard_walk_fetch(s, &s->fetches->entry);
    *inout_status = STATUS_OK;
    return true;
}

enum status shard_prefetch_entry(struct shard *s,
                                 uint64_t index,
                                 struct bytes entry,
                                 struct store_trail *trail)
{
    uint32_t walked = 0;
    if (!store_may_miss(s->store)) {
        return STATUS_OK;
    }
    if (shard_entry_awaits_rows(s)) {
        reached("shard: entry behind a fetch of an older one");
        return STATUS_NOT_CACHED;
    }
    if (shard_ahead_await(s, entry)) {
        return STATUS_NOT_CACHED;
    }
    s->fetches->entry = (struct store_fetch){
        .done = on_apply_fetched,
        .priority = STORE_PRIORITY_APPLY,
    };
    bool is_again = s->fetches->missed_index == index;
    uint64_t fetched = s->store->stats.fetches;
    enum status status = prefetch_commands(s, entry, PREFETCH_MISSING, trail, &walked);
    shard_ahead_note_reads(s, fetched);
    bool is_of_walk = prefetch_walk(s, index, entry, walked, &status);
    if (status == STATUS_OK && !is_of_walk && store_fetch_count(&s->fetches->entry) > 0) {
        if (is_again) {
            reached("shard: rows of an entry left before it applied");
            store_fetch_deinit(&s->fetches->entry);
            status = prefetch_commands(s, entry, PREFETCH_ALL, NULL, &walked);
        }
        s->fetches->missed_index = index;
        shard_ahead_begin(s);
    }
    if (status != STATUS_OK || store_fetch_count(&s->fetches->entry) == 0) {
        store_fetch_deinit(&s->fetches->entry);
        return status;
    }
    s->fetches->is_entry_running = true;
    store_fetch_start(s->store, &s->fetches->entry);
    return STATUS_NOT_CACHED;
}

/* ---- reads ----------------------------------------------------------------------------------- */

static void fetch_destroy(struct read_fetch *f)
{
    if (f->shard->fetches->row == f) {
        f->shard->fetches->row = NULL;
    }
    list_remove(&f->link);
    store_fetch_deinit(&f->fetch);
    mem_free(f);
}

static void on_read_fetched(struct store_fetch *fetch)
{
    struct read_fetch *f = container_of(fetch, struct read_fetch, fetch);
    struct shard *s = f->shard;
    struct shard_request *r = f->request;
    bool is_expiry = f->is_expiry;
    if (f->is_of_script) {
        script_queue_wake(s);
    }
    fetch_destroy(f);
    if (r != NULL) {
        r->read.fetch = NULL;
        shard_resume_read(s, r);
    }
    if (is_expiry) {
        shard_expiry_fetched(s);
    }
}

static struct read_fetch *fetch_create(struct shard *s, struct shard_request *r)
{
    struct read_fetch *f = mem_alloc_zero(sizeof *f);
    f->fetch.done = on_read_fetched;
    f->shard = s;
    f->request = r;
    list_append(&s->fetches->running, &f->link);
    return f;
}

static bool add_rider_key(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct prefetch *p = ctx;
    return store_fetch_count(p->fetch) + p->count < STORE_SHORT_KEYS &&
           prefetch_one(p, database, key, is_written);
}

static bool add_riders(void *ctx, const struct shard_rider *riders, uint32_t count)
{
    for (const struct shard_rider *r = riders; r < riders + count; r++) {
        if (!command_each_key(r->command, r->args, r->arg_count, r->database, add_rider_key, ctx)) {
            return false;
        }
    }
    return true;
}

static enum status add_keys(struct shard *s,
                            const struct shard_request *r,
                            enum prefetch_mode mode,
                            struct store_fetch *fetch)
{
    struct shard_command c;
    shard_decode(s, r->bytes, &c);
    struct prefetch p;
    prefetch_start(&p, s, fetch);
    p.mode = mode;
    (void)shard_each_key(s, &c, prefetch_one, &p);
    if (r->show_riders != NULL && mode == PREFETCH_MISSING && p.damage == STATUS_OK) {
        fetch->bytes_max = RIDER_BYTES_MAX;
        r->show_riders(r, add_riders, &p);
    }
    return p.damage == STATUS_OK ? prefetch_gathered(&p) : p.damage;
}

void shard_prefetch_riders(struct shard *s, const struct shard_rider *riders, uint32_t count)
{
    struct prefetch p;
    struct bytes keys[STORE_PREFETCH_MAX];
    prefetch_start(&p, s, NULL);
    for (const struct shard_rider *r = riders; r < riders + count; r++) {
        if (!command_each_key(r->command, r->args, r->arg_count, r->database, gather_key, &p)) {
            break;
        }
    }
    (void)gather_end(&p, keys);
}

unsigned shard_prefetch_reads(struct shard *s, const struct list *reads, uint64_t round)
{
    struct prefetch p;
    struct bytes keys[STORE_PREFETCH_MAX];
    unsigned count = 0;
    if (reads->next->next == reads) {
        return 1; /* A single read has no other lookups to overlap with. */
    }
    prefetch_start(&p, s, NULL);
    list_each(link, reads) {
        const struct shard_request *r = container_of(link, struct shard_request, link);
        struct shard_command c;
        if (r->read.round > round || r->read.index > replica_applied(s->replica)) {
            break;
        }
        shard_decode(s, r->bytes, &c);
        count++;
        if (!shard_each_key(s, &c, gather_key, &p) || count == STORE_PREFETCH_MAX) {
            break;
        }
    }
    (void)gather_end(&p, keys);
    buf_clear(&s->fetches->row_keys, ROW_KEYS_BYTES_KEPT);
    return count;
}

void shard_fetch_read(struct shard *s, struct shard_request *r, const struct view_local *view)
{
    struct read_fetch *f = fetch_create(s, r);
    enum status status = STATUS_OK;
    ensure(r->read.fetch == NULL);
    if (view != NULL && view->is_range) {
        f->fetch.is_seek = true;
        f->fetch.same_bytes = ROW_KEY_SPACE_BYTES;
        /* The extra row tells the range where to continue. */
        f->fetch.rows_wanted = view->base.range_keys + 1;
        f->fetch.passed_max = VIEW_LOCAL_PASSED_MAX;
        overlay_fetch_step(view, buf_bytes(&view->row_key), &f->fetch);
        if (r->read.has_missed) {
            /* Fetch the start of the range too, or large rows could evict each other forever. */
            overlay_fetch_step(view, buf_bytes(&view->range_key), &f->fetch);
        }
    } else {
        bool has_run = view != NULL;
        status = add_keys(s,
                          r,
                          has_run && r->read.has_missed ? PREFETCH_ALL : PREFETCH_MISSING,
                          &f->fetch);
        if (status == STATUS_OK && has_run && store_fetch_count(&f->fetch) == 0) {
            /* The missing row has become cached since the read ran. */
            status = add_keys(s, r, PREFETCH_ALL, &f->fetch);
        }
    }
    if (status != STATUS_OK) {
        shard_halt_damaged(s, status);
    }
    if (status != STATUS_OK || store_fetch_count(&f->fetch) == 0) {
        fetch_destroy(f);
        return;
    }
    r->read.has_missed = true;
    r->read.fetch = f;
    f->fetch.priority = shard_read_priority(s, r);
    if (!f->fetch.is_seek) {
        s->early_reads = SHARD_AHEAD_COMMANDS;
    }
    store_fetch_start(s->store, &f->fetch);
}

bool shard_fetch_early(struct shard *s, struct shard_request *r)
{
    if (s->early_reads == 0 || r->read.has_missed || r->read.is_looked_up) {
        return false;
    }
    s->early_reads--;
    r->read.is_looked_up = true;
    shard_fetch_read(s, r, NULL);
    return r->read.fetch != NULL;
}

void shard_fetch_script(struct shard *s, struct shard_request *r, struct bytes keys)
{
    enum status damage = STATUS_OK; /* The run reports it. */
    struct txn_key key;
    ensure(r->read.fetch == NULL);
    while (keys.size > 0 && txn_key_take(&keys, &key) == STATUS_OK) {
        if (shard_lacks_row(s, key.database, key.key, &damage)) {
            if (r->read.fetch == NULL) {
                r->read.fetch = fetch_create(s, r);
            }
            store_fetch_add(&r->read.fetch->fetch, buf_bytes(&s->row_key));
        }
    }
    if (r->read.fetch != NULL) {
        reached("shard: a script waits for its rows");
        r->read.fetch->is_of_script = true;
        store_fetch_start(s->store, &r->read.fetch->fetch);
    }
}

void shard_forget_fetch(struct shard_request *r)
{
    if (r->read.fetch != NULL) {
        reached("shard: read refused during its fetch");
        r->read.fetch->request = NULL;
        r->read.fetch = NULL;
    }
}

void shard_fetch_row(struct shard *s, struct bytes row_key)
{
    if (s->fetches->row != NULL) {
        return; /* At most one background fetch runs at a time. */
    }
    struct read_fetch *f = s->fetches->row = fetch_create(s, NULL);
    f->fetch.priority = STORE_PRIORITY_URGENT; /* Reports matter most when reads pile up. */
    store_fetch_add(&f->fetch, row_key);
    store_fetch_start(s->store, &f->fetch);
}

void shard_fetch_expiry(struct shard *s, struct bytes keys)
{
    struct bytes from;
    struct read_fetch *f = fetch_create(s, NULL);
    f->is_expiry = true;
    /* Expiry would otherwise fall behind under heavy read load. */
    f->fetch.priority = STORE_PRIORITY_AHEAD;
    f->fetch.is_seek = true;
    f->fetch.same_bytes = SIZE_MAX;
    f->fetch.rows_wanted = SHARD_EXPIRY_KEYS;
    f->fetch.shares_rows = true;
    for (size_t at = 0; store_keys_next(keys, &at, &from);) {
        size_t same = row_key_band_bytes(row_key_band(from));
        f->fetch.same_bytes = MIN(f->fetch.same_bytes, same);
        store_fetch_add(&f->fetch, from);
    }
    store_fetch_start(s->store, &f->fetch);
}

void shard_fetch_init(struct shard *s)
{
    list_init(&s->fetches->running);
    s->fetches->shard = s;
    list_init(&s->fetches->ahead.fetches);
    buf_init(&s->fetches->row_keys, (size_t)STORE_PREFETCH_MAX * ROW_KEY_BYTES_MAX);
    buf_init(&s->fetches->walk.from, ROW_KEY_BYTES_MAX + 1);
}

void shard_fetch_forget_entry(struct shard *s)
{
    shard_walk_end(s);
    s->fetches->missed_index = 0;
}

void shard_fetch_deinit(struct shard *s)
{
    while (!list_is_empty(&s->fetches->running)) {
        fetch_destroy(container_of(s->fetches->running.next, struct read_fetch, link));
    }
    shard_ahead_deinit(s);
    buf_deinit(&s->fetches->row_keys);
    buf_deinit(&s->fetches->walk.from);
    store_fetch_deinit(&s->fetches->entry);
}

bool shard_fetch_is_idle(const struct shard *s)
{
    const struct fetches *f = s->fetches;
    return list_is_empty(&f->running) && !f->is_entry_running && f->ahead.rows == 0;
}

void shard_fetch_check(const struct shard *s)
{
    const struct fetches *all = s->fetches;
    ensure(all->is_entry_running || store_fetch_count(&all->entry) == 0);
    ensure(all->ahead.rows <= SHARD_AHEAD_MAX);
    ensure((all->ahead.rows == 0) == list_is_empty(&all->ahead.fetches));
    list_each(link, &all->running) {
        const struct read_fetch *f = container_of(link, struct read_fetch, link);
        ensure(f->request == NULL || f->request->read.fetch == f);
    }
}
