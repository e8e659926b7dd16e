// CMocraIO's main interface. A fetch loop holds one thread's connections, buffers and fetches, over io_uring
// or epoll. The pure parts have their own headers (mocra_http1.h, mocra_*_machine.h, …).
//
// One thread creates, uses and destroys a loop. Other threads may only call mocra_loop_wake, and read a
// mocra_response's data until it is released. Completions are polled, not called back.
#ifndef MOCRA_IO_H
#define MOCRA_IO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "mocra_address.h"
#include "mocra_bytes.h"
#include "mocra_error.h"
#include "mocra_http1.h"
#include "mocra_proxy_machine.h"
#include "mocra_window_machine.h"

#define MOCRA_REASON_BYTES 256
// Ten years: in effect no timeout, yet small enough that adding times cannot overflow.
#define MOCRA_TIMEOUT_NS_MAX 315360000000000000ull

typedef struct mocra_loop mocra_loop;

typedef struct mocra_loop_options {
    uint32_t receive_buffers;             // of 64 KiB each, 1…32768
    uint32_t connections_max;             // open at once
    uint32_t connections_per_origin_max;  // an origin is scheme, host and port
    uint32_t streams_per_connection_max;  // over HTTP/2; the server may allow fewer
    uint32_t fetches_max;                 // begun and not released, at most 2^24
    uint32_t header_bytes_max;
    uint32_t ratio_max;       // decoded ÷ received bytes
    uint64_t body_bytes_max;  // decoded; a longer body is truncated and flagged
    uint64_t pool_idle_ns;
    bool verify_tls;
    bool public_addresses_only;
    // Paths of PEM files, read again when they change; NULL for none.
    const char *ca_file;      // NULL: the system's store
    const char *crl_file;     // CRLs; issuers without one are not checked
    const char *client_cert;  // presented to any server that asks; needs client_key
    const char *client_key;
    uint16_t tls_version_min;  // 0x0303 (TLS 1.2) or 0x0304
    // Name resolution; the texts are copied.
    const char *dns_servers;      // "address[:port]", separated by commas; NULL: those of /etc/resolv.conf
    const char *dns_given;        // overrides, one "host:port:address[,address]" per line; or NULL
    const char *hosts_file;       // NULL: /etc/hosts
    uint32_t dns_cache_max;       // names; 0: no cache
    uint32_t dns_timeout_ms;      // for each attempt at a server; 0: 2,000
    uint32_t dns_tries;           // attempts at each server; 0: 2
    mocra_families dns_families;  // the families to look up
    uint64_t pool_max_age_ns;     // an older connection is closed instead of pooled; 0: no limit
    const char *bind_address;     // local address that connections come from; NULL: the system chooses
    bool tls_legacy_servers;      // accept servers without secure renegotiation (RFC 5746)
    // The window (mocra_window_machine.h). Loops with the same bind address and cap share one.
    uint64_t window_body_bytes_max;  // memory for the bodies of all loops of the process; 0: no window
    uint64_t window_bytes_per_s;     // the bandwidth cap; 0: none
    bool tls_system_roots;           // trust the system's store beside ca_file
    bool tls_client_is_pem;          // client_cert and client_key are PEM texts instead of paths
    bool spreads;  // treat a host's addresses as replicas, and pick one at random for each connection
    uint32_t dns_negative_ms_max;  // how long a missing name may be cached; 0: as its zone says
    uint32_t tcp_keepalive_s;      // the silence before each probe; 0: no probes
} mocra_loop_options;

// The proxy of one fetch.
typedef struct mocra_proxy_options {
    uint8_t type;  // mocra_proxy_type
    // Whether the proxy may resolve the origin's name. If not, the loop resolves and checks it, and gives the
    // proxy the address. FORWARD requires this, unless any address is allowed.
    bool resolves;
    bool credentials;
    uint16_t port;
    const uint8_t *text;  // host, user name and password, concatenated; each at most 255 bytes; copied
    uint32_t host_length;
    uint32_t username_length;
    uint32_t password_length;
} mocra_proxy_options;

// Health checks of the local network. The DNS checks fail with ARGUMENT for a host that needs no DNS.
typedef enum mocra_check {
    MOCRA_CHECK_NONE = 0,
    MOCRA_CHECK_SIBLING,     // with `lookup_only`: look up a random name in the host's parent domain
    MOCRA_CHECK_TOP_LEVEL,   // the same in its top-level domain
    MOCRA_CHECK_CONNECTION,  // open a new connection, although the pool may have one
} mocra_check;

// Which content codings are removed from a body.
typedef enum mocra_decoding {
    MOCRA_DECODING_ALWAYS = 0,  // an unknown coding fails the fetch
    MOCRA_DECODING_POSSIBLE,    // all but an unknown coding, and that of a range (status 206)
    MOCRA_DECODING_NEVER,
} mocra_decoding;

