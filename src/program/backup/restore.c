/*
 * Each attempt opens a connection, asks the cluster how far it is, and goes on from there. So a
 * lost node, a split and an earlier process that was killed are all the same case.
 */
#include "program/backup/restore.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/level.h"
#include "base/mem.h"
#include "program/backup/catalog.h"
#include "program/backup/flush.h"
#include "program/backup/restore_steps.h"
#include "program/backup/settings.h"
#include "program/backup/take.h"

#define PATIENCE_MS 60000u
#define GO_ON "run the same command again to go on, or give the restore up with --abort"

/* The floor that is advised lies this far above a backup's tokens: twelve days of a clock. */
#define FLOOR_MARGIN (UINT64_C(1) << 40)
/* Tokens that are further ahead of their own time were put there by hand, and may be so again. */
#define CARRIED_LEAD_MAX (2 * FLOOR_MARGIN)

/* ---- asking ---------------------------------------------------------------------------------- */

static enum status give_up(struct restore *r, struct bytes id)
{
    struct client_reply reply;
    return client_call(r->link, &reply, &id, "LOAD ABORT");
}

enum status restore_survey(struct restore *r)
{
    struct survey *sum = &r->survey;
    struct loading_report report;
    struct client_reply reply;
    /* A standby asks often, and only the older command is logged. */
    bool is_quiet = r->takes_deltas && sum->level >= LEVEL_HISTORY;
    enum status s = client_call(r->link, &reply, NULL, "%s STATE", is_quiet ? "STANDBY" : "LOAD");
    if (s != STATUS_OK) {
        return s;
    }
    struct decoder d = decoder_of(reply.value.text);
    loading_report_decode(&d, &report);
    *sum = (struct survey){.decided = report.state, .has_writes = report.state.has_writes};
    sum->level = report.level;
    sum->has_gap = report.state.has_gap;
    do {
        loading_report_decode(&d, &report);
        if (d.has_failed) {
            return client_refuse_reply(r->link);
        }
        feed_note(&r->feed, &report);
        for (unsigned i = 0; i < DATABASES_STORED; i++) {
            sum->keys[i] += report.keys[i];
        }
        sum->count += loading_report_count(&report);
        sum->bytes += report.state.progress.bytes;
        sum->counter = MAX(sum->counter, report.counter);
        sum->level = MIN(sum->level, report.level);
        sum->has_writes = sum->has_writes || report.state.has_writes;
        sum->has_gap = sum->has_gap || report.state.has_gap;
    } while (d.rest.size > 0);
    return STATUS_OK;
}

static enum status survey_and_attempt(void *context)
{
    struct restore *r = context;
    uint64_t sent_bytes = r->feed.sent_bytes;
    enum status s = restore_survey(r);
    s = s == STATUS_OK && r->attempt != NULL ? r->attempt(r) : s;
    if (r->feed.sent_bytes > sent_bytes) {
        r->retry.end_ms = 0; /* Only time without progress counts. */
    }
    r->retry.is_hopeless = r->retry.is_hopeless || r->feed.has_bad_file;
    return s;
}

static enum status reconnect(void *owner)
{
    struct restore *r = owner;
    enum status s = r->link->connect(r->link);
    r->has_pass = false;
    r->has_connected = r->has_connected || s == STATUS_OK;
    r->is_locked_out = s == STATUS_INVALID;
    return s;
}

enum status restore_persist(struct restore *r, enum status (*attempt)(struct restore *r))
{
    r->attempt = attempt;
    r->retry.is_hopeless = false;
    enum status s = r->has_connected ? STATUS_OK : client_connect(&r->retry);
    s = s == STATUS_OK ? client_persist(&r->retry, survey_and_attempt, r) : s;
    if (s != STATUS_OK && feed_has_flights(&r->feed)) {
        r->retry.is_connected = false; /* Their replies would be taken for those of others. */
    }
    return s;
}

static bool may_be_overtaken(const struct restore *r, enum status s)
{
    if ((s != STATUS_INVALID && s != STATUS_CORRUPT) || r->feed.has_bad_file) {
        return false;
    }
    /* An END whose connection is lost may still arrive, also that of an earlier process. */
    if (r->has_sent_end || client_last_error(r->link, s) == CLIENT_LOADED) {
        return r->survey.decided.order.phase != LOAD_ENDED && !r->is_locked_out;
    }
    /* Without a moment, nothing would show that somebody else has ended the load too early. */
    return r->takes_deltas && r->number != 0;
}

