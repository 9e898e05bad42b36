/* Fills an empty cluster from dumps of Redis, or from a running one. */
#ifndef MIGRATE_IMPORT_H
#define MIGRATE_IMPORT_H

#include "base/config/address.h"
#include "program/client/link.h"
#include "program/migrate/batch.h"

#define REPLICATION_ID_BYTES 40u

struct import_options {
    struct client_link *link; /* Its error says why an import has failed. */
    void (*note)(const char *line);
    /* Reports how far a dump is read. Its pages may be dropped from memory then. */
    void (*progress)(const char *label, struct bytes dump, uint64_t offset);
    uint64_t run; /* a random number */
    bool skips;
    bool accepts_loss; /* The switch does without masters that are lost. */
    bool replaces;     /* A master that may lack writes of the copy still overwrites it. */
    bool flushes;      /* The cluster is emptied first. */
    bool uses_sasl;    /* The login at a ZooKeeper is no digest. */
};

struct import_dump {
    const char *name;
    struct bytes bytes;
};

MUST_CHECK enum status import_dumps(const struct import_options *options,
                                    const struct import_dump *dumps,
                                    size_t count);

/* A place in the replication stream of a master. */
struct import_position {
    uint64_t offset;
    uint64_t database;                 /* which the stream has selected there */
    char id[REPLICATION_ID_BYTES + 1]; /* empty unless a whole dump is stored */
    bool is_in_block;                  /* between MULTI and EXEC */
    bool needs_dump;                   /* Only a full sync can go on from here. */
    uint64_t process;                  /* a hash of the master's run_id, or 0 if that is unknown */
};

/* A replication is one connection as a replica. It keeps all that arrives, however slowly it is
 * used. */
struct replication;

struct replication_state {
    const struct error *end; /* NULL while more may arrive. After IO a new replication may work. */
    struct import_position start; /* without a database */
    bool is_ready;                /* The start is known, and any dump has arrived. */
    bool has_dump;
};

/* Through this port an import reaches the servers that it follows. Bytes are lent until the next
 * call on the same replication or server. */
struct import_source {
    const struct address_list *addresses;
    /* The words end with NULL. An error reply is a failure, and IO may pass with time. */
    enum status (*ask)(struct import_source *s,
                       const char *address,
                       const char *const *words,
                       struct bytes *out_reply,
                       struct error *error);
    struct replication *(*open)(struct import_source *s,
                                const char *address,
                                const struct import_position *from);
    void (*close)(struct replication *r);
    struct replication_state (*state)(struct replication *r);
    enum status (*dump)(struct replication *r, struct bytes *out_bytes, struct error *error);
    /* Gives what has arrived behind the offset. All before it is forgotten. */
    enum status (*stream)(struct replication *r,
                          uint64_t offset,
                          struct bytes *out_bytes,
                          struct error *error);
    /* Tells the master that the copy has its writes up to this offset. */
    void (*acknowledge)(struct replication *r, uint64_t offset);
    /* Works like `ask` for a pipeline, and also fails if the replies do not fit. */
    enum status (*ask_all)(struct import_source *s,
                           const char *address,
                           const struct batch *commands,
                           struct buf *out_replies,
                           struct error *error);
};

/* Returns after the switch, after a failure, or when another run has taken over. */
MUST_CHECK enum status import_follow(const struct import_options *options,
                                     struct import_source *source,
                                     bool switches);

#endif
