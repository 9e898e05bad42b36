#include "sim/clients/txn/transactions.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "sim/clients/txn/pipelines.h"
#include "sim/clients/txn/scripts.h"

#define RECONNECT_US_MAX (100 * MS_US)
#define INPUT_BYTES_MAX (16u * MIB)
#define AUDIT_PER_MILLE 80
#define PURPOSE_TXN_CLIENTS 3000000u

static void txn_client_act(struct txn_client *c);

/* ---- the mix of deals ------------------------------------------------------------------------ */

enum deal_kind txn_client_pick_kind(struct prng *p)
{
    static const unsigned per_cent[DEAL_KIND_COUNT] = {
        [DEAL_SINGLE] = 14,
        [DEAL_MGET] = 8,
        [DEAL_MULTI] = 17,
        [DEAL_READS] = 8,
        [DEAL_WATCH] = 12,
        [DEAL_STRICT] = 4,
        [DEAL_FAULTY] = 2,
        [DEAL_DISCARD] = 1,
        [DEAL_TOUCH] = 2,
        [DEAL_EXPIRE] = 1,
        [DEAL_TRANSFER] = 6,
        [DEAL_COUNT] = 6,
        [DEAL_SUM] = 5,
        [DEAL_FIND] = 4,
        [DEAL_TRIO_WRITE] = 4,
        [DEAL_TRIO_READ] = 3,
        [DEAL_SHELF] = 3,
    };
    unsigned at = (unsigned)prng_below(p, 100);
    unsigned kind = 0;
    while (at >= per_cent[kind]) {
        at -= per_cent[kind];
        kind++;
    }
    return (enum deal_kind)kind;
}

/* ---- lists ----------------------------------------------------------------------------------- */

static void take_new_lists(struct deals *d)
{
    for (unsigned i = 0; i < d->options.lists; i++) {
        d->lists[i] = append_add_key(&d->history);
    }
}

/* Once every node has reached the level, none may ever refuse a list again. */
static void consider_real_lists(struct deals *d)
{
    bool is_due =
        d->options.has_real_lists && d->real_first == UINT32_MAX && !d->workload->is_draining;
    unsigned level = d->options.has_sets ? LEVEL_SETS : LEVEL_PAGES;
    if (is_due && sim_cluster_has_level(d->network, level)) {
        d->real_first = d->history.key_count;
        take_new_lists(d);
    }
}

enum shape txn_client_shape(const struct txn_client *c, uint32_t list)
{
    static const enum shape turns[] = {SHAPE_LIST, SHAPE_SET, SHAPE_SORTED_SET};
    if (list < c->deals->real_first) {
        return SHAPE_STRING;
    }
    return c->deals->options.has_sets ? turns[list % COUNT_OF(turns)] : SHAPE_LIST;
}

uint32_t txn_client_list_at(struct txn_client *c, unsigned i)
{
    /*
     * A list this long is replaced by a new one. Real lists and sets have pages from about 13
     * elements on, and sorted sets from half as many.
     */
    static const uint32_t tags_max[] = {
        [SHAPE_STRING] = 120,
        [SHAPE_LIST] = 36,
        [SHAPE_SET] = 24,
        [SHAPE_SORTED_SET] = 16,
    };
    struct deals *d = c->deals;
    uint32_t *list = &d->lists[i];
    if (d->history.keys[*list].count >= tags_max[txn_client_shape(c, *list)]) {
        *list = append_add_key(&d->history);
    }
    return *list;
}

uint32_t txn_client_pick_list(struct txn_client *c)
{
    return txn_client_list_at(c, (unsigned)prng_below(&c->prng, c->deals->options.lists));
}

unsigned txn_client_pick_lists(struct txn_client *c, uint32_t *out_lists, unsigned most)
{
    unsigned count = (unsigned)prng_between(&c->prng, 1, most);
    unsigned picked = 0;
    for (unsigned i = 0; i < count; i++) {
        uint32_t list = txn_client_pick_list(c);
        bool is_new = true;
        for (unsigned k = 0; k < picked; k++) {
            is_new = is_new && out_lists[k] != list;
        }
        if (is_new) {
            out_lists[picked++] = list;
        }
    }
    return picked;
}

