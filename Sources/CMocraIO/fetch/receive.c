// The receive path: TLS if any, then the head, body framing and decoding. Bytes stay in their receive buffers
// unless those are scarce.
#include <string.h>

#include "../pool/pool.h"
#include "../window/window.h"

static void fail(mocra_loop *loop, connection *item, int error) {
    connection_event(loop, item, (mocra_connection_event){.type = MOCRA_EVENT_FAILED, .error = error});
}

int receive_flatten(mocra_loop *loop, fetch *item) {
    if (item->head_buffer != MOCRA_NONE) {
        item->head_copy.length = 0;
        int result = mocra_bytes_append(&item->head_copy, item->response.head_data, item->parsed.head_bytes);
        if (result != MOCRA_OK) return result;
        buffer_release(loop, item->head_buffer);
        item->head_buffer = MOCRA_NONE;
        item->response.head_data = item->head_copy.data;
    }
    if (item->segment_count > item->segments_taken) {
        for (uint32_t i = item->segments_taken; i < item->segment_count; i++) {
            int result =
                mocra_bytes_append(&item->body, item->segments[i].data, (size_t)item->segments[i].length);
            if (result != MOCRA_OK) return result;
        }
        for (uint32_t i = item->segments_taken; i < item->segment_count; i++)
            buffer_release(loop, item->segment_buffers[i]);
        loop->body_copies++;
    }
    item->segment_count = item->segments_taken = 0;
    item->copying = item->response.head != NULL;
    return MOCRA_OK;
}

// Stores a piece of an identity-coded body, as a segment of its buffer or as a copy.
static int keep(mocra_loop *loop, fetch *item, const uint8_t *data, size_t length, uint32_t buffer) {
    item->response.body_bytes += length;
    uint32_t last = item->segment_count - 1;
    if (!item->copying && item->segment_count > item->segments_taken &&
        item->segment_buffers[last] == buffer &&
        item->segments[last].data + item->segments[last].length == data) {
        item->segments[last].length += length;
        return MOCRA_OK;
    }
    bool copies = buffer == TRANSIENT || item->segment_count == SEGMENTS_MAX || buffers_are_short(loop);
    if (copies && !item->copying) {
        int result = receive_flatten(loop, item);
        if (result != MOCRA_OK) return result;
    }
    if (item->copying) return mocra_bytes_append(&item->body, data, length);
    buffer_retain(loop, buffer);
    item->segments[item->segment_count] = (mocra_slice){.data = data, .length = length};
    item->segment_buffers[item->segment_count++] = buffer;
    return MOCRA_OK;
}

static int take_payload(mocra_loop *loop, fetch *item, const uint8_t *data, size_t length, uint32_t buffer,
                        bool *cut) {
    uint64_t before = item->response.body_bytes;
    if (item->decoder != NULL) {
        if (item->keeps_encoded)
            item->keeps_encoded = item->encoded.length + length <= item->body_limit &&
                                  mocra_bytes_append(&item->encoded, data, length) == MOCRA_OK;
        size_t waiting = item->body.length;
        int result = mocra_decoder_feed(item->decoder, data, length, &item->body);
        item->response.body_bytes += item->body.length - waiting;
        if (item->streams_body) stream_arrived(loop, item, item->response.body_bytes - before);
        *cut = result == MOCRA_ERR_TOO_LARGE;
        return *cut ? MOCRA_OK : result;
    }
    uint64_t room = item->body_limit - before;
    *cut = length > room;
    int result = keep(loop, item, data, *cut ? (size_t)room : length, buffer);
    if (result == MOCRA_OK && item->streams_body)
        stream_arrived(loop, item, item->response.body_bytes - before);
    return result;
}

int receive_payload(mocra_loop *loop, fetch *item, const uint8_t *data, size_t length, uint32_t buffer,
                    bool *cut) {
    if (length == 0) return MOCRA_OK;
    int result = take_payload(loop, item, data, length, buffer, cut);
    if (item->has_place) window_body_grew(loop, item);
    return result;
}

