/*
 * The switch ends the following (IMPORT-5):
 *
 * 1. It waits until the cluster is at most NEAR_MS behind, so that the pause will be short.
 * 2. It pauses the masters' writes for a minute, and waits for their offsets.
 * 3. It stores the libraries, the series and the uncertain keys, and compares the numbers of keys.
 * 4. It pauses them for a day, makes sure of the offsets again, and opens the cluster.
 *
 * A failure before the opening ends the pause, and a kill before step 4 lets it lapse. Masters that
 * are lost (loss.c) take no part in any step.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/list.h"
#include "base/mem.h"
#include "program/migrate/erase.h"
#include "program/migrate/follow.h"
#include "program/migrate/replay.h"
#include "program/migrate/series.h"
#include "program/migrate/survey.h"
#include "program/migrate/uncertain.h"

#define NEAR_MS 1000u
#define NOTE_MS 10000u
#define CATCH_UP_MS 30000u
#define SHORT_PAUSE_MS 60000u
#define LONG_PAUSE_MS (24u * 60u * 60u * 1000u)
#define SENTINEL_CHANNEL "__sentinel__:hello"

struct switching {
    struct follower *follower;
    struct target *target;
    struct masters masters; /* A copy keeps the addresses that were paused. */
    struct master_info infos[IMPORT_MASTERS_MAX];
    uint64_t keys;
    uint64_t note_ms;
    uint64_t lapse_ms; /* The short pause lasts at least until then. */
    uint32_t lost_count;
    struct series_pause series;
    uint64_t series_changes; /* of the target, when the series were copied */
};

static struct master master_of(const struct switching *s, uint32_t number)
{
    return (struct master){&s->masters, number};
}

/* Returns the first master from this one on that is not lost, or their number. */
static uint32_t living_from(const struct switching *s, uint32_t i)
{
    while (i < s->masters.count && s->follower->stages[i] == FOLLOW_LOST) {
        i++;
    }
    return i;
}

#define living_each(i, s)                                                                          \
    for (uint32_t i = living_from(s, 0); (i) < (s)->masters.count; (i) = living_from(s, (i) + 1))

static bool ask(struct switching *s, uint32_t i, const char *const *words, struct bytes *out_text)
{
    return target_is_good(s->target) &&
           master_ask(master_of(s, i), words, out_text, &s->target->error) == STATUS_OK;
}

static bool pause_all(struct switching *s, unsigned duration_ms)
{
    char duration[16];
    struct bytes text;
    (void)snprintf(duration, sizeof duration, "%u", duration_ms);
    living_each(i, s)
    {
        (void)ask(s, i, (const char *[]){"CLIENT", "PAUSE", duration, "WRITE", NULL}, &text);
    }
    return target_is_good(s->target);
}

static void unpause_all(struct switching *s)
{
    struct bytes text;
    struct error error;
    living_each(i, s)
    {
        if (master_ask(master_of(s, i),
                       (const char *[]){"CLIENT", "UNPAUSE", NULL},
                       &text,
                       &error) != STATUS_OK) {
            target_note(s->target, "%s; its writes may still be paused", error.text);
        }
    }
}

static bool read_infos(struct switching *s)
{
    struct target *t = s->target;
    struct error error;
    living_each(i, s)
    {
        enum status status = master_info(master_of(s, i), &s->infos[i], &error);
        if (status != STATUS_OK) {
            return target_fail(t, "%s%s", error.text, status == STATUS_IO ? FOLLOW_LOSS_HINT : "");
        }
        if (!s->infos[i].is_master) {
            return target_fail(t,
                               "%s is a replica, and only its master can pause the writes; name "
                               "that in --follow, or if that is lost, promote the replica",
                               s->masters.address[i]);
        }
    }
    return target_is_good(t);
}

/* Returns the first master that has more than the cluster, or their number if none has. */
static uint32_t find_ahead(const struct switching *s)
{
    const struct checkpoint *c = &s->target->checkpoint;
    living_each(i, s)
    {
        const struct import_position *goal = &s->infos[i].position;
        if (strcmp(c->positions[i].id, goal->id) != 0 || c->positions[i].offset < goal->offset ||
            c->positions[i].needs_dump) {
            return i;
        }
    }
    return c->layout == s->follower->layout ? s->masters.count : 0;
}

