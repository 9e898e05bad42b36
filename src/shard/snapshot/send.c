/*
 * The sender of a snapshot reads a frozen state of the store, one chunk ahead of those that it has
 * sent.
 *
 *   BASE -> CHUNKS -> WAITS -> STAGED -> OVER      and from each to OVER
 */
#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "model/data/row.h"
#include "model/format/state_row.h"
#include "shard/snapshot/snapshots_internal.h"

/* The receiver fetches and applies the commands of an append all at once, so it must be small. */
#define APPEND_BYTES (32u * KIB)

static void on_range(struct store_range *range);

static struct snapshot_message message_of(const struct sending *x, enum snapshot_type type)
{
    return (struct snapshot_message){
        .route =
            {
                .group = x->group,
                .sender = replica_id(x->replica),
                .receiver = x->receiver,
            },
        .type = type,
        .session = x->session,
        .base = x->base,
    };
}

static bool say(struct sending *x, enum snapshot_type type)
{
    struct snapshot_message m = message_of(x, type);
    x->said_us = env_now_us(x->snapshots->env);
    return snapshots_say(x->snapshots, &m);
}

/* ---- beginning and end ----------------------------------------------------------------------- */

static void read_rows(struct sending *x)
{
    ensure(x->snapshot != NULL && !x->is_reading && !x->has_rows);
    x->is_reading = true;
    x->range.snapshot = x->snapshot;
    store_range_start(x->snapshots->store, &x->range);
}

void sending_start(struct snapshots *s, uint16_t group, struct replica *r, uint64_t receiver)
{
    struct sending *x = mem_alloc_zero(sizeof *x);
    x->snapshots = s;
    x->group = group;
    x->replica = r;
    x->receiver = receiver;
    x->session = env_random(s->env);
    x->generation = replica_generation(r);
    ensure(x->generation < UINT32_MAX);
    x->began_us = x->measured_us = env_now_us(s->env);
    struct snapshot_backlog_options backlog = {
        .spool = &s->spool,
        .replica = r,
        .receiver = receiver,
        .memory_bytes = s->options.backlog_bytes,
        .append_bytes = MIN(s->options.chunk_bytes, APPEND_BYTES),
    };
    snapshot_backlog_init(&x->backlog, &backlog);
    list_append(&s->sendings, &x->link);
    s->stats.sending++;
    catch_up_tell_replica(x);
    x->snapshot = store_snapshot_open(s->store);
    store_range_init(&x->range);
    x->range.done = on_range;
    x->range.bytes_max = 1;
    row_key_append_group(&x->range.from, group, x->generation);
    row_key_append_group(&x->range.to, group, x->generation);
    buf_append(&x->range.to, "", 1); /* the next possible key */
    read_rows(x);
}

/* Releases the frozen state. No worker may be reading it. */
static void close_snapshot(struct sending *x)
{
    ensure(!x->is_reading);
    store_snapshot_close(x->snapshots->store, x->snapshot);
    x->snapshot = NULL;
}

void sending_destroy(struct sending *x)
{
    store_snapshot_close(x->snapshots->store, x->snapshot);
    snapshot_backlog_deinit(&x->backlog);
    store_range_deinit(&x->range);
    mem_free(x);
}

/* Frees a transfer in state OVER once its read has finished and its pause has elapsed. */
static void free_if_done(struct sending *x)
{
    if (x->is_reading) {
        return;
    }
    close_snapshot(x);
    if (env_now_us(x->snapshots->env) >= x->until_us) {
        list_remove(&x->link);
        sending_destroy(x);
    }
}

void sending_end(struct sending *x, bool tells, uint32_t pause_ms)
{
    struct snapshots *s = x->snapshots;
    if (x->state < SENDING_STAGED) {
        s->stats.sending--;
        /* An offer that was never accepted does not count as a failure. */
        s->stats.failed += x->is_accepted ? 1 : 0;
    }
    if (tells && x->state != SENDING_OVER && x->state != SENDING_BASE) {
        (void)say(x, SNAPSHOT_ENDED);
    }
    snapshot_backlog_drop(&x->backlog);
    x->state = SENDING_OVER;
    catch_up_tell_replica(x);
    x->until_us = env_now_us(s->env) + (uint64_t)pause_ms * 1000u;
    free_if_done(x);
}

/* ---- rows ------------------------------------------------------------------------------------ */

/* Returns the key without group and generation, which is the same on all replicas. */
static struct bytes key_of(struct omap_item item)
{
    ensure(item.key.size > ROW_GENERATION_BYTES && item.value != NULL);
    return bytes_of(item.key.data + ROW_GENERATION_BYTES, item.key.size - ROW_GENERATION_BYTES);
}

