// The resolver; see dns.h. A cache miss starts a look-up, which has an A query, an AAAA query and a list of
// waiters. Look-ups beyond the concurrency limit are queued by zone (the registered domain). Zones are
// served round-robin and each has its own limit, so an unresponsive zone cannot block the others.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "../support/hash.h"
#include "../support/mocra_assert.h"
#include "dns_private.h"
#include "mocra_timers.h"

#define ZONE_LOOKUPS_MAX (LOOKUPS_MAX / 4)
// Look-up slots reserved for health checks, so that a check never waits behind unresponsive names.
#define CHECK_PLACES 4u
#define CHECK_LABEL_BYTES 14u
#define TIMEOUT_MS 2000u
#define TRIES 2u
// A name whose addresses fail is looked up at most this often.
#define REFRESH_NS 1000000000u

// Life cycle

static int set_up(mocra_resolver *resolver, mocra_driver *driver, const mocra_resolver_options *options,
                  char *reason, size_t reason_size) {
    char text[MOCRA_HOSTS_REASON_BYTES] = "out of memory";
    mocra_dns_servers servers = {0};
    int result = MOCRA_OK;
    if (options->servers != NULL) result = mocra_dns_servers_parse(options->servers, &servers, text);
    if (result == MOCRA_OK && options->given != NULL && options->given[0] != '\0')
        result = mocra_hosts_parse_given(options->given, &resolver->given, text);
    snprintf(reason, reason_size, "%s", text);
    if (result == MOCRA_OK)
        result =
            dns_system_create(options->hosts_file, options->families, &resolver->system, reason, reason_size);
    resolver->has_system_servers = servers.count == 0;
    if (result == MOCRA_OK) {
        if (resolver->has_system_servers) servers = *dns_system_servers(resolver->system);
        resolver->cache = mocra_dns_cache_create(options->cache_max, resolver->seed);
        if (resolver->cache == NULL) result = MOCRA_ERR_MEMORY;
    }
    if (result == MOCRA_OK)
        result =
            dns_client_create(driver, &servers, options->timeout_ms != 0 ? options->timeout_ms : TIMEOUT_MS,
                              options->tries != 0 ? options->tries : TRIES, &resolver->client);
    return result;
}

int mocra_resolver_create(mocra_driver *driver, const mocra_resolver_options *options, mocra_resolver **out,
                          char *reason, size_t reason_size) {
    snprintf(reason, reason_size, "out of memory");
    mocra_resolver *resolver = calloc(1, sizeof(*resolver));
    if (resolver == NULL) return MOCRA_ERR_MEMORY;
    if (getrandom(&resolver->seed, sizeof(resolver->seed), GRND_NONBLOCK) != sizeof(resolver->seed))
        resolver->seed = (uint64_t)(uintptr_t)resolver;
    resolver->negative_ns_max =
        options->negative_ms_max > 0 ? options->negative_ms_max * 1000000ull : UINT64_MAX;
    resolver->checks.ready = true;
    resolver->places_free = LOOKUPS_MAX;
    for (uint32_t i = 0; i < LOOKUPS_MAX; i++) resolver->places[i] = i;
    int result = set_up(resolver, driver, options, reason, reason_size);
    if (result != MOCRA_OK) {
        mocra_resolver_destroy(resolver);
        return result;
    }
    *out = resolver;
    return MOCRA_OK;
}

static void free_queue(zone *from) {
    for (lookup *item = from->queue.first, *next; item != NULL; item = next) {
        next = item->next;
        free(item);
    }
}

void mocra_resolver_destroy(mocra_resolver *resolver) {
    if (resolver == NULL) return;
    dns_client_destroy(resolver->client);
    mocra_dns_cache_destroy(resolver->cache);
    mocra_hosts_destroy(resolver->given);
    dns_system_destroy(resolver->system);
    for (uint32_t i = 0; i < LOOKUPS_MAX; i++) free(resolver->asked[i]);
    free_queue(&resolver->checks);
    for (uint32_t i = 0; i < BUCKETS; i++) {
        while (resolver->zones[i] != NULL) {
            zone *from = resolver->zones[i];
            free_queue(from);
            resolver->zones[i] = from->next_in_bucket;
            free(from);
        }
    }
    free(resolver->waiters);
    free(resolver);
}