bool restore_was_overtaken(struct restore *r, enum status *s)
{
    const struct error cause = r->link->error;
    const struct loading_order *order = &r->survey.decided.order;
    const struct loading_order before = *order;
    if (!may_be_overtaken(r, *s)) {
        return false;
    }
    /* This reply proves it, even if the cluster should not answer again. */
    if (client_last_error(r->link, *s) == CLIENT_LOADED) {
        return true;
    }
    enum status asked = restore_persist(r, NULL);
    if (asked == STATUS_IO || asked == STATUS_BUSY) {
        *s = asked;
        return false;
    }
    bool has_moved = asked == STATUS_OK && (order->phase != before.phase ||
                                            order->delta.attempt != before.delta.attempt ||
                                            order->delta.decided != before.delta.decided);
    r->link->error = cause;
    return has_moved;
}

/* ---- beginning ------------------------------------------------------------------------------- */

/* The backup's users would replace them. */
static enum status check_no_users(struct restore *r)
{
    struct backup_catalog catalog;
    enum status s = backup_catalog_read(r->link, &catalog, NULL);
    if (s == STATUS_OK && catalog.users > 0 && !r->options->flushes) {
        return error_set(&r->link->error,
                         STATUS_EXISTS,
                         "the cluster is not empty: it has users; with --flush those of the backup "
                         "replace them");
    }
    return s;
}

enum status restore_check_level(struct restore *r, unsigned level)
{
    if (level > MAX(r->survey.level, LEVEL_BACKUP)) {
        return error_set(&r->link->error,
                         STATUS_BUSY,
                         "the backup needs level %u of the cluster; upgrade all nodes",
                         level);
    }
    return STATUS_OK;
}

/*
 * Returns a number above the old cluster's tokens, or one below the backup's if none is known. A
 * promotion puts tokens ahead of clocks that are right, and such a lead only shrinks (LOAD-6).
 */
static uint64_t known_floor(const struct restore *r)
{
    const struct backup_summary *old = r->summary;
    uint64_t floor = MAX(r->survey.counter, r->options->token_floor);
    if (floor >= old->operations || old->time_ms > r->survey.counter / VERSIONS_PER_MS) {
        return floor;
    }
    uint64_t lead = old->operations - old->time_ms * VERSIONS_PER_MS;
    return lead <= CARRIED_LEAD_MAX ? r->survey.counter + lead + WIDE_LEAD_MS * VERSIONS_PER_MS
                                    : floor;
}

/* The old cluster went on after the backup, and only a right clock is above its tokens (LOAD-6). */
static enum status check_fit(struct restore *r)
{
    if (r->options->token_floor > LOAD_FLOOR_MAX) {
        return error_set(&r->link->error, STATUS_INVALID, "--token-floor must be below 2^53");
    }
    enum status s = restore_check_level(r, r->summary->level);
    if (s != STATUS_OK) {
        return s;
    }
    if (known_floor(r) < r->summary->operations) {
        return error_set(
            &r->link->error,
            STATUS_INVALID,
            "the backup has tokens up to %" PRIu64 ", but this cluster's clocks give "
            "only %" PRIu64
            "; set them right, or if the old cluster's were ahead, give --token-floor %" PRIu64
            " or another number above its last token",
            r->summary->operations,
            r->survey.counter,
            r->summary->operations + FLOOR_MARGIN);
    }
    return r->survey.count == 0 ? check_no_users(r) : STATUS_OK;
}

/* The limit that counts is the one with which the cluster will open (LOAD-11). */
static void check_maxmemory(struct restore *r, struct preflight_limits *l, struct error *all)
{
    const struct evict_settings *limit = &r->summary->settings.limit;
    uint64_t bytes = r->summary->counted_bytes;
    struct error own;
    if (limit->version == 0 || r->options->keeps_settings) {
        preflight_check_maxmemory(l, bytes, all);
        return;
    }
    l->evicts = limit->policy != EVICT_NOEVICTION;
    if (limit->max_bytes == 0 || bytes <= limit->max_bytes) {
        return;
    }
    (void)error_set(
        &own,
        STATUS_TOO_LARGE,
        "the data has %" PRIu64 " bytes, so the backup's own settings (%s) would evict "
        "keys or refuse writes; give --keep-settings, and set them as you want afterwards",
        bytes,
        backup_settings_text(&r->summary->settings).text);
    error_join(all, own.code, own.text);
}

