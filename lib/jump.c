/*
 * Jump hashing (Lamping and Veach), extended to replicas. Imagine that the nodes join one by one,
 * and that each takes a random place in the key's order. The paper's sequence of jumps names just
 * the nodes that take the first place. Every further place has such a sequence of its own.
 */
#include "ring_internal.h"
#include "score.h"

/* The number after `from` in the sequence that `state` generates. */
static int64_t jump(uint64_t *state, int64_t from)
{
    *state = *state * 2862933555777941757U + 1;
    return (int64_t)((double)(from + 1) * (0x1p31 / (double)(int64_t)((*state >> 33) + 1)));
}

static int64_t last_jump(uint64_t state, int64_t count)
{
    int64_t last = 0;
    for (int64_t next = 0; next < count; next = jump(&state, next)) {
        last = next;
    }
    return last;
}

void dougong_ring__jump_rank(const struct dougong_ring *ring,
                             const struct query *query,
                             struct member **out_members)
{
    uint64_t key_hash = dougong_ring_hash(query->key, query->key_size);
    if (query->count <= 1) {
        out_members[0] = ring->by_age[last_jump(key_hash, ring->count)];
        return;
    }
    /* Node n claims place p with the chance 1 / (n - p + 1), and gets the first that it claims. */
    int64_t count = (int64_t)query->count;
    uint64_t states[DOUGONG_RING_REPLICAS_MAX];
    int64_t claimants[DOUGONG_RING_REPLICAS_MAX];
    for (int64_t place = 0; place < count; place++) {
        states[place] = place == 0 ? key_hash : score_bits((uint64_t)place, key_hash);
        claimants[place] = place;
        out_members[place] = NULL;
    }
    for (int64_t node = 0; node < ring->count;) {
        int64_t next = INT64_MAX;
        int64_t won = 0;
        for (int64_t place = count - 1; place >= 0; place--) {
            if (claimants[place] == node) {
                won = place;
                claimants[place] = place + jump(&states[place], node - place);
            }
            next = claimants[place] < next ? claimants[place] : next;
        }
        for (int64_t place = count - 1; place > won; place--) {
            out_members[place] = out_members[place - 1];
        }
        out_members[won] = ring->by_age[node];
        node = next;
    }
}
