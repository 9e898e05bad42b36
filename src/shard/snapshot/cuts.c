#include "shard/snapshot/cuts.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/metrics/recent_events.h"
#include "base/units.h"
#include "base/yield.h"
#include "shard/snapshot/digests.h"
#include "shard/snapshot/flow.h"
#include "shard/snapshot/snapshots.h"

/* The vote of an attempt that was given up may come behind that of the one that has committed. */
#define ATTEMPTS_KEPT 2u
/* Reads may be this far ahead of the rate, so that quick ones make up for slow ones. */
#define BURST_US (40u * MS_US)
/* A cut is overdue after this time, unless its tool has been silent for longer than an attempt. */
#define OVERDUE_MS 2000u
#define ATTEMPT_MS_MAX 15000u
/* A scrub that has found no place keeps its turn for this long after it has last asked. */
#define TURN_MS 1000u
#define TURN_TRIPS 4u
#define PLACES (CUTS_BACKUPS_MAX + CUTS_SCRUBS_MAX)

struct cut {
    struct list link; /* in backup.cuts, the newest first */
    struct cut_name name;
    struct frozen_group group;
    uint64_t head; /* of a scrub */
};

/* A place is free while its id is 0, and then has no cuts. */
struct backup {
    uint64_t id;
    uint64_t heard_us;
    uint64_t awaited_since_us;
    struct list cuts;
    bool awaits_cut;
};

struct cut_read {
    struct list link; /* in cuts.reads */
    struct cuts *cuts;
    struct cut_asker asker;
    struct frozen_group group;
    uint64_t head;
    uint64_t digested_bytes; /* They count towards the rate, although they are not sent. */
    bool has_met_damage;
    struct store_visit pass;
    struct record_chunk chunk; /* It has records only while some of its pieces are still due. */
    struct buf reply;
    struct cut_request request; /* borrows from `encoded` */
    struct buf encoded;
    uint64_t first_id;
    uint64_t sent_bytes;
    uint64_t acknowledged_bytes; /* at most sent_bytes, or CUTS_CANCEL */
};

struct cuts {
    struct env *env;
    struct store *store;
    struct backup backups[PLACES]; /* Those of scrubs come last. */
    struct list reads;             /* The first whose window has room runs next. */
    struct env_timer timer;        /* causes the turn in which the next read is due */
    uint64_t next_scrub;           /* the one that waits for a place, or 0 */
    uint64_t next_scrub_ends_us;
    uint64_t rate;
    uint64_t due_us;
    uint32_t read_count;
    struct cut_read *running;
    uint32_t damaged_group; /* or CUTS_NO_DAMAGE */
    bool is_disk_full;
    bool is_stopped;
};

#define backups_each(b, c) for (struct backup *b = (c)->backups; b < (c)->backups + PLACES; b++)

/* ---- backups and their frozen groups --------------------------------------------------------- */

static struct backup *find_backup(struct cuts *c, uint64_t id)
{
    backups_each(b, c) {
        if (b->id == id && id != 0) {
            return b;
        }
    }
    return NULL;
}

static struct cut *find_cut(struct cuts *c, const struct cut_name *name)
{
    struct backup *b = find_backup(c, name->backup);
    if (b == NULL) {
        return NULL;
    }
    list_each(link, &b->cuts) {
        struct cut *cut = container_of(link, struct cut, link);
        if (cut->name.group == name->group && cut->name.index == name->index &&
            cut->name.command == name->command) {
            return cut;
        }
    }
    return NULL;
}

static void cut_destroy(struct cut *cut)
{
    store_snapshot_close(cut->group.store, cut->group.snapshot);
    list_remove(&cut->link);
    mem_free(cut);
}

static void forget(struct backup *b)
{
    list_drain(link, &b->cuts) {
        cut_destroy(container_of(link, struct cut, link));
    }
    b->id = 0;
    b->awaits_cut = false;
}

static bool is_scrub(const struct cuts *c, const struct backup *b)
{
    return b >= c->backups + CUTS_BACKUPS_MAX;
}

