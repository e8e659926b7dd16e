// The driver of the fetch window (mocra_window_machine.h). A loop without a window skips all of it.
//   window_path.c    what the loops of a process share about one path
//   window_probe.c   test connections, which tell dead hosts from a path that drops SYNs, and distance
//                    from a queue
//   window_sample.c  what a loop measures
//   window_queue.c   fetches that wait for a place, and transfers that wait for bandwidth or memory
#ifndef MOCRA_WINDOW_H
#define MOCRA_WINDOW_H

#include <pthread.h>
#include <stdatomic.h>

#include "../loop/loop.h"

#define WITNESSES_MAX 16u
#define PROBES 3u

// Decides whether hosts that recently accepted a connection still do.
typedef struct window_prober {
    struct {
        mocra_address address;
        uint64_t seen_ns;
    } witnesses[WITNESSES_MAX];
    uint32_t turn;
    int fds[PROBES];
    uint64_t began_ns;  // 0 unless the probes are open
    uint64_t next_ns;
    uint64_t counted_ns;
    mocra_window_ratio unanswered;  // of all connection attempts
    bool is_blocked;
} window_prober;

// The address with the shortest recent handshake.
typedef struct window_nearest {
    mocra_address address;
    uint64_t round_trip_ns;
    uint64_t expires_ns;
    int fd;  // of a retest, or -1
} window_nearest;

struct window_path {
    window_path *next;
    uint32_t users;  // guarded by the lock of the list, like `next`
    mocra_address source;
    uint64_t bytes_per_s;  // 0: no cap

    pthread_mutex_t lock;  // guards the rest of this group
    mocra_window machine;
    mocra_window_sample sample;
    window_prober prober;
    window_nearest nearest;
    // The slow TLS handshakes in a row, the latest wait, and when that ended.
    uint32_t slow_count;
    uint64_t slow_wait_ns;
    uint64_t slow_ns;

    // Copies of the machine's state.
    _Atomic uint32_t size;
    _Atomic uint32_t limit;
    _Atomic uint64_t stepped_ns;
    _Atomic uint64_t cut_ns;
    _Atomic uint64_t busy_ns;
    _Atomic uint64_t troubled_ns;
    _Atomic uint64_t scarce_ns;

    _Atomic uint32_t in_flight;
    _Atomic uint32_t busy_loops;     // with fetches in flight or waiting
    _Atomic uint32_t starved_loops;  // that wait with less than an equal share
    _Atomic uint64_t paid_until_ns;  // when the bytes received so far are within the cap
};

// window_path.c
// The same object for an equal source address and cap, until its last user has released it. NULL without
// memory.
window_path *window_path_acquire(const mocra_address *source, uint64_t bytes_per_s, uint64_t now);
void window_path_release(window_path *path);
// Hands over what the loop has measured, and steps the machine if that is due. Returns whether probes are
// open.
bool window_path_report(mocra_loop *loop, uint32_t transfers);
// Counts received bytes against the cap.
void window_path_pay(window_path *path, uint64_t bytes, uint64_t now);
uint64_t window_path_debt_ns(const window_path *path, uint64_t now);

// window_probe.c
void window_prober_add_witness(window_prober *prober, const mocra_address *address, uint64_t now);
// Of `attempts` to connect, `unanswered` have failed or had no response within a second.
void window_prober_count(window_prober *prober, uint32_t unanswered, uint32_t attempts, uint64_t now);
// Reads the open probes, and opens new ones if many attempts go unanswered.
void window_prober_step(window_prober *prober, const mocra_loop *loop);
void window_prober_close(window_prober *prober);
void window_nearest_offer(window_nearest *nearest, const mocra_address *address, uint64_t round_trip_ns,
                          uint64_t now);
void window_nearest_retest(window_nearest *nearest, const mocra_loop *loop);
// Adds the result of a retest that has ended to `sample`.
void window_nearest_read(window_nearest *nearest, mocra_window_sample *sample);
void window_nearest_close(window_nearest *nearest);

// window_sample.c
void window_connected(mocra_loop *loop, const connection *item);
void window_secured(mocra_loop *loop, const connection *item);
void window_received(mocra_loop *loop, uint64_t bytes);
void window_count_result(mocra_loop *loop, const fetch *item, int error);
// Takes a sample if one is due.
void window_sample(mocra_loop *loop);

// window_queue.c
// Returns whether the fetch may start now. Otherwise it is queued, and `fetch_launch` is called later.
bool window_enter(mocra_loop *loop, fetch *item);
// The fetch is over, or was cancelled in the queue.
void window_leave(mocra_loop *loop, fetch *item, int error);
// Releases the memory reserved for the fetch's body, once its response is discarded.
void window_free_memory(fetch *item);
// More of the body has arrived. Stops the transfer if bandwidth or memory is used up.
void window_body_grew(mocra_loop *loop, fetch *item);
// The reader of a streamed body writes it to disk from now on, so only its buffers stay reserved.
void window_spool(mocra_loop *loop, fetch *item);
// Ends the wait of a throttled transfer.
void window_unthrottle(mocra_loop *loop, fetch *item);
// Extends a deadline that expired because of our own load or throttling. Returns whether it did.
bool window_extends(mocra_loop *loop, fetch *item);
// Starts queued fetches and resumes throttled ones, as far as the limits allow.
void window_continue(mocra_loop *loop);
// When to sample or continue next; MOCRA_NEVER if no timer is needed.
uint64_t window_next(const mocra_loop *loop);

#endif
