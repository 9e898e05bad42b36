#include "sim/clients/blocking/fairness.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/level.h"
#include "command/types/awaited.h"
#include "messaging/wait/waits.h"
#include "sim/checkers/excuses.h"

#define PURPOSE_LINEUPS 931u
#define TICK_US (5 * MS_US)
#define KILL_TICK_US 300u
#define PLACE_PATIENCE_US (3 * SECOND_US) /* for a ticket, or for all to be in the queue */
#define STEP_PATIENCE_US (8 * SECOND_US)
#define WAITERS_MIN 4u
#define VANISH_PER_MILLE 150
#define EXODUS_PER_MILLE 100
#define THIEF_PER_MILLE 400
#define KILL_ROUND_PER_MILLE 500 /* The leader dies amid a push. */
#define KILL_EARLY_PER_MILLE 150 /* It dies before the first one. */

static void fire_tick(void *owner, void *item, uint64_t tag);

static void tick_after(struct lineups *l, uint64_t us)
{
    world_schedule(l->world, us, fire_tick, l, NULL, ++l->life);
}

static void enter(struct lineups *l, enum lineups_phase phase, uint64_t after_us)
{
    l->phase = phase;
    l->phase_us = l->world->now_us + after_us;
    tick_after(l, after_us);
}

/* Every third round has a sorted set. The key one stride higher stays empty. */
uint32_t lineups_next_key(uint32_t key)
{
    return key + 2 * KEY_STRIDE + 1;
}

/* ---- what the nodes know --------------------------------------------------------------------- */

static uint32_t group_of(const struct lineups *l, uint32_t key)
{
    return key_group(key, &l->fault_free->watch->slots);
}

static bool is_running(const struct sim_env *e)
{
    return sim_env_is_running(e) && e->number > 0;
}

static struct lineup_leader find_leader(const struct lineups *l)
{
    struct lineup_leader found = {.node = WATCH_NOBODY};
    uint32_t number = group_of(l, l->key);
    uint64_t led_term_least = UINT64_MAX;
    for (unsigned i = 0; i < l->network->machine_count; i++) {
        const struct sim_env *e = l->network->machines[i];
        struct node_group group = {0};
        if (is_running(e) && number < node_group_count(e->node)) {
            node_group(e->node, number, &group);
        }
        if (group.term > found.term) {
            found.node = WATCH_NOBODY;
            found.term = group.term;
        }
        if (group.is_leader) {
            if (group.term == found.term) {
                found.node = i;
            }
            led_term_least = MIN(led_term_least, group.term);
        } else if (group.last_index > found.last_index) {
            found.last_index = group.last_index;
        }
    }
    found.has_rival = led_term_least < found.term;
    return found;
}

/* Counts the gateway's waiters in a leader's queue, or for WATCH_NOBODY those with a ticket. */
static uint32_t count_known(const struct lineups *l, unsigned gateway, unsigned leader)
{
    const struct sim_env *e = l->network->machines[leader != WATCH_NOBODY ? leader : gateway];
    char text[QUEUE_OP_NAME_BYTES];
    struct awaited_key awaited = {
        .type = key_is_sorted_set(l->key) ? OBJECT_TYPE_ZSET : OBJECT_TYPE_LIST,
        .key = queue_op_key_name(l->key, text),
    };
    uint32_t number = l->network->machines[gateway]->number;
    if (!is_running(e) || number == 0) {
        return 0;
    }
    struct buf name;
    buf_init(&name, WAIT_NAME_BYTES_MAX);
    awaited_key_append(&name, &awaited);
    const struct waits *waits = node_waits(e->node);
    uint32_t count = leader != WATCH_NOBODY ? waits_count_queued(waits, buf_bytes(&name), number)
                                            : waits_count_tickets(waits, buf_bytes(&name));
    buf_deinit(&name);
    return count;
}

static uint32_t count_waiting(const struct lineups *l, unsigned gateway)
{
    uint32_t count = 0;
    for (unsigned i = 0; i < l->joined; i++) {
        count += l->waiters[i].is_busy && l->waiters[i].node == gateway ? 1 : 0;
    }
    return count;
}

