// What happens when a fetch's timer fires, and whose fault a timeout is.
#include <poll.h>
#include <stdio.h>

#include "../pool/pool.h"
#include "../window/window.h"

// When to check again on a fetch whose timeout found unread input.
#define BACKLOG_NS 250000000u

static int phase_error(mocra_loop *loop, fetch *item) {
    if (item->phase == PHASE_FIRST_BYTE) return MOCRA_ERR_FIRST_BYTE_TIMEOUT;
    if (item->phase == PHASE_IDLE)
        return item->slow_deadline <= loop->now ? MOCRA_ERR_SLOW : MOCRA_ERR_IDLE_TIMEOUT;
    if (item->state == FETCH_RESOLVING) {
        bool is_proxy = item->proxy != NULL && item->proxy->asks_host;
        return is_proxy ? MOCRA_ERR_PROXY_TIMEOUT : MOCRA_ERR_DNS_TIMEOUT;
    }
    if (item->state == FETCH_ACTIVE) {
        uint8_t state = connection_at(loop, item->connection)->machine.state;
        if (state == MOCRA_CONNECTION_HANDSHAKING) return MOCRA_ERR_TLS_TIMEOUT;
    }
    return proxy_error(item, MOCRA_ERR_CONNECT_TIMEOUT);
}

static bool is_ready(const connection *item, short events) {
    struct pollfd entry = {.fd = item->fd, .events = events};
    return poll(&entry, 1, 0) > 0;
}

// Whether the server has responded and this loop has not got to it yet. A saturated loop can be seconds
// behind its sockets.
static bool has_backlog(mocra_loop *loop, const fetch *item) {
    if (item->state == FETCH_ACTIVE) {
        const connection *carrier = connection_at(loop, item->connection);
        return !carrier->is_paused && is_ready(carrier, POLLIN);
    }
    if (item->state != FETCH_CONNECTING) return false;
    for (uint32_t place = 0; place < MOCRA_RACE_PLACES; place++) {
        uint32_t attempt = item->attempts[place];
        if (attempt != MOCRA_NONE && is_ready(connection_at(loop, attempt), POLLOUT)) return true;
    }
    return false;
}

// Whether the DNS window has kept the fetch's look-up from having its full time.
static bool is_held_by_window(const mocra_loop *loop, const fetch *item) {
    if (item->state != FETCH_RESOLVING) return false;
    uint64_t held_until = mocra_resolver_held_until(loop->resolver, item->index);
    return held_until == MOCRA_NEVER || (held_until != 0 && loop->now < held_until + item->connect_ns);
}

// What the fetch spent its time waiting for, if that was this process and not the server; otherwise NULL.
static const char *local_wait(mocra_loop *loop, const fetch *item, int error) {
    if (item->state == FETCH_WAITING) return "no free connection";
    if (is_held_by_window(loop, item)) return MANY_LOOKUPS;
    if (item->state == FETCH_ACTIVE) {
        const connection *carrier = connection_at(loop, item->connection);
        if (carrier->handshakes == &loop->handshakes_waiting) return "too many TLS handshakes";
        if (carrier->starved) return "no free receive buffer";
    }
    if (error != MOCRA_ERR_TOTAL_TIMEOUT) return NULL;
    if (item->was_held) return MANY_LOOKUPS;
    if (item->response.first_byte_ns == 0 && has_backlog(loop, item)) return "a saturated loop";
    // Resolving, connecting and the handshake get a connect timeout each at most. The rest was queueing.
    uint64_t started = item->response.started_ns;
    uint64_t requested = item->response.requested_ns != 0 ? item->response.requested_ns : loop->now;
    uint64_t before_request = requested - started;
    bool was_queued =
        before_request / 3 > item->connect_ns && before_request > (item->total_deadline - started) / 2;
    return was_queued ? "no free connection" : NULL;
}

void fetch_deadline(mocra_loop *loop, fetch *item) {
    if (item->state == FETCH_FOLLOWING && loop->now < item->total_deadline) {
        fetch_acquire(loop, item);
        return;
    }
    // The stream could not be submitted; see fail_later in http2.c.
    if (item->state == FETCH_ACTIVE && item->stream == 0 && item->stream_error != MOCRA_OK &&
        connection_at(loop, item->connection)->http2 != NULL) {
        fetch_end(loop, item, MOCRA_EVENT_FAILED, item->stream_error);
        return;
    }
    if (item->state == FETCH_ACTIVE && item->liveness_deadline <= loop->now) {
        item->liveness_deadline = MOCRA_NEVER;
        fetch_set_timer(loop, item);
        if (!has_backlog(loop, item)) liveness_test(loop, item);
        return;
    }
    if (item->has_place && window_extends(loop, item)) return;
    if (item->phase == PHASE_CONTINUE && item->phase_deadline <= loop->now &&
        loop->now < item->total_deadline) {
        content_continue(loop, item);
        return;
    }
    bool phase_over = item->phase_deadline <= loop->now && item->phase_deadline <= item->total_deadline;
    if (item->state == FETCH_CONNECTING && !phase_over && loop->now < item->total_deadline) {
        race_tick(loop, item);
        return;
    }
    if (phase_over && loop->now < item->total_deadline &&
        (has_backlog(loop, item) || is_held_by_window(loop, item))) {
        if (is_held_by_window(loop, item)) item->was_held = true;
        item->phase_deadline = loop->now + BACKLOG_NS;
        bool is_last = item->total_deadline < item->phase_deadline;
        mocra_timers_set(&loop->timers, item->index, is_last ? item->total_deadline : item->phase_deadline);
        return;
    }
    if (phase_over && loop->now < item->total_deadline && fetch_skip_silent_domain(loop, item)) return;
    if (item->state == FETCH_ACTIVE && !has_backlog(loop, item) && liveness_gives_up(loop, item)) return;
    // A check must say what did not respond, even if the total timeout is the shorter one.
    bool blames_phase = phase_over || item->check != MOCRA_CHECK_NONE;
    int error = blames_phase ? phase_error(loop, item) : MOCRA_ERR_TOTAL_TIMEOUT;
    bool is_short = item->state == FETCH_WAITING && mocra_pool_waits_for_descriptors(loop->pool, item->index);
    if (is_short) error = loop->shortage;
    const char *cause = is_short ? NULL : local_wait(loop, item, error);
    if (cause != NULL) {
        fetch_note_overload(item, cause);
    } else if (error == MOCRA_ERR_PROXY_TIMEOUT && item->state != FETCH_ACTIVE) {
        // A timeout later in the negotiation may be the site's.
        item->response.is_proxy_unreachable = true;
        snprintf(item->response.reason, sizeof(item->response.reason), "the proxy is unreachable");
    }
    fetch_end(loop, item, MOCRA_EVENT_DEADLINE, error);
}

void fetch_note_overload(fetch *item, const char *cause) {
    item->response.is_overloaded = true;
    snprintf(item->response.reason, sizeof(item->response.reason), "local overload: %s", cause);
}
