/* Turns backups into a dump file of Redis. Its memory grows only with the largest element. */
#ifndef MIGRATE_EXPORT_H
#define MIGRATE_EXPORT_H

#include "program/backup/chain.h"

/* The dialects differ in how they have fields that expire. */
enum export_dialect {
    EXPORT_REDIS_7_0, /* It cannot have them, so they lose their expiry. */
    EXPORT_REDIS_7_4,
    EXPORT_VALKEY_9,
};

/* The scratch file holds the pages of one object. Only what has been written is read. */
struct export_port {
    enum status (*write_scratch)(struct export_port *p,
                                 uint64_t offset,
                                 struct bytes bytes,
                                 struct error *error);
    enum status (*read_scratch)(struct export_port *p,
                                uint64_t offset,
                                size_t size,
                                struct buf *out,
                                struct error *error);
    /* No byte is written twice between two calls of this. It may be NULL. */
    void (*drop_scratch)(struct export_port *p);
    void (*progress)(struct export_port *p, uint64_t done, uint64_t total); /* may be NULL */
};

struct export_config {
    struct backup_chain *chain; /* It has been checked, and is at its start. */
    struct backup_sink *sink;
    struct export_port *port;
    enum export_dialect dialect; /* If no field expires, that of Redis 7.0 is written instead. */
    bool has_new_listpacks;
    bool skips;                     /* Time series, which a dump cannot carry, are left out. */
    void (*note)(const char *line); /* It is told of each of those, and may be NULL. */
    size_t memory_bytes;            /* So much of the scratch file stays in memory. */
};

struct export_report {
    enum export_dialect dialect;
    uint64_t keys;
    uint64_t module_keys;  /* Only a server with their modules can load these. */
    uint64_t expired_keys; /* They had expired at the time of the backup, and are left out. */
    uint64_t series;       /* They are left out. */
    uint64_t expiring_fields;
    uint64_t libraries;
    uint64_t indexes;              /* Their definitions are left out. */
    uint64_t strings_of_two_forms; /* Each server reads only one form of these. */
};

/*
 * Returns CORRUPT for a value that makes no sense. After a failure, the dump has no end. For a time
 * series that is not to be skipped it returns INVALID, before it has written anything.
 */
MUST_CHECK enum status export_write(const struct export_config *config,
                                    struct export_report *out_report,
                                    struct error *error);

#endif
