/*
 * These clients read the change feed, and write keys whose changes show any gap. Each transfer adds
 * FEED_STEP to all its accounts besides the amounts, so a value also counts the writes of its key.
 */
#ifndef SIM_CLIENTS_CHANGES_CHANGES_H
#define SIM_CLIENTS_CHANGES_CHANGES_H

#include "sim/checkers/mirrors.h"
#include "sim/checkers/tally.h"
#include "sim/clients/connection.h"

#define FEED_READERS 4u
#define FEED_WRITERS 3u
#define FEED_ACCOUNTS 6u
#define FEED_STEP 1000000
/* The accounts in the first of these databases stay, and those in the second are flushed. */
#define FEED_DATABASE 5u
#define FEED_FLUSHED_DATABASE 6u
#define FEED_ACCOUNT "account:"
/* This string has pages. It changes whenever account 0 of FEED_DATABASE does. */
#define FEED_JOURNAL "journal"
/* These keys are only ever created, and then expire. */
#define FEED_BRIEF "brief:"
/* These are incremented and deleted. */
#define FEED_COUNTER "counter:"
#define FEED_PATIENCE_US (7 * SECOND_US)

struct feed_clients_options {
    bool is_on;
    bool has_trims;  /* The limits below, or full disks, may pass a reader. */
    bool may_be_off; /* Somebody turns the history off for a moment. */
    uint64_t history_ms;
    uint64_t history_bytes;
};

/* This is what was known when a command was sent. */
struct feed_moment {
    uint64_t us;
    int64_t writes[FEED_ACCOUNTS]; /* acknowledged, in FEED_DATABASE */
};

struct feed_writer {
    struct asker asker;
    struct feed_clients *all;
    struct feed_moment sent;
    unsigned accounts; /* a bit for each one of FEED_DATABASE that the batch writes */
    bool is_wide;
};

struct feed_client {
    struct asker asker;
    struct feed_clients *all;
    struct feed_moment sent;
    struct mirror mirror;
    struct buf position;  /* empty until it has one */
    uint64_t began_us;    /* when it got that from CHANGES.POSITION */
    int64_t journal_lead; /* changes of the journal less those of account 0, since it was whole */
    unsigned databases;   /* a bit for each that it lists */
    unsigned comparisons;
    unsigned count; /* This and the next two are of the last read. */
    bool blocks;
    bool wants_whole;
    bool has_prefix; /* It reads only the accounts of FEED_DATABASE. */
    bool has_been_whole;
    bool is_active;
    bool is_comparing; /* The last read was followed by a listing of all keys. */
};

struct feed_clients {
    struct workload *workload;
    struct feed_clients_options options;
    struct prng prng;
    struct feed_writer writers[FEED_WRITERS];
    struct feed_client readers[FEED_READERS];
    struct mirrors mirrors;
    int64_t writes[FEED_ACCOUNTS];
    struct omap moments;                /* struct feed_moment, by account and number of the write */
    uint64_t trimmed[LIMIT_GROUPS + 1]; /* the highest start that a replica's history has had */
    struct tally kinds[HISTORY_FLUSHED + 1];
    struct tally wholes;
    struct tally wide_transfers;
    struct tally journal_changes;
    uint64_t gone;
    bool is_configured;
    bool is_draining;
    bool is_reading_all;
};

void feed_clients_init(struct feed_clients *f,
                       struct workload *workload,
                       const struct feed_clients_options *options);
void feed_clients_deinit(struct feed_clients *f);
void feed_clients_start(struct feed_clients *f);
void feed_clients_turned(struct feed_clients *f, const struct sim_env *e);
void feed_clients_drain(struct feed_clients *f);
/* Has each reader catch up, and compare its mirror with the keys. */
void feed_clients_read_all(struct feed_clients *f, unsigned node);
bool feed_clients_are_idle(const struct feed_clients *f);

/* The rest is shared by changes.c, which has the writers, and readers.c. */
static inline int64_t feed_writes_of(int64_t value)
{
    return (value + FEED_STEP / 2) / FEED_STEP;
}

struct feed_moment feed_moment_now(const struct feed_clients *f);
/* Returns zeros unless that write of an account has been acknowledged. */
struct feed_moment feed_moment_of(const struct feed_clients *f, unsigned account, int64_t write);
/* Returns true if all replies have come, and none is an error. */
bool feed_is_answered(struct asker *a, enum fate fate, struct bytes replies);
void feed_client_start(struct feed_client *c);
void feed_client_told(void *owner, enum fate fate, struct bytes replies);

#endif
