#include <rocksdb/options.h>

extern "C" {
#include "storage/store/engine_rocks_flush.h"
}

void rocks_flush_init(rocksdb_flushoptions_t *options)
{
    auto *inner = reinterpret_cast<rocksdb::FlushOptions *>(options);
    /* RocksDB does not promise that the options of its C interface begin with those of C++. */
    if (!inner->wait || inner->allow_write_stall) {
        std::terminate();
    }
    inner->allow_write_stall = true;
}
