/* RocksDB reads its tables through this file, so that a read can be counted, and refuse to wait. */
#ifndef STORE_ENGINE_ROCKS_TABLES_H
#define STORE_ENGINE_ROCKS_TABLES_H

#include <stdbool.h>

/* This describes what one call of RocksDB does with files. */
struct table_reads {
    /* Only small blocks of open tables are read, and only from the page cache. */
    bool must_not_wait;
    bool was_refused; /* The call would have waited, and its result means nothing. */
    bool has_opened;
    unsigned count;
    struct table_reads *outer; /* private */
};

/* Between these two calls, the struct governs the calling thread. */
void table_reads_begin(struct table_reads *reads);
void table_reads_end(struct table_reads *reads);
/* Returns true while a reader may hold the lock under which RocksDB opens a table. */
bool table_reads_are_opening(void);

#ifdef __cplusplus
extern "C++" std::shared_ptr<rocksdb::FileSystem> table_files_create(
    const struct table_files *calls);
#endif

#endif
