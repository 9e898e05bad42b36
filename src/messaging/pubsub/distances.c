/*
 * A reply needs only a majority. It waits for the other nodes too, so that their counts are right
 * and messages that follow each other through different nodes keep their order. This file decides
 * for which nodes that is worth the time, by how much farther they are than a majority (PUBSUB-10).
 */
#include "messaging/pubsub/pubsub_internal.h"

#define MEASURE_EVERY_US (100 * MS_US)
/* A node that is no more than this farther than a majority is always waited for. */
#define NEAR_MS 5u

static bool is_majority_within(const struct pubsub *p, uint32_t round_trip_ms)
{
    struct quorum within = {0};
    for (const struct link *l = p->links; l < p->links + p->link_count; l++) {
        if (l->linked != NULL && l->round_trip_ms <= round_trip_ms) {
            quorum_add(&within, l);
        }
    }
    return pubsub_is_majority(p, within);
}

bool pubsub_has_majority(const struct pubsub *p)
{
    return is_majority_within(p, UINT32_MAX);
}

/* Finds the round trip to the nearest majority by bisection. Without one it is the longest. */
static uint32_t majority_ms(const struct pubsub *p, uint32_t longest_ms)
{
    uint32_t low = 0;
    uint32_t high = longest_ms;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (is_majority_within(p, middle)) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return high;
}

void distances_update(struct pubsub *p, uint64_t now_us)
{
    const struct channels *all = p->options.channels;
    uint32_t longest_ms = 0;
    if (now_us < p->measures_us || all == NULL || all->measure == NULL) {
        return;
    }
    p->measures_us = now_us + MEASURE_EVERY_US;
    p->recent.batch_us = pubsub_grace_ms(p) * MS_US;
    for (uint32_t node = 1; node <= p->link_count; node++) {
        struct link *l = links_of(p, node);
        l->round_trip_ms = (uint32_t)(all->measure(all->owner, node)->round_trip_us / MS_US);
        longest_ms = MAX(longest_ms, l->round_trip_ms);
    }
    uint32_t base_ms = majority_ms(p, longest_ms);
    p->has_farther = longest_ms > base_ms + NEAR_MS;
    for (uint32_t node = 1; node <= p->link_count; node++) {
        struct link *l = links_of(p, node);
        if (l->round_trip_ms >= base_ms + PUBSUB_LATE_MS) {
            l->distance = DISTANCE_FAR;
        } else if (l->round_trip_ms > base_ms + NEAR_MS) {
            l->distance = DISTANCE_MIDDLE;
        } else {
            l->distance = DISTANCE_NEAR;
        }
        if (l->distance == DISTANCE_NEAR && all->measure(all->owner, node)->full_ms > 0) {
            p->full_us = now_us;
        }
    }
}

/* Any pattern counts as a match, because matching them again would double the work. */
void distances_note_message(struct pubsub *p, struct topic_name channel)
{
    const struct topic *t = topic_find(p, channel);
    for (uint32_t node = 1; node <= p->link_count; node++) {
        struct link *l = links_of(p, node);
        if (l->patterns > 0 || (t != NULL && topic_count_at(t, node) > 0)) {
            l->concerned = p->position;
        }
    }
}
