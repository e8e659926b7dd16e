// Non-blocking name resolution: overrides, literals, the hosts file, a TTL cache, then DNS through c-ares,
// whose sockets the driver polls. Concurrent requests for a name share one look-up.
#ifndef MOCRA_DNS_H
#define MOCRA_DNS_H

#include "dns_shared.h"
#include "mocra_dns_search.h"
#include "mocra_driver.h"

typedef struct mocra_resolver mocra_resolver;

typedef struct mocra_resolver_options {
    const char *servers;     // as mocra_dns_servers_parse reads them; NULL or empty: /etc/resolv.conf
    const char *given;       // as mocra_hosts_parse_given reads it, or NULL
    const char *hosts_file;  // NULL: /etc/hosts, which may be missing
    uint32_t cache_max;      // names
    uint32_t timeout_ms;     // for each attempt at a server; 0: 2,000
    uint32_t tries;          // attempts at each server; 0: 2
    mocra_families families;
    uint32_t negative_ms_max;  // how long a missing name may be cached; 0: as its zone says
} mocra_resolver_options;

// `error` is MOCRA_OK with addresses, or why there are none. A waiter that gets the addresses of only one
// family remains a waiter, and is called again with all addresses unless it cancels.
typedef void (*mocra_resolved)(void *context, uint32_t waiter, int error, const mocra_addresses *addresses);

// May fail with DNS_SETTINGS or MEMORY, and then writes a message to `reason` (`reason_size` bytes).
int mocra_resolver_create(mocra_driver *driver, const mocra_resolver_options *options, mocra_resolver **out,
                          char *reason, size_t reason_size);
void mocra_resolver_destroy(mocra_resolver *resolver);
// Returns MOCRA_OK if the result is known, with *out in connection order; MOCRA_MORE if
// mocra_resolver_dispatch will notify `waiter`; or DNS_NAME, DNS_FAILED, DNS_TIMEOUT or MEMORY. `port` only
// selects among the overrides. The returned addresses have no port.
int mocra_resolver_resolve(mocra_resolver *resolver, const uint8_t *host, size_t length, uint16_t port,
                           uint32_t waiter, uint64_t now, mocra_addresses *out);
// Forgets the cached answer whose addresses failed at `failed_ns`, once it is a second old.
void mocra_resolver_refresh(mocra_resolver *resolver, const uint8_t *host, size_t length, uint64_t failed_ns,
                            uint64_t now);
// Tests the DNS servers with a random name that no cache can hold, bypassing the window. The name is a
// sibling of `host`, or with `is_top_level` a name in its top-level domain. Results are as above, or ARGUMENT
// if `host` resolves without DNS.
int mocra_resolver_check(mocra_resolver *resolver, const uint8_t *host, size_t length, uint16_t port,
                         bool is_top_level, uint32_t waiter, uint64_t now, mocra_addresses *out);
bool mocra_resolver_has_waiter(const mocra_resolver *resolver, uint32_t waiter);
// When the window let `waiter`'s look-up start: MOCRA_NEVER if it is still held, 0 if it was not delayed.
uint64_t mocra_resolver_held_until(const mocra_resolver *resolver, uint32_t waiter);
const dns_shared *mocra_resolver_shared(const mocra_resolver *resolver);
// The search list to apply to a host. NULL if the list is empty or the host resolves without DNS.
const mocra_dns_search *mocra_resolver_search(mocra_resolver *resolver, const uint8_t *host, size_t length,
                                              uint16_t port, uint64_t now);
// The DNS cache's hits and misses. IP literals and locally resolved names are not counted.
void mocra_resolver_counts(const mocra_resolver *resolver, uint64_t *hits, uint64_t *misses);
// `waiter` is not called any more. No effect if it does not wait.
void mocra_resolver_cancel(mocra_resolver *resolver, uint32_t waiter);
// Handles a completion of MOCRA_OPERATION_POLL.
void mocra_resolver_event(mocra_resolver *resolver, const mocra_driver_event *event);
// Processes timeouts, and notifies the waiters whose results are ready.
void mocra_resolver_dispatch(mocra_resolver *resolver, uint64_t now, mocra_resolved resolved, void *context);
// When to call dispatch next; MOCRA_NEVER if no look-up is pending.
uint64_t mocra_resolver_next(mocra_resolver *resolver, uint64_t now);

#endif
