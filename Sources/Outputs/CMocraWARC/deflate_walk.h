// Finds the last block of a deflate stream (RFC 1951) without producing its content. libdeflate does not
// report blocks, and zlib does so only while it inflates.
#ifndef MOCRA_DEFLATE_WALK_H
#define MOCRA_DEFLATE_WALK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct deflate_layout {
    uint64_t last_block_bit;
    uint64_t end_bit;
    uint64_t content_bytes;
} deflate_layout;

// False unless `data` begins with a complete stream. It is as strict as zlib, which most WARC readers use:
// libdeflate accepts some codes that the RFC forbids.
bool mocra_deflate_walk(const uint8_t *data, size_t length, deflate_layout *out);

#endif
