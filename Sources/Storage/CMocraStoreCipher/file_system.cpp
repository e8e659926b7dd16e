// RocksDB's file system, with every file encrypted except its lock and its info log.
//
// RocksDB's own EncryptedFileSystem aborts on a file that is shorter than its header, and cannot open a log
// that ends in zeros. The file classes here derive from the interfaces and not from the forwarding wrappers,
// so that no call that a later RocksDB adds can bypass the cipher.
#include "base_file_system.h"
#include "key_stream.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <mutex>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/utilities/object_registry.h>
#include <vector>

namespace mocra {
namespace {

using namespace ROCKSDB_NAMESPACE;

IOStatus cipher_failure() {
    return IOStatus::IOError("OpenSSL cannot run AES-256-CTR");
}

class random_access_file final : public FSRandomAccessFile {
  public:
    // A file without a stream is empty.
    random_access_file(std::unique_ptr<FSRandomAccessFile> file, std::optional<key_stream> stream)
        : file(std::move(file)), stream(stream) {}

    IOStatus Read(uint64_t offset, size_t length, const IOOptions &options, Slice *result, char *scratch,
                  IODebugContext *debug) const override {
        *result = Slice(scratch, 0);
        if (!stream) return IOStatus::OK();
        Slice raw;
        IOStatus status = file->Read(offset + header_bytes, length, options, &raw, scratch, debug);
        if (!status.ok()) return status;
        if (!stream->apply(offset, raw.data(), scratch, raw.size())) return cipher_failure();
        *result = Slice(scratch, raw.size());
        return status;
    }

    IOStatus Prefetch(uint64_t offset, size_t length, const IOOptions &options,
                      IODebugContext *debug) override {
        return file->Prefetch(offset + header_bytes, length, options, debug);
    }

    void Hint(AccessPattern pattern) override {
        file->Hint(pattern);
    }

  private:
    const std::unique_ptr<FSRandomAccessFile> file;
    const std::optional<key_stream> stream;
};

class sequential_file final : public FSSequentialFile {
  public:
    sequential_file(std::unique_ptr<FSRandomAccessFile> file, uint64_t end)
        : file(std::move(file)), end(end) {}

    IOStatus Read(size_t length, const IOOptions &options, Slice *result, char *scratch,
                  IODebugContext *debug) override {
        IOStatus status =
            file->Read(offset, std::min<uint64_t>(length, end - offset), options, result, scratch, debug);
        offset += result->size();
        return status;
    }

    IOStatus Skip(uint64_t length) override {
        offset += std::min(length, end - offset);
        return IOStatus::OK();
    }

  private:
    const std::unique_ptr<FSRandomAccessFile> file;
    const uint64_t end;
    uint64_t offset = 0;
};

class writable_file final : public FSWritableFile {
  public:
    writable_file(std::unique_ptr<FSWritableFile> file, key_stream stream, const FileOptions &options)
        : FSWritableFile(options), file(std::move(file)), stream(stream) {}

    using FSWritableFile::Append;
    IOStatus Append(const Slice &data, const IOOptions &options, IODebugContext *debug) override {
        if (buffer.size() < data.size()) buffer.resize(data.size());
        if (!stream.apply(offset, data.data(), buffer.data(), data.size())) return cipher_failure();
        IOStatus status = file->Append(Slice(buffer.data(), data.size()), options, debug);
        if (status.ok()) offset += data.size();
        return status;
    }

    IOStatus Truncate(uint64_t length, const IOOptions &, IODebugContext *) override {
        return length == offset ? IOStatus::OK() : IOStatus::NotSupported("truncating an encrypted file");
    }

    IOStatus Close(const IOOptions &options, IODebugContext *debug) override {
        return file->Close(options, debug);
    }

    IOStatus Flush(const IOOptions &options, IODebugContext *debug) override {
        return file->Flush(options, debug);
    }

    IOStatus Sync(const IOOptions &options, IODebugContext *debug) override {
        return file->Sync(options, debug);
    }

    IOStatus Fsync(const IOOptions &options, IODebugContext *debug) override {
        return file->Fsync(options, debug);
    }

    IOStatus RangeSync(uint64_t start, uint64_t length, const IOOptions &options,
                       IODebugContext *debug) override {
        return file->RangeSync(start, length, options, debug);
    }

    bool IsSyncThreadSafe() const override {
        return file->IsSyncThreadSafe();
    }

    uint64_t GetFileSize(const IOOptions &, IODebugContext *) override {
        return offset;
    }

    void SetPreallocationBlockSize(size_t size) override {
        file->SetPreallocationBlockSize(size);
    }

    void PrepareWrite(size_t start, size_t length, const IOOptions &options, IODebugContext *debug) override {
        file->PrepareWrite(start + header_bytes, length, options, debug);
    }

  private:
    const std::unique_ptr<FSWritableFile> file;
    const key_stream stream;
    std::vector<char> buffer;
    uint64_t offset = 0;
};

class file_system final : public FileSystemWrapper {
  public:
    explicit file_system(const mocra_store_cipher &cipher)
        : FileSystemWrapper(base_file_system()), cipher(cipher) {}

    const char *Name() const override {
        return "MocraEncryptedFileSystem";
    }

    IOStatus NewRandomAccessFile(const std::string &path, const FileOptions &options,
                                 std::unique_ptr<FSRandomAccessFile> *result,
                                 IODebugContext *debug) override {
        std::unique_ptr<FSRandomAccessFile> file;
        IOStatus status = target()->NewRandomAccessFile(path, options, &file, debug);
        return status.ok() ? decrypt(path, std::move(file), result) : status;
    }

