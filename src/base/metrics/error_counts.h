/* Counts error replies by their first word, such as "ERR" or "WRONGTYPE". */
#ifndef METRICS_ERROR_COUNTS_H
#define METRICS_ERROR_COUNTS_H

#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"

/* This exceeds the number of error prefixes in use. Any further ones would not be counted. */
#define ERROR_COUNTS_WORDS 64u
#define ERROR_COUNTS_WORD_BYTES 32u

struct error_count {
    char word[ERROR_COUNTS_WORD_BYTES];
    uint64_t count;
};

/* A zero-initialized struct is empty. */
struct error_counts {
    struct error_count rows[ERROR_COUNTS_WORDS]; /* sorted by word */
    size_t size;
};

/* Counts the reply if it is an error (starts with '-'), and ignores it otherwise. */
void error_counts_note(struct error_counts *counts, struct bytes reply);
/* The word must be shorter than ERROR_COUNTS_WORD_BYTES. */
void error_counts_add(struct error_counts *counts, struct bytes word, uint64_t count);

#endif
