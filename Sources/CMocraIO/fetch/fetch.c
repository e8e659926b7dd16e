// Fetch slots: from the written request to the completion. A fetch resolves its host, waits for a connection,
// is served by it, and holds what it received until the caller releases it.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../pool/pool.h"
#include "../window/window.h"

// The buffer size that a slot keeps for its next fetch, so that steady traffic does not allocate.
#define KEPT_BYTES_MAX (64u << 10)

static uint64_t token_of(const fetch *item) {
    return (uint64_t)item->generation << 32 | item->index;
}

fetch *fetch_at(mocra_loop *loop, uint32_t index) {
    MOCRA_ASSERT(index < loop->fetches_made);
    return &loop->fetch_chunks[index / FETCHES_PER_CHUNK][index % FETCHES_PER_CHUNK];
}

fetch *fetch_of(mocra_loop *loop, uint64_t token) {
    fetch *item = fetch_at(loop, (uint32_t)token);
    MOCRA_ASSERT(item->generation == (uint32_t)(token >> 32) && item->state != FETCH_FREE);
    return item;
}

static int make_chunk(mocra_loop *loop) {
    if (loop->fetches_made + FETCHES_PER_CHUNK > loop->options.fetches_max + FETCHES_PER_CHUNK - 1)
        return MOCRA_ERR_BUSY;
    if (mocra_timers_reserve(&loop->timers, loop->fetches_made + FETCHES_PER_CHUNK) != MOCRA_OK)
        return MOCRA_ERR_MEMORY;
    size_t size = (loop->fetch_chunks_count + 1) * sizeof(fetch *);
    fetch **chunks = realloc(loop->fetch_chunks, size);
    if (chunks == NULL) return MOCRA_ERR_MEMORY;
    loop->fetch_chunks = chunks;
    fetch *chunk = calloc(FETCHES_PER_CHUNK, sizeof(fetch));
    if (chunk == NULL) return MOCRA_ERR_MEMORY;
    chunks[loop->fetch_chunks_count++] = chunk;
    for (uint32_t i = 0; i < FETCHES_PER_CHUNK; i++) {
        uint32_t reversed = FETCHES_PER_CHUNK - 1 - i;
        chunk[reversed].index = loop->fetches_made + reversed;
        chunk[reversed].connection = MOCRA_NONE;
        chunk[reversed].head_buffer = MOCRA_NONE;
        chunk[reversed].next = loop->fetches_free;
        loop->fetches_free = chunk[reversed].index;
    }
    loop->fetches_made += FETCHES_PER_CHUNK;
    return MOCRA_OK;
}

int mocra_fetch_begin(mocra_loop *loop, uint32_t request_capacity, uint64_t *token, uint8_t **request) {
    if (loop->fetches_used >= loop->options.fetches_max) return MOCRA_ERR_BUSY;
    if (loop->fetches_free == MOCRA_NONE) {
        int result = make_chunk(loop);
        if (result != MOCRA_OK) return result;
    }
    fetch *item = fetch_at(loop, loop->fetches_free);
    item->request.length = 0;
    int result = mocra_bytes_reserve(&item->request, request_capacity);
    if (result != MOCRA_OK) return result;
    loop->fetches_free = item->next;
    loop->fetches_used++;
    item->state = FETCH_BEGUN;
    *token = token_of(item);
    *request = item->request.data;
    return MOCRA_OK;
}

void fetch_set_timer(mocra_loop *loop, fetch *item) {
    uint64_t deadline =
        item->phase_deadline < item->total_deadline ? item->phase_deadline : item->total_deadline;
    mocra_timers_set(&loop->timers, item->index,
                     item->liveness_deadline < deadline ? item->liveness_deadline : deadline);
}

