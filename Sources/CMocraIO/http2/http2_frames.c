// nghttp2's callbacks; see http2.h. They run inside nghttp2_session_mem_recv and nghttp2_session_mem_send, so
// they never end the session themselves. They only record a fatal error.
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "http2.h"

static const char status_line[] = "HTTP/1.1 000 \r\n";
#define STATUS_OFFSET 9u

static fetch *owner_of(nghttp2_session *nghttp2, int32_t stream) {
    return nghttp2_session_get_stream_user_data(nghttp2, stream);
}

static int on_begin_headers(nghttp2_session *nghttp2, const nghttp2_frame *frame, void *context) {
    http2_session *session = context;
    fetch *owner = owner_of(nghttp2, frame->hd.stream_id);
    if (owner == NULL || owner->response.head != NULL) return 0;
    owner->head_copy.length = 0;
    session->fault =
        mocra_bytes_append(&owner->head_copy, (const uint8_t *)status_line, sizeof(status_line) - 1);
    return session->fault == MOCRA_OK ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
}

// Appends a field to an HTTP/1.1-style head, so that both protocols share one parser and its limits.
static int append_field(mocra_bytes *head, const uint8_t *name, size_t name_length, const uint8_t *value,
                        size_t value_length) {
    int result = mocra_bytes_reserve(head, name_length + value_length + 4);
    if (result != MOCRA_OK) return result;
    uint8_t *end = head->data + head->length;
    memcpy(end, name, name_length);
    memcpy(end + name_length, ": ", 2);
    memcpy(end + name_length + 2, value, value_length);
    memcpy(end + name_length + 2 + value_length, "\r\n", 2);
    head->length += name_length + value_length + 4;
    return MOCRA_OK;
}

static int on_header(nghttp2_session *nghttp2, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_length, const uint8_t *value, size_t value_length, uint8_t flags,
                     void *context) {
    (void)flags;
    http2_session *session = context;
    fetch *owner = owner_of(nghttp2, frame->hd.stream_id);
    if (owner == NULL) return 0;
    bool is_trailer = owner->response.head != NULL;
    // HTTP2_IDLE_FRAMES_BYTES_MAX bounds trailers that are ignored.
    if (is_trailer && !owner->keeps_trailers) return 0;
    mocra_bytes *fields = is_trailer ? &owner->trailers : &owner->head_copy;
    size_t limit = is_trailer ? MOCRA_HTTP1_TRAILER_BYTES_MAX : session->loop->options.header_bytes_max;
    if (fields->length + name_length + value_length + 4 > limit)
        owner->stream_error = is_trailer ? MOCRA_ERR_TRAILER_TOO_LARGE : MOCRA_ERR_HEADER_TOO_LARGE;
    else if (name_length == 0 || name[0] != ':')
        owner->stream_error = append_field(fields, name, name_length, value, value_length);
    else if (value_length == 3 && !is_trailer)
        memcpy(fields->data + STATUS_OFFSET, value, 3);
    return owner->stream_error == MOCRA_OK ? 0 : NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
}

// Without this callback some versions of nghttp2 silently drop an invalid field, which may be a Location. A
// protocol error leads to HTTP/1.1, where the field can be read.
static int on_invalid_header(nghttp2_session *nghttp2, const nghttp2_frame *frame, const uint8_t *name,
                             size_t name_length, const uint8_t *value, size_t value_length, uint8_t flags,
                             void *context) {
    (void)nghttp2, (void)frame, (void)name, (void)name_length;
    (void)value, (void)value_length, (void)flags, (void)context;
    return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
}

// Finishes a response that is complete or was truncated at its limit.
static void complete(http2_session *session, fetch *owner, bool cut) {
    owner->awaits_upload = !cut && content_outlasts_response(owner) &&
                           nghttp2_session_get_stream_local_close(session->nghttp2, owner->stream) == 0;
    if (owner->awaits_upload) return;
    int result = receive_finish_body(owner, cut);
    if (result != MOCRA_OK) {
        http2_reset(session, owner, NGHTTP2_CANCEL, result);
        return;
    }
    // The server may answer before it has read all of the request (RFC 9113 §8.1).
    bool is_early =
        owner->content_sent < owner->request.length || owner->content_open || owner->content.length > 0;
    if (is_early) owner->response.flags |= MOCRA_RESPONSE_EARLY;
    if (cut || is_early) {
        http2_expect_late(session, owner);
        if (nghttp2_submit_rst_stream(session->nghttp2, NGHTTP2_FLAG_NONE, owner->stream, NGHTTP2_CANCEL) !=
            0)
            session->fault = MOCRA_ERR_MEMORY;
    }
    session->served++;
    http2_leave(session, owner);
    fetch_finish(session->loop, owner, MOCRA_OK);
}