static bool are_all_known(const struct lineups *l, unsigned leader)
{
    for (unsigned i = 0; i < l->network->machine_count; i++) {
        if (count_known(l, i, leader) != count_waiting(l, i)) {
            return false;
        }
    }
    return true;
}

/* Returns whether the gateways have seen all waiters go that have gone without a reply. */
static bool are_gone_noticed(const struct lineups *l)
{
    for (unsigned i = 0; i < l->joined; i++) {
        const struct queue_op *c = &l->waiters[i].call;
        if (c->fate == FATE_UNKNOWN && !c->is_answered && sim_conn_over_us(c->conn) == UINT64_MAX) {
            return false;
        }
    }
    return true;
}

/* Returns the first waiter from this place on that still waits, or NULL. */
static struct caller *first_from(struct lineups *l, struct caller *from)
{
    while (from < l->waiters + l->joined && !from->is_busy) {
        from++;
    }
    return from < l->waiters + l->joined ? from : NULL;
}

/* ---- judging --------------------------------------------------------------------------------- */

/* Returns for how long a promise certainly lasts. A new route may have changed that meanwhile. */
static uint64_t unlapsed_us(const struct lineups *l, unsigned leader)
{
    uint32_t trips = l->world->fault_count[SIM_FAULT_REROUTE] == 0 ? WAIT_PROMISE_TRIPS : 0;
    return env_patience_ms(&l->network->machines[leader]->env, WAIT_PROMISE_MS, trips) * MS_US * 9 /
           10;
}

/* Returns EXCUSE_COUNT if the leader has kept all waiters, and all promises, in this step. */
static enum excuse excuse_of_step(const struct lineups *l)
{
    const struct lineup_step *s = &l->step;
    struct lineup_leader leader = find_leader(l);
    if (s->awaits_heir || leader.node != s->leader.node || leader.term != s->leader.term ||
        leader.node == WATCH_NOBODY) {
        return EXCUSE_WAITER_REGISTERS_LATE;
    }
    if (l->world->now_us - s->led_us > unlapsed_us(l, leader.node)) {
        return EXCUSE_WAITER_PASSED_OVER;
    }
    for (unsigned i = 0; i < l->network->machine_count; i++) {
        if (i != s->victim && l->network->relinked_us[leader.node][i] >= s->pushed_us) {
            return EXCUSE_WAITER_PASSED_OVER;
        }
    }
    /* A new leader waits only briefly for the nodes to register, and only for linked ones. */
    bool have_all_registered =
        s->victim == WATCH_NOBODY ||
        (leader.node != s->victim && faults_count(l->world) == s->faults &&
         l->network->late_until_us < s->pushed_us && fault_free_without(l->fault_free, s->victim));
    return have_all_registered ? EXCUSE_COUNT : EXCUSE_WAITER_REGISTERS_LATE;
}

/* Only the first excuse of a round is counted, as it covers all the rest. */
static void excuse_round_if(struct lineups *l, enum excuse excuse, bool applies)
{
    l->is_excused = l->is_excused || (applies && excuse_if(excuse, true));
}

static void note_taken(struct lineups *l)
{
    enum excuse excuse = excuse_of_step(l);
    excuse_round_if(l, excuse, excuse != EXCUSE_COUNT);
    l->step.is_taken = true;
}

/* Its reply can precede its effect, so the leader may promise the same element to the next ones. */
static bool is_transaction(const struct lineups *l, const struct queue_op *c)
{
    uint32_t other = queue_op_is_move(c) ? KEY_MOVED : c->keys[c->key_count - 1];
    return group_of(l, other) != group_of(l, c->keys[0]);
}

static void judge_served(struct lineups *l, struct caller *served)
{
    struct caller *first = first_from(l, l->waiters);
    /* A stopping node ends its waits before their clients see the connections close (NODE-20). */
    while (first != NULL && l->network->machines[first->node]->is_stopping) {
        first = first_from(l, first + 1);
    }
    note_taken(l);
    if (!l->is_excused && first != NULL && first < served) {
        world_fail(l->world,
                   "call %" PRIu32 " is served before call %" PRIu32 ", which has waited longer",
                   served->call.number,
                   first->call.number);
    } else if (!l->is_excused && first != NULL) {
        tally_add(&l->ordered, l->world, 1);
        if (l->step.victim != WATCH_NOBODY) {
            reached("sim: the order of waiters is judged amid a leader's death");
        }
    }
    excuse_round_if(l, EXCUSE_WAITER_OF_TWO_GROUPS, is_transaction(l, &served->call));
}

