/*
 * The patterns of SORT's BY and GET. An element takes the place of the first `*`, which gives the
 * key of a string or, before `->field`, of a hash. The pattern `#` stands for the element itself.
 */
#ifndef COMMAND_TYPES_SORT_PATTERN_H
#define COMMAND_TYPES_SORT_PATTERN_H

#include "command/command.h"
#include "model/keyspace/string/string.h"
#include "model/keyspace/worktable.h"

struct sort_patterns {
    /* private */
    struct command_call *call;
    struct worktable *table;
    bool has_missed;
    struct buf key;
    /* One of these holds the latest value, if `held` says so. */
    enum object_type held;
    struct string string;
    struct tree hash;
};

bool sort_pattern_names_keys(struct bytes pattern);
/* Returns the position of SORT's first BY or GET whose pattern does, or 0. */
size_t sort_first_pattern_option(const struct bytes *args, size_t arg_count);

/* Each look-up counts towards the limits of the table, and failures stick in its tree. */
void sort_patterns_init(struct sort_patterns *p,
                        struct command_call *call,
                        struct worktable *table);
void sort_patterns_deinit(struct sort_patterns *p);
/*
 * Returns false if there is no such value, or if it is not cached. The value is borrowed until the
 * next call.
 */
bool sort_pattern_look_up(struct sort_patterns *p,
                          struct bytes pattern,
                          struct bytes element,
                          struct bytes *out_value);
/* Fails the table if a value was not cached. Until then look-ups go on, so all are fetched at once.
 */
void sort_patterns_settle(struct sort_patterns *p);

#endif
