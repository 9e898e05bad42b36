/*
 * These are the steps of a switch-over, and who takes writes after each:
 *
 *   1. Deltas bring the standby close to the source.                   the source
 *   2. The source is demoted: it finishes its votes, and closes.       nobody
 *   3. The standby gets a last delta.                                  nobody
 *   4. The source *hands over*: it takes a moment of the standby.      nobody
 *   5. The standby opens.                                              the standby
 *
 * The source's metadata group decides either step 4 or the undoing of step 2, and never both. So
 * at most one cluster takes writes, however many tools run or die (SWITCH-1).
 */
#include "program/backup/replay/switchover.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/level.h"
#include "base/mem.h"
#include "program/backup/follow.h"
#include "program/backup/replay/internal.h"
#include "program/backup/take_internal.h"

/* Step 1 ends with a delta of this size, or with one that is not much smaller than the last. */
#define SMALL_DELTA_BYTES ((uint64_t)4 * MIB)
#define FULL_COPIES_MAX 2u
#define GO_ON "run this again"
#define OPEN_SOURCE "`dougong restore --promote --accept-loss` opens the source"

struct side {
    const char *name;
    struct replay *replay;
    uint8_t cluster[BACKUP_ID_BYTES];
    uint64_t branch; /* of this call's cuts there; 0 before the first */
    uint64_t clock;
};

struct switchover {
    const struct switchover_options *options;
    struct switchover_result *result;
    struct replay_options replay_options;
    struct side source;
    struct side standby;
    char id[LOAD_ID_BYTES_MAX + 1]; /* of the demotion */
    uint32_t number;                /* likewise */
    bool may_be_demoted;
    bool has_handed_over;
    bool has_base;
    struct moment before; /* The standby was here before the present cut. */
    struct backup_manifest base;
    struct backup_manifest cut;
    struct backup_source *file;
};

/* ---- both clusters --------------------------------------------------------------------------- */

static struct side *side_of(const struct replay *r)
{
    return r == r->switchover->source.replay ? &r->switchover->source : &r->switchover->standby;
}

static enum status blame(struct side *side, enum status s)
{
    struct error *error = &side->replay->switchover->result->error;
    const char *cause = side->replay->restore.link->error.text;
    return s == STATUS_OK ? s : error_set(error, s, "%s: %s", side->name, cause);
}

static enum status run_steps(struct side *side, enum status (*step)(struct restore *restore))
{
    return blame(side, replay_take_steps(side->replay, step));
}

static enum status finish_step(struct replay *r, enum status s)
{
    r->is_done = s == STATUS_OK;
    return s;
}

static enum status look(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    struct client_reply reply = {0};
    if (restore->survey.level < LEVEL_SWITCHOVER) {
        return refuse(r, STATUS_BUSY, "a switch-over needs all nodes to run 0.4.0 or later");
    }
    if (order_of(r)->phase == LOAD_ENDING) {
        return refuse(r, STATUS_BUSY, "it is still opening");
    }
    (void)replay_adopt(r, ID_OF_STANDBY, strlen(ID_OF_STANDBY));
    enum status s = replay_read_clock(r, &side_of(r)->clock);
    s = s == STATUS_OK ? client_call(restore->link, &reply, NULL, "STANDBY CLUSTER") : s;
    if (s != STATUS_OK || reply.value.text.size != BACKUP_ID_BYTES) {
        return s == STATUS_OK ? client_refuse_reply(restore->link) : s;
    }
    bytes_copy(side_of(r)->cluster, reply.value.text);
    return finish_step(r, s);
}