static void read_part(struct sending *x, unsigned part)
{
    struct store_range *range = &x->range;
    x->part = part;
    snapshot_rows_range(&x->rows, part, x->home, &range->from, &range->to);
    read_rows(x);
}

/* Decodes the frozen state's group row. Returns false if there is no usable state to send. */
static bool decode_base(struct sending *x)
{
    struct omap_item item;
    if (!omap_last(&x->range.rows, &item)) {
        return false;
    }
    struct state_row row;
    ensure(item.value != NULL);
    if (state_row_decode(blob_bytes(item.value), &row) != STATUS_OK) {
        env_halt(x->snapshots->env, "group %u: the row of its state is damaged", x->group);
        return false;
    }
    if (x->generation != replica_generation(x->replica)) {
        return false; /* The state was replaced meanwhile, so its loan may have ended. */
    }
    x->base = row.base;
    x->home = loans_keyspace(x->snapshots->options.loans,
                             x->group,
                             x->generation,
                             row.range,
                             row.range_version);
    snapshot_rows_expect(&x->rows, &row);
    return x->base.config.count > 0;
}

static void offer(struct sending *x)
{
    struct snapshots *s = x->snapshots;
    if (!decode_base(x)) {
        /* Nothing was written back yet, so the state exists only in the log and in memory. */
        reached("snapshots: nothing to send yet");
        store_write_back_soon(s->store);
        sending_end(x, false, 0);
        return;
    }
    snapshot_backlog_start(&x->backlog, &x->base);
    x->state = SENDING_CHUNKS;
    x->heard_us = env_now_us(s->env);
    catch_up_tell_replica(x);
    if (!say(x, SNAPSHOT_OFFER)) {
        sending_end(x, false, 0);
        return;
    }
    x->range.bytes_max = s->options.chunk_bytes;
    read_part(x, SNAPSHOT_PART_HEAD);
}

/* Checks the rows against the expected counts (SNAP-7). Returns false after halting the node. */
static bool count_rows(struct sending *x)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    bool is_whole = true;
    while (is_whole && omap_next(&x->range.rows, &at, &item)) {
        is_whole = snapshot_rows_count(&x->rows, key_of(item)) &&
                   snapshot_rows_weigh(&x->rows, item.key, item.value);
    }
    if (x->range.is_end) {
        is_whole = is_whole && x->rows.missing[x->part] == 0 && snapshot_rows_has_head(&x->rows);
    }
    if (!is_whole) {
        const char *hint = x->snapshots->store->options.damage_hint;
        env_halt(x->snapshots->env,
                 "group %u: the store has not as many rows or bytes as its state; %s",
                 (unsigned)x->group,
                 hint != NULL ? hint : "it is damaged");
    }
    return is_whole;
}

static bool is_last(const struct sending *x)
{
    return x->range.is_end && snapshot_rows_next(&x->rows, x->part) == SNAPSHOT_PARTS;
}

static void read_on(struct sending *x)
{
    if (x->range.is_end) {
        read_part(x, snapshot_rows_next(&x->rows, x->part));
    } else {
        read_rows(x);
    }
}

/* Handles the rows that a worker has read. */
static void take_rows(struct sending *x)
{
    ensure(x->state == SENDING_CHUNKS);
    if (!count_rows(x)) {
        return;
    }
    if (x->range.rows.count == 0 && !is_last(x)) {
        read_on(x); /* Only the last chunk may be empty. */
        return;
    }
    x->has_rows = true;
    snapshots_pump(x->snapshots);
}

static void on_range(struct store_range *range)
{
    struct sending *x = container_of(range, struct sending, range);
    x->is_reading = false;
    if (x->state == SENDING_OVER) {
        free_if_done(x);
    } else if (x->state == SENDING_BASE) {
        offer(x);
    } else {
        take_rows(x);
    }
}

/* ---- chunks ---------------------------------------------------------------------------------- */

/* Encodes the rows in x->range as a CHUNK. */
static void encode_chunk(const struct sending *x, struct buf *out)
{
    struct snapshot_message m = message_of(x, SNAPSHOT_CHUNK);
    m.number = x->number;
    m.is_last = is_last(x);
    snapshot_chunk_start(out);
    omap_each(item, &x->range.rows) {
        snapshot_chunk_add(out, key_of(item), blob_bytes(item.value));
    }
    snapshot_chunk_finish(out, &m);
}

