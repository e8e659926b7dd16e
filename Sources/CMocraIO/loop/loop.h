// The loop's internal types and functions:
//   loop.c        the turn: events in, completions out
//   fetch.c       fetch slots: begin, resolve, acquire, finish, release
//   deadline.c    timeouts, and whose fault they are
//   pool.h        how connections are opened, shared, tested and kept
//   proxy.c       what a fetch through a proxy needs beyond that
//   handshakes.c  how many TLS handshakes are under way at once
//   connection.c  connection slots: runs the actions of the connection machine
//   receive.c     received bytes: TLS, head, body, decoding, deadlines of a response
//   window.h      how many fetches may be in flight
//   buffers.c     who holds which buffer
#ifndef MOCRA_LOOP_H
#define MOCRA_LOOP_H

#include <sys/un.h>

#include "../dns/dns.h"
#include "../support/mocra_assert.h"
#include "../support/slabs.h"
#include "../tls/tls.h"
#include "mocra_connection_machine.h"
#include "mocra_decode.h"
#include "mocra_driver.h"
#include "mocra_io.h"
#include "mocra_pool_machine.h"
#include "mocra_proxy_machine.h"
#include "mocra_race_machine.h"
#include "mocra_timers.h"
#include "mocra_window_machine.h"

#define SEGMENTS_MAX 16
#define FETCHES_PER_CHUNK 64
// Kept small, because a reap may read sockets and that data should be processed while it is in cache.
#define EVENTS_PER_REAP 8
#define EVENTS_PER_TURN_MAX 1024
#define HOST_BYTES_MAX 255
#define INTERIM_RESPONSES_MAX 16
// The minimum rate is not enforced for this long after a response's first byte.
#define SLOW_GRACE_NS 1000000000u
// The unreleased bytes of a streamed body at which backpressure starts.
#define STREAM_WINDOW_BYTES (256u << 10)
// The most ciphertext that reading one response may make us send. Key updates and alerts are about 30 bytes
// each.
#define TLS_CHATTER_BYTES_MAX 16384u
#define PLAINTEXT_BYTES MOCRA_RECEIVE_BUFFER_BYTES
// A buffer number for bytes that are valid only during the call.
#define TRANSIENT MOCRA_NONE
#define MANY_LOOKUPS "too many DNS lookups"

typedef enum fetch_state {
    FETCH_FREE = 0,
    FETCH_BEGUN,       // the caller writes the request
    FETCH_RESOLVING,   // waits for addresses
    FETCH_WAITING,     // waits for a pool slot
    FETCH_ACTIVE,      // on a connection, or a stream of one
    FETCH_FINISHED,    // completed, held by the caller
    FETCH_CONNECTING,  // has a place in the pool, and attempts under way
    FETCH_QUEUED,      // waits for a place in the window
    FETCH_FOLLOWING,   // waits for the HTTP/2 connection that another fetch is opening
} fetch_state;

// How long the content waits for 100 Continue.
#define CONTINUE_NS 1000000000u
// The buffered request content at which the pusher must wait.
#define CONTENT_BYTES_MAX (128u << 10)
#define CONTENT_PUSHED_MAX (1u << 30)

// Pending notifications of a streamed fetch.
#define NOTICE_HEAD 1u
#define NOTICE_PIECES 2u
#define NOTICE_ROOM 4u

typedef enum fetch_phase {
    PHASE_CONNECT = 0,  // looking up, or connecting until the request can be sent
    PHASE_CONTINUE,     // the head is sent; waiting for 100 Continue
    PHASE_FIRST_BYTE,
    PHASE_IDLE,
} fetch_phase;

// The proxy of a fetch; it owns the texts that `target` points to.
typedef struct fetch_proxy {
    mocra_proxy_target target;
    bool resolves;   // the proxy may resolve the origin's name
    bool asks_host;  // the next look-up is for the proxy's name, not the origin's
    uint8_t host_length;
    uint16_t port;
    uint8_t host[MOCRA_PROXY_FIELD_BYTES_MAX + 1];
    uint8_t username[MOCRA_PROXY_FIELD_BYTES_MAX];
    uint8_t password[MOCRA_PROXY_FIELD_BYTES_MAX];
} fetch_proxy;