/* Reads the bookmark of the load that this call has found, and gets the pass for it. */
static enum status join_load(struct replay *r)
{
    const struct loading_order *order = order_of(r);
    if (order->number != r->restore.number || order->phase != LOAD_LOADING) {
        return refuse(r, STATUS_EXISTS, "somebody else has opened or emptied it meanwhile");
    }
    (void)replay_adopt(r, ID_OF_STANDBY, strlen(ID_OF_STANDBY));
    enum status s = r->restore.has_pass ? STATUS_OK : restore_begin(&r->restore);
    (void)replay_adopt(r, ID_OF_STANDBY, strlen(ID_OF_STANDBY)); /* It may have moved on. */
    return s == STATUS_OK ? replay_compare_counts(r) : s;
}

/* ---- cuts ------------------------------------------------------------------------------------ */

/* Leaves the cut's manifest in w->cut. `use` may be NULL, and runs while the groups are frozen. */
static enum status cut(struct side *side, enum status (*use)(struct switchover *w, struct take *t))
{
    struct switchover *w = side->replay->switchover;
    struct restore *restore = &side->replay->restore;
    struct backup_take_options options = {.patience_ms = (uint32_t)restore->options->patience_ms};
    w->options->random(w->options->owner, options.id, sizeof options.id);
    struct take *t = take_create(restore->link, &options);
    t->every_ms = interval_of(&w->standby.replay->at.moment);
    restore->retry.is_connected = false; /* The cut gets a connection without a pass. */
    enum status s = STATUS_OK;
    /* The note comes first, as each later cut of another tool must have it in its ancestry. */
    if (side->branch == 0) {
        s = take_announce(t);
        s = s == STATUS_OK ? take_note_ancestor(t, t->id, side->clock / VERSIONS_PER_MS) : s;
        side->branch = s == STATUS_OK ? t->id : 0;
    }
    s = s == STATUS_OK ? take_cut(t) : s;
    if (s == STATUS_OK && memcmp(t->manifest.cluster, side->cluster, BACKUP_ID_BYTES) != 0) {
        s = refuse(side->replay, STATUS_EXISTS, "its addresses are of two clusters");
    }
    t->manifest.sequence = MOMENT_UNLISTED;
    t->manifest.branch = side->branch;
    w->cut = t->manifest;
    s = s == STATUS_OK && use != NULL ? use(w, t) : s;
    take_end(t, s == STATUS_OK);
    take_destroy(t);
    return blame(side, s);
}

static enum status plan_file(struct switchover *w, struct take *t)
{
    struct error obstacle = {.code = STATUS_NOT_FOUND};
    enum status s = take_check_history(t);
    const char *loss = s == STATUS_OK ? moment_find_loss(&w->before, &t->manifest) : NULL;
    if (loss != NULL) {
        return error_set(&t->link->error,
                         STATUS_EXISTS,
                         "it may lack writes that the standby has, since %s; " TIMELINE_DECIDE,
                         loss);
    }
    if (s == STATUS_OK && w->has_base) {
        s = take_plan_delta(t, &w->base, (uint64_t)BACKUP_CHANGED_BYTES_MAX, &w->cut, &obstacle);
    }
    if (s != STATUS_OK || obstacle.code == STATUS_OK) {
        return s;
    }
    if (w->result->full_copies++ == FULL_COPIES_MAX) {
        return error_set(
            &t->link->error,
            STATUS_TOO_LARGE,
            "its history does not last for a full copy; raise history-time and history-size");
    }
    w->options->restore.note("no delta leads on from the standby's moment, so all data is copied");
    w->cut = t->manifest;
    take_plan_all(t);
    return STATUS_OK;
}

static enum status write_file(struct switchover *w, struct take *t)
{
    const struct switchover_options *o = w->options;
    struct backup_writer_config config = {0};
    enum status s = plan_file(w, t);
    s = s == STATUS_OK ? o->create_file(o->owner, &config.sink, &w->file, &t->link->error) : s;
    if (s != STATUS_OK) {
        return s;
    }
    struct backup_writer *writer = backup_writer_create(&config);
    s = take_begin_file(t, writer, &w->cut);
    s = s == STATUS_OK ? take_copy(t) : s;
    backup_writer_destroy(writer);
    return s;
}

