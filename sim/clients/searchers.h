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

struct searchers {
    struct tally checked;
    /* private */
    struct asker writer;
    struct asker searcher;
    struct prng prng;
    bool is_on;
    bool has_json;
    unsigned final_left; /* searches that it has yet to make at the end */
    /* The writes up to `settled` are over. The one in flight leads to the state behind that. */
    struct searched_state ring[SEARCH_STATES];
    uint64_t settled;
    unsigned written_families; /* a bit for each that it changes */
    unsigned name_next;
    unsigned index; /* the number in its name */
    enum {
        SEARCHER_CREATES,
        SEARCHER_SEARCHES,
        SEARCHER_DROPS,
    } step;
    struct model_query query;
    uint64_t asked_at; /* `settled` when the search was sent */
};

void searchers_init(struct searchers *s, struct workload *workload, bool is_on);
void searchers_deinit(struct searchers *s);
void searchers_start(struct searchers *s);
void searchers_stop(struct searchers *s);
void searchers_read_all(struct searchers *s, unsigned node);

static inline bool searchers_are_idle(const struct searchers *s)
{
    return !s->writer.is_busy && !asker_is_connected(&s->writer) && !s->searcher.is_busy &&
           !asker_is_connected(&s->searcher) && s->final_left == 0;
}

#endif