void fetch_set_phase(mocra_loop *loop, fetch *item, fetch_phase phase) {
    uint64_t duration = phase == PHASE_CONNECT      ? item->connect_ns
                        : phase == PHASE_CONTINUE   ? CONTINUE_NS
                        : phase == PHASE_FIRST_BYTE ? item->first_byte_ns
                                                    : item->idle_ns;
    item->phase = (uint8_t)phase;
    item->phase_deadline = loop->now + duration;
    item->slow_deadline = MOCRA_NEVER;
    if (phase == PHASE_IDLE && item->min_bytes_per_s > 0) {
        uint64_t earned = (uint64_t)((double)item->response.wire_bytes / (double)item->min_bytes_per_s * 1e9);
        item->slow_deadline = item->response.first_byte_ns + SLOW_GRACE_NS + earned + item->paused_ns;
        if (item->slow_deadline < item->phase_deadline) item->phase_deadline = item->slow_deadline;
    }
    item->liveness_deadline = phase == PHASE_FIRST_BYTE ? liveness_test_time(loop, item) : MOCRA_NEVER;
    fetch_set_timer(loop, item);
}

static void take_options(const mocra_loop *loop, fetch *item, const mocra_fetch_options *options) {
    item->tag = options->tag;
    item->secure = options->secure;
    item->head = options->head;
    item->repeatable = options->repeatable && !options->stream_content;
    item->notify_requested = options->notify_requested;
    item->retried = item->refused = item->downgraded = item->was_held = false;
    item->check = (uint8_t)options->check;
    item->wants_fresh = options->fresh || options->check == MOCRA_CHECK_CONNECTION;
    item->refusals = 0;
    item->failovers = 0;
    item->upgrades = options->upgrades;
    item->http2 = options->http2 && options->secure && !options->upgrades;
    item->resends = options->resends;
    item->idempotent = options->idempotent;
    item->uses_search = options->uses_search;
    item->may_send = options->may_send;
    item->may_send_context = options->may_send_context;
    item->media_bytes_max = options->media_bytes_max;
    item->html_bytes_max = options->html_bytes_max;
    item->json_bytes_max = options->json_bytes_max;
    item->keeps_encoded = options->keeps_encoded && !options->stream_body;
    item->port = options->port;
    item->streams_body = options->stream_body;
    item->is_spooled = false;
    item->content_open = item->streams_content = options->stream_content;
    item->content_chunked = options->content_chunked;
    item->lookup_only = options->lookup_only;
    item->expect_bytes = options->expect_bytes;
    item->wants_room = false;
    item->body_bytes_max =
        options->body_bytes_max > 0 ? options->body_bytes_max : loop->options.body_bytes_max;
    item->min_bytes_per_s = options->min_bytes_per_s;
    item->held_bytes = item->paused_ns = 0;
    item->connect_ns = options->connect_ns;
    item->first_byte_ns = options->first_byte_ns;
    item->idle_ns = options->idle_ns;
    item->total_ns = options->total_ns;
    item->decoding = (uint8_t)options->decoding;
    item->keeps_trailers = options->keeps_trailers;
    item->total_to_head = options->total_to_head;
    item->tells_refusal = options->tells_refusal;
    item->finishes_upload = options->finishes_upload;
    item->unpools_events = options->unpools_events && options->stream_body;
    item->keeps_partial = options->keeps_partial && options->stream_body;
    item->unix_length = 0;
}

static int take_unix_path(fetch *item, const char *path) {
    size_t length = strlen(path);
    if (length == 0 || length > MOCRA_UNIX_PATH_BYTES_MAX || item->proxy != NULL) return MOCRA_ERR_ARGUMENT;
    memcpy(item->unix_path, path, length);
    item->unix_length = (uint8_t)length;
    return MOCRA_OK;
}