/* ---- deltas for the standby ------------------------------------------------------------------ */

static bool is_whole(const struct replay *r)
{
    return !r->differs && !r->restore.survey.has_gap;
}

/* An empty delta tells a tool that follows to stand back. */
static enum status announce(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    enum status s = join_load(r);
    struct delta notice = {.to = r->at};
    notice.to.is_switching = notice.to.has_switched = true;
    return finish_step(r, s == STATUS_OK && is_whole(r) ? replay_send_delta(r, &notice) : s);
}

/* A delta fits any moment between its base and its cut (SWITCH-4). */
static bool has_reached(const struct replay *r, const struct backup_manifest *base)
{
    struct moment from = moment_of(base);
    return is_whole(r) && memcmp(from.cluster, r->at.moment.cluster, BACKUP_ID_BYTES) == 0 &&
           !moment_precedes(&r->at.moment, &from);
}

/* Another tool may advance both, so the moment is read after the base. */
static enum status read_base(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    struct switchover *w = r->switchover;
    struct client_reply reply;
    enum status s = join_load(r);
    s = s == STATUS_OK ? client_call(restore->link, &reply, NULL, "STANDBY BASE") : s;
    w->has_base =
        s == STATUS_OK && backup_manifest_decode(reply.value.text, &w->base, NULL) == STATUS_OK;
    s = s == STATUS_OK ? restore_survey(restore) : s;
    s = s == STATUS_OK ? join_load(r) : s;
    w->has_base = w->has_base && has_reached(r, &w->base);
    w->before = r->at.moment;
    return finish_step(r, s);
}

static enum status check_file(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    struct preflight_limits limits;
    struct error all = {0};
    enum status s = preflight_ask(restore->link, &limits);
    replay_check_data(restore, &limits, &all);
    return finish_step(r, s == STATUS_OK ? preflight_conclude(restore->link, &all) : s);
}

/* Another tool may bring a later cut meanwhile, which serves as well. */
static enum status apply_file(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    const struct moment *at = &r->at.moment;
    enum status s = join_load(r);
    if (s != STATUS_OK) {
        return s;
    }
    bool is_overtaken =
        !moment_equal(at, &r->switchover->before) && moment_precedes(&r->file.moment, at);
    if (!moment_equal(at, &r->file.moment) && !is_overtaken) {
        return replay_apply(r, &r->file);
    }
    if (!is_whole(r)) {
        return refuse(r, STATUS_CORRUPT, REPLAY_DIFFERS);
    }
    /* If the reply to the commit was lost, the base is not stored yet. */
    s = is_overtaken ? STATUS_OK : replay_store_base(r, backup_chain_manifest(r->file.chain));
    return finish_step(r, s == STATUS_OK ? replay_check_promotion(r) : s);
}

/* Brings the standby to a cut that begins now, and checks that it could open with that. */
static enum status transfer(struct switchover *w, uint64_t *out_bytes)
{
    struct replay *r = w->standby.replay;
    struct error *error = &w->result->error;
    enum status s = run_steps(&w->standby, read_base);
    s = s == STATUS_OK ? cut(&w->source, write_file) : s;
    if (s == STATUS_NOT_FOUND) { /* A restart has taken a frozen group away. */
        s = cut(&w->source, write_file);
    }
    if (s != STATUS_OK) {
        return s;
    }
    r->file = (struct timeline_file){backup_file_of(&w->cut), .moment = moment_of(&w->cut)};
    s = backup_chain_open_one(w->file, (struct bytes){0}, NULL, &r->file.chain, error);
    s = s == STATUS_OK ? backup_chain_check(r->file.chain, error) : s;
    if (s == STATUS_OK) {
        *out_bytes = backup_chain_summary(r->file.chain)->counts.bytes;
        s = run_steps(&w->standby, check_file);
    }
    s = s == STATUS_OK ? run_steps(&w->standby, apply_file) : s;
    replay_close_file(r, &r->file);
    return s;
}

