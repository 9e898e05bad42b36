/*
 * Copies the time series of a paused master, by TS.INFO and TS.RANGE (IMPORT-11). Nothing earlier
 * would do: the chunks in a dump are not decoded, and the stream cannot be applied to a series that
 * was read at another offset. A master may also pass on `*` for a time, and commands that failed.
 *
 * The series stay uncertain, so a switch that begins anew copies all of them again.
 */
#ifndef MIGRATE_SERIES_H
#define MIGRATE_SERIES_H

#include "program/migrate/masters.h"

struct series_pause {
    /* It is called before each question. False ends the work. */
    bool (*renew)(struct series_pause *pause);
    /* These are series that the masters do not show. They still count one that has expired. */
    uint64_t hidden[LIMIT_DATABASES];
};

/* Returns false if the target has failed, or `renew`. */
bool series_copy(struct target *t, struct master m, struct series_pause *pause);

#endif
