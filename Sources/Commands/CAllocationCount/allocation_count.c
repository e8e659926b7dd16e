// Counts calls to malloc and related functions, and forwards them to glibc's __libc_ aliases. The memory is
// glibc's, so free and malloc_usable_size need no wrappers. This code runs before main and in every thread,
// so it must not allocate, lock, or call anything that might.
#include "mocra_allocation_count.h"

#include <errno.h>
#include <stdatomic.h>
#include <stddef.h>
// stdlib.h also defines __GLIBC__, which decides below.
#include <stdlib.h>

#if defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer) || \
    __has_feature(memory_sanitizer) || __has_feature(hwaddress_sanitizer) || __has_feature(leak_sanitizer)
#define MOCRA_UNDER_SANITIZER 1
#endif
#endif
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define MOCRA_UNDER_SANITIZER 1
#endif

#if defined(__GLIBC__) && !defined(MOCRA_UNDER_SANITIZER)

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *memory, size_t size);
void *__libc_memalign(size_t alignment, size_t size);

// Threads are assigned counters round-robin, each on its own cache line, to avoid contention.
#define COUNTERS 64
static struct { _Alignas(64) atomic_uint_fast64_t calls; } counters[COUNTERS];
static atomic_uint threads;

// These use initial-exec TLS, because the general dynamic model may call malloc on first access.
static _Thread_local uint64_t thread_calls __attribute__((tls_model("initial-exec")));
static _Thread_local unsigned thread_counter __attribute__((tls_model("initial-exec")));

// Relaxed ordering suffices: the counters synchronize nothing, and are read while threads are idle.
static inline void count_call(void) {
    if (thread_calls++ == 0) {
        thread_counter = atomic_fetch_add_explicit(&threads, 1, memory_order_relaxed) % COUNTERS;
    }
    atomic_fetch_add_explicit(&counters[thread_counter].calls, 1, memory_order_relaxed);
}

void *malloc(size_t size) {
    count_call();
    return __libc_malloc(size);
}

void *calloc(size_t count, size_t size) {
    count_call();
    return __libc_calloc(count, size);
}

void *realloc(void *memory, size_t size) {
    count_call();
    return __libc_realloc(memory, size);
}

void *memalign(size_t alignment, size_t size) {
    count_call();
    return __libc_memalign(alignment, size);
}

void *aligned_alloc(size_t alignment, size_t size) {
    count_call();
    return __libc_memalign(alignment, size);
}

// posix_memalign(3): the error is returned and errno left alone; the alignment is a power of two and a
// multiple of a pointer's size.
int posix_memalign(void **out, size_t alignment, size_t size) {
    if (alignment == 0 || (alignment & (alignment - 1)) != 0 || alignment % sizeof(void *) != 0) {
        return EINVAL;
    }
    int saved = errno;
    count_call();
    void *memory = __libc_memalign(alignment, size);
    errno = saved;
    if (memory == NULL) {
        return ENOMEM;
    }
    *out = memory;
    return 0;
}

bool mocra_allocation_count_available(void) {
    return true;
}

uint64_t mocra_allocation_count(void) {
    uint64_t calls = 0;
    for (unsigned at = 0; at < COUNTERS; at++) {
        calls += atomic_load_explicit(&counters[at].calls, memory_order_relaxed);
    }
    return calls;
}

uint64_t mocra_allocation_count_thread(void) {
    return thread_calls;
}

#else

bool mocra_allocation_count_available(void) {
    return false;
}

uint64_t mocra_allocation_count(void) {
    return 0;
}

uint64_t mocra_allocation_count_thread(void) {
    return 0;
}

#endif
