/*
 * Above engine_rocks_tables.cc, RocksDB's file system has two layers of ours. The lower one handles
 * quotas, free space and removals. The upper one, which only an encrypted store has, connects
 * RocksDB with file_cipher.c.
 */
#include <atomic>

#include <rocksdb/env_encryption.h>

extern "C" {
#include "base/yield.h"
#include "storage/store/engine_rocks_files.h"
#include "storage/store/engine_rocks_tables.h"
#include "storage/store/file_cipher.h"
}

using namespace rocksdb;
using std::string;

/* This is what the file system knows of the space on its disk. */
struct rocks_files {
    std::atomic_bool assumes_space{false};

    /*
     * RocksDB recovers from ENOSPC by itself, but after EDQUOT it refuses all writes for good. So
     * the calls with which an open database takes space report a quota as a full disk (STORE-8).
     */
    IOStatus note(IOStatus s)
    {
        if (s.IsIOError() && s.ToString().find(strerror(EDQUOT)) != string::npos) {
            s = IOStatus::NoSpace(s.getState());
            s.SetRetryable(true);
        }
        if (s.IsNoSpace()) {
            assumes_space = false;
        }
        return s;
    }
};

// NOLINTBEGIN(readability-named-parameter): RocksDB passes much that is not needed.
namespace {

/* NFS reports a quota only when the data reaches the server, which may be as late as Close. */
struct QuotaFile : FSWritableFileOwnerWrapper {
    using FSWritableFileOwnerWrapper::Append;
    rocks_files *files;

    QuotaFile(std::unique_ptr<FSWritableFile> file, rocks_files *its_files)
        : FSWritableFileOwnerWrapper(std::move(file)), files(its_files)
    {
    }
    IOStatus Append(const Slice &data, const IOOptions &o, IODebugContext *d) override
    {
        return files->note(target()->Append(data, o, d));
    }
    IOStatus RangeSync(uint64_t at, uint64_t size, const IOOptions &o, IODebugContext *d) override
    {
        return files->note(target()->RangeSync(at, size, o, d));
    }
    IOStatus Sync(const IOOptions &o, IODebugContext *d) override
    {
        return files->note(target()->Sync(o, d));
    }
    IOStatus Fsync(const IOOptions &o, IODebugContext *d) override
    {
        return files->note(target()->Fsync(o, d));
    }
    IOStatus Close(const IOOptions &o, IODebugContext *d) override
    {
        return files->note(target()->Close(o, d));
    }
};

struct QuotaDirectory : FSDirectoryWrapper {
    rocks_files *files;

    QuotaDirectory(std::unique_ptr<FSDirectory> directory, rocks_files *its_files)
        : FSDirectoryWrapper(std::move(directory)), files(its_files)
    {
    }
    IOStatus FsyncWithDirOptions(const IOOptions &o,
                                 IODebugContext *d,
                                 const DirFsyncOptions &why) override
    {
        return files->note(FSDirectoryWrapper::FsyncWithDirOptions(o, d, why));
    }
};

struct DiskFiles : FileSystemWrapper {
    using FileSystemWrapper::FileSystemWrapper;
    rocks_files files;

    template <class Wrapper, class File>
    IOStatus wrap(const IOStatus &s, std::unique_ptr<File> *file)
    {
        if (s.ok()) {
            *file = std::make_unique<Wrapper>(std::move(*file), &files);
        }
        return files.note(s);
    }
    const char *Name() const override
    {
        return "dougong.disk";
    }
    IOStatus NewWritableFile(const string &path,
                             const FileOptions &o,
                             std::unique_ptr<FSWritableFile> *out,
                             IODebugContext *d) override
    {
        return wrap<QuotaFile>(target()->NewWritableFile(path, o, out, d), out);
    }
    IOStatus NewDirectory(const string &path,
                          const IOOptions &o,
                          std::unique_ptr<FSDirectory> *out,
                          IODebugContext *d) override
    {
        return wrap<QuotaDirectory>(target()->NewDirectory(path, o, out, d), out);
    }
    IOStatus RenameFile(const string &from,
                        const string &to,
                        const IOOptions &o,
                        IODebugContext *d) override
    {
        return files.note(target()->RenameFile(from, to, o, d));
    }
    IOStatus GetFreeSpace(const string &path,
                          const IOOptions &o,
                          uint64_t *out,
                          IODebugContext *d) override
    {
        IOStatus s = target()->GetFreeSpace(path, o, out, d);
        *out = files.assumes_space ? UINT64_MAX : *out;
        return s;
    }
    IOStatus DeleteFile(const string &path, const IOOptions &o, IODebugContext *d) override
    {
        return yield_remove_file(path.c_str()) ? IOStatus::OK() : target()->DeleteFile(path, o, d);
    }
};

struct Stream : BlockAccessCipherStream {
    std::shared_ptr<file_cipher> cipher;