// An origin's pool key: kind, port and host, followed by the proxy's, with its credentials.
#define POOL_KEY_BYTES_MAX (4u + HOST_BYTES_MAX + 8u + 3u * MOCRA_PROXY_FIELD_BYTES_MAX)

// The HTTP/2 receive window of a stream, and what has been measured since it was last reviewed.
typedef struct stream_window {
    uint32_t growth;  // bytes beyond the initial size
    uint32_t consumed;
    uint64_t reviewed_ns;
    uint64_t paused_ns;  // the fetch's, at that time
} stream_window;

// A leader opens a connection, and is in a ring with the followers that wait for it.
typedef struct fetch_sharing {
    struct fetch *next;  // NULL outside a ring
    struct fetch *previous;
    struct http2_origin *led;  // NULL unless it leads
    bool joins;                // its leader has connected, so it needs no connection of its own
} fetch_sharing;

typedef struct fetch {
    uint32_t index;
    uint32_t generation;
    uint8_t state;
    uint8_t phase;
    bool secure;
    bool head;
    bool repeatable;
    bool retried;  // retried after a stale connection; the next one must be new and is the last
    bool notify_requested;
    bool is_noted;    // listed for a MOCRA_REQUESTED notification
    bool copying;     // the body is copied out of the receive buffers
    bool http2;       // may go over HTTP/2
    bool downgraded;  // uses HTTP/1.1 because its origin failed over HTTP/2
    bool idempotent;
    bool uses_search;          // the search domains apply to its host
    bool search_failed;        // a DNS server failed for one of the candidate names
    uint8_t search_next;       // the candidate name to try next
    uint8_t search_silences;   // how many candidates have timed out
    bool is_in_search_domain;  // the current candidate is not the name as written
    bool resends;
    bool refused;      // the server refused the stream unprocessed, so any method may be resent
    bool wants_fresh;  // needs a new connection, unless it has to wait
    uint8_t refusals;
    uint8_t failovers;
    uint8_t interim_responses;
    uint16_t port;
    uint16_t host_length;
    int32_t error;
    uint32_t connection;                   // MOCRA_NONE unless active
    uint32_t origin;                       // in the pool, while connecting
    uint32_t attempts[MOCRA_RACE_PLACES];  // connections, while connecting; else MOCRA_NONE
    int32_t race_error;                    // why the attempts so far failed
    mocra_race race;
    fetch_sharing sharing;
    stream_window receive_window;
    const mocra_dns_search *search;  // for the name being resolved; NULL: none
    fetch_proxy *proxy;              // NULL: none
    uint32_t next;                   // free list, or completion queue
    uint32_t next_noted;
    bool (*may_send)(void *context);
    void *may_send_context;
    int32_t stream;        // its number on an HTTP/2 connection
    uint32_t stream_next;  // the connection's streams
    uint32_t stream_previous;
    uint32_t content_sent;  // request bytes passed to TLS or to the stream
    uint32_t out_limit;     // request bytes that may be sent so far
    uint32_t expect_bytes;
    bool streams_content;  // the body is pushed, so the request cannot be resent
    bool content_open;     // more content will be pushed
    bool content_chunked;
    bool lookup_only;
    uint8_t check;  // a mocra_check
    bool was_held;  // the DNS window has delayed its look-up beyond the connect timeout
    bool upgrades;
    bool wants_room;       // the pusher waits for MOCRA_ROOM
    int32_t stream_error;  // why we reset the stream
    bool streams_body;
    bool is_paused;   // its reader holds a full window
    uint8_t notices;  // NOTICE_…
    uint32_t next_notice;
    uint32_t segments_taken;
    uint32_t window_debt;  // HTTP/2 stream bytes not yet returned to the window
    uint64_t held_bytes;   // streamed bytes received and not yet released
    uint64_t body_bytes_max;
    uint64_t media_bytes_max;
    uint64_t html_bytes_max;
    uint64_t json_bytes_max;
    uint64_t body_limit;  // for this response: body_bytes_max, less for media, or more for HTML and JSON
    uint64_t min_bytes_per_s;
    uint64_t paused_at;
    uint64_t paused_ns;      // total time paused, which does not count toward the minimum rate
    uint64_t slow_deadline;  // when the body falls below the minimum rate; MOCRA_NEVER without a minimum
    // The window.
    bool has_place;
    bool is_spooled;  // its reader writes the streamed body to disk
    uint8_t idle_extensions;
    uint32_t window_next;  // among the queued or the throttled fetches
    uint32_t window_previous;
    uint32_t throttled_connection;
    uint32_t throttled_generation;
    uint64_t throttled_ns;    // since when; 0 unless it is throttled
    uint64_t reserved_bytes;  // for its body
    uint64_t wanted_bytes;    // what it waits to reserve; else 0
    uint64_t progress_bytes;  // received when its total timeout was last extended
    uint64_t tag;
    uint64_t total_ns;
    uint64_t liveness_deadline;  // when to test its connection; else MOCRA_NEVER
    uint64_t total_deadline;
    uint64_t phase_deadline;
    uint64_t connect_ns;
    uint64_t first_byte_ns;
    uint64_t idle_ns;
    mocra_bytes request;
    mocra_bytes content;    // pushed and not yet being sent
    mocra_bytes head_copy;  // the head, if it was not kept in one receive buffer
    mocra_bytes body;       // the body when it is decoded or was copied
    mocra_bytes encoded;    // the decoder's input, while keeps_encoded is set
    mocra_bytes trailers;   // while keeps_trailers is set
    bool keeps_encoded;
    bool keeps_trailers;
    bool total_to_head;
    bool tells_refusal;
    bool unpools_events;
    bool keeps_partial;
    bool finishes_upload;
    bool awaits_upload;   // its HTTP/2 response is complete, and its request is not
    bool upload_framed;   // and now the last frame of that request is on its way to the socket
    uint8_t decoding;     // a mocra_decoding
    uint8_t unix_length;  // 0 unless it goes to a Unix socket
    mocra_decoder *decoder;
    mocra_http1_body framing;
    uint32_t head_buffer;  // MOCRA_NONE when head_copy holds it
    uint32_t segment_count;
    mocra_slice segments[SEGMENTS_MAX];
    uint32_t segment_buffers[SEGMENTS_MAX];
    mocra_response response;
    mocra_addresses addresses;
    char host[HOST_BYTES_MAX + 1];
    char unix_path[MOCRA_UNIX_PATH_BYTES_MAX];
    mocra_http1_head parsed;
} fetch;

