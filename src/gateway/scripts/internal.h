/* The files of this room share these functions. Other rooms must not include this header. */
#ifndef GATEWAY_SCRIPTS_INTERNAL_H
#define GATEWAY_SCRIPTS_INTERNAL_H

#include "gateway/scripts/scripts.h"

/* scripts.c */
/* Returns the error for the number of keys in args[2], or NULL. */
const char *scripts_key_count_problem(const struct bytes *args, size_t arg_count);
/* Returns false, with an error reply, if a script or a library is longer than it may be. */
MUST_CHECK bool scripts_text_fits(struct routine *routine, struct bytes text);
/* Returns true if the arguments from the third on are those that FLUSH takes. */
bool scripts_has_flush_mode(const struct routine *routine);
/* Writes the program, or an error if the command may only read and the program writes. */
void scripts_write_program(const struct command *command,
                           const struct sandbox_program *program,
                           unsigned flags,
                           struct buf *out);

/* library_changes.c */
void libraries_series_init(struct gateway_scripts *g);
/* Tries to store the newest version, unchanged, as the next. */
void libraries_restate(struct routine *routine);
void function_delete(struct routine *routine);
void function_flush(struct routine *routine);
void function_load(struct routine *routine);
void function_restore(struct routine *routine);

/* revocation.c */
void refresher_init(struct gateway_scripts *g);
/* Makes sure that no leader trusts an earlier version of the libraries, now or later. */
MUST_CHECK bool libraries_revoke(struct routine *routine, int64_t version);

/* functions.c */
/* In a payload of FUNCTION DUMP, this byte precedes the text of each library. */
#define RDB_LIBRARY 245u
/* Prepares an FCALL whose function the leader can look up. Returns false for any other. */
bool function_prepare_by_name(const struct gateway_scripts *g,
                              const struct bytes *args,
                              size_t arg_count,
                              struct buf *out);
void function_prepare_call(struct routine *routine);
void function_dump(struct routine *routine);
void function_list(struct routine *routine);
void function_stats(struct routine *routine);

#endif
