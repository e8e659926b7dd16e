// HTTP/2 (RFC 9113). nghttp2 keeps the protocol state, and these files map streams to fetches:
//   http2.c          sessions and streams: begin, end, send
//   http2_frames.c   what frames say: heads, bodies, resets, limits
//   http2_request.c  a request's bytes as header fields
//   http2_window.c   how much a stream may receive
#ifndef MOCRA_HTTP2_H
#define MOCRA_HTTP2_H

#include <nghttp2/nghttp2.h>

#include "../pool/pool.h"

// The connection fails after this many bytes without a head, content or credit for an upload. This stops
// floods of settings, pings, resets, continuations and empty frames.
#define HTTP2_IDLE_FRAMES_BYTES_MAX (256u << 10)
#define HTTP2_STREAM_WINDOW_BYTES (256u << 10)
// nghttp2 reopens a window when half of it is used, so only half is certain to be in flight.
#define HTTP2_STREAM_WINDOW_BYTES_MAX (32u << 20)
#define HTTP2_CONNECTION_WINDOW_BYTES (64u << 20)
#define HTTP2_FIELDS_MAX 128u
// How often a request may be refused unprocessed before it fails.
#define HTTP2_REFUSALS_MAX 16u
// After this many it opens its own connection, since the server takes only a few requests on each.
#define HTTP2_SHARED_REFUSALS_MAX 2u

struct http2_session {
    nghttp2_session *nghttp2;
    mocra_loop *loop;
    connection *item;
    uint32_t streams_first;  // fetches
    uint32_t streams;
    uint32_t buffer;      // the buffer that holds the input being parsed
    uint64_t idle_bytes;  // received since the last head or content
    uint64_t late_bytes;  // content that may still arrive for streams that we have reset
    uint64_t credit_due;  // window that the server may still return for the content that we have sent
    uint64_t pinged_ns;   // 0 before the first PING
    uint64_t sharing_key;
    bool upload_framed;  // true of one of its fetches
    uint32_t served;     // completed responses
    bool is_retired;     // takes no more streams: GOAWAY, or stream IDs exhausted
    bool is_rejected;    // the server sent GOAWAY with a protocol error
    int fault;           // why the session must end, found inside a callback
};

// Whether the connection has no further use.
static inline bool http2_is_spent(const http2_session *session) {
    return session->is_retired && session->streams == 0 && !session->item->lingers;
}

// http2_frames.c
// The callbacks that all sessions share, created once per process. NULL if allocation fails.
nghttp2_session_callbacks *http2_callbacks(void);

// http2.c
// Detaches the fetch from the session and releases its pool slot.
void http2_leave(http2_session *session, fetch *owner);
// Handles a failed stream: retries the fetch on another connection if possible, or else fails it.
void http2_stream_failed(http2_session *session, fetch *owner, int error);
// Resets the stream and fails the fetch.
void http2_reset(http2_session *session, fetch *owner, uint32_t code, int error);
// Tolerates up to one window of in-flight content for a stream that was just reset.
void http2_expect_late(http2_session *session, const fetch *owner);
// Sends a PING, unless one is still unanswered.
void http2_ping(http2_session *session);
// No new streams on this connection.
void http2_retire(http2_session *session);
// The stream with this number, or NULL.
fetch *http2_stream(http2_session *session, int32_t stream);

// http2_window.c
// Returns consumed bytes to the stream's window, and enlarges it if the reader keeps up. May fail with
// MEMORY.
int http2_window_consume(http2_session *session, fetch *owner, uint32_t bytes);
// Returns the growth of an ended stream to the loop's budget.
void http2_window_release(mocra_loop *loop, fetch *owner);

// http2_request.c
// Converts an HTTP/1.1 request's head to HTTP/2 fields (RFC 9113 §8.2, §8.3). It lowercases names in place,
// puts pseudo-headers first, and drops connection-specific headers. `fields` must hold HTTP2_FIELDS_MAX
// entries, which will point into the request. Sets *content to the body's offset. May fail with
// HEADER_TOO_MANY or ARGUMENT.
int http2_request_fields(mocra_bytes *request, bool secure, nghttp2_nv *fields, size_t *count,
                         size_t *content);

#endif
