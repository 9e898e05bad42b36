/* This file routes messages, timer ticks and store syncs to the node's snapshot transfers. */
#include "shard/snapshot/snapshots.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/yield.h"
#include "shard/snapshot/snapshots_internal.h"

#define SCRATCH_BYTES_MAX ((size_t)4096)

/* ---- lifecycle ------------------------------------------------------------------------------- */

static void on_rate(struct env_timer *timer)
{
    snapshots_pump(container_of(timer, struct snapshots, rate));
}

static void on_tick(struct env_timer *timer)
{
    struct snapshots *s = container_of(timer, struct snapshots, tick);
    omap_deinit(&s->taken);
    list_each_safe(item, &s->sendings) {
        sending_tick(container_of(item, struct sending, link));
    }
    list_each_safe(item, &s->takings) {
        receiving_tick(container_of(item, struct receiving, link));
    }
    snapshots_pump(s);
    if (!list_is_empty(&s->sendings) || !list_is_empty(&s->takings)) {
        snapshots_watch(s);
    }
}

void snapshots_watch(struct snapshots *s)
{
    if (!s->is_stopped) {
        env_timer_start_if_idle(s->env, &s->tick, SNAPSHOTS_TICK_MS);
    }
}

struct snapshots *snapshots_create(struct env *env,
                                   struct store *store,
                                   struct peers *peers,
                                   const struct snapshots_options *options)
{
    struct snapshots *s = mem_alloc_zero(sizeof *s);
    s->env = env;
    s->store = store;
    s->peers = peers;
    s->options = *options;
    if (s->options.rate == 0) {
        s->options.rate = SNAPSHOT_RATE_DEFAULT;
    }
    if (s->options.chunk_bytes == 0) {
        s->options.chunk_bytes = SNAPSHOT_CHUNK_BYTES;
    }
    ensure(s->options.chunk_bytes <= SNAPSHOT_CHUNK_BYTES);
    if (s->options.backlog_bytes == 0) {
        s->options.backlog_bytes = SNAPSHOT_BACKLOG_BYTES;
    }
    spool_init(&s->spool, env, options->dir);
    if (options->is_encrypted) {
        spool_encrypt(&s->spool);
    }
    s->share = YIELD_SHARE_FULL;
    list_init(&s->sendings);
    list_init(&s->takings);
    buf_init(&s->message, SCRATCH_BYTES_MAX);
    s->tick.cb = on_tick;
    s->rate.cb = on_rate;
    s->wake.cb = env_timer_do_nothing;
    return s;
}

void snapshots_destroy(struct snapshots *s)
{
    if (s == NULL) {
        return;
    }
    list_drain(item, &s->sendings) {
        sending_destroy(container_of(item, struct sending, link));
    }
    list_drain(item, &s->takings) {
        receiving_destroy(container_of(item, struct receiving, link));
    }
    omap_deinit(&s->taken);
    spool_deinit(&s->spool);
    buf_deinit(&s->message);
    mem_free(s->groups);
    mem_free(s);
}

/* Ends the incoming transfers that are not staged yet. */
static void end_takings(struct snapshots *s)
{
    list_each_safe(item, &s->takings) {
        struct receiving *t = container_of(item, struct receiving, link);
        if (t->state < RECEIVING_STAGED) {
            receiving_end(t, true);
        }
    }
}

void snapshots_stop(struct snapshots *s)
{
    s->is_stopped = true;
    env_timer_stop(s->env, &s->tick);
    env_timer_stop(s->env, &s->rate);
    env_timer_stop(s->env, &s->wake);
    list_each_safe(item, &s->sendings) {
        sending_end(container_of(item, struct sending, link), true, 0);
    }
    end_takings(s);
}

bool snapshots_is_busy(const struct snapshots *s)
{
    list_each(item, &s->sendings) {
        if (container_of(item, struct sending, link)->is_reading) {
            return true;
        }
    }
    list_each(item, &s->takings) {
        if (container_of(item, struct receiving, link)->is_working) {
            return true;
        }
    }
    return s->spool.jobs > 0;
}

void snapshots_add(struct snapshots *s, uint16_t group, struct replica *r)
{
    size_t count = (size_t)group + 1;
    if (count > s->group_count) {
        s->groups = mem_realloc(s->groups, count * sizeof s->groups[0]);
        memset(&s->groups[s->group_count], 0, (count - s->group_count) * sizeof s->groups[0]);
        s->group_count = count;
    }
    ensure(s->groups[group].replica == NULL);
    s->groups[group].replica = r;
}

