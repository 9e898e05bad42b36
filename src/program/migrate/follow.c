#include "program/migrate/follow.h"

#include <inttypes.h>

#include "base/mem.h"
#include "program/migrate/dumps.h"
#include "program/migrate/erase.h"
#include "program/migrate/replay.h"
#include "program/migrate/uncertain.h"

/* The number is that of the checkpoint's format. A failover may change all else about a source. */
#define LOAD_ID "import-1-follow"
#define IDLE_MS 10u
#define RETRY_MS 1000u
/* A run that stores no checkpoint for so long counts as dead. If it is not, it only has to end. */
#define DEAD_MS 5000u
#define LAG_NOTE_MS 10000u

static struct master master_of(const struct follower *f, uint32_t number)
{
    return (struct master){&f->masters, number};
}

uint32_t follow_count_at(const struct follower *f, enum follow_stage stage)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < f->masters.count; i++) {
        count += f->stages[i] == stage ? 1 : 0;
    }
    return count;
}

static void disconnect(struct follower *f, uint32_t i)
{
    if (f->replications[i] != NULL) {
        f->masters.source->close(f->replications[i]);
        results_reset(&f->results[i], f->target, master_of(f, i));
    }
    f->target->checkpoint.is_receiving[i] = false;
    f->replications[i] = NULL;
    f->stages[i] = FOLLOW_UNCONNECTED;
    f->is_current = false;
}

static void note_loss(struct follower *f, const struct error *why)
{
    if (why->code == STATUS_IO) {
        target_note(f->target, "%s; trying again", why->text);
    } else {
        (void)target_fail(f->target, "%s", why->text);
    }
}

/* The masters are looked up again each time, because a replica may have taken the place of one. */
static void connect_all(struct follower *f)
{
    struct import_source *source = f->masters.source;
    struct error error;
    enum status s = masters_find(&f->masters, &error);
    f->retry_ms = target_now_ms(f->target) + RETRY_MS;
    if (s != STATUS_OK) {
        note_loss(f, &error);
        return;
    }
    if (masters_layout(&f->masters) != f->layout) {
        (void)replay_refuse_moves(f->target);
        return;
    }
    for (uint32_t i = 0; i < f->masters.count; i++) {
        if (f->stages[i] == FOLLOW_UNCONNECTED) {
            struct import_position from = f->target->checkpoint.positions[i];
            if (from.needs_dump || follow_have_slots_moved(f)) {
                from = (struct import_position){0};
            }
            f->replications[i] = source->open(source, f->masters.address[i], &from);
            f->stages[i] = FOLLOW_SYNCING;
        }
    }
}

static void connect_if_due(struct follower *f)
{
    if (follow_count_at(f, FOLLOW_UNCONNECTED) > 0 && target_now_ms(f->target) >= f->retry_ms) {
        connect_all(f);
    }
}

/* INFO has a connection of its own, so only its id shows that it is about the same server. */
static void identify(struct follower *f, uint32_t i, const struct import_position *start)
{
    struct master_info *info = &f->infos[i];
    struct error error;
    if (master_info(master_of(f, i), info, &error) != STATUS_OK ||
        strcmp(info->position.id, start->id) != 0) {
        *info = (struct master_info){0};
        memcpy(info->position.id, start->id, sizeof start->id);
    }
    info->position.offset = start->offset;
}

static void await_sync(struct follower *f, uint32_t i)
{
    struct replication_state state = f->masters.source->state(f->replications[i]);
    struct import_position *position = &f->target->checkpoint.positions[i];
    if (state.is_ready) {
        identify(f, i, &state.start);
    }
    if (state.is_ready && state.has_dump) {
        f->stages[i] = FOLLOW_DUMPED;
    } else if (state.is_ready) {
        target_note(f->target,
                    "%s: going on at offset %" PRIu64,
                    f->masters.address[i],
                    position->offset);
        memcpy(position->id, state.start.id, sizeof position->id); /* A new master has a new id. */
        position->process = f->infos[i].position.process;
        f->target->checkpoint.is_receiving[i] = true;
        f->stages[i] = FOLLOW_STREAMING;
    } else if (state.end != NULL) {
        note_loss(f, state.end);
        disconnect(f, i);
    }
}

