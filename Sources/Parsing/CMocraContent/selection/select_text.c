// See select_text.h.
#include "select_text.h"

#include <string.h>

#include "select_bytes.h"
#include "select_instructions.h"

enum { REFERENCE_BYTES_MAX = 10, ELLIPSIS = 0x2026, CHUNK_BYTES = 64 };

typedef uint8_t chunk __attribute__((vector_size(CHUNK_BYTES)));
typedef bool chunk_bits __attribute__((ext_vector_type(CHUNK_BYTES)));

static bool is_letter(uint8_t byte) {
    return (uint8_t)((byte | 0x20) - 'a') < 26;
}

static bool is_digit(uint8_t byte) {
    return (uint8_t)(byte - '0') < 10;
}

// Invalid UTF-8 gives an arbitrary character, which only affects the counts.
static size_t decode(const uint8_t *data, size_t length, uint32_t *code) {
    size_t size = data[0] < 0xc0 ? 1 : data[0] < 0xe0 ? 2 : data[0] < 0xf0 ? 3 : 4;
    if (size > length) size = 1;
    *code = size == 1 ? data[0] : data[0] & (0x7fu >> size);
    for (size_t at = 1; at < size; at++) *code = *code << 6 | (data[at] & 0x3f);
    return size;
}

// Reads one character or character reference, and returns its length.
static size_t read_character(const uint8_t *data, size_t length, uint32_t *code) {
    if (data[0] != '&') return decode(data, length, code);
    const uint8_t *end = memchr(data, ';', length < REFERENCE_BYTES_MAX ? length : REFERENCE_BYTES_MAX);
    *code = '&';
    if (end == NULL) return 1;
    uint8_t decoded[REFERENCE_BYTES_MAX * MOCRA_HTML_TEXT_GROWTH_MAX];
    size_t size = (size_t)(end - data) + 1;
    size_t written = mocra_html_text_decode(data, size, MOCRA_HTML_FORM_DATA, decoded);
    if (written == size) return 1;
    decode(decoded, written, code);
    return size;
}

static bool is_space(uint32_t code) {
    return code <= ' ' || code == 0xa0 || (code >= 0x2000 && code <= 0x200f) || code == 0x3000 ||
           code == 0xfeff;
}

// Thai, Lao, kana and Han, which are written without spaces.
static bool is_unspaced(uint32_t code) {
    return (code >= 0xe00 && code < 0xf00) || (code >= 0x3040 && code < 0xa000) ||
           (code >= 0xf900 && code < 0xfb00) || code >= 0x20000;
}

static uint32_t punctuation_as_ascii(uint32_t code) {
    if (code > 0xff00 && code < 0xff5f) return code - 0xfee0;
    if (code == 0x3002 || code == 0x964 || code == 0x6d4 || code == 0x61f || code == 0x1362) return '.';
    if (code == 0x3001 || code == 0x60c) return ',';
    if (code == 0x201d || code == 0x2019 || code == 0x300d) return '"';
    if ((code >= 0xa2 && code <= 0xa5) || (code >= 0x20a0 && code < 0x20c0) || code == 0xffe5) return '$';
    return code;
}

static bool is_spaced_letter(uint32_t code) {
    return (code >= 0xc0 && code < 0x2000 && !is_unspaced(code) && punctuation_as_ascii(code) == code) ||
           (code >= 0xac00 && code < 0xd7b0);
}

__attribute__((always_inline)) static inline void count_word(select_vocabulary *vocabulary,
                                                             select_source source, uint64_t key,
                                                             select_text *text) {
    uint64_t hash = select_word_hash(key);
    uint8_t *sources = &vocabulary->sources[hash >> (64 - SELECT_WORD_SET_BITS)];
    uint32_t pair_hash = (text->last_word_hash * 31 + (uint32_t)(hash >> 32)) * 0x9e3779b1u;
    uint8_t *pair_sources = &vocabulary->sources[pair_hash >> (32 - SELECT_WORD_SET_BITS)];
    if (source != SOURCE_BODY) *(source == SOURCE_TITLE ? sources : pair_sources) |= (uint8_t)source;
    text->last_word_hash = (uint32_t)(hash >> 32);
    text->words++;
    text->run = text->run << 16 | hash >> 48;
    if (source == SOURCE_BODY) {
        uint64_t run = text->run * UINT64_C(0x9e3779b97f4a7c15) >> (64 - SELECT_RUN_SET_BITS);
        unsigned is_whole = text->words >= 4;
        text->repeated_words += vocabulary->runs[run / 8] >> run % 8 & is_whole;
        vocabulary->runs[run / 8] |= (uint8_t)(is_whole << run % 8);
    }
    text->title_words += (*sources & SOURCE_TITLE) != 0;
    text->description_pairs += (*pair_sources & SOURCE_DESCRIPTION) != 0;
    text->hash = text->hash * 31 + (uint32_t)(hash >> 32);
    uint32_t slot = select_word_slot(vocabulary->topics, key);
    uint8_t *count = &text->topics[vocabulary->topics->values[slot]];
    *count += (vocabulary->topics->keys[slot] == key) & (*count < UINT8_MAX);
    text->last = 'a';
    text->ends_in_ellipsis = false;
}

