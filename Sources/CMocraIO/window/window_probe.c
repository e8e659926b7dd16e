// A list of dead hosts and a full NAT table both leave SYNs unanswered. To tell them apart, the window
// connects to hosts that accepted a connection a moment ago. A probe sends no data.
#include <math.h>
#include <unistd.h>

#include "tcp_facts.h"
#include "window.h"

#define SECOND_NS 1000000000ull
// A witness is a host that recently accepted a connection. An older one may have gone down by itself. The
// expiry also ends the probing of a path that stays down.
#define WITNESS_NS (30 * SECOND_NS)
#define PAUSE_NS (2 * SECOND_NS)
#define NEAREST_NS (600 * SECOND_NS)
#define UNANSWERED_SHARE 0.2

void window_prober_add_witness(window_prober *prober, const mocra_address *address, uint64_t now) {
    uint32_t place = 0;
    for (uint32_t i = 0; i < WITNESSES_MAX; i++) {
        if (prober->witnesses[i].seen_ns < prober->witnesses[place].seen_ns) place = i;
        if (prober->witnesses[i].seen_ns == 0 ||
            !mocra_address_same_host(&prober->witnesses[i].address, address))
            continue;
        place = i;
        break;
    }
    prober->witnesses[place].address = *address;
    prober->witnesses[place].seen_ns = now;
}

void window_prober_count(window_prober *prober, uint32_t unanswered, uint32_t attempts, uint64_t now) {
    double kept = now > prober->counted_ns ? exp(-(double)(now - prober->counted_ns) / 2e9) : 1;
    if (now > prober->counted_ns) prober->counted_ns = now;
    prober->unanswered.part = prober->unanswered.part * kept + unanswered;
    prober->unanswered.whole = prober->unanswered.whole * kept + attempts;
}

void window_prober_close(window_prober *prober) {
    for (uint32_t i = 0; i < PROBES && prober->began_ns != 0; i++)
        if (prober->fds[i] >= 0) close(prober->fds[i]);
    prober->began_ns = 0;
}

// The witnesses take turns, so that none is asked often.
static void open_probes(window_prober *prober, const mocra_loop *loop) {
    const mocra_address *chosen[PROBES];
    uint32_t count = 0;
    for (uint32_t i = 0; i < WITNESSES_MAX && count < PROBES; i++) {
        uint32_t place = prober->turn++ % WITNESSES_MAX;
        uint64_t seen_ns = prober->witnesses[place].seen_ns;
        if (seen_ns != 0 && loop->now < seen_ns + WITNESS_NS)
            chosen[count++] = &prober->witnesses[place].address;
    }
    // One or two witnesses prove nothing: they may have stopped, or banned the crawler.
    if (count < PROBES) {
        prober->is_blocked = false;
        return;
    }
    prober->began_ns = loop->now;
    for (uint32_t i = 0; i < PROBES; i++) {
        const mocra_address *address = chosen[i];
        prober->fds[i] = -1;
        // An attempt that fails at once reads as refused.
        if (connection_open_socket(loop, address, &prober->fds[i]) == MOCRA_OK)
            (void)connect(prober->fds[i], &address->any, address->length);
    }
}

static void read_probes(window_prober *prober, uint64_t now) {
    uint32_t accepted = 0;
    uint32_t silent = 0;
    uint32_t refused = 0;
    for (uint32_t i = 0; i < PROBES; i++) {
        if (prober->fds[i] < 0) continue;
        tcp_facts facts = tcp_facts_read(prober->fds[i]);
        if (facts.is_connecting || facts.retransmissions > 0)
            silent++;
        else if (facts.is_established)
            accepted++;
        else
            refused++;
    }
    if (accepted == 0 && silent > 0 && now < prober->began_ns + SECOND_NS) return;
    window_prober_close(prober);
    prober->is_blocked = accepted == 0 && silent + refused > 0;
    prober->next_ns = prober->is_blocked ? now : now + PAUSE_NS;
}

void window_prober_step(window_prober *prober, const mocra_loop *loop) {
    if (prober->began_ns != 0) read_probes(prober, loop->now);
    if (prober->began_ns != 0 || loop->now < prober->next_ns) return;
    const mocra_window_ratio *unanswered = &prober->unanswered;
    if (prober->is_blocked ||
        (unanswered->part >= 2.5 && unanswered->part >= UNANSWERED_SHARE * unanswered->whole))
        open_probes(prober, loop);
}

void window_nearest_offer(window_nearest *nearest, const mocra_address *address, uint64_t round_trip_ns,
                          uint64_t now) {
    if (nearest->fd >= 0) return;
    if (now < nearest->expires_ns) {
        // A private address is probably not behind the link, and would never show its queue.
        bool is_public = mocra_address_is_public(address);
        bool is_alike = is_public == mocra_address_is_public(&nearest->address);
        if (is_alike ? round_trip_ns > nearest->round_trip_ns : !is_public) return;
    }
    *nearest = (window_nearest){
        .address = *address, .round_trip_ns = round_trip_ns, .expires_ns = now + NEAREST_NS, .fd = -1};
}

void window_nearest_close(window_nearest *nearest) {
    if (nearest->fd >= 0) close(nearest->fd);
    nearest->fd = -1;
}

void window_nearest_retest(window_nearest *nearest, const mocra_loop *loop) {
    window_nearest_close(nearest);
    int fd = -1;
    if (nearest->expires_ns == 0 || connection_open_socket(loop, &nearest->address, &fd) != MOCRA_OK) return;
    nearest->fd = fd;
    (void)connect(fd, &nearest->address.any, nearest->address.length);
}

void window_nearest_read(window_nearest *nearest, mocra_window_sample *sample) {
    if (nearest->fd < 0) return;
    tcp_facts facts = tcp_facts_read(nearest->fd);
    if (facts.is_connecting && facts.retransmissions < 2) return;
    window_nearest_close(nearest);
    // An address that has gone makes way for another.
    if (!facts.is_established) nearest->expires_ns = 0;
    sample->has_retest = facts.is_established && facts.retransmissions == 0;
    if (facts.round_trip_ns > nearest->round_trip_ns)
        sample->retest_ns = facts.round_trip_ns - nearest->round_trip_ns;
}
