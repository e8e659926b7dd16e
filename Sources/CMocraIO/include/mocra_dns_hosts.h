// Static name-to-address entries, from a hosts file (hosts(5)) or from the caller's overrides.
#ifndef MOCRA_DNS_HOSTS_H
#define MOCRA_DNS_HOSTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "mocra_address.h"

// Limits on a hosts file. Blocklists have about 100,000 names.
#define MOCRA_HOSTS_BYTES_MAX (16u << 20)
#define MOCRA_HOSTS_NAMES_MAX 262144u
// The maximum number of addresses in the overrides.
#define MOCRA_HOSTS_GIVEN_MAX 4096u
#define MOCRA_HOSTS_REASON_BYTES 256

typedef struct mocra_hosts mocra_hosts;

// Parses a hosts file, skipping invalid lines as other resolvers do. Fails with MEMORY, or with TOO_LARGE
// beyond the limits.
int mocra_hosts_parse(const uint8_t *text, size_t size, mocra_hosts **out);
// Parses overrides, one "host:port:address[,address…]" per line. Port `*` matches any. Brackets are optional
// for an IPv6 address and required for an IPv6 host. Fails with MEMORY, or with DNS_SETTINGS and a `reason`
// (MOCRA_HOSTS_REASON_BYTES) that names the entry.
int mocra_hosts_parse_given(const char *text, mocra_hosts **out, char *reason);
void mocra_hosts_destroy(mocra_hosts *hosts);
// The addresses for a host (a name as mocra_dns_name writes it, or a literal) and port, in the order of the
// text, at most MOCRA_ADDRESSES_MAX. False when there are none.
bool mocra_hosts_find(const mocra_hosts *hosts, const char *name, size_t length, uint16_t port,
                      mocra_addresses *out);
uint32_t mocra_hosts_count(const mocra_hosts *hosts);

#endif