static bool has_dump(struct follower *f, uint32_t i, struct bytes *out_dump)
{
    return f->stages[i] == FOLLOW_DUMPED && target_is_good(f->target) &&
           f->masters.source->dump(f->replications[i], out_dump, &f->target->error) == STATUS_OK;
}

static void store_dump(struct follower *f, uint32_t i, struct bytes dump)
{
    struct target *t = f->target;
    struct import_position start = f->infos[i].position;
    if (t->checkpoint.positions[i].id[0] != '\0' && !t->checkpoint.positions[i].needs_dump) {
        target_note(t,
                    "%s cannot go on where the copy ends, so a full sync replaces that; see its "
                    "repl-backlog-size and client-output-buffer-limit",
                    f->masters.address[i]);
    }
    t->checkpoint.positions[i] = (struct import_position){0};
    if (erase_master(t, master_of(f, i), 0, LIMIT_DATABASES) &&
        uncertain_remove_all(t, i, 0, LIMIT_DATABASES) &&
        dumps_store(t, master_of(f, i), dump, &start.database)) {
        t->checkpoint.positions[i] = start;
        f->stages[i] = FOLLOW_STREAMING;
        (void)target_commit(t);
    }
}

static bool adopt_layout(struct follower *f)
{
    struct target *t = f->target;
    struct checkpoint *c = &t->checkpoint;
    if (c->master_count > 0) {
        target_note(t, "slots have moved since the last run, so everything is copied anew");
        batch_begin(&t->batch, 0, "FLUSHALL");
        omap_deinit(&t->uncertain);
    }
    memset(c->positions, 0, sizeof c->positions);
    c->layout = f->layout;
    c->master_count = f->masters.count;
    return target_commit(t);
}

static bool survey_dumps(struct follower *f, struct survey *survey)
{
    struct bytes dump;
    (void)target_learn_limits(f->target);
    rights_check_begin(&survey->rights);
    survey->is_partial = follow_count_at(f, FOLLOW_DUMPED) < f->masters.count;
    for (uint32_t i = 0; i < f->masters.count; i++) {
        if (has_dump(f, i, &dump)) {
            dumps_survey(survey, master_of(f, i), dump);
        }
    }
    return survey_conclude(survey);
}

static void note_receiving(struct follower *f)
{
    for (uint32_t i = 0; i < f->masters.count; i++) {
        f->target->checkpoint.is_receiving[i] |= f->stages[i] == FOLLOW_DUMPED;
    }
}

/* The switch stores the libraries again. Doing it here shows early whether they load. */
static void store_surveyed(struct follower *f, struct survey *survey)
{
    struct bytes dump;
    bool is_good =
        survey_store_libraries(survey) && (!follow_have_slots_moved(f) || adopt_layout(f));
    for (uint32_t i = 0; i < f->masters.count && is_good; i++) {
        if (has_dump(f, i, &dump)) {
            store_dump(f, i, dump);
        }
    }
}

static void store_dumps(struct follower *f)
{
    struct survey survey;
    if (!follow_may_replace(f)) {
        return;
    }
    survey_init(&survey, f->target);
    note_receiving(f);
    if (survey_dumps(f, &survey)) {
        store_surveyed(f, &survey);
    }
    survey_deinit(&survey);
}