uint32_t snapshots_remove(struct snapshots *s, uint16_t group)
{
    struct snapshots_group *g = snapshots_group(s, group);
    ensure(g != NULL);
    list_each_safe(item, &s->sendings) {
        struct sending *x = container_of(item, struct sending, link);
        if (x->group == group) {
            sending_end(x, true, 0);
        }
    }
    if (g->receiving != NULL) {
        receiving_end(g->receiving, true);
    }
    uint32_t current = replica_generation(g->replica);
    g->generation_last = MAX(g->generation_last, current);
    g->replica = NULL;
    return g->generation_last;
}

bool snapshots_has_group(const struct snapshots *s, uint16_t group)
{
    list_each(item, &s->sendings) {
        if (container_of(item, struct sending, link)->group == group) {
            return true;
        }
    }
    list_each(item, &s->takings) {
        if (container_of(item, struct receiving, link)->group == group) {
            return true;
        }
    }
    return false;
}

bool snapshots_progress(const struct snapshots *s, uint16_t group, struct snapshot_progress *out)
{
    const struct receiving *t = group < s->group_count ? s->groups[group].receiving : NULL;
    if (t == NULL) {
        return false;
    }
    *out = (struct snapshot_progress){
        .bytes = t->bytes,
        .rows = t->rows_total - snapshot_rows_missing(&t->rows),
        .rows_total = t->rows_total,
        .elapsed_ms = (env_now_us(s->env) - t->began_us) / 1000,
    };
    return true;
}

bool snapshots_flush(struct snapshots *s, bool has_clients, uint64_t spare_bytes)
{
    s->spool.spare = s->is_full ? 0 : spare_bytes;
    s->share = has_clients ? catch_up_share(s) : YIELD_SHARE_FULL;
    yield_set_share(YIELD_COPY, s->share);
    list_each_safe(item, &s->sendings) {
        struct sending *x = container_of(item, struct sending, link);
        catch_up_flush(x);
    }
    return !list_is_empty(&s->sendings);
}

uint64_t snapshots_spool_bytes(const struct snapshots *s)
{
    return s->spool.bytes;
}

void snapshots_set_full(struct snapshots *s, bool is_full)
{
    if (is_full && !s->is_full) {
        end_takings(s);
    }
    s->is_full = is_full;
}

const struct snapshots_stats *snapshots_stats(const struct snapshots *s)
{
    return &s->stats;
}

/* ---- messages -------------------------------------------------------------------------------- */

struct snapshots_group *snapshots_group(struct snapshots *s, uint16_t group)
{
    if (group >= s->group_count || s->groups[group].replica == NULL) {
        return NULL;
    }
    return &s->groups[group];
}

bool snapshots_say(struct snapshots *s, const struct snapshot_message *m)
{
    snapshot_message_encode(m, &s->message);
    struct bytes part = buf_bytes(&s->message);
    bool is_sent = peers_send(s->peers, replica_node(m->route.receiver), PEER_URGENT, &part, 1);
    buf_clear(&s->message, SCRATCH_BYTES_MAX);
    return is_sent;
}

/* Returns the outgoing transfer that the message belongs to, or NULL if it has ended. */
static struct sending *find_sending(struct snapshots *s, const struct snapshot_message *m)
{
    list_each(item, &s->sendings) {
        struct sending *x = container_of(item, struct sending, link);
        if (x->group == m->route.group && x->receiver == m->route.sender &&
            x->session == m->session && x->state != SENDING_OVER) {
            return x;
        }
    }
    return NULL;
}

static enum status dispatch(struct snapshots *s,
                            struct snapshots_group *g,
                            const struct snapshot_message *m,
                            struct bytes bytes)
{
    struct receiving *t = g->receiving;
    if (t != NULL && t->sender == m->route.sender && t->session == m->session) {
        return receiving_receive(t, m, bytes);
    }
    struct sending *x = find_sending(s, m);
    if (x != NULL) {
        sending_receive(x, m);
    } else if (m->type == SNAPSHOT_OFFER) {
        receiving_offered(s, m);
    } else {
        reached("snapshots: message of a session that is over");
    }
    return STATUS_OK;
}

enum status snapshots_received(struct snapshots *s, uint32_t node, struct bytes message)
{
    struct snapshot_message m;
    enum status status = snapshot_message_decode(message, &m);
    if (status != STATUS_OK) {
        return status;
    }
    struct snapshots_group *g = snapshots_group(s, m.route.group);
    bool is_ours = g != NULL && m.route.receiver == replica_id(g->replica) &&
                   replica_node(m.route.sender) == node && m.route.sender != m.route.receiver;
    if (!is_ours || s->is_stopped) {
        return STATUS_OK;
    }
    status = dispatch(s, g, &m, message);
    snapshots_pump(s);
    return status;
}

