/*
 * One client writes families of time series, and another reads them at the same time, often through
 * another node. A family whose write has an unknown outcome is written no more, but is still read.
 */
#ifndef SIM_CLIENTS_SERIES_SERIES_H
#define SIM_CLIENTS_SERIES_SERIES_H

#include "sim/checkers/backup_image.h"
#include "sim/checkers/tally.h"
#include "sim/clients/backup/tool.h"
#include "sim/clients/connection.h"
#include "sim/clients/series/batch.h"

#define SERIES_WRITTEN 2u /* families at a time */

struct series_clients {
    struct tally checked; /* batches */
    uint64_t queued;      /* queues in a backup or a moment */
    uint64_t paged;       /* series that had pages there */
    /* private */
    bool is_on;
    struct faults *faults; /* NULL unless it may cut links */
    uint64_t cut_until_us;
    struct prng prng;
    struct series_family *families; /* by name */
    unsigned count;
    unsigned written[SERIES_WRITTEN];
    struct asker writer;
    struct series_batch *writes;
    size_t base; /* the state that they follow; each later one has a subset of them */
    struct asker reader;
    struct series_batch *reads;
    uint64_t asked_us;
    unsigned final_left; /* families that it has yet to read at the end */
    unsigned final_next;
};

void series_clients_init(struct series_clients *s,
                         struct workload *workload,
                         struct faults *faults,
                         bool is_on);
void series_clients_deinit(struct series_clients *s);
void series_clients_start(struct series_clients *s);
void series_clients_stop(struct series_clients *s);
void series_clients_read_all(struct series_clients *s, unsigned node);

static inline bool series_clients_are_idle(const struct series_clients *s)
{
    return !s->writer.is_busy && !asker_is_connected(&s->writer) && !s->reader.is_busy &&
           !asker_is_connected(&s->reader) && s->final_left == 0;
}

/* Fails the run because no state explains the command. */
void series_fail(struct world *world,
                 const char *where,
                 const struct series_family *f,
                 const struct series_batch *b,
                 const struct series_command *c);

/* ---- copies.c -------------------------------------------------------------------------------- */

/* Each family must be in a state that it had since this time. */
void series_judge_backup(struct series_clients *s, struct image *m, uint64_t since_us);
/* Reads all families of a quiet cluster, which must be as in the image. */
void series_compare(struct series_clients *s, struct tool *t, struct image *m);
struct replayer;
/* Reads once, and judges that by the moments that the standby may show. */
void series_read_standby(struct series_clients *s, struct tool *t, struct replayer *r);

#endif
