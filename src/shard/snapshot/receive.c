/*
 * The receiver of a snapshot writes the rows into an unused generation, so that none of them is
 * visible until an INSTALL names that generation (LOG-15).
 *
 *   CHUNKS <-> WRITES -> SYNCS -> READS -> STAGED -> taken     and from each to OVER
 */
#include "base/assert.h"
#include "base/mem.h"
#include "model/data/row.h"
#include "model/format/state_row.h"
#include "shard/snapshot/snapshots_internal.h"

#define HEAD_RANGE_BYTES MIB
#define KEY_BYTES_MAX (SNAPSHOT_ROW_BYTES_MAX + ROW_GENERATION_BYTES)

/* A chunk waits as it has arrived, because small rows would take several times the memory. */
struct waiting_chunk {
    struct list link;
    size_t size;
    uint8_t data[];
};

/* ---- messages -------------------------------------------------------------------------------- */

static void say(struct receiving *t, enum snapshot_type type)
{
    struct snapshot_message m = {
        .route =
            {
                .group = t->group,
                .sender = replica_id(t->replica),
                .receiver = t->sender,
            },
        .type = type,
        .session = t->session,
        .number = t->number,
    };
    bool is_sent = snapshots_say(t->snapshots, &m);
    t->said_us = env_now_us(t->snapshots->env);
    if (type != SNAPSHOT_PULL && type != SNAPSHOT_STAGED) {
        return;
    }
    /* The sender owes the next step. Repeated failures to send count as silence too. */
    if (is_sent || t->unsaid == 0) {
        t->heard_us = t->said_us;
    }
    t->unsaid = is_sent ? 0 : type;
}

static void refuse(struct snapshots *s, const struct snapshot_message *offer)
{
    struct snapshot_message m = *offer;
    m.route.sender = offer->route.receiver;
    m.route.receiver = offer->route.sender;
    m.type = SNAPSHOT_REFUSED;
    (void)snapshots_say(s, &m);
}

/* ---- beginning and end ----------------------------------------------------------------------- */

static void on_write(struct store_write *w);
static void on_range(struct store_range *range);

static void receiving_start(struct snapshots *s, const struct snapshot_message *m)
{
    struct snapshots_group *g = snapshots_group(s, m->route.group);
    uint32_t current = replica_generation(g->replica);
    g->generation_last = MAX(g->generation_last, current);
    uint32_t floor = loans_generation_floor(s->options.loans, m->route.group);
    g->generation_last = g->generation_last >= floor ? g->generation_last : floor - 1;
    struct receiving *t = mem_alloc_zero(sizeof *t);
    t->snapshots = s;
    t->group = m->route.group;
    t->replica = g->replica;
    t->sender = m->route.sender;
    t->session = m->session;
    t->base = m->base;
    t->began_us = env_now_us(s->env);
    t->generation = ++g->generation_last;
    ensure(t->generation < UINT32_MAX);
    list_init(&t->waiting);
    buf_init(&t->last_key, KEY_BYTES_MAX);
    store_write_init(&t->write);
    t->write.done = on_write;
    store_range_init(&t->range);
    t->range.done = on_range;
    list_append(&s->takings, &t->link);
    g->receiving = t;
    s->stats.receiving++;
    say(t, SNAPSHOT_PULL);
    snapshots_watch(s);
}

void receiving_destroy(struct receiving *t)
{
    list_drain(item, &t->waiting) {
        mem_free(container_of(item, struct waiting_chunk, link));
    }
    omap_deinit(&t->head);
    store_range_deinit(&t->range);
    store_write_deinit(&t->write);
    buf_deinit(&t->last_key);
    mem_free(t);
}

void receiving_forget(struct receiving *t)
{
    ensure(!t->is_working);
    struct snapshots_group *g = &t->snapshots->groups[t->group];
    if (g->receiving == t) {
        g->receiving = NULL;
    }
    list_remove(&t->link);
    receiving_destroy(t);
}