static void give_up(struct cuts *c, struct backup *b, const char *reason)
{
    if (!list_is_empty(&b->cuts) && !is_scrub(c, b)) {
        env_log(c->env, ENV_LEVEL_WARNING, RECENT_EVENTS_BACKUP_ABANDONED "%s", reason);
    }
    forget(b);
}

static bool is_silent(const struct cuts *c, const struct backup *b, uint64_t duration_ms)
{
    return env_now_us(c->env) - b->heard_us >= duration_ms * MS_US;
}

static struct backup *make_place(struct cuts *c, struct backup *first, unsigned count)
{
    struct backup *oldest = first;
    for (struct backup *b = first; b < first + count; b++) {
        if (b->id == 0) {
            return b;
        }
        oldest = b->heard_us < oldest->heard_us ? b : oldest;
    }
    if (!is_silent(c, oldest, env_patience_ms(c->env, CUTS_IDLE_MS, CUTS_IDLE_TRIPS))) {
        return NULL;
    }
    give_up(c, oldest, "newer ones need its place");
    return oldest;
}

/* A write-back only makes freezing quicker, which is not worth the last space of a disk. */
static bool should_write_back(const struct cuts *c, uint32_t rows_max)
{
    return !c->is_disk_full && store_unwritten_rows(c->store) > rows_max;
}

enum status cuts_expect(struct cuts *c, uint64_t backup)
{
    struct backup *b = find_backup(c, backup);
    b = b != NULL || c->is_stopped ? b : make_place(c, c->backups, CUTS_BACKUPS_MAX);
    if (b == NULL) {
        return STATUS_TOO_LARGE;
    }
    b->id = backup;
    b->heard_us = env_now_us(c->env);
    b->awaited_since_us = b->awaits_cut ? b->awaited_since_us : b->heard_us;
    b->awaits_cut = true;
    return should_write_back(c, 2 * CUTS_BUFFERED_ROWS) ? STATUS_BUSY : STATUS_OK;
}

bool cuts_are_awaited(const struct cuts *c, uint64_t within_ms)
{
    for (const struct backup *b = c->backups; b < c->backups + CUTS_BACKUPS_MAX; b++) {
        if (b->id != 0 && b->awaits_cut && env_now_us(c->env) < b->heard_us + within_ms * MS_US) {
            return true;
        }
    }
    return false;
}

bool cuts_are_overdue(const struct cuts *c)
{
    for (const struct backup *b = c->backups; b < c->backups + CUTS_BACKUPS_MAX; b++) {
        if (b->awaits_cut && env_now_us(c->env) - b->awaited_since_us > OVERDUE_MS * MS_US &&
            !is_silent(c, b, ATTEMPT_MS_MAX)) {
            return true;
        }
    }
    return false;
}

void cuts_freeze(struct cuts *c,
                 const struct cut_name *name,
                 struct keyspace home,
                 const struct database *databases,
                 const struct history *history)
{
    struct backup *b = find_backup(c, name->backup);
    unsigned attempts = 0;
    if (b == NULL || find_cut(c, name) != NULL) {
        return;
    }
    list_each(link, &b->cuts) {
        struct cut *older = container_of(link, struct cut, link);
        if (older->name.group == name->group && ++attempts == ATTEMPTS_KEPT) {
            cut_destroy(older);
            break;
        }
    }
    struct cut *cut = mem_alloc_zero(sizeof *cut);
    cut->name = *name;
    cut->group = frozen_group_open(c->store, home, databases);
    frozen_group_add_history(&cut->group, history);
    list_insert_before(b->cuts.next, &cut->link);
}

bool cuts_keep(struct cuts *c, const struct cut_name *name)
{
    struct backup *b = find_backup(c, name->backup);
    if (b != NULL) {
        b->heard_us = env_now_us(c->env);
        b->awaits_cut = false;
    }
    return find_cut(c, name) != NULL;
}

void cuts_end(struct cuts *c, uint64_t backup)
{
    struct backup *b = find_backup(c, backup);
    if (b != NULL) {
        forget(b);
    }
}

