/* The servers that an import follows: a single one, or each master of a Redis Cluster. */
#ifndef MIGRATE_MASTERS_H
#define MIGRATE_MASTERS_H

#include "model/data/slot.h"
#include "program/migrate/target.h"

/* Masters are numbered in the order of their first slots, which a failover does not change. */
struct masters {
    struct import_source *source;
    uint32_t count;
    bool is_cluster;
    uint16_t owner[SLOT_COUNT]; /* IMPORT_MASTERS_MAX for a slot that nobody serves */
    char address[IMPORT_MASTERS_MAX][ADDRESS_BYTES];
};

struct master {
    const struct masters *all;
    uint32_t number;
};

static inline const char *master_address(struct master m)
{
    return m.all->address[m.number];
}

static inline bool master_owns(struct master m, struct bytes key)
{
    return !m.all->is_cluster || m.all->owner[slot_of_key(key)] == m.number;
}

/* Asks the source's addresses, and then the masters that it knows. A failure changes nothing. */
MUST_CHECK enum status masters_find(struct masters *m, struct error *error);
uint64_t masters_layout(const struct masters *m);

struct master_info {
    struct import_position position;
    struct import_position previous; /* just behind the end of the stream that it continues */
    uint64_t time_ms;
    uint64_t keys[LIMIT_DATABASES];
    bool is_master;
    bool is_cluster;
    bool has_functions;
};

MUST_CHECK enum status master_info(struct master m,
                                   struct master_info *out_info,
                                   struct error *error);
/* The same, from the text of INFO. */
MUST_CHECK enum status master_info_read(struct master m,
                                        struct bytes info,
                                        struct master_info *out_info,
                                        struct error *error);
/* Lends the text of a reply that has one. */
MUST_CHECK enum status master_ask(struct master m,
                                  const char *const *words,
                                  struct bytes *out_text,
                                  struct error *error);

#endif