static struct backup_chain *chain_of(struct restore *r)
{
    return r->feed.chain;
}

static void check_chain(struct restore *r, const struct preflight_limits *l, struct error *all)
{
    preflight_check_backup(l, r->feed.chain, r->options->note, all);
}

/* This passes only once, so that it cannot refuse a cluster that has been flushed (LOAD-16). */
static enum status run_preflight(struct restore *r)
{
    struct preflight_limits limits;
    struct error all = {0};
    unsigned rights = r->rights | PREFLIGHT_RECORDS;
    if (r->has_passed_preflight) {
        return STATUS_OK;
    }
    /* The source of deltas has settings for its history. */
    if (!r->options->keeps_settings &&
        (r->takes_deltas || backup_settings_text(&r->summary->settings).text[0] != '\0')) {
        rights |= PREFLIGHT_SETTINGS;
    }
    enum status s = preflight_check_rights(r->link, rights, &all);
    /* Deltas may bring further keys, so a flush needs the right to all of them. */
    struct backup_chain *keys = r->options->flushes ? NULL : r->full_backup(r);
    s = s == STATUS_OK ? preflight_check_keys(r->link, keys, &all) : s;
    s = s == STATUS_OK ? preflight_ask(r->link, &limits) : s;
    if (s != STATUS_OK) {
        return s;
    }
    check_maxmemory(r, &limits, &all);
    r->check_data(r, &limits, &all);
    r->has_passed_preflight = all.code == STATUS_OK;
    return preflight_conclude(r->link, &all);
}

/*
 * Each group has its own position, so its records need not wait for those of others. An older node
 * refuses the command, and so may the user's rights, which only costs time.
 */
static enum status ask_for_order_by_key(struct client_link *link)
{
    struct bytes args[] = {bytes_of_text("CLIENT"), bytes_of_text("ORDER"), bytes_of_text("KEY")};
    struct bytes reply;
    enum status s = link->send(link, args, COUNT_OF(args));
    return s == STATUS_OK ? link->receive(link, &reply) : s;
}

enum status restore_begin(struct restore *r)
{
    const struct loading_order *order = &r->survey.decided.order;
    uint64_t token_floor = r->options->token_floor;
    uint64_t floor = MAX(known_floor(r), r->summary->operations);
    struct client_reply reply;
    enum status s = loading_is_closed(&r->survey.decided) ? STATUS_OK : check_fit(r);
    s = s == STATUS_OK && !loading_is_standby(&r->survey.decided) ? run_preflight(r) : s;
    if (s == STATUS_OK) {
        s = client_call(r->link,
                        &reply,
                        NULL,
                        "LOAD BEGIN %s %" PRIu64 " 0%s",
                        r->id,
                        floor,
                        r->takes_deltas ? " DELTAS" : "");
    }
    s = s == STATUS_OK ? restore_survey(r) : s;
    if (s != STATUS_OK) {
        return s;
    }
    if (order->phase != LOAD_LOADING || (r->number != 0 && r->number != order->number)) {
        /* A standby that was promoted while it was empty has just been closed again. */
        if (r->takes_deltas && order->phase == LOAD_LOADING && order->delta.attempt == 0 &&
            r->survey.bytes == 0) {
            (void)give_up(r, bytes_of_text(r->id));
        }
        return error_set(&r->link->error, STATUS_BUSY, "somebody else has ended the restore");
    }
    if (token_floor > order->floor && !r->takes_deltas) {
        return error_set(&r->link->error,
                         STATUS_INVALID,
                         "the restore was begun with a lower --token-floor; give it up with "
                         "--abort first");
    }
    /* From now on no client can add a user, but one may have done so since the first look. */
    s = order->delta.attempt == 0 ? check_no_users(r) : STATUS_OK;
    if (s == STATUS_EXISTS) {
        enum status aborted = give_up(r, bytes_of_text(r->id));
        return aborted == STATUS_OK ? s : aborted;
    }
    r->number = order->number;
    s = s == STATUS_OK ? ask_for_order_by_key(r->link) : s;
    r->has_pass = s == STATUS_OK;
    return s;
}