/* Drops the rows of a transfer in state OVER and frees it. No worker may be using it. */
static void drop(struct receiving *t)
{
    if (t->has_written) {
        struct buf from = buf_empty(ROW_GENERATION_BYTES);
        struct buf to = buf_empty(ROW_GENERATION_BYTES);
        row_key_append_generation(&from, t->group, t->generation);
        row_key_append_generation(&to, t->group, t->generation + 1);
        store_drop(t->snapshots->store, buf_bytes(&from), buf_bytes(&to));
        store_write_back_soon(t->snapshots->store); /* A drained node gets no further write. */
        buf_deinit(&from);
        buf_deinit(&to);
    }
    receiving_forget(t);
}

void receiving_end(struct receiving *t, bool tells)
{
    struct snapshots *s = t->snapshots;
    if (t->state < RECEIVING_STAGED) {
        s->stats.receiving--;
        s->stats.failed++;
    }
    if (tells) {
        say(t, SNAPSHOT_ENDED);
    }
    t->state = RECEIVING_OVER;
    snapshots_group(s, t->group)->receiving = NULL;
    if (!t->is_working) {
        drop(t);
    }
}

/* ---- offers ---------------------------------------------------------------------------------- */

/* Returns true if this offer should be accepted. */
static bool is_wanted(struct snapshots *s,
                      const struct snapshots_group *g,
                      const struct snapshot_message *m)
{
    if (s->is_full) {
        return false; /* A sync might run out of space. */
    }
    if (!s->is_settled) {
        reached("snapshots: offered before the first sync");
        store_sync_soon(s->store);
        return false;
    }
    if (replica_is_installing(g->replica)) {
        reached("snapshots: offered during an install");
        return false;
    }
    unsigned count = 0;
    list_each(item, &s->takings) {
        const struct receiving *t = container_of(item, struct receiving, link);
        bool is_replaced = t == g->receiving && !t->is_working;
        count += t->state != RECEIVING_STAGED && !is_replaced ? 1 : 0;
    }
    return count < SNAPSHOTS_TAKEN_MAX && !replica_is_leader(g->replica) &&
           m->base.index > replica_applied(g->replica);
}

void receiving_offered(struct snapshots *s, const struct snapshot_message *m)
{
    struct snapshots_group *g = snapshots_group(s, m->route.group);
    if (!is_wanted(s, g, m)) {
        refuse(s, m);
        return;
    }
    if (g->receiving != NULL) {
        reached("snapshots: a newer offer replaces what was taken");
        receiving_end(g->receiving, true);
    }
    receiving_start(s, m);
}

/* ---- chunks ---------------------------------------------------------------------------------- */

static bool is_same_base(const struct replica_base *a, const struct replica_base *b)
{
    return a->index == b->index && a->term == b->term && a->config.index == b->config.index &&
           engine_config_is_same(&a->config, &b->config);
}

/* Returns true if the group row describes the state that was offered. */
static bool fits_offer(const struct receiving *t, struct bytes group_row, struct state_row *out_row)
{
    return state_row_decode(group_row, out_row) == STATUS_OK &&
           is_same_base(&out_row->base, &t->base);
}

/* Adds a row to the pending write. Returns false if it is out of order or contradicts the offer. */
static bool take_row(struct receiving *t,
                     struct bytes key,
                     struct bytes value,
                     struct buf *full_key)
{
    static const uint8_t group_key[] = {ROW_KIND_GROUP};
    if (bytes_compare(buf_bytes(&t->last_key), key) >= 0) {
        return false;
    }
    if (bytes_equal(key, bytes_of(group_key, sizeof group_key))) {
        struct state_row row;
        const struct snapshots_options *o = &t->snapshots->options;
        if (!fits_offer(t, value, &row) ||
            (o->may_take != NULL && !o->may_take(o->owner, t->group, &row))) {
            return false;
        }
        t->has_base = true;
        snapshot_rows_expect(&t->rows, &row);
        t->rows_total = snapshot_rows_missing(&t->rows);
    }
    if (!snapshot_rows_count(&t->rows, key)) {
        return false;
    }
    buf_clear(&t->last_key, LIMIT_KEY_BYTES);
    buf_append_bytes(&t->last_key, key);
    buf_clear(full_key, LIMIT_KEY_BYTES);
    row_key_append_generation(full_key, t->group, t->generation);
    buf_append_bytes(full_key, key);
    struct blob *copy = blob_copy(value);
    omap_put(&t->write.rows, buf_bytes(full_key), copy);
    return snapshot_rows_weigh(&t->rows, buf_bytes(full_key), copy);
}

