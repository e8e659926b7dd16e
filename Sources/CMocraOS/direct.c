// See mocra_files.h, and O_DIRECT in open(2).
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mocra_files.h"

enum { WRITE_BYTES_MAX = 4 << 20 };

ssize_t mocra_direct_append(int descriptor, const void *bytes, size_t count) {
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    if (count < page) return write(descriptor, bytes, count);
    size_t file_bytes = (size_t)lseek(descriptor, 0, SEEK_END);
    // No page is written both ways, so the cache never has a stale one.
    if (file_bytes % page != 0) return write(descriptor, bytes, page - file_bytes % page);
    size_t whole = (count < WRITE_BYTES_MAX ? count : WRITE_BYTES_MAX) / page * page;
    int flags = fcntl(descriptor, F_GETFL);
    if (flags < 0 || fcntl(descriptor, F_SETFL, flags | O_DIRECT) != 0)
        return write(descriptor, bytes, count);
    // Before 2.38, glibc's aligned_alloc reuses freed blocks poorly.
    char *block = malloc(whole + page);
    ssize_t written = -1;
    if (block != NULL)
        written = write(descriptor, memcpy(block + page - (size_t)block % page, bytes, whole), whole);
    free(block);
    if (fcntl(descriptor, F_SETFL, flags) != 0) return -1;
    // The file system may want another alignment. Any other error recurs here, or at the next sync.
    return written > 0 ? written : write(descriptor, bytes, count);
}
