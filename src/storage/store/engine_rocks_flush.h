/* This is what RocksDB's C interface lacks for flushes. */
#ifndef STORE_ENGINE_ROCKS_FLUSH_H
#define STORE_ENGINE_ROCKS_FLUSH_H

struct rocksdb_flushoptions_t;

/*
 * Makes new options wait for the end of their flush, but for no compaction. By default it
 * would not begin while level 0 is crowded. On a full disk that lasts for ever, because the
 * compaction fits only once the deletions are flushed.
 */
void rocks_flush_init(struct rocksdb_flushoptions_t *options);

#endif