static enum status catch_up(struct switchover *w)
{
    for (uint64_t before = UINT64_MAX, bytes = 0;; before = bytes) {
        enum status s = transfer(w, &bytes);
        if (s != STATUS_OK ||
            (w->cut.is_delta && (bytes <= SMALL_DELTA_BYTES || bytes > before / 2))) {
            return s;
        }
    }
}

/* ---- the source ------------------------------------------------------------------------------ */

static enum status reach_source(struct switchover *w)
{
    enum status s = run_steps(&w->source, look);
    w->result->lacks_source = s != STATUS_OK;
    return s;
}

static enum status send_demotion(struct switchover *w, const char *option)
{
    struct client_reply reply;
    return client_call(w->options->source,
                       &reply,
                       NULL,
                       "LOAD DEMOTE %s %" PRIu32 "%s",
                       w->id,
                       w->number,
                       option);
}

static enum status demote(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    struct switchover *w = r->switchover;
    enum status s = send_demotion(w, "");
    w->may_be_demoted |= client_last_error(restore->link, s) != CLIENT_NO_PERMISSION;
    return finish_step(r, s);
}

static enum status send_undo(void *context)
{
    return send_demotion(context, " UNDO");
}

/* This takes no survey, because a group that is down must not keep the others closed. */
static enum status undo(struct switchover *w)
{
    struct client_retry *retry = &w->source.replay->restore.retry;
    retry->is_hopeless = retry->is_connected = false;
    return client_persist(retry, send_undo, w);
}

/* Both clusters have the same data now, so the standby's cut needs no records to be the source's.
 */
static enum status hand_over(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    struct switchover *w = r->switchover;
    restore->number = w->number;
    enum status s = join_load(r);
    if (s != STATUS_OK || !loading_can_be_undone(order_of(r))) {
        return finish_step(r, s);
    }
    struct delta d = {.to = {.moment = moment_of(&w->cut),
                             .counts_crc = bookmark_counts_crc(w->cut.keys),
                             .has_events = w->standby.replay->at.has_events,
                             .has_switched = true,
                             .is_handover = true}};
    if (bookmark_counts_crc(restore->survey.keys) != d.to.counts_crc) {
        return refuse(r, STATUS_CORRUPT, "it has other numbers of keys than the standby");
    }
    d.floor = d.to.moment.operations;
    d.to.lead = lead_over(r, w->source.clock, d.floor);
    s = replay_store_base(r, &w->cut);
    return finish_step(r, s == STATUS_OK ? replay_send_delta(r, &d) : s);
}

/* The last delta has raised the counters above all tokens of the source (SWITCH-2). */
static enum status open_standby(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    struct switchover *w = r->switchover;
    ensure(w->has_handed_over);
    enum status s = restore_check_not_given_up(restore);
    if (s != STATUS_OK || has_ended(r)) {
        return finish_step(r, s == STATUS_OK ? restore_confirm(restore) : s);
    }
    if (restore->survey.has_gap) {
        return refuse(r, STATUS_CORRUPT, "it has been through `dougong recover`");
    }
    if (!w->options->has_lock_delay) {
        restore->lock_delay_ms = order_of(w->source.replay)->lock_delay_ms;
    }
    s = replay_expect_deltas(r);
    return finish_step(r, s == STATUS_OK ? restore_end(restore) : s);
}

/* ---- the whole ------------------------------------------------------------------------------- */

/* The id names both loads, so it fits neither another attempt nor the opposite direction. */
static void name_demotion(struct switchover *w, uint32_t number)
{
    w->number = number;
    (void)snprintf(w->id,
                   sizeof w->id,
                   ID_OF_STANDBY "%.*s-%08" PRIx32 "%08" PRIx32,
                   ID_PART_BYTES,
                   backup_id_text(w->standby.cluster).text,
                   number,
                   order_of(w->standby.replay)->number);
}

