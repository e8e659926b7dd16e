// Lets `www.HOST` and `HOST` share an HTTP/2 connection (RFC 9113 §9.1.1), which saves a TLS handshake for
// the most common redirect. A loop has one set of roots and one client certificate, so those always match.
#include <string.h>

#include "http2.h"

static const char prefix[] = "www.";
enum { PREFIX_BYTES = sizeof(prefix) - 1 };

// Writes the fetch's host with the prefix added or removed, and returns its length.
static size_t twin_host(const fetch *item, char twin[PREFIX_BYTES + HOST_BYTES_MAX]) {
    if (item->host_length > PREFIX_BYTES && memcmp(item->host, prefix, PREFIX_BYTES) == 0) {
        memcpy(twin, item->host + PREFIX_BYTES, item->host_length - PREFIX_BYTES);
        return item->host_length - PREFIX_BYTES;
    }
    memcpy(twin, prefix, PREFIX_BYTES);
    memcpy(twin + PREFIX_BYTES, item->host, item->host_length);
    return PREFIX_BYTES + (size_t)item->host_length;
}

static bool is_same_address(const mocra_address *a, const mocra_address *b) {
    if (a->any.sa_family != b->any.sa_family) return false;
    if (a->any.sa_family == AF_INET) return a->v4.sin_addr.s_addr == b->v4.sin_addr.s_addr;
    return IN6_ARE_ADDR_EQUAL(&a->v6.sin6_addr, &b->v6.sin6_addr);
}

static bool can_carry(const connection *carrier, const fetch *item) {
    if (carrier->http2 == NULL) return false;
    for (uint32_t i = 0; i < item->addresses.count; i++)
        if (is_same_address(&item->addresses.list[i], &carrier->address))
            return mocra_tls_covers(carrier->tls, item->host, item->host_length);
    return false;
}

size_t http2_sharing_key(mocra_loop *loop, const fetch *item, uint8_t key[POOL_KEY_BYTES_MAX]) {
    // Behind a proxy the address is unknown. A request must be safe to send again if the server resets it.
    if (!item->http2 || item->proxy != NULL || !item->idempotent || item->streams_content) return 0;
    if (mocra_pool_first_open(loop->pool, key, proxy_pool_key(item, key)) != MOCRA_NONE) return 0;
    char twin[PREFIX_BYTES + HOST_BYTES_MAX];
    size_t twin_length = twin_host(item, twin);
    if (twin_length > HOST_BYTES_MAX || http2_fallback_is_unshared(loop, item)) return 0;
    // How the twin was resolved does not matter, since its address is compared.
    for (int uses_search = 0; uses_search <= 1; uses_search++) {
        size_t length = proxy_pool_key_of(item, twin, twin_length, uses_search, key);
        uint32_t open = mocra_pool_first_open(loop->pool, key, length);
        if (open != MOCRA_NONE && can_carry(connection_at(loop, open), item)) return length;
    }
    return 0;
}