void mocra_fetch_start(mocra_loop *loop, uint64_t token, uint32_t request_length,
                       const mocra_fetch_options *options) {
    fetch *item = fetch_of(loop, token);
    MOCRA_ASSERT(item->state == FETCH_BEGUN && request_length <= item->request.capacity);
    // The caller may have been busy since the turn began.
    loop_read_clock(loop);
    item->request.length = request_length;
    take_options(loop, item, options);
    item->addresses.count = 0;
    memset(&item->response, 0, offsetof(mocra_response, reason) + 1);
    item->response.started_ns = loop->now;
    loop->fetches_active++;
    if (options->total_ns == 0) {
        // A zero timeout always fails, even if the fetch could have been instant.
        fetch_finish(loop, item, MOCRA_ERR_TOTAL_TIMEOUT);
        return;
    }
    if (options->host_length == 0 || options->host_length > HOST_BYTES_MAX) {
        fetch_finish(loop, item, MOCRA_ERR_DNS_NAME);
        return;
    }
    item->host_length = (uint16_t)options->host_length;
    memcpy(item->host, options->host, options->host_length);
    item->host[options->host_length] = '\0';
    if (item->http2) http2_fallback_apply(loop, item);
    int result = options->proxy != NULL ? proxy_take(loop, item, options->proxy) : MOCRA_OK;
    if (result == MOCRA_OK && options->unix_path != NULL) result = take_unix_path(item, options->unix_path);
    if (result != MOCRA_OK) {
        fetch_finish(loop, item, result);
        return;
    }
    // A health check must not queue behind the fetches that it diagnoses, and an upgraded connection would
    // hold its slot indefinitely.
    bool is_exempt = loop->window.path == NULL || item->check != MOCRA_CHECK_NONE || item->upgrades;
    if (is_exempt || window_enter(loop, item)) fetch_launch(loop, item);
}

void fetch_launch(mocra_loop *loop, fetch *item) {
    item->response.started_ns = loop->now;
    item->total_deadline = loop->now + item->total_ns;
    item->liveness_deadline = MOCRA_NEVER;
    // With a connection at hand no address is needed.
    uint8_t key[POOL_KEY_BYTES_MAX];
    bool may_reuse = !item->lookup_only && !item->wants_fresh;
    if (may_reuse && mocra_pool_has_open(loop->pool, key, proxy_pool_key(item, key)))
        fetch_acquire(loop, item);
    else
        fetch_resolve(loop, item);
}

// After this many timeouts the resolver itself may be down, so only the name as written is still tried.
#define SEARCH_SILENCES_MAX 2

// Looks up the next candidate for the name of the origin or the proxy. False when none is left.
static bool resolve_next(mocra_loop *loop, fetch *item) {
    bool is_proxy = item->proxy != NULL && item->proxy->asks_host;
    const uint8_t *name = is_proxy ? item->proxy->host : (const uint8_t *)item->host;
    size_t length = is_proxy ? item->proxy->host_length : item->host_length;
    uint16_t port = is_proxy ? item->proxy->port : item->port;
    if (item->search == NULL && (is_proxy || item->uses_search))
        item->search = mocra_resolver_search(loop->resolver, name, length, port, loop->now);
    char candidate[MOCRA_DNS_NAME_MAX + 1];
    if (item->search != NULL) {
        size_t written = length;
        do {
            length = mocra_dns_search_next(item->search, name, written, &item->search_next, candidate);
        } while (length > written && item->search_silences >= SEARCH_SILENCES_MAX);
        if (length == 0) return false;
        item->is_in_search_domain = length > written;
        name = (const uint8_t *)candidate;
    }
    uint64_t failed_ns = addresses_all_failed_ns(loop, item);
    if (failed_ns != 0) mocra_resolver_refresh(loop->resolver, name, length, failed_ns, loop->now);
    bool is_top_level = item->check == MOCRA_CHECK_TOP_LEVEL;
    int result = is_top_level || item->check == MOCRA_CHECK_SIBLING
                     ? mocra_resolver_check(loop->resolver, name, length, port, is_top_level, item->index,
                                            loop->now, &item->addresses)
                     : mocra_resolver_resolve(loop->resolver, name, length, port, item->index, loop->now,
                                              &item->addresses);
    if (result != MOCRA_MORE) fetch_resolved(loop, item->index, result, &item->addresses);
    return true;
}