static void note_wait(struct switching *s)
{
    struct target *t = s->target;
    uint32_t i = find_ahead(s);
    if (!target_is_good(t) || t->is_owner || i == s->masters.count ||
        target_now_ms(t) < s->note_ms) {
        return;
    }
    s->note_ms = target_now_ms(t) + NOTE_MS;
    const char *id = t->checkpoint.positions[i].id;
    const char *why =
        strcmp(id, s->infos[i].position.id) == 0 ? "is behind" : "follows another server than";
    target_note(t,
                "waiting: the running import %s %s",
                id[0] == '\0' ? "is still copying" : why,
                s->masters.address[i]);
}

/* Returns true if the cluster gets all that the masters have now within this time. */
static bool catch_up(struct switching *s, uint64_t duration_ms)
{
    bool is_good = read_infos(s);
    uint64_t end_ms = target_now_ms(s->target) + duration_ms;
    while (is_good && find_ahead(s) < s->masters.count) {
        is_good = follow_step(s->follower) && target_now_ms(s->target) <= end_ms;
    }
    return is_good;
}

static bool find_masters(struct switching *s)
{
    struct follower *f = s->follower;
    struct error error;
    if (s->lost_count == f->masters.count) {
        return true;
    }
    if (masters_find(&f->masters, &error) != STATUS_OK) {
        return target_fail(s->target, "%s", error.text);
    }
    return masters_layout(&f->masters) == f->layout || replay_refuse_moves(s->target);
}

static bool has_same_masters(struct switching *s)
{
    bool is_same = find_masters(s);
    for (uint32_t i = 0; i < s->masters.count && is_same; i++) {
        is_same = strcmp(s->masters.address[i], s->follower->masters.address[i]) == 0;
    }
    return is_same;
}

static bool any_master_says(struct switching *s, const char *const *words, const char *text)
{
    struct import_source *source = s->masters.source;
    struct target *t = s->target;
    struct bytes reply;
    living_each(i, s)
    {
        if (target_is_good(t) &&
            source->ask(source, s->masters.address[i], words, &reply, &t->error) == STATUS_OK &&
            memmem(reply.data, reply.size, text, strlen(text)) != NULL) {
            return true;
        }
    }
    return false;
}

/* The keys of a slot may be at a new master, which is not followed until it owns one (IMPORT-5). */
static bool has_no_moving_slot(struct switching *s)
{
    static const char *const words[] = {"CLUSTER", "NODES", NULL};
    if (s->masters.is_cluster && any_master_says(s, words, "->-")) {
        return replay_refuse_moves(s->target);
    }
    return target_is_good(s->target);
}

/* A pause holds up a Sentinel's PUBLISH, and so the PING behind it (IMPORT-6). */
static bool has_no_sentinel(struct switching *s)
{
    static const char *const words[] = {"PUBSUB", "CHANNELS", SENTINEL_CHANNEL, NULL};
    if (!s->masters.is_cluster && any_master_says(s, words, SENTINEL_CHANNEL)) {
        return target_fail(s->target,
                           "Sentinels watch %s, and would answer its pause with a failover to a "
                           "replica that takes writes; stop them first",
                           s->masters.address[0]);
    }
    return target_is_good(s->target);
}

/* If the libraries cannot be fetched or are unfit, the run that has followed so far goes on. */
static bool take_over_with_libraries(struct switching *s)
{
    struct survey survey;
    struct bytes payload;
    if (s->lost_count > 0) {
        return true; /* The libraries stay as the streams have left them. */
    }
    survey_init(&survey, s->target);
    for (uint32_t i = 0; i < s->masters.count; i++) {
        if (s->infos[i].has_functions &&
            ask(s, i, (const char *[]){"FUNCTION", "DUMP", NULL}, &payload)) {
            survey_add_libraries(&survey, s->masters.address[i], payload);
        }
    }
    bool is_good =
        survey_permits(&survey) && follow_take_over(s->follower) && survey_store_libraries(&survey);
    survey_deinit(&survey);
    return is_good;
}

static bool compare_counts(struct switching *s)
{
    static const char *const own[] = {"EXISTS",
                                      TARGET_CHECKPOINT_KEY,
                                      TARGET_SKIPPED_KEY,
                                      TARGET_UNCERTAIN_KEY,
                                      NULL};
    struct target *t = s->target;
    s->keys = 0;
    for (unsigned d = 0; d < LIMIT_DATABASES; d++) {
        uint64_t here = target_ask_number(t, d, (const char *[]){"DBSIZE", NULL});
        uint64_t there = 0;
        here -= here > 0 ? target_ask_number(t, d, own) : 0;
        for (uint32_t i = 0; i < s->masters.count; i++) {
            there += s->infos[i].keys[d];
        }
        s->keys += here;
        bool is_same = here <= there && there - here <= s->series.hidden[d];
        if (is_same || s->lost_count > 0 || !target_is_good(t)) {
            continue;
        }
        target_note(t,
                    "database %u has %" PRIu64 " keys at the source and %" PRIu64 " here",
                    d,
                    there,
                    here);
        if (!t->checkpoint.has_skipped) {
            living_each(i, s)
            {
                t->checkpoint.positions[i].needs_dump = true;
            }
            return target_commit(t) &&
                   target_fail(t,
                               "the copy differs from the source, so the next run makes it anew");
        }
    }
    return target_is_good(t);
}

