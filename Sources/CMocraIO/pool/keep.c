// Connection lifetime: the maximum age, and the server's Keep-Alive header (RFC 2068 §19.7.1.1, still in use:
// `timeout` in seconds, `max` in requests).
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "../http2/http2.h"

// A connection is dropped this long before the server's own timeout.
#define MARGIN_NS 500000000u
#define SECONDS_MAX 86400u
#define LINGER_NS 5000000000ull
// A connection lingers again while the server has not acknowledged everything, up to this many times in all.
#define LINGERS_MAX 12u

// The value of `name=` in a parameter list, capped at `max`; UINT32_MAX if it is absent.
static uint32_t parameter(const uint8_t *value, size_t length, const char *name, uint32_t max) {
    size_t size = strlen(name);
    for (size_t at = 0; at < length;) {
        size_t end = at;
        while (end < length && value[end] != ',') end++;
        while (at < end && (value[at] == ' ' || value[at] == '\t')) at++;
        if (end - at > size && value[at + size] == '=' &&
            strncasecmp((const char *)value + at, name, size) == 0) {
            uint32_t number = 0;
            size_t digit = at + size + 1;
            for (; digit < end && value[digit] >= '0' && value[digit] <= '9'; digit++)
                number = number >= max ? max : number * 10 + (uint32_t)(value[digit] - '0');
            if (digit > at + size + 1) return number < max ? number : max;
        }
        at = end + 1;
    }
    return UINT32_MAX;
}

// Reads Keep-Alive from the first response only, since servers repeat the same values.
static void read_hint(mocra_loop *loop, connection *item) {
    item->keep_ns = UINT64_MAX;
    item->uses_left = UINT32_MAX;
    const mocra_response *response = &fetch_at(loop, item->fetch)->response;
    if (response->head == NULL) return;
    mocra_span span = mocra_http1_find(response->head, response->head_data, "keep-alive", 10).value;
    if (span.length == 0) return;
    const uint8_t *value = response->head_data + span.offset;
    uint32_t seconds = parameter(value, span.length, "timeout", SECONDS_MAX);
    if (seconds != UINT32_MAX) item->keep_ns = seconds > 0 ? seconds * 1000000000ull - MARGIN_NS : 0;
    uint32_t uses = parameter(value, span.length, "max", UINT32_MAX - 1);
    // `max` counts the requests after this one.
    if (uses < UINT32_MAX - 1) item->uses_left = uses + 1;
}

bool keep_allows(mocra_loop *loop, connection *item) {
    if (!item->machine.reused) read_hint(loop, item);
    if (item->uses_left != UINT32_MAX) item->uses_left--;
    uint64_t age_max = loop->options.pool_max_age_ns;
    return item->pooled && item->uses_left > 0 && item->keep_ns > 0 &&
           (age_max == 0 || loop->now - item->opened_ns < age_max);
}

void keep_begin(mocra_loop *loop, connection *item) {
    uint64_t left = item->keep_ns;
    uint64_t age_max = loop->options.pool_max_age_ns;
    uint64_t age = loop->now - item->opened_ns;
    if (age_max > 0 && (age < age_max ? age_max - age : 0) < left) left = age < age_max ? age_max - age : 0;
    // The pool enforces pool_idle_ns itself, so only a shorter time needs a timer.
    item->keep_until = left < loop->options.pool_idle_ns ? loop->now + left : MOCRA_NEVER;
    if (item->keep_until == MOCRA_NEVER) return;
    // If allocation fails, only the pool's limit applies.
    if (mocra_timers_reserve(&loop->keeps, loop->connections_capacity) == MOCRA_OK)
        mocra_timers_set(&loop->keeps, item->index, item->keep_until);
}

void keep_linger(mocra_loop *loop, connection *item) {
    if (mocra_timers_reserve(&loop->keeps, loop->connections_capacity) != MOCRA_OK) return;
    item->lingers = LINGERS_MAX;
    mocra_timers_set(&loop->keeps, item->index, loop->now + LINGER_NS);
}

static bool is_lingering(const connection *item) {
    return item->lingers > 0 && item->machine.state == MOCRA_CONNECTION_MULTIPLEXED;
}

static void end_linger(mocra_loop *loop, connection *item) {
    item->lingers = socket_has_unacknowledged(item->fd) ? (uint8_t)(item->lingers - 1) : 0;
    if (item->lingers > 0) mocra_timers_set(&loop->keeps, item->index, loop->now + LINGER_NS);
    if (http2_is_spent(item->http2))
        connection_event(loop, item, (mocra_connection_event){.type = MOCRA_EVENT_EVICT});
}

bool keep_defers_eviction(mocra_loop *loop, connection *item) {
    if (!is_lingering(item)) return false;
    item->http2->is_retired = true;
    keep_unpool(loop, item);
    return true;
}

void keep_await_lingering(mocra_loop *loop) {
    for (uint32_t i = 0; i < loop->connections_made; i++)
        while (is_lingering(connection_at(loop, i))) (void)mocra_loop_turn(loop, LINGER_NS, NULL, 0);
}

void keep_expire(mocra_loop *loop) {
    for (;;) {
        uint32_t index = mocra_timers_expire(&loop->keeps, loop->now);
        if (index == MOCRA_NONE) return;
        // The timer is stale if the connection has been reused since.
        connection *item = connection_at(loop, index);
        if (is_lingering(item)) end_linger(loop, item);
        if (item->machine.state == MOCRA_CONNECTION_IDLE && item->keep_until <= loop->now)
            connection_event(loop, item, (mocra_connection_event){.type = MOCRA_EVENT_EVICT});
    }
}

void keep_unpool_events(mocra_loop *loop, connection *item, const fetch *owner) {
    static const char events[] = "text/event-stream";
    if (!item->pooled || !mocra_pool_is_crowded(loop->pool, item->origin)) return;
    const uint8_t *head = owner->response.head_data;
    mocra_span type = mocra_http1_find(owner->response.head, head, "content-type", 12).value;
    if (type.length < strlen(events) ||
        strncasecmp((const char *)head + type.offset, events, strlen(events)) != 0)
        return;
    keep_unpool(loop, item);
}

void keep_unpool(mocra_loop *loop, connection *item) {
    if (!item->pooled) return;
    mocra_pool_decision decision;
    item->pooled = false;
    mocra_pool_closed(loop->pool, item->index, &decision);
    fetch_run_decision(loop, &decision);
}