/* ---- one client ------------------------------------------------------------------------------ */

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct txn_client *c = owner;
    (void)item;
    if (tag == c->life && c->is_active) {
        txn_client_act(c);
    }
}

void txn_client_act_later(struct txn_client *c, uint64_t us)
{
    world_schedule(c->deals->world, us, fire_act, c, NULL, c->life);
}

static size_t awaited(const struct txn_client *c)
{
    return c->direct.count - c->direct.first;
}

static void txn_client_close(struct txn_client *c)
{
    if (c->conn != NULL) {
        sim_conn_hangup(c->conn);
        c->conn = NULL;
    }
    c->life++;
    c->is_active = false;
    world_trace(c->deals->world, "txn client %u is finished", c->index);
}

/* On a lost connection, unanswered commands keep an unknown outcome and all watches end. */
static void txn_client_lost(struct txn_client *c)
{
    c->conn = NULL;
    c->life++;
    c->batch++;
    c->deals->workload->unknown += awaited(c);
    c->direct = (struct items){0};
    c->round = 0;
    buf_clear(&c->input, 0);
    txn_client_act_later(c, prng_between(&c->prng, 1, RECONNECT_US_MAX));
}

static void fire_timeout(void *owner, void *item, uint64_t tag)
{
    struct txn_client *c = owner;
    (void)item;
    bool is_patient = c->is_final || c->deals->workload->options.timeout_us == 0;
    if (tag == c->batch && c->conn != NULL && awaited(c) > 0 && !is_patient) {
        world_trace(c->deals->world, "txn client %u hangs up after a timeout", c->index);
        sim_conn_hangup(c->conn);
        txn_client_lost(c);
    }
}

/* Advances the final reader past the keys it has just read, unless it got an error. */
static void final_goes_on(struct txn_client *c)
{
    uint32_t keys = c->deals->history.key_count;
    uint32_t count = c->direct.items[0].kind == ITEM_MGET ? c->direct.items[0].count : 1;
    c->final_next += c->has_trouble ? 0 : count;
    ensure(c->final_next <= keys + 1);
}

static void on_read(void *owner, struct bytes bytes)
{
    struct txn_client *c = owner;
    buf_append_bytes(&c->input, bytes);
    size_t before = awaited(c);
    deal_take_replies(c);
    if (before == 0 || awaited(c) > 0 || c->deals->world->is_failed) {
        return;
    }
    c->batch++;
    c->round++;
    if (c->is_final) {
        final_goes_on(c);
    }
    if (c->deals->workload->is_draining && !c->is_final) {
        txn_client_close(c);
    } else {
        txn_client_act_later(c, c->is_final ? 1 : deal_pause_us(c));
    }
}

static void on_connected(void *owner)
{
    struct txn_client *c = owner;
    c->is_connected = true;
    txn_client_act(c);
}

static void on_ended(void *owner)
{
    struct txn_client *c = owner;
    world_trace(c->deals->world,
                "txn client %u lost its connection with %zu unanswered",
                c->index,
                awaited(c));
    txn_client_lost(c);
}

static const struct sim_client_events txn_client_events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
};

static void txn_client_connect(struct txn_client *c)
{
    struct sim_network *n = c->deals->network;
    bool is_fixed = c->is_final || c->is_auditor || c->deals->workload->options.is_pinned;
    if (!is_fixed || sim_env_is_away(n->machines[c->node])) {
        c->node = (unsigned)prng_below(&c->prng, n->machine_count);
    }
    c->is_connected = false;
    c->round = 0;
    unsigned host = sim_host_of_client(c->deals->workload->client_count + c->index);
    const char *address = n->machines[c->node]->addresses[SIM_PORT_CLIENT];
    c->conn = sim_connect(n, host, address, &txn_client_events, c);
}

