// A cache of DNS results with expiry times. The caller supplies the time.
#ifndef MOCRA_DNS_CACHE_H
#define MOCRA_DNS_CACHE_H

#include <stddef.h>
#include <stdint.h>

#include "mocra_address.h"

typedef struct mocra_dns_cache mocra_dns_cache;

// Creates an LRU cache of at most `names_max` names; 0 disables it. `seed` randomizes the hash. NULL if
// allocation fails.
mocra_dns_cache *mocra_dns_cache_create(uint32_t names_max, uint64_t seed);
void mocra_dns_cache_destroy(mocra_dns_cache *cache);
// Returns MOCRA_OK with the addresses, a cached error, or MOCRA_MORE on a miss.
int mocra_dns_cache_get(mocra_dns_cache *cache, const char *name, size_t length, uint64_t now,
                        mocra_address_set *out);
// Caches addresses or an error until `expires` (ns), replacing any entry. Skipped if allocation fails.
void mocra_dns_cache_put(mocra_dns_cache *cache, const char *name, size_t length, int error,
                         const mocra_address_set *addresses, uint64_t now, uint64_t expires);
// Removes the name's entry, unless it was stored after `instant`.
void mocra_dns_cache_forget(mocra_dns_cache *cache, const char *name, size_t length, uint64_t instant);
uint32_t mocra_dns_cache_count(const mocra_dns_cache *cache);

#endif
