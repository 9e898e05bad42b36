#include <atomic>

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>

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
    std::vector<std::string> whole_tables; /* The one call of rocks_formats_rewrite owns it. */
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
        const auto &reader = f->cache->GetPinnedUsage() < f->pinned_max ? f->whole : f->partitioned;
        return reader->NewTableReader(reads, options, std::move(file), size, out, prefetches);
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

/* Returns a table's level, or 0 if it is gone. Level 0 is soon compacted anyway. */
int level_of(const std::vector<LiveFileMetaData> &tables, const std::string &path)
{
    for (const auto &table : tables) {
        if (table.directory + "/" + table.relative_filename == path) {
            return table.level;
        }
    }
    return 0;
}

void find_whole_tables(rocks_formats *f, DB *db)
{
    TablePropertiesCollection tables;
    db->GetPropertiesOfAllTables(&tables).PermitUncheckedError();
    for (const auto &table : tables) {
        if (table.second->index_partitions == 0 && table.second->num_data_blocks > 1) {
            f->whole_tables.push_back(table.first);
        }
    }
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

void rocks_formats_set_whole(rocks_formats *f, bool is_whole)
{
    f->is_whole = is_whole;
}

/* A table is passed over if RocksDB is compacting it anyway, or has no room for its copy. */
bool rocks_formats_rewrite(rocks_formats *f, rocksdb_t *handle)
{
    DB *db = *reinterpret_cast<DB **>(handle);
    if (f->whole_tables.empty()) {
        find_whole_tables(f, db);
    }
    std::vector<LiveFileMetaData> tables;
    db->GetLiveFilesMetaData(&tables);
    int level = 0;
    for (; level == 0 && !f->whole_tables.empty(); f->whole_tables.pop_back()) {
        level = level_of(tables, f->whole_tables.back());
        if (level > 0) {
            CompactionOptions options;
            options.compression = kDisableCompressionOption; /* that of the level */
            db->CompactFiles(options, {f->whole_tables.back()}, level).PermitUncheckedError();
        }
    }
    return !f->whole_tables.empty();
}
