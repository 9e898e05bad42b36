/*
 * A model of time series, which has no chunks and no queues: a write changes the destinations of
 * its rules at once. A *family* is a source, its two destinations and a series without rules. It
 * keeps all its states, so that a read can be judged by those that were possible meanwhile.
 */
#ifndef SIM_CHECKERS_SERIES_MODEL_H
#define SIM_CHECKERS_SERIES_MODEL_H

#include "base/bytes.h"

/* It takes the number of a family and a member. */
#define SERIES_KEY "metric:%u:%u"
#define SERIES_COLOURS 3u
#define SERIES_ADDED_MAX 160u
#define SERIES_TIME_END INT64_MAX

enum series_member {
    SERIES_SOURCE,
    SERIES_FINE,
    SERIES_COARSE,
    SERIES_PLAIN,
    SERIES_MEMBERS,
};

enum series_aggregator {
    SERIES_SUM, /* These two show any sample that is lost or counted twice. */
    SERIES_COUNT,
    SERIES_AVG,
    SERIES_MIN,
    SERIES_MAX,
    SERIES_FIRST,
    SERIES_LAST,
    SERIES_AGGREGATORS,
};

enum series_policy {
    SERIES_ADDS_UP, /* Each series has this one. */
    SERIES_REPLACES,
    SERIES_BLOCKS,
    SERIES_POLICIES,
};

/* Values are quarters, so that sums are exact. */
struct series_sample {
    int64_t time;
    double value;
};

struct modelled_series {
    bool exists;
    unsigned colour;
    int64_t floor;      /* Earlier samples are hidden. */
    struct buf samples; /* struct series_sample, in order */
    /* The rest is about the rule that leads here. */
    unsigned rule; /* counts the family's rules; 0 without one */
    enum series_aggregator aggregator;
    int64_t since; /* The open bucket lacks earlier samples, which were there before the rule. */
};

struct series_state {
    struct modelled_series members[SERIES_MEMBERS];
    unsigned rules;
    uint64_t until_us; /* It cannot be seen later. */
    bool is_possible;  /* for the read that is being judged */
};

struct series_family {
    unsigned name;
    int64_t retention; /* of the source */
    int64_t durations[SERIES_MEMBERS];
    int64_t alignment;
    struct series_state *states; /* In the first, no key exists. */
    size_t count;
};

enum series_verb {
    SERIES_CREATE,
    SERIES_DROP,
    SERIES_RELABEL,
    SERIES_LINK,
    SERIES_UNLINK,
    SERIES_DELETE,
    SERIES_ADD,
    SERIES_MADD,
    SERIES_INCRBY,
    /* From here on, no series changes. */
    SERIES_OTHER, /* a command of another type */
    SERIES_INFO,
    SERIES_GET,
    SERIES_RANGE,
    /* These go by labels. */
    SERIES_MGET,
    SERIES_MRANGE,
    SERIES_QUERYINDEX,
};

struct series_command {
    enum series_verb verb;
    enum series_member member;
    enum series_aggregator aggregator;
    enum series_policy policy;
    unsigned colour;   /* A query takes all with SERIES_COLOURS. */
    unsigned siblings; /* A query also covers so many families behind its own. */
    int64_t from;
    int64_t to;
    bool is_latest;
    bool is_reverse;
    unsigned count; /* of added samples, or the most that a range shows, unless it is 0 */
    struct series_sample added[SERIES_ADDED_MAX];
    uint8_t targets[SERIES_ADDED_MAX]; /* the members that get them */
};

static inline bool series_is_write(const struct series_command *c)
{
    return c->verb < SERIES_OTHER;
}

static inline size_t series_size(const struct modelled_series *s)
{
    return s->samples.size / sizeof(struct series_sample);
}

static inline struct series_sample *series_at(const struct modelled_series *s, size_t i)
{
    return (struct series_sample *)(void *)s->samples.data + i;
}

/* Returns zeros if there is no sample. */
static inline struct series_sample series_newest(const struct modelled_series *s)
{
    return series_size(s) > 0 ? *series_at(s, series_size(s) - 1) : (struct series_sample){0};
}

/* Returns the number of samples before the time. */
size_t series_rank(const struct modelled_series *s, int64_t time);
/* With NULL, it returns the state in which no key exists. */
struct series_state series_state_copy(const struct series_state *s);
void series_state_deinit(struct series_state *s);
/* Takes the state over. Pointers to the others end. */
void series_family_add(struct series_family *f, struct series_state s);
void series_family_deinit(struct series_family *f);
/* Makes exactly those states possible that could be seen at this time or later. */
void series_family_since(struct series_family *f, uint64_t us);

/* Appends the command's words, with spaces between them. */
void series_print(const struct series_family *f, const struct series_command *c, struct buf *out);
/* Runs a command without siblings on the state, and appends its reply in RESP2. */
void series_run(const struct series_family *f,
                struct series_state *s,
                const struct series_command *c,
                struct buf *out);
/* Does that too, and returns whether these are the replies. */
bool series_agrees(const struct series_family *f,
                   struct series_state *s,
                   const struct series_command *commands,
                   const struct bytes *replies,
                   size_t count);
/* Returns whether one possible state explains all these reads. */
bool series_explains(const struct series_family *f,
                     const struct series_command *reads,
                     const struct bytes *replies,
                     size_t count);
/* Judges a query by labels, which reads each series at its own instant. Its siblings follow f. */
bool series_explains_each(const struct series_family *f,
                          const struct series_command *query,
                          struct bytes reply);

#endif
