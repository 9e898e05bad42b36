/*
 * Generates the documentation of the command line: --help, the man page, bash completion and
 * docs/configuration.md. All of it comes from one table of verbs and their option tables.
 */
#ifndef CONFIG_MANUAL_H
#define CONFIG_MANUAL_H

#include "base/bytes.h"

void manual_help(struct buf *out);
/* Appends the roff source of dougong(1). */
void manual_man(const char *version, struct buf *out);
void manual_bash(struct buf *out);
void manual_markdown(struct buf *out);

#endif
