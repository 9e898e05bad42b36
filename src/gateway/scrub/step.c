/*
 * In one *step* the leader freezes all replicas at one command of the log, and compares them chunk
 * by chunk for some seconds. It then logs how far it has come.
 */
#include <inttypes.h>

#include "gateway/scrub/internal.h"
#include "gateway/scrub/verdict.h"
#include "shard/snapshot/cuts.h"

/* Frozen rows take disk space, and each freezing costs a write-back. This balances the two. */
#define STEP_MS 20000u
#define CHUNK_BYTES_DEFAULT (256u * KIB)
/* A replica gets so long to shrink its write buffer, to apply the SCRUB, or to read a chunk. */
#define ANSWER_MS 15000u
#define ANSWER_TRIPS 60u
/* One that has said "not yet" is asked again after this time, which doubles up to the second. */
#define AGAIN_MS_MIN 2u
#define AGAIN_MS_MAX 256u
#define LOOK_MS 200u

_Static_assert(2 * ANSWER_MS < CUTS_SILENCE_MS, "no replica forgets a running step");

struct scrub_step {
    struct gateway_scrub *g;
    struct routine *routine;
    uint64_t term;
    struct engine_config config;
    struct cut_name name;
    struct scrub_state state;
    /* The rest is about the open question. The arrays go by config.members. */
    uint64_t correlation_id;
    uint32_t awaited;  /* a bit for each member that has been asked, and has not answered */
    uint32_t answered; /* a bit for each that has said yes */
    struct scrub_digest digests[ENGINE_MEMBERS_MAX];
    bool wants_digests;
    bool is_waiting;
    bool has_ended; /* The node stops, and the step must touch nothing any more. */
};

/* ---- any replica ----------------------------------------------------------------------------- */

bool scrub_answer_begin(void *state, const struct peer_question *q)
{
    struct gateway_scrub *g = state;
    struct decoder d = decoder_of(q->about);
    struct cut_name name = cut_name_decode(&d);
    if (d.has_failed || name.backup == 0 || !cuts_begin_scrub(g->cuts, name.backup)) {
        return false;
    }
    question_answer_late(g->routines, q->node, q->correlation_id, (struct bytes){0});
    return true;
}

/* ---- asking the members ---------------------------------------------------------------------- */

/* Questions call this node 0. */
static uint32_t node_of(const struct scrub_step *step, unsigned member)
{
    uint32_t node = replica_node(step->config.members[member].id);
    return node != step->g->routines->node ? node : 0;
}

static bool read_digest(struct bytes reply, struct scrub_digest *out_digest)
{
    struct decoder d = decoder_of(reply);
    (void)cut_reply_decode(&d);
    return scrub_digest_read(d.rest, out_digest);
}

void scrub_answered(void *state, uint32_t node, uint64_t id, bool is_yes, struct bytes text)
{
    struct scrub_step *step = ((struct gateway_scrub *)state)->step;
    if (step == NULL || id == 0 || id != step->correlation_id) {
        return;
    }
    for (unsigned i = 0; i < step->config.count; i++) {
        if (node_of(step, i) == node && (step->awaited & 1u << i) != 0) {
            bool is_good = is_yes && (!step->wants_digests || read_digest(text, &step->digests[i]));
            step->awaited &= ~(1u << i);
            step->answered |= is_good ? 1u << i : 0;
        }
    }
    if (step->awaited == 0 && step->is_waiting && !step->g->routines->is_stopped) {
        routine_wake(step->routine);
    }
}

/* Returns NULL once this node has lost the lead, or the group's members have changed. */
static struct shard *shard_of(const struct scrub_step *step)
{
    const struct router_group *own = &step->g->groups[step->name.group];
    struct engine_config now;
    bool is_same = !step->has_ended && own->replica != NULL && shard_may_scrub(own->shard) &&
                   replica_term(own->replica) == step->term &&
                   replica_settled_config(own->replica, &now) && now.index == step->config.index;
    return is_same ? own->shard : NULL;
}

static bool rest(struct scrub_step *step, uint64_t delay_ms)
{
    step->has_ended = !routine_sleep(step->routine, delay_ms);
    return shard_of(step) != NULL;
}