int receive_finish_body(fetch *owner, bool cut) {
    if (owner->decoder != NULL) {
        size_t waiting = owner->body.length;
        int result = mocra_decoder_finish(owner->decoder, !cut, &owner->body);
        cut = cut || result == MOCRA_ERR_TOO_LARGE;
        mocra_ending ending =
            result == MOCRA_ERR_DECODE ? mocra_decoder_ending(owner->decoder) : MOCRA_ENDING_BROKEN;
        if (ending != MOCRA_ENDING_BROKEN) result = MOCRA_OK;
        if (ending == MOCRA_ENDING_FLUSHED) cut = true;
        if (result != MOCRA_OK && result != MOCRA_ERR_TOO_LARGE) return result;
        owner->response.body_bytes += owner->body.length - waiting;
        mocra_decoder_destroy(owner->decoder);
        owner->decoder = NULL;
        if (owner->keeps_encoded && owner->encoded.length > 0)
            owner->response.encoded_body =
                (mocra_slice){.data = owner->encoded.data, .length = owner->encoded.length};
    }
    owner->response.trailers = (mocra_slice){.data = owner->trailers.data, .length = owner->trailers.length};
    if (cut) owner->response.flags |= MOCRA_RESPONSE_TRUNCATED;
    if (cut && owner->body_limit < owner->body_bytes_max && owner->response.body_bytes == owner->body_limit)
        owner->response.flags |= MOCRA_RESPONSE_SKIPPED;
    // The caller takes the rest of a streamed body with mocra_fetch_take_piece.
    if (owner->streams_body) return MOCRA_OK;
    if (owner->body.length > 0) {
        owner->segments[0] = (mocra_slice){.data = owner->body.data, .length = owner->body.length};
        owner->segment_buffers[0] = MOCRA_NONE;
        owner->segment_count = 1;
    }
    owner->response.segments = owner->segments;
    owner->response.segment_count = owner->segment_count;
    return MOCRA_OK;
}

static void complete(mocra_loop *loop, connection *item, fetch *owner, bool keep_alive, bool cut) {
    int result = receive_finish_body(owner, cut);
    if (result != MOCRA_OK) {
        fail(loop, item, result);
        return;
    }
    // A response may arrive before the request is fully sent. The connection cannot be reused then.
    if (!content_is_out(item, owner)) {
        owner->response.flags |= MOCRA_RESPONSE_EARLY;
        keep_alive = false;
    }
    connection_event(loop, item,
                     (mocra_connection_event){.type = MOCRA_EVENT_COMPLETE, .keep_alive = keep_alive});
}

void receive_end_upload(mocra_loop *loop, connection *item) {
    item->awaits_upload = false;
    // A server that ignores the body could take it for the next request, so the connection is not reused.
    complete(loop, item, fetch_at(loop, item->fetch), false, false);
}

// A body that was held back for 100 Continue is not wanted any more.
static bool continues_upload(const connection *item, const fetch *owner) {
    return content_outlasts_response(owner) && owner->out_limit == owner->request.length &&
           !content_is_out(item, owner);
}

// Copies the new bytes of the trailer section, which end at `end`.
static int take_trailers(fetch *owner, const uint8_t *end) {
    size_t count = mocra_http1_body_trailer_bytes(&owner->framing) - owner->trailers.length;
    return count == 0 ? MOCRA_OK : mocra_bytes_append(&owner->trailers, end - count, count);
}