void fetch_resolve(mocra_loop *loop, fetch *item) {
    mocra_resolver_cancel(loop->resolver, item->index);
    item->state = FETCH_RESOLVING;
    item->search = NULL;
    item->search_next = 0;
    item->search_silences = 0;
    item->search_failed = item->is_in_search_domain = false;
    fetch_set_phase(loop, item, PHASE_CONNECT);
    if (item->unix_length > 0) {
        item->addresses.count = 1;
        item->addresses.list[0] = (mocra_address){.any.sa_family = AF_UNIX};
        fetch_resolved(loop, item->index, MOCRA_OK, &item->addresses);
        return;
    }
    bool has_candidate = resolve_next(loop, item);
    MOCRA_ASSERT(has_candidate);
}

bool fetch_skip_silent_domain(mocra_loop *loop, fetch *item) {
    if (item->state != FETCH_RESOLVING || !item->is_in_search_domain) return false;
    mocra_resolver_cancel(loop->resolver, item->index);
    item->search_silences++;
    fetch_set_phase(loop, item, PHASE_CONNECT);
    return resolve_next(loop, item);
}

void fetch_resolved(void *context, uint32_t index, int error, const mocra_addresses *addresses) {
    mocra_loop *loop = context;
    fetch *item = fetch_at(loop, index);
    if (item->state != FETCH_RESOLVING) {
        race_update_addresses(loop, item, addresses);
        return;
    }
    if (error == MOCRA_ERR_DNS_TIMEOUT && fetch_skip_silent_domain(loop, item)) return;
    if (item->search != NULL && (error == MOCRA_ERR_DNS_NAME || error == MOCRA_ERR_DNS_FAILED)) {
        if (error == MOCRA_ERR_DNS_FAILED) item->search_failed = true;
        if (resolve_next(loop, item)) return;
        // The name may exist in the domain whose server failed, so a retry is worthwhile.
        if (item->search_failed) error = MOCRA_ERR_DNS_FAILED;
        if (item->search_silences > 0) error = MOCRA_ERR_DNS_TIMEOUT;
    }
    if (item->proxy != NULL && item->proxy->asks_host) {
        error = proxy_error(item, error);
    } else if (item->proxy != NULL && error == MOCRA_OK) {
        error = proxy_take_target(loop, item, addresses);
        if (error == MOCRA_OK) {
            fetch_resolve(loop, item);
            return;
        }
    }
    if (error != MOCRA_OK) {
        if (error == MOCRA_ERR_DNS_TIMEOUT && item->check == MOCRA_CHECK_NONE &&
            dns_shared_is_overloaded(mocra_resolver_shared(loop->resolver), loop->now))
            fetch_note_overload(item, MANY_LOOKUPS);
        fetch_finish(loop, item, error);
        return;
    }
    if (addresses != &item->addresses) item->addresses = *addresses;
    item->response.resolved_ns = loop->now;
    if (item->lookup_only) {
        addresses_order(loop, item);
        item->response.address = item->addresses.list[0];
        item->parsed.status = 0;
        fetch_finish(loop, item, MOCRA_OK);
        return;
    }
    fetch_acquire(loop, item);
}

void fetch_acquire(mocra_loop *loop, fetch *item) {
    uint8_t key[POOL_KEY_BYTES_MAX];
    size_t key_length = proxy_pool_key(item, key);
    bool fresh = (item->retried || item->refused || item->wants_fresh) && !item->sharing.joins;
    item->sharing.joins = false;
    if (loop->leaders > 0 && (fresh || !mocra_pool_has_open(loop->pool, key, key_length)) &&
        sharing_follow(loop, item))
        return;
    uint32_t origin;
    mocra_pool_decision decision;
    int result = mocra_pool_origin(loop->pool, key, key_length, &origin);
    // A forward proxy's connections serve all origins, so the per-origin limit does not apply.
    if (result == MOCRA_OK && proxy_is_forward(item))
        mocra_pool_set_limit(loop->pool, origin, loop->options.connections_max);
    if (result == MOCRA_OK) result = mocra_pool_acquire(loop->pool, origin, item->index, fresh, &decision);
    if (result != MOCRA_OK) {
        fetch_finish(loop, item, result);
        return;
    }
    // Only the total timeout applies while waiting for the pool.
    item->state = FETCH_WAITING;
    item->phase_deadline = MOCRA_NEVER;
    mocra_timers_set(&loop->timers, item->index, item->total_deadline);
    fetch_run_decision(loop, &decision);
}