static void send_to_rest(struct scrub_step *step, enum question_kind kind, struct bytes about)
{
    for (unsigned i = 0; i < step->config.count; i++) {
        if (((step->awaited | step->answered) & 1u << i) == 0) {
            step->awaited |= 1u << i;
            if (!question_send(step->g->routines,
                               node_of(step, i),
                               kind,
                               step->correlation_id,
                               about)) {
                step->awaited &= ~(1u << i);
            }
        }
    }
}

/* A member may count as current and still be too slow for a step, as with large entries. */
static void note_late_member(const struct scrub_step *step)
{
    struct gateway_scrub *g = step->g;
    /* Even a member that lags answers the first question at once, so only digests clear it. */
    if (step->wants_digests && g->late_group == step->name.group) {
        g->late_node = 0;
    }
    /* One that is behind ends the question early, which is no fault of the others. */
    uint32_t behind = scrub_awaited_node(g, step->name.group);
    for (unsigned i = 0; i < step->config.count; i++) {
        if ((step->answered & 1u << i) == 0) {
            g->late_node = behind != 0 ? behind : replica_node(step->config.members[i].id);
            g->late_group = step->name.group;
        }
    }
}

/* Asks each member until it says yes. Returns false if one does not in time. */
static bool ask_members(struct scrub_step *step, enum question_kind kind, struct bytes about)
{
    struct env *env = step->g->routines->env;
    uint64_t end_us = env_now_us(env) + env_patience_ms(env, ANSWER_MS, ANSWER_TRIPS) * MS_US;
    uint32_t all = (1u << step->config.count) - 1;
    bool goes_on = true;
    step->correlation_id = env_random(env) | 1;
    step->wants_digests = kind == QUESTION_CHUNK;
    step->awaited = step->answered = 0;
    for (uint64_t again_ms = AGAIN_MS_MIN; goes_on && step->answered != all;) {
        send_to_rest(step, kind, about);
        if (step->awaited != 0) {
            step->is_waiting = true;
            goes_on = rest(step, LOOK_MS);
            step->is_waiting = false;
        }
        if (goes_on && (step->awaited | step->answered) != all) {
            goes_on = rest(step, again_ms);
            again_ms = MIN(2 * again_ms, AGAIN_MS_MAX);
        }
        goes_on = goes_on && env_now_us(env) < end_us &&
                  scrub_awaited_node(step->g, step->name.group) == 0;
    }
    step->correlation_id = 0;
    if (shard_of(step) != NULL) {
        note_late_member(step);
    }
    return step->answered == all && shard_of(step) != NULL;
}

/* ---- the step -------------------------------------------------------------------------------- */

static bool freeze(struct scrub_step *step, struct bytes name)
{
    if (!ask_members(step, QUESTION_SCRUB_BEGIN, name)) {
        if (shard_of(step) != NULL && scrub_order(step->g) == 0) {
            scrub_back_off(step->g);
        }
        return false;
    }
    shard_propose_scrub(shard_of(step), step->name.backup, &step->state);
    return true;
}

static bool fetch_digests(struct scrub_step *step)
{
    const struct gateway_scrub *g = step->g;
    struct buf position = buf_empty(BUF_UNBOUNDED);
    struct buf about = buf_empty(BUF_UNBOUNDED);
    uint32_t usual = scrub_order(g) != 0 ? CUT_CHUNK_BYTES_MAX : CHUNK_BYTES_DEFAULT;
    scrub_position_append(&position, &step->state.at);
    struct cut_request request = {
        .name = step->name,
        .bytes = g->chunk_bytes > 0 ? g->chunk_bytes : usual,
        .subject = CUT_DIGEST,
        .selection = buf_bytes(&position),
    };
    cut_request_append(&about, &request);
    bool has_all = ask_members(step, QUESTION_CHUNK, buf_bytes(&about));
    buf_deinit(&position);
    buf_deinit(&about);
    return has_all;
}

