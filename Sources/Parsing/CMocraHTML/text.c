// See mocra_html_text.h.
#include "mocra_html_text.h"

#include <string.h>

#include "blocks.h"
#include "references.h"

enum { REPLACEMENT = 0xfffd, CODE_POINT_MAX = 0x10ffff };
// The longest names of character references, without a semicolon. The standard will add no more.
enum { NAME_BYTES_MAX = 31, OLD_NAME_BYTES_MAX = 6 };

static bool has_references(mocra_html_form form) {
    return form == MOCRA_HTML_FORM_DATA || form == MOCRA_HTML_FORM_RCDATA ||
           form == MOCRA_HTML_FORM_ATTRIBUTE;
}

static bool keeps_nul(mocra_html_form form) {
    return form == MOCRA_HTML_FORM_DATA || form == MOCRA_HTML_FORM_CDATA;
}

static bool is_plain(uint8_t byte, mocra_html_form form) {
    switch (byte) {
    case '&':
        return !has_references(form);
    case '\0':
        return keeps_nul(form);
    case '\r':
        return false;
    default:
        return form != MOCRA_HTML_FORM_NAME || lower(byte) == byte;
    }
}

#if defined(__SSE2__)
// From 4 to 15 bytes, some of them repeated.
static inline __m128i load_few(const uint8_t *data, size_t length) {
    if (length >= 8) return _mm_unpacklo_epi64(_mm_loadu_si64(data), _mm_loadu_si64(data + length - 8));
    __m128i both_ends = _mm_unpacklo_epi32(_mm_loadu_si32(data), _mm_loadu_si32(data + length - 4));
    return _mm_unpacklo_epi64(both_ends, both_ends);
}

// Whether the bytes contain "&", CR or NUL.
static inline bool has_special(__m128i block) {
    __m128i special =
        _mm_or_si128(_mm_cmpeq_epi8(block, _mm_set1_epi8('&')), _mm_cmpeq_epi8(block, _mm_set1_epi8('\r')));
    return _mm_movemask_epi8(_mm_or_si128(special, _mm_cmpeq_epi8(block, _mm_setzero_si128()))) != 0;
}
#endif

// The offset of the first byte from `at` on that may need decoding, or `length`.
MOCRA_INLINE size_t plain_end(const uint8_t *data, size_t at, size_t length, mocra_html_form form) {
#if defined(__SSE2__)
    // Which special bytes count in this form is decided byte by byte.
    if (form != MOCRA_HTML_FORM_NAME && length >= 16) {
        while (length - at > 16 && !has_special(load_16(data + at))) at += 16;
        if (length - at <= 16 && !has_special(load_16(data + length - 16))) return length;
    } else if (form != MOCRA_HTML_FORM_NAME && length >= 4 && !has_special(load_few(data, length))) {
        return length;
    }
#endif
    if (form != MOCRA_HTML_FORM_NAME) {
        static const bool special[256] = {['&'] = true, ['\0'] = true, ['\r'] = true};
        while (at < length && !special[data[at]]) at++;
    }
    while (at < length && is_plain(data[at], form)) at++;
    return at;
}

bool mocra_html_text_is_plain(const uint8_t *data, size_t length, mocra_html_form form) {
    return plain_end(data, 0, length, form) == length;
}

// MARK: UTF-8

// The length of the character that `data` begins with; 0 if it is NUL or ill-formed (Unicode, table 3-7).
static size_t clean_length(const uint8_t *data, size_t length) {
    uint8_t first = data[0];
    if (first < 0x80) return first != 0;
    size_t count = first < 0xc2 || first > 0xf4 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    if (count == 0 || count > length) return 0;
    if (data[1] < (first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80)) return 0;
    if (data[1] > (first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf)) return 0;
    for (size_t i = 2; i < count; i++)
        if ((data[i] & 0xc0) != 0x80) return 0;
    return count;
}

