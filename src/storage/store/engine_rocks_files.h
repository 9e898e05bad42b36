/* This gives RocksDB our own file system, which its C interface cannot do. */
#ifndef STORE_ENGINE_ROCKS_FILES_H
#define STORE_ENGINE_ROCKS_FILES_H

struct rocksdb_options_t;
struct cipher_key;
struct table_files;

/*
 * Installs the file system. It encrypts every file with the borrowed key, unless that is NULL.
 * `tables` may be NULL if no table is read.
 */
void rocks_files_init(struct rocksdb_options_t *options,
                      const struct table_files *tables,
                      const struct cipher_key *data_key);
/* Call this after the database is closed, and before its options are destroyed. */
void rocks_files_deinit(struct rocksdb_options_t *options);

#endif
