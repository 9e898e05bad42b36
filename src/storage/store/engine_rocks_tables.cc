#include <atomic>
#include <cerrno>
#include <cstring>

#include <rocksdb/file_system.h>

extern "C" {
#include "base/env/table_files.h"
#include "storage/store/engine_rocks_tables.h"
}

using namespace rocksdb;
using std::string;

// NOLINTBEGIN(readability-named-parameter): RocksDB passes much that is not needed.
namespace {

/* A larger block would take the loop too long to unpack. */
constexpr size_t prompt_bytes_max = 12 << 10;

thread_local table_reads *current;
std::atomic_uint openers;

bool must_not_wait()
{
    return current != nullptr && current->must_not_wait;
}

IOStatus refuse()
{
    current->was_refused = true;
    return IOStatus::Busy();
}

/* RocksDB's own class for this does not show its descriptor. */
struct Table : FSRandomAccessFile {
    const table_files *calls;
    string path;
    int file;

    Table(const table_files *its_calls, string its_path, int its_file)
        : calls(its_calls), path(std::move(its_path)), file(its_file)
    {
    }
    ~Table() override
    {
        calls->close_file(file);
    }
    IOStatus Read(uint64_t at,
                  size_t size,
                  const IOOptions &,
                  Slice *out,
                  char *space,
                  IODebugContext *) const override
    {
        auto done = int64_t(size);
        *out = Slice();
        if (current != nullptr) {
            current->count++;
        }
        if (!must_not_wait()) {
            done = calls->read_at(file, at, space, size);
        } else if (size > prompt_bytes_max || current->was_refused ||
                   !calls->read_cached(file, at, space, size)) {
            return refuse();
        }
        if (done < 0) {
            return IOStatus::IOError("While reading " + path, strerror(int(-done)));
        }
        *out = Slice(space, size_t(done));
        return IOStatus::OK();
    }
    IOStatus Prefetch(uint64_t at, size_t size, const IOOptions &, IODebugContext *) override
    {
        if (!must_not_wait()) {
            calls->read_ahead(file, at, size);
        }
        return IOStatus::OK();
    }
    void Hint(AccessPattern pattern) override
    {
        calls->set_random(file, pattern == kRandom);
    }
};

struct TableFiles : FileSystemWrapper {
    const table_files *calls;

    explicit TableFiles(const table_files *its_calls)
        : FileSystemWrapper(FileSystem::Default()), calls(its_calls)
    {
    }
    const char *Name() const override
    {
        return "dougong.tables";
    }
    IOStatus NewRandomAccessFile(const string &path,
                                 const FileOptions &,
                                 std::unique_ptr<FSRandomAccessFile> *out,
                                 IODebugContext *) override
    {
        if (must_not_wait()) {
            return refuse();
        }
        if (current != nullptr && !current->has_opened) {
            current->has_opened = true;
            openers++;
        }
        int file = calls->open_file(path.c_str());
        if (file >= 0) {
            *out = std::make_unique<Table>(calls, path, file);
            return IOStatus::OK();
        }
        string doing = "While opening " + path;
        if (file == -ENOENT) {
            return IOStatus::PathNotFound(doing, strerror(-file));
        }
        return IOStatus::IOError(doing, strerror(-file));
    }
};

} // namespace
// NOLINTEND(readability-named-parameter)

std::shared_ptr<FileSystem> table_files_create(const table_files *calls)
{
    return std::make_shared<TableFiles>(calls);
}

void table_reads_begin(table_reads *reads)
{
    reads->outer = current;
    current = reads;
}

void table_reads_end(table_reads *reads)
{
    current = reads->outer;
    if (reads->has_opened) {
        openers--;
    }
}

bool table_reads_are_opening(void)
{
    return openers > 0;
}
