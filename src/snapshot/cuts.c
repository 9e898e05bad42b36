#include "snapshot/cuts.h"

#include "base/mem.h"
#include "base/units.h"
#include "metrics/recent_events.h"
#include "snapshot/snapshots.h"

/* The vote of an attempt that was given up may come behind that of the one that has committed. */
#define ATTEMPTS_KEPT 2u
/* Reads may be this far ahead of the rate, so that quick ones make up for slow ones. */
#define BURST_US (40u * MS_US)
/* A cut follows its announcement within this time, as does the note of success its end. */
#define LOGGING_US (20u * SECOND_US)

struct cut {
    struct list link; /* in backup.cuts, the newest first */
    struct cut_name name;
    struct frozen_group group;
};

/* A place is free while its id is 0, and then has no cuts. */
struct backup {
    uint64_t id;
    uint64_t heard_us;
    struct list cuts;
    bool awaits_cut;
};

struct cut_read {
    struct list link; /* in cuts.reads */
    struct cuts *cuts;
    struct cut_asker asker;
    struct frozen_group group;
    struct store_visit pass;
    struct buf reply;
    struct cut_request request; /* borrows from `encoded` */
    uint8_t encoded[];
};

struct cuts {
    struct env *env;
    struct store *store;
    struct backup backups[CUTS_BACKUPS_MAX];
    struct list reads;      /* Only the first runs. */
    struct env_timer timer; /* causes the turn in which the next read is due */
    uint64_t rate;
    uint64_t due_us;
    uint64_t logs_until_us;
    uint32_t read_count;
    bool is_reading;
    bool is_disk_full;
    bool is_stopped;
};

#define backups_each(b, c)                                                                         \
    for (struct backup *b = (c)->backups; b < (c)->backups + CUTS_BACKUPS_MAX; b++)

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
}

static void give_up(struct cuts *c, struct backup *b, const char *reason)
{
    if (!list_is_empty(&b->cuts)) {
        env_log(c->env, ENV_LEVEL_WARNING, RECENT_EVENTS_BACKUP_ABANDONED "%s", reason);
    }
    forget(b);
}

static bool is_silent(const struct cuts *c, const struct backup *b, uint64_t duration_ms)
{
    return env_now_us(c->env) - b->heard_us >= duration_ms * MS_US;
}

static struct backup *make_place(struct cuts *c)
{
    struct backup *oldest = c->backups;
    backups_each(b, c) {
        if (b->id == 0) {
            return b;
        }
        oldest = b->heard_us < oldest->heard_us ? b : oldest;
    }
    if (!is_silent(c, oldest, CUTS_IDLE_MS)) {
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
    b = b != NULL || c->is_stopped ? b : make_place(c);
    if (b == NULL) {
        return STATUS_TOO_LARGE;
    }
    b->id = backup;
    b->heard_us = env_now_us(c->env);
    b->awaits_cut = true;
    c->logs_until_us = b->heard_us + LOGGING_US;
    return should_write_back(c, 2 * CUTS_BUFFERED_ROWS) ? STATUS_BUSY : STATUS_OK;
}

void cuts_freeze(struct cuts *c,
                 const struct cut_name *name,
                 struct keyspace home,
                 const struct database *databases)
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
    c->logs_until_us = env_now_us(c->env) + LOGGING_US;
}

bool cuts_need_log(const struct cuts *c)
{
    return env_now_us(c->env) < c->logs_until_us;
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

/* ---- reads ----------------------------------------------------------------------------------- */

static enum status read_piece(struct store_visit *pass)
{
    struct cut_read *r = container_of(pass, struct cut_read, pass);
    uint32_t piece_bytes = r->request.bytes * CUT_PIECE_CHUNKS;
    struct record_chunk chunk;
    record_chunk_init(&chunk);
    enum status status = frozen_group_read(&r->group, &r->request, &chunk);
    struct decoder left = decoder_of(buf_bytes(&chunk.records));
    (void)decode_bytes(&left, r->request.at.offset);
    if (left.rest.size > piece_bytes) {
        left.rest.size = piece_bytes;
        chunk.reply.next = r->request.at;
        chunk.reply.next.offset += piece_bytes;
    }
    if (status == STATUS_OK) {
        cut_reply_append(&r->reply, &chunk.reply);
        buf_append_bytes(&r->reply, left.rest);
    }
    record_chunk_deinit(&chunk);
    return status;
}

static void read_destroy(struct cut_read *r)
{
    r->cuts->read_count--;
    list_remove(&r->link);
    buf_deinit(&r->reply);
    mem_free(r);
}

static void on_read(struct store_visit *pass)
{
    struct cut_read *r = container_of(pass, struct cut_read, pass);
    struct cuts *c = r->cuts;
    struct backup *b = find_backup(c, r->request.name.backup);
    if (pass->status != STATUS_OK && b != NULL) {
        give_up(c, b, "its rows are damaged; stop it and run `dougong rebuild`");
    }
    c->is_reading = false;
    c->due_us += r->reply.size * SECOND_US / c->rate;
    if (!c->is_stopped) {
        r->asker.answer(&r->asker, buf_bytes(&r->reply));
    }
    read_destroy(r);
}

static void start_reads(struct cuts *c)
{
    while (!c->is_reading && c->read_count > 0) {
        struct cut_read *r = container_of(c->reads.next, struct cut_read, link);
        const struct cut *cut = find_cut(c, &r->request.name);
        uint64_t now_us = env_now_us(c->env);
        if (cut == NULL) {
            on_read(&r->pass);
        } else if (now_us + BURST_US + MS_US <= c->due_us) {
            env_timer_start_if_idle(c->env, &c->timer, (c->due_us - now_us - BURST_US) / MS_US);
            return;
        } else {
            c->due_us = MAX(c->due_us, now_us);
            c->is_reading = true;
            r->group = cut->group;
            r->pass.snapshot = cut->group.snapshot;
            store_visit_start(c->store, &r->pass);
        }
    }
}

bool cuts_read(struct cuts *c, struct bytes request, const struct cut_asker *asker)
{
    struct cut_read *r = mem_alloc_zero(sizeof *r + request.size);
    bytes_copy(r->encoded, request);
    if (c->read_count == CUTS_READS_MAX ||
        !cut_request_read(bytes_of(r->encoded, request.size), &r->request) ||
        find_cut(c, &r->request.name) == NULL) {
        mem_free(r);
        return false;
    }
    r->cuts = c;
    r->asker = *asker;
    r->pass = (struct store_visit){.run = read_piece, .done = on_read};
    buf_init(&r->reply, BUF_UNBOUNDED);
    list_append(&c->reads, &r->link);
    if (++c->read_count == 1) {
        start_reads(c);
    }
    return true;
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
        } else if (b->awaits_cut && should_write_back(c, CUTS_BUFFERED_ROWS)) {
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