static bool take_rows(struct receiving *t, struct bytes rows)
{
    struct buf full_key = buf_empty(KEY_BYTES_MAX);
    struct bytes key;
    struct bytes value;
    bool is_good = true;
    while (is_good && snapshot_next_row(&rows, &key, &value)) {
        is_good = take_row(t, key, value, &full_key);
    }
    buf_deinit(&full_key);
    return is_good;
}

/* Checks after the last chunk that no row is missing (SNAP-7). */
static bool has_all_rows(const struct receiving *t)
{
    if (!t->has_base) {
        return false;
    }
    if (snapshot_rows_next(&t->rows, SNAPSHOT_PART_HEAD) == SNAPSHOT_PARTS &&
        snapshot_rows_has_head(&t->rows)) {
        return true;
    }
    reached("snapshots: a state without all its rows");
    env_log(t->snapshots->env,
            ENV_LEVEL_WARNING,
            "snapshot_refused group=%u from=%u reason=rows_missing",
            (unsigned)t->group,
            (unsigned)replica_node(t->sender));
    return false;
}

/* Requests a sync once all chunks are written. */
static void sync_all(struct receiving *t)
{
    t->state = RECEIVING_SYNCS;
    t->is_sync_started = false; /* A sync that is already running may miss the last rows. */
    t->said_us = env_now_us(t->snapshots->env);
    store_sync_soon(t->snapshots->store);
}

/* Returns false if the chunk is not the next one, or lies beyond any window (SNAP-5). */
static bool keep_for_later(struct receiving *t,
                           const struct snapshot_message *m,
                           struct bytes bytes)
{
    if (t->state != RECEIVING_WRITES || t->is_last || m->number != t->number + t->waiting_count ||
        t->waiting_count == SNAPSHOT_WINDOW_CHUNKS || t->waiting_bytes >= COPY_WINDOW_BYTES_MAX) {
        return false;
    }
    reached("snapshots: a chunk waits for the write of another");
    struct waiting_chunk *chunk = mem_alloc(sizeof *chunk + bytes.size);
    chunk->size = bytes_copy(chunk->data, bytes).size;
    list_append(&t->waiting, &chunk->link);
    t->waiting_count++;
    t->waiting_bytes += chunk->size;
    return true;
}

static enum status take_chunk(struct receiving *t,
                              const struct snapshot_message *m,
                              struct bytes bytes)
{
    enum status status = STATUS_OK;
    bool is_good = t->state == RECEIVING_CHUNKS && m->number == t->number;
    if (is_good) {
        status = snapshot_chunk_check(bytes, SNAPSHOT_CHUNK_BYTES);
        is_good = status == STATUS_OK && take_rows(t, m->rows) && (!m->is_last || has_all_rows(t));
    }
    if (!is_good) {
        reached("snapshots: bad chunk");
        receiving_end(t, true);
        return status;
    }
    t->number++;
    t->is_last = m->is_last;
    t->bytes += bytes.size;
    t->snapshots->stats.taken_bytes += bytes.size;
    if (t->write.rows.count == 0) {
        sync_all(t); /* The last chunk may be empty. */
        return STATUS_OK;
    }
    t->state = RECEIVING_WRITES;
    t->said_us = env_now_us(t->snapshots->env);
    t->has_written = true;
    t->is_working = true;
    store_write_start(t->snapshots->store, &t->write);
    return STATUS_OK;
}

/* This may end the transfer, and free it. */
static void take_waiting(struct receiving *t)
{
    struct waiting_chunk *chunk = container_of(t->waiting.next, struct waiting_chunk, link);
    list_remove(&chunk->link);
    struct bytes bytes = bytes_of(chunk->data, chunk->size);
    struct snapshot_message m;
    t->waiting_count--;
    t->waiting_bytes -= chunk->size;
    enum status status = snapshot_message_decode(bytes, &m);
    ensure(status == STATUS_OK); /* It has been decoded before. */
    (void)take_chunk(t, &m, bytes);
    mem_free(chunk);
}

