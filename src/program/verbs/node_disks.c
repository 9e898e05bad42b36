/*
 * Neither paths nor host names tell whether two containers share a disk, so its size does. A node
 * of another cluster may be there too, as of the standby, and is taken to have the default reserve.
 */
#include "program/verbs/node_disks.h"

#include "cluster/disk/space.h"
#include "model/evict/disk_limit.h"
#include "planning/doctor/checkup.h"
#include "program/verbs/net/link.h"

/* ZFS reports another size from moment to moment, so sizes may differ by this fraction. */
#define SIZE_TOLERANCE_PART 100u
/* A node that was full takes writes again above this percentage of its reserve (disk/space.h). */
#define WRITABLE_PERCENT 175u

/* A cache evicts long before its reserve. A tiny disk has no room to prevent that as well. */
static uint64_t free_bytes_for(uint64_t reserve, uint64_t disk_bytes)
{
    uint64_t ample = MIN(reserve / 100 * DISK_LIMIT_AMPLE_PERCENT, disk_bytes / 2);
    return MAX(ample, reserve / 100 * WRITABLE_PERCENT);
}

/* Each sibling reports an equal part of its server's disk. Returns 0 for another disk. */
static uint64_t reserve_on(const struct health *h, uint64_t disk_bytes)
{
    uint64_t parts = MAX(h->figures[HEALTH_SIBLINGS], 1);
    uint64_t total = parts * h->figures[HEALTH_DISK_TOTAL_BYTES];
    bool is_same = MAX(total, disk_bytes) - MIN(total, disk_bytes) < total / SIZE_TOLERANCE_PART;
    return is_same ? parts * h->figures[HEALTH_DISK_RESERVE_BYTES] : 0;
}

struct node_disks node_disks_ask(struct asker *a, struct backup_directory *d)
{
    uint64_t disk_bytes = d != NULL ? directory_disk_bytes(d) : 0;
    struct link l;
    struct client_reply reply;
    struct checkup checkup = {0};
    uint64_t reserve = 0;
    link_init(&l, a, NULL);
    enum status s = l.port.connect(&l.port);
    s = s == STATUS_OK ? client_call(&l.port, &reply, NULL, "BACKUPHEALTH") : s;
    if (client_last_error(&l.port, s) == CLIENT_UNKNOWN_SUBCOMMAND) {
        s = client_call(&l.port, &reply, NULL, "HEALTH"); /* This is for 0.3.0 and earlier. */
    }
    struct map *map = s == STATUS_OK ? checkup_read(reply.value.text, &checkup) : NULL;
    struct node_disks disks = {.is_known = s != STATUS_IO && s != STATUS_BUSY};
    for (uint32_t n = 1; map != NULL && n <= map->node_count; n++) {
        const struct health *h = checkup.nodes[n].health;
        if (h != NULL) {
            disks.is_encrypted |= h->figures[HEALTH_IS_ENCRYPTED] != 0;
            reserve = MAX(reserve, reserve_on(h, disk_bytes));
        }
    }
    if (d != NULL && (reserve > 0 || !directory_has_own_disk(d))) {
        disks.free_bytes = free_bytes_for(disk_reserve(reserve, disk_bytes), disk_bytes);
    }
    checkup_deinit(&checkup);
    map_destroy(map);
    link_deinit(&l);
    return disks;
}