/* Nothing is deleted for a backup that would be refused afterwards. */
enum status restore_flush(struct restore *r)
{
    struct flush_options options = {r->id, r->options->note, PATIENCE_MS, .takes_tree = true};
    enum status s = check_fit(r);
    s = s == STATUS_OK ? run_preflight(r) : s;
    if (s != STATUS_OK) {
        return s;
    }
    s = backup_flush(r->link, &options);
    r->retry.is_hopeless = s != STATUS_OK; /* It has been repeated as far as that is safe. */
    if (s == STATUS_OK && r->summary->counts.records[BACKUP_USERS] > 0) {
        r->options->note("the users of the backup will replace those of the cluster");
    }
    return s;
}

/* ---- ending ---------------------------------------------------------------------------------- */

static enum status compare_counts(struct restore *r)
{
    const struct backup_counts *counts = &backup_chain_summary(r->feed.chain)->counts;
    if (r->survey.bytes == r->feed.next.offset &&
        memcmp(r->survey.keys, counts->keys, sizeof counts->keys) == 0) {
        return STATUS_OK;
    }
    return error_set(&r->link->error,
                     STATUS_CORRUPT,
                     "the cluster has %" PRIu64 " objects of %" PRIu64 " bytes, and the backup "
                     "%" PRIu64 " of %" PRIu64,
                     r->survey.count,
                     r->survey.bytes,
                     counts->records[BACKUP_OBJECT],
                     r->feed.next.offset);
}

enum status restore_fill(struct restore *r)
{
    const struct loading_order *order = &r->survey.decided.order;
    enum status s = feed_run(&r->feed);
    s = s == STATUS_OK ? restore_survey(r) : s;
    bool is_filling = order->phase == LOAD_LOADING && order->delta.attempt == 0;
    return s == STATUS_OK && is_filling ? compare_counts(r) : s;
}

/* A user who may only restore must still be able to, and the tool's last line says it too. */
enum status restore_expect_deltas(struct restore *r, uint32_t every_ms)
{
    struct client_link *link = r->link;
    struct client_reply reply;
    enum status s = client_call(link,
                                &reply,
                                NULL,
                                "BACKUP %s %" PRIu32,
                                take_expecting_word(r->survey.level),
                                every_ms);
    return client_last_error(link, s) == CLIENT_NO_PERMISSION ? STATUS_OK : s;
}

enum status restore_end(struct restore *r)
{
    struct client_reply reply;
    r->number = r->survey.decided.order.number;
    r->has_sent_end = true;
    return client_call(r->link, &reply, NULL, "LOAD END %s %" PRIu64, r->id, r->lock_delay_ms);
}

/* The end has been decided, perhaps by a run with other options. */
enum status restore_confirm(struct restore *r)
{
    const struct loading_order *order = &r->survey.decided.order;
    if (r->options->token_floor > order->floor) {
        return error_set(&r->link->error,
                         STATUS_EXISTS,
                         "this backup has been restored already, with a lower --token-floor; only "
                         "an empty cluster can get another");
    }
    r->lock_delay_ms = order->lock_delay_ms;
    r->was_complete = order->phase == LOAD_ENDED && r->number == 0;
    return order->phase == LOAD_ENDED ? STATUS_OK : restore_end(r);
}

enum status restore_check_not_given_up(struct restore *r)
{
    const struct loading_order *order = &r->survey.decided.order;
    if (r->number != 0 && (order->number != r->number || order->phase == LOAD_ABORTING ||
                           order->phase == LOAD_ABORTED)) {
        r->number = 0;
        return error_set(&r->link->error, STATUS_INVALID, "somebody has given the restore up");
    }
    return STATUS_OK;
}

bool restore_is_decided(const struct restore *r)
{
    const struct loading_order *order = &r->survey.decided.order;
    return order->phase == LOAD_ENDING ||
           (order->phase == LOAD_ENDED && (r->number != 0 || !r->survey.has_writes));
}

