/* Helpers for the space-separated word lists in the command table. */
#ifndef COMMAND_WORDS_H
#define COMMAND_WORDS_H

#include "base/bytes.h"

/* Removes the first word from *inout_rest. Returns false if there is none. */
bool words_next(struct bytes *inout_rest, struct bytes *out_word);
size_t words_count(struct bytes words);

#endif
