// RocksDB's C API. Debian's package has no pkg-config file, so the library is named in the module map.
#include <rocksdb/c.h>