typedef struct http2_session http2_session;
typedef struct http2_failure http2_failure;
typedef struct connection connection;

// A FIFO list of connections.
typedef struct handshake_list {
    connection *first;
    connection *last;
    uint32_t count;
} handshake_list;

struct connection {
    uint32_t index;
    uint32_t generation;
    int fd;
    uint32_t fetch;  // MOCRA_NONE while idle or closing
    uint32_t origin;
    uint32_t next_free;
    uint8_t operations;  // in flight
    uint8_t entered;     // calls on the stack that use the slot
    bool connecting;
    bool receiving;
    bool sending;
    bool starved;        // a receive found no buffer
    bool is_paused;      // nothing is received until the reader of a streamed body caught up
    bool pooled;         // bound in the pool
    bool asked;          // part of the request is sent, so a response may arrive
    bool was_reset;      // a send got the reset, which the kernel reports only once
    bool note_due;       // report MOCRA_REQUESTED with the next send
    bool is_dirty;       // listed as having HTTP/2 frames to send
    bool lacks_port;     // it could not connect for lack of a local port
    bool awaits_upload;  // its HTTP/1.1 response is complete, and its request is not
    uint8_t lingers;     // periods for which it may stay open while the server reads the end of an upload
    uint32_t next_dirty;
    http2_session *http2;   // NULL unless multiplexed
    uint32_t tls_chatter;   // ciphertext that reads have generated, such as key updates
    uint8_t place;          // in the race of its fetch, while connecting
    uint32_t uses_left;     // responses left under the server's Keep-Alive limit
    uint32_t throttled;     // its fetches that the window has stopped; it receives nothing meanwhile
    uint32_t out_of_order;  // packets, when last inspected
    uint64_t received_ns;
    uint64_t opened_ns;
    uint64_t keep_ns;                // the idle limit from the server's Keep-Alive
    uint64_t keep_until;             // while idle
    mocra_negotiation *negotiation;  // while negotiating a proxy tunnel
    uint32_t next_starved;
    uint32_t sent;  // bytes of `outgoing` already sent
    mocra_connection_machine machine;
    mocra_tls *tls;
    mocra_bytes outgoing;      // the bytes being sent; the kernel may be reading them
    mocra_bytes head_partial;  // a head that is not whole yet
    size_t head_scanned;
    mocra_address address;
    struct sockaddr_un unix_address;  // used instead, if the family of `address` is AF_UNIX
    handshake_list *handshakes;       // where it is listed, or NULL
    connection *next_handshake;
    connection *previous_handshake;
    uint64_t handshake_ns;       // when its handshake began
    uint64_t handshake_busy_us;  // the loop's busy time until then
};