/* Before the first push, no pop can be under way for a waiter. */
static void note_lost(struct lineups *l)
{
    l->is_broken = l->is_broken || l->has_pushed;
    excuse_round_if(l, EXCUSE_LOST_POP, l->has_pushed);
}

/* A client whose node has lost power would learn of it only after seconds. */
static void drop_if_orphaned(struct lineups *l, struct caller *c)
{
    if (c->is_busy && c->call.conn != NULL && sim_conn_is_noticed(c->call.conn)) {
        caller_vanish(c, false);
        note_lost(l);
    }
}

static void drop_orphaned(struct lineups *l)
{
    for (unsigned i = 0; i < l->joined; i++) {
        drop_if_orphaned(l, &l->waiters[i]);
    }
    drop_if_orphaned(l, &l->pusher);
    drop_if_orphaned(l, &l->thief);
}

static void on_waiter_done(struct caller *c)
{
    struct lineups *l = c->owner;
    drop_orphaned(l);
    if (c->call.given > 0) {
        judge_served(l, c);
    } else {
        note_lost(l);
    }
}

static void on_pusher_done(struct caller *c)
{
    if (c->call.fate != FATE_TOLD) {
        note_lost(c->owner);
    }
}

static void on_thief_done(struct caller *c)
{
    struct lineups *l = c->owner;
    l->step.awaits_thief = false;
    if (c->call.given > 0) {
        reached("sim: a plain pop is faster than the first waiter");
        note_taken(l);
    } else if (c->call.fate == FATE_UNKNOWN) {
        note_lost(l);
    }
}

/* ---- rounds ---------------------------------------------------------------------------------- */

static uint64_t dwell_us(struct lineups *l, unsigned per_mille)
{
    return prng_chance(&l->prng, per_mille) ? prng_below(&l->prng, l->options.dwell_us_max) : 0;
}

/* Picks a running node if there is one, and avoids a leader that is to die. */
static unsigned pick_node(struct lineups *l)
{
    unsigned count = l->network->machine_count;
    unsigned avoided = l->will_kill ? find_leader(l).node : WATCH_NOBODY;
    unsigned node = (unsigned)prng_below(&l->prng, count);
    for (unsigned i = 0; i < count && (node == avoided || !l->network->machines[node]->is_up);
         i++) {
        node = (node + 1) % count;
    }
    return node;
}

static void end_round(struct lineups *l)
{
    for (unsigned i = 0; i < l->joined; i++) {
        caller_vanish(&l->waiters[i], false);
    }
    caller_vanish(&l->pusher, false);
    caller_vanish(&l->thief, false);
    enter(l, LINEUPS_RESTING, dwell_us(l, 500));
}

static void begin_round(struct lineups *l)
{
    if (!sim_env_has_level(l->network->machines[pick_node(l)], LEVEL_WAITS)) {
        tick_after(l, l->options.dwell_us_max);
        return;
    }
    l->key = l->key == 0 ? LINEUP_KEY_FIRST : lineups_next_key(l->key);
    l->joined = 0;
    l->wanted = (unsigned)prng_between(&l->prng, WAITERS_MIN, LINEUP_WAITERS_MAX);
    l->will_kill = l->options.may_kill && prng_chance(&l->prng, KILL_ROUND_PER_MILLE) &&
                   fault_free_without(l->fault_free, WATCH_NOBODY);
    l->has_pushed = l->is_excused = l->is_broken = false;
    enter(l, LINEUPS_JOINING, 0);
}

static void add_waiter(struct lineups *l)
{
    struct queue_op call = queue_op_pick_blocking(&l->prng, l->key);
    if (!queue_op_is_move(&call) && prng_chance(&l->prng, 100)) {
        call.keys[0] += KEY_STRIDE;
        call.keys[call.key_count++] = l->key;
    }
    /* A leader that has been replaced gives out tickets that precede those of its successor. */
    excuse_round_if(l, EXCUSE_WAITER_AT_OLD_LEADER, l->joined > 0 && find_leader(l).has_rival);
    caller_ask(&l->waiters[l->joined++], pick_node(l), &call);
}

