/*
 * The file that a verb writes. It has mode 0600, and gets its name only when it is whole,
 * synced and closed. Until then an earlier file of that name is untouched. "-" is standard output.
 * That, a FIFO and a device are written directly, and a terminal is refused.
 */
#ifndef VERBS_FILES_OUTPUT_H
#define VERBS_FILES_OUTPUT_H

#include "program/backup/writer.h"

/* A process that is killed can leave a file whose name begins like this. */
#define OUTPUT_HIDDEN_PREFIX ".dougong-partial-"
/* Packing a larger block would keep a core from a node on the same machine for milliseconds. */
#define OUTPUT_BLOCK_BYTES (256u * KIB)

struct output;

MUST_CHECK enum status output_open(const char *path, struct output **out, struct error *error);
struct backup_sink *output_sink(struct output *o);
/* Returns a writer with a fresh salt, which the caller destroys. The secret may be empty. */
struct backup_writer *output_create_writer(struct output *o, struct bytes secret);
/* Returns true if what has been written cannot be taken back. */
bool output_is_direct(const struct output *o);
/* Returns how many bytes have been written. */
uint64_t output_size(const struct output *o);
/* Returns true if the output would take the place of this file, such as one of the verb's inputs.
 */
bool output_replaces(const struct output *o, const char *path);
/* Gives a file without secrets the mode of the one that it replaces, or else the usual one. */
void output_share(struct output *o);
/*
 * Ends the writing. For a pipe it waits until all is read, and fails if the reader leaves before it
 * has seen the end. Failures are those of descriptor_failure.
 */
MUST_CHECK enum status output_commit(struct output *o, struct error *error);
/* Discards the file unless it has been committed. The output may be NULL. */
void output_close(struct output *o);

#endif
