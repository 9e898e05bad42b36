/* The story of the plan `recovery` (recovery.c) shares this with its clients. */
#ifndef SIM_PLANS_RECOVERY_H
#define SIM_PLANS_RECOVERY_H

#include "model/data/slot.h"
#include "sim/clients/connection.h"
#include "sim/run_internal.h"

#define PURPOSE_CLIENT 9700u
#define CLIENTS 8u
#define WRITES_MAX 8192u
#define WRITES_MIN 20u
#define READS_AT_ONCE 8u
#define LOCKS 6u
#define LONG_LEASE_MS 12000u
#define TICK_US (20 * MS_US)
#define ANSWER_US (2 * SECOND_US)
#define SETTLE_US (90 * SECOND_US)
/* The nodes' times differ by less than this. */
#define SLACK_MS 25u
#define KEY_BYTES 16u

#define each_machine(e, v, set)                                                                    \
    for (struct sim_env *e = (v)->r->nodes; (e) < (v)->r->nodes + (v)->r->plan.nodes; (e)++)       \
        if (((set) >> (e)->index & 1) != 0 && !(e)->is_vacant)

/* Write n sets the key a:n. A transaction sets b:n too, and one of a few keys that others want. */
struct write {
    bool is_transaction;
    bool is_refused;
    uint64_t sent_ms;
    uint64_t told_ms; /* 0 unless it was acknowledged */
};

struct loss_client {
    struct asker asker;
    struct loss *loss;
    struct write *write; /* NULL if it asks for something else */
    unsigned lock;       /* LOCKS if it asks for none */
    int64_t token_before;
};

struct loss {
    struct run *r;
    uint32_t lost;    /* 1 << index for each such machine */
    uint64_t lost_ms; /* 0 before the loss */
    char lost_numbers[SIM_NODES_MAX * sizeof "99,"];
    bool are_alive;      /* The lost nodes are only cut off, from each other too. */
    bool has_sole_voter; /* It would lead from its start, so the lost nodes must stay off. */
    bool is_forced;      /* Some group has had a forced leader since the loss. */
    bool is_current;     /* Each group has a survivor with all that was committed. */
    bool has_splits;
    bool only_loads; /* The cluster stays empty, and clients begin and end loads until the loss. */
    bool has_users;
    uint64_t metadata_safe_ms;
    uint64_t safe_ms[SLOT_COUNT]; /* as announced; UINT64_MAX if nothing may be lost */
    uint32_t epoch;               /* These two are the highest that any node's map has had. */
    uint32_t recovered;
    uint64_t leader_terms[SIM_GROUPS_MAX];
    unsigned leaders[SIM_GROUPS_MAX];
    struct loss_client clients[CLIENTS];
    struct write writes[WRITES_MAX];
    unsigned write_first; /* Earlier ones have been checked. */
    unsigned write_count;
    unsigned told_count;
    int64_t tokens[LOCKS];
    uint64_t held_until_us[LOCKS];
    unsigned grants;
    bool has_rival;
    struct asker rival; /* a second operator with the same orders */
    struct asker admin;
    struct buf reply; /* the last that `admin` has got */
};

static inline uint64_t now_ms(const struct loss *v)
{
    return v->r->world.now_us / MS_US + 1;
}

static inline struct sim_env *pick_survivor(const struct loss *v)
{
    unsigned index = run_pick_node(v->r);
    while ((v->lost >> index & 1) != 0 || v->r->nodes[index].is_vacant) {
        index = (index + 1) % v->r->plan.nodes;
    }
    return &v->r->nodes[index];
}

static inline struct node_group group_at(const struct sim_env *e, uint32_t number)
{
    struct node_group group = {0};
    if (sim_env_is_running(e) && number < node_group_count(e->node)) {
        node_group(e->node, number, &group);
    }
    return group;
}

static inline bool begins_with(struct bytes text, const char *start)
{
    return bytes_equal_text(bytes_of(text.data, MIN(text.size, strlen(start))), start);
}

void loss_clients_init(struct loss *v);
void loss_clients_deinit(struct loss *v);
/* In each tick, an idle client begins something with this chance. */
void loss_pass(struct loss *v, uint64_t us, unsigned per_mille);
/* Sends the commands that `admin` has gathered, and returns their replies. */
struct bytes loss_ask(struct loss *v, const struct sim_env *e);
/* Fails the run if it has waited too long. Returns false once it has failed. */
bool loss_has_time(struct loss *v, uint64_t since_us, const char *what);
void loss_await_writes(struct loss *v);
/* Compares a quiet cluster with the announcement, and then forgets the writes. */
void loss_check(struct loss *v);

#endif
