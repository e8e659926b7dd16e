// The connection pool's rules: limits per loop and per origin, FIFO waiting, reuse of the most recently used
// connection, and eviction of the longest idle. Pure: identifiers and time in, decisions out.
#ifndef MOCRA_POOL_MACHINE_H
#define MOCRA_POOL_MACHINE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "mocra_error.h"
#include "mocra_timers.h"

typedef struct mocra_pool mocra_pool;

typedef enum mocra_pool_action {
    MOCRA_POOL_NOTHING = 0,  // nothing to do
    MOCRA_POOL_USE = 1,      // `fetch` goes over `connection`
    MOCRA_POOL_CONNECT = 2,  // open a connection for `fetch`, then call mocra_pool_bind
    MOCRA_POOL_WAIT = 3,     // `fetch` waits; a later decision names it
} mocra_pool_action;

typedef struct mocra_pool_decision {
    uint8_t action;
    uint32_t origin;
    uint32_t connection;
    uint32_t fetch;
    uint32_t evict;  // close this idle connection first (already out of the pool), or MOCRA_NONE
} mocra_pool_decision;

// NULL when out of memory. Both limits at least 1. `seed` randomizes the hash of keys.
mocra_pool *mocra_pool_create(uint32_t connections_max, uint32_t per_origin_max, uint64_t seed);
void mocra_pool_destroy(mocra_pool *pool);

// Finds or creates the origin with this key (scheme, host and port, as any bytes). An origin lives while it
// has connections or waiting fetches. May fail with MOCRA_ERR_MEMORY.
int mocra_pool_origin(mocra_pool *pool, const uint8_t *key, size_t key_length, uint32_t *origin);

// Overrides the pool's per-origin connection limit for this origin.
void mocra_pool_set_limit(mocra_pool *pool, uint32_t origin, uint32_t connections_max);

// Whether the origin with this key has a connection that can take a fetch.
bool mocra_pool_has_open(const mocra_pool *pool, const uint8_t *key, size_t key_length);

// Requests a connection to `origin`. `fresh` asks for a new one, unless the fetch has to wait. Returns
// MOCRA_ERR_MEMORY, or MOCRA_OK with USE, CONNECT or WAIT.
int mocra_pool_acquire(mocra_pool *pool, uint32_t origin, uint32_t fetch, bool fresh,
                       mocra_pool_decision *out);
// After CONNECT, registers the new connection. On MOCRA_ERR_MEMORY, call mocra_pool_abandon.
int mocra_pool_bind(mocra_pool *pool, uint32_t origin, uint32_t connection);
// After CONNECT, reports that no connection opened. Decides CONNECT for another fetch, or NOTHING.
void mocra_pool_abandon(mocra_pool *pool, uint32_t origin, mocra_pool_decision *out);
// Lets a bound connection serve up to `streams_max` fetches at once (HTTP/2). If that is 0, or fewer than it
// already serves, it takes no more until enough have ended.
void mocra_pool_share(mocra_pool *pool, uint32_t connection, uint32_t streams_max);
// Assigns the origin's next waiting fetch to the connection and returns it. MOCRA_NONE if none waits or the
// connection is full.
uint32_t mocra_pool_take_waiting(mocra_pool *pool, uint32_t connection);
// After CONNECT, reports that no descriptor was available. The fetch goes to the front of the queue, and the
// pool stops growing until mocra_pool_grow. Decides WAIT, with `evict` if an idle connection can free a
// descriptor. On MEMORY nothing changes.
int mocra_pool_postpone(mocra_pool *pool, uint32_t origin, uint32_t fetch, mocra_pool_decision *out);
// A descriptor became free, or may have: CONNECT for a fetch that waited for one, or NOTHING.
void mocra_pool_grow(mocra_pool *pool, mocra_pool_decision *out);
// Whether more than half of the places are taken, in the pool or for this origin.
bool mocra_pool_is_crowded(const mocra_pool *pool, uint32_t origin);
// Whether a descriptor shortage is limiting the pool.
bool mocra_pool_is_short(const mocra_pool *pool);
// Whether this fetch, or any for MOCRA_NONE, is waiting for a descriptor.
bool mocra_pool_waits_for_descriptors(const mocra_pool *pool, uint32_t fetch);
// Reports that a fetch on this connection has ended. Decides USE for a fetch that waits for its origin,
// CONNECT with `evict` if another origin needs the slot, or NOTHING if the connection is still busy, becomes
// idle, or is named by `evict`.
void mocra_pool_release(mocra_pool *pool, uint32_t connection, uint64_t now, mocra_pool_decision *out);
// Reports that a bound connection closed, idle or not. Decides CONNECT for a waiting fetch, or NOTHING.
void mocra_pool_closed(mocra_pool *pool, uint32_t connection, mocra_pool_decision *out);
// Removes a waiting fetch. Returns false if it was not waiting.
bool mocra_pool_cancel(mocra_pool *pool, uint32_t fetch);
// The longest-idle connection, if it has been idle since `idle_before`; else MOCRA_NONE. It stays in the pool
// until mocra_pool_closed.
uint32_t mocra_pool_oldest_idle(const mocra_pool *pool, uint64_t idle_before);
// When the longest-idle connection became idle; MOCRA_NEVER if none is idle.
uint64_t mocra_pool_oldest_idle_since(const mocra_pool *pool);

uint32_t mocra_pool_connections(const mocra_pool *pool);
uint32_t mocra_pool_idle(const mocra_pool *pool);
uint32_t mocra_pool_waiting(const mocra_pool *pool);
uint32_t mocra_pool_origins(const mocra_pool *pool);

#endif
