/*
 * Helpers shared by the handlers of lists and hashes. A handler opens a collection, changes its
 * tree and writes the reply as if nothing could fail, and returns collection_finish. That either
 * saves the tree or takes the reply back.
 */
#ifndef COMMAND_COLLECTION_H
#define COMMAND_COLLECTION_H

#include "base/level.h"
#include "command/command.h"
#include "keyspace/tree.h"

/* These are the facts that the table has for every command on a collection. */
#define COLLECTION_COMMAND(group_)                                                                 \
    .semantics = 1, .level = LEVEL_PAGES, .policy = COMMAND_ONE_SHARD, .group = (group_)

struct collection {
    struct tree tree; /* empty if the key is absent */
    struct command_call *call;
    struct object object;     /* as it was read */
    enum command_result stop; /* what the handler returns if collection_open fails */
    /* private */
    size_t reply_before;
    bool is_reply_too_large;
};

/* These flags choose what a reply shows of each item. */
enum collection_parts {
    COLLECTION_FIELDS = 1u << 0,
    COLLECTION_VALUES = 1u << 1,
    COLLECTION_NESTED = 1u << 2, /* The two form an array of their own. */
};

/*
 * Opens a key that must have this type or be absent, and counts a hit or miss if the command is a
 * read. After true, one of the next three functions must close the collection.
 */
MUST_CHECK bool collection_open(struct collection *c,
                                struct command_call *call,
                                struct bytes key,
                                enum object_type type);
/* Saves the changes, unless the collection has failed. Returns the result of the command. */
enum command_result collection_finish(struct collection *c);
/* Ends the command with this error, unless the collection has failed before. */
enum command_result collection_refuse(struct collection *c, const char *text);
/* Forgets the changes. */
void collection_close(struct collection *c);

static inline bool collection_is_good(const struct collection *c)
{
    return tree_status(&c->tree) == STATUS_OK;
}

/* Fails the collection if `size` more bytes of reply exceed LIMIT_REPLY_ELEMENTS_BYTES. */
bool collection_reply_fits(struct collection *c, uint64_t size);
/* The following calls add to the reply within that limit, and spend the work for it. */
void collection_write(struct collection *c, struct bytes element);
/* Writes the items of the range that was chosen in the tree. */
void collection_write_range(struct collection *c, unsigned parts);
void collection_write_at(struct collection *c, uint64_t rank, unsigned parts);

/* Parses an integer whose sign chooses a mode, so it must have a negation. Returns an error or
 * NULL. */
const char *collection_read_signed(struct bytes text, int64_t *out_value);
/* Returns false unless the text is an integer of at least `least`. */
bool collection_read_count(struct bytes text, uint64_t least, uint64_t *out_count);

static inline uint64_t collection_magnitude(int64_t value)
{
    return value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
}

#endif