// The longest path of a Unix socket, without its NUL.
#define MOCRA_UNIX_PATH_BYTES_MAX 107

// The options of one fetch. Durations are in ns.
typedef struct mocra_fetch_options {
    const uint8_t *host;  // name, or address (IPv6 in brackets); copied
    uint32_t host_length;
    uint16_t port;
    bool secure;      // https
    bool head;        // the request's method is HEAD
    bool repeatable;  // idempotent: may be resent on another connection if a pooled one is dead
    uint64_t tag;     // comes back in the completion
    uint64_t total_ns;
    uint64_t connect_ns;  // for DNS, then again for connecting: all addresses, proxy and TLS
    uint64_t first_byte_ns;
    uint64_t idle_ns;
    bool notify_requested;  // report MOCRA_REQUESTED when the request is sent
    bool http2;             // offer HTTP/2 when a connection is made (https)
    bool resends;           // may be resent if an HTTP/2 server refused it unprocessed
    bool stream_body;       // the body is handed out in pieces while it arrives (MOCRA_HEAD, MOCRA_PIECES)
    bool stream_content;    // the request's content follows by mocra_fetch_push
    bool content_chunked;   // that content uses chunked framing over HTTP/1.1
    bool lookup_only;       // find the host's address, and send nothing
    // Requests a protocol upgrade (RFC 9110 §7.8), over HTTP/1.1 only. After status 101, the body is all data
    // until the connection closes, and pushed content is sent unframed.
    bool upgrades;
    // The request bytes to send before waiting up to a second for 100 Continue (RFC 9110 §10.1.1). 0 sends
    // everything. HTTP/2 does not wait.
    uint32_t expect_bytes;
    uint64_t body_bytes_max;           // decoded; 0: the loop's
    uint64_t min_bytes_per_s;          // averaged over the body; 0: no minimum
    const mocra_proxy_options *proxy;  // NULL: none
    uint64_t media_bytes_max;          // a larger media body is not downloaded; 0: no such limit
    uint64_t html_bytes_max;           // replaces a lower body_bytes_max for HTML
    uint64_t json_bytes_max;           // the same for JSON
    bool idempotent;                   // may be retried over HTTP/1.1 after an HTTP/2 protocol error
    bool uses_search;                  // the search domains apply to the host, as they always do to a proxy
    bool keeps_encoded;                // fill the response's encoded_body
    // Called when the request has a connection and is about to be written. False ends the fetch as CANCELLED.
    // It must not call the loop. NULL: no check.
    bool (*may_send)(void *context);
    void *may_send_context;
    mocra_check check;
    mocra_decoding decoding;
    bool keeps_trailers;  // fill the response's trailers
    bool total_to_head;   // total_ns ends with the head: only idle_ns limits the body
    bool tells_refusal;   // with stream_content: fail with UNPROCESSED if the server has not processed it
    // Connect to this Unix socket instead of the host; copied. The address policy does not apply, and `proxy`
    // must be NULL. NULL: none.
    const char *unix_path;
    bool fresh;            // prefer a new connection to a pooled one
    bool finishes_upload;  // after an early 2xx response, complete only when the request is sent too
    bool unpools_events;   // with stream_body: an HTTP/1.1 event stream gives up its place in a crowded pool
    bool keeps_partial;    // with stream_body: the head and the body so far stay readable after a failure
} mocra_fetch_options;

typedef struct mocra_slice {
    const uint8_t *data;
    uint64_t length;
} mocra_slice;

// A server's certificate. It is reference-counted, and any thread may use it.
typedef struct mocra_certificate mocra_certificate;
void mocra_certificate_retain(mocra_certificate *certificate);
void mocra_certificate_release(mocra_certificate *certificate);  // also takes NULL
// Appends lines of a label, a space and a value: subject, issuer, not_before, not_after, and a name for each
// DNS name and IP address. Returns MOCRA_OK or MOCRA_ERR_MEMORY.
int mocra_certificate_describe(const mocra_certificate *certificate, mocra_bytes *out);

