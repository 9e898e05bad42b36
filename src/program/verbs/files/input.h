/* The files that a verb reads. "-" is standard input. */
#ifndef VERBS_FILES_INPUT_H
#define VERBS_FILES_INPUT_H

#include "program/verbs/files/temporary.h"

enum input_passes {
    INPUT_ONCE,  /* It is read from front to back. */
    INPUT_AGAIN, /* What comes from a pipe is kept in a nameless file in $TMPDIR or /var/tmp. */
};

struct input;

/* The path must outlive the input. */
MUST_CHECK enum status input_open(const char *path,
                                  enum input_passes passes,
                                  struct input **out,
                                  struct error *error);
/* Takes over a plain backup that this process has written. The name must outlive the input. */
struct input *input_adopt(const struct temporary *file, const char *name);
struct backup_source *input_source(struct input *in);
/* Returns 0 for a pipe that has not ended yet. */
uint64_t input_size(const struct input *in);
/* Gives all of an input of INPUT_AGAIN as a mapping (verbs/files/mapping.h), which outlives it. */
MUST_CHECK enum status input_map(struct input *in, struct bytes *out_mapping, struct error *error);
/* The input may be NULL. */
void input_close(struct input *in);

struct input_progress {
    uint64_t done;
    uint64_t total;
};

/* Lets reads move the bar "checking", which several inputs may share. NULL ends that. */
void input_watch(struct input *in, struct input_progress *progress);

#endif