typedef struct buffer_table {
    uint16_t *references;  // receive buffers, then plaintext buffers
    uint8_t **plaintext;   // by number - receive_count; made when first needed
    uint32_t *plaintext_free;
    uint32_t plaintext_free_count;
    uint32_t plaintext_made;
    uint32_t receive_count;
    uint32_t plaintext_max;
    uint32_t leased;
} buffer_table;

typedef struct window_path window_path;

typedef struct fetch_list {
    uint32_t count;
    uint32_t first;
    uint32_t last;
} fetch_list;

#define WINDOW_WITNESSES 3u

// A loop's part of the window.
typedef struct window_share {
    window_path *path;  // NULL: the loop has no window
    fetch_list queued;
    fetch_list throttled;
    uint32_t favourite;  // the fetch whose connection may exceed the memory budget
    bool has_favourite;
    uint32_t in_flight;
    bool is_busy;     // counted in the path's `busy_loops`
    bool is_starved;  // and in its `starved_loops`
    bool is_probing;
    uint64_t body_estimate;  // bytes to reserve for a fetch that starts
    uint64_t short_of_memory_ns;
    // Since the last sample.
    uint64_t sampled_ns;
    mocra_window_sample sample;
    uint32_t unanswered;    // connection attempts
    mocra_address nearest;  // that of `sample.handshake_ns`
    uint32_t secured;       // TLS handshakes, and the shortest wait for one
    uint64_t secured_ns;
    bool has_tls_timeout;
    uint32_t witness_count;
    mocra_address witnesses[WINDOW_WITNESSES];
} window_share;

