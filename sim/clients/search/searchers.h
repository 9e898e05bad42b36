/*
 * One client changes hashes or JSON documents, and another searches them at the same time, often
 * through another node. The second also replaces the index now and then, so that it is built amid
 * writes. After a write with an unknown outcome the first takes new families of keys.
 */
#ifndef SIM_CLIENTS_SEARCHERS_H
#define SIM_CLIENTS_SEARCHERS_H

#include "sim/checkers/search_model.h"
#include "sim/checkers/tally.h"
#include "sim/clients/connection.h"

struct searchers_options {
    bool is_on;
    bool has_flushes; /* The writer sends them. */
    bool has_evictions;
};

struct searchers {
    struct tally checked;
    struct tally checked_within; /* searches in the writer's transactions */
    uint64_t evicted;            /* keys */
    uint64_t flushed;            /* indexes */
    bool has_json;
    unsigned name_next; /* All families so far have lower names. */
    /* private */
    struct searchers_options options;
    struct asker writer;
    struct asker searcher;
    struct prng prng;
    unsigned final_left; /* searches that it has yet to make at the end */
    /* The writes up to `settled` are over. The one in flight leads to the state behind that. */
    struct searched_state ring[SEARCH_STATES];
    uint64_t settled;
    unsigned written_families; /* a bit for each that it changes */
    unsigned index;            /* the number in its name */
    enum {
        SEARCHER_CREATES,
        SEARCHER_SEARCHES,
        SEARCHER_DROPS,
    } step;
    struct model_query query;
    uint64_t asked_at; /* `settled` when the search was sent */
    struct model_query own_query;
    bool is_searching;      /* The write in flight ends with that query. */
    bool is_flushing;       /* The write in flight is a flush. */
    bool is_flush_in_doubt; /* One has had an unknown outcome, and so may come at any time. */
    /* These are about the searcher's current index. */
    struct {
        bool precedes_flush; /* It was there when the flush in flight was sent. */
        bool may_be_gone;
        bool is_gone;
        bool was_gone; /* when the search was sent */
    } doom;
};

void searchers_init(struct searchers *s,
                    struct workload *workload,
                    const struct searchers_options *options);
void searchers_deinit(struct searchers *s);
void searchers_start(struct searchers *s);
void searchers_stop(struct searchers *s);
void searchers_read_all(struct searchers *s, unsigned node);
/* Takes the notice of an eviction of any key, from the first replica that applies it. */
void searchers_note_eviction(struct searchers *s, struct bytes key);

static inline bool searchers_are_idle(const struct searchers *s)
{
    return !s->writer.is_busy && !asker_is_connected(&s->writer) && !s->searcher.is_busy &&
           !asker_is_connected(&s->searcher) && s->final_left == 0;
}

#endif