// Look-ups

// Where the name's last `count` labels begin.
static size_t last_labels(const char *name, size_t length, unsigned count) {
    while (length > 0 && (name[length - 1] != '.' || --count > 0)) length--;
    return length;
}

// Whether two labels look like co.uk or com.br. A wrong guess only changes which names share a limit.
static bool is_country_registry(const char *labels, size_t length) {
    static const char *const kinds[] = {"ac.",  "co.", "com.", "edu.", "go.", "gob.",
                                        "gov.", "ne.", "net.", "or.",  "org."};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(*kinds); i++)
        if (length == strlen(kinds[i]) + 2 && memcmp(labels, kinds[i], length - 2) == 0) return true;
    return false;
}

// Finds or creates the name's zone. NULL if allocation fails. Zones with the same hash share a limit, which
// is harmless.
static zone *zone_of(mocra_resolver *resolver, const char *name, size_t length) {
    size_t start = last_labels(name, length, 2);
    if (is_country_registry(name + start, length - start)) start = last_labels(name, length, 3);
    uint64_t hash = hash_bytes(resolver->seed, name + start, length - start);
    zone **slot = &resolver->zones[hash % BUCKETS];
    for (zone *known = *slot; known != NULL; known = known->next_in_bucket)
        if (known->hash == hash) return known;
    zone *added = calloc(1, sizeof(*added));
    if (added == NULL) return NULL;
    added->hash = hash;
    added->next_in_bucket = *slot;
    *slot = added;
    return added;
}

// Adds a zone to the ready list if it has queued look-ups and is below its limit.
static void make_ready(mocra_resolver *resolver, zone *item) {
    if (item->ready || item->queue.first == NULL || item->under_way >= ZONE_LOOKUPS_MAX) return;
    item->ready = true;
    item->next_ready = NULL;
    *(resolver->ready_last != NULL ? &resolver->ready_last->next_ready : &resolver->ready_first) = item;
    resolver->ready_last = item;
}

// Frees a zone that nothing refers to.
static void release_zone(mocra_resolver *resolver, zone *item) {
    if (item->ready || item->lookups > 0) return;
    zone **slot = &resolver->zones[item->hash % BUCKETS];
    while (*slot != item) slot = &(*slot)->next_in_bucket;
    *slot = item->next_in_bucket;
    free(item);
}

static lookup *find_lookup(mocra_resolver *resolver, const char *name, size_t length, uint64_t hash) {
    lookup *item = resolver->buckets[hash % BUCKETS];
    while (item != NULL &&
           (item->hash != hash || item->length != length || memcmp(item->name, name, length) != 0))
        item = item->next_in_bucket;
    return item;
}

static lookup *add_lookup(mocra_resolver *resolver, const char *name, size_t length, uint64_t hash,
                          bool is_check, uint64_t now) {
    lookup *item = calloc(1, sizeof(*item));
    zone *of = item == NULL ? NULL : is_check ? &resolver->checks : zone_of(resolver, name, length);
    if (of == NULL) {
        free(item);
        return NULL;
    }
    item->hash = hash;
    item->queued_ns = now;
    item->waiting_first = item->late_first = item->place = MOCRA_NONE;
    item->zone = of;
    item->length = (uint8_t)length;
    memcpy(item->name, name, length);
    item->next_in_bucket = resolver->buckets[hash % BUCKETS];
    resolver->buckets[hash % BUCKETS] = item;
    list_push(&of->queue, item);
    of->lookups++;
    make_ready(resolver, of);
    resolver->lookups++;
    return item;
}

void lookup_unlink(mocra_resolver *resolver, lookup *item) {
    lookup **slot = &resolver->buckets[item->hash % BUCKETS];
    while (*slot != item) slot = &(*slot)->next_in_bucket;
    *slot = item->next_in_bucket;
}