// Takes body bytes until the piece is used up or the response ends.
static void take_body(mocra_loop *loop, connection *item, fetch *owner, const uint8_t *data, size_t length,
                      uint32_t buffer) {
    for (;;) {
        mocra_http1_piece piece = {0};
        bool cut = false;
        int result = mocra_http1_body_step(&owner->framing, data, length, &piece);
        owner->response.wire_bytes += piece.consumed;
        if (result >= 0) {
            int taken = receive_payload(loop, owner, data + piece.offset, piece.length, buffer, &cut);
            if (taken == MOCRA_OK && owner->keeps_trailers)
                taken = take_trailers(owner, data + piece.consumed);
            if (taken < 0) result = taken;
        }
        if (result < 0) {
            fail(loop, item, result);
            return;
        }
        data += piece.consumed;
        length -= piece.consumed;
        if (result == MOCRA_OK && !cut && continues_upload(item, owner)) {
            item->awaits_upload = true;
            connection_send_more(loop, item);
            return;
        }
        if (result == MOCRA_OK || cut) {
            // Bytes after the response are unsolicited, so they prevent reuse.
            bool is_clean = length == 0 && !cut && !owner->framing.bare_lf;
            complete(loop, item, owner, owner->parsed.keep_alive && is_clean, cut);
            return;
        }
        if (length == 0) return;
    }
}

// Whether the parsed head is the final response rather than an interim one.
static bool is_final(const fetch *owner) {
    return owner->parsed.status >= 200 || (owner->parsed.status == 101 && owner->upgrades);
}

// Lowers the body limit for media that is, or may turn out to be, larger than the fetch wants.
static void limit_media(fetch *owner) {
    const mocra_http1_head *head = &owner->parsed;
    bool has_length = head->framing == MOCRA_FRAMING_LENGTH;
    if ((has_length ? head->content_length : owner->body_limit) <= owner->media_bytes_max) return;
    if (media_is_response(head, owner->response.head_data))
        owner->body_limit = has_length ? 0 : owner->media_bytes_max;
}

// Raises the body limit for HTML and JSON, unless the body would be cut at that limit too.
static void raise_parsed(fetch *owner) {
    uint64_t limit = media_parsed_limit(owner);
    bool may_fit = owner->parsed.framing != MOCRA_FRAMING_LENGTH || owner->parsed.content_length <= limit;
    if (limit > owner->body_limit && may_fit) owner->body_limit = limit;
}

// Whether the body's content coding is to be removed. A range of an encoded body cannot be decoded.
static bool decodes(const fetch *owner) {
    const mocra_http1_head *head = &owner->parsed;
    if (head->coding == MOCRA_CODING_IDENTITY || owner->decoding == MOCRA_DECODING_NEVER) return false;
    return owner->decoding == MOCRA_DECODING_ALWAYS ||
           (head->coding != MOCRA_CODING_UNKNOWN && head->status != 206);
}

static int begin_body(mocra_loop *loop, fetch *owner) {
    if (owner->parsed.status == 101) {
        owner->parsed.framing = MOCRA_FRAMING_CLOSE;
        owner->parsed.coding = MOCRA_CODING_IDENTITY;
    }
    const mocra_http1_head *head = &owner->parsed;
    owner->response.wire_bytes += head->head_bytes;
    mocra_http1_body_init(&owner->framing, head);
    // A 407 comes from the proxy, so it is not the origin's response.
    if (head->status == 407 && proxy_is_forward(owner)) return MOCRA_ERR_PROXY_AUTH;
    bool has_body = head->framing == MOCRA_FRAMING_CHUNKED || head->framing == MOCRA_FRAMING_CLOSE ||
                    (head->framing == MOCRA_FRAMING_LENGTH && head->content_length > 0);
    owner->body_limit = owner->body_bytes_max;
    if (!has_body) return MOCRA_OK;
    if (owner->media_bytes_max > 0) limit_media(owner);
    if (owner->html_bytes_max > 0) raise_parsed(owner);
    if (receive_skips_body(owner)) return MOCRA_OK;
    if (decodes(owner)) {
        if (head->coding == MOCRA_CODING_UNKNOWN) return MOCRA_ERR_DECODE_UNKNOWN;
        owner->response.flags |= MOCRA_RESPONSE_DECODED;
        mocra_decoder_options options = {
            .coding = head->coding,
            .ratio_max = loop->options.ratio_max,
            .decoded_max = (size_t)owner->body_limit,
            .expected = head->framing == MOCRA_FRAMING_LENGTH ? head->content_length : 0,
            .gather = !owner->streams_body,
        };
        return mocra_decoder_create(loop->decoders, &options, &owner->decoder);
    }
    // A body too large for the segments is copied from the start, into one allocation.
    if (head->framing == MOCRA_FRAMING_LENGTH && !owner->streams_body &&
        head->content_length > (uint64_t)SEGMENTS_MAX / 2 * MOCRA_RECEIVE_BUFFER_BYTES) {
        uint64_t size = head->content_length < owner->body_limit ? head->content_length : owner->body_limit;
        owner->copying = true;
        loop->body_copies++;
        return mocra_bytes_reserve(&owner->body, (size_t)size);
    }
    return MOCRA_OK;
}