/* Much time may have passed since the source handed over. */
static enum status check_standby_kept_all(struct switchover *w)
{
    enum status s = cut(&w->standby, NULL);
    const char *loss =
        s == STATUS_OK ? moment_find_loss(&w->source.replay->at.moment, &w->cut) : NULL;
    return loss == NULL
               ? s
               : error_set(
                     &w->result->error,
                     STATUS_EXISTS,
                     "the standby may lack writes that the source has, since %s; " OPEN_SOURCE,
                     loss);
}

static enum status find_state(struct switchover *w)
{
    const struct loading_state *source = &w->source.replay->restore.survey.decided;
    struct replay *standby = w->standby.replay;
    struct error *error = &w->result->error;
    name_demotion(w, source->order.number);
    standby->restore.number = order_of(standby)->number;
    bool is_begun =
        loading_is_standby(source) && bytes_equal_text(loading_id(&source->order), w->id);
    if (is_begun && !loading_can_be_undone(&source->order)) {
        w->has_handed_over = true;
        w->result->was_complete = has_ended(standby);
        return has_ended(standby) ? STATUS_OK : check_standby_kept_all(w);
    }
    if (!loading_is_standby(&standby->restore.survey.decided) ||
        memcmp(standby->at.moment.cluster, w->source.cluster, BACKUP_ID_BYTES) != 0) {
        return error_set(error,
                         STATUS_EXISTS,
                         "the cluster of --connect is no standby of that of --source");
    }
    if (!is_begun && loading_shuts_out(source)) {
        return error_set(error,
                         STATUS_EXISTS,
                         "the cluster of --source takes no writes itself; finish its switch-over "
                         "or its restore first");
    }
    w->may_be_demoted = is_begun;
    name_demotion(w, source->order.number + (is_begun ? 0 : 1));
    return STATUS_OK;
}

static enum status warn_without_history(struct switchover *w, struct take *t)
{
    if (take_check_history(t) == STATUS_INVALID) {
        w->options->restore.note("the standby keeps no history; its deltas and the way back need "
                                 "`CONFIG SET history-time 1h`");
    }
    return STATUS_OK;
}

static enum status close_source(struct switchover *w)
{
    uint64_t bytes = 0;
    w->options->restore.note("the source stops taking writes; if this is interrupted, " GO_ON
                             ", or with --abort");
    enum status s = run_steps(&w->source, demote);
    s = s == STATUS_OK ? transfer(w, &bytes) : s;
    s = s == STATUS_OK ? cut(&w->standby, warn_without_history) : s;
    s = s == STATUS_OK ? run_steps(&w->source, hand_over) : s;
    w->has_handed_over = s == STATUS_OK;
    return s;
}

/* A standby that somebody has promoted meanwhile must stay the only cluster with writes. */
static enum status back_out(struct switchover *w, enum status s)
{
    struct error *error = &w->result->error;
    if (w->has_handed_over) {
        return error_advise(
            error,
            s,
            "the source has handed over, but the standby may not have opened; " GO_ON);
    }
    if (!w->may_be_demoted) {
        return error_advise(error, s, "this run has left the source as it was");
    }
    if (!has_ended(w->standby.replay) && undo(w) == STATUS_OK) {
        return error_advise(error, s, "the source takes writes again");
    }
    return error_advise(error, s, "the source may take no writes now; " GO_ON ", or with --abort");
}

