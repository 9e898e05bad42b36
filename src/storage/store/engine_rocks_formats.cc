#include <atomic>

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>
/* In later versions of RocksDB, cache.h only declares the class. */
#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>
#endif

extern "C" {
#include "storage/store/engine_rocks_formats.h"
}

using namespace rocksdb;
using std::shared_ptr;

struct rocks_formats {
    /* A table says which format it has, so both read either. Only `whole` pins whole ones. */
    shared_ptr<TableFactory> partitioned;
    shared_ptr<TableFactory> whole;
    shared_ptr<Cache> cache;
    uint64_t pinned_max = 0;
    std::atomic_bool is_whole{false};
    std::atomic_bool was_full{false};
    std::vector<LiveFileMetaData> whole_tables; /* rocks_formats_rewrite has yet to try these. */
};

namespace {

struct Factory : TableFactory {
    shared_ptr<rocks_formats> f;

    explicit Factory(shared_ptr<rocks_formats> formats) : f(std::move(formats))
    {
    }
    const char *Name() const override
    {
        return "dougong.formats";
    }
    const Customizable *Inner() const override
    {
        return f->partitioned.get();
    }
    using TableFactory::NewTableReader;
    Status NewTableReader(const ReadOptions &reads,
                          const TableReaderOptions &options,
                          std::unique_ptr<RandomAccessFileReader> &&file,
                          uint64_t size,
                          std::unique_ptr<TableReader> *out,
                          bool prefetches) const override
    {
        bool pins = f->cache->GetPinnedUsage() < f->pinned_max;
        if (!pins) {
            f->was_full = true;
        }
        const auto &reader = pins ? f->whole : f->partitioned;
        /* RocksDB 9 would otherwise keep the blocks outside the cache, and not count them. */
        ReadOptions filling = reads;
        filling.fill_cache = true;
        return reader->NewTableReader(filling, options, std::move(file), size, out, prefetches);
    }
    TableBuilder *NewTableBuilder(const TableBuilderOptions &options,
                                  WritableFileWriter *file) const override
    {
        return (f->is_whole ? f->whole : f->partitioned)->NewTableBuilder(options, file);
    }
    bool IsDeleteRangeSupported() const override
    {
        return true;
    }
#if ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= 908
    std::unique_ptr<TableFactory> Clone() const override
    {
        return std::make_unique<Factory>(f);
    }
#endif
};

/* Level 0 is left out, as it is soon compacted anyway. So is a table with just one block. */
std::vector<LiveFileMetaData> find_whole_tables(DB *db)
{
    TablePropertiesCollection properties;
    std::vector<LiveFileMetaData> tables;
    std::vector<LiveFileMetaData> whole;
    db->GetPropertiesOfAllTables(&properties).PermitUncheckedError();
    db->GetLiveFilesMetaData(&tables);
    for (const auto &table : tables) {
        auto own = properties.find(table.directory + "/" + table.relative_filename);
        if (table.level > 0 && own != properties.end() && own->second->index_partitions == 0 &&
            own->second->num_data_blocks > 1) {
            whole.push_back(table);
        }
    }
    return whole;
}

} // namespace

rocks_formats *rocks_formats_init(rocksdb_options_t *options, uint64_t pinned_max)
{
    /* rocks_files_init checks that the options of the C interface begin with those of C++. */
    auto &factory = reinterpret_cast<Options *>(options)->table_factory;
    auto f = std::make_shared<rocks_formats>();
    BlockBasedTableOptions whole = *factory->GetOptions<BlockBasedTableOptions>();
    whole.index_type = BlockBasedTableOptions::kBinarySearch;
    whole.partition_filters = false;
    whole.metadata_cache_options.unpartitioned_pinning = PinningTier::kAll;
    f->partitioned = factory;
    f->whole.reset(NewBlockBasedTableFactory(whole));
    f->cache = whole.block_cache;
    f->pinned_max = pinned_max;
    factory = std::make_shared<Factory>(f);
    return f.get();
}

bool rocks_formats_was_full(const rocks_formats *f)
{
    return f->was_full;
}

void rocks_formats_set_whole(rocks_formats *f, bool is_whole)
{
    f->is_whole = is_whole;
}

/* A table that has gone or moved since it was listed is refused, and the next list shows that. */
bool rocks_formats_rewrite(rocks_formats *f, rocksdb_t *handle)
{
    DB *db = *reinterpret_cast<DB **>(handle);
    if (f->whole_tables.empty()) {
        f->whole_tables = find_whole_tables(db);
    }
    bool has_work = !f->whole_tables.empty();
    CompactionOptions options;
    options.compression = kDisableCompressionOption; /* This means that of the level. */
    for (bool is_done = false; !is_done && !f->whole_tables.empty(); f->whole_tables.pop_back()) {
        const auto &table = f->whole_tables.back();
        Status status = db->CompactFiles(options, {table.relative_filename}, table.level);
        is_done = !status.IsInvalidArgument() && !status.IsAborted();
    }
    return has_work;
}
