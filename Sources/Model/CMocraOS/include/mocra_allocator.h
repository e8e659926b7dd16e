// Settings of glibc's allocator, which Swift's Glibc module does not offer.
#ifndef MOCRA_ALLOCATOR_H
#define MOCRA_ALLOCATOR_H

// Limits the number of arenas, unless MALLOC_ARENA_MAX does, and the free memory at the top of each.
void mocra_allocator_limit(int arenas, int kept_bytes);

#endif
