#include "program/backup/moment.h"

struct moment moment_of(const struct backup_manifest *m)
{
    struct moment moment = {.sequence = m->sequence,
                            .time_ms = m->time_ms,
                            .branch = m->branch,
                            .copied_ms = m->ancestry.copied_ms,
                            .recovered = m->ancestry.recovered,
                            .every_ms = m->every_ms};
    memcpy(moment.id, m->id, sizeof moment.id);
    memcpy(moment.cluster, m->cluster, sizeof moment.cluster);
    for (uint32_t i = 0; i < m->range_count; i++) {
        moment.operations = MAX(moment.operations, m->ranges[i].operations);
        moment.position += m->branch != 0 ? m->ranges[i].history.offset : 0;
    }
    return moment;
}

static bool descends(const struct backup_manifest *later, const struct moment *at)
{
    /* A switch-over notes its branch once, before its first cut. */
    uint64_t noted_ms = at->sequence == MOMENT_UNLISTED ? 0 : at->time_ms;
    return later->branch == at->branch || memcmp(later->base, at->id, sizeof at->id) == 0 ||
           ancestry_has(&later->ancestry, at->branch, noted_ms);
}

const char *moment_find_loss(const struct moment *at, const struct backup_manifest *later)
{
    if (at->branch == 0) {
        return NULL;
    }
    if (later->ancestry.recovered > at->recovered) {
        return "it has been through `dougong recover`";
    }
    if (!descends(later, at) || moment_of(later).position < at->position) {
        return "it has gone back to an earlier state, as from old disks";
    }
    return NULL;
}
