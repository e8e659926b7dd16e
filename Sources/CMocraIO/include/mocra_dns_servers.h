// DNS servers and which of them to ask next. Pure: time is an argument.
#ifndef MOCRA_DNS_SERVERS_H
#define MOCRA_DNS_SERVERS_H

#include <stdbool.h>
#include <stdint.h>

#include "mocra_address.h"

#define MOCRA_DNS_SERVERS_MAX 8
#define MOCRA_DNS_SERVERS_REASON_BYTES 256
// After two consecutive failures a server is tried last for MIN, doubling with each further failure up to
// MAX. Then one query probes it, while the others keep using the healthy servers.
#define MOCRA_DNS_DOWN_MIN_NS 1000000000u
#define MOCRA_DNS_DOWN_MAX_NS 30000000000u

typedef struct mocra_dns_server {
    mocra_address address;  // with its port
    uint32_t failures;      // consecutive
    uint64_t down_until;    // 0: up
    bool probing;           // a probe query is in flight
} mocra_dns_server;

typedef struct mocra_dns_servers {
    uint32_t count;
    bool uses_tcp;  // for every query
    mocra_dns_server list[MOCRA_DNS_SERVERS_MAX];
} mocra_dns_servers;

// Parses addresses separated by commas or white space, each with an optional port (default 53): "192.0.2.53",
// "192.0.2.53:5353", "[2001:db8::53]:5353", "2001:db8::53". Fails with DNS_SETTINGS and a `reason`
// (MOCRA_DNS_SERVERS_REASON_BYTES) that names the entry, leaving *out untouched.
int mocra_dns_servers_parse(const char *text, mocra_dns_servers *out, char *reason);
// Whether both have the same addresses and ports, in the same order.
bool mocra_dns_servers_equal(const mocra_dns_servers *left, const mocra_dns_servers *right);
// The server to ask next: the first that is up and not in the mask `tried`, else the one not tried that is
// down for the shortest time; MOCRA_DNS_SERVERS_MAX when all were tried.
uint32_t mocra_dns_servers_pick(mocra_dns_servers *servers, uint32_t tried, uint64_t now);
// Records whether a server responded, even negatively, or failed by silence, refusal or garbage.
void mocra_dns_servers_note(mocra_dns_servers *servers, uint32_t index, bool answered, uint64_t now);

#endif