uint32_t cuts_count_frozen(const struct cuts *c)
{
    uint32_t count = 0;
    for (unsigned i = 0; i < CUTS_BACKUPS_MAX; i++) {
        list_each(link, &c->backups[i].cuts) {
            count++;
        }
    }
    return count;
}

/* ---- scrubs ---------------------------------------------------------------------------------- */

/* A leader begins a step as it ends the last, so without turns it would never give up its place. */
static struct backup *make_place_for_scrub(struct cuts *c, uint64_t id)
{
    uint64_t now_us = env_now_us(c->env);
    if (c->next_scrub != 0 && c->next_scrub != id && now_us < c->next_scrub_ends_us) {
        return NULL;
    }
    struct backup *b = make_place(c, c->backups + CUTS_BACKUPS_MAX, CUTS_SCRUBS_MAX);
    c->next_scrub = b == NULL ? id : 0;
    c->next_scrub_ends_us = now_us + env_patience_ms(c->env, TURN_MS, TURN_TRIPS) * MS_US;
    return b;
}

bool cuts_begin_scrub(struct cuts *c, uint64_t id)
{
    struct backup *b = find_backup(c, id);
    if (b == NULL && !c->is_stopped && !c->is_disk_full) {
        b = make_place_for_scrub(c, id);
    }
    if (b == NULL) {
        return false;
    }
    b->id = id;
    return cuts_expect(c, id) == STATUS_OK;
}

bool cuts_expect_for_scrub(struct cuts *c, uint64_t id)
{
    const struct backup *b = find_backup(c, id);
    return b != NULL && is_scrub(c, b) && list_is_empty(&b->cuts);
}

void cuts_complete_for_scrub(struct cuts *c, const struct cut_name *name, uint64_t head)
{
    struct cut *cut = find_cut(c, name);
    struct backup *b = find_backup(c, name->backup);
    ensure(cut != NULL && b != NULL);
    frozen_group_add_rest(&cut->group);
    cut->head = head;
    b->awaits_cut = false;
}

uint32_t cuts_damaged_group(const struct cuts *c)
{
    return c->damaged_group;
}

/* Damage does not halt the node here. The group's leader decides what becomes of the replica. */
static enum status read_digest(struct store_visit *pass)
{
    struct cut_read *r = container_of(pass, struct cut_read, pass);
    struct decoder d = decoder_of(r->request.selection);
    struct scrub_digest digest =
        frozen_group_digest(&r->group, scrub_position_decode(&d), r->head, r->request.bytes);
    r->digested_bytes = digest.bytes;
    r->has_met_damage = digest.is_damaged;
    cut_reply_append(&r->reply, &(struct cut_reply){0});
    scrub_digest_append(&r->reply, &digest);
    return STATUS_OK;
}

/* ---- reads ----------------------------------------------------------------------------------- */

/* A chunk is read once for all its pieces, or a large element would cost the square of its size. */
static enum status read_piece(struct store_visit *pass)
{
    struct cut_read *r = container_of(pass, struct cut_read, pass);
    uint32_t piece_bytes = r->request.bytes * CUT_PIECE_CHUNKS;
    /* A delta that yields to writers makes the next one larger, until the history is too short. */
    if (r->request.subject != CUT_DATABASE) {
        yield_begin(YIELD_NEVER);
    }
    if (r->chunk.records.size == 0) {
        enum status status = frozen_group_read(&r->group, &r->request, &r->chunk);
        if (status != STATUS_OK) {
            return status;
        }
    }
    struct cut_reply reply = r->chunk.reply;
    struct decoder left = decoder_of(buf_bytes(&r->chunk.records));
    (void)decode_bytes(&left, r->request.at.offset);
    if (left.rest.size > piece_bytes) {
        left.rest.size = piece_bytes;
        reply.next = r->request.at;
        reply.next.offset += piece_bytes;
    }
    cut_reply_append(&r->reply, &reply);
    buf_append_bytes(&r->reply, left.rest);
    if (reply.next.offset == 0) {
        buf_clear(&r->chunk.records, 0);
    }
    return STATUS_OK;
}

