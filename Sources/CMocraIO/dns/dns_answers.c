// Handles DNS results: when to notify a lookup's waiters, and how long to cache the result.
#include <string.h>

#include "../support/mocra_assert.h"
#include "dns_private.h"
#include "mocra_timers.h"

#define SECOND_NS 1000000000ull
// RFC 8305 §3: one family's addresses wait this long for the other's.
#define RESOLUTION_DELAY_NS 50000000u
// Failures are cached only so that the fetches of one host do not ask again one by one (RFC 2308 §7 allows
// five minutes). So are IPv6 addresses whose A query has failed.
#define FAILURE_TTL_NS SECOND_NS
// IPv4 addresses whose AAAA query has failed. Some resolvers drop every such query.
#define IPV4_ALONE_TTL_NS (60 * SECOND_NS)

static bool has_failed(const lookup *item, int family) {
    int error = item->errors[family];
    return item->questions[family] == QUESTION_ANSWERED && error != MOCRA_OK && error != MOCRA_ERR_DNS_NAME;
}

// The result of a lookup, and how long it may be cached.
static int conclude(const lookup *item, uint64_t *lifetime_ns) {
    bool has[2] = {item->addresses.v4_count > 0, item->addresses.v6_count > 0};
    bool has_any = has[V4] || has[V6];
    uint32_t ttl_s = MOCRA_DNS_TTL_MAX_S;
    int error = MOCRA_ERR_DNS_NAME;
    for (int family = V4; family <= V6; family++) {
        if (item->questions[family] != QUESTION_ANSWERED) continue;
        if (has_failed(item, family)) error = item->errors[family];
        // A negative result for one family does not shorten the TTL of the other's addresses.
        bool counts = has_any ? has[family] : item->errors[family] == MOCRA_ERR_DNS_NAME;
        if (counts && item->ttl_s[family] < ttl_s) ttl_s = item->ttl_s[family];
    }
    *lifetime_ns = ttl_s * SECOND_NS;
    if (item->no_name && !has_any) return MOCRA_ERR_DNS_NAME;
    uint64_t limit = has[V4] ? IPV4_ALONE_TTL_NS : FAILURE_TTL_NS;
    if (error != MOCRA_ERR_DNS_NAME && *lifetime_ns > limit) *lifetime_ns = limit;
    return has_any ? MOCRA_OK : error;
}

static void end_delay(mocra_resolver *resolver, lookup *item) {
    if (item->delay_ends != 0) list_remove(&resolver->delayed, item);
    item->delay_ends = 0;
}

// Notifies the waiters of one family's addresses. They remain registered for the other's.
static void tell_half(mocra_resolver *resolver, lookup *item, uint64_t now, mocra_resolved resolved,
                      void *context) {
    end_delay(resolver, item);
    item->is_partial = true;
    mocra_addresses addresses;
    dns_system_order(resolver->system, &item->addresses, now, &addresses);
    while (item->waiting_first != MOCRA_NONE) {
        uint32_t waiter = item->waiting_first;
        lookup_unlink_waiter(resolver, waiter);
        lookup_link_waiter(resolver, item, waiter, true);
        resolved(context, waiter, MOCRA_OK, &addresses);
    }
    lookup_update_retries(resolver, item);
}

static void tell_all(mocra_resolver *resolver, lookup *item, uint64_t now, mocra_resolved resolved,
                     void *context) {
    end_delay(resolver, item);
    lookup_unlink(resolver, item);
    item->is_over = true;
    lookup_update_retries(resolver, item);
    uint64_t lifetime_ns;
    int error = conclude(item, &lifetime_ns);
    if (error != MOCRA_OK && lifetime_ns > resolver->negative_ns_max) lifetime_ns = resolver->negative_ns_max;
    // A TTL of 0 is for the current waiters only.
    if (lifetime_ns > 0 && item->zone != &resolver->checks)
        mocra_dns_cache_put(resolver->cache, item->name, item->length, error, &item->addresses, now,
                            now + lifetime_ns);
    mocra_addresses addresses = {0};
    if (error == MOCRA_OK) dns_system_order(resolver->system, &item->addresses, now, &addresses);
    // `resolved` may cancel other waiters, or ask for the same name again.
    while (item->waiting_first != MOCRA_NONE || item->late_first != MOCRA_NONE) {
        uint32_t waiter = item->waiting_first != MOCRA_NONE ? item->waiting_first : item->late_first;
        lookup_unlink_waiter(resolver, waiter);
        resolved(context, waiter, error, &addresses);
    }
}

static bool is_open(const lookup *item) {
    return item->questions[V4] == QUESTION_ASKED || item->questions[V6] == QUESTION_ASKED;
}

// Adds one result to its lookup, which may be freed afterwards.
static void take(mocra_resolver *resolver, const dns_result *result, uint64_t now, mocra_resolved resolved,
                 void *context) {
    lookup *item = resolver->asked[result->tag / 2];
    int family = (int)(result->tag % 2);
    MOCRA_ASSERT(item != NULL && item->questions[family] == QUESTION_ASKED);
    item->questions[family] = QUESTION_ANSWERED;
    item->errors[family] = result->error;
    item->ttl_s[family] = result->answer.ttl_s;
    // NXDOMAIN holds for every type (RFC 8020), but some servers wrongly give it for AAAA (RFC 4074 §4.2).
    if (family == V4 && result->error == MOCRA_ERR_DNS_NAME && result->answer.no_name) item->no_name = true;
    const mocra_address_set *from = &result->answer.addresses;
    if (result->error == MOCRA_OK && family == V4) {
        item->addresses.v4_count = from->v4_count;
        memcpy(item->addresses.v4, from->v4, sizeof(from->v4));
    } else if (result->error == MOCRA_OK) {
        item->addresses.v6_count = from->v6_count;
        memcpy(item->addresses.v6, from->v6, sizeof(from->v6));
    }
    if (!item->is_over && (!is_open(item) || item->no_name)) {
        tell_all(resolver, item, now, resolved, context);
    } else if (!item->is_over && result->error == MOCRA_OK) {
        item->delay_ends = now + RESOLUTION_DELAY_NS;
        list_push(&resolver->delayed, item);
    }
    if (!is_open(item)) lookup_free(resolver, item);
}

void mocra_resolver_dispatch(mocra_resolver *resolver, uint64_t now, mocra_resolved resolved, void *context) {
    if (resolver->lookups == 0) return;
    dns_result result;
    // A lookup may have gone to the old servers just after the file changed.
    resolver_follow_resolv_conf(resolver, now);
    dns_client_process(resolver->client, now);
    while (dns_client_take(resolver->client, now, &result)) take(resolver, &result, now, resolved, context);
    while (resolver->delayed.first != NULL && resolver->delayed.first->delay_ends <= now)
        tell_half(resolver, resolver->delayed.first, now, resolved, context);
    lookup_start_queued(resolver, now);
}

uint64_t mocra_resolver_next(mocra_resolver *resolver, uint64_t now) {
    if (resolver->lookups == 0) return MOCRA_NEVER;
    uint64_t next = dns_client_next(resolver->client, now);
    if (resolver->delayed.first != NULL && resolver->delayed.first->delay_ends < next)
        next = resolver->delayed.first->delay_ends;
    return next;
}
