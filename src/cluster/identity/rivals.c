/*
 * A rival is another cluster that claims this one's addresses. Founders that have all lost their
 * directories make one if nobody reaches them in time, unless they have --await-init. Members keep
 * calling the founders' addresses, and the one who is called decides (MOVE-15):
 *
 *   this node                                  when a rival's member calls it
 *   is a guest at a founder's address          joins the caller's cluster
 *   is a founder, and not formed yet           starts over as a guest
 *   is of a cluster that must give way         tells its peers, and all halt with a ban
 *   is any other                               goes on; the log and the doctor tell of the rival
 *
 * A call that a stale name has led here was meant for another address, and counts for nothing.
 */
#include <inttypes.h>

#include "base/units.h"
#include "cluster/identity/origin.h"
#include "cluster/internal.h"

/* A rival that runs calls every few seconds, so it counts as gone after this time. */
#define RIVAL_US (30 * SECOND_US)

/* ---- hellos ---------------------------------------------------------------------------------- */

static uint64_t earliest_start_ms(const struct lineage *l)
{
    return lineage_stamp_ms(l->forgotten.stamp != 0 ? l->forgotten.stamp : l->starts[0].stamp);
}

static bool knows_a_leader(const struct cluster *c)
{
    for (uint32_t g = 0; g < cluster_started_groups(c); g++) {
        if (router_leader_of(c->router, g) != 0 && cluster_reaches_majority(c, g)) {
            return true;
        }
    }
    return false;
}

uint32_t cluster_rivals_introduce(const struct cluster *c, uint32_t number, uint8_t *out)
{
    if (c->options.level_newest < LEVEL_STAND_INS) {
        return 0;
    }
    uint64_t unattended_ms = origin_unattended_ms(c->map);
    struct origin_note note = {
        .founded_ms = unattended_ms != 0 ? unattended_ms : earliest_start_ms(&c->identity.lineage),
        .callee =
            origin_digest(map_has_node(c->map, number) ? map_node(c->map, number)->profile.peer
                                                       : c->options.initial_members),
        .is_serving = knows_a_leader(c),
    };
    map_set_word(note.peer, c->profile.peer);
    return origin_note_encode(&note, out);
}

/*
 * Returns false if the call was not meant for this address. An older build does not say whom it
 * means, so it counts only like a caller that serves nothing.
 */
static bool read_call(const struct cluster *c,
                      const struct peer_hello *hello,
                      uint32_t target,
                      struct origin_note *out)
{
    struct lineage_note first;
    if (!cluster_note_of(hello, &first)) {
        *out = (struct origin_note){.founded_ms = UINT64_MAX};
        return target != 0;
    }
    uint32_t skipped = LINEAGE_NOTE_BYTES(first.lineage.count);
    if (!origin_note_decode(bytes_of(hello->note + skipped, hello->note_size - skipped), out)) {
        *out = (struct origin_note){.founded_ms = earliest_start_ms(&first.lineage)};
        return target != 0;
    }
    const char *own = target != 0 ? c->profile.peer : c->options.initial_members;
    return own != NULL && out->callee == origin_digest(own);
}

/* ---- meeting a rival ------------------------------------------------------------------------- */

enum rival cluster_rival(const struct cluster *c)
{
    const struct rivals *r = &c->rivals;
    uint64_t now_us = env_now_us(c->env);
    if (now_us < r->serves_until_us) {
        return RIVAL_SERVING;
    }
    bool holds_address = map_has_node(c->map, r->at) && !cluster_is_displaced(c->map, r->at);
    return holds_address || now_us < r->met_until_us ? RIVAL_MET : RIVAL_NONE;
}

static void note_rival(struct cluster *c, const char *address)
{
    if (env_now_us(c->env) >= c->rivals.met_until_us) {
        env_log(c->env,
                ENV_LEVEL_WARNING,
                "second_cluster peer=%s: another cluster claims addresses of this one; run "
                "dougong doctor",
                address[0] != '\0' ? address : "unknown");
    }
    c->rivals.met_until_us = env_now_us(c->env) + RIVAL_US;
}

void cluster_rivals_refused(struct cluster *c, uint32_t number)
{
    bool is_member = map_has_node(c->map, number) && !cluster_reaches(c, number);
    note_rival(c, is_member ? map_node(c->map, number)->profile.peer : "");
    if (is_member) {
        c->rivals.at = number;
    }
}

/* The peers are told, because the rival may not know or reach all of their addresses. */
void cluster_rivals_give_way(struct cluster *c)
{
    bool is_kept = c->identity.lineage.waived != 0;
    if (is_kept || origin_unattended_ms(c->map) == 0 || c->ban.reason != IDENTITY_BAN_NONE) {
        return;
    }
    reached("node: a second cluster gives way");
    cluster_map_send_all(c, LEVEL_STAND_INS, MAP_MESSAGE_GIVE_WAY, bytes_of(NULL, 0));
    peers_flush(c->peers);
    cluster_ban(c, IDENTITY_BAN_EMPTIED);
}

/*
 * Returns true if this node's own address is in its --cluster or --join. Any other machine may just
 * have been moved here from a cluster that nobody has told.
 */
static bool is_listed(const struct cluster *c)
{
    for (const char *const *seed = c->options.join; seed != NULL && *seed != NULL; seed++) {
        if (strcmp(*seed, c->profile.peer) == 0) {
            return true;
        }
    }
    return bootstrap_place(c->options.initial_members, c->profile.peer) != 0;
}

const char *cluster_mistaken(void *owner, const struct peer_hello *hello, uint32_t target)
{
    struct cluster *c = owner;
    struct origin_note caller;
    if (target != 0) {
        cluster_copies_mistaken(c, hello, target);
    }
    if (!read_call(c, hello, target, &caller) || cluster_is_stopping(c)) {
        return NULL;
    }
    if (c->state == NODE_STATE_JOINING) {
        cluster_auto_join_note_member(c, hello, is_listed(c) ? caller.peer : "");
        return NULL;
    }
    if (!c->identity.is_formed) {
        /* The cluster that this node is founding has no map before all founders are formed. */
        if (c->options.is_auto_join && hello->map_epoch > 0) {
            cluster_start_over(c);
        }
        return NULL;
    }
    note_rival(c, caller.peer);
    if (caller.is_serving) {
        c->rivals.serves_until_us = c->rivals.met_until_us;
    }
    caller.is_serving &= is_listed(c); /* At other addresses it counts only like a leftover. */
    uint32_t place = bootstrap_place(c->options.initial_members, caller.peer);
    struct origin_meeting meeting = {
        .age_ms = cluster_age_ms(c, origin_unattended_ms(c->map)),
        .is_unbroken = cluster_is_unbroken(c),
        .is_caller_unbroken = hello->start_number == 1 && hello->number == place,
    };
    if (origin_gives_way(c->map, &caller, &meeting)) {
        cluster_rivals_give_way(c);
    }
    return refusal_text(REFUSAL_RIVAL);
}