    IOStatus NewSequentialFile(const std::string &path, const FileOptions &options,
                               std::unique_ptr<FSSequentialFile> *result, IODebugContext *debug) override {
        std::unique_ptr<FSRandomAccessFile> file, decrypted;
        IOStatus status = target()->NewRandomAccessFile(path, options, &file, debug);
        uint64_t end = UINT64_MAX;
        if (status.ok() && is_log(path)) status = find_end(path, *file, &end);
        if (!status.ok()) return status;
        if (end == 0) {
            decrypted = std::make_unique<random_access_file>(std::move(file), std::nullopt);
        } else if (status = decrypt(path, std::move(file), &decrypted); !status.ok()) {
            return status;
        }
        *result = std::make_unique<sequential_file>(std::move(decrypted), end);
        return status;
    }

    IOStatus NewWritableFile(const std::string &path, const FileOptions &options,
                             std::unique_ptr<FSWritableFile> *result, IODebugContext *debug) override {
        uint8_t header[header_bytes];
        if (!mocra_store_cipher_new_header(&cipher, header)) return cipher_failure();
        const auto stream = key_stream::open(cipher, header);
        if (!stream) return cipher_failure();
        std::unique_ptr<FSWritableFile> file;
        IOStatus status = target()->NewWritableFile(path, options, &file, debug);
        if (status.ok())
            status = file->Append(Slice(reinterpret_cast<char *>(header), header_bytes), IOOptions(), debug);
        if (status.ok()) *result = std::make_unique<writable_file>(std::move(file), *stream, options);
        return status;
    }

    // Recovery asks for this only to release a log's preallocated space, and continues without it.
    IOStatus ReopenWritableFile(const std::string &, const FileOptions &, std::unique_ptr<FSWritableFile> *,
                                IODebugContext *) override {
        return IOStatus::NotSupported("reopening an encrypted file");
    }

    IOStatus ReuseWritableFile(const std::string &, const std::string &, const FileOptions &,
                               std::unique_ptr<FSWritableFile> *, IODebugContext *) override {
        return IOStatus::NotSupported("recycling an encrypted file");
    }

    IOStatus NewRandomRWFile(const std::string &, const FileOptions &, std::unique_ptr<FSRandomRWFile> *,
                             IODebugContext *) override {
        return IOStatus::NotSupported("rewriting an encrypted file");
    }

    IOStatus GetFileSize(const std::string &path, const IOOptions &options, uint64_t *size,
                         IODebugContext *debug) override {
        IOStatus status = target()->GetFileSize(path, options, size, debug);
        if (status.ok()) *size -= std::min<uint64_t>(*size, header_bytes);
        return status;
    }

    // The interface's own version calls GetFileSize.
    IOStatus GetChildrenFileAttributes(const std::string &directory, const IOOptions &options,
                                       std::vector<FileAttributes> *result, IODebugContext *debug) override {
        return FileSystem::GetChildrenFileAttributes(directory, options, result, debug);
    }

  private:
    const mocra_store_cipher &cipher;

    static bool is_log(const std::string &path) {
        const std::string name = path.substr(path.rfind('/') + 1);
        return name.rfind("MANIFEST-", 0) == 0 || (name.size() > 4 && name.substr(name.size() - 4) == ".log");
    }

    IOStatus find_end(const std::string &path, const FSRandomAccessFile &file, uint64_t *end) {
        IOStatus status = target()->GetFileSize(path, IOOptions(), end, nullptr);
        if (!status.ok()) return status;
        const auto length = log_length(cipher, *end, [&](uint64_t position, size_t count, char *bytes) {
            Slice found;
            status = file.Read(position, count, IOOptions(), &found, bytes, nullptr);
            return status.ok() && found.size() == count;
        });
        *end = length.value_or(0);
        return length || !status.ok() ? status : IOStatus::IOError(path, "it shrank while it was read");
    }

    IOStatus decrypt(const std::string &path, std::unique_ptr<FSRandomAccessFile> file,
                     std::unique_ptr<FSRandomAccessFile> *result) {
        char scratch[header_bytes];
        Slice header;
        IOStatus status = file->Read(0, header_bytes, IOOptions(), &header, scratch, nullptr);
        if (!status.ok()) return status;
        std::optional<key_stream> stream;
        if (header.size() == header_bytes && !(stream = key_stream::open(cipher, header.data())))
            return IOStatus::Corruption(path, "it is not encrypted with the store's key");
        *result = std::make_unique<random_access_file>(std::move(file), stream);
        return status;
    }
};

}  // namespace
}  // namespace mocra

const mocra_store_cipher *mocra_store_cipher_get(const uint8_t *prefix, const uint8_t *key) {
    using namespace ROCKSDB_NAMESPACE;
    // Never destroyed, since RocksDB's threads may outlive main.
    static auto *const lock = new std::mutex;
    static auto *const ciphers = new std::map<std::string, mocra_store_cipher>;
    const Slice identity(reinterpret_cast<const char *>(prefix), MOCRA_STORE_CIPHER_PREFIX_BYTES);
    const std::string name = "Mocra" + identity.ToString(true);
    const std::lock_guard<std::mutex> guard(*lock);
    const auto [entry, is_new] = ciphers->try_emplace(name);
    mocra_store_cipher &cipher = entry->second;
    if (!is_new) return &cipher;
    std::memcpy(cipher.prefix.data(), prefix, cipher.prefix.size());
    std::memcpy(cipher.key.data(), key, cipher.key.size());
    cipher.environment = name;
    Env *environment = NewCompositeEnv(std::make_shared<mocra::file_system>(cipher)).release();
    ObjectLibrary::Default()->AddFactory<Env>(name, [environment](const std::string &, std::unique_ptr<Env> *,
                                                                  std::string *) { return environment; });
    return &cipher;
}

const char *mocra_store_cipher_environment(const mocra_store_cipher *cipher) {
    return cipher->environment.c_str();
}
