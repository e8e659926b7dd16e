// File descriptors are process-wide, but connections belong to loops. A loop that runs out of descriptors
// asks the others to close idle connections.
#include <pthread.h>
#include <stdatomic.h>
#include <sys/resource.h>

#include "pool.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static mocra_loop *first;
// The number of times that any loop has asked for descriptors.
static _Atomic uint32_t asked;

// The most descriptors to reserve for the rest of the process. A store opens files as it works. libdispatch,
// which runs Swift's tasks, opens a /proc file every second while its threads are busy, and aborts if that
// fails.
#define MOCRA_DESCRIPTORS_LEFT 64

bool descriptors_are_few(int newest) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return false;
    rlim_t left = limit.rlim_cur / 8;
    if (left > MOCRA_DESCRIPTORS_LEFT) left = MOCRA_DESCRIPTORS_LEFT;
    // The kernel assigns the lowest free number, so only higher ones can be free.
    return (rlim_t)newest >= limit.rlim_cur - left;
}

void descriptors_join(mocra_loop *loop) {
    loop->descriptors_seen = atomic_load_explicit(&asked, memory_order_relaxed);
    pthread_mutex_lock(&lock);
    loop->next_loop = first;
    first = loop;
    pthread_mutex_unlock(&lock);
}

void descriptors_part(mocra_loop *loop) {
    pthread_mutex_lock(&lock);
    for (mocra_loop **link = &first; *link != NULL; link = &(*link)->next_loop) {
        if (*link != loop) continue;
        *link = loop->next_loop;
        break;
    }
    pthread_mutex_unlock(&lock);
}

void descriptors_ask(mocra_loop *loop) {
    // This loop has already closed its own idle connections, so it ignores its own request.
    loop->descriptors_seen = atomic_fetch_add_explicit(&asked, 1, memory_order_relaxed) + 1;
    pthread_mutex_lock(&lock);
    for (mocra_loop *other = first; other != NULL; other = other->next_loop)
        if (other != loop) mocra_driver_wake(other->driver);
    pthread_mutex_unlock(&lock);
}

void descriptors_give(mocra_loop *loop) {
    uint32_t now = atomic_load_explicit(&asked, memory_order_relaxed);
    if (now == loop->descriptors_seen) return;
    loop->descriptors_seen = now;
    // Close half. That is enough for the waiters, and this loop may still use the rest.
    for (uint32_t count = (mocra_pool_idle(loop->pool) + 1) / 2; count > 0; count--) {
        uint32_t index = mocra_pool_oldest_idle(loop->pool, loop->now);
        if (index == MOCRA_NONE) return;
        connection_event(loop, connection_at(loop, index),
                         (mocra_connection_event){.type = MOCRA_EVENT_EVICT});
    }
}
