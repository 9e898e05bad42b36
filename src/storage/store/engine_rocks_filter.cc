#include <algorithm>
#include <mutex>

#include <rocksdb/compaction_filter.h>
#include <rocksdb/options.h>

extern "C" {
#include "base/yield.h"
#include "storage/store/engine_rocks_filter.h"
}

using namespace rocksdb;
using std::string;

// NOLINTBEGIN(readability-named-parameter): RocksDB passes much that is not needed.
namespace {

/* These are pairs of a first key and an end, in the order of their first keys. */
using Ranges = std::vector<std::pair<string, string>>;

struct Filter : CompactionFilter {
    Ranges ranges;
    bool is_flush = false;
    mutable size_t next = 0; /* Keys ascend, so the ranges before this one have been passed. */

    const char *Name() const override
    {
        return "dougong.drops";
    }
    Decision FilterV2(int, const Slice &key, ValueType, const Slice &, string *, string *out_until)
        const override
    {
        while (next < ranges.size() && key.compare(ranges[next].second) >= 0) {
            next++;
        }
        if (next == ranges.size() || key.compare(ranges[next].first) < 0) {
            return Decision::kKeep;
        }
        /* A compaction that skipped whole tables would lose the range deletions in them. */
        *out_until = ranges[next].second;
        return is_flush ? Decision::kRemoveAndSkipUntil : Decision::kRemove;
    }
};

struct Filters : CompactionFilterFactory {
    std::mutex mutex;
    Ranges ranges;

    const char *Name() const override
    {
        return "dougong.drops";
    }
    bool ShouldFilterTableFileCreation(TableFileCreationReason) const override
    {
        return true;
    }
    /* Returns no filter, which costs nothing, as long as no ranges are known. */
    std::unique_ptr<CompactionFilter> CreateCompactionFilter(
        const CompactionFilter::Context &context) override
    {
        if (context.reason == TableFileCreationReason::kCompaction) {
            yield_begin(YIELD_TIDY);
        }
        std::lock_guard<std::mutex> lock(mutex);
        if (ranges.empty()) {
            return nullptr;
        }
        auto filter = std::make_unique<Filter>();
        filter->ranges = ranges;
        filter->is_flush = context.reason != TableFileCreationReason::kCompaction;
        return filter;
    }
};

/* rocks_files_init checks that the options of the C interface begin with those of C++. */
std::shared_ptr<CompactionFilterFactory> &factory_of(rocksdb_options_t *options)
{
    return reinterpret_cast<Options *>(options)->compaction_filter_factory;
}

} // namespace
// NOLINTEND(readability-named-parameter)

void rocks_filter_init(rocksdb_options_t *options)
{
    factory_of(options) = std::make_shared<Filters>();
}

void rocks_filter_set(rocksdb_options_t *options, const rocks_range *ranges, size_t count)
{
    Ranges sorted;
    for (const rocks_range *r = ranges; r < ranges + count; r++) {
        sorted.emplace_back(string(r->from, r->from_size), string(r->to, r->to_size));
    }
    std::sort(sorted.begin(), sorted.end());
    auto filters = std::static_pointer_cast<Filters>(factory_of(options));
    std::lock_guard<std::mutex> lock(filters->mutex);
    filters->ranges.swap(sorted);
}
