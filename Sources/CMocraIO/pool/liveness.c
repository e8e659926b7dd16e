// Finds pooled connections that a NAT or load balancer has forgotten. Nothing comes back on those, not even a
// reset, so without a test their requests would look like timeouts of the site.
#include "../http2/http2.h"
#include "../window/tcp_facts.h"

// How long a response may take before its connection is tested.
#define PATIENCE_NS 3000000000u
// A peer that has acknowledged none of this many retransmissions is gone.
#define TIMEOUTS_MIN 2u
// How long a PING may stay unanswered. The server may only be busy, so requests that cannot be repeated on
// another connection wait for their own timeout, unless TCP gets no acknowledgement either.
#define PING_NS 7000000000ull
#define LAST_PING_NS 20000000000ull
#define PING_CHECK_NS 1000000000u

uint64_t liveness_test_time(const mocra_loop *loop, const fetch *item) {
    if ((item->response.flags & MOCRA_RESPONSE_REUSED) == 0 || item->total_deadline <= loop->now)
        return MOCRA_NEVER;
    uint64_t left = item->total_deadline - loop->now;
    uint64_t wait = (left < item->first_byte_ns ? left : item->first_byte_ns) / 2;
    return loop->now + (wait < PATIENCE_NS ? wait : PATIENCE_NS);
}

static bool is_silent_since(const connection *carrier, uint64_t instant) {
    return instant != 0 && carrier->received_ns <= instant && carrier->throttled == 0;
}

// What has lost one connection has probably lost the origin's idle ones too.
static void close_idle_siblings(mocra_loop *loop, const connection *lost) {
    for (uint32_t i = 0; lost->pooled && i < loop->connections_made; i++) {
        connection *other = connection_at(loop, i);
        if (!other->pooled || other->origin != lost->origin) continue;
        if (other->http2 != NULL ? other->http2->streams == 0 : other->machine.state == MOCRA_CONNECTION_IDLE)
            connection_event(loop, other, (mocra_connection_event){.type = MOCRA_EVENT_EVICT});
    }
}

static void give_up(mocra_loop *loop, connection *carrier) {
    close_idle_siblings(loop, carrier);
    connection_event(
        loop, carrier,
        (mocra_connection_event){.type = MOCRA_EVENT_FAILED, .error = MOCRA_ERR_CONNECTION_LOST});
}

static bool are_all_repeatable(mocra_loop *loop, const http2_session *session) {
    for (uint32_t index = session->streams_first; index != MOCRA_NONE;) {
        const fetch *item = fetch_at(loop, index);
        if (!item->idempotent || item->streams_content || item->retried || item->response.head != NULL)
            return false;
        index = item->stream_next;
    }
    return true;
}

// A blocked server looks like a proxy that has lost its other side: TCP acknowledges, and nothing answers. So
// the server gets half of the request's time, and a new connection gets the rest.
static bool has_spent_half(const mocra_loop *loop, const fetch *item) {
    uint64_t spent_ns = loop->now - item->response.requested_ns;
    return spent_ns >= item->first_byte_ns / 2 || loop->now + spent_ns >= item->total_deadline;
}

void liveness_test(mocra_loop *loop, fetch *item) {
    connection *carrier = connection_at(loop, item->connection);
    if (!is_silent_since(carrier, item->response.requested_ns)) return;
    http2_session *session = carrier->http2;
    bool is_lost = tcp_facts_read(carrier->fd).timeouts >= TIMEOUTS_MIN;
    if (session != NULL && is_silent_since(carrier, session->pinged_ns)) {
        // The PING may still be queued behind an upload.
        if (!is_lost && socket_has_unacknowledged(carrier->fd)) session->pinged_ns = loop->now;
        uint64_t waited_ns = loop->now - session->pinged_ns;
        if (waited_ns >= PING_NS) http2_retire(session);
        is_lost = are_all_repeatable(loop, session)
                      ? waited_ns >= PING_NS && (is_lost || has_spent_half(loop, item))
                      : is_lost && waited_ns >= LAST_PING_NS;
    }
    if (is_lost) {
        give_up(loop, carrier);
    } else if (session != NULL) {
        http2_ping(session);
        item->liveness_deadline = loop->now + PING_CHECK_NS;
        fetch_set_timer(loop, item);
    }
}

bool liveness_gives_up(mocra_loop *loop, fetch *item) {
    connection *carrier = connection_at(loop, item->connection);
    if (carrier->http2 == NULL || item->phase != PHASE_FIRST_BYTE) return false;
    uint64_t pinged_ns = carrier->http2->pinged_ns;
    if (!is_silent_since(carrier, pinged_ns) || loop->now < pinged_ns + PATIENCE_NS / 4) return false;
    give_up(loop, carrier);
    return true;
}

void liveness_stream_ends(mocra_loop *loop, connection *carrier, const fetch *owner, int error) {
    http2_session *session = carrier->http2;
    uint64_t since = owner->response.requested_ns;
    if (owner->phase == PHASE_IDLE) since = error == MOCRA_ERR_IDLE_TIMEOUT ? loop->now - owner->idle_ns : 0;
    if (!is_silent_since(carrier, since)) return;
    // A cancellation can come at any time, so it shows a dead connection only if a PING is unanswered.
    bool is_unanswered =
        is_silent_since(carrier, session->pinged_ns) && loop->now >= session->pinged_ns + PATIENCE_NS / 4;
    if (error != MOCRA_ERR_CANCELLED || is_unanswered)
        http2_retire(session);
    else
        http2_ping(session);
}
