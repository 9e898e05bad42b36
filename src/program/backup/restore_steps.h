/* The steps of a restore, of which a replay is made too. Their failures set link->error. */
#ifndef BACKUP_RESTORE_STEPS_H
#define BACKUP_RESTORE_STEPS_H

#include "program/backup/feed.h"
#include "program/backup/preflight.h"
#include "program/backup/restore.h"
#include "program/client/retry.h"

/* Tokens that are ahead of the clocks anyway lose nothing by a wider margin. */
#define WIDE_LEAD_MS UINT64_C(3600000)

/* This sums up the reports of all groups. */
struct survey {
    struct loading_state decided; /* by the metadata group */
    uint64_t keys[DATABASES_STORED];
    uint64_t count; /* of keys, marks and leases */
    uint64_t bytes;
    uint64_t counter; /* the highest */
    unsigned level;   /* the lowest, because each group checks records by its own */
    bool has_writes;
    bool has_gap;
};

struct restore {
    struct client_link *link;
    const struct restore_options *options;
    const struct backup_summary *summary;
    char id[LOAD_ID_BYTES_MAX + 1];
    uint32_t number;        /* of the load, once this call has had a part in it */
    uint64_t lock_delay_ms; /* that the cluster has taken */
    struct client_retry retry;
    enum status (*attempt)(struct restore *r);
    /* This adds what speaks against the records that will be sent. */
    void (*check_data)(struct restore *r, const struct preflight_limits *l, struct error *all);
    struct backup_chain *(*full_backup)(struct restore *r); /* NULL if none is open */
    unsigned rights; /* a sum of enum preflight_right, beyond those that the summary implies */
    bool has_passed_preflight;
    bool takes_deltas;
    bool has_connected;
    bool is_locked_out; /* The last login was refused. */
    bool has_pass;      /* This connection has begun or joined the load. */
    bool has_sent_end;
    bool was_complete;
    struct survey survey;
    struct feed feed;
};

void restore_init(struct restore *r,
                  struct client_link *link,
                  const struct restore_options *options);
void restore_deinit(struct restore *r);
/* Takes a survey and makes the attempt, if any, until both succeed or there is no hope. */
MUST_CHECK enum status restore_persist(struct restore *r,
                                       enum status (*attempt)(struct restore *r));
/*
 * Returns true if a refusal says nothing, because the load has moved on since the survey. If an
 * outage leaves that open, the outage replaces the refusal, so that a standby's tool goes on.
 */
bool restore_was_overtaken(struct restore *r, enum status *s);
/* Says what a failure means for the operator. */
MUST_CHECK enum status restore_explain(struct restore *r, enum status s);

/* An attempt may call the rest. */
MUST_CHECK enum status restore_survey(struct restore *r);
MUST_CHECK enum status restore_check_not_given_up(struct restore *r);
MUST_CHECK enum status restore_check_level(struct restore *r, unsigned level);
MUST_CHECK enum status restore_flush(struct restore *r);
/* Begins the load or joins it, and takes another survey. */
MUST_CHECK enum status restore_begin(struct restore *r);
/* Sends the feed's full backup, and compares the counts. */
MUST_CHECK enum status restore_fill(struct restore *r);
/* Has the doctor of the cluster miss deltas of this interval, until somebody takes them. */
MUST_CHECK enum status restore_expect_deltas(struct restore *r, uint32_t every_ms);
MUST_CHECK enum status restore_end(struct restore *r);
/* Returns true if the end of the latest load is decided, and needs only to be confirmed. */
bool restore_is_decided(const struct restore *r);
MUST_CHECK enum status restore_confirm(struct restore *r);

#endif
