/* This file samples which slots the requests of clients use together, for splits and the doctor. */
#include "base/level.h"
#include "gateway/session/internal.h"

/* So many keys say enough about a request, however large it is. */
#define SAMPLE_KEYS_MAX 32u

struct sample {
    uint32_t keys;
    uint16_t lowest;
    uint16_t highest;
};

static void add_key(struct sample *s, struct bytes key)
{
    uint16_t slot = slot_of_key(key);
    s->lowest = (uint16_t)MIN(s->lowest, slot);
    s->highest = (uint16_t)MAX(s->highest, slot);
    s->keys++;
}

static void add_command(struct sample *s, const struct txn_command *c)
{
    size_t own_count = command_own_arg_count(c->command, c->arg_count);
    size_t count = command_key_count(c->command, c->args, own_count);
    for (size_t i = 0; i < count && s->keys < SAMPLE_KEYS_MAX; i++) {
        add_key(s, c->args[command_key_at(c->command, c->args, own_count, i)]);
    }
}

void server_sample(struct server *server, const struct txn_request *r)
{
    struct sample s = {.lowest = UINT16_MAX};
    /* A fixed distance could meet the same command of a client's loop every time. */
    server->traffic_countdown = prng_below(&server->traffic_prng, 2 * TRAFFIC_STRIDE - 1);
    for (size_t i = 0; i < r->watch_count && i < SAMPLE_KEYS_MAX / 2; i++) {
        add_key(&s, r->watches[i].key);
    }
    for (size_t i = 0; i < r->command_count && i < SAMPLE_KEYS_MAX; i++) {
        add_command(&s, &r->commands[i]);
    }
    if (s.keys > 0) {
        traffic_add(&server->traffic,
                    TRAFFIC_REQUESTS,
                    s.lowest / BAND_SLOTS,
                    s.highest / BAND_SLOTS,
                    1);
        server->keyed_requests += TRAFFIC_STRIDE;
        if (router_group_of_slot(server->router, s.lowest) !=
            router_group_of_slot(server->router, s.highest)) {
            server->crossing_requests += TRAFFIC_STRIDE;
        }
    }
}

/* A command on several bands has none, because its own price is counted already. */
static struct session_sampled band_of(const struct txn_command *c)
{
    struct sample s = {.lowest = UINT16_MAX};
    add_command(&s, c);
    return (struct session_sampled){
        .band = (uint8_t)(s.highest / BAND_SLOTS),
        .is_set = s.lowest / BAND_SLOTS == s.highest / BAND_SLOTS,
        .writes = (c->command->flags & COMMAND_READ) == 0,
    };
}

static void add_pair(struct traffic *traffic, struct session_sampled a, struct session_sampled b)
{
    if (b.is_set) {
        enum traffic_kind kind =
            a.writes || b.writes ? TRAFFIC_PIPELINED_WRITES : TRAFFIC_PIPELINED_READS;
        traffic_add(traffic, kind, (uint32_t)MIN(a.band, b.band), (uint32_t)MAX(a.band, b.band), 1);
    }
}

void session_sample(struct session *session, const struct txn_command *c)
{
    struct server *server = session->server;
    if (session->sampled.is_set && session->request_count > 1) {
        add_pair(&server->traffic, session->sampled, band_of(c));
    }
    session->sampled.is_set = false;
    if (server_sample_is_due(server)) {
        server_sample(server, &(struct txn_request){.commands = c, .command_count = 1});
        bool keeps_order = !session_is_by_key(session) || (c->command->flags & COMMAND_SCRIPT) != 0;
        if (keeps_order && server->level >= LEVEL_PIPELINES) {
            session->sampled = band_of(c);
        }
    }
}
