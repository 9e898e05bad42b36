/* This header is private to the room. */
#ifndef INDEX_INTERNAL_H
#define INDEX_INTERNAL_H

#include <stdatomic.h>

#include "model/index/indexes.h"
#include "model/query/extractor.h"
#include "model/query/request.h"

/* Vectors are cached in *blocks*, one for so many slots. A change costs reading its block again. */
#define BLOCK_SLOTS 16u
#define BLOCK_COUNT (SLOT_COUNT / BLOCK_SLOTS)
#define PLACE_END ((uint64_t)SLOT_COUNT << 32)

/* This is stored with the rows that it describes. */
struct partition_state {
    uint64_t built_to; /* It has the keys below this place, and all at PLACE_END. */
    bool is_lost;      /* It lacks some changes, so it only waits to be replaced. */
    uint64_t documents[BAND_COUNT];
    uint64_t failed[BAND_COUNT];
};

struct vector_cache {
    struct blob *blocks[BLOCK_COUNT];
    uint64_t changed_in[BLOCK_COUNT]; /* the number of a write-back */
    uint64_t used_us;
};

/*
 * A partition is the part of an index for one keyspace, which the children of splits share. Its
 * number is never used again, so all its rows go as one range.
 */
struct partition {
    struct list link; /* in index.partitions, oldest first */
    uint32_t number;
    struct keyspace home; /* without bounds */
    bool is_wrong;        /* A check or other rules of text have condemned it. */
    struct partition_state state;
    struct vector_cache *vectors; /* NULL until the first scan of vectors */
    /* The worker of a write-back owns these. */
    struct partition_state next;
    bool is_changed;
    bool has_met_damage; /* Its build could not read the keys. */
    uint64_t changed_blocks[BLOCK_COUNT / 64];
};

struct index {
    struct list link; /* in indexes.all */
    struct schema *schema;
    struct list partitions;
    uint64_t changed_in; /* the last write-back that has a change of a covered key, or will */
    bool is_derived;     /* by the running write-back */
};

/* Invariant: the lists of indexes and partitions change only as a write-back begins. */
struct indexes {
    struct indexes_options options;
    struct view_indexer indexer;
    struct list all;
    struct omap catalog; /* id → a pointer to its schema, of which it has a reference */
    uint32_t next_number;
    uint32_t text_version;
    uint64_t begun; /* Write-backs are numbered from 1. */
    uint64_t ended;
    struct buf groups; /* struct index_group, as the last write-back began */
    struct buf scratch;
    uint64_t placed_for; /* a hash of the groups that the partitions are made for */
    uint64_t tidy_us;    /* Then they have been the same for long. It is 0 once that is handled. */
    uint64_t now_us; /* of the last turn, as the last write-back may come when there is no clock */
    bool has_labels; /* The catalog has the built-in index, which no definition removes. */
    bool has_met_damage; /* A check could not read a partition. */
    bool cannot_build;   /* A build could not read the keys, so none is tried until a restart. */
    bool must_place;
    bool may_build;
    bool is_building;
    bool builds_now;     /* The running write-back does. */
    struct list waiting; /* struct index_job, for a write-back */
    struct list ready;   /* for a worker */
    struct list running;
    uint64_t cached_bytes;   /* of vectors */
    uint64_t promised_bytes; /* Jobs may add so many. */
    struct env_timer timer;
    struct env_timer watch; /* over the deadlines of jobs */
    bool is_stopped;
};

#define index_each(it, ix)                                                                         \
    for (struct index *it = container_of((ix)->all.next, struct index, link);                      \
         &(it)->link != &(ix)->all;                                                                \
         (it) = container_of((it)->link.next, struct index, link))

static inline struct partition *partition_of(struct list *link)
{
    return container_of(link, struct partition, link);
}

static inline bool is_same_home(const struct keyspace *a, const struct keyspace *b)
{
    return a->group == b->group && a->generation == b->generation && a->epoch == b->epoch;
}

static inline bool partition_is_built(const struct partition *p)
{
    return p->state.built_to == PLACE_END && !p->state.is_lost && !p->is_wrong;
}

