/*
 * This file lets clients keep their leases while others use up the memory budget, or the steps of a
 * turn (SERVER-29). What they take beyond the budget comes from *reserves*, each of which has its
 * own bound, so that no kind of load can use up what another needs:
 *
 *     reserve     counts                                      allows
 *     TREE        all memory of ZooKeeper's connections       all their requests
 *     HOLDERS     input of clients with leases that waits     reading their next renewal or ping
 *     OTHERS      the same for all other clients              finding a lock command among them
 *
 * Nobody knows what a socket has before it is read. Input that then has no priority stays charged
 * to its reserve until it runs, and the socket is paused again.
 */
#include "ports/front/zookeeper/client.h"

/* A light connection has at most so many unanswered requests, and so many bytes of them. */
#define LIGHT_REQUESTS 64u
#define LIGHT_BYTES (16u * KIB)
/* So many requests start in a turn that has no steps left. Pipelines get only the first half. */
#define TURN_PASSES 2048u

/* Each reserve is this part of the budget. */
static const unsigned budget_parts[RESERVE_COUNT] = {
    [RESERVE_TREE] = 4,
    [RESERVE_HOLDERS] = 4,
    [RESERVE_OTHERS] = 8,
};

/* ---- counting -------------------------------------------------------------------------------- */

static bool has_room(const struct front *f, enum reserve reserve)
{
    return f->reserves.used[reserve] < front_budget(f) / budget_parts[reserve];
}

bool front_reserves_have_changed(struct front *f)
{
    bool has_changed = false;
    for (unsigned i = 0; i < RESERVE_COUNT; i++) {
        has_changed = has_changed || f->reserves.had_room[i] != has_room(f, i);
        f->reserves.had_room[i] = has_room(f, i);
    }
    return has_changed;
}

static enum reserve input_reserve(const struct connection *c)
{
    return c->session.has_leases ? RESERVE_HOLDERS : RESERVE_OTHERS;
}

static void set_charge(struct connection *c, enum reserve reserve, uint64_t bytes)
{
    bytes = MIN(bytes, UINT32_MAX);
    c->front->reserves.used[reserve] += bytes - c->charges[reserve];
    c->charges[reserve] = (uint32_t)bytes;
}

void connection_charge_input(struct connection *c, size_t bytes)
{
    set_charge(c, input_reserve(c), c->charges[input_reserve(c)] + bytes);
    c->has_charges = true;
}

void connection_count_charges(struct connection *c)
{
    if (c->has_charges) {
        set_charge(c, RESERVE_HOLDERS, MIN(c->charges[RESERVE_HOLDERS], c->input.size));
        set_charge(c, RESERVE_OTHERS, MIN(c->charges[RESERVE_OTHERS], c->input.size));
        c->has_charges = c->input.size > 0;
    }
    if (c->zk != NULL) {
        if (c->session.request_count == 0) {
            c->zk->priority_bytes = 0;
        }
        set_charge(c, RESERVE_TREE, c->session.memory + c->zk->priority_bytes);
    }
}

void connection_clear_charges(struct connection *c)
{
    for (unsigned i = 0; i < RESERVE_COUNT; i++) {
        set_charge(c, i, 0);
    }
}

/* ---- priority -------------------------------------------------------------------------------- */

bool connection_is_within_reserve(const struct connection *c)
{
    return c->zk != NULL && has_room(c->front, RESERVE_TREE);
}

static bool is_light(const struct connection *c)
{
    const struct session *s = &c->session;
    return s->request_count < LIGHT_REQUESTS && !c->is_sending &&
           s->input_bytes + s->reply_bytes + c->output.size < LIGHT_BYTES;
}

/* All these have short replies. Libraries open and check a connection with the second kind. */
static bool has_priority(const struct command *command)
{
    if (command->policy == COMMAND_LOCKER) {
        return (command->flags & (COMMAND_WRITE | COMMAND_FAST)) != 0;
    }
    return command->section == SECTION_CONNECTION && (command->flags & COMMAND_ADMIN) == 0 &&
           ((command->flags & COMMAND_FAST) != 0 ||
            command_container_role(command) == ROLE_OF_CLIENTS);
}

/* Returns true, too, if the next command is incomplete and may still turn out to have priority. */
static bool next_has_priority(const struct connection *c)
{
    struct bytes input = input_front(&c->input);
    struct resp_parser parser;
    const struct bytes *args = NULL;
    size_t count = 0;
    size_t used = 0;
    if (c->session.client.is_multi || c->session.client.names_done > 0) {
        return false;
    }
    input.size = MIN(input.size, LIGHT_BYTES);
    resp_parser_init(&parser);
    enum resp_parse parse = resp_parser_next(&parser, input, &used, &args, &count);
    const struct command *command = count > 0 ? command_find(args, count) : NULL;
    bool is_short =
        parse == RESP_PARSE_MORE && input.size + resp_parser_wanted(&parser) < LIGHT_BYTES;
    resp_parser_deinit(&parser);
    return is_short || (command != NULL && has_priority(command));
}

bool connection_passes_budget(const struct connection *c)
{
    if (connection_is_within_reserve(c)) {
        return true;
    }
    if (!is_light(c) || (c->front->is_above_max && c->session.request_count > 0) ||
        (!connection_has_unrun_input(c) && !has_room(c->front, input_reserve(c)))) {
        return false;
    }
    return c->zk != NULL ? c->zk->phase == ZK_PHASE_NEW && c->input.size < LIGHT_BYTES
                         : next_has_priority(c);
}

bool connection_listens_for_pings(const struct connection *c)
{
    if (c->zk == NULL || !c->session.has_leases || c->is_sending) {
        return false;
    }
    return (c->input.size < LIGHT_BYTES && has_room(c->front, RESERVE_HOLDERS)) ||
           (c->input.size < LIMIT_INPUT_AHEAD_BYTES && connection_is_within_reserve(c) &&
            !session_is_queued(&c->session));
}

bool connection_passes_turn(struct session *session)
{
    struct connection *c = connection_of(&session->link);
    bool is_first = session->request_count == 0 && c->output.size == 0;
    if (c->front->reserves.turn_passes >= (is_first ? TURN_PASSES : TURN_PASSES / 2) ||
        !is_light(c) || c->input.size >= LIGHT_BYTES || (c->zk == NULL && !next_has_priority(c))) {
        return false;
    }
    c->front->reserves.turn_passes++;
    return true;
}

bool connection_is_small_holder(const struct connection *c)
{
    return connection_is_within_reserve(c) ||
           (c->session.has_leases && is_light(c) && c->session.memory < LIGHT_BYTES);
}