struct mocra_loop {
    mocra_loop_options options;
    mocra_address bind_address;  // its length is 0 when there is none
    mocra_driver *driver;
    mocra_resolver *resolver;
    mocra_pool *pool;
    window_share window;
    mocra_tls_context *tls;             // made when first needed
    handshake_list handshakes_young;    // in progress and counted against the limit
    handshake_list handshakes_waiting;  // connected, and waiting to start
    buffer_table buffers;
    mocra_decoders *decoders;
    mocra_timers timers;         // by fetch
    mocra_timers keeps;          // by connection: idle limits shorter than pool_idle_ns
    uint32_t descriptors_freed;  // sockets closed while descriptors were short
    uint64_t descriptors_retry;  // when to check again for free descriptors
    uint32_t descriptors_seen;   // the last count of descriptor requests that this loop saw
    mocra_loop *next_loop;       // of the process
    fetch **fetch_chunks;
    uint32_t fetch_chunks_count;
    uint32_t fetches_made;
    uint32_t fetches_free;  // first of the free list
    uint32_t fetches_used;
    uint32_t fetches_active;  // on a connection or waiting for the network
    connection **connections;
    uint32_t connections_made;
    uint32_t connections_capacity;
    uint32_t connections_free;
    uint32_t connections_used;
    uint32_t starved_first;
    uint32_t dirty_first;
    mocra_slabs *slabs;                        // memory of HTTP/2 sessions; made when first needed
    http2_failure *http2_failures;             // NULL until an origin fails over HTTP/2
    struct http2_origin *http2_origins;        // NULL until an origin speaks HTTP/2
    struct address_failure *address_failures;  // NULL until an address fails
    uint32_t leaders;                          // fetches that others may follow
    uint64_t window_growth;                    // of the HTTP/2 streams whose readers may stall
    uint64_t seed;
    uint64_t picks;  // random choices of an address so far
    int shortage;    // what the pool last ran out of: DESCRIPTORS or PORTS
    uint32_t completed_first;
    uint32_t completed_last;
    uint32_t noted_first;      // requests that reach the kernel with the next wait
    uint32_t requested_first;  // requests that reached it
    uint32_t notices_first;    // FIFO of streamed fetches with pending notifications
    uint32_t notices_last;
    uint64_t now;
    bool eager_wait;   // the last wait returned nothing, so do not wait for a batch
    uint8_t *scratch;  // plaintext when no plaintext buffer is left
    uint64_t body_copies;
    uint64_t buffer_shortages;
    uint64_t woke_ns;  // when the last wait ended; 0 before the first
    mocra_histogram turn_us;
    mocra_histogram turn_events;
};

// loop.c
// Reads the clock into loop->now.
void loop_read_clock(mocra_loop *loop);
// Creates loop->tls if needed. On failure, `reason` (MOCRA_REASON_BYTES) has a message.
int loop_make_tls(mocra_loop *loop, char *reason);

// buffers.c
int buffers_create(buffer_table *table, uint32_t receive_count, uint32_t plaintext_max);
void buffers_destroy(buffer_table *table);
void buffer_retain(mocra_loop *loop, uint32_t buffer);
// Drops a reference, and frees the buffer after the last one.
void buffer_release(mocra_loop *loop, uint32_t buffer);
// A plaintext buffer with one reference, or TRANSIENT and the loop's scratch memory when none is left.
uint32_t buffer_take_plaintext(mocra_loop *loop, uint8_t **data);
// Whether so few receive buffers are left that what arrives is copied.
bool buffers_are_short(const mocra_loop *loop);

// fetch.c
fetch *fetch_at(mocra_loop *loop, uint32_t index);
// The fetch with this token, which must be in use.
fetch *fetch_of(mocra_loop *loop, uint64_t token);
void fetch_set_phase(mocra_loop *loop, fetch *item, fetch_phase phase);
// Sets the fetch's timer to the earliest of its deadlines.
void fetch_set_timer(mocra_loop *loop, fetch *item);
// Starts the clock of a fetch that the window has admitted, and finds it a connection.
void fetch_launch(mocra_loop *loop, fetch *item);
// The fetch is over: MOCRA_OK, or why not.
void fetch_finish(mocra_loop *loop, fetch *item, int error);
// The request is queued; it reaches the kernel with the next wait.
void fetch_note_requested(mocra_loop *loop, fetch *item);
static inline bool fetch_may_send(const fetch *item) {
    return item->may_send == NULL || item->may_send(item->may_send_context);
}
// Ends a fetch that has not finished, for a reason from outside its connection.
void fetch_end(mocra_loop *loop, fetch *item, uint8_t event, int error);
// Fails an unfinished fetch with a local error.
void fetch_fail(mocra_loop *loop, fetch *item, int error);
void fetch_resolved(void *loop, uint32_t index, int error, const mocra_addresses *addresses);
// Resolves the host that the fetch must connect to.
void fetch_resolve(mocra_loop *loop, fetch *item);
// Goes on to the next candidate if the name in a search domain has timed out. False if there is none.
bool fetch_skip_silent_domain(mocra_loop *loop, fetch *item);
// Requests a connection from the pool.
void fetch_acquire(mocra_loop *loop, fetch *item);
void fetch_run_decision(mocra_loop *loop, const mocra_pool_decision *decision);
// Discards what was received, before a retry.
void fetch_reset_response(mocra_loop *loop, fetch *item);
// Retries the fetch on another connection.
void fetch_try_again(mocra_loop *loop, fetch *item);

