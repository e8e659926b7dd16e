// See mocra_html_path.h.
#include "mocra_html_path.h"

#include <string.h>

#include "bytes.h"
#include "mocra_byte_lanes.h"

static bool is_plain(uint8_t byte) {
    return is(byte, LETTER) || (byte >= '(' && byte <= '9') || byte == '_' || byte == '~';
}

#if defined(__SSE2__)
static inline __m128i within(__m128i block, char first, char last) {
    __m128i shifted = _mm_add_epi8(block, _mm_set1_epi8((char)(-128 - first)));
    return _mm_cmplt_epi8(shifted, _mm_set1_epi8((char)(-127 + last - first)));
}

static inline __m128i equal(__m128i block, char wanted) {
    return _mm_cmpeq_epi8(block, _mm_set1_epi8(wanted));
}
#endif

size_t mocra_html_plain_path_length(const uint8_t *path, size_t length, size_t readable) {
    size_t at = 0;
    bool begins_segment = true;
#if defined(__SSE2__)
    for (; at < length && readable - at >= 16; at += 16) {
        __m128i block = _mm_loadu_si128((const __m128i *)(path + at));
        __m128i plain = within(_mm_or_si128(block, _mm_set1_epi8(0x20)), 'a', 'z');
        plain = _mm_or_si128(plain, within(block, '(', '9'));
        plain = _mm_or_si128(plain, _mm_or_si128(equal(block, '_'), equal(block, '~')));
        uint32_t starts = (uint32_t)_mm_movemask_epi8(equal(block, '/')) << 1 | begins_segment;
        uint32_t dots = (uint32_t)_mm_movemask_epi8(equal(block, '.'));
        uint32_t others = ((uint32_t)_mm_movemask_epi8(plain) ^ 0xFFFF) | (starts & dots);
        if (others != 0) {
            at += (size_t)__builtin_ctz(others);
            return at < length ? at : length;
        }
        begins_segment = starts >> 16;
    }
#else
    (void)readable;
#endif
    for (; at < length && is_plain(path[at]) && !(begins_segment && path[at] == '.'); at++)
        begins_segment = path[at] == '/';
    return at < length ? at : length;
}

// The place of the slash after a domain in lower case whose last label begins with a letter; else 0.
static size_t domain_end(const uint8_t *url, size_t start, size_t length) {
    size_t at = start;
    for (unsigned run = BYTE_LANES; run == BYTE_LANES; at += run) {
        byte_lanes bytes = lanes_load(url + at, length - at);
        unsigned plain =
            lanes_between(bytes, 'a', 'z') | lanes_between(bytes, '0', '9') | lanes_between(bytes, '-', '.');
        run = (unsigned)__builtin_ctz(~plain);
    }
    if (at == length || url[at] != '/') return 0;
    size_t label = at;
    while (label > start && url[label - 1] != '.') label--;
    return is(url[label], LETTER) ? at : 0;
}

bool mocra_html_is_serialized_url(const uint8_t *url, size_t length) {
    if (length < sizeof "http://a" || memcmp(url, "http", 4) != 0) return false;
    size_t colon = 4 + (url[4] == 's');
    size_t at = memcmp(url + colon, "://", 3) == 0 ? domain_end(url, colon + 3, length) : 0;
    if (at == 0) return false;
    // The blocks overlap by a byte, so that one of them has a slash together with what follows it.
    for (; at < length; at += BYTE_LANES - 1) {
        byte_lanes bytes = lanes_load(url + at, length - at);
        unsigned plain = lanes_between(lanes_folded(bytes), 'a', 'z') | lanes_between(bytes, '(', ';') |
                         lanes_between(bytes, '#', '&') | lanes_between(bytes, '=', '=') |
                         lanes_between(bytes, '?', '@') | lanes_between(bytes, '_', '_');
        // A segment that begins with a dot or an escape may be a dot segment.
        unsigned dots = lanes_between(bytes, '.', '.') | lanes_between(bytes, '%', '%');
        unsigned others = ~plain | (dots & (unsigned)lanes_between(bytes, '/', '/') << 1);
        size_t run = (size_t)__builtin_ctz(others);
        if (run < BYTE_LANES) return run == length - at;
    }
    return true;
}