// Handles a complete header block: an interim response, the final one, or trailers.
static void on_head(http2_session *session, fetch *owner, bool ends) {
    mocra_loop *loop = session->loop;
    if (owner->response.head != NULL) {
        // Trailers.
        if (ends) complete(session, owner, false);
        return;
    }
    int result = mocra_bytes_append(&owner->head_copy, (const uint8_t *)"\r\n", 2);
    if (result == MOCRA_OK)
        result = mocra_http1_parse_head(owner->head_copy.data, owner->head_copy.length, 0, owner->head,
                                        &owner->parsed);
    if (result == MOCRA_OK && owner->parsed.status < 200) {
        if (!ends && owner->parsed.status != 101 && ++owner->interim_responses <= INTERIM_RESPONSES_MAX)
            return;
        result = MOCRA_ERR_HTTP2_PROTOCOL;
    }
    if (result == MOCRA_MORE) result = MOCRA_ERR_HEADER_SYNTAX;
    if (result == MOCRA_OK) {
        owner->response.head_data = owner->head_copy.data;
        owner->response.head = &owner->parsed;
        owner->response.flags |= MOCRA_RESPONSE_HTTP2;
        if (owner->response.first_byte_ns == 0) owner->response.first_byte_ns = loop->now;
        session->idle_bytes = 0;
        fetch_set_phase(loop, owner, PHASE_IDLE);
        // A stream that ends with its head has no body, whatever its headers say.
        if (ends) owner->parsed.framing = MOCRA_FRAMING_NONE;
        result = receive_begin_body(loop, owner);
    }
    if (result != MOCRA_OK)
        http2_reset(session, owner, NGHTTP2_CANCEL, result);
    else if (ends || receive_skips_body(owner))
        complete(session, owner, !ends);
}