void snapshots_disconnected(struct snapshots *s, uint32_t node)
{
    list_each_safe(item, &s->sendings) {
        struct sending *x = container_of(item, struct sending, link);
        if (replica_node(x->receiver) == node && x->state < SENDING_STAGED) {
            reached("snapshots: receiver lost");
            sending_end(x, false, 0);
        }
    }
    list_each_safe(item, &s->takings) {
        struct receiving *t = container_of(item, struct receiving, link);
        if (replica_node(t->sender) == node && t->state < RECEIVING_STAGED) {
            reached("snapshots: sender lost");
            receiving_end(t, false);
        }
    }
}

/* ---- sending --------------------------------------------------------------------------------- */

/* Counts the outgoing transfers that are not staged yet or are still reading. */
static unsigned count_sendings(const struct snapshots *s)
{
    unsigned count = 0;
    list_each(item, &s->sendings) {
        const struct sending *x = container_of(item, struct sending, link);
        count += x->state < SENDING_STAGED || x->is_reading ? 1 : 0;
    }
    return count;
}

void snapshots_offer(struct snapshots *s, uint16_t group, uint64_t receiver)
{
    struct snapshots_group *g = snapshots_group(s, group);
    ensure(g != NULL);
    if (s->is_stopped || !peers_is_connected(s->peers, replica_node(receiver))) {
        return;
    }
    list_each(item, &s->sendings) {
        struct sending *x = container_of(item, struct sending, link);
        if (x->group == group && x->receiver == receiver) {
            if (x->state == SENDING_STAGED) {
                sending_ask(x);
            }
            return;
        }
    }
    /* Copies over a slow link take hours, and must leave a place for the repair of a voter. */
    unsigned reserved = snapshots_is_non_voting(s, receiver) ? 1 : 0;
    if (count_sendings(s) + reserved >= SNAPSHOTS_SENT_MAX) {
        reached("snapshots: no more are sent at once");
        return;
    }
    sending_start(s, group, g->replica, receiver);
    snapshots_watch(s);
}

bool snapshots_find_entry(const struct snapshots *s,
                          uint16_t group,
                          uint64_t index,
                          struct engine_entry *out_entry)
{
    list_each(item, &s->sendings) {
        const struct sending *x = container_of(item, struct sending, link);
        if (x->group == group && snapshot_backlog_find(&x->backlog, index, out_entry)) {
            return true;
        }
    }
    return false;
}

/* ---- syncs ----------------------------------------------------------------------------------- */

void snapshots_write_back_starts(struct snapshots *s, bool is_sync)
{
    if (!is_sync) {
        return;
    }
    s->is_settling = true;
    list_each(item, &s->takings) {
        struct receiving *t = container_of(item, struct receiving, link);
        t->is_sync_started = t->state == RECEIVING_SYNCS;
    }
}

void snapshots_synced(struct snapshots *s)
{
    s->is_settled = s->is_settling;
    list_each(item, &s->takings) {
        struct receiving *t = container_of(item, struct receiving, link);
        if (t->state == RECEIVING_SYNCS && t->is_sync_started) {
            receiving_synced(t);
        }
    }
}

/* ---- staged states --------------------------------------------------------------------------- */

bool snapshots_is_staged(const struct snapshots *s,
                         uint16_t group,
                         uint64_t index,
                         uint64_t term,
                         uint32_t *out_generation)
{
    const struct receiving *t = group < s->group_count ? s->groups[group].receiving : NULL;
    if (t == NULL || t->state != RECEIVING_STAGED || t->base.index != index ||
        t->base.term != term) {
        return false;
    }
    *out_generation = t->generation;
    return true;
}

const struct omap *snapshots_take(struct snapshots *s, uint16_t group, uint32_t generation)
{
    struct snapshots_group *g = snapshots_group(s, group);
    ensure(g != NULL);
    struct receiving *t = g->receiving;
    if (t == NULL || t->state != RECEIVING_STAGED || t->generation != generation) {
        return NULL;
    }
    omap_deinit(&s->taken);
    s->taken = t->head;
    omap_init(&t->head);
    receiving_forget(t);
    snapshots_watch(s); /* The next tick frees the rows. */
    return &s->taken;
}
