/*
 * A backup's cut and a split need a group that applies its entries promptly. Under a lasting
 * overload that moment never comes, so the leader makes it: it proposes only so many of its
 * clients' writes in each period, and the others wait in the lock queue (HOLD-6).
 *
 * The cost of a command shows only as it runs. So the quota doubles when it was used up and applied
 * in time, and halves when a backlog arises. A rest as long as that backlog follows, in which the
 * followers catch up, and a cut gets between two commands that each take seconds.
 */
#include "base/units.h"
#include "shard/writes/parts.h"

#define PERIOD_MS 50u
/* The quota comes into force when a committed entry has waited for so many periods. */
#define OVERLOAD_PERIODS 6u
#define REST_PERIODS_MAX 30u
#define WRITES_MAX 65536u
#define WANTED_US SECOND_US

bool quota_is_in_force(const struct shard *s)
{
    return s->quota->size > 0;
}

/* Votes and reservations pass, because their transactions hold keys in other groups. */
bool quota_admit(struct shard *s, const struct command *command)
{
    struct proposal_quota *q = s->quota;
    if (q->size == 0 || role_of(command) != ROLE_DATA || COMMAND_ID_IS_CUT(command->id) ||
        (command->handler == NULL && command->id != COMMAND_ID_EXEC)) {
        return true;
    }
    if (q->left == 0) {
        return false;
    }
    q->is_used_up = --q->left == 0;
    return true;
}

static void end_late_period(struct proposal_quota *q)
{
    if (++q->late_periods >= OVERLOAD_PERIODS && q->size == 0) {
        reached("quota: it comes into force");
        q->size = 1;
    }
    if (q->size > 0) {
        q->size = (q->size + 1) / 2;
        q->rest_periods = MIN(q->rest_periods + 1, REST_PERIODS_MAX);
        q->proposal = q->left = 0;
    }
}

static void end_prompt_period(struct shard *s)
{
    struct proposal_quota *q = s->quota;
    q->index_due = replica_ready_index(s->replica);
    q->late_periods = 0;
    if (q->is_used_up && q->proposal == 0) {
        q->proposal = s->proposals.last;
    }
    if (q->rest_periods > 0) {
        q->rest_periods--;
    } else if (q->proposal > s->proposals.applied) {
        q->left = 0; /* The cost of those writes is not known yet. */
    } else {
        q->left = q->size = q->proposal != 0 ? MIN(2 * q->size, WRITES_MAX) : q->size;
        q->proposal = 0;
    }
}

static void on_period_end(struct shard *s)
{
    struct proposal_quota *q = s->quota;
    if (env_now_us(s->env) >= q->wanted_until_us) {
        quota_lift(s);
        lock_queue_recheck(s);
        return;
    }
    if (replica_applied(s->replica) < q->index_due) {
        end_late_period(q);
    } else {
        end_prompt_period(s);
    }
    q->is_used_up = false;
    shard_timer_start(s, &q->timer, on_period_end, PERIOD_MS);
    lock_queue_update(s);
    if (q->left > 0) {
        lock_queue_recheck(s);
    }
}

void shard_limit_backlog(struct shard *s)
{
    struct proposal_quota *q = s->quota;
    q->wanted_until_us = env_now_us(s->env) + WANTED_US;
    if (!shard_timer_runs(&q->timer) && replica_is_leader(s->replica) &&
        replica_applied(s->replica) < replica_ready_index(s->replica)) {
        shard_timer_start(s, &q->timer, on_period_end, PERIOD_MS);
    }
}

void quota_lift(struct shard *s)
{
    struct proposal_quota *q = s->quota;
    env_timer_stop(s->env, &q->timer.timer);
    *q = (struct proposal_quota){.timer = q->timer};
}

void quota_check(const struct shard *s)
{
    const struct proposal_quota *q = s->quota;
    ensure(q->left <= q->size && (q->size == 0 || shard_timer_runs(&q->timer)));
}