/* Returns how many bytes were waiting, or 0 if there was nothing to do. */
static uint64_t apply_stream(struct follower *f, uint32_t i)
{
    struct target *t = f->target;
    const struct import_position *position = &t->checkpoint.positions[i];
    struct import_source *source = f->masters.source;
    struct master m = master_of(f, i);
    const struct error *end = source->state(f->replications[i]).end;
    struct bytes stream = {0};
    uint64_t most = results_step(&f->results[i], t, m, f->is_urgent) - position->offset;
    uint64_t certain_end = results_certain_end(&f->results[i], t, m);
    if (!target_is_good(t) || most == 0 ||
        source->stream(f->replications[i], position->offset, &stream, &t->error) != STATUS_OK) {
        return 0;
    }
    source->acknowledge(f->replications[i], certain_end);
    bool has_advanced = replay_some(t, m, bytes_of(stream.data, MIN(most, stream.size)));
    if (position->needs_dump) {
        disconnect(f, i);
    } else if (!has_advanced && end != NULL) {
        note_loss(f, end);
        disconnect(f, i);
    }
    return has_advanced ? stream.size : 0;
}

static void note_lag(struct follower *f, uint64_t bytes)
{
    uint64_t now_ms = target_now_ms(f->target);
    if (bytes < MIB) {
        if (!f->is_current) {
            target_note(f->target, "up to date, and following");
        }
        f->is_current = true;
        f->noted_ms = now_ms;
    } else if (now_ms - f->noted_ms >= LAG_NOTE_MS) {
        target_note(f->target, "%" PRIu64 " MiB behind", bytes / MIB);
        f->is_current = false;
        f->noted_ms = now_ms;
    }
}

/* A copy of another layout stays until the dumps are here that replace it. */
bool follow_take_over(struct follower *f)
{
    struct target *t = f->target;
    if (t->is_owner || !target_take_over(t)) {
        return target_is_good(t);
    }
    return t->checkpoint.master_count > 0 ? uncertain_load(t, &f->masters) : adopt_layout(f);
}

/* Taking over at once would lose what the other run has received but not yet stored. */
static bool watch_other_run(struct follower *f)
{
    struct target *t = f->target;
    uint64_t sequence = t->checkpoint.sequence;
    t->link->sleep(t->link, IDLE_MS);
    if (!target_look(t)) {
        return false;
    }
    if (t->checkpoint.sequence != sequence) {
        f->alive_ms = target_now_ms(t);
    }
    return target_now_ms(t) - f->alive_ms < DEAD_MS + target_patience_ms(t, 0) ||
           follow_take_over(f);
}

bool follow_step(struct follower *f)
{
    struct target *t = f->target;
    uint64_t lag = 0;
    if (!t->is_owner) {
        return watch_other_run(f);
    }
    connect_if_due(f);
    for (uint32_t i = 0; i < f->masters.count && target_is_good(t); i++) {
        if (f->stages[i] == FOLLOW_SYNCING) {
            await_sync(f, i);
        }
        lag += f->stages[i] == FOLLOW_STREAMING ? apply_stream(f, i) : 0;
    }
    uint32_t streaming = follow_count_at(f, FOLLOW_STREAMING) + follow_count_at(f, FOLLOW_LOST);
    if (!target_is_good(t)) {
        return false;
    }
    if (streaming == f->masters.count) {
        f->has_followed = true;
        note_lag(f, lag);
    } else if (streaming + follow_count_at(f, FOLLOW_DUMPED) == f->masters.count) {
        store_dumps(f);
    }
    if (lag == 0) {
        t->link->sleep(t->link, IDLE_MS);
        target_keep_alive(t);
    }
    return target_is_good(t);
}

/* Without a source no load is begun, because there would be nothing to open. */
static bool find_source(struct follower *f, bool switches)
{
    struct target *t = f->target;
    struct error error;
    enum status s = masters_find(&f->masters, &error);
    if (s == STATUS_OK) {
        f->layout = masters_layout(&f->masters);
        return target_connect(t);
    }
    if (s != STATUS_IO && t->options->accepts_loss) {
        return target_fail(t, "%s" FOLLOW_LOGIN_HINT, error.text);
    }
    if (!t->options->accepts_loss) {
        return target_fail(t,
                           "%s%s",
                           error.text,
                           s == STATUS_IO && switches ? FOLLOW_LOSS_HINT : "");
    }
    target_note(t, "%s", error.text);
    return (target_connect(t) && target_is_closed(t)) ||
           target_fail(t, "the cluster is open already: no import is under way");
}

