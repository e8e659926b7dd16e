// Remembers which addresses of a host have failed, so that new connections try the others first; see pool.h.
// The table is direct-mapped: an address that is evicted fails once more and is noted again.
#include <stdlib.h>

#include "../support/hash.h"
#include "pool.h"

#define FAILURES_MAX 8192u
// How long a failed address comes last. A replica should soon get its share of the load again.
#define PENALTY_NS (600 * 1000000000ull)
#define REPLICA_PENALTY_NS (60 * 1000000000ull)

typedef struct address_failure {
    uint64_t key;
    uint64_t failed_ns;
} address_failure;

// A NULL address stands for all addresses of the host.
static uint64_t key_of(const mocra_loop *loop, const fetch *item, const mocra_address *address) {
    const fetch_proxy *proxy = item->proxy != NULL && item->proxy->asks_host ? item->proxy : NULL;
    uint64_t port = hash_bytes(loop->seed, proxy != NULL ? &proxy->port : &item->port, sizeof(item->port));
    uint64_t host = proxy != NULL ? hash_bytes(port, proxy->host, proxy->host_length)
                                  : hash_bytes(port, item->host, item->host_length);
    if (address == NULL) return host;
    return address->any.sa_family == AF_INET ? hash_bytes(host, &address->v4.sin_addr, 4)
                                             : hash_bytes(host, &address->v6.sin6_addr, 16);
}

static uint64_t last_failure_ns(const mocra_loop *loop, const fetch *item, const mocra_address *address) {
    if (loop->address_failures == NULL) return 0;
    uint64_t key = key_of(loop, item, address);
    const address_failure *entry = &loop->address_failures[key % FAILURES_MAX];
    return entry->key == key ? entry->failed_ns : 0;
}

static uint64_t recent_failure_ns(const mocra_loop *loop, const fetch *item, const mocra_address *address) {
    uint64_t failed_ns = last_failure_ns(loop, item, address);
    return loop->now - failed_ns < (loop->options.spreads ? REPLICA_PENALTY_NS : PENALTY_NS) ? failed_ns : 0;
}

uint64_t addresses_all_failed_ns(const mocra_loop *loop, const fetch *item) {
    return last_failure_ns(loop, item, NULL);
}

bool addresses_have_healthy(const mocra_loop *loop, const fetch *item) {
    for (uint32_t i = 0; i < item->addresses.count; i++)
        if (recent_failure_ns(loop, item, &item->addresses.list[i]) == 0) return true;
    return false;
}

void addresses_note_failure(mocra_loop *loop, const fetch *item, const mocra_address *address) {
    if (item->unix_length > 0 || item->check != MOCRA_CHECK_NONE) return;
    if (loop->address_failures == NULL)
        loop->address_failures = calloc(FAILURES_MAX, sizeof(address_failure));
    if (loop->address_failures == NULL) return;
    uint64_t key = key_of(loop, item, address);
    loop->address_failures[key % FAILURES_MAX] = (address_failure){key, loop->now};
}

void addresses_note_error(mocra_loop *loop, const fetch *item, int error) {
    const mocra_response *response = &item->response;
    if (error == MOCRA_ERR_CANCELLED || error == MOCRA_ERR_MEMORY || error == MOCRA_ERR_ADDRESS_BLOCKED)
        return;
    if (item->state == FETCH_CONNECTING) addresses_note_failure(loop, item, NULL);
    if (item->state != FETCH_ACTIVE || response->address.length == 0 || response->first_byte_ns != 0) return;
    bool is_timeout = error == MOCRA_ERR_FIRST_BYTE_TIMEOUT || error == MOCRA_ERR_TOTAL_TIMEOUT;
    // Healthy servers close pooled connections too.
    if ((response->flags & MOCRA_RESPONSE_REUSED) != 0 && !is_timeout) return;
    addresses_note_failure(loop, item, &response->address);
    // A slow response is no sign that the host has moved.
    if (!is_timeout && !addresses_have_healthy(loop, item)) addresses_note_failure(loop, item, NULL);
}

// Moves a random one of the first `count` addresses to the front, keeping the preferred family there.
static void pick_replica(mocra_loop *loop, mocra_address *list, uint32_t count) {
    uint32_t choices[MOCRA_ADDRESSES_MAX] = {0};
    uint32_t choice_count = 1;
    for (uint32_t i = 1; i < count; i++)
        if (list[i].any.sa_family == list[0].any.sa_family) choices[choice_count++] = i;
    loop->picks++;
    uint32_t chosen = choices[hash_bytes(loop->seed, &loop->picks, sizeof(loop->picks)) % choice_count];
    mocra_address first = list[0];
    list[0] = list[chosen];
    list[chosen] = first;
}

void addresses_order(mocra_loop *loop, fetch *item) {
    if (item->addresses.count < 2) return;
    mocra_address *list = item->addresses.list;
    uint64_t times[MOCRA_ADDRESSES_MAX];
    uint32_t healthy = 0;
    // A stable sort by the time of the last failure.
    for (uint32_t i = 0; i < item->addresses.count; i++) {
        mocra_address address = list[i];
        uint64_t failed_ns = recent_failure_ns(loop, item, &address);
        uint32_t at = i;
        for (; at > 0 && times[at - 1] > failed_ns; at--) {
            times[at] = times[at - 1];
            list[at] = list[at - 1];
        }
        times[at] = failed_ns;
        list[at] = address;
        healthy += failed_ns == 0;
    }
    if (loop->options.spreads) pick_replica(loop, list, healthy);
}