static void txn_client_send(struct txn_client *c, const struct buf *out)
{
    struct deals *d = c->deals;
    uint64_t timeout_us = d->workload->options.timeout_us;
    c->batch++;
    c->sent_us = d->world->now_us;
    c->sent_boot = d->network->machines[c->node]->boot;
    sim_conn_send(c->conn, buf_bytes(out));
    if (timeout_us > 0) {
        world_schedule(d->world, timeout_us, fire_timeout, c, NULL, c->batch);
    }
    if (c->group_count > 1 && d->sent != NULL) {
        d->sent(d->owner, c->node, c->groups, c->group_count);
    }
}

/* Returns the term in which the machine believes that it leads the audited group, or 0. */
static uint64_t term_led(const struct sim_env *e)
{
    struct node_group group = {0};
    if (e->is_up && !e->env.is_halted && TXN_CLIENT_AUDITED_GROUP < node_group_count(e->node)) {
        node_group(e->node, TXN_CLIENT_AUDITED_GROUP, &group);
    }
    return group.is_here && group.is_leader ? group.term : 0;
}

/*
 * Keeps the auditor with the oldest leader, and returns whether that has been replaced. Other
 * clients hardly ever read from such a node, because their first write there keeps them waiting.
 */
static bool aim_auditor(struct txn_client *c)
{
    const struct sim_network *n = c->deals->network;
    uint64_t oldest = UINT64_MAX;
    unsigned node = c->node;
    unsigned leaders = 0;
    for (unsigned i = 0; i < n->machine_count; i++) {
        uint64_t term = term_led(n->machines[i]);
        leaders += term > 0 ? 1 : 0;
        if (term > 0 && term < oldest) {
            oldest = term;
            node = i;
        }
    }
    if (node != c->node && c->conn != NULL) {
        sim_conn_hangup(c->conn);
        c->conn = NULL;
    }
    c->node = node;
    return leaders > 1;
}

static void txn_client_act(struct txn_client *c)
{
    struct deals *d = c->deals;
    if (d->workload->is_draining && !c->is_final && awaited(c) == 0) {
        txn_client_close(c);
        return;
    }
    bool is_early = c->is_auditor && awaited(c) == 0 && !aim_auditor(c);
    if (c->conn == NULL) {
        txn_client_connect(c);
    }
    if (!c->is_connected || d->world->is_failed || awaited(c) > 0) {
        return; /* on_connected or on_read continues */
    }
    /* A read from a paused node is stale only if it is sent after the new leader's first writes. */
    if (c->is_auditor && (is_early || !deal_script_chance(c, AUDIT_PER_MILLE))) {
        txn_client_act_later(c, TXN_CLIENT_AUDIT_US);
        return;
    }
    struct buf out;
    buf_init(&out, INPUT_BYTES_MAX);
    c->direct = (struct items){0};
    consider_real_lists(d);
    if (c->is_auditor) {
        deal_ask_audit(c, &out);
    } else {
        deal_ask(c, &out);
    }
    if (out.size > 0) {
        txn_client_send(c, &out);
    } else {
        txn_client_close(c);
    }
    buf_deinit(&out);
}

/* ---- all clients ----------------------------------------------------------------------------- */