static void read_destroy(struct cut_read *r)
{
    r->cuts->read_count--;
    list_remove(&r->link);
    record_chunk_deinit(&r->chunk);
    buf_deinit(&r->reply);
    buf_deinit(&r->encoded);
    mem_free(r);
}

/* Moves the read behind its reply. Returns false if no further one is due. */
static bool read_on(struct cut_read *r)
{
    struct decoder d = decoder_of(buf_bytes(&r->reply));
    struct cut_reply reply = cut_reply_decode(&d);
    if (r->asker.link_window_bytes == NULL || d.has_failed || cut_reply_is_last(&reply)) {
        return false;
    }
    r->request.at = reply.next;
    struct buf old = r->encoded; /* The request's selection borrows from it. */
    r->encoded = buf_empty(old.size_max);
    cut_request_append(&r->encoded, &r->request);
    buf_deinit(&old);
    bool is_good = cut_request_read(buf_bytes(&r->encoded), &r->request);
    ensure(is_good);
    r->asker.correlation_id++;
    buf_clear(&r->reply, 0);
    return true;
}

/* Backups take turns. The reads of one keep their order, in which its tool needs them. */
static void let_others_pass(struct cuts *c, uint64_t backup)
{
    struct list *link = c->reads.next;
    for (uint32_t left = c->read_count; left > 0; left--) {
        struct cut_read *r = container_of(link, struct cut_read, link);
        link = link->next;
        if (r->request.name.backup == backup) {
            list_remove(&r->link);
            list_append(&c->reads, &r->link);
        }
    }
}

static void on_read(struct store_visit *pass)
{
    struct cut_read *r = container_of(pass, struct cut_read, pass);
    struct cuts *c = r->cuts;
    struct backup *b = find_backup(c, r->request.name.backup);
    if (pass->status != STATUS_OK && b != NULL) {
        give_up(c, b, "its rows are damaged; stop it and run `dougong rebuild`");
    }
    c->damaged_group = r->has_met_damage ? r->request.name.group : c->damaged_group;
    c->due_us += (r->reply.size + r->digested_bytes) * SECOND_US / c->rate;
    r->sent_bytes += r->reply.size;
    if (!c->is_stopped && r->acknowledged_bytes != CUTS_CANCEL) {
        r->asker.answer(&r->asker, buf_bytes(&r->reply));
    }
    c->running = NULL;
    let_others_pass(c, r->request.name.backup);
    if (!read_on(r)) {
        read_destroy(r);
    }
}

/* Returns the state that is to be read, or NULL if the read must end. */
static const struct cut *cut_of(const struct cut_read *r)
{
    return r->acknowledged_bytes != CUTS_CANCEL ? find_cut(r->cuts, &r->request.name) : NULL;
}

static bool awaits_asker(const struct cut_read *r)
{
    return r->asker.link_window_bytes != NULL && r->sent_bytes > r->acknowledged_bytes &&
           r->sent_bytes - r->acknowledged_bytes >=
               copy_window_bytes(r->asker.link_window_bytes(&r->asker), r->request.bytes);
}

static struct cut_read *next_read(const struct cuts *c)
{
    list_each(link, &c->reads) {
        struct cut_read *r = container_of(link, struct cut_read, link);
        if (!awaits_asker(r) || find_backup(r->cuts, r->request.name.backup) == NULL) {
            return r;
        }
    }
    return NULL;
}

static void start_reads(struct cuts *c)
{
    for (struct cut_read *r; c->running == NULL && (r = next_read(c)) != NULL;) {
        const struct cut *cut = cut_of(r);
        uint64_t now_us = env_now_us(c->env);
        if (cut != NULL && now_us + BURST_US + MS_US <= c->due_us) {
            env_timer_start_if_idle(c->env, &c->timer, (c->due_us - now_us - BURST_US) / MS_US);
            return;
        }
        c->running = r;
        if (cut == NULL) {
            on_read(&r->pass);
        } else {
            c->due_us = MAX(c->due_us, now_us);
            r->group = cut->group;
            r->head = cut->head;
            r->pass.snapshot = cut->group.snapshot;
            store_visit_start(c->store, &r->pass);
        }
    }
}

