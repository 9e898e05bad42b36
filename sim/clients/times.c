#include "sim/clients/times.h"

#include "sim/checkers/expiry.h"

#define PURPOSE_TIMES 0x74696d657300u
#define THINK_US_MAX (300 * MS_US)
#define PATIENCE_US (2 * SECOND_US)
#define WARM_UP 10u

#define TIME_IN_LUA "local t=redis.call('TIME') return t[1]*1000+math.floor(t[2]/1000)"
#define STAMP_IN_LUA                                                                               \
    "redis.call('SET',KEYS[1],1,'PX',9000) return redis.call('PEXPIRETIME',KEYS[1])-9000"
#define ID_IN_LUA                                                                                  \
    "local id=redis.call('XADD',KEYS[1],'*',1,1) redis.call('DEL',KEYS[1]) "                       \
    "return tonumber(id:match('%d+'))"

enum way {
    WAY_TIME,
    WAY_LOCAL_SCRIPT,
    WAY_SCRIPT,
    WAY_WIDE_SCRIPT,
    WAY_STREAM,
    WAY_COUNT
};

static void act_later(struct times *t);

static void fire_act(void *owner, void *item, uint64_t tag)
{
    static const char *const commands[WAY_COUNT] = {
        [WAY_TIME] = "TIME",
        [WAY_LOCAL_SCRIPT] = "EVAL \"" TIME_IN_LUA "\" 0",
        [WAY_SCRIPT] = "EVAL \"" STAMP_IN_LUA "\" 1 time0",
        [WAY_WIDE_SCRIPT] = "EVAL \"" STAMP_IN_LUA "\" 3 time1 time2 time3",
        [WAY_STREAM] = "EVAL \"" ID_IN_LUA "\" 1 time4",
    };
    struct times *t = owner;
    struct asker *a = &t->asker;
    (void)item;
    (void)tag;
    if (!t->is_on || prng_chance(&t->prng, 300)) {
        asker_hang_up(a);
        a->node = (unsigned)prng_below(&t->prng, a->workload->network->machine_count);
    }
    if (t->is_on) {
        /* A script cannot wait for the level of streams, which a new cluster may still lack. */
        t->way = (unsigned)prng_below(&t->prng, t->told.done < WARM_UP ? WAY_STREAM : WAY_COUNT);
        asker_add(a, "%s", commands[t->way]);
        asker_send(a, PATIENCE_US);
    }
}

static void act_later(struct times *t)
{
    uint64_t us = prng_between(&t->prng, 1, THINK_US_MAX);
    world_schedule(t->asker.workload->world, us, fire_act, t, NULL, 0);
}

static int64_t take_number(struct bytes *replies)
{
    int64_t number = 0;
    return bytes_to_i64(asker_take(replies).text, &number) ? number : 0;
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct times *t = owner;
    const struct workload *w = t->asker.workload;
    act_later(t);
    if (fate != FATE_TOLD) {
        return;
    }
    struct resp_value reply = asker_take(&replies);
    if (reply.type == RESP_TYPE_ERROR) {
        (void)asker_fate_of_error(&t->asker, &reply);
        return;
    }
    if (t->asker.sent_us < w->world->time_right_us) {
        return;
    }
    int64_t ms = reply.integer;
    if (t->way == WAY_TIME) {
        ms = take_number(&replies) * SECOND_MS;
        ms += take_number(&replies) / (int64_t)MS_US;
    }
    ms -= (int64_t)w->options.wall_start_ms;
    tally_add(&t->told, w->world, 1);
    if (ms < (int64_t)(t->asker.sent_us / MS_US) - EXPIRY_ERROR_MS ||
        ms > (int64_t)(w->world->now_us / MS_US) + EXPIRY_ERROR_MS) {
        asker_fail(&t->asker, "a client is told a wrong time");
    }
}

void times_init(struct times *t, struct workload *workload, bool is_on)
{
    *t = (struct times){.prng = world_prng(workload->world, PURPOSE_TIMES), .is_on = is_on};
    asker_init(&t->asker, workload, PURPOSE_TIMES + 1, on_done, t);
    if (is_on) {
        act_later(t);
    }
}

void times_stop(struct times *t)
{
    t->is_on = false;
}

void times_deinit(struct times *t)
{
    asker_deinit(&t->asker);
}