__attribute__((always_inline)) static inline void count_punctuation(uint32_t code, select_text *text) {
    if (code >= 0x80) code = punctuation_as_ascii(code);
    text->ends_in_ellipsis =
        code == ELLIPSIS || (code == '.' && text->last == '.') || (code == ']' && text->ends_in_ellipsis);
    if (code == '.' || code == '!' || code == '?')
        text->stops += text->last != '.';
    else if (code == ',' || code == ';')
        text->commas++;
    else if (code == '$')
        text->currencies++;
    else
        text->symbols++;
    text->last = code < 0x80 ? (uint8_t)code : '*';
}

// A bit for each byte that is from `first` to `last`.
SELECT_INLINE uint64_t bytes_between(const chunk *bytes, uint8_t first, uint8_t last) {
    chunk_bits bits = __builtin_convertvector(*bytes - first <= (uint8_t)(last - first), chunk_bits);
    uint64_t word;
    memcpy(&word, &bits, sizeof word);
    return word;
}

// Counts the whole words and punctuation of the ASCII text at the start, without a branch for each byte, and
// returns their length. A chunk and eight more bytes must be readable.
SELECT_INLINE size_t count_chunk(select_vocabulary *restrict vocabulary, const uint8_t *data, size_t length,
                                 select_text *restrict text) {
    chunk bytes;
    memcpy(&bytes, data, sizeof bytes);
    chunk lowered = bytes | 0x20;
    uint64_t digits = bytes_between(&bytes, '0', '9'), in_words = digits | bytes_between(&lowered, 'a', 'z');
    uint64_t others = bytes_between(&bytes, 0x80, 0xff) | bytes_between(&bytes, '&', '&');
    size_t end = (size_t)__builtin_ctzll(others | UINT64_C(1) << (CHUNK_BYTES - 1));
    if (end >= length) {
        end = length;
    } else {
        // A word that reaches the end may continue after it.
        uint64_t gaps = ~in_words & ((UINT64_C(1) << end) - 1);
        if (gaps == 0) return 0;
        end = CHUNK_BYTES - (size_t)__builtin_clzll(gaps);
    }
    uint64_t range = (UINT64_C(1) << end) - 1;
    in_words &= range;
    text->size += (uint32_t)__builtin_popcountll(in_words);
    text->digits += (uint32_t)__builtin_popcountll(digits & range);
    uint64_t starts = range & ~bytes_between(&bytes, 0, ' ') & ~(in_words & in_words << 1);
    for (; starts != 0; starts &= starts - 1) {
        unsigned at = (unsigned)__builtin_ctzll(starts), size = (unsigned)__builtin_ctzll(~in_words >> at);
        if (size == 0) {
            count_punctuation(data[at], text);
            continue;
        }
        uint64_t key = select_word_key(lanes_word(data + at, 8), size);
        text->capitalized_words += data[at] >= 'A' && data[at] <= 'Z';
        count_word(vocabulary, SOURCE_BODY, key, text);
    }
    return end;
}

#if defined(__x86_64__)
SELECT_WITH_AVX2 static size_t count_chunk_with_avx2(select_vocabulary *restrict vocabulary,
                                                     const uint8_t *data, size_t length,
                                                     select_text *restrict text) {
    return count_chunk(vocabulary, data, length, text);
}
#endif

static size_t count_chunk_portably(select_vocabulary *restrict vocabulary, const uint8_t *data, size_t length,
                                   select_text *restrict text) {
    return count_chunk(vocabulary, data, length, text);
}

// Passes over ASCII white space and control characters, of which indentation has long runs.
static inline size_t skip_spaces(const uint8_t *data, size_t at, size_t length) {
    if (at == length || data[at] > ' ') return at;
    return at + span_run((byte_span){data + at, length - at}, 0, ' ');
}

