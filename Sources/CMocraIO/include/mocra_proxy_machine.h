// Proxy tunnel negotiation: CONNECT (RFC 9110 §9.3.6) or SOCKS5 (RFC 1928, with RFC 1929 authentication).
// Pure: bytes in, bytes out. It buffers at most MOCRA_PROXY_ANSWER_BYTES_MAX.
#ifndef MOCRA_PROXY_MACHINE_H
#define MOCRA_PROXY_MACHINE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "mocra_address.h"
#include "mocra_decode.h"
#include "mocra_error.h"

#define MOCRA_PROXY_ANSWER_BYTES_MAX 16384u
#define MOCRA_PROXY_FIELD_BYTES_MAX 255u  // of a host, a user name, a password

typedef enum mocra_proxy_type {
    MOCRA_PROXY_FORWARD = 1,  // the request itself names the origin (absolute form); nothing is negotiated
    MOCRA_PROXY_CONNECT = 2,
    MOCRA_PROXY_SOCKS5 = 3,
} mocra_proxy_type;

// A tunnel's destination and credentials. The caller's strings must outlive the negotiation.
typedef struct mocra_proxy_target {
    uint8_t type;      // CONNECT or SOCKS5
    bool by_name;      // ask for `host`; else for `address`
    bool credentials;  // offer user name and password, which may be empty
    uint8_t host_length;
    uint8_t username_length;
    uint8_t password_length;
    uint16_t port;
    const uint8_t *host;
    const uint8_t *username;
    const uint8_t *password;
    mocra_address address;
} mocra_proxy_target;

typedef struct mocra_negotiation {
    mocra_proxy_target target;
    uint8_t state;
    uint8_t interim;    // 1xx responses skipped
    size_t scanned;     // bytes of `input` already searched for the end of the head
    mocra_bytes input;  // the response so far
} mocra_negotiation;

// Starts the negotiation by appending its first message to `output`. May fail with MEMORY.
int mocra_negotiation_begin(mocra_negotiation *negotiation, const mocra_proxy_target *target,
                            mocra_bytes *output);
// Consumes the proxy's bytes and appends any reply to `output`. MOCRA_OK means that the tunnel is
// established, and later bytes belong to it. Otherwise returns MOCRA_MORE, or PROXY_AUTH, PROXY_REFUSED,
// PROXY_PROTOCOL or MEMORY with `reason`. Call it again only after MOCRA_MORE.
int mocra_negotiation_step(mocra_negotiation *negotiation, const uint8_t *data, size_t length,
                           mocra_bytes *output, char *reason, size_t reason_size);
void mocra_negotiation_free(mocra_negotiation *negotiation);

#endif
