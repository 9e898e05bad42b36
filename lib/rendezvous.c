/* Weighted rendezvous hashing: a key prefers the nodes in the order of their scores. */
#include "ring_internal.h"
#include "score.h"

void dougong_ring__rendezvous_rank(const struct dougong_ring *ring,
                                   const struct query *query,
                                   struct member **out_members)
{
    uint64_t key_hash = dougong_ring_hash(query->key, query->key_size);
    double scores[DOUGONG_RING_REPLICAS_MAX];
    double to_beat = 0;
    size_t found = 0;
    for (uint32_t i = 0; i < ring->count; i++) {
        struct member *member = ring->by_label[i];
        double draw = score_draw(key_hash, member->hash);
        /*
         * A score is at most weight / (1 - draw), which rules out most nodes without a logarithm.
         * The margin is far above all rounding errors, so the result is that of the exact scores.
         */
        if (member->node.weight * (1 + 0x1p-30) < to_beat * (1 - draw) ||
            (query->needs_room && !has_room(ring, member))) {
            continue;
        }
        double score = dougong_ring__score_of_draw(draw, member->node.weight);
        if (score <= to_beat) {
            continue;
        }
        size_t at = found < query->count ? found++ : found - 1;
        for (; at > 0 && scores[at - 1] < score; at--) {
            scores[at] = scores[at - 1];
            out_members[at] = out_members[at - 1];
        }
        scores[at] = score;
        out_members[at] = member;
        to_beat = found == query->count ? scores[found - 1] : 0;
    }
}
