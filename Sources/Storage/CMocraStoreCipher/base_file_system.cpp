// RocksDB's own file system, without OPTIONS files.
//
// RocksDB 7 writes, syncs and parses such a file for each column family that it creates, which takes longer
// than all the rest of opening a store. mocra sets every option itself and never reads them, and RocksDB
// continues without them unless fail_if_options_file_error is set. Later versions set that by default.
#include "base_file_system.h"

#include "mocra_store_cipher.h"

#include <rocksdb/env.h>
#include <rocksdb/utilities/object_registry.h>
#include <rocksdb/version.h>

using namespace ROCKSDB_NAMESPACE;

namespace {

class without_options_files final : public FileSystemWrapper {
  public:
    without_options_files() : FileSystemWrapper(FileSystem::Default()) {}

    const char *Name() const override {
        return "MocraFileSystem";
    }

    IOStatus NewWritableFile(const std::string &path, const FileOptions &options,
                             std::unique_ptr<FSWritableFile> *result, IODebugContext *debug) override {
        if (ROCKSDB_MAJOR < 8 && Slice(path.c_str() + (path.rfind('/') + 1)).starts_with("OPTIONS-"))
            return IOStatus::NotSupported(path);
        return target()->NewWritableFile(path, options, result, debug);
    }
};

}  // namespace

std::shared_ptr<FileSystem> mocra::base_file_system() {
    return std::make_shared<without_options_files>();
}

const char *mocra_store_plain_environment(void) {
    static const char *const name = [] {
        // Never destroyed, since RocksDB's threads may outlive main.
        Env *environment = NewCompositeEnv(mocra::base_file_system()).release();
        ObjectLibrary::Default()->AddFactory<Env>(
            "MocraPlain",
            [environment](const std::string &, std::unique_ptr<Env> *, std::string *) { return environment; });
        return "MocraPlain";
    }();
    return name;
}
