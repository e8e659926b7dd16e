// Finds the pages whose `onclick` attributes may lead somewhere. Most pages of a crawl pass through it, so it
// searches only for "k=", which is rare, and looks at the rest where that occurs.
#include <string.h>

#include "blocks.h"
#include "mocra_html_reader.h"

#if defined(MOCRA_VECTOR)

enum { STRIDE_BYTES = 8 * BLOCK_BYTES };

MOCRA_VECTOR static inline block pairs(const uint8_t *data) {
    return both(matches(load(data), 'k'), matches(load(data + 1), '='));
}

// The first "k=" from `at` on, or the place near the end where the search has stopped.
MOCRA_VECTOR static size_t skip_blocks(const uint8_t *data, size_t at, size_t length) {
    for (; at + STRIDE_BYTES < length; at += STRIDE_BYTES) {
        block found = pairs(data + at);
#pragma clang loop unroll(full)
        for (size_t next = BLOCK_BYTES; next < STRIDE_BYTES; next += BLOCK_BYTES)
            found = either(found, pairs(data + at + next));
        if (!is_zero(found)) break;
    }
    for (; at + BLOCK_BYTES < length; at += BLOCK_BYTES) {
        block found = pairs(data + at);
        if (!is_zero(found)) return at + (size_t)__builtin_ctzll(~equal(found, 0));
    }
    return at;
}

#endif

// The place after the first "k=" from `at` on, or `length`.
static size_t after_pair(const uint8_t *data, size_t at, size_t length) {
#if defined(MOCRA_VECTOR)
    if (has_vectors()) at = skip_blocks(data, at, length);
#endif
    for (const uint8_t *sign; at + 1 < length; at = (size_t)(sign - data)) {
        sign = memchr(data + at + 1, '=', length - at - 1);
        if (sign == NULL) break;
        if (sign[-1] == 'k') return (size_t)(sign - data) + 1;
    }
    return length;
}

static bool has_location(const uint8_t *at, const uint8_t *end) {
    // For so short a text, memmem costs more to set up.
    for (; end - at >= 8 && (at = memchr(at, 'l', (size_t)(end - at - 7))) != NULL; at++)
        if (memcmp(at, "location", 8) == 0) return true;
    return false;
}

bool mocra_html_may_navigate_on_click(const uint8_t *data, size_t length) {
    for (size_t at = 0; (at = after_pair(data, at, length)) < length;) {
        if (at < 5 || memcmp(data + at - 5, "lick", 4) != 0) continue;
        bool is_quoted = data[at] == '"' || data[at] == '\'';
        const uint8_t *end = memchr(data + at + 1, is_quoted ? data[at] : '>', length - at - 1);
        if (end == NULL) end = data + length;
        if (has_location(data + at, end)) return true;
        at = (size_t)(end - data);
    }
    return false;
}