#if defined(MOCRA_VECTOR)
// The length of the whole characters that a block begins with; 0 if it has NUL or an ill-formed sequence.
MOCRA_VECTOR static inline size_t clean_block_length(block bytes) {
    uint64_t continuations = within(bytes, '\x80', '\xbf');
    uint64_t two_or_more = within(bytes, '\xc2', '\xf4');
    uint64_t three_or_more = within(bytes, '\xe0', '\xf4');
    uint64_t four = within(bytes, '\xf0', '\xf4');
    uint64_t below_90 = within(bytes, '\x80', '\x8f'), below_a0 = within(bytes, '\x80', '\x9f');
    uint64_t wrong = ~(within(bytes, 1, 0x7f) | continuations | two_or_more);
    wrong |= continuations ^ (two_or_more << 1 | three_or_more << 2 | four << 3);
    wrong |= (equal(bytes, '\xe0') << 1 & below_a0) | (equal(bytes, '\xed') << 1 & ~below_a0);
    if (four != 0) wrong |= (equal(bytes, '\xf0') << 1 & below_90) | (equal(bytes, '\xf4') << 1 & ~below_90);
    // The last character may be cut, so the next block begins with it.
    return wrong != 0 ? 0 : BLOCK_BYTES - 1 - (size_t)__builtin_clzll(~continuations);
}

// The length of a clean prefix, which ends within a block of the first error or the end.
MOCRA_VECTOR static size_t clean_blocks_length(const uint8_t *data, size_t length) {
    enum { PREFETCH_BYTES = 2048, STRIDE_BLOCKS = 4, STRIDE_BYTES = STRIDE_BLOCKS * BLOCK_BYTES };
    size_t at = 0;
    while (at + BLOCK_BYTES <= length) {
        // This is the first pass over a body, which has often left the cache since it was inflated.
        for (size_t i = 0; i < STRIDE_BLOCKS; i++)
            __builtin_prefetch((const void *)((uintptr_t)data + at + PREFETCH_BYTES + i * BLOCK_BYTES));
        size_t end = at + STRIDE_BYTES;
        if (__builtin_expect(end <= length && is_plain_ascii(data + at, STRIDE_BLOCKS), true)) {
            at = end;
            continue;
        }
        while (at < end && at + BLOCK_BYTES <= length) {
            size_t step = is_plain_ascii(data + at, 1) ? BLOCK_BYTES : clean_block_length(load(data + at));
            if (step == 0) return at;
            at += step;
        }
    }
    return at;
}
#endif

bool mocra_html_text_is_clean_utf8(const uint8_t *data, size_t length) {
    size_t at = 0;
#if defined(MOCRA_VECTOR)
    if (has_vectors()) at = clean_blocks_length(data, length);
#endif
    for (size_t step; at < length; at += step)
        if ((step = clean_length(data + at, length - at)) == 0) return false;
    return true;
}

// MARK: Character references

static size_t put(uint8_t *out, uint32_t code) {
    if (code < 0x80) {
        out[0] = (uint8_t)code;
        return 1;
    }
    if (code < 0x800) {
        out[0] = (uint8_t)(0xc0 | code >> 6);
        out[1] = (uint8_t)(0x80 | (code & 0x3f));
        return 2;
    }
    if (code < 0x10000) {
        out[0] = (uint8_t)(0xe0 | code >> 12);
        out[1] = (uint8_t)(0x80 | (code >> 6 & 0x3f));
        out[2] = (uint8_t)(0x80 | (code & 0x3f));
        return 3;
    }
    out[0] = (uint8_t)(0xf0 | code >> 18);
    out[1] = (uint8_t)(0x80 | (code >> 12 & 0x3f));
    out[2] = (uint8_t)(0x80 | (code >> 6 & 0x3f));
    out[3] = (uint8_t)(0x80 | (code & 0x3f));
    return 4;
}

// Maps a numeric reference to its code point (section 13.2.5.80). C1 controls are read as windows-1252.
static uint32_t numbered(uint32_t code) {
    static const uint16_t controls[32] = {
        0x20ac, 0x81,   0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021, 0x02c6, 0x2030, 0x0160,
        0x2039, 0x0152, 0x8d,   0x017d, 0x8f,   0x90,   0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
        0x2013, 0x2014, 0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0x9d,   0x017e, 0x0178,
    };
    if (code == 0 || code > CODE_POINT_MAX || (code >= 0xd800 && code < 0xe000)) return REPLACEMENT;
    return code >= 0x80 && code < 0xa0 ? controls[code - 0x80] : code;
}

static unsigned digit_value(uint8_t byte) {
    return is(byte, DIGIT) ? byte - '0' : lower(byte) - 'a' + 10u;
}