/* A gateway that has died cancels nothing, so its reads give way to new ones. */
static bool make_room(struct cuts *c)
{
    list_each_safe(link, &c->reads) {
        struct cut_read *r = container_of(link, struct cut_read, link);
        if (c->read_count == CUTS_READS_MAX && r != c->running && awaits_asker(r)) {
            read_destroy(r);
        }
    }
    return c->read_count < CUTS_READS_MAX;
}

/* Askers also call after cuts_flush, and the next turn might otherwise be far. */
static void ask_for_turn(struct cuts *c)
{
    if (c->running == NULL && !c->is_stopped) {
        env_timer_start_if_idle(c->env, &c->timer, 0);
    }
}

bool cuts_read(struct cuts *c, struct bytes request, const struct cut_asker *asker)
{
    struct cut_read *r = mem_alloc_zero(sizeof *r);
    buf_init(&r->encoded, BUF_UNBOUNDED);
    buf_append_bytes(&r->encoded, request);
    if (!cut_request_read(buf_bytes(&r->encoded), &r->request) ||
        find_cut(c, &r->request.name) == NULL || !make_room(c)) {
        buf_deinit(&r->encoded);
        mem_free(r);
        return false;
    }
    if (r->request.subject == CUT_DIGEST) {
        (void)cuts_keep(c, &r->request.name);
    }
    r->cuts = c;
    r->asker = *asker;
    r->first_id = asker->correlation_id;
    r->pass =
        (struct store_visit){.run = r->request.subject == CUT_DIGEST ? read_digest : read_piece,
                             .done = on_read};
    record_chunk_init(&r->chunk);
    buf_init(&r->reply, BUF_UNBOUNDED);
    list_append(&c->reads, &r->link);
    c->read_count++;
    ask_for_turn(c);
    return true;
}

void cuts_acknowledge(struct cuts *c, uint32_t node, uint64_t correlation_id, uint64_t bytes)
{
    list_each(link, &c->reads) {
        struct cut_read *r = container_of(link, struct cut_read, link);
        if (r->asker.node == node && r->first_id == correlation_id &&
            (bytes <= r->sent_bytes || bytes == CUTS_CANCEL)) {
            r->acknowledged_bytes = MAX(r->acknowledged_bytes, bytes);
            ask_for_turn(c);
        }
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct cuts *cuts_create(struct env *env, struct store *store, uint64_t rate)
{
    struct cuts *c = mem_alloc_zero(sizeof *c);
    c->env = env;
    c->store = store;
    c->rate = rate > 0 ? rate : SNAPSHOT_RATE_DEFAULT;
    c->timer.cb = env_timer_do_nothing;
    list_init(&c->reads);
    c->damaged_group = CUTS_NO_DAMAGE;
    backups_each(b, c) {
        list_init(&b->cuts);
    }
    return c;
}

void cuts_flush(struct cuts *c, bool is_disk_full)
{
    backups_each(b, c) {
        if (b->id == 0) {
            continue;
        }
        if (is_disk_full && !c->is_disk_full) {
            give_up(c, b, "the disk is nearly full");
        } else if (is_silent(c, b, CUTS_SILENCE_MS)) {
            give_up(c, b, "nobody has read it for a minute");
        } else if (b->awaits_cut && should_write_back(c, CUTS_BUFFERED_ROWS) &&
                   c->store->writing_back.count == 0) {
            /* Asking earlier would make the store retire the last one in long turns. */
            store_write_back_soon(c->store);
        }
    }
    c->is_disk_full = is_disk_full;
    start_reads(c);
}

void cuts_stop(struct cuts *c)
{
    c->is_stopped = true;
    env_timer_stop(c->env, &c->timer);
    backups_each(b, c) {
        forget(b);
    }
}

void cuts_destroy(struct cuts *c)
{
    if (c == NULL) {
        return;
    }
    backups_each(b, c) {
        forget(b);
    }
    list_drain(link, &c->reads) {
        read_destroy(container_of(link, struct cut_read, link));
    }
    mem_free(c);
}
