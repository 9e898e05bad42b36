/*
 * This list stores the keys that one connection watches, with their versions at the time of WATCH.
 */
#ifndef GATEWAY_SESSION_WATCH_LIST_H
#define GATEWAY_SESSION_WATCH_LIST_H

#include "base/distinct.h"
#include "gateway/txn/txn.h"

struct watch_list {
    size_t count;
    /* private */
    struct omap *versions; /* (database, key) → struct watch; NULL while there is none */
    size_t key_bytes;
};

void watch_list_init(struct watch_list *w);
void watch_list_deinit(struct watch_list *w);
void watch_list_clear(struct watch_list *w);
uint64_t watch_list_memory(const struct watch_list *w);
/* Returns the total size of the keys. */
size_t watch_list_bytes(const struct watch_list *w);

/* Adds a key. A key that is already watched keeps its first version, which the client relies on.
 * The list takes over `use`, which may be NULL. */
void watch_list_add(struct watch_list *w,
                    const struct txn_key *key,
                    uint64_t version,
                    struct distinct_use *use);
/* Fills out[w->count] by database and key. The keys are valid until the list changes. */
void watch_list_compares(const struct watch_list *w, struct txn_compare *out);

#endif
