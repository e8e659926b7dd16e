// The hash of the tables that are keyed by host names.
#ifndef MOCRA_HASH_H
#define MOCRA_HASH_H

#include <stddef.h>
#include <stdint.h>

// 64-bit FNV-1a with a secret seed and extra mixing, because names come from untrusted pages and must not be
// able to force collisions.
static inline uint64_t hash_bytes(uint64_t seed, const void *data, size_t length) {
    uint64_t hash = seed ^ 0xcbf29ce484222325u;
    for (size_t i = 0; i < length; i++) {
        hash = (hash ^ ((const uint8_t *)data)[i]) * 0x100000001b3u;
        hash ^= hash >> 29;
    }
    return hash ^ hash >> 32;
}

#endif