/* Returns false if the peer's queue did not take the chunk; the next tick retries. */
static bool send_chunk(struct sending *x)
{
    struct snapshots *s = x->snapshots;
    struct buf chunk = buf_empty(PEER_MESSAGE_BYTES_MAX);
    encode_chunk(x, &chunk);
    struct bytes part = buf_bytes(&chunk);
    bool is_sent = peers_send(s->peers, replica_node(x->receiver), PEER_COPY, &part, 1);
    if (is_sent) {
        uint64_t now_us = env_now_us(s->env);
        uint64_t start_us = MAX(s->paid_until_us, now_us);
        s->paid_until_us = start_us + part.size * 1000000u / s->options.rate;
        s->stats.sent_bytes += part.size;
        if (x->pulled == x->number) {
            x->heard_us = now_us;
        }
        x->chunk_bytes[x->number % SNAPSHOT_WINDOW_CHUNKS] = (uint32_t)part.size;
        x->unacknowledged_bytes += part.size;
    }
    buf_deinit(&chunk);
    return is_sent;
}

/* Sends a chunk and starts reading the next. Returns false if it could not be sent. */
static bool go_on(struct sending *x)
{
    if (!send_chunk(x)) {
        reached("snapshots: no room for a chunk");
        return false;
    }
    x->number++;
    x->copied_rows += x->range.rows.count;
    x->has_rows = false;
    if (is_last(x)) {
        x->state = SENDING_WAITS;
        close_snapshot(x);
        omap_deinit(&x->range.rows);
    } else {
        read_on(x);
    }
    return true;
}

uint64_t sending_window_bytes(const struct sending *x)
{
    const struct snapshots *s = x->snapshots;
    const struct peer_link *link = peers_link(s->peers, replica_node(x->receiver));
    return copy_window_bytes(link->window_bytes, s->options.chunk_bytes);
}

/* Each class gets only its share of a full link. */
uint64_t sending_delay_ms(const struct sending *x)
{
    const struct peers *peers = x->snapshots->peers;
    uint32_t node = replica_node(x->receiver);
    return SNAPSHOT_AGAIN_TRIPS *
           (peers_link(peers, node)->delay_us / MS_US + peers_backlog_ms(peers, node));
}

/*
 * All transfers to a node share one window, but each may have one chunk under way. An older build
 * ends a transfer if it gets more than that (SNAP-5).
 */
static bool has_room(const struct sending *x)
{
    const struct snapshots *s = x->snapshots;
    uint32_t node = replica_node(x->receiver);
    uint64_t bytes = 0;
    if (x->pulled == x->number) {
        return true;
    }
    if (peers_level(s->peers, node) < LEVEL_LINKS) {
        return false;
    }
    list_each(item, &s->sendings) {
        const struct sending *other = container_of(item, struct sending, link);
        if (other->state == SENDING_CHUNKS && replica_node(other->receiver) == node) {
            bytes += other->unacknowledged_bytes;
        }
    }
    return bytes < sending_window_bytes(x) && x->number - x->pulled < SNAPSHOT_WINDOW_CHUNKS;
}

void snapshots_pump(struct snapshots *s)
{
    struct list *next;
    for (struct list *item = s->sendings.next; item != &s->sendings && !s->is_stopped;
         item = next) {
        next = item->next;
        struct sending *x = container_of(item, struct sending, link);
        if (x->state != SENDING_CHUNKS || !x->is_accepted || !x->has_rows || !has_room(x)) {
            continue;
        }
        uint64_t now_us = env_now_us(s->env);
        if (s->paid_until_us > now_us + SNAPSHOTS_BURST_US) {
            uint64_t wait_us = s->paid_until_us - now_us - SNAPSHOTS_BURST_US;
            env_timer_start(s->env, &s->rate, (wait_us + 999u) / 1000u);
            return;
        }
        if (!replica_is_leader(x->replica)) {
            sending_end(x, true, 0);
        } else if (go_on(x)) {
            /* Moving to the back gives every transfer its share of the rate. */
            list_remove(&x->link);
            list_append(&s->sendings, &x->link);
        }
    }
}

/* ---- messages and time ----------------------------------------------------------------------- */

static uint64_t stall_us(const struct sending *x)
{
    return (snapshots_silence_ms(x->snapshots) + sending_delay_ms(x)) * MS_US;
}

static void receive_pull(struct sending *x, uint64_t number)
{
    if (x->state == SENDING_STAGED) {
        /* The receiver treats the repeated offer as new, so it has lost the staged state. */
        reached("snapshots: staged state lost by the receiver");
        sending_end(x, true, 0);
    } else if (number > x->number) {
        sending_end(x, true, SNAPSHOT_PAUSE_MS);
    } else if (x->state != SENDING_BASE) {
        x->is_accepted = true;
        for (; x->pulled < number; x->pulled++) {
            x->unacknowledged_bytes -= x->chunk_bytes[x->pulled % SNAPSHOT_WINDOW_CHUNKS];
        }
    }
}

