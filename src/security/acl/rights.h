/*
 * A user's rights are a text that is stored, sent along with scripts and evaluated as it stands
 * (docs/internals/disk-format.md). Each line is a selector: its keys, channels and commands,
 * between tabs. Each of these is a list of words, between spaces.
 */
#ifndef ACL_RIGHTS_H
#define ACL_RIGHTS_H

#include "base/bytes.h"

#define RIGHTS_ALL "*\t*\t+@all"
#define RIGHTS_NONE "\t\t-@all"
/* In place of the list of keys or of channels, this stands for all of them. */
#define RIGHTS_ANY "*"

/* A key pattern follows a digit that is the sum of these. A channel pattern follows '&'. */
enum key_use {
    KEY_READ = 1,
    KEY_WRITE = 2,
};

/* Bit i stands for rights_category(i). */
enum category {
    CATEGORY_KEYSPACE = 1u << 0,
    CATEGORY_READ = 1u << 1,
    CATEGORY_WRITE = 1u << 2,
    CATEGORY_SET = 1u << 3,
    CATEGORY_SORTEDSET = 1u << 4,
    CATEGORY_LIST = 1u << 5,
    CATEGORY_HASH = 1u << 6,
    CATEGORY_STRING = 1u << 7,
    CATEGORY_BITMAP = 1u << 8,
    CATEGORY_HYPERLOGLOG = 1u << 9,
    CATEGORY_GEO = 1u << 10,
    CATEGORY_STREAM = 1u << 11,
    CATEGORY_PUBSUB = 1u << 12,
    CATEGORY_ADMIN = 1u << 13,
    CATEGORY_FAST = 1u << 14,
    CATEGORY_SLOW = 1u << 15,
    CATEGORY_BLOCKING = 1u << 16,
    CATEGORY_DANGEROUS = 1u << 17,
    CATEGORY_CONNECTION = 1u << 18,
    CATEGORY_TRANSACTION = 1u << 19,
    CATEGORY_SCRIPTING = 1u << 20,
    CATEGORY_JSON = 1u << 21,
    CATEGORY_BLOOM = 1u << 22,
    CATEGORY_SEARCH = 1u << 23,
    CATEGORY_TIMESERIES = 1u << 24,
};

/* All lists are borrowed from the rights. */
struct selector {
    struct bytes keys;
    struct bytes channels;
    struct bytes commands; /* The last rule that fits a command decides. */
};

/* This is what rules can know of a command. */
struct named_command {
    const char *container; /* NULL unless it is a subcommand */
    const char *name;
    unsigned categories;
    struct bytes first_arg;
};

/* The names of commands are kept in lower case. */
static inline uint8_t rights_lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c + ('a' - 'A')) : c;
}

/* Takes what precedes the next separator. Returns false if nothing is left. */
bool rights_split(struct bytes *inout_rest, char separator, struct bytes *out_part);
bool rights_next_selector(struct bytes *inout_rights, struct selector *out);

bool selector_has_command(const struct selector *s, const struct named_command *command);
bool selector_has_all_keys(const struct selector *s, unsigned uses);
/* These two add their work to *steps, and say no once that exceeds LIMIT_RIGHTS_STEPS. */
bool selector_has_key(const struct selector *s, struct bytes key, unsigned uses, uint64_t *steps);
/* A subscriber's pattern is allowed only if the selector has the very same one. */
bool selector_has_channel(const struct selector *s,
                          struct bytes name,
                          bool is_pattern,
                          uint64_t *steps);

/* Returns the name of the i-th category, without its '@', or NULL behind the last. */
const char *rights_category(size_t i);
/* Finds a category regardless of case, or returns NULL. */
const char *rights_find_category(struct bytes name);
bool categories_have(unsigned categories, struct bytes name);

#endif
