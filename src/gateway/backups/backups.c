/*
 * This file carries out DOUGONG BACKUP and PULL. Any node relays to those that have the frozen
 * groups, so a tool needs only one address.
 */
#include <inttypes.h>

#include "base/level.h"
#include "base/protocol/error_texts.h"
#include "command/admin/cluster.h"
#include "gateway/backups/internal.h"
#include "model/format/partial_cut.h"
#include "security/audit/log.h"
#include "shard/snapshot/cuts.h"

/* The nodes get so long to shrink their write buffers. A slower one only takes longer to freeze. */
#define READY_US (3u * SECOND_US)
#define READY_PAUSE_MS 10u
/* A chunk may have to wait for the rate limit, and for a slow disk. */
#define CHUNK_MS 20000u
#define CHUNK_TRIPS 60u

/* ---- the node that has a replica ------------------------------------------------------------- */

static bool answer_about_cut(void *state, const struct peer_question *q)
{
    struct gateway_backups *g = state;
    struct decoder d = decoder_of(q->about);
    struct cut_name name = cut_name_decode(&d);
    if (d.has_failed || name.backup == 0 || g->cuts == NULL) {
        return false;
    }
    if (q->kind == QUESTION_BACKUP_END) {
        downloads_end(g, name.backup);
        cuts_end(g->cuts, name.backup);
        return true;
    }
    return q->kind == QUESTION_BACKUP_KEEP ? cuts_keep(g->cuts, &name)
                                           : cuts_expect(g->cuts, name.backup) == STATUS_BUSY;
}

bool backups_keep(struct gateway_backups *g, struct bytes about)
{
    return answer_about_cut(g, &(struct peer_question){QUESTION_BACKUP_KEEP, .about = about});
}

static void on_chunk(const struct cut_asker *asker, struct bytes reply)
{
    const struct gateway_backups *g = asker->owner;
    question_answer_late(g->routines, asker->node, asker->correlation_id, reply);
}

static uint64_t link_window_bytes(const struct cut_asker *asker)
{
    const struct gateway_backups *g = asker->owner;
    return asker->node != 0 ? peers_link(g->peers, asker->node)->window_bytes : 0;
}

static bool serve_chunks(void *state, const struct peer_question *q)
{
    struct gateway_backups *g = state;
    struct cut_asker asker = {
        .answer = on_chunk,
        .link_window_bytes = q->kind == QUESTION_SECTION ? link_window_bytes : NULL,
        .owner = g,
        .correlation_id = q->correlation_id,
        .node = q->node,
    };
    return g->cuts != NULL && cuts_read(g->cuts, q->about, &asker);
}

static bool note_taken(void *state, const struct peer_question *q)
{
    struct gateway_backups *g = state;
    if (g->cuts == NULL || q->about.size != sizeof(uint64_t)) {
        return false;
    }
    cuts_acknowledge(g->cuts, q->node, q->correlation_id, get_u64_le(q->about.data));
    return true;
}

/* The sum changes while one of the groups that this node leads works through a backlog. */
static bool answer_about_backlogs(void *state, const struct peer_question *q)
{
    const struct gateway_backups *g = state;
    struct lost_groups lost = lost_groups_of(q->about);
    uint64_t steps = 0;
    for (uint32_t i = 0; i <= router_slots(g->routines->router)->group_count; i++) {
        const struct replica *r = g->groups[i].replica;
        if (r != NULL && lost_groups_has(&lost, i) && replica_is_leader(r) &&
            replica_applied(r) < replica_commit_index(r)) {
            steps += shard_apply_steps(g->groups[i].shard);
        }
    }
    buf_append_u64(q->text, steps);
    return true;
}

/* ---- the gateway ----------------------------------------------------------------------------- */

static bool ask_about(struct routine *routine, enum question_kind question, struct cut_name name)
{
    struct buf about = buf_empty(BUF_UNBOUNDED);
    cut_name_append(&about, &name);
    bool goes_on = routine_ask_nodes(routine, question, buf_bytes(&about));
    buf_deinit(&about);
    return goes_on;
}