void fetch_run_decision(mocra_loop *loop, const mocra_pool_decision *first) {
    mocra_pool_decision decision = *first;
    for (;;) {
        if (decision.evict != MOCRA_NONE) {
            connection *evicted = connection_at(loop, decision.evict);
            evicted->pooled = false;
            connection_event(loop, evicted, (mocra_connection_event){.type = MOCRA_EVENT_EVICT});
        }
        if (decision.action == MOCRA_POOL_USE)
            connection_assign(loop, connection_at(loop, decision.connection), fetch_at(loop, decision.fetch));
        if (decision.action != MOCRA_POOL_CONNECT) return;
        fetch *item = fetch_at(loop, decision.fetch);
        int result = race_start(loop, decision.origin, item);
        if (result == MOCRA_OK) return;
        race_give_back(loop, decision.origin, item, result, &decision);
    }
}

void fetch_try_again(mocra_loop *loop, fetch *item) {
    if (item->throttled_ns != 0) window_unthrottle(loop, item);
    if (item->request.length == 0) {
        fetch_finish(loop, item, MOCRA_ERR_MEMORY);
        return;
    }
    // A fetch that used a pooled connection was never resolved.
    if (item->addresses.count > 0)
        fetch_acquire(loop, item);
    else
        fetch_resolve(loop, item);
}

static void keep_small(mocra_bytes *bytes) {
    bytes->length = 0;
    if (bytes->capacity > KEPT_BYTES_MAX) mocra_bytes_free(bytes);
}

void fetch_reset_response(mocra_loop *loop, fetch *item) {
    if (item->head_buffer != MOCRA_NONE) buffer_release(loop, item->head_buffer);
    item->head_buffer = MOCRA_NONE;
    for (uint32_t i = item->segments_taken; i < item->segment_count; i++)
        if (item->segment_buffers[i] != MOCRA_NONE) buffer_release(loop, item->segment_buffers[i]);
    item->segment_count = item->segments_taken = 0;
    item->window_debt = 0;
    item->is_paused = false;
    item->interim_responses = 0;
    item->copying = false;
    keep_small(&item->head_copy);
    keep_small(&item->body);
    keep_small(&item->encoded);
    item->trailers.length = 0;
    item->response.encoded_body = item->response.trailers = (mocra_slice){0};
    mocra_decoder_destroy(item->decoder);
    item->decoder = NULL;
    if (item->response.certificate != NULL) mocra_certificate_release(item->response.certificate);
    item->response.certificate = NULL;
    item->response.head = NULL;
    item->response.head_data = NULL;
    item->response.segments = NULL;
    item->response.segment_count = 0;
    item->response.body_bytes = 0;
    item->response.wire_bytes = 0;
    item->response.flags = 0;
}

void fetch_finish(mocra_loop *loop, fetch *item, int error) {
    MOCRA_ASSERT(item->state != FETCH_FREE && item->state != FETCH_FINISHED &&
                 item->connection == MOCRA_NONE);
    mocra_timers_clear(&loop->timers, item->index);
    mocra_resolver_cancel(loop->resolver, item->index);
    if (loop->window.path != NULL) window_leave(loop, item, error);
    bool is_withdrawn = error == MOCRA_ERR_CANCELLED || error == MOCRA_ERR_TOTAL_TIMEOUT;
    sharing_leave(loop, item, is_withdrawn ? SHARING_WITHDRAWN : SHARING_FAILED);
    if (error != MOCRA_OK) addresses_note_error(loop, item, error);
    if (error != MOCRA_OK && item->downgraded) http2_fallback_failed(loop, item, error);
    if (error == MOCRA_ERR_HEADER_TOO_LARGE)
        snprintf(item->response.reason, sizeof(item->response.reason), "%u bytes (max_header_size raises it)",
                 loop->options.header_bytes_max);
    bool is_kept = item->keeps_partial && item->response.head != NULL;
    if (error != MOCRA_OK && !is_kept) fetch_reset_response(loop, item);
    item->state = FETCH_FINISHED;
    item->error = error;
    item->response.finished_ns = loop->now;
    loop->fetches_active--;
    item->next = MOCRA_NONE;
    if (loop->completed_last != MOCRA_NONE)
        fetch_at(loop, loop->completed_last)->next = item->index;
    else
        loop->completed_first = item->index;
    loop->completed_last = item->index;
}

