#include "replication/consensus/members.h"

#include "replication/consensus/replica.h"

/* This holds what one call of members_next works on. */
struct change {
    const struct engine_config *now;
    const struct members_wish *wish;
    enum member_condition conditions[ENGINE_MEMBERS_MAX]; /* of now->members */
    unsigned voters;
    struct engine_config *next;
};

static bool is_among(const uint64_t *ids, unsigned count, uint64_t id)
{
    for (unsigned i = 0; i < count; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

static bool is_wished(const struct change *c, unsigned at)
{
    return is_among(c->wish->ids, c->wish->count, c->now->members[at].id);
}

static bool should_vote(const struct change *c, unsigned at)
{
    return is_among(c->wish->ids, c->wish->voters, c->now->members[at].id);
}

static bool is_valid_wish(const struct members_wish *wish)
{
    if (wish->voters == 0 || wish->voters > wish->count || wish->count > ENGINE_MEMBERS_MAX) {
        return false;
    }
    for (unsigned i = 0; i < wish->count; i++) {
        for (unsigned j = 0; j < i; j++) {
            if (replica_node(wish->ids[i]) == replica_node(wish->ids[j])) {
                return false;
            }
        }
        if (wish->ids[i] == 0) {
            return false;
        }
    }
    return true;
}

/*
 * Returns true if the replica's node was rebuilt, so that this replica will never answer again.
 * Such a voter is removed before its successor is promoted. That never raises the number of live
 * voters that a majority needs, and dead voters do not pile up if the node is lost again meanwhile.
 */
static bool is_dead(const struct members_wish *wish, uint64_t id)
{
    for (unsigned i = 0; i < wish->count; i++) {
        if (replica_node(wish->ids[i]) == replica_node(id) && wish->ids[i] > id) {
            return true;
        }
    }
    return false;
}

static enum members_step remove_at(struct change *c, unsigned at)
{
    c->next->count--;
    for (unsigned i = at; i < c->next->count; i++) {
        c->next->members[i] = c->now->members[i + 1];
    }
    return MEMBERS_CHANGE;
}

/* ---- the kinds of steps; each returns DONE if it has nothing to do --------------------------- */

/* A joint configuration always ends with its new set, whatever is wished by now. */
static enum members_step leave_joint(struct change *c)
{
    if (!engine_config_is_joint(c->now)) {
        return MEMBERS_DONE;
    }
    for (unsigned i = 0; i < c->now->count; i++) {
        if (c->conditions[i] == MEMBER_LEADING && c->now->members[i].side == ENGINE_OUTGOING) {
            return MEMBERS_HAND_OVER;
        }
    }
    engine_config_without(c->now, ENGINE_OUTGOING, c->next);
    return MEMBERS_CHANGE;
}

/* A host with under half of an odd number of voters has no majority of one fewer (MOVE-16). */
static enum members_step remove_spare(struct change *c)
{
    bool may_shrink = c->voters > 2 && (c->wish->way == MEMBERS_ONE_BY_ONE || c->voters % 2 == 1);
    for (unsigned i = 0; i < c->now->count; i++) {
        const struct engine_member *m = &c->now->members[i];
        if (!is_wished(c, i) && (!m->is_voter || (may_shrink && is_dead(c->wish, m->id)))) {
            return remove_at(c, i);
        }
    }
    return MEMBERS_DONE;
}

static enum members_step add_missing(struct change *c)
{
    for (unsigned i = 0; i < c->wish->count; i++) {
        unsigned at = 0;
        while (at < c->now->count && c->now->members[at].id != c->wish->ids[i]) {
            at++;
        }
        if (at == ENGINE_MEMBERS_MAX) {
            return MEMBERS_BLOCKED;
        }
        if (at == c->now->count) {
            c->next->members[c->next->count++] = (struct engine_member){.id = c->wish->ids[i]};
            return MEMBERS_CHANGE;
        }
    }
    return MEMBERS_DONE;
}

/* A single difference needs no joint configuration, and a sole voter has nothing to lose. */
static enum members_step enter_joint(struct change *c)
{
    if (c->wish->way == MEMBERS_ONE_BY_ONE || c->voters == 1) {
        return MEMBERS_DONE;
    }
    struct engine_config joint = *c->now;
    uint64_t answers[ENGINE_MEMBERS_MAX] = {0};
    unsigned differences = 0;
    bool have_caught_up = true;
    for (unsigned i = 0; i < joint.count; i++) {
        struct engine_member *m = &joint.members[i];
        answers[i] = c->conditions[i] != MEMBER_SILENT;
        if (m->is_voter != should_vote(c, i)) {
            differences++;
            have_caught_up = have_caught_up && (m->is_voter || c->conditions[i] == MEMBER_CURRENT);
            m->side = m->is_voter ? ENGINE_OUTGOING : ENGINE_INCOMING;
            m->is_voter = true;
        }
    }
    if (differences > 0 && (c->wish->way == MEMBERS_NOT_YET || c->wish->voters == 1)) {
        return MEMBERS_WAIT;
    }
    if (differences <= 1) {
        return MEMBERS_DONE;
    }
    if (!have_caught_up || engine_config_agreed(&joint, answers) == 0) {
        return MEMBERS_WAIT;
    }
    *c->next = joint;
    return MEMBERS_CHANGE;
}

/*
 * A sole voter that is to get several others waits until two have caught up, because a group of two
 * voters tolerates no failure (MOVE-6).
 */
static enum members_step promote(struct change *c)
{
    unsigned learners = 0;
    unsigned ready = 0;
    unsigned first = 0;
    for (unsigned i = 0; i < c->now->count; i++) {
        if (!c->now->members[i].is_voter && should_vote(c, i)) {
            learners++;
            if (c->conditions[i] == MEMBER_CURRENT) {
                first = ready == 0 ? i : first;
                ready++;
            }
        }
    }
    if (learners == 0) {
        return MEMBERS_DONE;
    }
    if (ready < (c->voters == 1 && learners >= 2 ? 2u : 1u)) {
        return MEMBERS_WAIT;
    }
    c->next->members[first].is_voter = true;
    return MEMBERS_CHANGE;
}

/* The voter in the worst condition goes first, so the leader goes last. */
static enum members_step demote(struct change *c)
{
    unsigned worst = c->now->count;
    unsigned answering = 0;
    for (unsigned i = 0; i < c->now->count; i++) {
        if (c->now->members[i].is_voter) {
            bool is_worse = worst == c->now->count || c->conditions[i] < c->conditions[worst];
            worst = !should_vote(c, i) && is_worse ? i : worst;
            answering += c->conditions[i] != MEMBER_SILENT ? 1 : 0;
        }
    }
    if (worst == c->now->count) {
        return MEMBERS_DONE;
    }
    if (c->voters <= (c->wish->may_leave_one ? 1u : 2u)) {
        return MEMBERS_BLOCKED;
    }
    answering -= c->conditions[worst] != MEMBER_SILENT ? 1 : 0;
    if (answering <= (c->voters - 1) / 2) {
        return MEMBERS_WAIT; /* The other voters could not even commit this change. */
    }
    if (c->conditions[worst] == MEMBER_LEADING) {
        return MEMBERS_HAND_OVER;
    }
    c->next->members[worst].is_voter = false;
    return is_wished(c, worst) ? MEMBERS_CHANGE : remove_at(c, worst);
}

enum members_step members_next(const struct engine_config *now,
                               const struct members_wish *wish,
                               enum member_condition (*condition_of)(void *ctx, uint64_t id),
                               void *ctx,
                               struct engine_config *out_next)
{
    static enum members_step (*const steps[])(
        struct change *) = {leave_joint, remove_spare, add_missing, enter_joint, promote, demote};
    if (!is_valid_wish(wish) || now->count == 0) {
        return MEMBERS_BLOCKED;
    }
    struct change c = {.now = now,
                       .wish = wish,
                       .voters = engine_config_voters(now),
                       .next = out_next};
    for (unsigned i = 0; i < now->count; i++) {
        c.conditions[i] = condition_of(ctx, now->members[i].id);
    }
    *out_next = *now;
    enum members_step step = MEMBERS_DONE;
    for (size_t i = 0; i < COUNT_OF(steps) && step == MEMBERS_DONE; i++) {
        step = steps[i](&c);
    }
    return step;
}