static void begin(struct routine *routine, struct cut_name name)
{
    const struct gateway_backups *g = backups_of(routine);
    uint64_t end_us = env_now_us(routine->all->env) + READY_US;
    if (cuts_expect(g->cuts, name.backup) == STATUS_TOO_LARGE) {
        resp_write_errorf(&routine->out, "TRYAGAIN %u other backups are running", CUTS_BACKUPS_MAX);
        return;
    }
    backups_of(routine)->announced_backup = name.backup;
    bool goes_on = ask_about(routine, QUESTION_BACKUP_BEGIN, name);
    while (goes_on && routine->has_yes && env_now_us(routine->all->env) < end_us) {
        goes_on = routine_sleep(routine, READY_PAUSE_MS) &&
                  ask_about(routine, QUESTION_BACKUP_BEGIN, name);
    }
    if (goes_on) {
        resp_write_bulk(&routine->out, g->cluster_id);
    }
}

static bool sum_backlog_steps(struct routine *routine, struct bytes groups, uint64_t *inout_steps)
{
    if (!routine_ask_nodes(routine, QUESTION_BACKLOGS, groups)) {
        return false;
    }
    struct bytes answers = buf_bytes(&routine->out);
    for (struct resp_value answer; resp_value_read(&answers, &answer) == STATUS_OK;) {
        *inout_steps += answer.text.size == sizeof(uint64_t) ? get_u64_le(answer.text.data) : 0;
    }
    buf_clear(&routine->out, 0);
    return true;
}

/*
 * The tool probes twice, and so waits as long as for any command. Nodes that have connected since
 * BEGIN must hear of the backup too, or their groups would vote for the cut and freeze nothing.
 */
static void probe(struct routine *routine, struct cut_name name)
{
    uint64_t patience_ms = router_request_timeout_ms(routine->all->router) / 2;
    struct buf lost = buf_empty(BUF_UNBOUNDED);
    uint64_t steps = 0;
    if (routine_find_lost_groups(routine, LAST_BACKUP_KEY, patience_ms, &lost) &&
        (lost.size == 0 || sum_backlog_steps(routine, buf_bytes(&lost), &steps))) {
        resp_write_array(&routine->out, steps > 0 ? 3 : 2);
        resp_write_integer(&routine->out, router_slots(routine->all->router)->group_count);
        resp_write_bulk(&routine->out, buf_bytes(&lost));
        if (steps > 0) {
            resp_write_integer(&routine->out, (int64_t)steps);
        }
        if (backups_of(routine)->announced_backup != name.backup) {
            (void)ask_about(routine, QUESTION_BACKUP_BEGIN, name);
        }
    }
    buf_deinit(&lost);
}

bool backups_note_time(struct routine *routine)
{
    buf_clear(&routine->answer, 0);
    buf_printf(&routine->answer, "%" PRIu64, env_time_ms(routine->all->env));
    struct bytes args[2] = {buf_bytes(&routine->answer)};
    return routine_ask_metadata(routine, COMMAND_ID_SET, LAST_BACKUP_KEY, args);
}

/* END comes after a failure too, and before the file is on its disk. */
static void note_success(struct routine *routine, struct cut_name name)
{
    struct env *env = routine->all->env;
    if (!routine_has_level(routine,
                           LEVEL_MONITORING,
                           "ERR all nodes must be up and upgraded first")) {
        return;
    }
    if (!ask_about(routine, QUESTION_BACKUP_END, name)) {
        return; /* Full disks take the entry only if they have just heard of a backup. */
    }
    if (backups_note_time(routine)) {
        env_log(env, ENV_LEVEL_INFO, "backup_done backup=%" PRIu64, name.backup);
        audit_note(env, AUDIT_EVENT_BACKUP, NULL, "backup %" PRIu64 " done", name.backup);
        resp_write_simple(&routine->out, "OK");
    }
}

/* FOLLOW has its effect on the session (gateway/session/audit.c). */
static void serve_follower(struct routine *routine, uint64_t every_ms, bool is_noted)
{
    if (!routine_has_level(routine, LEVEL_HISTORY, LOAD_AWAITS_UPGRADE)) {
        return;
    }
    buf_clear(&routine->answer, 0);
    buf_printf(&routine->answer, "%" PRIu64 " %" PRIu64, env_time_ms(routine->all->env), every_ms);
    if (bytes_equal_nocase(routine->args[2], "expect")) {
        buf_append_text(&routine->answer, " 1"); /* Older builds read only two numbers. */
    }
    struct bytes args[2] = {buf_bytes(&routine->answer)};
    routine_confirm(routine,
                    !is_noted ||
                        routine_ask_metadata(routine, COMMAND_ID_SET, LAST_DELTA_KEY, args));
}