static void receive_staged(struct sending *x)
{
    struct snapshots *s = x->snapshots;
    if (x->state != SENDING_WAITS && x->state != SENDING_STAGED) {
        sending_end(x, true, SNAPSHOT_PAUSE_MS);
        return;
    }
    if (x->state == SENDING_WAITS) {
        x->state = SENDING_STAGED;
        x->until_us = x->heard_us + stall_us(x);
        x->said_us = x->heard_us;
        s->stats.sending--;
        s->stats.sent++;
    }
    if (!replica_send_install(x->replica, x->receiver, &x->base)) {
        sending_end(x, true, 0);
    }
}

/*
 * Raft asks for a snapshot for as long as the receiver needs the spool. A receiver that has
 * installed the state refuses the repeated offer, and still needs the backlog.
 */
static bool expects_refusal(const struct sending *x)
{
    return x->state == SENDING_STAGED && (snapshot_backlog_has_blocks(&x->backlog) ||
                                          replica_match(x->replica, x->receiver) >= x->base.index);
}

/* A receiver that has the state already acknowledges this empty append (SNAP-10). */
static void probe_base(struct sending *x)
{
    if (x->state != SENDING_BASE && replica_is_leader(x->replica) &&
        replica_match(x->replica, x->receiver) < x->base.index) {
        replica_send_committed(x->replica, x->receiver, x->base.index, x->base.term, NULL, 0);
    }
}

void sending_receive(struct sending *x, const struct snapshot_message *m)
{
    if (m->type == SNAPSHOT_REFUSED) {
        probe_base(x);
    }
    if (m->type == SNAPSHOT_REFUSED && expects_refusal(x)) {
        return;
    }
    x->heard_us = env_now_us(x->snapshots->env);
    if (m->type == SNAPSHOT_PULL) {
        receive_pull(x, m->number);
    } else if (m->type == SNAPSHOT_STAGED) {
        receive_staged(x);
    } else if (m->type == SNAPSHOT_REFUSED || m->type == SNAPSHOT_ENDED) {
        reached("snapshots: refused, or ended by the receiver");
        sending_end(x, false, SNAPSHOT_PAUSE_MS);
    }
}

void sending_ask(struct sending *x)
{
    if (snapshots_is_over(x->snapshots, x->said_us, SNAPSHOT_AGAIN_MS + sending_delay_ms(x))) {
        reached("snapshots: install lost, asks for what is staged");
        (void)say(x, SNAPSHOT_OFFER);
    }
}

/*
 * Tracks a receiver that has the state and is catching up from the log, which may take as long as
 * the snapshot did. The transfer ends when the receiver has every entry applied here, or stalls for
 * SNAPSHOT_SILENCE_MS. One that needs the spool has more to lose, and gets more time.
 */
static void watch_match(struct sending *x)
{
    uint64_t now_us = env_now_us(x->snapshots->env);
    uint64_t match = replica_match(x->replica, x->receiver);
    if (match > x->match && match >= x->base.index) {
        reached("snapshots: receiver takes what follows its state");
        x->match = match;
        x->until_us = now_us + stall_us(x);
    }
    /* One large entry may need the link for minutes, and its fragments raise no match index. */
    if (peers_link(x->snapshots->peers, replica_node(x->receiver))->full_ms > 0) {
        x->until_us = MAX(x->until_us, now_us + stall_us(x));
    }
    bool is_patient = snapshot_backlog_has_blocks(&x->backlog) && match >= x->backlog.match;
    uint64_t grace_us =
        is_patient ? (uint64_t)(SNAPSHOT_STALL_MS - SNAPSHOT_SILENCE_MS) * 1000u : 0;
    if (now_us >= x->until_us + grace_us || x->match >= replica_applied(x->replica)) {
        sending_end(x, true, 0);
    }
}

/* The receiver owes nothing for a chunk that still waits for a slow link (SNAP-6). */
static bool owes_chunk(const struct sending *x)
{
    if (x->pulled == x->number) {
        return x->is_accepted && x->state == SENDING_CHUNKS;
    }
    return peers_queued_bytes(x->snapshots->peers, replica_node(x->receiver), PEER_COPY) > 0;
}

void sending_tick(struct sending *x)
{
    struct snapshots *s = x->snapshots;
    if (x->state == SENDING_OVER) {
        free_if_done(x);
        return;
    }
    if (!replica_is_leader(x->replica)) {
        reached("snapshots: sender no longer leads");
        sending_end(x, true, 0);
        return;
    }
    if (x->state == SENDING_STAGED) {
        watch_match(x);
    } else if (owes_chunk(x)) {
        x->heard_us = env_now_us(s->env);
        if (snapshots_is_over(s, x->said_us, SNAPSHOT_ALIVE_MS)) {
            (void)say(x, SNAPSHOT_ALIVE);
        }
    } else if (x->state != SENDING_BASE &&
               snapshots_is_over(s, x->heard_us, snapshots_silence_ms(s))) {
        reached("snapshots: silent receiver");
        sending_end(x, true, SNAPSHOT_PAUSE_MS);
    }
}