// deadline.c
void fetch_deadline(mocra_loop *loop, fetch *item);
// Marks the fetch's timeout as no fault of its site.
void fetch_note_overload(fetch *item, const char *cause);

// sockets.c
// Opens a socket for `address`. May fail with DESCRIPTORS, MEMORY or CONNECT_….
int connection_open_socket(const mocra_loop *loop, const mocra_address *address, int *out);

// connection.c
connection *connection_at(mocra_loop *loop, uint32_t index);
// Starts a connection attempt in `place` of the fetch's race. Fails like connection_open_socket.
int connection_open(mocra_loop *loop, fetch *owner, const mocra_address *address, uint32_t place);
void connection_assign(mocra_loop *loop, connection *item, fetch *owner);
void connection_event(mocra_loop *loop, connection *item, mocra_connection_event event);
void connection_driver_event(mocra_loop *loop, const mocra_driver_event *event);
// Recycles a closing connection once nothing refers to it.
void connection_settle(mocra_loop *loop, connection *item);
void connection_send_more(mocra_loop *loop, connection *item);
// Begins the TLS handshake.
void connection_handshake(mocra_loop *loop, connection *item);
void connection_rearm_starved(mocra_loop *loop);
void connection_destroy_all(mocra_loop *loop);

// http2.c
// Makes the connection an HTTP/2 one, with the fetch as its first stream. MEMORY or HTTP2_PROTOCOL: then the
// fetch has failed.
int http2_start(mocra_loop *loop, connection *item, fetch *owner);
void http2_destroy(connection *item);
// Starts the fetch as a stream. It may finish during the call.
void http2_submit(mocra_loop *loop, connection *item, fetch *owner);
// Feeds the connection's plaintext to the session. The caller keeps its buffer reference.
void http2_receive(mocra_loop *loop, connection *item, const uint8_t *data, size_t length, uint32_t buffer);
// Moves pending frames into the TLS stream.
int http2_pull(mocra_loop *loop, connection *item);
// Sends all connections' pending frames. Call it before the loop waits.
void http2_flush(mocra_loop *loop);
// Resumes a stream after content was pushed.
void http2_resume(mocra_loop *loop, connection *item, fetch *owner);
// Returns the withheld bytes to the stream's window.
void http2_open_window(mocra_loop *loop, connection *item, fetch *owner);
// Ends one stream: a deadline or a cancellation.
void http2_end(mocra_loop *loop, connection *item, fetch *owner, int error);
// Fails or retries all streams of a lost connection, whose pool slot is already released.
void http2_fail_all(mocra_loop *loop, connection *item, int error);

// http2_fallback.c
// Notes that the fetch's origin failed over HTTP/2, so that it gets HTTP/1.1 for a while.
void http2_fallback_note(mocra_loop *loop, const fetch *item);
// Switches the fetch to HTTP/1.1 if its origin is noted.
void http2_fallback_apply(mocra_loop *loop, fetch *item);
// A downgraded fetch failed. Forgets the note if the server may not support HTTP/1.1.
void http2_fallback_failed(mocra_loop *loop, const fetch *item, int error);

// media.c
// Whether this is a successful response with an audio, video, image, font, document or archive body.
bool media_is_response(const mocra_http1_head *head, const uint8_t *data);
// The fetch's own limit for the response if that is HTML or JSON, and otherwise 0.
uint64_t media_parsed_limit(const fetch *owner);

// stream.c
// Queues a notification (NOTICE_…) for the caller.
void stream_notify(mocra_loop *loop, fetch *item, uint8_t notice);
// Reports `length` new decoded bytes of a streamed body, and pauses receiving if the window is full.
void stream_arrived(mocra_loop *loop, fetch *item, uint64_t length);
// The total unreleased bytes of all streamed bodies.
uint64_t stream_bytes_held(const mocra_loop *loop);
// The next notice, or 0 when there is none.
int stream_next_notice(mocra_loop *loop, uint32_t *index);