void deals_init(struct deals *d, struct workload *workload, const struct deals_options *options)
{
    *d = (struct deals){
        .world = workload->world,
        .network = workload->network,
        .workload = workload,
        .options = *options,
        .token_since_us = UINT64_MAX,
        .real_first = UINT32_MAX,
        .value_next = 1,
    };
    append_init(&d->history);
    if (options->clients == 0) {
        return;
    }
    ensure(options->clients <= DEALS_CLIENTS_MAX && options->lists <= DEALS_LISTS_MAX);
    take_new_lists(d);
    deal_pipelines_init(d);
    d->txn_client_count = options->clients + 1;
    ensure(workload->client_count + d->txn_client_count <= SIM_CLIENTS_MAX);
    d->txn_clients = mem_alloc_zero(d->txn_client_count * sizeof d->txn_clients[0]);
    for (unsigned i = 0; i < d->txn_client_count; i++) {
        struct txn_client *c = &d->txn_clients[i];
        c->deals = d;
        c->index = i;
        c->is_final = i + 1 == d->txn_client_count;
        c->is_auditor = options->has_auditor && i + 1 == options->clients;
        c->node = i % d->network->machine_count;
        c->prng = world_prng(d->world, PURPOSE_TXN_CLIENTS + (uint64_t)i);
        buf_init(&c->input, INPUT_BYTES_MAX);
    }
}

void deals_deinit(struct deals *d)
{
    for (unsigned i = 0; i < d->txn_client_count; i++) {
        buf_deinit(&d->txn_clients[i].input);
    }
    mem_free(d->txn_clients);
    deal_pipelines_deinit(d);
    append_deinit(&d->history);
    chains_deinit(&d->chains);
    *d = (struct deals){0};
}

void deals_start(struct deals *d)
{
    for (unsigned i = 0; i + 1 < d->txn_client_count; i++) {
        struct txn_client *c = &d->txn_clients[i];
        c->is_active = true;
        txn_client_act_later(c, prng_between(&c->prng, 1, d->options.think_us_max));
    }
    deal_pipelines_start(d);
}

bool deals_is_idle(const struct deals *d)
{
    for (unsigned i = 0; i < d->txn_client_count; i++) {
        if (d->txn_clients[i].is_active) {
            return false;
        }
    }
    return deal_pipelines_are_idle(d);
}

uint64_t deals_waits_since(const struct deals *d)
{
    uint64_t since_us = UINT64_MAX;
    for (unsigned i = 0; i < d->txn_client_count; i++) {
        const struct txn_client *c = &d->txn_clients[i];
        bool is_heard = c->conn != NULL && c->sent_boot == d->network->machines[c->node]->boot;
        if (is_heard && awaited(c) > 0 && c->sent_us < since_us) {
            since_us = c->sent_us;
        }
    }
    return since_us;
}

/* One replica at the level is enough: any leader then has that entry, and its reads see it. */
static bool has_deletions(const struct deals *d, uint32_t g)
{
    for (unsigned i = 0; i < d->network->machine_count; i++) {
        const struct sim_env *e = d->network->machines[i];
        struct node_group group = {0};
        if (e->is_up && !e->env.is_halted && g < node_group_count(e->node)) {
            node_group(e->node, g, &group);
        }
        if (group.is_here && group.level >= LEVEL_DELETIONS) {
            return true;
        }
    }
    return false;
}

bool deals_know_deletions(const struct deals *d)
{
    for (uint32_t g = 1; g <= d->options.groups; g++) {
        if (!has_deletions(d, g)) {
            return false;
        }
    }
    return d->options.groups > 0;
}

void deals_read_all(struct deals *d, unsigned node)
{
    if (d->txn_client_count == 0) {
        return;
    }
    struct txn_client *reader = &d->txn_clients[d->txn_client_count - 1];
    ensure(!reader->is_active);
    reader->is_active = true;
    reader->node = node;
    reader->final_next = 0;
    txn_client_act(reader);
}

void deals_check(struct deals *d, struct buf *out_report)
{
    if (!append_check(&d->history, out_report)) {
        world_fail(d->world, "transactions: %s", d->history.failure);
        return;
    }
    const struct chain_link *wrong = chains_check(&d->chains, &d->history);
    if (wrong != NULL) {
        const struct append_step *step = &d->history.steps[wrong->step];
        world_fail(d->world,
                   "scripts: at length %" PRId64 " of list %" PRIu32
                   ", its %s is not what the last writer has replied",
                   step->length,
                   step->key,
                   wrong->kind == CHAIN_NOTE ? "note" : "balance");
    }
}
