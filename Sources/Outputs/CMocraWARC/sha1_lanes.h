// SHA-1's compression function (FIPS 180-4, section 6.1.2) for several messages at once, on x86-64.
#ifndef MOCRA_SHA1_LANES_H
#define MOCRA_SHA1_LANES_H

#include <stddef.h>
#include <stdint.h>

enum { SHA1_LANES = 8, SHA1_BLOCK_BYTES = 64, SHA1_STATE_WORDS = 5 };

typedef struct sha1_lanes {
    uint32_t state[SHA1_STATE_WORDS][SHA1_LANES];
    const uint8_t *data[SHA1_LANES];
} sha1_lanes;

// Each adds `length` bytes, which are whole blocks, to the state of every lane.
void mocra_sha1_eight_avx2(sha1_lanes *lanes, size_t length);
void mocra_sha1_eight_avx512(sha1_lanes *lanes, size_t length);

// The same for only the first two lanes, in less time.
void mocra_sha1_two_avx512(sha1_lanes *lanes, size_t length);

#endif