int receive_begin_body(mocra_loop *loop, fetch *owner) {
    if (owner->total_to_head) {
        owner->total_deadline = loop->now + MOCRA_TIMEOUT_NS_MAX;
        fetch_set_timer(loop, owner);
    }
    int result = begin_body(loop, owner);
    // A head that caused an error is not reported. The fetch's failure follows instead.
    if (result == MOCRA_OK && owner->streams_body) stream_notify(loop, owner, NOTICE_HEAD);
    return result;
}

static int hold_head(mocra_loop *loop, fetch *owner, const uint8_t *data, uint32_t buffer) {
    owner->response.head_data = data;
    if (buffer != TRANSIENT && !buffers_are_short(loop)) {
        buffer_retain(loop, buffer);
        owner->head_buffer = buffer;
        return MOCRA_OK;
    }
    owner->head_copy.length = 0;
    int result = mocra_bytes_append(&owner->head_copy, data, owner->parsed.head_bytes);
    owner->response.head_data = owner->head_copy.data;
    return result;
}

// Accumulates a head that spans several receives. On MOCRA_OK, *consumed bytes of `data` belonged to it.
static int gather_head(mocra_loop *loop, connection *item, fetch *owner, const uint8_t *data, size_t length,
                       size_t *consumed) {
    mocra_bytes *partial = &item->head_partial;
    size_t before = partial->length;
    size_t limit = loop->options.header_bytes_max;
    size_t take = length < limit + 1 - before ? length : limit + 1 - before;
    int result = mocra_bytes_append(partial, data, take);
    if (result != MOCRA_OK) return result;
    result = mocra_http1_parse_head(partial->data, partial->length, item->head_scanned, owner->head,
                                    &owner->parsed);
    *consumed = take;
    if (result == MOCRA_MORE) {
        item->head_scanned = partial->length;
        return partial->length > limit ? MOCRA_ERR_HEADER_TOO_LARGE : MOCRA_MORE;
    }
    if (result != MOCRA_OK) return result;
    *consumed = owner->parsed.head_bytes - before;
    mocra_bytes empty = owner->head_copy;
    owner->head_copy = *partial;
    owner->head_copy.length = owner->parsed.head_bytes;
    empty.length = 0;
    *partial = empty;
    item->head_scanned = 0;
    owner->response.head_data = owner->head_copy.data;
    return MOCRA_OK;
}

