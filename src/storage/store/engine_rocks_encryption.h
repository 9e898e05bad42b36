/* This is what RocksDB's C interface lacks for encryption. */
#ifndef STORE_ENGINE_ROCKS_ENCRYPTION_H
#define STORE_ENGINE_ROCKS_ENCRYPTION_H

struct rocksdb_options_t;
struct cipher_key;

/* Makes the options encrypt every file, unless the key is NULL. They borrow the key. */
void rocks_encryption_init(struct rocksdb_options_t *options, const struct cipher_key *data_key);
/* Call this after the database is closed, and before its options are destroyed. */
void rocks_encryption_deinit(struct rocksdb_options_t *options);

#endif
