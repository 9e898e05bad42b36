/* A batch is some commands for one family of time series, in one of three forms. */
#ifndef SIM_CLIENTS_SERIES_BATCH_H
#define SIM_CLIENTS_SERIES_BATCH_H

#include "base/prng.h"
#include "sim/checkers/series_model.h"

#define SERIES_BATCH_MAX 10u
/* Any subset of a pipeline's writes may take effect. */
#define SERIES_WRITES_MAX 3u

enum series_form {
    SERIES_PIPELINE,
    SERIES_MULTI,
    SERIES_SCRIPT,
};

struct series_batch {
    unsigned family;
    enum series_form form;
    unsigned count;
    struct series_command commands[SERIES_BATCH_MAX];
    struct bytes replies[SERIES_BATCH_MAX]; /* borrowed; no bytes where there is none */
};

struct series_family series_draw_family(struct prng *p, unsigned name);
/* Draws writes and reads that follow the family's last state. */
void series_draw_writes(struct series_batch *b, struct prng *p, const struct series_family *f);
/* So many families follow f. */
void series_draw_reads(struct series_batch *b,
                       struct prng *p,
                       const struct series_family *f,
                       unsigned later);
/* These reads show all of a family. */
void series_read_whole(struct series_batch *b, const struct series_family *f);

/* Appends the batch as a client sends it, and returns the number of replies to that. */
size_t series_batch_put(const struct series_batch *b,
                        const struct series_family *f,
                        struct buf *out);
/* Returns true for an error that does not come from a command of time series itself. */
bool series_is_fault(struct bytes reply);
/* Fills `replies` with those that are no faults. Returns the first fault, or no bytes. */
struct bytes series_batch_take(struct series_batch *b, struct bytes told);
/* Returns the first read that the possible states do not explain, or NULL. */
const struct series_command *series_batch_judge(const struct series_batch *b,
                                                const struct series_family *f);

#endif
