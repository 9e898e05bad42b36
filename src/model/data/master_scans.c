#include "model/data/master_scans.h"

#include "base/assert.h"
#include "model/data/topology.h"

static uint32_t first_tag(const struct topology *t)
{
    return 1 + t->start_number % MASTER_SCAN_STARTS * MASTER_SCANS;
}

static uint64_t kept_until_us(const struct master_scan *s)
{
    uint64_t kept_us = s->open > 0 ? MASTER_SCAN_KEPT_US : MASTER_SCAN_ENDED_KEPT_US;
    return s->began_us != 0 ? s->used_us + kept_us : 0;
}

static uint8_t open_pass(struct topology *t, const struct master_scan *pass)
{
    struct master_scan *chosen = t->scans;
    bool is_same = false;
    for (struct master_scan *s = t->scans; s < t->scans + MASTER_SCANS && !is_same; s++) {
        is_same = s->began_us >= t->changed_us &&
                  memcmp(&s->slots, &pass->slots, sizeof s->slots) == 0 &&
                  memcmp(&s->covered, &pass->covered, sizeof s->covered) == 0;
        if (is_same || kept_until_us(s) < kept_until_us(chosen)) {
            chosen = s;
        }
    }
    if (!is_same) {
        if (t->now_us < kept_until_us(chosen)) {
            return MASTER_SCAN_TAG_ALL;
        }
        *chosen = *pass;
        chosen->began_us = t->now_us;
    }
    chosen->used_us = t->now_us;
    chosen->open++;
    return (uint8_t)(first_tag(t) + (uint32_t)(chosen - t->scans));
}

uint8_t master_scan_begin(struct topology *t, uint64_t connected_us)
{
    struct master_scan pass = {.slots = t->own};
    uint64_t gap_us = MIN(t->now_us, MASTER_SCAN_GAP_US + t->news_us);
    uint64_t since_us = MAX(connected_us, t->now_us - gap_us);
    for (uint32_t slot = 0; t->changed_us > since_us && slot < SLOT_COUNT; slot++) {
        if (t->by_slot[slot].lost_us > since_us) {
            slot_set_add_one(&pass.slots, slot);
        }
    }
    pass.covered = pass.slots;
    return open_pass(t, &pass);
}

static struct master_scan *find(struct topology *t, uint8_t tag)
{
    bool is_ours = tag >= first_tag(t) && tag < first_tag(t) + MASTER_SCANS;
    struct master_scan *s = is_ours ? &t->scans[tag - first_tag(t)] : NULL;
    return s != NULL && s->began_us != 0 ? s : NULL;
}

const struct slot_set *master_scan_slots(struct topology *t, uint8_t tag)
{
    struct master_scan *s = find(t, tag);
    if (s == NULL) {
        return NULL;
    }
    s->used_us = t->now_us;
    return &s->slots;
}

/* No slot is covered twice, so a SCAN ends however often the masters change. */
uint8_t master_scan_next(struct topology *t, uint8_t tag)
{
    struct master_scan *ended = find(t, tag);
    ensure(ended != NULL);
    struct master_scan pass = {.covered = ended->covered};
    ended->open -= ended->open > 0 ? 1 : 0; /* A client may repeat its last step. */
    for (uint32_t slot = 0; t->changed_us > ended->began_us && slot < SLOT_COUNT; slot++) {
        if (t->by_slot[slot].changed_us > ended->began_us && !slot_set_has(&pass.covered, slot)) {
            slot_set_add_one(&pass.slots, slot);
            slot_set_add_one(&pass.covered, slot);
        }
    }
    return slot_set_next(&pass.slots, 0) < SLOT_COUNT ? open_pass(t, &pass) : 0;
}