// Decodes "#…" after an ampersand. Returns the bytes consumed, or 0 if there is no digit.
static size_t take_number(const uint8_t *data, size_t length, uint8_t *out, size_t *written) {
    size_t at = 1;
    unsigned base = 10;
    if (at < length && lower(data[at]) == 'x') {
        base = 16;
        at++;
    }
    size_t digits = at;
    uint32_t code = 0;
    while (at < length &&
           (is(data[at], DIGIT) || (base == 16 && is(data[at], LETTER) && lower(data[at]) <= 'f'))) {
        if (code <= CODE_POINT_MAX) code = code * base + digit_value(data[at]);
        at++;
    }
    if (at == digits) return 0;
    if (at < length && data[at] == ';') at++;
    *written += put(out + *written, numbered(code));
    return at;
}

// The reference with exactly this name, which has no NUL; NULL if there is none.
static const mocra_html_reference *find_reference(const uint8_t *name, size_t length) {
    size_t low = 0, high = MOCRA_HTML_REFERENCES;
    while (low < high) {
        size_t middle = (low + high) / 2, at = 0;
        const uint8_t *known =
            (const uint8_t *)mocra_html_reference_names + mocra_html_references[middle].name;
        while (at < length && known[at] == name[at]) at++;
        if (at == length && known[at] == '\0') return &mocra_html_references[middle];
        if (at < length && known[at] < name[at])
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

// Decodes the longest named reference after an ampersand. Returns the bytes consumed, or 0 for none.
static size_t take_name(const uint8_t *data, size_t length, mocra_html_form form, uint8_t *out,
                        size_t *written) {
    // Escaped markup and spaces need no search.
    if (length >= 3 && (memcmp(data, "gt;", 3) == 0 || memcmp(data, "lt;", 3) == 0)) {
        out[(*written)++] = data[0] == 'g' ? '>' : '<';
        return 3;
    }
    if (length >= 4 && (memcmp(data, "amp;", 4) == 0 || (length >= 5 && memcmp(data, "quot;", 5) == 0))) {
        out[(*written)++] = data[0] == 'a' ? '&' : '"';
        return data[0] == 'a' ? 4 : 5;
    }
    if (length >= 5 && memcmp(data, "nbsp;", 5) == 0) {
        *written += put(out + *written, 0xa0);
        return 5;
    }
    size_t matched = 0;
    while (matched < length && matched < NAME_BYTES_MAX && is(data[matched], LETTER | DIGIT)) matched++;
    // Section 13.2.5.73, for the sake of old URLs such as "?a=1&copy=2".
    bool is_attribute = form == MOCRA_HTML_FORM_ATTRIBUTE;
    if (is_attribute && matched < length && data[matched] == '=') return 0;
    const mocra_html_reference *found = NULL;
    if (matched < length && data[matched] == ';') found = find_reference(data, ++matched);
    if (found == NULL) {
        // Only some old names need no semicolon, and so may be the start of a longer word.
        if (matched > OLD_NAME_BYTES_MAX) matched = OLD_NAME_BYTES_MAX;
        while (matched > 1 && (found = find_reference(data, matched)) == NULL) matched--;
    }
    if (found == NULL) return 0;
    if (is_attribute && data[matched - 1] != ';' && matched < length && is(data[matched], LETTER | DIGIT))
        return 0;
    *written += put(out + *written, found->first);
    if (found->second != 0) *written += put(out + *written, found->second);
    return matched;
}

// Decodes the reference after an ampersand. Returns the bytes consumed, or 0 for a literal ampersand.
static size_t take_reference(const uint8_t *data, size_t length, mocra_html_form form, uint8_t *out,
                             size_t *written) {
    if (length == 0) return 0;
    if (data[0] == '#') return take_number(data, length, out, written);
    // By far the most frequent one.
    if (length >= 4 && memcmp(data, "amp;", 4) == 0) {
        out[(*written)++] = '&';
        return 4;
    }
    return take_name(data, length, form, out, written);
}

size_t mocra_html_text_decode(const uint8_t *data, size_t length, mocra_html_form form, uint8_t *out) {
    size_t at = 0;
    size_t written = 0;
    while (true) {
        size_t end = plain_end(data, at, length, form);
        if (end > at) memcpy(out + written, data + at, end - at);
        written += end - at;
        at = end;
        if (at == length) return written;
        uint8_t byte = data[at++];
        switch (byte) {
        case '&': {
            size_t taken = take_reference(data + at, length - at, form, out, &written);
            if (taken == 0) out[written++] = '&';
            at += taken;
            break;
        }
        case '\0':
            written += put(out + written, REPLACEMENT);
            break;
        case '\r':
            // CR becomes LF, and CRLF becomes a single LF.
            if (at == length || data[at] != '\n') out[written++] = '\n';
            break;
        default:
            out[written++] = lower(byte);
        }
    }
}

// MARK: White space

// How many bytes the white space at the beginning takes; 0 if there is none (property White_Space).
static size_t space_length(const uint8_t *data, size_t length) {
    uint8_t first = data[0];
    if (first == ' ' || (first >= '\t' && first <= '\r')) return 1;
    if (first < 0xc2 || length < 2) return 0;
    if (first == 0xc2) return data[1] == 0x85 || data[1] == 0xa0 ? 2 : 0;
    if (length < 3) return 0;
    uint32_t code = (uint32_t)first << 16 | (uint32_t)data[1] << 8 | data[2];
    bool space = code == 0xe19a80 || (code >= 0xe28080 && code <= 0xe2808a) || code == 0xe280a8 ||
                 code == 0xe280a9 || code == 0xe280af || code == 0xe2819f || code == 0xe38080;
    return space ? 3 : 0;
}

// The fast path: copies 16-byte blocks of ASCII words separated by single spaces. Returns the new offset.
static size_t copy_words(const uint8_t *data, size_t at, size_t length, uint8_t *out, size_t *written,
                         bool *gap) {
#if defined(__SSE2__)
    const __m128i space = _mm_set1_epi8(' ');
    while (length - at >= 16) {
        __m128i block = _mm_loadu_si128((const __m128i *)(data + at));
        unsigned spaces = (unsigned)_mm_movemask_epi8(_mm_cmpeq_epi8(block, space));
        // Signed, so that bytes beyond ASCII are below a space as well.
        unsigned others = (unsigned)_mm_movemask_epi8(_mm_cmplt_epi8(block, space));
        bool begins = (spaces & 1) != 0;
        if (others != 0 || (spaces & spaces << 1) != 0 || (begins && (*gap || *written == 0))) break;
        if (*gap && *written > 0) out[(*written)++] = ' ';
        _mm_storeu_si128((__m128i *)(out + *written), block);
        *gap = (spaces & 0x8000) != 0;
        *written += *gap ? 15 : 16;
        at += 16;
    }
#else
    (void)data, (void)length, (void)out, (void)written, (void)gap;
#endif
    return at;
}

size_t mocra_html_text_collapse(const uint8_t *data, size_t length, uint8_t *out, size_t written, bool *gap) {
    size_t at = 0;
    while (at < length) {
        at = copy_words(data, at, length, out, &written, gap);
        // Process the block that stopped the fast path one character at a time.
        for (size_t end = at + 16; at < length && at < end;) {
            size_t space = space_length(data + at, length - at);
            if (space > 0) {
                *gap = true;
                at += space;
            } else if (data[at] == '\0') {
                at++;
            } else {
                if (*gap && written > 0) out[written++] = ' ';
                *gap = false;
                out[written++] = data[at++];
            }
        }
    }
    return written;
}

// Scans 16 positions at a time for "ch", which is rare enough to compare each hit in full.
bool mocra_html_text_mentions_charset(const uint8_t *data, size_t length) {
    static const char word[] = "charset";
    const size_t size = sizeof(word) - 1;
    size_t at = 0;
#if defined(__SSE2__)
    const __m128i letter_case = _mm_set1_epi8(0x20);
    for (; length - at > 16 + size; at += 16) {
        __m128i first = _mm_or_si128(_mm_loadu_si128((const __m128i *)(data + at)), letter_case);
        __m128i second = _mm_or_si128(_mm_loadu_si128((const __m128i *)(data + at + 1)), letter_case);
        __m128i both = _mm_and_si128(_mm_cmpeq_epi8(first, _mm_set1_epi8('c')),
                                     _mm_cmpeq_epi8(second, _mm_set1_epi8('h')));
        for (uint32_t bits = (uint32_t)_mm_movemask_epi8(both); bits != 0; bits &= bits - 1)
            if (equals_lower(data + at + __builtin_ctz(bits), word, size)) return true;
    }
#endif
    for (; length - at >= size; at++)
        if (equals_lower(data + at, word, size)) return true;
    return false;
}