static void on_settings(http2_session *session) {
    if (session->is_retired || !session->item->pooled) return;
    uint32_t theirs =
        nghttp2_session_get_remote_settings(session->nghttp2, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
    uint32_t ours = session->loop->options.streams_per_connection_max;
    if (theirs == 0) {
        http2_retire(session);
        return;
    }
    uint32_t streams = theirs < ours ? theirs : ours;
    sharing_note(session->loop, session->sharing_key, streams);
    mocra_pool_share(session->loop->pool, session->item->index, streams);
    while (session->item->pooled) {
        uint32_t waiting = mocra_pool_take_waiting(session->loop->pool, session->item->index);
        if (waiting == MOCRA_NONE) return;
        connection_assign(session->loop, session->item, fetch_at(session->loop, waiting));
    }
}

// Whether an error code says that the two sides disagree on HTTP/2 itself (RFC 9113 §7).
static bool is_protocol_error(uint32_t code) {
    return code == NGHTTP2_PROTOCOL_ERROR || code == NGHTTP2_FLOW_CONTROL_ERROR ||
           code == NGHTTP2_FRAME_SIZE_ERROR || code == NGHTTP2_COMPRESSION_ERROR ||
           code == NGHTTP2_INADEQUATE_SECURITY;
}

// Credit for content that we have sent is progress, however small the steps in which it comes.
static void on_window_update(http2_session *session, uint64_t increment) {
    if (session->credit_due == 0) return;
    session->credit_due -= increment < session->credit_due ? increment : session->credit_due;
    session->idle_bytes = 0;
}

static int on_frame(nghttp2_session *nghttp2, const nghttp2_frame *frame, void *context) {
    http2_session *session = context;
    fetch *owner = frame->hd.stream_id > 0 ? owner_of(nghttp2, frame->hd.stream_id) : NULL;
    bool ends = (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    switch (frame->hd.type) {
    case NGHTTP2_HEADERS:
        if (owner != NULL) on_head(session, owner, ends);
        return 0;
    case NGHTTP2_DATA:
        if (owner != NULL && ends) complete(session, owner, false);
        return 0;
    case NGHTTP2_SETTINGS:
        if ((frame->hd.flags & NGHTTP2_FLAG_ACK) == 0) on_settings(session);
        return 0;
    case NGHTTP2_WINDOW_UPDATE:
        on_window_update(session, (uint64_t)frame->window_update.window_size_increment);
        return 0;
    case NGHTTP2_GOAWAY:
        if (is_protocol_error(frame->goaway.error_code) ||
            frame->goaway.error_code == NGHTTP2_HTTP_1_1_REQUIRED)
            session->is_rejected = true;
        http2_retire(session);
        return 0;
    default:
        return 0;
    }
}

static int on_data(nghttp2_session *nghttp2, uint8_t flags, int32_t stream, const uint8_t *data,
                   size_t length, void *context) {
    (void)flags;
    http2_session *session = context;
    fetch *owner = owner_of(nghttp2, stream);
    // Reopen the connection's window now, so that one slow stream cannot block the others.
    if (nghttp2_session_consume_connection(nghttp2, length) != 0) return NGHTTP2_ERR_CALLBACK_FAILURE;
    if (owner == NULL) return 0;
    session->idle_bytes = 0;
    owner->response.wire_bytes += length;
    if (!owner->is_paused) fetch_set_phase(session->loop, owner, PHASE_IDLE);
    bool cut = false;
    int result = receive_payload(session->loop, owner, data, length, session->buffer, &cut);
    if (result < 0)
        http2_reset(session, owner, NGHTTP2_CANCEL, result);
    else if (cut)
        complete(session, owner, true);
    else if (owner->is_paused)
        owner->window_debt += (uint32_t)length;
    else if (http2_window_consume(session, owner, (uint32_t)length) != MOCRA_OK)
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    return 0;
}

static int on_stream_close(nghttp2_session *nghttp2, int32_t stream, uint32_t code, void *context) {
    http2_session *session = context;
    fetch *owner = owner_of(nghttp2, stream);
    if (owner == NULL || owner->upload_framed) return 0;
    int error = MOCRA_ERR_STREAM_RESET;
    if (owner->stream_error != MOCRA_OK)
        error = owner->stream_error;
    else if (code == NGHTTP2_NO_ERROR || is_protocol_error(code))
        error = MOCRA_ERR_HTTP2_PROTOCOL;
    else if (code == NGHTTP2_REFUSED_STREAM)
        owner->refused = true;
    else if (code == NGHTTP2_HTTP_1_1_REQUIRED) {
        http2_fallback_note(session->loop, owner);
        owner->refused = true;
    }
    if (error == MOCRA_ERR_STREAM_RESET || error == MOCRA_ERR_HTTP2_PROTOCOL)
        snprintf(owner->response.reason, sizeof(owner->response.reason), "HTTP/2 error %s",
                 nghttp2_http2_strerror(code));
    http2_stream_failed(session, owner, error);
    return 0;
}

static void on_content_sent(http2_session *session, const nghttp2_frame_hd *frame) {
    // Content uses up both its stream's window and the connection's.
    session->credit_due += 2 * frame->length;
    fetch *owner = owner_of(session->nghttp2, frame->stream_id);
    if (owner == NULL || !owner->awaits_upload) return;
    if (!owner->is_paused) fetch_set_phase(session->loop, owner, PHASE_IDLE);
    owner->upload_framed = (frame->flags & NGHTTP2_FLAG_END_STREAM) != 0;
    session->upload_framed |= owner->upload_framed;
}

static int on_sent(nghttp2_session *nghttp2, const nghttp2_frame *frame, void *context) {
    http2_session *session = context;
    // Recent versions of nghttp2 detect some floods before the session's own limit is reached.
    if (frame->hd.type == NGHTTP2_GOAWAY && frame->goaway.error_code == NGHTTP2_ENHANCE_YOUR_CALM)
        session->fault = MOCRA_ERR_FLOOD;
    if (frame->hd.type == NGHTTP2_DATA) on_content_sent(session, &frame->hd);
    if (frame->hd.type != NGHTTP2_HEADERS) return 0;
    fetch *owner = owner_of(nghttp2, frame->hd.stream_id);
    if (owner == NULL) return 0;
    owner->response.requested_ns = session->loop->now;
    fetch_set_phase(session->loop, owner, PHASE_FIRST_BYTE);
    if (owner->content_open) {
        // The first-byte timeout starts once the whole request is sent.
        owner->phase_deadline = MOCRA_NEVER;
        mocra_timers_set(&session->loop->timers, owner->index, owner->total_deadline);
    }
    fetch_note_requested(session->loop, owner);
    return 0;
}

// Handles a request that could not be sent, usually because the server accepts no more streams.
static int on_not_sent(nghttp2_session *nghttp2, const nghttp2_frame *frame, int error, void *context) {
    (void)nghttp2;
    http2_session *session = context;
    if (frame->hd.type != NGHTTP2_HEADERS) return 0;
    fetch *owner = http2_stream(session, frame->hd.stream_id);
    if (owner == NULL) return 0;
    owner->refused = error == NGHTTP2_ERR_START_STREAM_NOT_ALLOWED || error == NGHTTP2_ERR_SESSION_CLOSING;
    snprintf(owner->response.reason, sizeof(owner->response.reason), "%s", nghttp2_strerror(error));
    http2_stream_failed(session, owner, MOCRA_ERR_STREAM_RESET);
    return 0;
}

static nghttp2_session_callbacks *shared_callbacks;

static void make_callbacks(void) {
    if (nghttp2_session_callbacks_new(&shared_callbacks) != 0) {
        shared_callbacks = NULL;
        return;
    }
    nghttp2_session_callbacks_set_on_begin_headers_callback(shared_callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(shared_callbacks, on_header);
    nghttp2_session_callbacks_set_on_invalid_header_callback(shared_callbacks, on_invalid_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(shared_callbacks, on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(shared_callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(shared_callbacks, on_stream_close);
    nghttp2_session_callbacks_set_on_frame_send_callback(shared_callbacks, on_sent);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(shared_callbacks, on_not_sent);
}

nghttp2_session_callbacks *http2_callbacks(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_callbacks);
    return shared_callbacks;
}
