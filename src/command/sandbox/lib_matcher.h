/*
 * Matches the patterns of Lua 5.1 by backtracking, as Lua does, but counts its steps and does not
 * recurse. A malformed part of a pattern is an error only once the match reaches it.
 */
#ifndef SANDBOX_LIB_MATCHER_H
#define SANDBOX_LIB_MATCHER_H

#include "command/sandbox/lib_support.h"

/* The captures that a match has begun. Each mask has one bit for each of them. */
struct capture_state {
    uint32_t count;
    uint32_t open;
    uint32_t positions; /* those written as "()", which have no text */
};

struct matcher {
    lua_State *L;
    struct bytes subject;
    const uint8_t *pattern;
    uint64_t steps_left;
    uint64_t steps_unpaid;
    /* These describe the latest match. */
    struct bytes match;
    struct capture_state state;
    struct bytes captures[LUA_MAXCAPTURES];
};

/* Both are Lua strings, which end with a zero byte. All searches share one limit of steps. */
void matcher_init(struct matcher *m, lua_State *L, struct bytes subject, struct bytes pattern);
/* Finds the first match that begins at offset `from`, or, unless it is anchored, later. */
bool matcher_search(struct matcher *m, size_t from, bool is_anchored);
/* Finds the first occurrence of a text in which no byte is special. */
bool matcher_search_plain(struct matcher *m, size_t from, struct bytes text);

static inline size_t matcher_offset(const struct matcher *m, struct bytes part)
{
    return (size_t)(part.data - m->subject.data);
}

#endif
