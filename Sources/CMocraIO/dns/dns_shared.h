// The window that the loops of a process share for one set of DNS servers.
// Every function may be called from any thread.
#ifndef MOCRA_DNS_SHARED_H
#define MOCRA_DNS_SHARED_H

#include "mocra_dns_servers.h"

typedef struct dns_shared dns_shared;

// The same object for equal servers and timeouts, until its last user has released it. NULL without memory.
dns_shared *dns_shared_acquire(const mocra_dns_servers *servers, uint32_t timeout_ms);
// `in_flight`: the caller's queries that will never end.
void dns_shared_release(dns_shared *shared, uint32_t in_flight);
// `is_only`: the calling loop has no other query in flight.
void dns_shared_sent(dns_shared *shared, bool is_only, uint64_t now);
// As mocra_dns_window_ended. `answered`: with addresses, or with the fact that there are none.
void dns_shared_ended(dns_shared *shared, bool is_only, uint64_t sent_ns, uint32_t timeouts, bool answered,
                      uint64_t now);
// The queries that all loops together may have in flight.
uint32_t dns_shared_window(const dns_shared *shared);
// An equal share of that for each loop that has queries in flight.
uint32_t dns_shared_portion(const dns_shared *shared);
// Whether the servers have just dropped many queries because there were too many.
bool dns_shared_is_overloaded(const dns_shared *shared, uint64_t now);

#endif
