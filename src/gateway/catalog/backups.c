/*
 * This file carries out DOUGONG BACKUP and PULL. Any node relays to those that have the frozen
 * groups, so a tool needs only one address.
 */
#include <inttypes.h>

#include "base/level.h"
#include "base/protocol/error_texts.h"
#include "command/admin/cluster.h"
#include "gateway/catalog/internal.h"
#include "security/audit/log.h"
#include "shard/snapshot/cuts.h"

/* The nodes get so long to shrink their write buffers. A slower one only takes longer to freeze. */
#define READY_US (3u * SECOND_US)
#define READY_PAUSE_MS 10u
/* A chunk may have to wait for the rate limit, and for a slow disk. */
#define CHUNK_MS 20000u
#define CHUNK_TRIPS 60u

/* ---- the node that has a replica ------------------------------------------------------------- */

bool catalog_answer_backup(struct catalog *c, enum catalog_question question, struct bytes about)
{
    struct decoder d = decoder_of(about);
    struct cut_name name = cut_name_decode(&d);
    if (d.has_failed || name.backup == 0 || c->options.cuts == NULL) {
        return false;
    }
    if (question == CATALOG_BACKUP_END) {
        catalog_end_downloads(c, name.backup);
        cuts_end(c->options.cuts, name.backup);
        return true;
    }
    return question == CATALOG_BACKUP_KEEP
               ? cuts_keep(c->options.cuts, &name)
               : cuts_expect(c->options.cuts, name.backup) == STATUS_BUSY;
}

static void on_chunk(const struct cut_asker *asker, struct bytes reply)
{
    catalog_answer_late(asker->owner, asker->node, asker->correlation_id, reply);
}

static uint64_t link_window_bytes(const struct cut_asker *asker)
{
    const struct catalog *c = asker->owner;
    return asker->node != 0 ? peers_link(c->options.peers, asker->node)->window_bytes : 0;
}

bool catalog_serve_chunks(struct catalog *c,
                          uint32_t node,
                          enum catalog_question question,
                          uint64_t correlation_id,
                          struct bytes about)
{
    struct cut_asker asker = {
        .answer = on_chunk,
        .link_window_bytes = question == CATALOG_SECTION ? link_window_bytes : NULL,
        .owner = c,
        .correlation_id = correlation_id,
        .node = node,
    };
    if (c->options.cuts == NULL) {
        return false;
    }
    if (question == CATALOG_SECTION_TAKEN && about.size == sizeof(uint64_t)) {
        cuts_acknowledge(c->options.cuts, node, correlation_id, get_u64_le(about.data));
        return true;
    }
    return (question == CATALOG_CHUNK || question == CATALOG_SECTION) &&
           cuts_read(c->options.cuts, about, &asker);
}

/* ---- the gateway ----------------------------------------------------------------------------- */

static bool ask_about(struct catalog_routine *routine,
                      enum catalog_question question,
                      struct cut_name name)
{
    struct buf about = buf_empty(BUF_UNBOUNDED);
    cut_name_append(&about, &name);
    bool goes_on = routine_ask_nodes(routine, question, buf_bytes(&about));
    buf_deinit(&about);
    return goes_on;
}

static void begin(struct catalog_routine *routine, struct cut_name name)
{
    const struct catalog_options *o = &routine->catalog->options;
    uint64_t end_us = env_now_us(o->env) + READY_US;
    if (cuts_expect(o->cuts, name.backup) == STATUS_TOO_LARGE) {
        resp_write_errorf(&routine->out, "TRYAGAIN %u other backups are running", CUTS_BACKUPS_MAX);
        return;
    }
    routine->catalog->announced_backup = name.backup;
    bool goes_on = ask_about(routine, CATALOG_BACKUP_BEGIN, name);
    while (goes_on && routine->has_yes && env_now_us(o->env) < end_us) {
        goes_on = routine_sleep(routine, READY_PAUSE_MS) &&
                  ask_about(routine, CATALOG_BACKUP_BEGIN, name);
    }
    if (goes_on) {
        resp_write_bulk(&routine->out, o->cluster_id);
    }
}

/*
 * The tool probes twice, and so waits as long as for any command. Nodes that have connected since
 * BEGIN must hear of the backup too, or their groups would vote for the cut and freeze nothing.
 */
