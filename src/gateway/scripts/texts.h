/* This is a cache of scripts by digest, which drops the least recently used beyond its limits. */
#ifndef GATEWAY_SCRIPTS_TEXTS_H
#define GATEWAY_SCRIPTS_TEXTS_H

#include "base/list.h"
#include "base/omap.h"
#include "base/status.h"
#include "command/sandbox/sandbox.h"

struct texts {
    struct omap by_digest; /* at most LIMIT_SCRIPT_TEXTS, of bytes_max together */
    struct list by_use;    /* the same texts, least recently used first */
    uint64_t bytes;        /* the sum of their sizes */
    uint64_t bytes_max;
};

void texts_init(struct texts *t, uint64_t bytes_max);
/* Forgets all scripts and frees the memory. */
void texts_clear(struct texts *t);
/* Copies a script that compiles. */
void texts_put(struct texts *t, const struct sandbox_program *script, unsigned flags);
/* Completes the script from its digest. The text is borrowed until the next put or clear. */
MUST_CHECK bool texts_get(struct texts *t, struct sandbox_program *script, unsigned *out_flags);

#endif