    explicit Stream(file_cipher *c) : cipher(c, file_cipher_destroy)
    {
    }
    Status Encrypt(uint64_t offset, char *data, size_t size) override
    {
        return file_cipher_encrypt(cipher.get(), offset, data, size)
                   ? Status::OK()
                   : Status::IOError("an encrypted file cannot be overwritten");
    }
    Status Decrypt(uint64_t offset, char *data, size_t size) override
    {
        file_cipher_decrypt(cipher.get(), offset, data, size);
        return Status::OK();
    }
    /* Only the two methods that are replaced above would call the rest. */
    size_t BlockSize() override
    {
        return 1;
    }
    void AllocateScratch(string &) override
    {
    }
    Status EncryptBlock(uint64_t, char *, char *) override
    {
        return Status::NotSupported();
    }
    Status DecryptBlock(uint64_t, char *, char *) override
    {
        return Status::NotSupported();
    }
};

struct Provider : EncryptionProvider {
    const cipher_key *data_key = nullptr;

    const char *Name() const override
    {
        return "dougong.cipher";
    }
    size_t GetPrefixLength() const override
    {
        return FILE_CIPHER_HEADER_BYTES;
    }
    Status CreateNewPrefix(const string &, char *header, size_t) const override
    {
        file_cipher_draw_header(header);
        return Status::OK();
    }
    Status AddCipher(const string &, const char *, size_t, bool) override
    {
        return Status::NotSupported();
    }
    Status CreateCipherStream(const string &path,
                              const EnvOptions &,
                              Slice &header,
                              std::unique_ptr<BlockAccessCipherStream> *out) override
    {
        *out = std::make_unique<Stream>(
            file_cipher_create(data_key, path.c_str(), header.data(), header.size()));
        return Status::OK();
    }
};

struct Silence : Logger {
    using Logger::Logv;
    void Logv(const char *, va_list) override
    {
    }
};

/* This mends three faults of RocksDB's encrypted file system. */
struct EncryptedFiles : FileSystemWrapper {
    using FileSystemWrapper::FileSystemWrapper;

    const char *Name() const override
    {
        return "dougong.files";
    }
    /* It asserts that each file has a whole header, which a crash or a full disk may prevent. */
    IOStatus GetFileSize(const string &path,
                         const IOOptions &o,
                         uint64_t *out,
                         IODebugContext *d) override
    {
        IOStatus s = Default()->GetFileSize(path, o, out, d);
        *out = s.ok() && *out > FILE_CIPHER_HEADER_BYTES ? *out - FILE_CIPHER_HEADER_BYTES : 0;
        return s;
    }
    IOStatus GetChildrenFileAttributes(const string &dir,
                                       const IOOptions &o,
                                       std::vector<FileAttributes> *out,
                                       IODebugContext *d) override
    {
        // NOLINTNEXTLINE(bugprone-parent-virtual-call): This one asks the method above.
        return FileSystem::GetChildrenFileAttributes(dir, o, out, d);
    }
    /* It would append a second header. RocksDB only wants to trim its empty write-ahead log. */
    IOStatus ReopenWritableFile(const string &,
                                const FileOptions &,
                                std::unique_ptr<FSWritableFile> *,
                                IODebugContext *) override
    {
        return IOStatus::NotSupported();
    }
    /* It leaves the info log plain. Nobody could read an encrypted one, so none is written. */
    IOStatus NewLogger(const string &,
                       const IOOptions &,
                       std::shared_ptr<Logger> *out,
                       IODebugContext *) override
    {
        *out = std::make_shared<Silence>();
        return IOStatus::OK();
    }
};

Env *&env_of(rocksdb_options_t *options)
{
    return reinterpret_cast<Options *>(options)->env;
}

} // namespace
// NOLINTEND(readability-named-parameter)

rocks_files *rocks_files_init(rocksdb_options_t *options,
                              const table_files *tables,
                              const cipher_key *data_key)
{
    /* RocksDB does not promise that the options of its C interface begin with those of C++. */
    if (env_of(options) != Env::Default()) {
        std::terminate();
    }
    auto disk = std::make_shared<DiskFiles>(tables != nullptr ? table_files_create(tables)
                                                              : FileSystem::Default());
    std::shared_ptr<FileSystem> files = disk;
    if (data_key != nullptr) {
        auto provider = std::make_shared<Provider>();
        provider->data_key = data_key;
        files = std::make_shared<EncryptedFiles>(NewEncryptedFS(files, provider));
    }
    env_of(options) = NewCompositeEnv(files).release();
    return &disk->files;
}

void rocks_files_assume_space(rocks_files *files)
{
    files->assumes_space = true;
}

void rocks_files_sleep(rocksdb_options_t *options, unsigned us)
{
    env_of(options)->SleepForMicroseconds(static_cast<int>(us));
}

void rocks_files_deinit(rocksdb_options_t *options)
{
    delete env_of(options);
}