void lookup_free(mocra_resolver *resolver, lookup *item) {
    if (item->place != MOCRA_NONE) {
        resolver->asked[item->place] = NULL;
        resolver->places[resolver->places_free++] = item->place;
        item->zone->under_way--;
        make_ready(resolver, item->zone);
    }
    item->zone->lookups--;
    release_zone(resolver, item->zone);
    resolver->lookups--;
    free(item);
}

void resolver_follow_resolv_conf(mocra_resolver *resolver, uint64_t now) {
    if (dns_system_reread_resolv_conf(resolver->system, now) && resolver->has_system_servers)
        dns_client_set_servers(resolver->client, dns_system_servers(resolver->system));
}

static void ask(mocra_resolver *resolver, lookup *item, int family, uint64_t now) {
    item->questions[family] = QUESTION_ASKED;
    uint16_t type = family == V4 ? MOCRA_DNS_TYPE_A : MOCRA_DNS_TYPE_AAAA;
    item->queries[family] = dns_client_ask(resolver->client, item->place * 2 + (uint32_t)family, item->name,
                                           item->length, type, now);
}

static void start(mocra_resolver *resolver, lookup *item, uint64_t now) {
    list_remove(&item->zone->queue, item);
    item->zone->under_way++;
    make_ready(resolver, item->zone);
    item->place = resolver->places[--resolver->places_free];
    resolver->asked[item->place] = item;
    if (resolver->held_ns >= item->queued_ns) item->held_until = now;
    resolver_follow_resolv_conf(resolver, now);
    if (dns_system_has(resolver->system, true, now)) ask(resolver, item, V6, now);
    if (dns_system_has(resolver->system, false, now)) ask(resolver, item, V4, now);
}

void lookup_start_queued(mocra_resolver *resolver, uint64_t now) {
    // The client holds two queries per look-up slot, so a free slot guarantees capacity.
    while (resolver->checks.queue.first != NULL && resolver->places_free > 0)
        start(resolver, resolver->checks.queue.first, now);
    while (resolver->ready_first != NULL) {
        if (resolver->places_free <= CHECK_PLACES || !dns_client_may_send(resolver->client, 2)) {
            resolver->held_ns = now;
            return;
        }
        zone *from = resolver->ready_first;
        resolver->ready_first = from->next_ready;
        if (resolver->ready_first == NULL) resolver->ready_last = NULL;
        from->ready = false;
        lookup *item = from->queue.first;
        if (item == NULL) {
            // The zone's queued look-ups were cancelled.
            release_zone(resolver, from);
            continue;
        }
        start(resolver, item, now);
    }
}

void lookup_link_waiter(mocra_resolver *resolver, lookup *item, uint32_t waiter, bool is_late) {
    MOCRA_ASSERT(resolver->waiters[waiter].owner == NULL);
    uint32_t *first = is_late ? &item->late_first : &item->waiting_first;
    resolver->waiters[waiter] =
        (waiting){.owner = item, .previous = MOCRA_NONE, .next = *first, .is_late = is_late};
    if (*first != MOCRA_NONE) resolver->waiters[*first].previous = waiter;
    *first = waiter;
}

static int wait_for(mocra_resolver *resolver, lookup *item, uint32_t waiter) {
    if (waiter >= resolver->waiters_capacity) {
        uint32_t capacity = resolver->waiters_capacity == 0 ? 64 : resolver->waiters_capacity;
        while (capacity <= waiter) capacity *= 2;
        waiting *grown = realloc(resolver->waiters, capacity * sizeof(*grown));
        if (grown == NULL) return MOCRA_ERR_MEMORY;
        memset(grown + resolver->waiters_capacity, 0,
               (capacity - resolver->waiters_capacity) * sizeof(*grown));
        resolver->waiters = grown;
        resolver->waiters_capacity = capacity;
    }
    lookup_link_waiter(resolver, item, waiter, item->is_partial);
    return MOCRA_MORE;
}

void lookup_update_retries(mocra_resolver *resolver, lookup *item) {
    bool has_waiters = item->waiting_first != MOCRA_NONE || item->late_first != MOCRA_NONE;
    for (int family = V4; family <= V6; family++) {
        // IPv6 addresses alone are useless on many networks, so the next fetch needs the A query's answer.
        bool is_needed = !item->is_over && (has_waiters || (item->is_partial && family == V4));
        if (item->questions[family] == QUESTION_ASKED)
            dns_client_abandon(resolver->client, item->queries[family], !is_needed);
    }
}