static enum status switch_over(struct switchover *w)
{
    enum status s = run_steps(&w->standby, look);
    s = s == STATUS_OK ? reach_source(w) : s;
    s = s == STATUS_OK ? find_state(w) : s;
    if (s != STATUS_OK) {
        return s;
    }
    if (!w->has_handed_over) {
        s = run_steps(&w->standby, announce);
        s = s == STATUS_OK && !w->may_be_demoted ? catch_up(w) : s;
    }
    uint64_t closed_ms = now_ms(w->source.replay);
    s = s == STATUS_OK && !w->has_handed_over ? close_source(w) : s;
    s = s == STATUS_OK ? run_steps(&w->standby, open_standby) : s;
    w->result->paused_ms = now_ms(w->source.replay) - closed_ms;
    w->result->lock_delay_ms = w->standby.replay->restore.lock_delay_ms;
    return s == STATUS_OK ? s : back_out(w, s);
}

/* A standby that is lost may be away, or an empty cluster may have taken its addresses. */
static enum status check_not_promoted(struct switchover *w, const struct loading_order *demotion)
{
    struct error *error = &w->result->error;
    enum status s = run_steps(&w->standby, look);
    if (has_ended(w->standby.replay)) {
        return error_set(error,
                         STATUS_EXISTS,
                         "somebody has promoted or restored the cluster of --connect, so the "
                         "source stays closed");
    }
    name_demotion(w, demotion->number);
    if (s == STATUS_OK && !bytes_equal_text(loading_id(demotion), w->id)) {
        bool is_empty = w->standby.replay->restore.survey.count == 0 &&
                        memcmp(w->standby.cluster, w->source.cluster, BACKUP_ID_BYTES) != 0;
        s = error_set(error,
                      is_empty ? STATUS_IO : STATUS_EXISTS,
                      "the cluster of --connect is not the standby of this switch-over");
    }
    if (s != STATUS_IO && s != STATUS_BUSY) {
        return s;
    }
    (void)error_advise(error, s, "make sure that nobody promotes the standby, or has done so");
    w->options->restore.note(error->text);
    return STATUS_OK;
}

static enum status abort_switchover(struct switchover *w)
{
    const struct loading_state *source = &w->source.replay->restore.survey.decided;
    struct error *error = &w->result->error;
    enum status s = reach_source(w);
    w->result->was_complete = s == STATUS_OK && !loading_shuts_out(source);
    if (s != STATUS_OK || w->result->was_complete) {
        return s;
    }
    if (!loading_is_standby(source) || !loading_can_be_undone(&source->order)) {
        return error_set(
            error,
            STATUS_EXISTS,
            "%s",
            source->order.is_demotion
                ? "the source has handed over already; run this without --abort. If the standby is "
                  "lost for good, " OPEN_SOURCE
                : "the cluster of --source has begun no switch-over");
    }
    s = check_not_promoted(w, &source->order);
    if (s != STATUS_OK) {
        return s;
    }
    w->number = source->order.number;
    w->result->lock_delay_ms = source->order.lock_delay_ms;
    w->id[bytes_copy(w->id, loading_id(&source->order)).size] = '\0';
    return blame(&w->source, undo(w));
}

static struct side side_create(struct switchover *w, const char *name, struct client_link *link)
{
    struct replay *r = replay_create(link, &w->replay_options);
    r->switchover = w;
    r->is_standby = r->promotes = true;
    return (struct side){.name = name, .replay = r};
}

static enum status run(const struct switchover_options *options,
                       struct switchover_result *out_result,
                       enum status (*steps)(struct switchover *w))
{
    struct switchover *w = mem_alloc_zero(sizeof *w);
    *out_result = (struct switchover_result){0};
    w->options = options;
    w->result = out_result;
    w->replay_options.restore = options->restore;
    w->source = side_create(w, "the source", options->source);
    w->standby = side_create(w, "the standby", options->standby);
    enum status s = steps(w);
    replay_destroy(w->source.replay);
    replay_destroy(w->standby.replay);
    mem_free(w);
    return s;
}

enum status backup_switchover(const struct switchover_options *options,
                              struct switchover_result *out_result)
{
    return run(options, out_result, switch_over);
}

enum status backup_switchover_abort(const struct switchover_options *options,
                                    struct switchover_result *out_result)
{
    return run(options, out_result, abort_switchover);
}
