// Individual DNS queries through c-ares: server selection, retries and the concurrency limit. Caching and
// waiters are in dns.c.
#ifndef MOCRA_DNS_QUERY_H
#define MOCRA_DNS_QUERY_H

#include "dns_shared.h"
#include "mocra_dns_message.h"
#include "mocra_dns_servers.h"
#include "mocra_driver.h"

// The maximum queries in flight. Each server needs at most one UDP and one TCP socket for all of them.
#define DNS_QUERIES_MAX 512u
// The maximum attempts per query, across all servers.
#define DNS_ATTEMPTS_MAX 8u

typedef struct dns_client dns_client;

typedef struct dns_result {
    uint32_t tag;
    int error;  // MOCRA_OK, DNS_NAME (both with `answer`), DNS_FAILED, DNS_TIMEOUT, MEMORY
    mocra_dns_answer answer;
} dns_result;

// `timeout_ms` is per attempt, and `tries` per server. May fail with MEMORY.
int dns_client_create(mocra_driver *driver, const mocra_dns_servers *servers, uint32_t timeout_ms,
                      uint32_t tries, dns_client **out);
void dns_client_destroy(dns_client *client);
// Switches to these servers, if they differ. Queries in flight start again there.
void dns_client_set_servers(dns_client *client, const mocra_dns_servers *servers);
// Whether the process-wide window lets this loop send `count` more queries. A loop with none in flight may
// always send, so a loop that is refused will be woken by its own queries.
bool dns_client_may_send(const dns_client *client, uint32_t count);
// Lives as long as the client.
const dns_shared *dns_client_shared(const dns_client *client);
// Sends a query. Fewer than DNS_QUERIES_MAX must be in flight. dns_client_take returns the result with `tag`.
// Returns an ID for dns_client_abandon, which is valid until the result is taken.
uint32_t dns_client_ask(dns_client *client, uint32_t tag, const char *name, size_t length, uint16_t type,
                        uint64_t now);
// Marks a query as having no waiters, so that it is not retried. `abandoned` false undoes that.
void dns_client_abandon(dns_client *client, uint32_t query, bool abandoned);
// Handles a completion of MOCRA_OPERATION_POLL.
void dns_client_event(dns_client *client, const mocra_driver_event *event);
// Processes timeouts, and retries failed attempts.
void dns_client_process(dns_client *client, uint64_t now);
// The next result; false when there is none.
bool dns_client_take(dns_client *client, uint64_t now, dns_result *out);
// When to call dns_client_process next; MOCRA_NEVER if no query is in flight.
uint64_t dns_client_next(const dns_client *client, uint64_t now);

#endif
