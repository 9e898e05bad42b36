/*
 * Damaged nodes take turns at rebuilding themselves (SCRUB-4). Each swaps the time into one key of
 * the metadata group, and has the turn if nobody has done so for a while. Nothing is ever released,
 * so a node that dies holds nobody up.
 */
#include <inttypes.h>
#include <stdio.h>

#include "gateway/scrub/internal.h"

#define TURN_KEY "rebuild"
#define TURN_MS 20000u
/* By then all know that the last node has stopped or is empty, even if its clock was wrong. */
#define TURNS_APART_MS 120000u

static void ask_for_turn(struct routine *routine)
{
    struct gateway_scrub *g = routine_state(routine, &scrub_service);
    struct env *env = g->routines->env;
    uint64_t asked_us = env_now_us(env);
    int64_t now_ms = (int64_t)env_time_ms(env);
    int64_t last_ms = 0;
    char text[sizeof "-9223372036854775808"];
    (void)snprintf(text, sizeof text, "%" PRId64, now_ms);
    struct bytes args[2] = {bytes_of_text(text)};
    if (routine_ask_metadata(routine, COMMAND_ID_GETSET, TURN_KEY, args) &&
        (!bytes_to_i64(routine->call.value.text, &last_ms) || last_ms < now_ms - TURNS_APART_MS)) {
        g->turn_ends_us = asked_us + (uint64_t)TURN_MS * MS_US;
    }
    if (routine->all->is_stopped) {
        return;
    }
    /* Each try puts the others off, so two that wait must not keep the same pace. */
    routine_linger(routine, TURNS_APART_MS + env_random(env) % (2 * (uint64_t)TURNS_APART_MS));
}

bool scrub_has_rebuild_turn(struct gateway_scrub *g)
{
    if (env_now_us(g->routines->env) < g->turn_ends_us) {
        return true;
    }
    routine_start_once(g->routines, &g->is_asking_turn, ask_for_turn, 0);
    return false;
}
