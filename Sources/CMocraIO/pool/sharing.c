// Lets fetches wait for the connection that another is opening, if their origin has spoken HTTP/2 before; see
// pool.h. That knowledge outlives the origin's connections, in a direct-mapped table.
#include <stdlib.h>

#include "../support/hash.h"
#include "pool.h"

#define ORIGINS_MAX 1024u

typedef struct http2_origin {
    uint64_t key;
    fetch *leader;      // of the newest pending connection, or NULL
    uint32_t streams;   // of one connection; 0: unknown
    uint32_t promised;  // streams of the pending connection
} http2_origin;

uint64_t sharing_key(const mocra_loop *loop, const fetch *item) {
    uint8_t key[POOL_KEY_BYTES_MAX];
    return hash_bytes(loop->seed, key, proxy_pool_key(item, key));
}

static http2_origin *find(const mocra_loop *loop, const fetch *item) {
    if (!item->http2 || item->wants_fresh || loop->http2_origins == NULL) return NULL;
    uint64_t key = sharing_key(loop, item);
    http2_origin *entry = &loop->http2_origins[key % ORIGINS_MAX];
    return entry->key == key && entry->streams > 1 ? entry : NULL;
}

void sharing_note(mocra_loop *loop, uint64_t key, uint32_t streams) {
    if (loop->http2_origins == NULL) loop->http2_origins = calloc(ORIGINS_MAX, sizeof(http2_origin));
    if (loop->http2_origins == NULL) return;
    http2_origin *entry = &loop->http2_origins[key % ORIGINS_MAX];
    if (entry->key != key) *entry = (http2_origin){.key = key};
    entry->streams = streams;
}

void sharing_lead(mocra_loop *loop, fetch *item) {
    MOCRA_ASSERT(item->sharing.next == NULL);
    http2_origin *entry = find(loop, item);
    if (entry == NULL) return;
    entry->leader = item;
    entry->promised = 1;
    item->sharing = (fetch_sharing){.next = item, .previous = item, .led = entry};
    loop->leaders++;
}

bool sharing_follow(mocra_loop *loop, fetch *item) {
    http2_origin *entry = find(loop, item);
    if (entry == NULL || entry->leader == NULL || entry->promised >= entry->streams) return false;
    entry->promised++;
    item->sharing = (fetch_sharing){.next = entry->leader, .previous = entry->leader->sharing.previous};
    item->sharing.previous->sharing.next = item;
    item->sharing.next->sharing.previous = item;
    item->state = FETCH_FOLLOWING;
    item->phase_deadline = MOCRA_NEVER;
    mocra_timers_set(&loop->timers, item->index, item->total_deadline);
    return true;
}

void sharing_leave(mocra_loop *loop, fetch *item, sharing_outcome outcome) {
    fetch_sharing own = item->sharing;
    item->sharing = (fetch_sharing){0};
    if (own.next == NULL) return;
    if (own.led == NULL) {
        own.previous->sharing.next = own.next;
        own.next->sharing.previous = own.previous;
        return;
    }
    loop->leaders--;
    if (own.led->leader == item) own.led->leader = NULL;
    if (outcome == SHARING_FAILED) own.led->streams = 0;
    // Followers resume from their timers, because the leader's connection is in the middle of an event.
    for (fetch *follower = own.next, *next; follower != item; follower = next) {
        next = follower->sharing.next;
        follower->sharing = (fetch_sharing){.joins = outcome == SHARING_CONNECTED};
        mocra_timers_set(&loop->timers, follower->index, loop->now);
    }
}
