/* RocksDB encrypts only through classes of C++. These connect it with file_cipher.c. */
#include <rocksdb/env_encryption.h>

extern "C" {
#include "storage/store/engine_rocks_encryption.h"
#include "storage/store/file_cipher.h"
}

using namespace rocksdb;
using std::string;

// NOLINTBEGIN(readability-named-parameter): RocksDB passes much that is not needed.
namespace {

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
struct Files : FileSystemWrapper {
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

void rocks_encryption_init(rocksdb_options_t *options, const cipher_key *data_key)
{
    /* RocksDB does not promise that the options of its C interface begin with those of C++. */
    if (env_of(options) != Env::Default()) {
        std::terminate();
    }
    if (data_key != nullptr) {
        auto provider = std::make_shared<Provider>();
        provider->data_key = data_key;
        auto files = std::make_shared<Files>(NewEncryptedFS(FileSystem::Default(), provider));
        env_of(options) = NewCompositeEnv(files).release();
    }
}

void rocks_encryption_deinit(rocksdb_options_t *options)
{
    if (env_of(options) != Env::Default()) {
        delete env_of(options);
    }
}