// Takes head bytes. MOCRA_OK when the final head is whole, MOCRA_MORE when it is not.
static int take_head(mocra_loop *loop, connection *item, fetch *owner, const uint8_t *data, size_t length,
                     uint32_t buffer, size_t *consumed) {
    *consumed = 0;
    while (*consumed < length) {
        size_t used = 0;
        int result;
        if (item->head_partial.length > 0) {
            result = gather_head(loop, item, owner, data + *consumed, length - *consumed, &used);
        } else {
            result =
                mocra_http1_parse_head(data + *consumed, length - *consumed, 0, owner->head, &owner->parsed);
            if (result == MOCRA_MORE)
                result = gather_head(loop, item, owner, data + *consumed, length - *consumed, &used);
            else if (result == MOCRA_OK && owner->parsed.head_bytes > loop->options.header_bytes_max)
                result = MOCRA_ERR_HEADER_TOO_LARGE;
            else if (result == MOCRA_OK) {
                used = owner->parsed.head_bytes;
                if (is_final(owner)) result = hold_head(loop, owner, data + *consumed, buffer);
            }
        }
        if (result < 0) return result;
        *consumed += used;
        if (result == MOCRA_MORE) return MOCRA_MORE;
        if (is_final(owner)) {
            owner->response.head = &owner->parsed;
            return MOCRA_OK;
        }
        // Skip interim responses (RFC 9110 §15.2). A 101 here was not requested.
        if (owner->parsed.status == 101 || ++owner->interim_responses > INTERIM_RESPONSES_MAX)
            return MOCRA_ERR_NOT_HTTP;
        if (owner->parsed.status == 100 && owner->phase == PHASE_CONTINUE) content_continue(loop, owner);
        // Sending the body failed, which ended the fetch.
        if (item->machine.state == MOCRA_CONNECTION_CLOSING) return MOCRA_MORE;
        owner->response.wire_bytes += owner->parsed.head_bytes;
    }
    return MOCRA_MORE;
}

// Delivers plaintext to the connection's HTTP/2 session or HTTP/1.1 fetch.
static void deliver(mocra_loop *loop, connection *item, const uint8_t *data, size_t length, uint32_t buffer) {
    if (item->http2 != NULL) {
        http2_receive(loop, item, data, length, buffer);
        return;
    }
    if (item->machine.state == MOCRA_CONNECTION_REQUESTING && !item->asked) {
        // No request bytes were sent yet, so these bytes are unsolicited.
        fail(loop, item, MOCRA_ERR_NOT_HTTP);
        return;
    }
    connection_event(loop, item, (mocra_connection_event){.type = MOCRA_EVENT_BYTES});
    if (item->machine.state != MOCRA_CONNECTION_RESPONDING) return;
    fetch *owner = fetch_at(loop, item->fetch);
    if (owner->response.first_byte_ns == 0) owner->response.first_byte_ns = loop->now;
    // Stay in PHASE_CONTINUE while the body is held back, since these bytes may be the 100 Continue.
    if (!owner->is_paused && owner->phase != PHASE_CONTINUE) fetch_set_phase(loop, owner, PHASE_IDLE);
    if (owner->response.head == NULL) {
        size_t consumed;
        int result = take_head(loop, item, owner, data, length, buffer, &consumed);
        if (result == MOCRA_OK && owner->phase == PHASE_CONTINUE) fetch_set_phase(loop, owner, PHASE_IDLE);
        if (result == MOCRA_OK) result = receive_begin_body(loop, owner);
        if (result < 0) fail(loop, item, result);
        if (result != MOCRA_OK) return;
        if (receive_skips_body(owner)) {
            complete(loop, item, owner, false, true);
            return;
        }
        if (owner->unpools_events) keep_unpool_events(loop, item, owner);
        data += consumed;
        length -= consumed;
    }
    take_body(loop, item, owner, data, length, buffer);
    // Update the minimum-rate deadline for the bytes just received.
    if (item->machine.state == MOCRA_CONNECTION_RESPONDING && owner->min_bytes_per_s > 0 && !owner->is_paused)
        fetch_set_phase(loop, owner, PHASE_IDLE);
}

