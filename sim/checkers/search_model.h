/*
 * The model of the searched keys, and a plain filter over it. Keys come in *families* that share a
 * slot, so a search must show each family in one of the states that it had while the search ran.
 */
#ifndef SIM_CHECKERS_SEARCH_MODEL_H
#define SIM_CHECKERS_SEARCH_MODEL_H

#include "base/omap.h"
#include "base/prng.h"
#include "base/protocol/resp_reply.h"

#define SEARCHED_KEY "found:{%u}:%u" /* of a family and a member */
#define SEARCH_FAMILIES 3u
#define SEARCH_MEMBERS 5u
#define SEARCH_NUMBER_END 8u
#define SEARCH_COLOURS 3u
#define SEARCH_WORDS 4u
/* A search that sees more writes than this go by is not judged. */
#define SEARCH_STATES 64u

struct searched_key {
    enum {
        SEARCHED_ABSENT,
        SEARCHED_DOCUMENT,
        SEARCHED_OTHER, /* It has another type, or a field that does not fit. */
    } kind;
    uint64_t expires_ms; /* If this is not 0, it may be absent instead. */
    uint64_t evicted_us; /* Likewise. After this time it is absent. */
    unsigned revision;
    unsigned n;       /* Its vector is (n, 0). */
    unsigned colours; /* a bit for each tag */
    unsigned words;   /* likewise */
};

struct searched_family {
    unsigned name;
    struct searched_key keys[SEARCH_MEMBERS];
};

struct searched_state {
    struct searched_family families[SEARCH_FAMILIES];
};

enum search_shape {
    SHAPE_ALL,
    SHAPE_COLOUR,
    SHAPE_COLOURS,
    SHAPE_RANGE,
    SHAPE_NOT_COLOUR,
    SHAPE_WORD_IN_RANGE,
    SHAPE_NEAR,
    SHAPE_NEAREST,
    SHAPE_NEAREST_OF_COLOUR,
    SHAPE_KEYS, /* It is no FT.SEARCH. */
    SHAPE_COUNT,
};

struct model_query {
    enum search_shape shape;
    unsigned choice; /* of a colour or a word */
    unsigned low;
    unsigned high;
    bool is_sorted;      /* by n */
    uint64_t expired_ms; /* All clocks had passed this time when it was sent. */
    uint64_t sent_us;
    bool may_lack_keys; /* A flush may have come at any time. */
};

extern const char *const search_colours[SEARCH_COLOURS];
/* Documents have these words, and queries their stems. */
extern const char *const search_words[SEARCH_WORDS];

struct model_query model_query_draw(struct prng *p);
/* Lends the bytes of the vector (n, 0). */
struct bytes model_vector(unsigned n, float room[2]);
/* Appends the query as one command, which returns `n` and `revision`. */
void model_query_append(struct buf *out, const struct model_query *q, const char *index);
/* Fills a map with the hits of its reply. Returns what is wrong with them, or NULL. */
const char *model_query_read(const struct model_query *q, struct bytes reply, struct omap *out);
/* Returns whether those hits are right for the family. */
bool model_query_agrees(const struct model_query *q,
                        const struct omap *hits,
                        const struct searched_family *f);
/*
 * Does both for all families. States `first` to `last` of the ring were possible while the query
 * ran. Returns what is wrong, or NULL.
 */
const char *model_query_judge(const struct model_query *q,
                              struct bytes reply,
                              const struct searched_state ring[SEARCH_STATES],
                              uint64_t first,
                              uint64_t last);

#endif
