// The I/O driver: it submits socket operations, returns completions in batches, and owns the receive buffers.
// It is implemented with io_uring (ring.c), or with epoll where that is unavailable (epoll.c).
#ifndef MOCRA_DRIVER_H
#define MOCRA_DRIVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "mocra_error.h"

#define MOCRA_RECEIVE_BUFFER_BYTES 65536u

typedef struct mocra_driver mocra_driver;

typedef enum mocra_operation {
    MOCRA_OPERATION_WAKE = 1,
    MOCRA_OPERATION_CONNECT = 2,
    MOCRA_OPERATION_RECEIVE = 3,
    MOCRA_OPERATION_SEND = 4,
    MOCRA_OPERATION_POLL = 5,
    MOCRA_OPERATION_CANCEL = 6,
} mocra_operation;

// An operation's owner: the caller's slot and its generation, of which 24 bits are preserved.
typedef struct mocra_driver_owner {
    uint32_t slot;
    uint32_t generation;
} mocra_driver_owner;

typedef struct mocra_driver_event {
    mocra_driver_owner owner;
    int32_t result;     // ≥ 0, or a negative errno; for RECEIVE 0 is the end of the stream
    uint8_t operation;  // mocra_operation
    bool more;          // the operation stays armed
    bool has_buffer;  // RECEIVE: `buffer` holds `result` bytes; give it back with mocra_driver_return_buffer
    uint16_t buffer;
} mocra_driver_event;

// How the caller will use received bytes, which determines the choice of buffers.
typedef enum mocra_receive_kind {
    // The bytes are kept in place. The kernel picks one buffer after another.
    MOCRA_RECEIVE_STEADY,
    // The caller may pause, so only a few buffers are filled before it re-arms.
    MOCRA_RECEIVE_SPARING,
    // The bytes are read once and the buffer is returned, as with TLS. It uses one cache-warm buffer per
    // arming.
    MOCRA_RECEIVE_TRANSIENT,
} mocra_receive_kind;

typedef enum mocra_driver_kind {
    MOCRA_DRIVER_RING = 1,
    MOCRA_DRIVER_EPOLL = 2,
} mocra_driver_kind;

typedef struct mocra_driver_features {
    bool buffer_ring;        // provided buffers (5.19)
    bool multishot_receive;  // 6.0
    bool defer_taskrun;      // 6.1
} mocra_driver_features;

// Opens a driver that only the calling thread may use, except for mocra_driver_wake. `buffers` is the number
// of receive buffers, 1…32768. It uses io_uring if the kernel permits, or else epoll.
// To test the fallbacks, MOCRA_RING_DISABLE takes a comma-separated list of features to turn off:
//   buffer_ring    no provided buffers or multishot: poll, then recv into a buffer of our choice
//   multishot      the same
//   defer_taskrun  the kernel may run completions at any time, not only inside the wait
//   all            epoll instead of io_uring
// Fails with RING_UNAVAILABLE, MEMORY or DESCRIPTORS, and writes a message to `reason`.
int mocra_driver_create(uint32_t buffers, mocra_driver **out, char *reason, size_t reason_size);
// Like mocra_driver_create, with the list of disabled features as an argument, or NULL.
int mocra_driver_create_without(const char *disabled, uint32_t buffers, mocra_driver **out, char *reason,
                                size_t reason_size);
void mocra_driver_destroy(mocra_driver *driver);
mocra_driver_features mocra_driver_used_features(const mocra_driver *driver);
mocra_driver_kind mocra_driver_used_kind(const mocra_driver *driver);
// Why io_uring is not used; empty if it is. Valid as long as the driver.
const char *mocra_driver_reason(const mocra_driver *driver);

// Each of these starts one operation, which reaches the kernel by the next mocra_driver_wait. Sockets must be
// non-blocking, with one descriptor and one owner. The caller closes them after all their operations have
// completed. Addresses and data must stay valid until completion. Slots must be below 2^20.
void mocra_driver_connect(mocra_driver *driver, mocra_driver_owner owner, int fd,
                          const struct sockaddr *address, socklen_t length);
// Receives until EOF or cancellation. Re-arm after each completion without `more`. -ENOBUFS means that no
// buffer was free, and -EAGAIN just asks for re-arming.
void mocra_driver_receive(mocra_driver *driver, mocra_driver_owner owner, int fd, mocra_receive_kind kind);
void mocra_driver_send(mocra_driver *driver, mocra_driver_owner owner, int fd, const uint8_t *data,
                       size_t length);
// Completes once, when any of `events` (poll(2)) occurs. The result holds the ready events.
void mocra_driver_poll(mocra_driver *driver, mocra_driver_owner owner, int fd, short events);
// Cancels an operation, which then completes with -ECANCELED, or with its result if it finished first. The
// cancellation may produce its own MOCRA_OPERATION_CANCEL completion.
void mocra_driver_cancel(mocra_driver *driver, mocra_driver_owner owner, mocra_operation operation);

// Submits queued operations, and waits for `least` completions, a signal or `timeout_ns` (0: no wait,
// UINT64_MAX: no limit). epoll approximates `least` by sleeping briefly and then waiting for one event.
void mocra_driver_wait(mocra_driver *driver, unsigned least, uint64_t timeout_ns);
// Copies out up to `max` completions, and frees their queue entries.
unsigned mocra_driver_reap(mocra_driver *driver, mocra_driver_event *events, unsigned max);
// Makes mocra_driver_wait return. Any thread.
void mocra_driver_wake(mocra_driver *driver);

const uint8_t *mocra_driver_buffer(const mocra_driver *driver, uint16_t buffer);
void mocra_driver_return_buffer(mocra_driver *driver, uint16_t buffer);
// The number of free receive buffers.
uint32_t mocra_driver_buffers_free(const mocra_driver *driver);

#endif