static enum status try_restore(struct restore *r)
{
    const struct loading_order *order = &r->survey.decided.order;
    enum status s = restore_check_not_given_up(r);
    if (s == STATUS_OK && bytes_equal_text(loading_id(order), r->id) && restore_is_decided(r)) {
        return restore_confirm(r);
    }
    s = s == STATUS_OK ? restore_begin(r) : s;
    s = s == STATUS_OK ? restore_fill(r) : s;
    /* The settings come last, so that a restore that is given up half-way leaves none behind. */
    if (s == STATUS_OK && order->phase == LOAD_LOADING && !r->options->keeps_settings) {
        s = backup_settings_store(r->link, &r->summary->settings);
    }
    if (s == STATUS_OK && order->phase == LOAD_LOADING && r->summary->every_ms > 0) {
        s = restore_expect_deltas(r, r->summary->every_ms);
    }
    return s == STATUS_OK ? restore_end(r) : s;
}

/* ---- the whole ------------------------------------------------------------------------------- */

enum status restore_explain(struct restore *r, enum status s)
{
    struct error *error = &r->link->error;
    const struct error cause = *error;
    enum client_error kind = client_last_error(r->link, s);
    if (kind == CLIENT_NOT_EMPTY) {
        return error_set(error,
                         STATUS_EXISTS,
                         "%s; %s",
                         cause.text + strlen("NOTEMPTY "),
                         backup_flush_advice(r->options->flushes));
    }
    if (kind == CLIENT_LOADED) {
        return error_set(error,
                         STATUS_EXISTS,
                         "%s. This backup was restored into it completely, "
                         "and it has been in use since; %s",
                         cause.text + strlen("LOADED "),
                         backup_flush_advice(r->options->flushes));
    }
    if (kind == CLIENT_NO_SPACE) {
        return error_set(error,
                         STATUS_NO_SPACE,
                         "the cluster's disks are full; make room, and " GO_ON);
    }
    if (kind == CLIENT_OUT_OF_MEMORY) {
        return error_set(error, STATUS_TOO_LARGE, "%s, and " GO_ON, cause.text + strlen("OOM "));
    }
    if (kind == CLIENT_LOAD_ENDED) {
        return error_set(error, s, "somebody else has ended the restore, or given it up");
    }
    if (r->has_sent_end && s == STATUS_INVALID && r->summary->counts.records[BACKUP_USERS] > 0) {
        return error_advise(error,
                            s,
                            "all is loaded, and once the backup's users are in force the cluster "
                            "opens by itself: run this again as one of them to be sure");
    }
    return r->number != 0 ? error_advise(error, s, GO_ON) : s;
}

static enum status check_files(struct restore *r)
{
    const struct backup_summary *summary = r->summary;
    struct backup_chain *chain = r->feed.chain;
    struct error *error = &r->link->error;
    enum status s = STATUS_OK;
    backup_chain_rewind(chain);
    if (summary->counts.bytes == 0) {
        s = backup_chain_check(chain, error); /* No pass has reached the end yet. */
    }
    if (s == STATUS_OK && summary->catalog_rival != NULL) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s and %s have different users or functions, and files of an earlier "
                         "release do not show which are newer; name one with --catalog-from. The "
                         "rescue has reported when its copy of group 0 was last written",
                         summary->catalog_file,
                         summary->catalog_rival);
    }
    if (s != STATUS_OK || r->options->accepts_loss) {
        return s;
    }
    if (summary->missing_slots > 0) {
        struct buf slots = buf_empty(BUF_UNBOUNDED);
        backup_chain_append_missing(chain, &slots);
        s = error_set(error,
                      STATUS_INVALID,
                      "add an older backup, or give --accept-loss: no file has the slots %.*s",
                      (int)slots.size,
                      (const char *)slots.data);
        buf_deinit(&slots);
    } else if (!summary->has_catalog) {
        s = error_set(error,
                      STATUS_INVALID,
                      "add an older backup, or give --accept-loss: no file has the users, "
                      "functions and scripts");
    }
    return s;
}

void restore_init(struct restore *r,
                  struct client_link *link,
                  const struct restore_options *options)
{
    memset(r, 0, sizeof *r);
    r->link = r->feed.link = link;
    r->options = options;
    r->retry = client_retry_of(link,
                               STATUS_BUSY,
                               options->patience_ms > 0 ? options->patience_ms : PATIENCE_MS);
    r->retry.owner = r;
    r->retry.connect = reconnect;
    r->lock_delay_ms = options->lock_delay_ms;
    r->feed.batch_bytes = options->batch_bytes;
    feed_init(&r->feed);
}