// A finished fetch. Times are points on CLOCK_MONOTONIC in ns, 0 when the phase did not happen.
typedef struct mocra_response {
    const uint8_t *head_data;  // the base of `head`'s spans; NULL if the fetch failed
    const mocra_http1_head *head;
    const mocra_slice *segments;  // the body, decoded, in order
    uint32_t segment_count;
    uint32_t flags;  // MOCRA_RESPONSE_…
    uint64_t body_bytes;
    // With keeps_encoded, the body before its content coding was removed. Empty if it has none, or if it is
    // larger than body_bytes_max.
    mocra_slice encoded_body;
    // With keeps_trailers, the lines of the trailer section. Valid once the fetch has completed.
    mocra_slice trailers;
    uint64_t wire_bytes;  // head and body as they came over HTTP, chunk framing included
    uint64_t started_ns;
    uint64_t resolved_ns;
    uint64_t connected_ns;
    uint64_t proxied_ns;  // the proxy tunnel was established
    uint64_t secured_ns;
    uint64_t requested_ns;
    uint64_t first_byte_ns;
    uint64_t finished_ns;
    uint16_t tls_version;            // 0x0303, 0x0304; 0 without TLS
    const char *tls_cipher;          // its name in IANA's registry, or NULL; lives as long as the process
    mocra_certificate *certificate;  // the server's, also after a resumption; NULL without TLS
    // The peer's address, or for a look-up the first one to try. Its length is 0 if there is none, or with a
    // proxy.
    mocra_address address;
    // For a timeout: this process's own load has caused it, or the proxy has accepted no connection.
    bool is_overloaded;
    bool is_proxy_unreachable;
    char reason[MOCRA_REASON_BYTES];  // details of an error, or empty
} mocra_response;

#define MOCRA_RESPONSE_TRUNCATED \
    1u  // the body was cut at body_bytes_max, or TLS or its content coding did not confirm its end
#define MOCRA_RESPONSE_REUSED 2u        // came over a pooled connection
#define MOCRA_RESPONSE_HTTP2 4u         // came over HTTP/2; the head is written as HTTP/1.1 would have it
#define MOCRA_RESPONSE_SKIPPED 8u       // truncated because of media_bytes_max
#define MOCRA_RESPONSE_DECODED 16u      // a content coding was removed from the body
#define MOCRA_RESPONSE_EARLY 32u        // it was complete before the whole request was sent
#define MOCRA_RESPONSE_TLS_RESUMED 64u  // its connection resumed the TLS session of an earlier one

// Notifications for stream_body, which precede the fetch's completion: mocra_fetch_response has the head, or
// mocra_fetch_take_piece has data.
#define MOCRA_HEAD 2
#define MOCRA_PIECES 3
// A notification for stream_content: after MOCRA_MORE, there is space to push again.
#define MOCRA_ROOM 4

// A chunk of a streamed body, held until mocra_piece_release. It may outlive the fetch's slot, but not the
// loop.
typedef struct mocra_piece {
    const uint8_t *data;
    uint64_t length;
    uint64_t token;   // of the fetch
    uint32_t buffer;  // internal to the loop
} mocra_piece;

// A notification that the request was handed to the kernel in this turn. It precedes the completion and
// repeats if the request is resent. A fetch that fails before sending gets none.
#define MOCRA_REQUESTED 1

typedef struct mocra_completion {
    uint64_t token;
    uint64_t tag;
    int32_t error;  // MOCRA_OK, an error code, or a notification: MOCRA_REQUESTED, _HEAD, …
    uint16_t status;
} mocra_completion;

// Bucket n counts values in (4^(n-1), 4^n]. The first starts at 0, and the last has no upper bound.
#define MOCRA_HISTOGRAM_BUCKETS 12
typedef struct mocra_histogram {
    uint64_t counts[MOCRA_HISTOGRAM_BUCKETS];
    uint64_t sum;
} mocra_histogram;

typedef struct mocra_loop_statistics {
    uint32_t fetches;      // slots in use: begun and not released
    uint32_t connections;  // open, opening or closing
    uint32_t connections_idle;
    uint32_t connections_opening;  // until the end of the handshake
    uint32_t buffers_total;
    uint32_t buffers_leased;    // receive and plaintext buffers held by responses
    uint64_t stream_bytes;      // streamed body bytes received and not yet released
    uint64_t body_copies;       // body copies other than by the kernel, TLS and decoder
    uint64_t dns_cache_hits;    // names whose addresses were known
    uint64_t dns_cache_misses;  // names that a server had to be asked for
    uint64_t buffer_shortages;  // receives that found no buffer
    bool io_uring;              // else epoll
    uint64_t tls_handshakes_full;
    uint64_t tls_handshakes_resumed;
    bool buffer_ring;
    bool multishot_receive;
    bool defer_taskrun;
    mocra_histogram turn_us;      // from one wait's end to the next one's start, the caller's work included
    mocra_histogram turn_events;  // completions that a turn handled
} mocra_loop_statistics;

// All zero for a loop without a window.
typedef struct mocra_window_state {
    uint32_t share;  // each busy loop's share of the window
    mocra_window_limit limit;
    uint64_t troubled_ns;  // when our own load could last have made a fetch fail
} mocra_window_state;