// content.c
// Prepares the sending of the fetch's request over HTTP/1.1.
void content_begin(mocra_loop *loop, fetch *item);
// Once the previous bytes are sent, moves the next ones into the request buffer or into TLS.
int content_next(mocra_loop *loop, connection *item, fetch *owner);
// Sends the body after 100 Continue, or after the wait for it has timed out.
void content_continue(mocra_loop *loop, fetch *item);
// Whether the whole request has been handed to the kernel.
bool content_is_out(const connection *item, const fetch *owner);
// Whether the rest of the request is still to be sent after this response (RFC 9110 §7.5).
static inline bool content_outlasts_response(const fetch *owner) {
    return owner->finishes_upload && owner->parsed.status / 100 == 2;
}
// Tells a waiting pusher that there is space again.
void content_tell_room(mocra_loop *loop, fetch *item);

// connection.c
// Whether an HTTP/1.1 request or response is in progress.
bool connection_is_exchanging(const connection *item);
// Pauses or resumes receiving.
void connection_pause(mocra_loop *loop, connection *item, bool pauses);

// proxy.c
// Copies a starting fetch's proxy options. May fail with ARGUMENT, MEMORY or ADDRESS_BLOCKED.
int proxy_take(mocra_loop *loop, fetch *item, const mocra_proxy_options *options);
void proxy_forget(fetch *item);
// The key of the fetch in the pool; returns its length.
size_t proxy_pool_key(const fetch *item, uint8_t key[POOL_KEY_BYTES_MAX]);
// Whether the connections of this fetch may serve every origin.
static inline bool proxy_is_forward(const fetch *item) {
    return item->proxy != NULL && item->proxy->target.type == MOCRA_PROXY_FORWARD;
}
// Records the origin's resolved address. After MOCRA_OK, the proxy's own name is resolved next.
int proxy_take_target(mocra_loop *loop, fetch *item, const mocra_addresses *addresses);
// Maps a failure to resolve or connect to the proxy to the error that the fetch reports.
int proxy_error(fetch *item, int error);
// Asks the proxy for a tunnel.
void proxy_negotiate(mocra_loop *loop, connection *item);
void proxy_received(mocra_loop *loop, connection *item, const uint8_t *data, size_t length);
// Continues the negotiation after a send to the proxy has completed.
void proxy_sent(mocra_loop *loop, connection *item);

// receive.c
// Prepares to receive the body, after the head is parsed.
int receive_begin_body(mocra_loop *loop, fetch *owner);
// After receive_begin_body: whether the response ends here because its body is not wanted.
static inline bool receive_skips_body(const fetch *owner) {
    return owner->body_limit == 0;
}
// Takes a piece of the body. Sets *cut when the body ends here because it reached its limit.
int receive_payload(mocra_loop *loop, fetch *item, const uint8_t *data, size_t length, uint32_t buffer,
                    bool *cut);
// Finishes decoding a complete or truncated (`cut`) body, and publishes it in the response.
int receive_finish_body(fetch *owner, bool cut);
// Handles raw bytes from the socket. The caller keeps its buffer reference.
void receive_bytes(mocra_loop *loop, connection *item, const uint8_t *data, size_t length, uint32_t buffer);
// Completes the response of a connection that awaits_upload, whether or not the request is sent by now.
void receive_end_upload(mocra_loop *loop, connection *item);
// The stream ended.
void receive_end(mocra_loop *loop, connection *item, bool authenticated);
void receive_handshake(mocra_loop *loop, connection *item);
// Copies a response out of the receive buffers, and releases them.
int receive_flatten(mocra_loop *loop, fetch *item);

// handshakes.c
// Begins the handshake of a connected socket, now or when others are done.
void handshakes_begin(mocra_loop *loop, connection *item);
// Removes the connection from the handshake lists, when its handshake ends or it closes.
void handshakes_leave(connection *item);
// Starts waiting handshakes, up to the limit.
void handshakes_continue(mocra_loop *loop);
// When to call handshakes_continue next; MOCRA_NEVER if no timer is needed.
uint64_t handshakes_next(const mocra_loop *loop);

#endif