static void on_write(struct store_write *w)
{
    struct receiving *t = container_of(w, struct receiving, write);
    t->is_working = false;
    if (t->state == RECEIVING_OVER) {
        reached("snapshots: ended while a chunk was written");
        drop(t);
        return;
    }
    ensure(t->state == RECEIVING_WRITES);
    if (t->is_last) {
        sync_all(t);
        return;
    }
    t->state = RECEIVING_CHUNKS;
    say(t, SNAPSHOT_PULL);
    if (t->waiting_count > 0) {
        take_waiting(t);
    }
}

/* ---- head rows ------------------------------------------------------------------------------- */

void receiving_synced(struct receiving *t)
{
    ensure(t->state == RECEIVING_SYNCS && !t->is_working);
    t->state = RECEIVING_READS;
    row_key_append_generation(&t->range.from, t->group, t->generation);
    row_key_append_head_end(&t->range.to, t->group, t->generation);
    t->range.bytes_max = HEAD_RANGE_BYTES;
    t->is_working = true;
    store_range_start(t->snapshots->store, &t->range);
}

/* Returns true if the group row, as read back from the store, matches the offer. */
static bool head_fits_offer(const struct receiving *t)
{
    struct buf key = buf_empty(KEY_BYTES_MAX);
    row_key_append_group(&key, t->group, t->generation);
    struct omap_item item;
    struct state_row row;
    bool fits = omap_get(&t->head, buf_bytes(&key), &item) && item.value != NULL &&
                fits_offer(t, blob_bytes(item.value), &row);
    buf_deinit(&key);
    return fits;
}

static void on_range(struct store_range *range)
{
    struct receiving *t = container_of(range, struct receiving, range);
    t->is_working = false;
    if (t->state == RECEIVING_OVER) {
        reached("snapshots: ended while head rows were read");
        drop(t);
        return;
    }
    ensure(t->state == RECEIVING_READS);
    omap_merge(&t->head, &t->range.rows);
    if (!t->range.is_end) {
        t->is_working = true;
        store_range_start(t->snapshots->store, range);
        return;
    }
    if (!head_fits_offer(t)) {
        receiving_end(t, true);
        return;
    }
    t->state = RECEIVING_STAGED;
    t->snapshots->stats.receiving--;
    t->snapshots->stats.taken++;
    say(t, SNAPSHOT_STAGED);
}

/* ---- messages and time ----------------------------------------------------------------------- */

enum status receiving_receive(struct receiving *t,
                              const struct snapshot_message *m,
                              struct bytes bytes)
{
    t->heard_us = env_now_us(t->snapshots->env);
    if (m->type == SNAPSHOT_CHUNK) {
        bool is_repeated = m->number < t->number + t->waiting_count;
        return is_repeated || keep_for_later(t, m, bytes) ? STATUS_OK : take_chunk(t, m, bytes);
    }
    if (m->type == SNAPSHOT_OFFER && t->state == RECEIVING_STAGED) {
        say(t, SNAPSHOT_STAGED);
    } else if (m->type == SNAPSHOT_ENDED && !replica_is_installing(t->replica)) {
        receiving_end(t, false);
    }
    return STATUS_OK;
}

/* Returns true if no INSTALL will come: the replica caught up by log, or the sender is gone. */
static bool is_useless(const struct receiving *t)
{
    return !replica_is_installing(t->replica) &&
           (replica_applied(t->replica) >= t->base.index ||
            snapshots_is_over(t->snapshots, t->heard_us, SNAPSHOT_STAGED_MS));
}

void receiving_tick(struct receiving *t)
{
    if (t->state == RECEIVING_OVER) {
        return;
    }
    if (t->unsaid != 0) {
        say(t, t->unsaid);
    }
    if (t->state == RECEIVING_STAGED) {
        if (is_useless(t)) {
            reached("snapshots: staged state of no use");
            receiving_end(t, false);
        }
    } else if (t->state == RECEIVING_CHUNKS) {
        if (snapshots_is_over(t->snapshots, t->heard_us, snapshots_silence_ms(t->snapshots))) {
            reached("snapshots: silent sender");
            receiving_end(t, true);
        }
    } else if (snapshots_is_over(t->snapshots, t->said_us, SNAPSHOT_ALIVE_MS)) {
        say(t, SNAPSHOT_ALIVE);
    }
}
