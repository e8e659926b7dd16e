// Appending to a file without the page cache.
#ifndef MOCRA_DIRECT_H
#define MOCRA_DIRECT_H

#include <sys/types.h>

// As write(2) at the end of a regular file, and likewise may write only part of the bytes.
// Whole pages go straight to the disk if the file system allows that, which saves most of the CPU time.
ssize_t mocra_direct_append(int descriptor, const void *bytes, size_t count);

#endif
