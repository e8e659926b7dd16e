// The search list of resolv.conf(5), and the names to try for a host. No I/O and no allocation.
#ifndef MOCRA_DNS_SEARCH_H
#define MOCRA_DNS_SEARCH_H

#include "mocra_dns_message.h"

#define MOCRA_DNS_SEARCH_DOMAINS_MAX 32

typedef struct mocra_dns_search {
    uint32_t count;
    uint32_t ndots;  // a name with fewer dots is tried in the search domains first
    bool uses_tcp;   // the option use-vc
    char domains[MOCRA_DNS_SEARCH_DOMAINS_MAX * (MOCRA_DNS_NAME_MAX + 1)];
} mocra_dns_search;

// Reads the text of resolv.conf, then the values of LOCALDOMAIN and RES_OPTIONS, which override it and may be
// NULL. Invalid domains and those beyond the limit are ignored.
void mocra_dns_search_parse(const char *text, const char *local_domain, const char *options,
                            mocra_dns_search *out);
// Writes the next name to try for `host` and returns its length, or 0 when none is left. *next is 0 at first.
size_t mocra_dns_search_next(const mocra_dns_search *search, const uint8_t *host, size_t length,
                             uint8_t *next, char out[MOCRA_DNS_NAME_MAX + 1]);

#endif
