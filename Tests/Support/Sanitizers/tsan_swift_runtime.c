// Tells ThreadSanitizer about synchronization inside Swift's runtime, which is not instrumented.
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
MOCRA_SWIFT void swift_task_dealloc(void *frame);
MOCRA_SWIFT void *swift_task_getCurrent(void);

static __typeof__(swift_task_dealloc) *library_dealloc;
static __typeof__(mocra_lock_slow) *library_lock;
static __typeof__(mocra_unlock_slow) *library_unlock;

__attribute__((constructor)) static void find_library_functions(void) {
    library_dealloc = dlsym(RTLD_NEXT, "swift_task_dealloc");
    library_lock = dlsym(RTLD_NEXT, MOCRA_LOCK_SLOW);
    library_unlock = dlsym(RTLD_NEXT, MOCRA_UNLOCK_SLOW);
}

// Resuming a continuation releases its task, but a task that is resumed before it suspends carries on without
// the matching acquire. Its next call into the runtime frees the frame of the function that awaited.
MOCRA_SWIFT void swift_task_dealloc(void *frame) {
    void *task = swift_task_getCurrent();
    if (task != NULL) {
        __tsan_acquire(task);
    }
    library_dealloc(frame);
}

// Mutex's uncontended path is inlined and instrumented. The slow path hands the lock over through a futex.
MOCRA_SWIFT void mocra_lock_slow(uint32_t thread, MOCRA_SELF void *mutex) {
    library_lock(thread, mutex);
    __tsan_acquire(mutex);
}

MOCRA_SWIFT void mocra_unlock_slow(MOCRA_SELF void *mutex) {
    __tsan_release(mutex);
    library_unlock(mutex);
}
