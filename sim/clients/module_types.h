/*
 * A client changes JSON documents and Bloom filters, of which it is the only writer, and reads each
 * one back, often through another node. It keeps a model of each. After a write with an unknown
 * outcome it leaves those keys alone, and takes new ones.
 */
#ifndef SIM_CLIENTS_MODULE_TYPES_H
#define SIM_CLIENTS_MODULE_TYPES_H

#include "sim/checkers/tally.h"
#include "sim/clients/connection.h"

#define MODULE_KEYS 4u
#define MODULE_LIST_MAX 12u

/* This is the state of one key. */
struct module_model {
    unsigned name;
    bool is_there;
    /* A document is {"n":n,"on":is_on,"list":[…],"text":"xx…"}, perhaps with "extra" at its end. */
    unsigned n;
    bool is_on;
    unsigned list[MODULE_LIST_MAX];
    unsigned list_count;
    unsigned text_bytes;
    unsigned extra; /* 0 if there is no such member */
    /* A filter has been given the numbers below `given`, and has taken `taken` of them as new. */
    unsigned given;
    unsigned taken;
};

struct module_client {
    struct tally checked;
    /* private */
    struct asker asker;
    struct prng prng;
    bool is_on;
    bool has_filters; /* Otherwise it has documents. */
    struct module_model keys[MODULE_KEYS];
    unsigned name_next;
    unsigned final_left; /* keys that it has yet to read at the end */
    /* The command in flight is about these two keys. A write makes `next` of them. */
    unsigned at[2];
    struct module_model next[2];
    bool is_write;
    bool writes_both;
    bool is_add;
    struct buf wanted; /* its reply, unless it adds to a filter */
};

void documents_init(struct module_client *c, struct workload *workload, bool is_on);
void filters_init(struct module_client *c, struct workload *workload, bool is_on);
void module_client_deinit(struct module_client *c);
void module_client_start(struct module_client *c);
void module_client_stop(struct module_client *c);
void module_client_read_all(struct module_client *c, unsigned node);

static inline bool module_client_is_idle(const struct module_client *c)
{
    return !c->asker.is_busy && !asker_is_connected(&c->asker) && c->final_left == 0;
}

#endif
