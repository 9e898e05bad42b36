/*
 * Flushes and compactions copy dropped rows unless their range deletion is among their input, and
 * on a full disk the copy may never fit. This filter makes them leave out the ranges that it is
 * told. RocksDB's C interface has no filters for flushes.
 */
#ifndef STORE_ENGINE_ROCKS_FILTER_H
#define STORE_ENGINE_ROCKS_FILTER_H

#include <stddef.h>

struct rocksdb_options_t;

struct rocks_range {
    const char *from;
    size_t from_size;
    const char *to; /* the first key behind the range */
    size_t to_size;
};

void rocks_filter_init(struct rocksdb_options_t *options);
/* Replaces the ranges for all that begins from now on. They are copied, and may overlap. */
void rocks_filter_set(struct rocksdb_options_t *options,
                      const struct rocks_range *ranges,
                      size_t count);

#endif
