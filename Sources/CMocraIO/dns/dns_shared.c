// The process-wide state of each set of DNS servers; see dns_shared.h.
#include "dns_shared.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "mocra_dns_window.h"

// After a window reduction for loss above LOSS_OF_OVERLOAD, the servers count as overloaded for
// OVERLOAD_TIMEOUTS timeout periods. A timeout then says little about the name itself.
#define LOSS_OF_OVERLOAD 0.3
#define OVERLOAD_TIMEOUTS 4u

struct dns_shared {
    dns_shared *next;
    uint32_t users;  // guarded by `all_lock`, like `next`
    uint32_t timeout_ms;
    mocra_dns_servers servers;
    pthread_mutex_t lock;  // guards `window`, and writes to the atomic fields
    mocra_dns_window window;
    _Atomic uint32_t size;
    _Atomic uint32_t busy_loops;
    _Atomic uint64_t overloaded_until_ns;
};

static pthread_mutex_t all_lock = PTHREAD_MUTEX_INITIALIZER;
static dns_shared *all;

static bool is_for(const dns_shared *shared, const mocra_dns_servers *servers, uint32_t timeout_ms) {
    return shared->timeout_ms == timeout_ms && mocra_dns_servers_equal(&shared->servers, servers);
}

dns_shared *dns_shared_acquire(const mocra_dns_servers *servers, uint32_t timeout_ms) {
    pthread_mutex_lock(&all_lock);
    dns_shared *shared = all;
    while (shared != NULL && !is_for(shared, servers, timeout_ms)) shared = shared->next;
    if (shared == NULL && (shared = calloc(1, sizeof(*shared))) != NULL) {
        shared->servers = *servers;
        shared->timeout_ms = timeout_ms;
        pthread_mutex_init(&shared->lock, NULL);
        mocra_dns_window_init(&shared->window, (uint64_t)timeout_ms * 1000000u);
        shared->size = shared->window.size;
        shared->next = all;
        all = shared;
    }
    if (shared != NULL) shared->users++;
    pthread_mutex_unlock(&all_lock);
    return shared;
}

void dns_shared_release(dns_shared *shared, uint32_t in_flight) {
    if (shared == NULL) return;
    for (; in_flight > 0; in_flight--) dns_shared_ended(shared, in_flight == 1, 0, 0, false, 0);
    pthread_mutex_lock(&all_lock);
    bool is_unused = --shared->users == 0;
    if (is_unused) {
        dns_shared **slot = &all;
        while (*slot != shared) slot = &(*slot)->next;
        *slot = shared->next;
    }
    pthread_mutex_unlock(&all_lock);
    if (!is_unused) return;
    pthread_mutex_destroy(&shared->lock);
    free(shared);
}

// The caller holds the lock.
static void publish_size(dns_shared *shared, uint64_t now) {
    if (shared->window.size < shared->size && shared->window.loss_before > LOSS_OF_OVERLOAD)
        shared->overloaded_until_ns = now + (uint64_t)shared->timeout_ms * OVERLOAD_TIMEOUTS * 1000000u;
    shared->size = shared->window.size;
}

void dns_shared_sent(dns_shared *shared, bool is_only, uint64_t now) {
    pthread_mutex_lock(&shared->lock);
    if (is_only) shared->busy_loops++;
    mocra_dns_window_sent(&shared->window, now);
    publish_size(shared, now);
    pthread_mutex_unlock(&shared->lock);
}

void dns_shared_ended(dns_shared *shared, bool is_only, uint64_t sent_ns, uint32_t timeouts, bool answered,
                      uint64_t now) {
    pthread_mutex_lock(&shared->lock);
    if (is_only) shared->busy_loops--;
    mocra_dns_window_ended(&shared->window, sent_ns, timeouts, answered, now);
    publish_size(shared, now);
    pthread_mutex_unlock(&shared->lock);
}

uint32_t dns_shared_window(const dns_shared *shared) {
    return shared->size;
}

uint32_t dns_shared_portion(const dns_shared *shared) {
    uint32_t loops = shared->busy_loops;
    return shared->size / (loops > 0 ? loops : 1);
}

bool dns_shared_is_overloaded(const dns_shared *shared, uint64_t now) {
    return now < shared->overloaded_until_ns;
}
