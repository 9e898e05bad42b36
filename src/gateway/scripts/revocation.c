/*
 * A leader runs functions from its node's copy of the libraries without asking the metadata group.
 * Its trust in the copy ends by a message, never by a clock (SCRIPT-7):
 *
 *     a change to version v + 1                  a leader, after its election or a REVOKE
 *     1. announces v + 1 in the metadata group   1. reads the newest version, v
 *     2. sends REVOKE to all groups, as a read   2. finds that v + 1 is not announced
 *     3. stores v + 1                            3. trusts its copy
 *
 * A leader that trusts v has looked before the announcement. So the REVOKE comes later, and either
 * reaches this leader or is confirmed for a successor. In the second case this leader can neither
 * commit nor answer anything that is sent after v + 1 is stored. A group that splits has the REVOKE
 * passed on to its child, unless the child is born later, and its leader sees the announcement.
 *
 * Only a version with LIBRARIES_FORMAT_ANNOUNCED is trusted, because a node that has not yet heard
 * of the level must learn from that version that it has to announce the next.
 */
#include "base/level.h"
#include "base/units.h"
#include "gateway/scripts/internal.h"

#define ANNOUNCED_KEY "libraries-announced"
#define RETRY_PAUSE_MS 50u

bool libraries_revoke(struct routine *routine, int64_t version)
{
    struct call_request revoke = {ROUTER_ALL_GROUPS,
                                  COMMAND_ID_REVOKE,
                                  .args = {bytes_of_text("")}};
    return routine_ask_version(routine,
                               ANNOUNCED_KEY,
                               COMMAND_ID_HSET,
                               version,
                               bytes_of_text("")) &&
           routine_ask_past_splits(routine, &revoke);
}

/* ---- the refresher --------------------------------------------------------------------------- */

/*
 * After an upgrade, or a change that was announced and given up, every call would go on paying for
 * a refresh. A further version with the same libraries ends that, and needs no REVOKE.
 */
static void restate_if_due(struct routine *routine, int64_t version)
{
    struct gateway_scripts *g = scripts_of(routine);
    struct refresher *r = &g->refresher;
    uint64_t now_us = env_now_us(g->routines->env);
    uint64_t later_us = now_us + (uint64_t)router_request_timeout_ms(g->routines->router) * MS_US;
    if (r->unstable != version) {
        r->unstable = version;
        r->restate_us = g->are_changes_announced ? later_us : now_us;
    }
    if (now_us >= r->restate_us && version > 0 && *g->routines->level >= LEVEL_PIPELINES) {
        reached("scripts: the libraries are stored anew");
        r->restate_us = later_us;
        libraries_restate(routine);
    }
}

static void check_stability(struct routine *routine)
{
    struct gateway_scripts *g = scripts_of(routine);
    int64_t version = g->libraries_version;
    bool would_be_announced = g->are_changes_announced;
    if (!routine_ask_version(routine,
                             ANNOUNCED_KEY,
                             COMMAND_ID_HEXISTS,
                             version + 1,
                             bytes_of_text(""))) {
        return;
    }
    if (would_be_announced && routine->call.value.integer == 0) {
        g->functions.stable = g->functions.refreshed;
    } else {
        reached("scripts: the libraries may be about to change");
        restate_if_due(routine, version);
    }
}

static void wake_waiters(struct functions *f)
{
    struct list waiters;
    list_take_all(&waiters, &f->waiters);
    list_drain(link, &waiters) {
        struct refresh_waiter *waiter = container_of(link, struct refresh_waiter, link);
        waiter->wake(waiter);
    }
}

static void run_refresher(struct routine *routine)
{
    struct gateway_scripts *g = scripts_of(routine);
    struct functions *f = &g->functions;
    while (g->refresher.wanted > f->refreshed && !g->routines->is_stopped) {
        buf_clear(&routine->out, 0);
        routine_renew(routine);
        f->begun++;
        if (libraries_read(routine)) {
            f->refreshed = f->begun;
        } else if (!g->routines->is_stopped && routine_sleep(routine, RETRY_PAUSE_MS)) {
            g->refresher.wanted = 0; /* Those who still wait ask again. */
        }
        if (g->routines->is_stopped) {
            break;
        }
        wake_waiters(f);
        if (g->refresher.is_for_leader && f->refreshed == f->begun) {
            g->refresher.is_for_leader = false;
            check_stability(routine);
        }
    }
}

static void on_refresh(void *owner, uint64_t number, bool is_for_leader)
{
    struct gateway_scripts *g = owner;
    struct refresher *r = &g->refresher;
    r->wanted = MAX(r->wanted, number);
    r->is_for_leader |= is_for_leader;
    routine_start_once(g->routines, &r->has_routine, run_refresher, 0);
}

static struct shared *on_find(void *owner,
                              struct bytes name,
                              struct sandbox_program *out_program,
                              unsigned *out_flags)
{
    struct libraries *set = &((struct gateway_scripts *)owner)->libraries;
    return libraries_find(set, name, out_program, out_flags) ? libraries_share(set) : NULL;
}

void refresher_init(struct gateway_scripts *g)
{
    g->functions = (struct functions){.refresh = on_refresh, .find = on_find, .owner = g};
    list_init(&g->functions.waiters);
}