static void kill_leader(struct lineups *l, unsigned node)
{
    world_fault(l->world, SIM_FAULT_KILL_LEADER);
    sim_env_crash(l->network->machines[node], SIM_CRASH_KILL);
}

static void join(struct lineups *l)
{
    bool is_placed = are_gone_noticed(l) && are_all_known(l, WATCH_NOBODY);
    if (!is_placed && l->world->now_us < l->phase_us + world_paced(l->world, PLACE_PATIENCE_US)) {
        tick_after(l, TICK_US);
        return;
    }
    excuse_round_if(l, EXCUSE_WAITER_PASSED_OVER, !is_placed);
    if (l->joined < l->wanted && is_placed) {
        add_waiter(l);
        enter(l, LINEUPS_JOINING, TICK_US + dwell_us(l, 50));
        return;
    }
    bool do_all_vanish = prng_chance(&l->prng, EXODUS_PER_MILLE);
    for (unsigned i = 0; i < l->joined; i++) {
        if (do_all_vanish || prng_chance(&l->prng, VANISH_PER_MILLE)) {
            caller_vanish(&l->waiters[i], prng_chance(&l->prng, 500));
        }
    }
    unsigned leader = find_leader(l).node;
    if (l->options.may_kill && !l->will_kill && leader != WATCH_NOBODY &&
        prng_chance(&l->prng, KILL_EARLY_PER_MILLE)) {
        kill_leader(l, leader);
    }
    enter(l, LINEUPS_STANDING, dwell_us(l, 500));
}

/* ---- steps ----------------------------------------------------------------------------------- */

static void fire_thief(void *owner, void *item, uint64_t tag)
{
    struct lineups *l = owner;
    struct queue_op call = {.verb = VERB_POP, .keys = {l->key}, .key_count = 1, .count = 1};
    (void)item;
    if (l->phase == LINEUPS_SERVING && l->step.pushed_us == tag) {
        caller_ask(&l->thief, l->pusher.node, &call);
    }
}

/*
 * The leader dies soon after a follower has got the push. If it has sent no notice yet, its
 * successor finds the element while the nodes register there.
 */
static void fire_kill(void *owner, void *item, uint64_t tag)
{
    struct lineups *l = owner;
    struct lineup_step *s = &l->step;
    (void)item;
    if (l->phase != LINEUPS_SERVING || s->pushed_us != tag || s->is_taken || !l->options.may_kill ||
        excuse_of_step(l) != EXCUSE_COUNT || !fault_free_without(l->fault_free, WATCH_NOBODY)) {
        return;
    }
    if (find_leader(l).last_index == s->leader.last_index || prng_chance(&l->prng, 500)) {
        world_schedule(l->world, KILL_TICK_US, fire_kill, l, NULL, tag);
        return;
    }
    l->will_kill = false;
    s->victim = s->leader.node;
    s->awaits_heir = true;
    kill_leader(l, s->victim);
    s->faults = faults_count(l->world);
}

static void push(struct lineups *l, struct lineup_leader leader)
{
    uint64_t now_us = l->world->now_us;
    uint64_t trip_us = 2 * l->network->options.latency_us_max;
    struct queue_op call = {.verb = VERB_PUSH, .keys = {l->key}, .key_count = 1, .count = 1};
    call.is_script = prng_chance(&l->prng, 200);
    l->has_pushed = true;
    l->step = (struct lineup_step){now_us, leader, now_us, .victim = WATCH_NOBODY};
    caller_ask(&l->pusher, pick_node(l), &call);
    if (l->will_kill) {
        world_schedule(l->world, KILL_TICK_US, fire_kill, l, NULL, now_us);
    } else if (prng_chance(&l->prng, THIEF_PER_MILLE)) {
        l->step.awaits_thief = true;
        world_schedule(l->world, prng_below(&l->prng, trip_us), fire_thief, l, NULL, now_us);
    }
    enter(l, LINEUPS_SERVING, TICK_US);
}