static void probe(struct catalog_routine *routine, struct cut_name name)
{
    uint64_t patience_ms = router_request_timeout_ms(routine->catalog->options.router) / 2;
    buf_clear(&routine->answer, 0);
    if (routine_find_lost_groups(routine, patience_ms, &routine->answer)) {
        resp_write_array(&routine->out, 2);
        resp_write_integer(&routine->out,
                           router_slots(routine->catalog->options.router)->group_count);
        resp_write_bulk(&routine->out, buf_bytes(&routine->answer));
        if (routine->catalog->announced_backup != name.backup) {
            (void)ask_about(routine, CATALOG_BACKUP_BEGIN, name);
        }
    }
}

/* END comes after a failure too, and before the file is on its disk. */
static void note_success(struct catalog_routine *routine, struct cut_name name)
{
    const struct catalog_options *o = &routine->catalog->options;
    if (*o->level < LEVEL_MONITORING) {
        (void)routine_fail(routine, "ERR all nodes must be up and upgraded first");
        return;
    }
    if (!ask_about(routine, CATALOG_BACKUP_END, name)) {
        return; /* Full disks take the entry only if they have just heard of a backup. */
    }
    buf_clear(&routine->answer, 0);
    buf_printf(&routine->answer, "%" PRIu64, env_time_ms(o->env));
    struct bytes args[2] = {buf_bytes(&routine->answer)};
    if (routine_ask_metadata(routine, COMMAND_ID_SET, LAST_BACKUP_KEY, args)) {
        env_log(o->env, ENV_LEVEL_INFO, "backup_done backup=%" PRIu64, name.backup);
        audit_note(o->env, AUDIT_EVENT_BACKUP, NULL, "backup %" PRIu64 " done", name.backup);
        resp_write_simple(&routine->out, "OK");
    }
}

/* FOLLOW has its effect on the session (gateway/session/audit.c). */
static void serve_follower(struct catalog_routine *routine, uint64_t every_ms, bool is_noted)
{
    const struct catalog_options *o = &routine->catalog->options;
    if (*o->level < LEVEL_HISTORY) {
        (void)routine_fail(routine, "TRYAGAIN all nodes must be up and upgraded first");
        return;
    }
    buf_clear(&routine->answer, 0);
    buf_printf(&routine->answer, "%" PRIu64 " %" PRIu64, env_time_ms(o->env), every_ms);
    if (bytes_equal_nocase(routine->args[2], "expect")) {
        buf_append_text(&routine->answer, " 1"); /* Older builds read only two numbers. */
    }
    struct bytes args[2] = {buf_bytes(&routine->answer)};
    if (!is_noted || routine_ask_metadata(routine, COMMAND_ID_SET, LAST_DELTA_KEY, args)) {
        resp_write_simple(&routine->out, "OK");
    }
}

static void note_refused_loss(struct catalog_routine *routine)
{
    struct bytes args[2] = {routine->args[3]};
    if (routine_ask_metadata(routine, COMMAND_ID_SET, REFUSED_LOSS_KEY, args)) {
        resp_write_simple(&routine->out, "OK");
    }
}

void catalog_backup(struct catalog_routine *routine)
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
               *routine->catalog->options.level >= LEVEL_SWITCHOVER) {
        note_refused_loss(routine);
    } else if (bytes_equal_nocase(routine->args[2], "delta") ||
               bytes_equal_nocase(routine->args[2], "expect")) {
        serve_follower(routine, name.backup, true);
    } else if (!bytes_equal_nocase(routine->args[2], "end")) {
        (void)routine_fail(routine, ERROR_SYNTAX);
    } else if (ask_about(routine, CATALOG_BACKUP_END, name)) {
        resp_write_simple(&routine->out, "OK");
    }
}

uint64_t catalog_chunk_patience_ms(const struct catalog *c)
{
    return env_patience_ms(c->options.env, CHUNK_MS, CHUNK_TRIPS);
}

void catalog_pull(struct catalog_routine *routine)
{
    struct cut_request request;
    struct cut_pull pull;
    if (cut_pull_read(routine->args[2], &pull)) {
        catalog_pull_download(routine, &pull);
        return;
    }
    if (!cut_request_read(routine->args[2], &request)) {
        (void)routine_fail(routine, "ERR this is no request of `dougong backup`");
        return;
    }
    if (!ask_about(routine, CATALOG_BACKUP_KEEP, request.name) ||
        (routine->has_yes && !routine_ask_chunk(routine,
                                                routine->yes_node,
                                                routine->args[2],
                                                catalog_chunk_patience_ms(routine->catalog)))) {
        return;
    }
    if (routine->answer.size > 0) {
        resp_write_bulk(&routine->out, buf_bytes(&routine->answer));
    } else {
        resp_write_null(&routine->out, routine->resp);
    }
}
