// Limits a loop's concurrent TLS handshakes. Each holds 16 KiB, which the heap retains after a burst of
// thousands, and costs about 0.4 ms of the loop's time, so more concurrency is no faster. Waiting connections
// can also resume a session from an earlier one.
//
// A handshake counts against the limit only briefly, so that a silent server cannot block others.
#include "../loop/loop.h"

#define HANDSHAKES_MAX 256u
#define COUNTS_NS 500000000u

static void append(handshake_list *list, connection *item) {
    item->handshakes = list;
    item->next_handshake = NULL;
    item->previous_handshake = list->last;
    *(list->last != NULL ? &list->last->next_handshake : &list->first) = item;
    list->last = item;
    list->count++;
}

void handshakes_leave(connection *item) {
    handshake_list *list = item->handshakes;
    if (list == NULL) return;
    connection *next = item->next_handshake;
    connection *previous = item->previous_handshake;
    *(next != NULL ? &next->previous_handshake : &list->last) = previous;
    *(previous != NULL ? &previous->next_handshake : &list->first) = next;
    item->handshakes = NULL;
    list->count--;
}

static void start(mocra_loop *loop, connection *item) {
    // A busy loop may have learned late of the connection, so the handshake gets a timeout of its own.
    fetch_set_phase(loop, fetch_at(loop, item->fetch), PHASE_CONNECT);
    item->handshake_ns = loop->now;
    item->handshake_busy_us = mocra_loop_busy_us(loop);
    append(&loop->handshakes_young, item);
    connection_handshake(loop, item);
}

void handshakes_begin(mocra_loop *loop, connection *item) {
    if (loop->handshakes_waiting.count == 0 && loop->handshakes_young.count < HANDSHAKES_MAX) {
        start(loop, item);
        return;
    }
    append(&loop->handshakes_waiting, item);
    // The wait is not the server's doing, so the connect timeout is suspended until the handshake starts.
    fetch *owner = fetch_at(loop, item->fetch);
    owner->phase_deadline = MOCRA_NEVER;
    mocra_timers_set(&loop->timers, owner->index, owner->total_deadline);
}

void handshakes_continue(mocra_loop *loop) {
    const connection *oldest;
    while (loop->handshakes_waiting.count > 0 && (oldest = loop->handshakes_young.first) != NULL &&
           oldest->handshake_ns + COUNTS_NS <= loop->now)
        handshakes_leave(loop->handshakes_young.first);
    while (loop->handshakes_waiting.count > 0 && loop->handshakes_young.count < HANDSHAKES_MAX) {
        connection *item = loop->handshakes_waiting.first;
        handshakes_leave(item);
        start(loop, item);
    }
}

uint64_t handshakes_next(const mocra_loop *loop) {
    const connection *oldest = loop->handshakes_young.first;
    if (loop->handshakes_waiting.count == 0 || oldest == NULL) return MOCRA_NEVER;
    return oldest->handshake_ns + COUNTS_NS;
}
