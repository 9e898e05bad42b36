/* A progress bar on standard error. Unless that is a terminal, nothing is written. */
#ifndef VERBS_PROGRESS_H
#define VERBS_PROGRESS_H

#include <stdint.h>

/*
 * Shows how many bytes are done, and may be called often. A total of 0 is unknown. The label is a
 * literal, such as "checking"; another one begins a new bar.
 */
void progress_show(const char *label, uint64_t done, uint64_t total);
/* Erases the bar, if there is one. Call it before anything else is printed. */
void progress_end(void);
/* Ends the display, and prints a line to standard output at once. */
void progress_note(const char *line);

struct progress_size {
    char text[32];
};

/* Writes a size as the bar does: "1.5 GiB". */
struct progress_size progress_size(uint64_t bytes);

#endif
