/*
 * The usual checkers allow no loss. So the plan `recovery` has its own clients, which write each
 * key once, and compares what is there in the end with what the recovery has announced.
 */
#include <stdio.h>

#include "sim/plans/recovery.h"

/* ---- clients --------------------------------------------------------------------------------- */

static unsigned lease_ms(unsigned lock)
{
    return lock % 2 == 0 ? 100 : LONG_LEASE_MS;
}

static void note_grant(struct loss_client *c, struct bytes text)
{
    struct loss *v = c->loss;
    struct world *world = &v->r->world;
    uint64_t until_us = c->asker.sent_us + (uint64_t)lease_ms(c->lock) * MS_US;
    int64_t token = 0;
    if (!bytes_to_i64(text, &token) || token <= c->token_before) {
        world_fail(world, "a token of l:%u has not risen", c->lock);
    }
    if (world->now_us < MIN(until_us, v->held_until_us[c->lock])) {
        world_fail(world, "l:%u has two holders", c->lock);
    }
    v->tokens[c->lock] = MAX(v->tokens[c->lock], token);
    v->held_until_us[c->lock] = MAX(v->held_until_us[c->lock], until_us);
    v->grants++;
}

static void on_client(void *owner, enum fate fate, struct bytes replies)
{
    struct loss_client *c = owner;
    if (fate != FATE_TOLD) {
        return;
    }
    struct resp_value value = asker_take(&replies);
    if (c->write != NULL && value.type == RESP_TYPE_SIMPLE) {
        c->write->told_ms = now_ms(c->loss);
        c->loss->told_count++;
        c->loss->r->workload.operations++;
    } else if (c->write != NULL) {
        c->write->is_refused = value.text.size > 0 && value.text.data[0] != 'U'; /* UNKNOWNRESULT */
    } else if (c->lock < LOCKS && value.type == RESP_TYPE_ARRAY && value.count > 0) {
        note_grant(c, asker_take(&replies).text);
    }
}

static void work(struct loss *v, struct loss_client *c)
{
    struct prng *p = &v->r->prng;
    unsigned n = v->write_count;
    c->write = NULL;
    c->lock = LOCKS;
    if (v->only_loads) {
        static const char *const steps[] = {"BEGIN x", "BEGIN x 1", "END x", "ABORT"};
        bool takes_step = v->lost_ms == 0 && prng_chance(p, 100);
        asker_hang_up(&c->asker);
        asker_add(&c->asker,
                  "DOUGONG LOAD %s",
                  takes_step ? steps[prng_below(p, COUNT_OF(steps))] : "STATE");
    } else if (v->has_splits && v->lost_ms == 0 && prng_chance(p, 10)) {
        asker_add(&c->asker, "DOUGONG SPLIT");
    } else if (v->has_users && prng_chance(p, 150)) {
        asker_add(&c->asker, "ACL SETUSER u%u", (unsigned)prng_below(p, WRITES_MAX));
    } else if (n == WRITES_MAX || prng_chance(p, 150)) {
        c->lock = (unsigned)prng_below(p, LOCKS);
        c->token_before = v->tokens[c->lock];
        asker_add(&c->asker,
                  "LOCK.ACQUIRE l:%u o%u TTL %u",
                  c->lock,
                  (unsigned)prng_below(p, UINT32_MAX),
                  lease_ms(c->lock));
    } else {
        c->write = &v->writes[v->write_count++];
        *c->write = (struct write){.is_transaction = prng_chance(p, 500), .sent_ms = now_ms(v)};
        if (c->write->is_transaction) {
            asker_add(&c->asker, "MSET a:%u x b:%u x h:%u x", n, n, n % 3);
        } else {
            asker_add(&c->asker, "SET a:%u x", n);
        }
    }
    asker_send(&c->asker, ANSWER_US);
}

void loss_pass(struct loss *v, uint64_t us, unsigned per_mille)
{
    struct world *world = &v->r->world;
    for (uint64_t end_us = world->now_us + us; world->now_us < end_us && !world->is_failed;) {
        for (struct loss_client *c = v->clients; c < v->clients + CLIENTS; c++) {
            if (!c->asker.is_busy && prng_chance(&v->r->prng, per_mille)) {
                work(v, c);
            }
        }
        run_for(v->r, MIN(TICK_US, end_us - world->now_us));
    }
}

static void on_admin(void *owner, enum fate fate, struct bytes replies)
{
    struct loss *v = owner;
    buf_append_bytes(&v->reply, fate == FATE_TOLD ? replies : bytes_of_text("-no answer\r\n"));
}

struct bytes loss_ask(struct loss *v, const struct sim_env *e)
{
    buf_clear(&v->reply, SIZE_MAX);
    asker_hang_up(&v->admin);
    v->admin.node = e->index;
    asker_send(&v->admin, 3 * ANSWER_US);
    while (v->admin.is_busy && !e->world->is_failed) {
        run_for(v->r, TICK_US);
    }
    return e->world->is_failed ? bytes_of_text("-failed\r\n") : buf_bytes(&v->reply);
}

bool loss_has_time(struct loss *v, uint64_t since_us, const char *what)
{
    struct world *world = &v->r->world;
    if (!world->is_failed && world->now_us > since_us + world_paced(world, SETTLE_US)) {
        const struct sim_env *e = pick_survivor(v);
        buf_append_bytes(v->r->report, buf_bytes(&v->reply));
        if (sim_env_is_running(e)) {
            map_print(node_map(e->node), v->r->report);
        }
        world_fail(world, "%s takes too long", what);
    }
    return !world->is_failed;
}

