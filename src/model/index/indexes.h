/*
 * Each node derives the indexes from its own rows. A write-back brings the engine the changes of
 * the indexes in the same batch as those of their keys, so every snapshot of the engine has indexes
 * that agree with its keys (INDEX-1). A job waits for the write-back of the changes that precede
 * it, and then reads such a snapshot on a worker.
 */
#ifndef INDEX_INDEXES_H
#define INDEX_INDEXES_H

#include "model/index/message.h"
#include "model/keyspace/view_local.h"
#include "storage/store/frozen.h"

/* A group of data that has a replica here. */
struct index_group {
    struct keyspace home; /* of database 0. Its bounds are the group's slots. */
    bool is_steady;       /* Its rows are what clients see, and not those of half a delta. */
};

struct indexes_options {
    struct env *env;
    struct store *store;
    struct stats *stats;
    uint64_t step_bytes;        /* A step of a build or a check reads and makes about so much. */
    uint64_t derived_bytes_max; /* A write-back keeps about so much of its new rows in memory. */
    /* The groups that leave a shared home leave their postings. So many are worth a new build. */
    uint64_t wasted_documents_min;
    /* That is judged so long after the last change, which must first reach all groups of a home. */
    uint64_t tidy_after_us;
    /* Appends a struct index_group for each. */
    void (*list_groups)(void *owner, struct buf *out);
    void *owner;
};

struct indexes;
struct index_job;

/* Reads what the store has, before store_ready. The result must be destroyed after a failure too.
 */
MUST_CHECK enum status indexes_open(const struct indexes_options *options, struct indexes **out);
/* No job is answered afterwards. */
void indexes_stop(struct indexes *ix);
/* Call it before store_deinit. It takes NULL. */
void indexes_destroy(struct indexes *ix);

/* The views of apply get this, so that changes of covered keys are noticed. */
struct view_indexer *indexes_indexer(struct indexes *ix);
/* Says which indexes the cluster has, as a sequence of sized definitions (query/schema.h). */
void indexes_set_catalog(struct indexes *ix, struct bytes definitions);
bool indexes_are_any(const struct indexes *ix);
/* Returns true if there are any but that of labels. */
bool indexes_are_defined(const struct indexes *ix);
/* A node has the index of labels (query/labels.h) from its first use or its first label on. */
void indexes_want_labels(struct indexes *ix);
/* Returns true if a job on this index would have to wait for a write-back. */
bool indexes_lag(const struct indexes *ix, uint64_t id);
/* Call it in each turn, before store_flush. Builds wait while the disk has no room to spare. */
void indexes_flush(struct indexes *ix, bool may_build);

/* These three implement the store's options of the same names. */
bool indexes_will_derive(struct indexes *ix);
MUST_CHECK enum status indexes_derive(struct indexes *ix, struct store_derivation *d);
void indexes_written_back(struct indexes *ix);

/* Returns how many thousandths of its indexes this node has built. It is 1000 without any. */
unsigned indexes_built_per_mille(const struct indexes *ix);
/* Describes an index for a group as of the last write-back, without hits. */
struct search_answer indexes_describe(const struct indexes *ix,
                                      uint64_t id,
                                      const struct keyspace *home);
/* Returns the id of a built index that lists all keys of the group with this prefix, or 0. */
uint64_t indexes_find_listing(const struct indexes *ix,
                              const struct keyspace *home,
                              struct bytes prefix);

/* ---- jobs ------------------------------------------------------------------------------------ */

enum index_work {
    INDEX_SEARCH,   /* `text` is a sound search_order, and the result a search_answer. */
    INDEX_DESCRIBE, /* The result is a search_answer. */
    INDEX_LIST,     /* `text` is a pattern, and the result has its keys as bulk strings. */
    INDEX_CHECK,
};

enum index_outcome {
    INDEX_DONE,
    INDEX_FAILED,   /* The result is the text of an error. A list fails if it is too long. */
    INDEX_MET_DUE,  /* The result has sized keys, which the log must expire first (ORD-5). */
    INDEX_OUTDATED, /* The group or the index has changed meanwhile, so ask again. */
};

struct index_result {
    enum index_outcome outcome;
    struct buf bytes;
    uint64_t count; /* of listed keys */
};

struct index_question {
    enum index_work work;
    uint64_t id;
    struct keyspace home; /* as in struct index_group */
    struct bytes text;    /* is copied */
    uint64_t due_ms;      /* Keys and fields that expire by this time must not be seen. */
    bool hides_due;       /* They are left out without the log, as on a standby. */
    bool has_expiring;    /* Without this, no key of the group has an expiry. */
    uint32_t work_ms;     /* It fails after so long on a worker, unless this is 0. */
    uint64_t bytes_max;
    uint64_t keys_max; /* of a list */
    void (*done)(void *owner, void *request, struct index_result *result);
    void *owner;
    void *request;
};

/* The index must be SEARCH_READY for the group, which is steady. done() comes in a later event. */
struct index_job *indexes_ask(struct indexes *ix, const struct index_question *question);
/* Ends a job whose done() has not come. */
void index_job_cancel(struct index_job *job);
/* Compares all indexes with the keys of a group, in the background, and builds wrong ones anew. */
void indexes_check(struct indexes *ix, const struct keyspace *home);
/* Returns true if such a check could not read the rows of an index, or a build the keys. */
bool indexes_have_met_damage(const struct indexes *ix);

#endif