void lookup_unlink_waiter(mocra_resolver *resolver, uint32_t waiter) {
    waiting *links = &resolver->waiters[waiter];
    if (links->previous != MOCRA_NONE)
        resolver->waiters[links->previous].next = links->next;
    else
        *(links->is_late ? &links->owner->late_first : &links->owner->waiting_first) = links->next;
    if (links->next != MOCRA_NONE) resolver->waiters[links->next].previous = links->previous;
    links->owner = NULL;
}

// A look-up without waiters is dropped if it is still queued. Otherwise it is not retried.
static void leave(mocra_resolver *resolver, lookup *item) {
    if (item->waiting_first != MOCRA_NONE || item->is_over) return;
    if (item->place != MOCRA_NONE) {
        lookup_update_retries(resolver, item);
        return;
    }
    list_remove(&item->zone->queue, item);
    lookup_unlink(resolver, item);
    lookup_free(resolver, item);
}

void mocra_resolver_counts(const mocra_resolver *resolver, uint64_t *hits, uint64_t *misses) {
    *hits = resolver->cache_hits;
    *misses = resolver->cache_misses;
}

bool mocra_resolver_has_waiter(const mocra_resolver *resolver, uint32_t waiter) {
    return waiter < resolver->waiters_capacity && resolver->waiters[waiter].owner != NULL;
}

void mocra_resolver_cancel(mocra_resolver *resolver, uint32_t waiter) {
    if (!mocra_resolver_has_waiter(resolver, waiter)) return;
    lookup *item = resolver->waiters[waiter].owner;
    lookup_unlink_waiter(resolver, waiter);
    leave(resolver, item);
}

// "localhost" and its subdomains are always loopback (RFC 6761 §6.3).
static void fill_local(mocra_addresses *out) {
    mocra_address_set set = {.v4_count = 1, .v6_count = 1, .v4 = {{127, 0, 0, 1}}};
    set.v6[0][15] = 1;
    mocra_address_set_order(&set, false, out);
}

static bool find_given(const mocra_resolver *resolver, const uint8_t *host, size_t length, uint16_t port,
                       mocra_addresses *out) {
    if (resolver->given == NULL) return false;
    char name[MOCRA_DNS_NAME_MAX + 1];
    mocra_address address;
    if (mocra_address_parse(host, length, &address))
        mocra_address_print(&address, name, sizeof(name));
    else if (mocra_dns_name(host, length, name) == 0)
        return false;
    return mocra_hosts_find(resolver->given, name, strlen(name), port, out);
}

static bool needs_dns(mocra_resolver *resolver, const uint8_t *host, size_t length, uint16_t port,
                      uint64_t now) {
    char name[MOCRA_DNS_NAME_MAX + 1];
    size_t name_length = mocra_dns_name(host, length, name);
    mocra_addresses found;
    return name_length > 0 && !mocra_dns_name_is_local(name, name_length) &&
           !find_given(resolver, host, length, port, &found) &&
           !dns_system_find(resolver->system, name, name_length, now, &found);
}

const mocra_dns_search *mocra_resolver_search(mocra_resolver *resolver, const uint8_t *host, size_t length,
                                              uint16_t port, uint64_t now) {
    const mocra_dns_search *search = dns_system_search(resolver->system);
    return search->count > 0 && needs_dns(resolver, host, length, port, now) ? search : NULL;
}

// Adds `waiter` to the name's shared lookup, creating it if needed. Returns MOCRA_OK with *out filled if one
// family's addresses are already available.
static int join(mocra_resolver *resolver, const char *name, size_t length, bool is_check, uint32_t waiter,
                uint64_t now, mocra_addresses *out) {
    uint64_t hash = hash_bytes(resolver->seed, name, length);
    lookup *item = find_lookup(resolver, name, length, hash);
    if (item == NULL) item = add_lookup(resolver, name, length, hash, is_check, now);
    if (item == NULL) return MOCRA_ERR_MEMORY;
    int result = wait_for(resolver, item, waiter);
    if (result != MOCRA_MORE) {
        leave(resolver, item);
        return result;
    }
    lookup_update_retries(resolver, item);
    if (item->is_partial) {
        dns_system_order(resolver->system, &item->addresses, now, out);
        return MOCRA_OK;
    }
    lookup_start_queued(resolver, now);
    return MOCRA_MORE;
}