/* Before a dump is stored, erase.c removes the keys of its master. */
static bool has_rights(struct follower *f)
{
    struct rights_check check;
    rights_check_init(&check, f->target);
    batch_begin(&check.keys, 0, f->masters.count > 1 ? "SCAN 0" : "FLUSHDB SYNC");
    if (f->target->options->flushes) {
        rights_check_stream(&check);
    }
    bool has_all = rights_check_end(&check);
    rights_check_deinit(&check);
    return has_all;
}

static bool join_load(struct follower *f, bool switches)
{
    struct target *t = f->target;
    if (!target_begin(t, LOAD_ID) || !target_look(t)) {
        return false;
    }
    f->alive_ms = target_now_ms(t);
    if (t->options->accepts_loss && !follow_give_up_lost(f)) {
        return false;
    }
    if (f->masters.is_cluster) {
        target_note(t, "the source is a Cluster of %u masters", f->masters.count);
    }
    return t->checkpoint.is_final || (switches && t->checkpoint.layout == f->layout) ||
           follow_take_over(f);
}

static bool await_dumps(struct follower *f)
{
    struct target *t = f->target;
    while (target_is_good(t) && follow_count_at(f, FOLLOW_DUMPED) < f->masters.count) {
        connect_if_due(f);
        for (uint32_t i = 0; i < f->masters.count; i++) {
            if (f->stages[i] == FOLLOW_SYNCING) {
                await_sync(f, i);
            }
        }
        t->link->sleep(t->link, IDLE_MS);
    }
    return target_is_good(t);
}

/* While the dumps were on their way, another run may have made the switch. */
static bool is_latest(struct target *t, const struct loading_state *seen)
{
    struct loading_state now;
    return target_read_load(t, &now) &&
           ((now.order.number == seen->order.number &&
             (now.order.phase != LOAD_ENDED || seen->order.phase == LOAD_ENDED)) ||
            target_fail(t, "another restore or import has run meanwhile, so nothing was deleted"));
}

/* Nothing is deleted for dumps that would be refused afterwards (IMPORT-10). */
static bool begin_with_flush(struct follower *f)
{
    struct target *t = f->target;
    struct loading_state seen;
    struct survey survey;
    if (!target_read_load(t, &seen)) {
        return false;
    }
    if (loading_is_closed(&seen) && bytes_equal_text(loading_id(&seen.order), LOAD_ID)) {
        return join_load(f, false);
    }
    survey_init(&survey, t);
    rights_check_stream(&survey.rights);
    if (await_dumps(f) && survey_dumps(f, &survey) && is_latest(t, &seen) && join_load(f, false) &&
        t->is_owner && follow_may_replace(f)) {
        note_receiving(f);
        store_surveyed(f, &survey);
    }
    survey_deinit(&survey);
    return target_is_good(t);
}

static bool begin(struct follower *f, bool switches)
{
    return find_source(f, switches) && has_rights(f) &&
           (f->target->options->flushes ? begin_with_flush(f) : join_load(f, switches));
}

enum status import_follow(const struct import_options *options,
                          struct import_source *source,
                          bool switches)
{
    struct target *t = target_create(options);
    struct follower *f = mem_alloc_zero(sizeof *f);
    f->target = t;
    f->masters.source = source;
    if (begin(f, switches) && switches) {
        (void)follow_switch(f);
    }
    while (!switches && target_is_good(t) && follow_step(f)) {
    }
    if (!switches && t->error.code == STATUS_BUSY) {
        target_note(t, "%s", t->error.text);
        t->error.code = STATUS_OK;
    } else if (t->error.code == STATUS_EXISTS) {
        (void)error_wrap(&t->error,
                         STATUS_EXISTS,
                         "an earlier run has made the switch, so the cluster is open");
    }
    for (uint32_t i = 0; i < IMPORT_MASTERS_MAX; i++) {
        disconnect(f, i);
    }
    mem_free(f);
    return target_destroy(t);
}
