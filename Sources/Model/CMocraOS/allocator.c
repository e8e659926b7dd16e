// See mocra_allocator.h, and mallopt(3).
#include <malloc.h>
#include <stdlib.h>

#include "mocra_allocator.h"

void mocra_allocator_limit(int arenas, int kept_bytes) {
    if (getenv("MALLOC_ARENA_MAX") == NULL) mallopt(M_ARENA_MAX, arenas);
    mallopt(M_TRIM_THRESHOLD, kept_bytes);
    mallopt(M_MMAP_THRESHOLD, kept_bytes / 2);
}