int mocra_resolver_check(mocra_resolver *resolver, const uint8_t *host, size_t length, uint16_t port,
                         bool is_top_level, uint32_t waiter, uint64_t now, mocra_addresses *out) {
    mocra_address literal;
    if (mocra_address_parse(host, length, &literal) || !needs_dns(resolver, host, length, port, now))
        return MOCRA_ERR_ARGUMENT;
    char known[MOCRA_DNS_NAME_MAX + 1];
    mocra_dns_name(host, length, known);
    const char *parent = is_top_level ? strrchr(known, '.') : strchr(known, '.');
    char label[CHECK_LABEL_BYTES + 1] = "";
    uint64_t random = hash_bytes(resolver->seed, (const char *)&now, sizeof(now)) + waiter;
    for (size_t i = 0; i < CHECK_LABEL_BYTES; i++, random /= 23) label[i] = (char)('a' + random % 23);
    char name[MOCRA_DNS_NAME_MAX + 1];
    int written = snprintf(name, sizeof(name), "%s%s", label, parent != NULL ? parent : "");
    if (written > MOCRA_DNS_NAME_MAX) return MOCRA_ERR_ARGUMENT;
    return join(resolver, name, (size_t)written, true, waiter, now, out);
}

uint64_t mocra_resolver_held_until(const mocra_resolver *resolver, uint32_t waiter) {
    const lookup *item = waiter < resolver->waiters_capacity ? resolver->waiters[waiter].owner : NULL;
    if (item == NULL) return 0;
    // A look-up that only its zone's limit holds back is not delayed by the window.
    if (item->place == MOCRA_NONE) return item->zone->ready ? MOCRA_NEVER : 0;
    return item->held_until;
}

const dns_shared *mocra_resolver_shared(const mocra_resolver *resolver) {
    return dns_client_shared(resolver->client);
}

int mocra_resolver_resolve(mocra_resolver *resolver, const uint8_t *host, size_t length, uint16_t port,
                           uint32_t waiter, uint64_t now, mocra_addresses *out) {
    if (find_given(resolver, host, length, port, out)) return MOCRA_OK;
    if (mocra_address_parse(host, length, &out->list[0])) {
        out->count = 1;
        return MOCRA_OK;
    }
    char name[MOCRA_DNS_NAME_MAX + 1];
    size_t name_length = mocra_dns_name(host, length, name);
    if (name_length == 0) return MOCRA_ERR_DNS_NAME;
    if (mocra_dns_name_is_local(name, name_length)) {
        fill_local(out);
        return MOCRA_OK;
    }
    if (dns_system_find(resolver->system, name, name_length, now, out)) return MOCRA_OK;
    mocra_address_set set;
    int known = mocra_dns_cache_get(resolver->cache, name, name_length, now, &set);
    if (known == MOCRA_OK) dns_system_order(resolver->system, &set, now, out);
    if (known != MOCRA_MORE) {
        resolver->cache_hits++;
        return known;
    }
    resolver->cache_misses++;
    return join(resolver, name, name_length, false, waiter, now, out);
}

void mocra_resolver_refresh(mocra_resolver *resolver, const uint8_t *host, size_t length, uint64_t failed_ns,
                            uint64_t now) {
    char name[MOCRA_DNS_NAME_MAX + 1];
    size_t name_length = mocra_dns_name(host, length, name);
    if (name_length == 0 || now < REFRESH_NS) return;
    uint64_t instant = failed_ns < now - REFRESH_NS ? failed_ns : now - REFRESH_NS;
    mocra_dns_cache_forget(resolver->cache, name, name_length, instant);
}

void mocra_resolver_event(mocra_resolver *resolver, const mocra_driver_event *event) {
    dns_client_event(resolver->client, event);
}