// Reads a word of a script with spaces, and returns where it ends.
static size_t read_word(const uint8_t *data, size_t at, size_t length, uint64_t *key, select_text *text) {
    uint32_t size = 0, digits = 0, code;
    uint64_t packed = 0;
    for (; at < length; size++) {
        if (is_letter(data[at]) || is_digit(data[at])) {
            digits += data[at] <= '9';
            code = data[at++] | 0x20;
        } else {
            if (data[at] < 0x80 && data[at] != '&') break;
            size_t bytes = read_character(data + at, length - at, &code);
            if (!is_spaced_letter(code)) break;
            at += bytes;
            // A Hangul syllable stands for about two letters.
            text->size += code >= 0xac00;
        }
        if (size < 8) packed |= (uint64_t)(uint8_t)(code | (code > 0x7f) << 7) << 8 * size;
    }
    text->size += size;
    text->digits += digits;
    *key = packed;
    return at;
}

void mocra_select_vocabulary_init(select_vocabulary *vocabulary, const mocra_html_tree *tree) {
    vocabulary->topics = mocra_select_topics();
    vocabulary->count_chunk = count_chunk_portably;
#if defined(__x86_64__)
    if (select_best_instructions() == SELECT_AVX2) vocabulary->count_chunk = count_chunk_with_avx2;
#endif
    uint32_t last = tree->count - 1;
    while (last > 0 && !tree->nodes[last].is_text) last--;
    vocabulary->end = tree->data + (last > 0 ? tree->nodes[last].content.end : 0);
}

void mocra_select_count_text(select_vocabulary *vocabulary, select_source source, const uint8_t *data,
                             size_t length, select_text *text) {
    // The UTF-8 of the last two unspaced characters.
    uint64_t pair = 0;
    for (size_t at = 0; (at = skip_spaces(data, at, length)) < length;) {
        uint32_t code = data[at];
        bool is_ascii_word = is_letter(data[at]) || is_digit(data[at]);
        if (is_ascii_word && source == SOURCE_BODY && vocabulary->end - (data + at) >= CHUNK_BYTES + 8) {
            size_t counted = vocabulary->count_chunk(vocabulary, data + at, length - at, text);
            at += counted;
            pair = 0;
            if (counted > 0) continue;
        }
        size_t size = code < 0x80 && code != '&' ? 1 : read_character(data + at, length - at, &code);
        if (is_ascii_word || is_spaced_letter(code)) {
            uint64_t key;
            text->capitalized_words += (code >= 'A' && code <= 'Z') || (code >= 0x410 && code < 0x430);
            at = read_word(data, at, length, &key, text);
            count_word(vocabulary, source, key, text);
            pair = 0;
            continue;
        }
        if (is_unspaced(code)) {
            uint64_t bytes = 0x8080e0 | (code >> 12 & 0xf) | (code >> 6 & 0x3f) << 8 | (code & 0x3f) << 16;
            pair = pair >> 24 | bytes << 24;
            text->size += code < 0xf00 ? 1 : 3;
            count_word(vocabulary, source, pair, text);
        } else if (!is_space(code)) {
            count_punctuation(code, text);
            pair = 0;
        }
        at += size;
    }
}

// The place of the next ampersand or byte beyond ASCII, or `length`.
static size_t plain_end(const uint8_t *data, size_t at, size_t length) {
    for (; at < length; at += BYTE_LANES) {
        byte_lanes bytes = lanes_load(data + at, length - at);
        unsigned others = lanes_between(bytes, 0x80, 0xff) | lanes_between(bytes, '&', '&');
        if (others != 0) return at + (size_t)__builtin_ctz(others);
    }
    return length;
}

size_t mocra_select_copy_letters(const uint8_t *data, size_t length, uint8_t *out) {
    static const bool is_alphanumeric[0x80] = {
        ['0' ... '9'] = true, ['A' ... 'Z'] = true, ['a' ... 'z'] = true};
    size_t count = 0;
    for (size_t at = 0; at < length;) {
        uint32_t code = data[at];
        if (code < 0x80 && code != '&') {
            size_t end = plain_end(data, at, length);
            // Branches would follow the words, and mostly be mispredicted.
#pragma unroll 8
            for (; at < end; at++) {
                uint8_t byte = data[at];
                out[count] = byte | 0x20;
                count += is_alphanumeric[byte];
            }
            continue;
        }
        at += read_character(data + at, length - at, &code);
        if (code < 0x80) {
            out[count] = (uint8_t)(code | 0x20);
            count += is_alphanumeric[code];
        } else if (is_spaced_letter(code) || is_unspaced(code)) {
            out[count++] = (uint8_t)(code | 0x80);
        }
    }
    return count;
}

bool mocra_select_is_blank(const uint8_t *data, size_t length) {
    for (size_t at = 0; (at = skip_spaces(data, at, length)) < length;) {
        uint32_t code = data[at];
        if (code < 0x80 && code != '&') return false;
        at += read_character(data + at, length - at, &code);
        if (!is_space(code)) return false;
    }
    return true;
}