static void deliver_decrypted(mocra_loop *loop, connection *item) {
    uint8_t *plaintext = NULL;
    uint32_t buffer = TRANSIENT;
    size_t used = PLAINTEXT_BYTES;
    int result = MOCRA_OK;
    while (item->machine.state != MOCRA_CONNECTION_CLOSING) {
        if (used == PLAINTEXT_BYTES || buffer == TRANSIENT) {
            if (buffer != TRANSIENT) buffer_release(loop, buffer);
            buffer = buffer_take_plaintext(loop, &plaintext);
            used = 0;
        }
        size_t length = 0;
        size_t pending = mocra_tls_output(item->tls)->length;
        result = mocra_tls_read(item->tls, plaintext + used, PLAINTEXT_BYTES - used, &length);
        item->tls_chatter += (uint32_t)(mocra_tls_output(item->tls)->length - pending);
        // Endless TLS messages that need a reply would exhaust memory (RFC 8446 §4.6.3).
        if (item->tls_chatter > TLS_CHATTER_BYTES_MAX) result = MOCRA_ERR_TLS_PROTOCOL;
        if (result != MOCRA_OK) break;
        deliver(loop, item, plaintext + used, length, buffer);
        used += length;
        // A receive usually ends on a record boundary, and an empty read costs as much as a small record.
        if (item->machine.state == MOCRA_CONNECTION_CLOSING || mocra_tls_is_dry(item->tls)) {
            result = MOCRA_MORE;
            break;
        }
    }
    if (buffer != TRANSIENT) buffer_release(loop, buffer);
    if (item->machine.state == MOCRA_CONNECTION_CLOSING) return;
    if (result == MOCRA_TLS_END)
        receive_end(loop, item, true);
    else if (result < 0) {
        if (item->fetch != MOCRA_NONE) {
            fetch *owner = fetch_at(loop, item->fetch);
            mocra_tls_reason(item->tls, owner->response.reason, sizeof(owner->response.reason));
        }
        fail(loop, item, result);
    } else if (item->http2 == NULL || mocra_tls_output(item->tls)->length > 0)
        connection_send_more(loop, item);
}

void receive_handshake(mocra_loop *loop, connection *item) {
    fetch *owner = fetch_at(loop, item->fetch);
    int result = mocra_tls_handshake(item->tls, owner->response.reason, sizeof(owner->response.reason));
    if (result == MOCRA_OK && loop->window.path != NULL && owner->proxy == NULL) window_secured(loop, item);
    if (result == MOCRA_OK)
        connection_event(loop, item,
                         (mocra_connection_event){.type = MOCRA_EVENT_HANDSHAKEN,
                                                  .multiplexed = mocra_tls_is_http2(item->tls)});
    else if (result < 0)
        fail(loop, item, result);
    else
        connection_send_more(loop, item);
}

void receive_bytes(mocra_loop *loop, connection *item, const uint8_t *data, size_t length, uint32_t buffer) {
    if (item->machine.state == MOCRA_CONNECTION_NEGOTIATING) {
        proxy_received(loop, item, data, length);
        return;
    }
    if (item->tls == NULL && item->machine.state == MOCRA_CONNECTION_HANDSHAKING) {
        // Our handshake has not started, so these bytes are unsolicited.
        fail(loop, item, MOCRA_ERR_TLS_PROTOCOL);
        return;
    }
    if (item->tls == NULL) {
        deliver(loop, item, data, length, buffer);
        return;
    }
    mocra_tls_input(item->tls, data, length);
    if (item->machine.state == MOCRA_CONNECTION_HANDSHAKING) receive_handshake(loop, item);
    if (item->machine.state == MOCRA_CONNECTION_HANDSHAKING ||
        item->machine.state == MOCRA_CONNECTION_CLOSING)
        return;
    deliver_decrypted(loop, item);
}

void receive_end(mocra_loop *loop, connection *item, bool authenticated) {
    mocra_connection_event event = {.type = MOCRA_EVENT_END};
    if (item->machine.state == MOCRA_CONNECTION_RESPONDING && !item->awaits_upload) {
        fetch *owner = fetch_at(loop, item->fetch);
        if (owner->response.head != NULL && mocra_http1_body_eof(&owner->framing) == MOCRA_OK) {
            // Without close_notify, a close-delimited body may be truncated (RFC 9112 §9.8).
            complete(loop, item, owner, false, !authenticated);
            return;
        }
    }
    connection_event(loop, item, event);
}
