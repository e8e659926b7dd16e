// The file system below every store, encrypted or not.
#ifndef MOCRA_BASE_FILE_SYSTEM_H
#define MOCRA_BASE_FILE_SYSTEM_H

#include <rocksdb/file_system.h>

namespace mocra {

std::shared_ptr<ROCKSDB_NAMESPACE::FileSystem> base_file_system();

}

#endif
