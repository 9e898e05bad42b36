/*
 * The runahead passes data, but must run every coordination command, and keep its changes until
 * apply repeats it. So a flood of those waits in front of the log, where the end of a lease can
 * still pass it (AHEAD-8).
 */
#include "base/level.h"
#include "shard/runahead/parts.h"

/* So many bytes of coordination commands may be in the log before they have run in either lane. */
#define UNRUN_BYTES_MIN (1u * MIB)
#define UNRUN_BYTES_PER_TRIP_MS (64u * KIB)
/* No larger write is urgent. The second limit holds once half the runahead's memory is used. */
#define URGENT_BYTES_MAX (64u * KIB)
#define URGENT_BYTES_MIN (1u * KIB)

/* Counts the coordination commands from this proposed entry on. */
static uint64_t bytes_since(const struct proposals *all, struct list *link)
{
    return link != &all->proposed ? all->lane_bytes - proposal_of(link)->lane_offset : 0;
}

/* Writes to the same znode take no more memory in the runahead, but they do in the log. */
static uint64_t kept_bytes(const struct shard *s)
{
    if (s->runahead == NULL) {
        return 0;
    }
    return MAX(runahead_bytes(s->runahead), bytes_since(&s->proposals, s->proposals.proposed.next));
}

static bool has_much_to_run(const struct shard *s)
{
    const struct proposals *all = &s->proposals;
    uint64_t most = UNRUN_BYTES_MIN + (uint64_t)UNRUN_BYTES_PER_TRIP_MS * s->env->round_trip_ms;
    if (bytes_since(all, all->proposed.next) < most) {
        return false;
    }
    uint64_t coordinated = shard_coordinated_proposal(s);
    for (struct list *at = all->proposed.prev; proposal_of(at)->number > coordinated;
         at = at->prev) {
        if (bytes_since(all, at) >= most) {
            return true;
        }
    }
    return false;
}

static bool is_flooded(const struct shard *s)
{
    return s->state.level >= LEVEL_LEASE_PRIORITY &&
           (has_much_to_run(s) || kept_bytes(s) > RUNAHEAD_BYTES_MAX / 4);
}

/* A run that has begun before shard_may_delay said so must not wait (ROUTER-13). */
void runahead_note_write(struct shard *s, const struct proposal *p, uint64_t order_token)
{
    struct proposals *all = &s->proposals;
    bool begins = !all->is_paced && p->lane_bytes > 0 && all->gathered_bytes >= UNRUN_BYTES_MIN;
    if (begins || (order_token != 0 && order_token == all->exempt_token)) {
        all->is_paced = true;
        all->exempt = all->last;
        all->exempt_token = order_token;
    }
}

void runahead_pace(struct shard *s)
{
    struct proposals *all = &s->proposals;
    all->is_paced = (all->is_paced && !list_is_empty(&all->gathered)) || is_flooded(s);
    all->exempt_token = 0;
}

bool runahead_has_room(const struct shard *s, uint64_t proposal)
{
    return !s->proposals.is_paced || proposal <= s->proposals.exempt || !is_flooded(s);
}

size_t runahead_urgent_bytes_max(const struct shard *s)
{
    return kept_bytes(s) > RUNAHEAD_BYTES_MAX / 2 ? URGENT_BYTES_MIN : URGENT_BYTES_MAX;
}
