// See mocra_html_path.h.
#include "mocra_html_path.h"

#include "bytes.h"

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
