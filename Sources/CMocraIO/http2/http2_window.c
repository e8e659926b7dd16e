// A stream receives at most one window in each round trip, so the window grows while it is used up quickly;
// see http2.h.
#include "http2.h"

#define GROWTH_FACTOR 4u
// A window that lasts longer than this is not what limits its stream.
#define ROUND_TRIP_NS_MAX 2000000000u
// What the streamed bodies of a loop may add to their windows. If their readers stop, it all arrives anyway.
#define GROWTH_BYTES_MAX (64u << 20)

static uint64_t budget_left(const mocra_loop *loop, const fetch *owner) {
    // A whole body is buffered whatever its window.
    if (!owner->streams_body) return UINT64_MAX;
    // The loop decodes all that arrives, which would multiply the memory.
    if (owner->decoder != NULL) return 0;
    uint64_t share = loop->options.window_body_bytes_max / 8;
    return (share > 0 && share < GROWTH_BYTES_MAX ? share : GROWTH_BYTES_MAX) - loop->window_growth;
}

int http2_window_consume(http2_session *session, fetch *owner, uint32_t bytes) {
    if (nghttp2_session_consume_stream(session->nghttp2, owner->stream, bytes) != 0) return MOCRA_ERR_MEMORY;
    mocra_loop *loop = session->loop;
    stream_window *window = &owner->receive_window;
    uint32_t size = HTTP2_STREAM_WINDOW_BYTES + window->growth;
    window->consumed += bytes;
    if (window->consumed < size) return MOCRA_OK;
    uint64_t elapsed_ns =
        loop->now - (window->reviewed_ns != 0 ? window->reviewed_ns : owner->response.requested_ns);
    bool keeps_up = owner->paused_ns - window->paused_ns <= elapsed_ns / 2;
    *window =
        (stream_window){.growth = window->growth, .reviewed_ns = loop->now, .paused_ns = owner->paused_ns};
    if (!keeps_up || elapsed_ns > ROUND_TRIP_NS_MAX) return MOCRA_OK;
    uint32_t step = size * (GROWTH_FACTOR - 1);
    if (step > HTTP2_STREAM_WINDOW_BYTES_MAX - size) step = HTTP2_STREAM_WINDOW_BYTES_MAX - size;
    // Half of the rest stays for other streams.
    uint64_t allowed = budget_left(loop, owner) / 2;
    if (step > allowed) step = (uint32_t)allowed;
    window->growth += step;
    if (owner->streams_body) loop->window_growth += step;
    int result = nghttp2_session_set_local_window_size(session->nghttp2, NGHTTP2_FLAG_NONE, owner->stream,
                                                       (int32_t)(size + step));
    return result == 0 ? MOCRA_OK : MOCRA_ERR_MEMORY;
}

void http2_window_release(mocra_loop *loop, fetch *owner) {
    if (owner->streams_body) loop->window_growth -= owner->receive_window.growth;
    owner->receive_window = (stream_window){0};
}
