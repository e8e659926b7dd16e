// The resolver's state, which its two files share:
//   dns.c          creation, the queues of lookups, and those who wait for them
//   dns_answers.c  what answers mean for a lookup, the cache and the waiters
#ifndef MOCRA_DNS_PRIVATE_H
#define MOCRA_DNS_PRIVATE_H

#include "dns.h"
#include "dns_query.h"
#include "dns_system.h"
#include "mocra_dns_cache.h"
#include "mocra_dns_hosts.h"

#define LOOKUPS_MAX (DNS_QUERIES_MAX / 2)
#define BUCKETS 4096u

enum { V4 = 0, V6 = 1 };

typedef enum question {
    QUESTION_NONE = 0,  // not asked
    QUESTION_ASKED,
    QUESTION_ANSWERED,
} question;

typedef struct zone zone;

typedef struct lookup {
    struct lookup *next_in_bucket;
    struct lookup *next;  // in the queue of its zone, or among the delayed
    struct lookup *previous;
    uint64_t hash;
    uint64_t delay_ends;  // 0: not delayed
    uint64_t queued_ns;
    uint64_t held_until;  // when it started, if the window delayed that; else 0
    uint32_t waiting_first;
    uint32_t late_first;  // waiters that have one family's addresses, and wait for the other's
    uint32_t place;       // in `asked`; MOCRA_NONE while queued
    uint32_t queries[2];
    int errors[2];
    uint32_t ttl_s[2];
    uint8_t questions[2];
    bool is_partial;  // waiters get one family's addresses, while the other is still asked for
    bool is_over;     // it has left its bucket, and only waits for its queries to end
    bool no_name;
    uint8_t length;
    zone *zone;
    mocra_address_set addresses;
    char name[MOCRA_DNS_NAME_MAX + 1];
} lookup;

typedef struct waiting {
    lookup *owner;  // NULL while not waiting
    uint32_t previous;
    uint32_t next;
    bool is_late;
} waiting;

typedef struct lookup_list {
    lookup *first;
    lookup *last;
} lookup_list;

struct zone {
    zone *next_in_bucket;
    zone *next_ready;
    uint64_t hash;
    lookup_list queue;
    uint32_t lookups;  // queued or under way
    uint32_t under_way;
    bool ready;  // in the round-robin list of ready zones
};

struct mocra_resolver {
    dns_client *client;
    mocra_dns_cache *cache;
    uint64_t cache_hits;
    uint64_t cache_misses;
    mocra_hosts *given;
    dns_system *system;
    bool has_system_servers;
    uint64_t seed;
    uint64_t negative_ns_max;
    waiting *waiters;
    uint32_t waiters_capacity;
    uint32_t lookups;  // queued or under way
    uint32_t places_free;
    uint32_t places[LOOKUPS_MAX];
    lookup *asked[LOOKUPS_MAX];
    lookup_list delayed;  // by the end of the delay
    zone checks;          // in no bucket, and never among the zones that take turns
    uint64_t held_ns;     // when the window last kept a look-up from starting
    zone *ready_first;
    zone *ready_last;
    zone *zones[BUCKETS];
    lookup *buckets[BUCKETS];
};

static inline void list_push(lookup_list *list, lookup *item) {
    item->next = NULL;
    item->previous = list->last;
    *(list->last != NULL ? &list->last->next : &list->first) = item;
    list->last = item;
}

static inline void list_remove(lookup_list *list, lookup *item) {
    *(item->previous != NULL ? &item->previous->next : &list->first) = item->next;
    *(item->next != NULL ? &item->next->previous : &list->last) = item->previous;
    item->next = item->previous = NULL;
}

// Later requests for the name no longer find this lookup.
void lookup_unlink(mocra_resolver *resolver, lookup *item);
void lookup_free(mocra_resolver *resolver, lookup *item);
// Starts queued lookups, round-robin across zones, as far as the limits allow.
void lookup_start_queued(mocra_resolver *resolver, uint64_t now);
// Switches to the servers of a changed resolv.conf, unless the resolver was given its own.
void resolver_follow_resolv_conf(mocra_resolver *resolver, uint64_t now);
// Enables retries only for those of the lookup's queries whose results are still needed.
void lookup_update_retries(mocra_resolver *resolver, lookup *item);
// Adds a waiter that has been in a list before, so that it needs no memory.
void lookup_link_waiter(mocra_resolver *resolver, lookup *item, uint32_t waiter, bool is_late);
void lookup_unlink_waiter(mocra_resolver *resolver, uint32_t waiter);

#endif
