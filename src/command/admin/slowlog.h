/*
 * The slow log holds the most recent slow commands of this node's clients, timed from the start of
 * processing to the reply. Unlike in Redis, that includes forwarding to the leader, replication and
 * sync, because the client waits for those too. Only the loop thread uses this data.
 */
#ifndef COMMAND_ADMIN_SLOWLOG_H
#define COMMAND_ADMIN_SLOWLOG_H

#include "base/list.h"
#include "command/command.h"

struct slowlog {
    /* private */
    struct list entries; /* struct slowlog_entry, newest first */
    uint64_t count;
    uint64_t id_next;
};

struct slowlog_fact {
    uint64_t wall_ms;
    uint64_t took_us;
    struct bytes note; /* from slowlog_note */
    const struct client *client;
};

void slowlog_init(struct slowlog *s);
void slowlog_deinit(struct slowlog *s);

/*
 * slowlog_note copies the arguments into an empty buffer, as a note of at most
 * SLOWLOG_NOTE_BYTES_MAX bytes. It redacts passwords and truncates long arguments and long argument
 * lists. The caller keeps the note until the command's reply is ready. If nothing was redacted or
 * truncated, this returns the copies, which live as long as the note; otherwise NULL.
 */
#define SLOWLOG_NOTE_BYTES_MAX (8u * KIB)
const struct bytes *slowlog_note(const struct command *command,
                                 const struct bytes *args,
                                 size_t arg_count,
                                 struct buf *out);

/* Adds a command, and drops the oldest ones beyond entries_max or LIMIT_SLOWLOG_ENTRIES. */
void slowlog_add(struct slowlog *s, const struct slowlog_fact *fact, uint64_t entries_max);
void slowlog_clear(struct slowlog *s);
/* Writes the reply to SLOWLOG GET, with up to count of the newest commands. */
void slowlog_write(const struct slowlog *s, uint64_t count, struct buf *reply);

/* Appends this node's share of DOUGONG SLOWLOG, in which a command is one line of text. */
#define SLOWLOG_LINE_BYTES_MAX 256u
void slowlog_report(const struct slowlog *s, uint32_t node, struct buf *out);
/*
 * Writes the reply to DOUGONG SLOWLOG from the nodes' reports, each a bulk string. A report counts
 * as far as it is valid.
 */
void slowlog_write_merged(struct bytes reports, int resp, struct buf *reply);

#endif
