#include "sim/clients/deploys.h"

#include "command/script/functions.h"

#define PURPOSE_DEPLOYS 0x6465706c6f7900u
#define CALL_GAP_US_MAX (100 * MS_US)
#define DEPLOY_GAP_US_MAX (800 * MS_US)
#define PATIENCE_US SECOND_US
#define KEYS 4u

static void act_later(struct deploy_client *c);

static bool is_deployer(const struct deploy_client *c)
{
    return c == c->deploys->clients;
}

/* With two keys the function mostly runs at the gateway, and with one at a leader. */
static void add_call(struct deploy_client *c)
{
    struct prng *p = &c->deploys->prng;
    unsigned key = (unsigned)prng_below(p, KEYS);
    asker_add(&c->asker, "FCALL deployed %u deploy%u deploy", prng_chance(p, 250) ? 2u : 1u, key);
}

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct deploy_client *c = owner;
    struct deploys *d = c->deploys;
    struct asker *a = &c->asker;
    (void)item;
    (void)tag;
    if (!d->is_on || prng_chance(&d->prng, 200)) {
        asker_hang_up(a);
        a->node = (unsigned)prng_below(&d->prng, a->workload->network->machine_count);
    }
    if (!d->is_on) {
        return;
    }
    if (!scripts_are_usable(&a->workload->scripts)) {
        act_later(c);
        return;
    }
    c->replaced_us = d->replaced_us;
    c->number = is_deployer(c) && d->count < DEPLOYS_MAX ? ++d->count : 0;
    add_call(c);
    if (c->number != 0) {
        d->sent_us[c->number] = a->workload->world->now_us;
        asker_add(a,
                  "FUNCTION LOAD REPLACE \"#!lua name=deploy\\n"
                  "redis.register_function('deployed', function() return %u end)\"",
                  c->number);
    }
    asker_send(a, PATIENCE_US);
}

static void act_later(struct deploy_client *c)
{
    uint64_t us = workload_rest_us(c->asker.workload,
                                   &c->deploys->prng,
                                   is_deployer(c) ? DEPLOY_GAP_US_MAX : CALL_GAP_US_MAX);
    world_schedule(c->asker.workload->world, us, fire_act, c, NULL, 0);
}

static void see(struct deploy_client *c, unsigned number)
{
    struct deploys *d = c->deploys;
    if (d->seen_us[number] == 0) {
        d->seen_us[number] = c->asker.workload->world->now_us;
    }
    d->replaced_us = MAX(d->replaced_us, d->sent_us[number]);
}

static void judge_call(struct deploy_client *c, struct resp_value reply)
{
    if (reply.type == RESP_TYPE_ERROR) {
        if (c->replaced_us > 0 || !bytes_equal_text(reply.text, ERROR_NO_FUNCTION)) {
            (void)asker_fate_of_error(&c->asker, &reply);
        }
    } else if (reply.integer < 1 || reply.integer > c->deploys->count ||
               reply.integer == c->number) {
        asker_fail(&c->asker, "a function is called before it is loaded");
    } else {
        see(c, (unsigned)reply.integer);
        if (c->deploys->seen_us[reply.integer] < c->replaced_us) {
            asker_fail(&c->asker, "a function is called after it was replaced");
        }
    }
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct deploy_client *c = owner;
    act_later(c);
    if (fate != FATE_TOLD) {
        return;
    }
    judge_call(c, asker_take(&replies));
    if (c->number != 0 && asker_take(&replies).type == RESP_TYPE_BULK) {
        see(c, c->number);
    }
}

void deploys_init(struct deploys *d, struct workload *workload, bool is_on)
{
    *d = (struct deploys){.prng = world_prng(workload->world, PURPOSE_DEPLOYS), .is_on = is_on};
    for (unsigned i = 0; i < DEPLOYS_CLIENTS; i++) {
        d->clients[i].deploys = d;
        asker_init(&d->clients[i].asker,
                   workload,
                   PURPOSE_DEPLOYS + 1 + i,
                   on_done,
                   &d->clients[i]);
    }
}

void deploys_deinit(struct deploys *d)
{
    for (unsigned i = 0; i < DEPLOYS_CLIENTS; i++) {
        asker_deinit(&d->clients[i].asker);
    }
}

void deploys_start(struct deploys *d)
{
    for (unsigned i = 0; d->is_on && i < DEPLOYS_CLIENTS; i++) {
        act_later(&d->clients[i]);
    }
}

void deploys_stop(struct deploys *d)
{
    d->is_on = false;
}

bool deploys_are_idle(const struct deploys *d)
{
    for (unsigned i = 0; i < DEPLOYS_CLIENTS; i++) {
        if (asker_is_connected(&d->clients[i].asker)) {
            return false;
        }
    }
    return true;
}
