// What a loop measures for the window; see window.h.
#include "tcp_facts.h"
#include "window.h"

// TCP repeats a SYN after a second.
#define SYN_TIMEOUT_NS 1000000000u
// A response that has not filled one packet, such as a trickle of spaces, does not compete for the link.
#define TRANSFER_BYTES_MIN 1400u
#define INSPECTED_MAX 16u
// The packets of a connection's start and end, in bytes.
#define CONNECTION_BYTES 300u

static void note_witness(window_share *own, const mocra_address *address) {
    for (uint32_t i = 0; i < own->witness_count; i++)
        if (mocra_address_same_host(&own->witnesses[i], address)) return;
    if (own->witness_count < WINDOW_WITNESSES) own->witnesses[own->witness_count++] = *address;
}

void window_connected(mocra_loop *loop, const connection *item) {
    if (item->address.any.sa_family == AF_UNIX) return;
    window_share *own = &loop->window;
    window_received(loop, CONNECTION_BYTES);
    note_witness(own, &item->address);
    if (item->opened_ns < atomic_load_explicit(&own->path->cut_ns, memory_order_relaxed)) return;
    // The kernel's measurement does not include the time that this loop was busy.
    tcp_facts facts = tcp_facts_read(item->fd);
    mocra_window_sample *sample = &own->sample;
    if (facts.retransmissions > 0) {
        sample->connects_late++;
    } else if (sample->connects == sample->connects_late || facts.round_trip_ns < sample->handshake_ns) {
        sample->handshake_ns = facts.round_trip_ns;
        own->nearest = item->address;
    }
    sample->connects++;
}

void window_secured(mocra_loop *loop, const connection *item) {
    window_share *own = &loop->window;
    uint64_t busy_ns = 1000 * (mocra_loop_busy_us(loop) - item->handshake_busy_us);
    uint64_t elapsed_ns = loop->now - item->handshake_ns;
    uint64_t wait_ns = elapsed_ns > busy_ns ? elapsed_ns - busy_ns : 0;
    if (own->secured++ == 0 || wait_ns < own->secured_ns) own->secured_ns = wait_ns;
}

void window_received(mocra_loop *loop, uint64_t bytes) {
    loop->window.sample.bytes += bytes;
    if (loop->window.path->bytes_per_s > 0) window_path_pay(loop->window.path, bytes, loop->now);
}

static bool is_transfer(const fetch *item) {
    return item->phase == PHASE_IDLE && !item->is_paused && item->response.wire_bytes >= TRANSFER_BYTES_MIN;
}

void window_count_result(mocra_loop *loop, const fetch *item, int error) {
    window_share *own = &loop->window;
    switch (error) {
    case MOCRA_OK:
        if (item->response.connected_ns != 0) own->sample.responses++;
        return;
    case MOCRA_ERR_IDLE_TIMEOUT:
    case MOCRA_ERR_TOTAL_TIMEOUT:
        if (is_transfer(item)) own->sample.stalls++;
        return;
    case MOCRA_ERR_TLS_TIMEOUT:
        own->has_tls_timeout = true;
        return;
    case MOCRA_ERR_CONNECT_REFUSED:
    case MOCRA_ERR_CONNECT_UNREACHABLE:
    case MOCRA_ERR_CONNECT_FAILED:
        own->unanswered++;
        return;
    default:
        return;
    }
}

static void inspect(mocra_window_sample *sample, connection *carrier) {
    uint32_t out_of_order = tcp_facts_read(carrier->fd).out_of_order;
    sample->inspected++;
    if (out_of_order != carrier->out_of_order) sample->lossy++;
    carrier->out_of_order = out_of_order;
}

void window_sample(mocra_loop *loop) {
    window_share *own = &loop->window;
    if (loop->now < own->sampled_ns + MOCRA_WINDOW_STEP_NS) return;
    uint32_t transfers = 0;
    for (uint32_t i = 0; i < loop->fetches_made && own->in_flight > 0; i++) {
        fetch *item = fetch_at(loop, i);
        if (item->state == FETCH_CONNECTING && item->has_place) {
            uint64_t due = item->phase_deadline - item->connect_ns + SYN_TIMEOUT_NS;
            if (due > own->sampled_ns && due <= loop->now) own->unanswered++;
        }
        // A transfer that waits for memory uses no bandwidth.
        if (item->state != FETCH_ACTIVE || !item->has_place || !is_transfer(item) || item->wanted_bytes > 0)
            continue;
        transfers++;
        connection *carrier = connection_at(loop, item->connection);
        if (own->sample.inspected < INSPECTED_MAX && carrier->received_ns > own->sampled_ns)
            inspect(&own->sample, carrier);
    }
    own->sampled_ns = loop->now;
    own->is_probing = window_path_report(loop, transfers);
}

void mocra_loop_window_state(const mocra_loop *loop, mocra_window_state *out) {
    const window_share *own = &loop->window;
    *out = (mocra_window_state){0};
    if (own->path == NULL) return;
    const uint64_t recent_ns = 3000000000u;
    uint32_t loops = own->path->busy_loops;
    out->share = own->path->size / (loops > 0 ? loops : 1);
    out->troubled_ns = own->path->troubled_ns;
    if (loop->now < own->path->stepped_ns + recent_ns) out->limit = own->path->limit;
    if (own->short_of_memory_ns != 0 && loop->now < own->short_of_memory_ns + recent_ns)
        out->limit = MOCRA_LIMIT_MEMORY;
}

void mocra_loop_window_recovered(mocra_loop *loop, uint64_t failed_ns) {
    if (loop->window.path != NULL && failed_ns >= loop->window.path->cut_ns) loop->window.sample.recoveries++;
}
