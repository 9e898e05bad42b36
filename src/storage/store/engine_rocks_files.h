/* This gives RocksDB our own file system, which its C interface cannot do. */
#ifndef STORE_ENGINE_ROCKS_FILES_H
#define STORE_ENGINE_ROCKS_FILES_H

struct rocksdb_options_t;
struct cipher_key;
struct rocks_files;
struct table_files;

/*
 * Installs the file system. It encrypts every file with the borrowed key, unless that is NULL.
 * `tables` may be NULL if no table is read.
 */
struct rocks_files *rocks_files_init(struct rocksdb_options_t *options,
                                     const struct table_files *tables,
                                     const struct cipher_key *data_key);
/*
 * Shows RocksDB an empty disk until a write finds no space. After such a failure it waits for room
 * for the whole input of the flush or compaction, however little that would write. It looks every
 * five seconds (SstFileManagerImpl::ClearError), and its C interface cannot lift the error.
 */
void rocks_files_assume_space(struct rocks_files *files);
/* Sleeps by RocksDB's own clock, by which it delays writes. */
void rocks_files_sleep(struct rocksdb_options_t *options, unsigned us);
/* Call this after the database is closed, and before its options are destroyed. */
void rocks_files_deinit(struct rocksdb_options_t *options);

#endif
