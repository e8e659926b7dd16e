// Where the window holds fetches back; see window.h. A fetch needs a place and memory to start. Its body
// stops arriving while the bandwidth cap is exceeded, or while there is no memory for the rest of it.
#include "window.h"

// Another loop does not wake this one when it frees a place or memory.
#define POLL_NS 10000000u
// How far the received bytes may be ahead of the cap.
#define DEBT_NS 100000000u
// A fetch with a smaller body limit, as for robots.txt, is left out of the body size estimate.
#define PAGE_LIMIT_BYTES (1u << 20)
#define ESTIMATE_BYTES_MIN (32u << 10)
// On a full link, a transfer's timeout is extended if it receives this many bytes per extension.
#define PROGRESS_BYTES 4096u
#define EXTENSION_NS 10000000000ull
#define TOTAL_TIMEOUTS_MAX 20u
#define IDLE_EXTENSIONS_MAX 2u
#define LARGE_BODY_BYTES (256u << 10)
#define RELEASE_WAIT_NS 3000000000ull
// A spooled body has the stream's window, the piece that its reader collects, and the one that it writes.
#define SPOOL_BYTES (3u * STREAM_WINDOW_BYTES)

// The memory reserved for bodies in all loops, from a fetch's start to the release of its response.
static _Atomic uint64_t reserved_bytes;
// The part of it for large, complete bodies, and since when fetches have waited for the release of one, or 0.
static _Atomic uint64_t complete_bytes;
static _Atomic uint64_t waiting_since_ns;

static void append(mocra_loop *loop, fetch_list *list, fetch *item) {
    item->window_next = MOCRA_NONE;
    item->window_previous = list->count > 0 ? list->last : MOCRA_NONE;
    *(list->count > 0 ? &fetch_at(loop, list->last)->window_next : &list->first) = item->index;
    list->last = item->index;
    list->count++;
}

static void take_out(mocra_loop *loop, fetch_list *list, const fetch *item) {
    uint32_t next = item->window_next;
    uint32_t previous = item->window_previous;
    *(previous != MOCRA_NONE ? &fetch_at(loop, previous)->window_next : &list->first) = next;
    *(next != MOCRA_NONE ? &fetch_at(loop, next)->window_previous : &list->last) = previous;
    list->count--;
}

// Memory and bandwidth

static void reserve(fetch *item, uint64_t bytes) {
    if (bytes <= item->reserved_bytes) return;
    atomic_fetch_add_explicit(&reserved_bytes, bytes - item->reserved_bytes, memory_order_relaxed);
    item->reserved_bytes = bytes;
}

static bool has_memory(mocra_loop *loop, uint64_t bytes) {
    uint64_t reserved = atomic_load_explicit(&reserved_bytes, memory_order_relaxed);
    if (bytes == 0 || reserved + bytes <= loop->options.window_body_bytes_max) return true;
    loop->window.short_of_memory_ns = loop->now;
    return false;
}

// Whether a loop may exceed the budget by one more body. Bodies would pile up behind a slower parser, so it
// waits while complete ones fill the budget. If none is released, their holders may need another fetch first.
static bool may_exceed(const mocra_loop *loop) {
    if (complete_bytes <= loop->options.window_body_bytes_max) return true;
    uint64_t since = 0;
    if (atomic_compare_exchange_strong(&waiting_since_ns, &since, loop->now)) return false;
    return loop->now >= since + RELEASE_WAIT_NS;
}

void window_free_memory(fetch *item) {
    if (!item->has_place && item->reserved_bytes >= LARGE_BODY_BYTES) {
        complete_bytes -= item->reserved_bytes;
        waiting_since_ns = 0;
    }
    atomic_fetch_sub_explicit(&reserved_bytes, item->reserved_bytes, memory_order_relaxed);
    item->reserved_bytes = 0;
}

static bool is_over_cap(const mocra_loop *loop) {
    return loop->window.path->bytes_per_s > 0 && window_path_debt_ns(loop->window.path, loop->now) > DEBT_NS;
}

// Places

static void set_flag(bool *flag, _Atomic uint32_t *count, bool value) {
    if (*flag == value) return;
    *flag = value;
    *count += value ? 1u : UINT32_MAX;
}

// Takes a window slot. A loop that already has its fair share yields to any loop that is starved.
static bool take_place(window_share *own) {
    window_path *path = own->path;
    uint32_t size = path->size;
    bool has_share = (uint64_t)own->in_flight * path->busy_loops >= size;
    bool is_taken = !has_share || path->starved_loops == (own->is_starved ? 1u : 0u);
    if (is_taken && path->in_flight++ >= size) {
        path->in_flight--;
        is_taken = false;
    }
    set_flag(&own->is_starved, &path->starved_loops, !is_taken && !has_share);
    if (!is_taken) own->sample.is_full = true;
    return is_taken;
}