static void run_backup(struct routine *routine)
{
    struct cut_name name = {0};
    /* An interval of 0 says that no further delta is to be expected. */
    bool is_retiring =
        bytes_equal_nocase(routine->args[2], "delta") && bytes_equal_text(routine->args[3], "0");
    if (!is_retiring && !cluster_backup_id_read(routine->args[3], &name.backup, &routine->out)) {
        return;
    }
    if (bytes_equal_nocase(routine->args[2], "begin")) {
        begin(routine, name);
    } else if (bytes_equal_nocase(routine->args[2], "probe")) {
        probe(routine, name);
    } else if (bytes_equal_nocase(routine->args[2], "done")) {
        note_success(routine, name);
    } else if (bytes_equal_nocase(routine->args[2], "follow")) {
        serve_follower(routine, name.backup, false);
    } else if (bytes_equal_nocase(routine->args[2], "loss") &&
               *routine->all->level >= LEVEL_SWITCHOVER) {
        struct bytes id[2] = {routine->args[3]};
        routine_confirm(routine,
                        routine_ask_metadata(routine, COMMAND_ID_SET, REFUSED_LOSS_KEY, id));
    } else if (bytes_equal_nocase(routine->args[2], "delta") ||
               bytes_equal_nocase(routine->args[2], "expect")) {
        serve_follower(routine, name.backup, true);
    } else if (!bytes_equal_nocase(routine->args[2], "end")) {
        (void)routine_fail(routine, ERROR_SYNTAX);
    } else if (ask_about(routine, QUESTION_BACKUP_END, name)) {
        resp_write_simple(&routine->out, "OK");
    }
}

uint64_t backups_chunk_patience_ms(const struct gateway_backups *g)
{
    return env_patience_ms(g->routines->env, CHUNK_MS, CHUNK_TRIPS);
}

static void run_pull(struct routine *routine)
{
    struct cut_request request;
    struct cut_pull pull;
    if (cut_pull_read(routine->args[2], &pull)) {
        downloads_pull(routine, &pull);
        return;
    }
    if (!cut_request_read(routine->args[2], &request)) {
        (void)routine_fail(routine, "ERR this is no request of `dougong backup`");
        return;
    }
    if (!ask_about(routine, QUESTION_BACKUP_KEEP, request.name) ||
        (routine->has_yes && !routine_ask_node(routine,
                                               routine->yes_node,
                                               QUESTION_CHUNK,
                                               routine->args[2],
                                               backups_chunk_patience_ms(backups_of(routine))))) {
        return;
    }
    if (routine->answer.size > 0) {
        resp_write_bulk(&routine->out, buf_bytes(&routine->answer));
    } else {
        resp_write_null(&routine->out, routine->resp);
    }
}

/* ---- the service ----------------------------------------------------------------------------- */

static void init(void *state)
{
    list_init(&((struct gateway_backups *)state)->downloads);
}

static void on_connected(void *state, uint32_t node)
{
    (void)node;
    ((struct gateway_backups *)state)->announced_backup = 0;
}

static void end_downloads(void *state)
{
    downloads_end(state, 0);
}

const struct service backups_service = {
    .preparations[PREPARE_BACKUP] = {.run = run_backup},
    .preparations[PREPARE_PULL] = {.run = run_pull},
    .preparations[PREPARE_RECORDS] = {.run = records_serve},
    .preparations[PREPARE_LOAD] = {.run = load_serve},
    .preparations[PREPARE_STANDBY] = {.run = standby_serve},
    .questions[QUESTION_BACKUP_BEGIN] = {.answer = answer_about_cut},
    .questions[QUESTION_BACKUP_KEEP] = {.answer = answer_about_cut, .ends_at_yes = true},
    .questions[QUESTION_BACKUP_END] = {.answer = answer_about_cut},
    .questions[QUESTION_CHUNK] = {.answer = serve_chunks, .is_deferred = true},
    .questions[QUESTION_SECTION] = {.answer = serve_chunks, .is_deferred = true},
    .questions[QUESTION_SECTION_TAKEN] = {.answer = note_taken, .is_deferred = true},
    .questions[QUESTION_BACKLOGS] = {.answer = answer_about_backlogs,
                                     .level = LEVEL_BACKLOGS,
                                     .gathers = true},
    .init = init,
    .connected = on_connected,
    .answered = downloads_answered,
    .stop = end_downloads,
    .deinit = end_downloads,
};
