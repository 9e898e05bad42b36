/* What the files of a replay share. */
#ifndef BACKUP_REPLAY_INTERNAL_H
#define BACKUP_REPLAY_INTERNAL_H

#include "base/list.h"
#include "program/backup/replay/bookmark.h"
#include "program/backup/replay/replay.h"
#include "program/backup/restore_steps.h"
#include "program/backup/settings.h"

/* The id of the load is one of these, the source's id, and that of the first full backup. */
#define ID_OF_STANDBY "standby-"
#define ID_OF_RECOVERY "until-"
#define ID_PART_BYTES 16

#define SCRIPTS_UNKNOWN UINT64_MAX

#define REPLAY_DIFFERS "the cluster has other numbers of keys than its source had"

struct replay {
    struct restore restore;
    const struct replay_options *options;
    struct replay_result result;
    struct timeline timeline;
    struct backup_summary needs;   /* what the cluster must have room and clocks for */
    struct switchover *switchover; /* NULL unless this is one side of that */
    bool is_standby;
    bool promotes;
    bool is_done;
    bool has_flushed;
    bool has_filled; /* The cluster has all of the open full backup. */
    bool has_floor;  /* It has that of the promotion. */
    bool has_followed;
    bool has_announced_eviction;
    bool differs;              /* The cluster has other numbers of keys than its moment. */
    struct bookmark at;        /* by the last survey */
    struct timeline_file file; /* that a standby is taking, or a merged one */
    struct moment file_base;   /* The cluster was here when that was chosen. */
    uint64_t staged_bytes;     /* by another tool, at the last look */
    uint64_t rival_progress;   /* of the tool that this one waits for, likewise */
    uint64_t rival_ms;         /* when that last changed */
    uint64_t idle_ms;          /* Since then the directory has had nothing later; or 0. */
    uint64_t promotion_ms;     /* when a promotion began, by the clock of the standby */
    uint64_t reported_ms;      /* the last timeline.refused_ms that the cluster has been told */
    uint64_t leap_ms;          /* From then on a full backup may bridge a gap. */
    uint64_t search_ms;        /* So long has this call read the directory in vain. */
    uint64_t scripts_decided;  /* The feed knows the scripts as of this attempt. */
    struct backup_settings_text stored; /* by this process */
};

struct delta {
    struct bookmark to;
    struct backup_chain *chain; /* NULL if there are no records */
    uint64_t floor;
    uint32_t flushed;
};

static inline struct replay *replay_of(struct restore *restore)
{
    return container_of(restore, struct replay, restore);
}

static inline const struct loading_order *order_of(const struct replay *r)
{
    return &r->restore.survey.decided.order;
}

static inline uint64_t now_ms(const struct replay *r)
{
    return r->restore.link->now_ms(r->restore.link);
}

static inline enum status refuse(struct replay *r, enum status s, const char *text)
{
    return error_set(&r->restore.link->error, s, "%s", text);
}

/* Another connection does not help with a file. */
static inline enum status blame_files(struct replay *r, enum status s)
{
    r->restore.feed.has_bad_file = s != STATUS_OK;
    return s;
}

static inline bool is_staging(const struct replay *r)
{
    const struct loading_delta *delta = &order_of(r)->delta;
    return delta->stage == DELTA_STAGING && delta->attempt == r->restore.feed.attempt;
}

static inline bool has_ended(const struct replay *r)
{
    return order_of(r)->phase == LOAD_ENDING || order_of(r)->phase == LOAD_ENDED;
}

static inline uint64_t lead_over(const struct replay *r, uint64_t clock, uint64_t operations)
{
    return MAX(r->at.lead, MAX(operations, clock) - clock);
}

static inline uint32_t interval_of(const struct moment *m)
{
    return m->every_ms > 0 ? m->every_ms : BACKUP_USUAL_EVERY_MS;
}

static inline bool must_flush(const struct replay *r)
{
    return r->options->restore.flushes && !r->has_flushed && r->restore.number == 0;
}

/* Takes over a load whose id begins like this one. Returns false if the cluster has none. */
bool replay_adopt(struct replay *r, const char *id, size_t size);
/* Names the load that begins with this full backup, unless one of its source is under way. */
void replay_name_load(struct replay *r, const struct moment *full);
/* Gives the counter that the cluster's clock alone would give. */
MUST_CHECK enum status replay_read_clock(struct replay *r, uint64_t *out_counter);
MUST_CHECK enum status replay_send_delta(struct replay *r, const struct delta *d);
/* Takes a step towards the moment of an open file. */
MUST_CHECK enum status replay_apply(struct replay *r, const struct timeline_file *f);
/* Leaves a manifest with the standby, from which a switch-over can take a delta (SWITCH-4). */
MUST_CHECK enum status replay_store_base(struct replay *r, const struct backup_manifest *m);
/* Has the doctor of the cluster miss the deltas that its source had, until somebody takes them. */
MUST_CHECK enum status replay_expect_deltas(struct replay *r);
void replay_close_file(struct replay *r, struct timeline_file *f);
/* Sets `differs`. It is BUSY while the cluster applies a delta. */
MUST_CHECK enum status replay_compare_counts(struct replay *r);
/* Takes steps until one fails or sets `is_done`. */
MUST_CHECK enum status replay_take_steps(struct replay *r,
                                         enum status (*step)(struct restore *restore));
MUST_CHECK enum status replay_note_end(struct replay *r, enum status s);
MUST_CHECK enum status replay_flush(struct replay *r);

/* preflight.c */
/* Implements restore.check_data: for the path if there is one, and otherwise for the open file. */
void replay_check_data(struct restore *restore,
                       const struct preflight_limits *l,
                       struct error *all);
/*
 * Replaces a standby's open file by a merge with later ones, or by a later full backup if only that
 * gets past a value that is too large. Returns TOO_LARGE and closes it if nothing does.
 */
MUST_CHECK enum status replay_fit_file(struct replay *r);
/* Refuses a standby that would evict keys, or announces that it will. It changes nothing. */
MUST_CHECK enum status replay_check_promotion(struct replay *r);

/* standby.c */
/* Takes a step towards the directory's last moment. Returns NOT_FOUND there. */
MUST_CHECK enum status replay_advance(struct replay *r);
/* Says what a failure means for the operator of a standby. */
MUST_CHECK enum status replay_explain(struct replay *r, enum status s);

#endif
