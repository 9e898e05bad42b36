/*
 * The cluster that an import fills. It is loading, so nobody else sees it, and nothing expires.
 * The import's own keys have an expiry in the past, so they end at the instant at which it opens.
 */
#ifndef MIGRATE_TARGET_H
#define MIGRATE_TARGET_H

#include "base/omap.h"
#include "model/format/loading.h"
#include "program/backup/preflight.h"
#include "program/client/retry.h"
#include "program/migrate/batch.h"
#include "program/migrate/import.h"

#define TARGET_CHECKPOINT_KEY "dougong:import:checkpoint"
/* In each database, this set has the keys that --skip has left out while following. */
#define TARGET_SKIPPED_KEY "dougong:import:skipped"
/* And this one has the keys whose value must still be fetched (uncertain.h). */
#define TARGET_UNCERTAIN_KEY "dougong:import:uncertain"
#define IMPORT_MASTERS_MAX 1024u
/* A transaction has the weight of at most so many batches. */
#define TARGET_BATCHES_MAX 16u

struct checkpoint {
    uint64_t run;
    uint64_t sequence; /* With the run it makes each checkpoint unique. It is 0 if there is none. */
    uint64_t batches;  /* that an import of files has stored */
    uint64_t layout;   /* a hash of how the masters share the slots */
    uint32_t master_count;
    bool has_skipped;
    bool has_uncertain; /* If it is false, those sets are empty. */
    bool is_final;      /* Its run is about to open the cluster. */
    struct import_position positions[IMPORT_MASTERS_MAX];
    bool is_receiving[IMPORT_MASTERS_MAX]; /* Its run may have more of that master to store. */
};

#define IMPORT_INDEXES_NOTE                                                                        \
    "the definitions of search indexes are left out; create them anew with FT.CREATE. For "        \
    "redis-om, first delete its keys *:index:hash"

struct target {
    const struct import_options *options;
    struct client_link *link;
    /*
     * The first failure sticks, and the calls then return false. EXISTS means that this import was
     * completed before, and BUSY that another run has taken it over or ended it.
     */
    struct error error;
    struct checkpoint checkpoint; /* The next commit stores it. */
    struct batch batch;
    struct preflight_limits limits;
    struct omap uncertain; /* These three belong to uncertain.c. */
    struct buf uncertain_name;
    uint64_t series_changes; /* It rises whenever a series may have changed at a master. */
    /* One transaction is under way at a time, so it is this weight that follows the distance. */
    uint64_t commit_weight;
    uint64_t look_ms; /* how long the checkpoint last took to read */
    uint8_t level;    /* of the cluster at target_connect, or the newest */
    bool is_owner;    /* This run has taken the import over. */
    /* private */
    struct client_retry retry;
    bool is_loading; /* Each new connection has to join the load. */
    const char *id;
    uint64_t committed_ms;
    struct batch deferred[TARGET_BATCHES_MAX];
    unsigned deferred_count;
    struct buf stored; /* the checkpoint that the cluster has */
    struct buf next;
    struct buf args;
};

struct target *target_create(const struct import_options *options);
/* Returns the status, and leaves the error in the link. */
MUST_CHECK enum status target_destroy(struct target *t);

static inline bool target_is_good(const struct target *t)
{
    return t->error.code == STATUS_OK;
}

static inline uint64_t target_now_ms(const struct target *t)
{
    return t->link->now_ms(t->link);
}

/* Ends the import with this error, unless it has one. Returns false. */
__attribute__((format(printf, 2, 3))) bool target_fail(struct target *t, const char *format, ...);
__attribute__((format(printf, 2, 3))) void target_note(const struct target *t,
                                                       const char *format,
                                                       ...);

/* This is the start of some bytes, in quotes and with the escapes of redis-cli. */
struct quoted {
    char text[320];
};
struct quoted target_quote(struct bytes bytes);

bool target_connect(struct target *t);
/* Renews the limits, which target_connect has read first. */
bool target_learn_limits(struct target *t);
/* Returns true if the cluster is closed for some load, which this run has not joined yet. */
bool target_is_closed(struct target *t);
/* Reads the state of the cluster's latest load. */
bool target_read_load(struct target *t, struct loading_state *out_state);
/* Fails unless maxmemory allows so many bytes, beside the checkpoint, and the disks do too. */
bool target_has_room(struct target *t, uint64_t bytes, uint64_t disk_bytes);
/* Begins or joins the load of this id, which is borrowed. */
bool target_begin(struct target *t, const char *id);
/* Both read the checkpoint. The second also makes the commits of all earlier runs fail. */
bool target_look(struct target *t);
bool target_take_over(struct target *t);
/* After the failure TOO_LARGE, which is about maxmemory, the cluster is certainly closed. */
bool target_open(struct target *t);

/* Stores the batch and the checkpoint, and clears the batch. */
bool target_commit(struct target *t);
/* The same, but the target stays good if a command has failed. The link's error then says why. */
bool target_try_commit(struct target *t);
/*
 * Clears the batch, and stores it now or with the next ones. If is_counted, each stored batch
 * raises checkpoint.batches. Up to the call with is_last, only target_keep_alive may commit.
 */
bool target_commit_soon(struct target *t, bool is_counted, bool is_last);
/* Returns how long a few commits may take at this distance, but at least floor_ms. */
uint64_t target_patience_ms(const struct target *t, uint64_t floor_ms);
/* Commits the checkpoint alone now and then, which shows other runs that this one lives. */
void target_keep_alive(struct target *t);

/* Runs a command that may be repeated, and lends its reply. An error reply is a failure. */
bool target_call(struct target *t,
                 uint64_t database,
                 const struct bytes *args,
                 size_t count,
                 struct bytes *out_reply);
/* The same, but the target stays good after ERR. The link's error then has it. */
bool target_try_call(struct target *t, const struct bytes *args, size_t count);
/* Works like target_call, for words that end with NULL. */
bool target_ask(struct target *t,
                uint64_t database,
                const char *const *words,
                struct bytes *out_reply);
/* The same, for a reply that is a number. Returns 0 after a failure. */
uint64_t target_ask_number(struct target *t, uint64_t database, const char *const *words);

/* Fails unless the user may run a transaction. EXEC cannot be tried by queueing it. */
bool target_may_execute(struct target *t);
typedef void target_refusal_fn(void *context, const struct bytes *args, struct bytes why);
/* Visits those of the commands that the user may not send, and clears them. None of them runs. */
void target_each_forbidden(struct target *t,
                           struct batch *commands,
                           target_refusal_fn *fn,
                           void *context);

/* It may add to the batch, which is committed after each step of the scan. */
typedef void target_scan_fn(struct target *t,
                            const void *context,
                            uint64_t database,
                            struct bytes key);
/* Takes one step over the members of a set, or with NULL over the keys. */
bool target_scan(struct target *t,
                 uint64_t database,
                 const char *set,
                 uint64_t *inout_cursor,
                 target_scan_fn *fn,
                 const void *context);
/* Visits all members of the sets of this name in all databases. */
bool target_scan_sets(struct target *t, const char *set, target_scan_fn *fn, const void *context);

bool target_is_own_key(struct bytes key);
/* Adds to the batch that a key becomes a member of one of the import's sets. */
void target_add_to_set(struct target *t, const char *set, uint64_t database, struct bytes key);
/* Adds to the batch that this key is left out, whatever later commands make of it (IMPORT-4). */
void target_skip_key(struct target *t, uint64_t database, struct bytes key);

#endif
