/* The syntax of a configuration file and of variables. This header is private to src/base/config.
 */
#ifndef CONFIG_DIRECTIVE_H
#define CONFIG_DIRECTIVE_H

#include "base/bytes.h"

#define DIRECTIVE_NAME_BYTES 64u

struct directive {
    char name[DIRECTIVE_NAME_BYTES]; /* in lower case and with dashes; empty if there is none */
    const char *value;               /* the words without their quotes, with blanks between them */
    size_t word_count;
};

/* Takes the next line, which may end in LF, CR LF or CR. Returns false at the end of the text. */
bool directive_next_line(struct bytes *text, struct bytes *out_line);

/*
 * Returns NULL, or what is wrong with the line. That never quotes it, as it may hold a password.
 * The value lies in `scratch`.
 */
const char *directive_from_line(struct bytes line, struct buf *scratch, struct directive *out);

/* Reads "DOUGONG_NAME=VALUE". Returns false for a variable that is not meant for a server. */
bool directive_from_variable(const char *entry, struct buf *scratch, struct directive *out);

#endif