void restore_deinit(struct restore *r)
{
    feed_deinit(&r->feed);
}

static struct restore *create(struct client_link *link, const struct restore_options *options)
{
    struct restore *r = mem_alloc(sizeof *r);
    restore_init(r, link, options);
    return r;
}

static void destroy(struct restore *r)
{
    restore_deinit(r);
    mem_free(r);
}

enum status backup_restore(struct client_link *link,
                           struct backup_chain *chain,
                           const struct restore_options *options,
                           struct restore_result *out_result)
{
    struct restore *r = create(link, options);
    r->feed.chain = chain;
    r->check_data = check_chain;
    r->full_backup = chain_of;
    r->summary = backup_chain_summary(chain);
    (void)snprintf(r->id,
                   sizeof r->id,
                   "restore-%016" PRIx64 "%016" PRIx64,
                   get_u64_be(r->summary->id),
                   get_u64_be(r->summary->id + sizeof(uint64_t)));
    enum status s = check_files(r);
    s = s == STATUS_OK && options->flushes ? restore_persist(r, restore_flush) : s;
    for (bool goes_on = s == STATUS_OK; goes_on; goes_on = restore_was_overtaken(r, &s)) {
        s = restore_persist(r, try_restore);
    }
    s = s == STATUS_OK ? s : restore_explain(r, s);
    *out_result = (struct restore_result){r->feed.sent_bytes, r->lock_delay_ms, r->was_complete};
    destroy(r);
    return s;
}

static enum status try_abort(struct restore *r)
{
    const struct loading_state *state = &r->survey.decided;
    if (r->number != 0 &&
        (state->order.number != r->number || state->order.phase == LOAD_ABORTED)) {
        return STATUS_OK;
    }
    if (!loading_is_closed(state) || state->order.phase == LOAD_ENDING) {
        return error_set(&r->link->error, STATUS_NOT_FOUND, "the cluster has no load to give up");
    }
    if (loading_is_standby(state) && !r->options->accepts_loss) {
        return error_set(&r->link->error,
                         STATUS_EXISTS,
                         "the cluster is a standby, which --promote opens; to delete its data, add "
                         "--accept-loss");
    }
    r->number = state->order.number;
    return give_up(r, loading_id(&state->order));
}

enum status backup_restore_abort(struct client_link *link,
                                 const struct restore_options *options,
                                 bool *out_awaits_restore)
{
    struct restore *r = create(link, options);
    enum status s = restore_persist(r, try_abort);
    const struct loading_state *state = &r->survey.decided;
    *out_awaits_restore =
        loading_awaits(state) || (state->order.is_awaited && loading_is_closed(state));
    destroy(r);
    return s;
}

static enum status try_shorten_delay(struct restore *r)
{
    struct client_reply reply = {0};
    enum status s =
        client_call(r->link, &reply, NULL, "LOAD DELAY %" PRIu64, r->options->lock_delay_ms);
    r->lock_delay_ms = (uint64_t)reply.value.integer;
    if (client_last_error(r->link, s) == CLIENT_SYNTAX) {
        return error_set(&r->link->error,
                         s,
                         "upgrade all nodes first: this one cannot shorten a lock delay");
    }
    return s;
}

enum status backup_restore_shorten_delay(struct client_link *link,
                                         const struct restore_options *options,
                                         uint64_t *out_left_ms)
{
    struct restore *r = create(link, options);
    enum status s = restore_persist(r, try_shorten_delay);
    *out_left_ms = r->lock_delay_ms;
    destroy(r);
    return s;
}

static enum status try_open(struct restore *r)
{
    struct client_reply reply;
    return loading_shuts_out(&r->survey.decided) ? client_call(r->link, &reply, NULL, "LOAD OPEN")
                                                 : STATUS_OK;
}

enum status backup_restore_open(struct client_link *link, const struct restore_options *options)
{
    struct restore *r = create(link, options);
    enum status s = restore_persist(r, try_open);
    destroy(r);
    return s;
}
