/* The Lua text of the interpreter that scripts.h describes. */
#ifndef SIM_CLIENTS_SCRIPT_TEXT_H
#define SIM_CLIENTS_SCRIPT_TEXT_H

#include "base/bytes.h"

/* A set of verbs has the bit 1 << i for script_verbs[i]. */
#define SCRIPT_VERB_COUNT 7u
/* Loaded scripts know the first five. The others list keys, which only one plan does. */
#define SCRIPT_VERBS_LOADED ((1u << 5) - 1)

struct script_verb {
    const char *name;
    unsigned key_count; /* Its first arguments are keys. */
    bool is_write;
    const char *text;
};

extern const struct script_verb script_verbs[SCRIPT_VERB_COUNT];

/*
 * Appends an interpreter that knows this set of verbs. Its first argument is "all" or "first", and
 * each command follows as the number of its words and those words.
 */
void script_text_print(unsigned verbs, struct buf *out);

#endif
