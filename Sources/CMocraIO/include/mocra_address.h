// Internet addresses: literals, and which of them are public. Pure.
#ifndef MOCRA_ADDRESS_H
#define MOCRA_ADDRESS_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "mocra_error.h"

#define MOCRA_ADDRESSES_MAX 8

// An IPv4 or IPv6 address with a port.
typedef struct mocra_address {
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    };
    socklen_t length;
} mocra_address;

typedef struct mocra_addresses {
    uint32_t count;
    mocra_address list[MOCRA_ADDRESSES_MAX];
} mocra_addresses;

// Addresses of one name by family, in network byte order.
typedef struct mocra_address_set {
    uint8_t v4_count;
    uint8_t v6_count;
    uint8_t v4[MOCRA_ADDRESSES_MAX][4];
    uint8_t v6[MOCRA_ADDRESSES_MAX][16];
} mocra_address_set;

// The address families to look up.
typedef enum mocra_families {
    MOCRA_FAMILIES_PROBED = 0,  // those with a usable source address
    MOCRA_FAMILIES_V4,
    MOCRA_FAMILIES_V6,
    MOCRA_FAMILIES_BOTH,
} mocra_families;

// Parses a dotted-decimal IPv4 address, or an IPv6 address with or without brackets. Returns false for
// anything else, including "127.1", "0x7f.1" and "010.0.0.1", which the URL parser normalizes first.
bool mocra_address_parse(const uint8_t *host, size_t length, mocra_address *out);
// Whether both are the same IP address, whatever their ports.
bool mocra_address_same_host(const mocra_address *left, const mocra_address *right);
void mocra_address_set_port(mocra_address *address, uint16_t port);
// Whether the address is globally reachable unicast, according to the IANA special-purpose registries (RFC
// 6890 and its updates). An embedded IPv4 address (mapped, 6to4, NAT64) is judged as IPv4. Other IPv6
// addresses must be in 2000::/3.
bool mocra_address_is_public(const mocra_address *address);
// "192.0.2.1" or "2001:db8::1"; always terminated.
void mocra_address_print(const mocra_address *address, char *out, size_t size);

// Adds an address, unless it is a duplicate or its family's list is full.
void mocra_address_set_add(mocra_address_set *set, const mocra_address *address);
// Interleaves the families (RFC 8305 §4), starting with IPv6 if `v6_first`. Beyond MOCRA_ADDRESSES_MAX, each
// family gets half of the entries, plus any that the other does not use.
void mocra_address_set_order(const mocra_address_set *set, bool v6_first, mocra_addresses *out);

#endif