/* indexes.c */
struct index *index_find(const struct indexes *ix, uint64_t id);
/* Returns the partition that serves a keyspace or else the one that will, or NULL. */
struct partition *index_partition(const struct index *index, const struct keyspace *home);

/* partitions.c */
MUST_CHECK enum status partitions_load(struct indexes *ix);
/* Makes the indexes those of the catalog, and their partitions those of ix->groups. */
void partitions_place(struct indexes *ix, bool tidies);
/* Frees the memory of all indexes. */
void partitions_deinit(struct indexes *ix);
void partition_state_append(struct buf *out, const struct partition_state *state);

/* ---- rows.c ---------------------------------------------------------------------------------- */

/* These numbers are stored. */
enum index_row {
    INDEX_ROW_HEAD = 'i', /* lies under the number 0, and says what a partition is */
    INDEX_ROW_EXTRACT = 'k',
    INDEX_ROW_POSTING = 'l',
    INDEX_ROW_VECTORS = 'v',
    INDEX_ROW_STATE = 'w',
};

#define INDEX_ROW_PREFIX_BYTES (ROW_GENERATION_BYTES + 1u)

/* Each replaces what the buffer has with a row's key, or with its beginning. */
struct bytes index_row_begin(struct buf *out,
                             uint32_t number,
                             enum index_row kind,
                             struct bytes rest);
struct bytes index_row_of_slot(struct buf *out, uint32_t number, uint32_t slot);
struct bytes index_row_of_vectors(struct buf *out,
                                  uint32_t number,
                                  struct bytes key,
                                  uint16_t field);
/* Returns the client's key in the row of an extract, a posting or vectors. */
struct bytes index_row_client_key(struct omap_item row);

/* A worker reads a snapshot through this. After a failure nothing is found. */
struct index_reader {
    struct view view; /* has only pages */
    const struct store *store;
    const struct store_snapshot *snapshot;
    struct keyspace home;
    const struct store_derivation *newer; /* If not NULL, its pages hide those of the snapshot. */
    const atomic_bool *is_cancelled;      /* may be NULL */
    enum status status;
    /* private */
    struct buf key;
    struct blob *page;
};

void index_reader_init(struct index_reader *r,
                       const struct store *store,
                       const struct store_snapshot *snapshot,
                       const struct keyspace *home);
void index_reader_deinit(struct index_reader *r);
bool index_reader_is_good(const struct index_reader *r);
/* These return a new reference, or NULL. */
struct blob *index_read(struct index_reader *r, struct bytes row_key);
struct blob *index_read_extract(struct index_reader *r, uint32_t number, struct bytes key);
struct blob *index_read_object(struct index_reader *r, struct bytes key, struct object *out_object);
/* The cursor needs store_cursor_deinit. The caller sets its range, and then seeks. */
void index_cursor_init(const struct index_reader *r, struct store_cursor *c);
bool index_cursor_next(struct index_reader *r, struct store_cursor *c, struct omap_item *out_row);
/* Reads the next object of the reader's keyspace, and replaces out_key with its key. */
bool index_next_object(struct index_reader *r,
                       struct store_cursor *c,
                       struct omap_item *out_row,
                       struct buf *out_key,
                       struct object *out_object);
/* Points a cursor at the objects from one place to before another. */
void index_seek_objects(const struct index_reader *r,
                        struct store_cursor *c,
                        uint64_t from,
                        uint64_t end);

/* ---- row_maker.c ----------------------------------------------------------------------------- */

/* A maker turns the change of a key into the changes of a partition's rows. */
struct row_maker {
    struct extractor extractor;
    uint32_t number; /* of the partition */
    void (*put)(struct row_maker *m,
                struct bytes row_key,
                const struct bytes *value); /* NULL deletes */
    /* private */
    struct buf key;
    struct buf value;
};

