// Origins that failed over HTTP/2 and get HTTP/1.1 for a while. The table is direct-mapped: an origin that is
// evicted fails once more and is noted again.
#include <stdlib.h>

#include "../loop/loop.h"

#define FAILURES_MAX 4096u
#define LIFETIME_NS (15 * 60 * 1000000000ull)

struct http2_failure {
    uint64_t origin;
    uint64_t expires_ns;
};

// FNV-1a of port and host.
static uint64_t origin_hash(const fetch *item) {
    uint64_t hash = (0xcbf29ce484222325u ^ item->port) * 0x100000001b3u;
    for (size_t i = 0; i < item->host_length; i++) hash = (hash ^ (uint8_t)item->host[i]) * 0x100000001b3u;
    return hash ^ hash >> 32;
}

static http2_failure *find(mocra_loop *loop, const fetch *item) {
    if (loop->http2_failures == NULL) return NULL;
    uint64_t origin = origin_hash(item);
    http2_failure *entry = &loop->http2_failures[origin % FAILURES_MAX];
    return entry->origin == origin && entry->expires_ns > loop->now ? entry : NULL;
}

void http2_fallback_note(mocra_loop *loop, const fetch *item) {
    if (loop->http2_failures == NULL) loop->http2_failures = calloc(FAILURES_MAX, sizeof(http2_failure));
    if (loop->http2_failures == NULL) return;
    uint64_t origin = origin_hash(item);
    loop->http2_failures[origin % FAILURES_MAX] = (http2_failure){origin, loop->now + LIFETIME_NS};
}

void http2_fallback_apply(mocra_loop *loop, fetch *item) {
    if (find(loop, item) == NULL) return;
    item->http2 = false;
    item->downgraded = true;
}

void http2_fallback_failed(mocra_loop *loop, const fetch *item, int error) {
    // A pooled connection has already served HTTP/1.1.
    if ((item->response.flags & MOCRA_RESPONSE_REUSED) != 0) return;
    if (error != MOCRA_ERR_TLS_PROTOCOL && error != MOCRA_ERR_NOT_HTTP && error != MOCRA_ERR_CLOSED_EARLY &&
        error != MOCRA_ERR_RESET)
        return;
    http2_failure *entry = find(loop, item);
    if (entry != NULL) entry->expires_ns = 0;
}