void fetch_note_requested(mocra_loop *loop, fetch *item) {
    if (!item->notify_requested || item->is_noted) return;
    item->is_noted = true;
    item->next_noted = loop->noted_first;
    loop->noted_first = item->index;
}

void fetch_end(mocra_loop *loop, fetch *item, uint8_t event, int error) {
    switch ((fetch_state)item->state) {
    case FETCH_QUEUED:
    case FETCH_RESOLVING:
    case FETCH_FOLLOWING:
        fetch_finish(loop, item, error);
        return;
    case FETCH_WAITING:
        mocra_pool_cancel(loop->pool, item->index);
        fetch_finish(loop, item, error);
        return;
    case FETCH_CONNECTING:
        race_stop(loop, item, error);
        return;
    case FETCH_ACTIVE:
        if (connection_at(loop, item->connection)->http2 != NULL)
            http2_end(loop, connection_at(loop, item->connection), item, error);
        else
            connection_event(loop, connection_at(loop, item->connection),
                             (mocra_connection_event){.type = event, .error = error});
        return;
    case FETCH_FREE:
    case FETCH_BEGUN:
    case FETCH_FINISHED:
        return;
    }
}

void fetch_fail(mocra_loop *loop, fetch *item, int error) {
    fetch_end(loop, item, MOCRA_EVENT_FAILED, error);
}

void mocra_fetch_cancel(mocra_loop *loop, uint64_t token) {
    fetch *item = fetch_of(loop, token);
    MOCRA_ASSERT(item->state != FETCH_BEGUN);
    fetch_end(loop, item, MOCRA_EVENT_CANCEL, MOCRA_ERR_CANCELLED);
}

void mocra_fetch_lift_total_timeout(mocra_loop *loop, uint64_t token) {
    fetch *item = fetch_of(loop, token);
    if (item->state != FETCH_ACTIVE) return;
    // Only a body that goes to disk may take any time.
    if (item->has_place) window_spool(loop, item);
    item->total_ns = MOCRA_TIMEOUT_NS_MAX;
    item->total_deadline = loop->now + item->total_ns;
    fetch_set_timer(loop, item);
}

void mocra_loop_cancel_all(mocra_loop *loop) {
    for (uint32_t i = 0; i < loop->fetches_made; i++)
        fetch_end(loop, fetch_at(loop, i), MOCRA_EVENT_CANCEL, MOCRA_ERR_CANCELLED);
}

const mocra_response *mocra_fetch_response(mocra_loop *loop, uint64_t token) {
    fetch *item = fetch_of(loop, token);
    MOCRA_ASSERT(item->state == FETCH_FINISHED || (item->streams_body && item->response.head != NULL));
    return &item->response;
}

void mocra_fetch_release(mocra_loop *loop, uint64_t token) {
    fetch *item = fetch_of(loop, token);
    MOCRA_ASSERT((item->state == FETCH_FINISHED && item->notices == 0) || item->state == FETCH_BEGUN);
    fetch_reset_response(loop, item);
    if (item->reserved_bytes > 0) window_free_memory(item);
    proxy_forget(item);
    keep_small(&item->request);
    keep_small(&item->content);
    item->state = FETCH_FREE;
    item->generation++;
    item->next = loop->fetches_free;
    loop->fetches_free = item->index;
    loop->fetches_used--;
}
