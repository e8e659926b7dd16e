// The window of each path of a process; see window.h. Any thread.
#include <stdlib.h>

#include "window.h"

// Bandwidth that an idle path may use later, in a burst.
#define CREDIT_NS 200000000u
// The cap is for the wire, which also carries packet headers and retransmissions.
#define PAYLOAD_SHARE 0.93
// This many TLS handshakes in a row that wait this long, beyond their round trips, share a queue.
#define SLOW_COUNT 16u
#define SLOW_NS 1000000000ull

static pthread_mutex_t all_lock = PTHREAD_MUTEX_INITIALIZER;
static window_path *all;

static bool is_for(const window_path *path, const mocra_address *source, uint64_t bytes_per_s) {
    return path->bytes_per_s == bytes_per_s && path->source.length == source->length &&
           (source->length == 0 || mocra_address_same_host(&path->source, source));
}

// The caller holds the path's lock, or has the path to itself.
static void publish(window_path *path, uint64_t now) {
    const mocra_window *machine = &path->machine;
    path->size = (uint32_t)machine->size;
    path->limit = mocra_window_current_limit(machine, now);
    path->stepped_ns = machine->stepped_ns;
    path->cut_ns = machine->cut_ns;
    path->busy_ns = machine->busy_ns;
    path->scarce_ns = machine->scarce_ns;
    if (machine->troubled_ns > path->troubled_ns) path->troubled_ns = machine->troubled_ns;
    path->sample = (mocra_window_sample){.transfers = path->sample.transfers, .handshake_ns = UINT64_MAX};
}

window_path *window_path_acquire(const mocra_address *source, uint64_t bytes_per_s, uint64_t now) {
    pthread_mutex_lock(&all_lock);
    window_path *path = all;
    while (path != NULL && !is_for(path, source, bytes_per_s)) path = path->next;
    if (path == NULL && (path = calloc(1, sizeof(*path))) != NULL) {
        path->source = *source;
        path->bytes_per_s = bytes_per_s;
        path->nearest.fd = -1;
        pthread_mutex_init(&path->lock, NULL);
        mocra_window_init(&path->machine, now);
        publish(path, now);
        path->next = all;
        all = path;
    }
    if (path != NULL) path->users++;
    pthread_mutex_unlock(&all_lock);
    return path;
}

void window_path_release(window_path *path) {
    pthread_mutex_lock(&all_lock);
    bool is_unused = --path->users == 0;
    if (is_unused) {
        window_path **slot = &all;
        while (*slot != path) slot = &(*slot)->next;
        *slot = path->next;
    }
    pthread_mutex_unlock(&all_lock);
    if (!is_unused) return;
    window_prober_close(&path->prober);
    window_nearest_close(&path->nearest);
    pthread_mutex_destroy(&path->lock);
    free(path);
}

static void merge(mocra_window_sample *sum, const mocra_window_sample *part) {
    sum->is_full |= part->is_full;
    sum->bytes += part->bytes;
    if (part->connects > part->connects_late && part->handshake_ns < sum->handshake_ns)
        sum->handshake_ns = part->handshake_ns;
    sum->connects += part->connects;
    sum->connects_late += part->connects_late;
    sum->inspected += part->inspected;
    sum->lossy += part->lossy;
    sum->stalls += part->stalls;
    sum->responses += part->responses;
    sum->recoveries += part->recoveries;
}

static void count_slow_handshakes(window_path *path, const window_share *own, uint64_t now) {
    // In a queue that is longer than the timeout, none ends. Timeouts alone may come from dead hosts.
    if (own->has_tls_timeout) path->slow_ns = now;
    if (own->secured == 0) return;
    bool is_slow = own->secured_ns > SLOW_NS + 2 * path->nearest.round_trip_ns;
    path->slow_count = is_slow ? path->slow_count + own->secured : 0;
    path->slow_wait_ns = own->secured_ns;
    path->slow_ns = now;
}

// A server or a firewall that is short of CPU accepts connections at once, and queues their TLS handshakes.
// Each that times out wastes its work and is repeated, so the window must take that queue for the path's.
// Without many fetches in flight, the wait is not of our making.
static void add_handshake_queue(const window_path *path, mocra_window_sample *sample, uint64_t now) {
    if (path->slow_count < SLOW_COUNT || sample->in_flight < 2 * SLOW_COUNT ||
        now >= path->slow_ns + 5 * SLOW_NS)
        return;
    if (sample->connects > sample->connects_late) sample->handshake_ns += path->slow_wait_ns;
    sample->has_retest = true;
    sample->retest_ns = path->slow_wait_ns;
}

bool window_path_report(mocra_loop *loop, uint32_t transfers) {
    window_share *own = &loop->window;
    window_path *path = own->path;
    pthread_mutex_lock(&path->lock);
    merge(&path->sample, &own->sample);
    path->sample.transfers = path->sample.transfers - own->sample.transfers + transfers;
    for (uint32_t i = 0; i < own->witness_count; i++)
        window_prober_add_witness(&path->prober, &own->witnesses[i], loop->now);
    if (own->sample.connects > own->sample.connects_late)
        window_nearest_offer(&path->nearest, &own->nearest, own->sample.handshake_ns, loop->now);
    count_slow_handshakes(path, own, loop->now);
    window_prober_count(&path->prober, own->unanswered, own->unanswered + own->sample.connects, loop->now);
    // A loop's samples are at least a step apart, but it may read the clock a little earlier each time.
    if (loop->now >= path->machine.stepped_ns + MOCRA_WINDOW_STEP_NS / 10 * 9) {
        window_prober_step(&path->prober, loop);
        mocra_window_sample sample = path->sample;
        sample.in_flight = path->in_flight;
        if (sample.transfers > sample.in_flight) sample.transfers = sample.in_flight;
        sample.is_blocked = path->prober.is_blocked;
        sample.debt_ns = window_path_debt_ns(path, loop->now);
        window_nearest_read(&path->nearest, &sample);
        add_handshake_queue(path, &sample, loop->now);
        mocra_window_step(&path->machine, &sample, loop->now);
        if (path->machine.retest_asked_ns == loop->now) window_nearest_retest(&path->nearest, loop);
        publish(path, loop->now);
    }
    bool is_probing = path->prober.began_ns != 0 || path->nearest.fd >= 0;
    pthread_mutex_unlock(&path->lock);
    own->sample = (mocra_window_sample){.transfers = transfers};
    own->witness_count = own->unanswered = own->secured = 0;
    own->has_tls_timeout = false;
    return is_probing;
}

void window_path_pay(window_path *path, uint64_t bytes, uint64_t now) {
    uint64_t cost = (uint64_t)((double)bytes * 1e9 / (PAYLOAD_SHARE * (double)path->bytes_per_s));
    uint64_t earliest = now > CREDIT_NS ? now - CREDIT_NS : 0;
    uint64_t paid = path->paid_until_ns;
    while (!atomic_compare_exchange_weak(&path->paid_until_ns, &paid,
                                         (paid > earliest ? paid : earliest) + cost))
        continue;
}

uint64_t window_path_debt_ns(const window_path *path, uint64_t now) {
    uint64_t paid = atomic_load_explicit(&path->paid_until_ns, memory_order_relaxed);
    return paid > now ? paid - now : 0;
}
