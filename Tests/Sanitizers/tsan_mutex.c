// Tells ThreadSanitizer about a contended Swift Mutex. The uncontended path is inlined and instrumented, but
// the slow path is in the standard library and hands the lock over through a futex, which TSan cannot see.
// scripts/sanitize links these wrappers into the test program, where they interpose the library's functions.
#include <dlfcn.h>
#include <sanitizer/tsan_interface.h>
#include <stdint.h>

#define MOCRA_LOCK_SLOW "$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF"
#define MOCRA_UNLOCK_SLOW "$s15Synchronization12_MutexHandleV11_unlockSlowyyF"
#define MOCRA_SWIFT __attribute__((swiftcall))
#define MOCRA_SELF __attribute__((swift_context))

MOCRA_SWIFT void mocra_lock_slow(uint32_t thread, MOCRA_SELF void *mutex) __asm__(MOCRA_LOCK_SLOW);
MOCRA_SWIFT void mocra_unlock_slow(MOCRA_SELF void *mutex) __asm__(MOCRA_UNLOCK_SLOW);

static __typeof__(mocra_lock_slow) *library_lock;
static __typeof__(mocra_unlock_slow) *library_unlock;

__attribute__((constructor)) static void find_library_functions(void) {
    library_lock = dlsym(RTLD_NEXT, MOCRA_LOCK_SLOW);
    library_unlock = dlsym(RTLD_NEXT, MOCRA_UNLOCK_SLOW);
}

MOCRA_SWIFT void mocra_lock_slow(uint32_t thread, MOCRA_SELF void *mutex) {
    library_lock(thread, mutex);
    __tsan_acquire(mutex);
}

MOCRA_SWIFT void mocra_unlock_slow(MOCRA_SELF void *mutex) {
    __tsan_release(mutex);
    library_unlock(mutex);
}