static void outvote(struct scrub_step *step, unsigned member)
{
    struct env *env = step->g->routines->env;
    reached("scrub: a replica is outvoted");
    step->state.outvoted = step->config.members[member].id;
    step->state.found_ms = env_time_ms(env);
    step->state.replaced++;
    env_log(env,
            ENV_LEVEL_WARNING,
            "replica_outvoted group=%u node=%" PRIu32 " damaged=%d: it is filled anew",
            (unsigned)step->name.group,
            replica_node(step->state.outvoted),
            step->digests[member].is_damaged);
}

static void dispute(struct scrub_step *step)
{
    reached("scrub: no majority");
    if (!step->state.has_dispute) {
        env_log(step->g->routines->env,
                ENV_LEVEL_WARNING,
                "replicas_differ group=%u: no majority agrees; see `dougong doctor`",
                (unsigned)step->name.group);
    }
    step->state.has_dispute = true;
}

/* Returns true if the step may go on to the next chunk. */
static bool compare_chunk(struct scrub_step *step)
{
    struct scrub_state *state = &step->state;
    if (!fetch_digests(step)) {
        return false;
    }
    struct scrub_verdict verdict = scrub_judge(&step->config, step->digests);
    if (verdict.kind == SCRUB_OUTVOTED) {
        outvote(step, verdict.member);
        return false; /* The chunk is compared again once the replica has been replaced. */
    }
    if (verdict.kind == SCRUB_DISPUTED) {
        dispute(step);
    }
    const struct scrub_digest *digest = &step->digests[verdict.member];
    step->g->compared_bytes += digest->bytes;
    state->bytes += digest->bytes;
    state->at = digest->next;
    if (state->at.part == 0) {
        reached("scrub: a group is scrubbed to its end");
        state->is_running = state->had_dispute = false;
        state->finished_ms = env_time_ms(step->g->routines->env);
        return false;
    }
    uint64_t pause_ms = scrub_pause_ms(step->g, digest->bytes);
    return rest(step, MIN(pause_ms, ANSWER_MS));
}

/* A DOUGONG VERIFY trusts nothing that was compared before it. */
static void begin_if_due(struct scrub_state *state, uint64_t order)
{
    if (!state->is_running || state->order < order) {
        state->order = MAX(state->order, order);
        state->bytes = state->replaced = 0;
        state->at = (struct scrub_position){0};
        state->had_dispute = state->had_dispute || state->has_dispute;
        state->has_dispute = false;
        state->is_running = true;
    }
}

static void compare(struct scrub_step *step, struct bytes name)
{
    struct env *env = step->g->routines->env;
    uint64_t order = scrub_order(step->g);
    begin_if_due(&step->state, order);
    if (!freeze(step, name)) {
        return;
    }
    /* The tool shows the progress that is logged, so it gets shorter steps. */
    uint64_t end_us = env_now_us(env) + (order != 0 ? STEP_MS / 10 : STEP_MS) * MS_US;
    while (compare_chunk(step) && env_now_us(env) < end_us && scrub_order(step->g) <= order) {
    }
    if (shard_of(step) != NULL) {
        shard_propose_scrub(shard_of(step), 0, &step->state);
    }
}

void scrub_run_step(struct routine *routine)
{
    struct gateway_scrub *g = routine_state(routine, &scrub_service);
    const struct router_group *own = &g->groups[g->group];
    struct scrub_step step = {g, routine, .name.group = (uint16_t)g->group};
    if (scrub_led(g, g->group) == NULL || !replica_settled_config(own->replica, &step.config) ||
        engine_config_is_joint(&step.config)) {
        return;
    }
    struct buf name = buf_empty(CUT_NAME_BYTES);
    step.term = replica_term(own->replica);
    step.name.backup = env_random(g->routines->env) | 1;
    step.state = *shard_scrub_state(own->shard);
    cut_name_append(&name, &step.name);
    g->step = &step;
    compare(&step, buf_bytes(&name));
    g->step = NULL;
    for (unsigned i = 0; i < step.config.count && !step.has_ended; i++) {
        if (node_of(&step, i) == 0) {
            cuts_end(g->cuts, step.name.backup);
        } else {
            (void)question_send(g->routines,
                                node_of(&step, i),
                                QUESTION_BACKUP_END,
                                0,
                                buf_bytes(&name));
        }
    }
    buf_deinit(&name);
}
