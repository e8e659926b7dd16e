// Counts heap allocations per process and per thread, for mocra-bench and allocation tests. It replaces
// malloc in every program that links it, so it must never be part of a library that others embed. It works
// with a dynamic or static Swift runtime, but not with a static glibc, where malloc would be defined twice.
#ifndef MOCRA_ALLOCATION_COUNT_H
#define MOCRA_ALLOCATION_COUNT_H

#include <stdbool.h>
#include <stdint.h>

// Whether allocations are counted in this build: false under a sanitizer, which needs malloc for itself, and
// where the C library is not glibc.
bool mocra_allocation_count_available(void);

// The calls to malloc, calloc, realloc, aligned_alloc, posix_memalign and memalign in all threads since the
// process started. These include Swift's allocations and C++'s operator new. 0 if counting is unavailable.
// The difference of two readings is exact if no other thread is allocating during either.
uint64_t mocra_allocation_count(void);

// The count for the calling thread, exact even while other threads allocate. 0 if counting is unavailable.
uint64_t mocra_allocation_count_thread(void);

#endif