void loss_await_writes(struct loss *v)
{
    unsigned goal = v->told_count + WRITES_MIN;
    for (uint64_t since_us = v->r->world.now_us;
         v->told_count < goal && loss_has_time(v, since_us, "writing");) {
        loss_pass(v, TICK_US, 200);
    }
}

void loss_clients_init(struct loss *v)
{
    struct run *r = v->r;
    v->reply = buf_empty(BUF_UNBOUNDED);
    asker_init(&v->admin, &r->workload, PURPOSE_CLIENT + CLIENTS, on_admin, v);
    for (unsigned i = 0; i < CLIENTS; i++) {
        v->clients[i].loss = v;
        asker_init(&v->clients[i].asker,
                   &r->workload,
                   PURPOSE_CLIENT + i,
                   on_client,
                   &v->clients[i]);
    }
}

void loss_clients_deinit(struct loss *v)
{
    for (unsigned i = 0; i < CLIENTS; i++) {
        asker_deinit(&v->clients[i].asker);
    }
    asker_deinit(&v->admin);
    buf_deinit(&v->reply);
}

/* ---- checks ---------------------------------------------------------------------------------- */

static uint64_t safe_ms_of(const struct loss *v, char letter, unsigned n)
{
    char key[KEY_BYTES];
    (void)snprintf(key, sizeof key, "%c:%u", letter, n);
    return v->safe_ms[slot_of_key(bytes_of_text(key))];
}

static void check_write(struct loss *v, unsigned n, bool has_a, bool has_b)
{
    const struct write *w = &v->writes[n];
    struct world *world = &v->r->world;
    uint64_t safe_ms = safe_ms_of(v, 'a', n);
    bool is_whole = has_a && (has_b || !w->is_transaction);
    /* Nodes that are only cut off still commit by the messages that were on their way. */
    bool is_at_risk =
        (!v->is_current || (v->are_alive && w->told_ms >= v->lost_ms)) && w->sent_ms <= v->lost_ms;
    if (w->is_transaction) {
        /* Its votes precede its reply. Only a lost refusal can be guessed wrongly. */
        safe_ms = MIN(MIN(safe_ms, v->metadata_safe_ms),
                      MIN(safe_ms_of(v, 'b', n), safe_ms_of(v, 'h', n % 3)));
        if (is_at_risk && safe_ms != UINT64_MAX &&
            (w->told_ms == 0 || w->told_ms + SLACK_MS > safe_ms)) {
            return;
        }
    }
    if ((has_a || has_b) && (!is_whole || w->is_refused)) {
        world_fail(world, "write %u is half there, or there although it was refused", n);
    } else if (w->told_ms != 0 && !is_whole && !(is_at_risk && w->told_ms + SLACK_MS > safe_ms)) {
        world_fail(world, "the acknowledged write %u is lost without an announcement", n);
    } else if (w->told_ms != 0 && w->told_ms < v->lost_ms &&
               w->sent_ms > MIN(safe_ms_of(v, 'a', n), v->lost_ms) + SLACK_MS) {
        reached("recovery: an announced write is missing");
        if (has_a) {
            world_fail(world, "write %u is there, but was announced as lost", n);
        }
    }
}

static void check_writes(struct loss *v)
{
    uint64_t since_us = v->r->world.now_us;
    for (unsigned n = v->write_first;
         n < v->write_count && loss_has_time(v, since_us, "reading");) {
        unsigned end = MIN(n + READS_AT_ONCE, v->write_count);
        for (unsigned i = n; i < end; i++) {
            asker_add(&v->admin, "EXISTS a:%u", i);
            asker_add(&v->admin, "EXISTS b:%u", i);
        }
        struct bytes rest = loss_ask(v, pick_survivor(v));
        for (; n < end; n++) {
            struct resp_value a = asker_take(&rest);
            struct resp_value b = a.type == RESP_TYPE_INTEGER ? asker_take(&rest) : a;
            if (b.type != RESP_TYPE_INTEGER) {
                break;
            }
            check_write(v, n, a.integer != 0, b.integer != 0);
            since_us = v->r->world.now_us;
        }
    }
}

/* The users can be changed again, and each survivor then has the same. */
static void check_users(struct loss *v)
{
    struct buf first = buf_empty(BUF_UNBOUNDED);
    uint64_t since_us = v->r->world.now_us;
    each_machine(e, v, v->has_users ? ~v->lost : 0) {
        for (bool is_told = false; !is_told && loss_has_time(v, since_us, "a change of users");) {
            asker_add(&v->admin, "ACL SETUSER last");
            asker_add(&v->admin, "ACL USERS");
            is_told = begins_with(loss_ask(v, e), "+OK\r\n*");
        }
        if (first.size == 0) {
            buf_append_bytes(&first, buf_bytes(&v->reply));
        } else if (!bytes_equal(buf_bytes(&first), buf_bytes(&v->reply))) {
            world_fail(e->world, "%s has other users", e->name);
        }
    }
    buf_deinit(&first);
}

static void check_replicas(const struct loss *v, uint32_t g)
{
    each_machine(a, v, ~v->lost) {
        each_machine(b, v, group_at(a, g).is_leader ? ~v->lost : 0) {
            if (group_at(b, g).applied_index == group_at(a, g).applied_index &&
                node_group_hash(a->node, g) != node_group_hash(b->node, g)) {
                world_fail(a->world, "%s and %s differ in group %u", a->name, b->name, (unsigned)g);
            }
        }
    }
}

void loss_check(struct loss *v)
{
    check_writes(v);
    check_users(v);
    loss_pass(v, SECOND_US, 0);
    for (uint32_t g = 0; g < SIM_GROUPS_MAX && !v->r->world.is_failed; g++) {
        check_replicas(v, g);
    }
    v->write_first = v->write_count;
}
