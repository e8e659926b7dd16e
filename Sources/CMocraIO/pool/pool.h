// How a loop's connections are opened, shared, tested and kept:
//   race.c         from a place in the pool to a connected socket: the attempts over a host's addresses
//   addresses.c    which of those addresses have failed, and which to try first
//   sharing.c      fetches that wait for an HTTP/2 connection instead of opening their own
//   sockets.c      socket options and connect errors
//   descriptors.c  what loops do for each other when descriptors or ports run out
//   liveness.c     pooled connections that were lost in silence
//   keep.c         how long a connection is kept
#ifndef MOCRA_POOL_H
#define MOCRA_POOL_H

#include "../loop/loop.h"

// race.c
// Starts connecting, using the slot that the pool granted. On an error no attempt is in flight, and the slot
// is still held.
int race_start(mocra_loop *loop, uint32_t origin, fetch *item);
// Starts the next attempt when its timer fires.
void race_tick(mocra_loop *loop, fetch *item);
// Updates the race when a lookup that had returned only one address family completes.
void race_update_addresses(mocra_loop *loop, fetch *item, const mocra_addresses *all);
void race_failed(mocra_loop *loop, connection *attempt, int error);
// Makes the connected attempt the fetch's connection, and ends the others. May fail with MEMORY.
int race_won(mocra_loop *loop, connection *attempt);
// Ends every attempt and the fetch.
void race_stop(mocra_loop *loop, fetch *item, int error);
// Returns an unusable pool slot, and either finishes the fetch or makes it wait for a descriptor. *out is the
// pool's decision for the slot.
void race_give_back(mocra_loop *loop, uint32_t origin, fetch *item, int error, mocra_pool_decision *out);
// Retries the fetches that wait for descriptors.
void race_retry_descriptors(mocra_loop *loop);
// When to call race_retry_descriptors; MOCRA_NEVER if no fetch waits.
uint64_t race_next_retry(const mocra_loop *loop);

// liveness.c
// When to test the connection of a request that has just been sent; MOCRA_NEVER for a new connection.
uint64_t liveness_test_time(const mocra_loop *loop, const fetch *item);
// Tests the connection once liveness_test_time has passed. This may end the fetch.
void liveness_test(mocra_loop *loop, fetch *item);
// The fetch has timed out. Fails its connection, and returns true, if a PING on it is still unanswered.
bool liveness_gives_up(mocra_loop *loop, fetch *item);
// A stream is about to be reset for a timeout or a cancellation. Retires or tests a silent connection.
void liveness_stream_ends(mocra_loop *loop, connection *carrier, const fetch *owner, int error);

// descriptors.c
// Registers the loop for other loops' descriptor requests, until descriptors_part.
void descriptors_join(mocra_loop *loop);
// Whether this newly opened descriptor falls in the reserve that connections may not use.
bool descriptors_are_few(int newest);
void descriptors_part(mocra_loop *loop);
// Asks the other loops of the process for descriptors.
void descriptors_ask(mocra_loop *loop);
// Closes idle connections if another loop has asked for descriptors.
void descriptors_give(mocra_loop *loop);

// keep.c
// Whether the connection may serve another request after the response that has just ended.
bool keep_allows(mocra_loop *loop, connection *item);
// Starts the connection's idle period.
void keep_begin(mocra_loop *loop, connection *item);
// Keeps an HTTP/2 connection open until the server has had time to read all that was sent. A closed socket
// would answer its window updates with a reset, which discards the rest.
void keep_linger(mocra_loop *loop, connection *item);
// If the connection lingers, takes it out of the pool and returns true. It closes when it stops lingering.
bool keep_defers_eviction(mocra_loop *loop, connection *item);
// Runs a loop that has no fetches until none of its connections lingers.
void keep_await_lingering(mocra_loop *loop);
// Gives the connection's place in the pool, if it has one, to a waiting fetch.
void keep_unpool(mocra_loop *loop, connection *item);
// Closes idle connections whose time is over.
void keep_expire(mocra_loop *loop);
// After a response's head: takes an event stream out of a crowded pool, so that other fetches get its place.
void keep_unpool_events(mocra_loop *loop, connection *item, const fetch *owner);

// addresses.c
// Puts the fetch's addresses in the order in which to try them.
void addresses_order(mocra_loop *loop, fetch *item);
void addresses_note_failure(mocra_loop *loop, const fetch *item, const mocra_address *address);
// Notes what the error of a fetch says about its addresses.
void addresses_note_error(mocra_loop *loop, const fetch *item, int error);
// Whether the fetch has an address without a recent failure.
bool addresses_have_healthy(const mocra_loop *loop, const fetch *item);
// When all addresses of the fetch's host or proxy last failed; 0 if that is not known.
uint64_t addresses_all_failed_ns(const mocra_loop *loop, const fetch *item);

// sharing.c
// Identifies the fetches that can share a connection.
uint64_t sharing_key(const mocra_loop *loop, const fetch *item);
// Notes how many streams an origin's HTTP/2 connections carry.
void sharing_note(mocra_loop *loop, uint64_t key, uint32_t streams);
// The fetch begins to connect. Others may follow it if its origin is known to speak HTTP/2.
void sharing_lead(mocra_loop *loop, fetch *item);
// Makes the fetch wait for a pending connection, if one has a stream left. Its timer fires after the wait.
bool sharing_follow(mocra_loop *loop, fetch *item);
typedef enum sharing_outcome {
    SHARING_CONNECTED,
    SHARING_WITHDRAWN,  // one of the followers leads next
    SHARING_FAILED,     // there is no connection, or no HTTP/2, so each follower opens its own
} sharing_outcome;
// Ends the fetch's leading or following, if any.
void sharing_leave(mocra_loop *loop, fetch *item, sharing_outcome outcome);

// sockets.c
// The error for a connect to `address` that ended with -errno.
int socket_connect_error(const mocra_address *address, int error);
// Sizes a connected socket's receive buffer for a bandwidth cap (0: none) and its round trip.
void socket_fit_buffer(int fd, uint64_t bytes_per_s);
// Whether the peer has yet to acknowledge some of what was sent.
bool socket_has_unacknowledged(int fd);
// Before a close: makes it free the local port at once, if the process has ever run out of them.
void socket_spare_port(int fd);

#endif