// Opens a loop for the calling thread. Fails with RING_UNAVAILABLE, DESCRIPTORS, MEMORY, TLS_CA_FILE,
// TLS_FILE, TLS_CLIENT_CERT or DNS_SETTINGS, and writes a message to `reason` (MOCRA_REASON_BYTES).
int mocra_loop_create(const mocra_loop_options *options, mocra_loop **out, char *reason);
// Every fetch must have been released. Closes every descriptor. If a server is still reading an upload that
// it answered early, this waits for up to a minute.
void mocra_loop_destroy(mocra_loop *loop);

// One turn: submits, waits up to `timeout_ns` (UINT64_MAX: no limit) for something to happen, handles it, and
// hands out up to `max` finished fetches. Returns how many. Returns early when woken.
unsigned mocra_loop_turn(mocra_loop *loop, uint64_t timeout_ns, mocra_completion *completions, unsigned max);
// Makes a turn return. Any thread.
void mocra_loop_wake(mocra_loop *loop);
// The time at the last turn, ns on CLOCK_MONOTONIC.
uint64_t mocra_loop_now(const mocra_loop *loop);
// The DNS queries that the process may have in flight at this loop's servers.
uint32_t mocra_loop_resolver_window(const mocra_loop *loop);
// The time that the loop has spent outside its waits, in µs.
uint64_t mocra_loop_busy_us(const mocra_loop *loop);
void mocra_loop_window_state(const mocra_loop *loop, mocra_window_state *out);
// The fetches that wait for a place in the window.
uint32_t mocra_loop_window_queued(const mocra_loop *loop);
// Reports that a request that got no response at `failed_ns` has succeeded on a retry.
void mocra_loop_window_recovered(mocra_loop *loop, uint64_t failed_ns);
void mocra_loop_read_statistics(const mocra_loop *loop, mocra_loop_statistics *out);
// Why the loop does not use io_uring; empty if it does. Valid as long as the loop.
const char *mocra_loop_driver_reason(const mocra_loop *loop);

// Takes a fetch slot with room for a request of `request_capacity` bytes, which the caller writes at *request
// (owned by the loop). BUSY when fetches_max are taken, MEMORY.
int mocra_fetch_begin(mocra_loop *loop, uint32_t request_capacity, uint64_t *token, uint8_t **request);
// Starts the fetch whose request was written. It ends with exactly one completion, even on failure.
void mocra_fetch_start(mocra_loop *loop, uint64_t token, uint32_t request_length,
                       const mocra_fetch_options *options);
// Copies the next body chunk of a fetch with stream_content; `last` ends the body. Returns MOCRA_OK;
// MOCRA_MORE if the chunk was taken but the next must wait for MOCRA_ROOM; or MEMORY, which fails the fetch.
// A finished fetch ignores the chunk and returns MOCRA_OK.
int mocra_fetch_push(mocra_loop *loop, uint64_t token, const uint8_t *data, size_t length, bool last);
// Ends a started fetch at once; its completion carries CANCELLED unless it was already finished.
void mocra_fetch_cancel(mocra_loop *loop, uint64_t token);
// Removes the total timeout of a streamed fetch whose head has arrived. Its other timeouts stay.
void mocra_fetch_lift_total_timeout(mocra_loop *loop, uint64_t token);
// Cancels every fetch that was started and has not finished.
void mocra_loop_cancel_all(mocra_loop *loop);
// Takes the next chunk of a streamed body, or returns false. The chunk counts against the receive window
// until it is released. Call this only before releasing the fetch.
bool mocra_fetch_take_piece(mocra_loop *loop, uint64_t token, mocra_piece *out);
void mocra_piece_release(mocra_loop *loop, const mocra_piece *piece);
// The response of a completed fetch, or of a streamed one after MOCRA_HEAD; valid until it is released.
const mocra_response *mocra_fetch_response(mocra_loop *loop, uint64_t token);
// Releases the slot and its buffers. Call it once per fetch, after polling its completion or before starting
// it. A stale token aborts the process.
void mocra_fetch_release(mocra_loop *loop, uint64_t token);

// The version of the c-ares that is loaded.
const char *mocra_dns_library_version(void);
// The same for nghttp2.
const char *mocra_http2_library_version(void);

// The path of the distribution's bundle of certificate authorities, or NULL if none is readable.
const char *mocra_tls_system_bundle(void);

// A thread-local pointer, initially NULL, by which code detects that it runs on a loop's thread.
void mocra_thread_set_current(const void *current);
const void *mocra_thread_current(void);
// Names the calling thread for tools such as top and gdb; Linux keeps 15 bytes.
void mocra_thread_set_name(const char *name);
// A spin-wait hint to the processor.
void mocra_thread_pause(void);

#endif