static bool has_uncertain(struct switching *s)
{
    living_each(i, s)
    {
        if (uncertain_first(s->target, i) != NULL) {
            return true;
        }
    }
    return false;
}

/* Returns false if the pause may have lapsed. */
static bool renew_pause(struct series_pause *pause)
{
    struct switching *s = container_of(pause, struct switching, series);
    uint64_t now_ms = target_now_ms(s->target);
    bool is_good = true;
    if (now_ms + SHORT_PAUSE_MS / 2 > s->lapse_ms) {
        is_good = pause_all(s, SHORT_PAUSE_MS) && target_now_ms(s->target) < s->lapse_ms;
        s->lapse_ms = now_ms + SHORT_PAUSE_MS;
    }
    return is_good;
}

static bool copy_series(struct switching *s)
{
    bool is_good = true;
    s->series = (struct series_pause){.renew = renew_pause};
    living_each(i, s)
    {
        is_good = is_good && series_copy(s->target, master_of(s, i), &s->series);
    }
    s->series_changes = s->target->series_changes;
    return is_good;
}

/* Somebody may have ended the pause, or a replica may have taken over (IMPORT-11). */
static bool has_same_series(const struct switching *s)
{
    return s->series_changes == s->target->series_changes;
}

/* This may take a whole dump, so the pause is renewed meanwhile. */
static bool fetch_results(struct switching *s)
{
    bool is_good = true;
    s->follower->is_urgent = true;
    while (is_good && has_uncertain(s)) {
        is_good = renew_pause(&s->series) && follow_step(s->follower);
    }
    s->follower->is_urgent = false;
    return is_good;
}

/* Returns false, with a good target, if it has taken too long or a master has changed. */
static bool finish_copy(struct switching *s)
{
    struct target *t = s->target;
    s->lapse_ms = target_now_ms(t) + SHORT_PAUSE_MS;
    return pause_all(s, SHORT_PAUSE_MS) && has_no_moving_slot(s) && catch_up(s, CATCH_UP_MS) &&
           take_over_with_libraries(s) && copy_series(s) && fetch_results(s) &&
           has_same_series(s) && erase_skipped(t) && compare_counts(s) &&
           pause_all(s, LONG_PAUSE_MS) && target_now_ms(t) < s->lapse_ms &&
           catch_up(s, CATCH_UP_MS) && !has_uncertain(s) && has_same_series(s) &&
           has_same_masters(s);
}

static bool prepare(struct switching *s)
{
    struct target *t = s->target;
    while (target_is_good(t) && find_masters(s)) {
        s->masters = s->follower->masters;
        if (!catch_up(s, target_patience_ms(t, NEAR_MS)) || !has_no_sentinel(s)) {
            note_wait(s);
            continue;
        }
        if (s->lost_count < s->masters.count) {
            target_note(t, "pausing the writes of the source");
        }
        t->checkpoint.is_final = finish_copy(s);
        if (t->checkpoint.is_final && target_commit(t)) {
            return true;
        }
        /* Another run that has taken over may rely on the pause. */
        if (t->error.code != STATUS_BUSY) {
            target_note(t, "letting the source write again");
            unpause_all(s);
        }
    }
    return false;
}

bool follow_switch(struct follower *f)
{
    struct switching *s = mem_alloc_zero(sizeof *s);
    s->follower = f;
    s->target = f->target;
    s->lost_count = follow_count_at(f, FOLLOW_LOST);
    bool is_open = prepare(s) && target_open(f->target);
    if (is_open) {
        target_note(f->target,
                    "switched: the cluster is open (keys: %" PRIu64
                    "). %s; move its clients here, and shut it down",
                    s->keys,
                    s->lost_count > 0
                        ? "What is lost of the source is not paused"
                        : "The source takes no writes for 24 hours, or until CLIENT UNPAUSE");
    }
    if (f->target->checkpoint.is_final && f->target->error.code == STATUS_TOO_LARGE) {
        target_note(f->target, "letting the source write again");
        unpause_all(s);
    }
    mem_free(s);
    return is_open;
}