static bool admit(mocra_loop *loop, fetch *item) {
    window_share *own = &loop->window;
    uint64_t bytes = item->body_bytes_max < own->body_estimate ? item->body_bytes_max : own->body_estimate;
    if (item->lookup_only) bytes = 0;
    // A loop with nothing in flight may exceed the memory budget, which guarantees progress.
    if (is_over_cap(loop) || ((own->in_flight > 0 || !may_exceed(loop)) && !has_memory(loop, bytes))) {
        set_flag(&own->is_starved, &own->path->starved_loops, false);
        return false;
    }
    if (!take_place(own)) return false;
    reserve(item, bytes);
    item->has_place = true;
    own->in_flight++;
    return true;
}

bool window_enter(mocra_loop *loop, fetch *item) {
    window_share *own = &loop->window;
    set_flag(&own->is_busy, &own->path->busy_loops, true);
    item->progress_bytes = item->idle_extensions = 0;
    if (own->queued.count == 0 && admit(loop, item)) return true;
    item->state = FETCH_QUEUED;
    append(loop, &own->queued, item);
    return false;
}

// Transfers

// Whether the fetch shares a connection with the one that may exceed the memory budget. A throttled stream
// stops its whole connection, so bodies that wait for each other's memory could otherwise all stand still.
static bool may_overdraw(mocra_loop *loop, const fetch *item) {
    const window_share *own = &loop->window;
    return own->has_favourite && fetch_at(loop, own->favourite)->connection == item->connection;
}

static void throttle(mocra_loop *loop, fetch *item) {
    connection *carrier = connection_at(loop, item->connection);
    item->throttled_ns = loop->now;
    item->throttled_connection = carrier->index;
    item->throttled_generation = carrier->generation;
    append(loop, &loop->window.throttled, item);
    carrier->throttled++;
    connection_pause(loop, carrier, carrier->is_paused);
}

void window_unthrottle(mocra_loop *loop, fetch *item) {
    take_out(loop, &loop->window.throttled, item);
    item->paused_ns += loop->now - item->throttled_ns;
    item->total_deadline += loop->now - item->throttled_ns;
    item->throttled_ns = item->wanted_bytes = 0;
    connection *carrier = connection_at(loop, item->throttled_connection);
    if (carrier->generation != item->throttled_generation) return;
    carrier->throttled--;
    connection_pause(loop, carrier, carrier->is_paused);
}

// The most of a streamed body that its reader holds in memory.
static uint64_t stream_limit(const mocra_loop *loop, const fetch *item) {
    return item->is_spooled ? SPOOL_BYTES : loop->options.body_bytes_max;
}

void window_spool(mocra_loop *loop, fetch *item) {
    item->is_spooled = true;
    if (loop->window.favourite == item->index) loop->window.has_favourite = false;
    if (item->reserved_bytes > SPOOL_BYTES) {
        atomic_fetch_sub_explicit(&reserved_bytes, item->reserved_bytes - SPOOL_BYTES, memory_order_relaxed);
        item->reserved_bytes = SPOOL_BYTES;
    }
    if (item->wanted_bytes == 0) return;
    // It has waited for memory that it no longer needs. Its next bytes ask for the smaller amount.
    window_unthrottle(loop, item);
    if (!item->is_paused) fetch_set_phase(loop, item, PHASE_IDLE);
}

void window_body_grew(mocra_loop *loop, fetch *item) {
    const mocra_response *response = &item->response;
    // A decoder may collect its input, and expand it only at the end.
    uint64_t held = response->body_bytes > response->wire_bytes ? response->body_bytes : response->wire_bytes;
    uint64_t declared = item->parsed.framing == MOCRA_FRAMING_LENGTH ? item->parsed.content_length : 0;
    uint64_t limit = item->streams_body ? stream_limit(loop, item) : item->body_limit;
    if (held > limit) held = limit;
    if (declared > limit) declared = limit;
    if (held > item->reserved_bytes || declared > item->reserved_bytes) {
        uint64_t wanted = declared >= held ? declared : 2 * held;
        if (item->is_spooled && wanted > limit) wanted = limit;
        bool fits = item->wanted_bytes == 0 &&
                    (may_overdraw(loop, item) || has_memory(loop, wanted - item->reserved_bytes));
        reserve(item, fits ? wanted : held);
        if (!fits) item->wanted_bytes = wanted;
    }
    if (item->throttled_ns == 0 && (item->wanted_bytes > 0 || is_over_cap(loop))) throttle(loop, item);
}

void window_leave(mocra_loop *loop, fetch *item, int error) {
    window_share *own = &loop->window;
    if (own->favourite == item->index) own->has_favourite = false;
    if (item->state == FETCH_QUEUED) take_out(loop, &own->queued, item);
    if (item->throttled_ns != 0) window_unthrottle(loop, item);
    if (item->has_place) {
        window_count_result(loop, item, error);
        // A server may give up on a client that does not read.
        if (error != MOCRA_OK && item->paused_ns >= EXTENSION_NS / 2) own->path->troubled_ns = loop->now;
        uint64_t size = item->response.body_bytes;
        if (item->streams_body && size > stream_limit(loop, item)) size = stream_limit(loop, item);
        // Replace the estimate with the actual size, which stays reserved until the response is released.
        window_free_memory(item);
        if (error == MOCRA_OK) reserve(item, size);
        if (item->reserved_bytes >= LARGE_BODY_BYTES) complete_bytes += item->reserved_bytes;
        if (error == MOCRA_OK && !item->lookup_only && item->body_bytes_max >= PAGE_LIMIT_BYTES) {
            if (size < ESTIMATE_BYTES_MIN) size = ESTIMATE_BYTES_MIN;
            // The estimate rises faster than it falls.
            uint64_t weight = size > own->body_estimate ? 4 : 32;
            own->body_estimate = (own->body_estimate * (weight - 1) + size) / weight;
        }
        item->has_place = false;
        own->in_flight--;
        own->path->in_flight--;
    }
    if (own->queued.count > 0) return;
    set_flag(&own->is_starved, &own->path->starved_loops, false);
    if (own->in_flight == 0) set_flag(&own->is_busy, &own->path->busy_loops, false);
}