/* If all have vanished, one element is pushed nevertheless, which the last read has to find. */
static void stand(struct lineups *l)
{
    struct lineup_leader leader = find_leader(l);
    bool is_empty = first_from(l, l->waiters) == NULL;
    bool is_ready = leader.node != WATCH_NOBODY && are_all_known(l, leader.node);
    bool is_late = l->world->now_us > l->phase_us + world_paced(l->world, PLACE_PATIENCE_US);
    if ((is_empty && l->has_pushed) || (is_late && !are_gone_noticed(l))) {
        end_round(l);
    } else if (are_gone_noticed(l) && (is_ready || is_late || is_empty || l->is_excused)) {
        excuse_round_if(l, EXCUSE_WAITER_PASSED_OVER, !is_ready);
        push(l, leader);
        l->step.is_taken = is_empty;
    } else {
        tick_after(l, TICK_US);
    }
}

static void look_for_heir(struct lineups *l)
{
    struct lineup_step *s = &l->step;
    struct lineup_leader leader = find_leader(l);
    if (leader.node != WATCH_NOBODY) {
        s->awaits_heir = false;
        s->leader = leader;
        s->led_us = l->world->now_us - TICK_US;
    }
}

/* Nothing is pushed after an element that is overdue, as that would make up for a lost notice. */
static void serve(struct lineups *l)
{
    if (l->step.awaits_heir) {
        look_for_heir(l);
    }
    /* The push and the waiter's pop are two commands, and each may wait behind locks. */
    l->step.pending_us = l->pusher.is_busy ? l->world->now_us : l->step.pending_us;
    uint64_t owed_us = MAX(l->step.pushed_us, l->step.pending_us);
    if (l->step.is_taken && !l->step.awaits_thief && !l->pusher.is_busy) {
        enter(l, LINEUPS_STANDING, dwell_us(l, 50));
    } else if (fault_free_for(l->fault_free, owed_us, PROMPT_US) != UINT64_MAX) {
        world_fail(l->world,
                   "element %" PRIu32 " is not given to any waiter that is still there",
                   l->pusher.call.first_element);
    } else if (!l->is_draining &&
               l->world->now_us > l->phase_us + world_paced(l->world, STEP_PATIENCE_US)) {
        end_round(l);
    } else {
        tick_after(l, TICK_US);
    }
}

static void fire_tick(void *owner, void *item, uint64_t tag)
{
    struct lineups *l = owner;
    (void)item;
    if (tag != l->life || (l->is_draining && l->phase == LINEUPS_RESTING)) {
        return;
    }
    drop_orphaned(l);
    if (l->phase == LINEUPS_RESTING) {
        begin_round(l);
    } else if (l->is_broken || (l->is_draining && l->phase != LINEUPS_SERVING)) {
        end_round(l);
    } else if (l->phase == LINEUPS_JOINING) {
        join(l);
    } else if (l->phase == LINEUPS_STANDING) {
        stand(l);
    } else {
        serve(l);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void lineups_init(struct lineups *l,
                  struct workload *workload,
                  struct handouts *handouts,
                  const struct fault_free *fault_free,
                  const struct lineups_options *options)
{
    *l = (struct lineups){
        .world = workload->world,
        .network = workload->network,
        .fault_free = fault_free,
        .options = *options,
    };
    l->prng = world_prng(l->world, PURPOSE_LINEUPS);
    for (unsigned i = 0; i < LINEUP_WAITERS_MAX; i++) {
        caller_init(&l->waiters[i], workload, handouts, on_waiter_done, l);
    }
    caller_init(&l->pusher, workload, handouts, on_pusher_done, l);
    caller_init(&l->thief, workload, handouts, on_thief_done, l);
}

void lineups_deinit(struct lineups *l)
{
    for (unsigned i = 0; i < LINEUP_WAITERS_MAX; i++) {
        caller_deinit(&l->waiters[i]);
    }
    caller_deinit(&l->pusher);
    caller_deinit(&l->thief);
}

void lineups_start(struct lineups *l)
{
    tick_after(l, l->options.dwell_us_max);
}

void lineups_drain(struct lineups *l)
{
    l->is_draining = true;
}