void row_maker_init(struct row_maker *m, const struct schema *schema);
void row_maker_deinit(struct row_maker *m);
/* Returns the extract that the key should have, or no bytes. `object` is NULL for an absent key. */
struct bytes row_maker_extract(struct row_maker *m,
                               struct view *view,
                               struct bytes key,
                               const struct object *object);
/* `new` is that last result. An empty extract stands for none. */
void row_maker_change(struct row_maker *m, struct bytes key, struct bytes old, struct bytes new);

/* ---- jobs.c ---------------------------------------------------------------------------------- */

struct index_job {
    struct list link; /* in one of the three lists of jobs */
    struct indexes *ix;
    struct index_question question;
    uint64_t awaited;    /* the write-back */
    uint64_t read_after; /* The snapshot has so many write-backs. */
    bool is_running;
    atomic_bool is_cancelled; /* The worker is to stop. */
    uint64_t deadline_us;     /* 0 unless it runs and has a limit */
    struct store_visit visit;
    /* The worker gets the rest. */
    struct schema *schema;
    uint32_t number;    /* of the partition */
    uint64_t documents; /* of the group */
    struct blob *text;
    struct index_reader reader;
    struct index_result result;
    struct blob **blocks; /* BLOCK_COUNT, or NULL if the schema has no vectors */
    uint64_t room_bytes;  /* It may add so much to those. */
    uint64_t added_bytes;
    struct {
        uint64_t place;      /* of the next object */
        struct buf next;     /* the next row of the partition */
        uint64_t sum;        /* the hashes of the rows that should be there, less those that are */
        bool has_met_damage; /* in the partition; that in the keys is left to the scrub's digest */
    } check;
};

/* Lets the jobs go on that have waited for the write-back which has just ended. */
void jobs_written_back(struct indexes *ix);
/* Ends the waiting jobs as outdated. */
void jobs_give_up_waiting(struct indexes *ix);
void jobs_watch(struct env_timer *timer);
void jobs_stop(struct indexes *ix);
void jobs_deinit(struct indexes *ix);

static inline bool job_has_key(const struct index_job *job, struct bytes key)
{
    struct slot_range range = job->question.home.bounds;
    uint16_t slot = range.end - range.first < (int)SLOT_COUNT ? slot_of_key(key) : 0;
    return slot >= range.first && slot < range.end;
}

/* Notes a key that is due. Returns false once no more fit into one entry. */
bool job_note_due(struct index_job *job, struct bytes key);

/* These run on the worker. check_step returns false if it has more to do. */
void job_search(struct index_job *job);
void job_list(struct index_job *job);
bool job_check_step(struct index_job *job);

/* ---- vectors.c ------------------------------------------------------------------------------- */

struct stored_vectors {
    struct bytes key;
    uint16_t field;
    uint64_t due_ms;
    struct bytes floats;
};

/* The loop calls these as a job gets its snapshot, and as it ends. */
void vectors_lend(struct index_job *job, struct partition *p);
void vectors_take_back(struct index_job *job, struct partition *p); /* p may be NULL */
/* Forgets the blocks that the last write-back has changed. */
void vectors_written_back(struct indexes *ix, struct partition *p);
void vectors_forget(struct indexes *ix, struct partition *p);
/* Shows fn all vectors of the job's group, until it returns false. */
void vectors_scan(struct index_job *job,
                  bool (*fn)(void *ctx, const struct stored_vectors *v),
                  void *ctx);

/* ---- plan.c ---------------------------------------------------------------------------------- */

struct term_range {
    struct term from;
    struct term to; /* is behind the range */
};

/*
 * Fills `out` with sorted ranges that do not overlap, such that each match has a term in one.
 * Returns false if the query has no such ranges, or if they have more than postings_max.
 */
bool plan_ranges(struct index_job *job,
                 const struct query *q,
                 uint64_t postings_max,
                 struct buf *out);
void plan_seek(const struct index_job *job, struct store_cursor *c, const struct term_range *range);
/* Returns true if no lower term of the extract lies in the ranges, so that each key counts once. */
bool plan_is_first_term(const struct schema *s,
                        struct bytes ranges,
                        struct bytes values,
                        struct bytes term);

#endif