// Deadlines

// Extends the timeout of a transfer that our other transfers slow down, so that its bytes are not wasted.
static bool extends_transfer(const mocra_loop *loop, fetch *item) {
    const window_path *path = loop->window.path;
    const mocra_response *response = &item->response;
    if (item->phase != PHASE_IDLE || loop->now - response->started_ns >= TOTAL_TIMEOUTS_MAX * item->total_ns)
        return false;
    if (loop->now >= item->total_deadline) {
        // Once the link is free, the transfer has one more timeout.
        if (path->busy_ns < response->started_ns || path->busy_ns + item->total_ns < loop->now ||
            response->wire_bytes < item->progress_bytes + PROGRESS_BYTES)
            return false;
        item->progress_bytes = response->wire_bytes;
        item->total_deadline = loop->now + (item->total_ns < EXTENSION_NS ? item->total_ns : EXTENSION_NS);
        return true;
    }
    // After several losses in a row, the server's TCP waits many seconds before it sends again.
    if (path->troubled_ns + item->idle_ns < loop->now || response->wire_bytes < 4 * PROGRESS_BYTES ||
        item->idle_extensions == IDLE_EXTENSIONS_MAX)
        return false;
    item->idle_extensions++;
    item->phase_deadline = loop->now + item->idle_ns;
    return true;
}

bool window_extends(mocra_loop *loop, fetch *item) {
    if (item->state != FETCH_ACTIVE) return false;
    uint64_t again = loop->now + EXTENSION_NS / 10;
    if (connection_at(loop, item->connection)->throttled > 0) {
        // Another stream of its connection may be the one that is throttled.
        if (item->throttled_ns == 0 && item->total_deadline < again) item->total_deadline = again;
        if (item->phase_deadline < again) item->phase_deadline = again;
        mocra_timers_set(&loop->timers, item->index, again);
        return true;
    }
    if (loop->now < item->total_deadline && loop->now < item->phase_deadline) {
        fetch_set_timer(loop, item);
        return true;
    }
    if (!extends_transfer(loop, item)) return false;
    fetch_set_timer(loop, item);
    return true;
}

// The turn

static void resume_transfers(mocra_loop *loop) {
    window_share *own = &loop->window;
    if (own->throttled.count == 0 || is_over_cap(loop)) return;
    // Memory goes to the bodies in the order in which they began to wait.
    bool is_short = false;
    for (uint32_t index = own->throttled.first; index != MOCRA_NONE;) {
        fetch *item = fetch_at(loop, index);
        index = item->window_next;
        uint64_t missing =
            item->wanted_bytes > item->reserved_bytes ? item->wanted_bytes - item->reserved_bytes : 0;
        is_short = is_short || !has_memory(loop, missing);
        if (is_short && !own->has_favourite && may_exceed(loop)) {
            own->favourite = item->index;
            own->has_favourite = true;
        }
        if (is_short && !may_overdraw(loop, item)) continue;
        reserve(item, item->wanted_bytes);
        window_unthrottle(loop, item);
        if (!item->is_paused) fetch_set_phase(loop, item, PHASE_IDLE);
        // Under a bandwidth cap, resume one transfer per turn, so that its bytes are counted first.
        if (own->path->bytes_per_s > 0) return;
    }
}

void window_continue(mocra_loop *loop) {
    window_share *own = &loop->window;
    resume_transfers(loop);
    // Transfers in progress get memory before queued fetches do.
    if (own->throttled.count > 0 && fetch_at(loop, own->throttled.first)->wanted_bytes > 0) return;
    while (own->queued.count > 0) {
        fetch *item = fetch_at(loop, own->queued.first);
        if (!admit(loop, item)) return;
        take_out(loop, &own->queued, item);
        item->state = FETCH_BEGUN;
        fetch_launch(loop, item);
    }
}

uint64_t window_next(const mocra_loop *loop) {
    const window_share *own = &loop->window;
    if (own->queued.count > 0 || own->throttled.count > 0) return loop->now + POLL_NS;
    bool has_news = own->in_flight > 0 || own->sample.transfers > 0 || own->is_probing;
    return has_news ? own->sampled_ns + MOCRA_WINDOW_STEP_NS : MOCRA_NEVER;
}

uint32_t mocra_loop_window_queued(const mocra_loop *loop) {
    return loop->window.queued.count;
}
