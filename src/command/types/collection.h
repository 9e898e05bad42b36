/*
 * Helpers shared by the handlers of lists, hashes, sets and sorted sets. A handler opens a
 * collection, changes its tree and writes the reply as if nothing could fail, and returns
 * collection_finish. That either saves the tree or takes the reply back.
 */
#ifndef COMMAND_TYPES_COLLECTION_H
#define COMMAND_TYPES_COLLECTION_H

#include "base/level.h"
#include "command/command.h"
#include "model/keyspace/type.h"
#include "model/keyspace/zset.h"

/* These are the facts that the table has for every command on a collection. */
#define COLLECTION_COMMAND(section, type_, level_)                                                 \
    ONE_SHARD_COMMAND(section), .type = (type_), .level = (level_)
#define LIST_COMMAND COLLECTION_COMMAND(SECTION_LIST, OBJECT_TYPE_LIST, LEVEL_PAGES)
#define HASH_COMMAND COLLECTION_COMMAND(SECTION_HASH, OBJECT_TYPE_HASH, LEVEL_PAGES)
#define SET_COMMAND COLLECTION_COMMAND(SECTION_SET, OBJECT_TYPE_SET, LEVEL_SETS)
#define ZSET_COMMAND COLLECTION_COMMAND(SECTION_SORTED_SET, OBJECT_TYPE_ZSET, LEVEL_SETS)
#define GEO_COMMAND COLLECTION_COMMAND(SECTION_GEO, OBJECT_TYPE_ZSET, LEVEL_SETS)

struct collection {
    struct tree tree; /* empty if the key is absent */
    struct command_call *call;
    struct object object;     /* as it was read */
    enum command_result stop; /* what the handler returns if collection_open fails */
    /* private */
    size_t reply_before;
    bool is_reply_too_large;
};

/* These flags choose what a reply shows of each item. A member is a field, and its score a value.
 */
enum collection_parts {
    COLLECTION_FIELDS = 1u << 0,
    COLLECTION_VALUES = 1u << 1,
    COLLECTION_PAIRS = COLLECTION_FIELDS | COLLECTION_VALUES,
    COLLECTION_NESTED = 1u << 2,      /* The two form an array of their own. */
    COLLECTION_SCORE_TEXTS = 1u << 3, /* Scores are bulk strings even in RESP3. */
};

/* These are the `count` ranks from `first` on. */
struct collection_span {
    uint64_t first;
    uint64_t count;
};

/*
 * Opens a key that must have the command's type or be absent, and counts a hit or miss for a
 * read. After true, collection_finish, collection_refuse or collection_close must follow.
 */
MUST_CHECK bool collection_open(struct collection *c, struct command_call *call, struct bytes key);
/* Works like collection_open for an object that the command has read already. */
MUST_CHECK bool collection_open_object(struct collection *c,
                                       struct command_call *call,
                                       struct bytes key,
                                       const struct object *object);
/*
 * Opens an empty collection for the result of a command. It replaces whatever the key holds, or is
 * never saved if `key` is NULL.
 */
MUST_CHECK bool collection_create(struct collection *c,
                                  struct command_call *call,
                                  const struct bytes *key,
                                  enum object_type type);
/* Saves the changes, unless the collection has failed. Returns the result of the command. */
enum command_result collection_finish(struct collection *c);
/* Takes back the reply of a collection that has failed, and leaves it open. */
enum command_result collection_fail(struct collection *c);
/* Saves both collections, or neither if one has failed. */
enum command_result collection_finish_both(struct collection *a, struct collection *b);
/* Ends the command with this error, unless the collection has failed before. */
enum command_result collection_refuse(struct collection *c, const char *text);
/* Forgets the changes. */
void collection_close(struct collection *c);

static inline bool collection_is_good(const struct collection *c)
{
    return tree_status(&c->tree) == STATUS_OK;
}

static inline uint64_t collection_count(const struct collection *c)
{
    return type_ops(c->tree.type)->count(&c->tree);
}

/* Finds the ranks between two indexes, both included. A negative one counts from the end. */
struct collection_span collection_span(const struct collection *c, int64_t start, int64_t stop);
/* Answers a command that asks for the number of elements in args[1]. */
enum command_result collection_tell_count(struct command_call *call);
/* Runs a command that removes the fields or members from args[2] on, and counts them. */
enum command_result collection_remove_named(struct command_call *call);

static inline size_t collection_reply_bytes(const struct collection *c)
{
    return c->call->reply->size - c->reply_before;
}
/* Fails the collection if `size` more bytes of reply exceed LIMIT_REPLY_ELEMENTS_BYTES. */
bool collection_reply_fits(struct collection *c, uint64_t size);
/* The following calls add to the reply within that limit, and spend the work for it. */
void collection_write(struct collection *c, struct bytes element);
void collection_write_score(struct collection *c, double score);
/* Writes the header of an array with these parts of `count` items. */
void collection_write_header(struct collection *c, uint64_t count, unsigned parts);
void collection_write_member(struct collection *c,
                             struct bytes member,
                             double score,
                             unsigned parts);
/* Writes the items of the range that was chosen in the tree. */
void collection_write_range(struct collection *c, unsigned parts);
void collection_write_at(struct collection *c, uint64_t rank, unsigned parts);

/* Returns the parts for a reply with both, which RESP3 nests. */
static inline unsigned collection_pairs(const struct command_call *call)
{
    return call->resp == 2 ? COLLECTION_PAIRS : COLLECTION_PAIRS | COLLECTION_NESTED;
}

/* Pops up to `most` elements from one end of a collection, and writes them as an array. */
typedef void (*collection_pop_fn)(struct collection *c, bool is_last, uint64_t most);
struct collection_pop_options {
    uint64_t key_count;
    bool is_last;
    uint64_t most;
};
/* Parses LMPOP or ZMPOP in the same order as Redis. Returns the first error text, or NULL. */
const char *collection_read_pop(const struct bytes *args,
                                size_t arg_count,
                                enum object_type type,
                                struct collection_pop_options *out);
/* Runs LMPOP or ZMPOP. */
enum command_result collection_pop_any(struct command_call *call, collection_pop_fn pop);

#define COLLECTION_NOT_POSITIVE "ERR value is out of range, must be positive"
#define COLLECTION_NO_KEYS "ERR numkeys should be greater than 0"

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
