// Host name validation, and a parser for untrusted DNS responses (RFC 1035). Pure.
#ifndef MOCRA_DNS_MESSAGE_H
#define MOCRA_DNS_MESSAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "mocra_address.h"

#define MOCRA_DNS_NAME_MAX 253
#define MOCRA_DNS_TYPE_A 1
#define MOCRA_DNS_TYPE_AAAA 28
// The maximum CNAMEs to follow for one name, and records to read from one response.
#define MOCRA_DNS_ALIASES_MAX 16
#define MOCRA_DNS_RECORDS_MAX 512
// The cap on a TTL.
#define MOCRA_DNS_TTL_MAX_S 86400u
// The cap on a negative response's TTL from its SOA record (RFC 2308 §5), and the default without one.
#define MOCRA_DNS_NEGATIVE_TTL_MAX_S 900u
#define MOCRA_DNS_NEGATIVE_TTL_S 30u

typedef struct mocra_dns_answer {
    uint32_t ttl_s;  // the smallest along the CNAME chain, or the negative TTL
    bool no_name;    // NXDOMAIN: the name has no records of any type
    mocra_address_set addresses;
} mocra_dns_answer;

// Writes `host` in lower case without a trailing dot, and returns its length. Returns 0 for an invalid name:
// an empty or overlong label, bytes other than letters, digits, '-' and '_', or a numeric last label as in
// "127.1" or "0x7f.1", which only an IPv4 address may have (URL Standard §3.5).
size_t mocra_dns_name(const uint8_t *host, size_t length, char out[MOCRA_DNS_NAME_MAX + 1]);
// "localhost" and names below it; `name` as mocra_dns_name wrote it (RFC 6761 §6.3).
bool mocra_dns_name_is_local(const char *name, size_t length);
// Parses the response to a query for `name` and `type`. Returns MOCRA_OK with addresses; DNS_NAME for a
// negative response, setting `ttl_s` and `no_name`; or DNS_FAILED if it is malformed, is for another query,
// reports a failure or has a CNAME loop.
int mocra_dns_answer_parse(const uint8_t *message, size_t size, const char *name, size_t length,
                           uint16_t type, mocra_dns_answer *out);

#endif
