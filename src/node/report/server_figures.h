/*
 * Each connection to a shared port reaches another sibling, but its client takes INFO for that of
 * one server. So all siblings post their figures in shared memory, and INFO adds them up. A counter
 * is posted by what it has gained, so a sum does not fall when a sibling restarts.
 */
#ifndef NODE_REPORT_SERVER_FIGURES_H
#define NODE_REPORT_SERVER_FIGURES_H

#include "base/metrics/error_counts.h"
#include "command/admin/command_stats.h"

#define POSTED_FIGURES_MAX 512u
#define POSTED_COMMANDS_MAX 1024u

enum posted_call {
    POSTED_CALLS,
    POSTED_US,
    POSTED_REJECTED,
    POSTED_FAILED,
    POSTED_CALL_COUNT
};

/* One sibling writes this, and all read it. It begins as zeros, and outlasts their processes. */
struct posted_figures {
    _Atomic uint64_t posted_ms;
    _Atomic uint64_t values[POSTED_FIGURES_MAX]; /* by the rows of figures.def */
    _Atomic uint64_t commands[POSTED_COMMANDS_MAX][POSTED_CALL_COUNT];
    _Atomic uint64_t errors[ERROR_COUNTS_WORDS];
    _Atomic size_t word_count; /* The words below it never change. */
    char words[ERROR_COUNTS_WORDS][ERROR_COUNTS_WORD_BYTES];
};

struct sibling_figures {
    struct posted_figures *all; /* NULL without siblings */
    uint32_t count;
    uint32_t own;
};

struct figure;
struct node;

/* Returns NULL without siblings. The others accept that, except for the three that add up. */
struct server_figures *server_figures_create(struct node *node);
void server_figures_destroy(struct server_figures *s);
/* Posts all figures if that is due. Call it in each turn. */
void server_figures_flush(struct server_figures *s, uint64_t now_us);
/* Makes this sibling's counters begin anew. Call it once the node's own are reset. */
void server_figures_reset(struct server_figures *s);

/* Each of these posts the node's own part, and gives the whole server's. */
uint64_t server_figures_value(struct server_figures *s, const struct figure *f, uint64_t own);
void server_figures_each_command(struct server_figures *s,
                                 void (*fn)(void *ctx, const struct command_stat *stat),
                                 void *ctx);
void server_figures_errors(struct server_figures *s, struct error_counts *out_errors);

#endif
