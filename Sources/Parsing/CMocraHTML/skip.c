// See skip.h. It searches for the next "<" that may matter, and then looks back to see whether that is in the
// data state. The cost therefore does not grow with the number of other tags.
#include "skip.h"

#include "blocks.h"
#include "tokens.h"

#if defined(MOCRA_VECTOR)

enum { PREFIX_BYTES = 3 };

// X(group, first, second, third): what follows a "<" that may matter. The list must cover the elements that
// HTMLExtractor reads and those that reader.c acts on outside foreign content.
//
// Only the low four bits of each byte count, and the rows of a group also match in any mixture. The groups
// were chosen so that no frequent tag matches by chance.
#define PREFIXES(X, n)     \
    X(n, 0, 'l', 'i', 'n') \
    X(n, 1, 'f', 'r', 'a') \
    X(n, 1, 'n', 'o', 'e') \
    X(n, 1, 't', 'e', 'x') \
    X(n, 2, 'm', 'e', 't') \
    X(n, 3, 'a', 'r', 'e') \
    X(n, 3, 'b', 'a', 's') \
    X(n, 3, 'i', 'f', 'r') \
    X(n, 3, 's', 'c', 'r') \
    X(n, 4, 'p', 'l', 'a') \
    X(n, 4, 's', 't', 'y') \
    X(n, 4, 's', 'v', 'g') \
    X(n, 4, 't', 'e', 'm') \
    X(n, 5, 'n', 'o', 'f') \
    X(n, 5, 'x', 'm', 'p') \
    X(n, 6, 'm', 'a', 't') \
    X(n, 6, 't', 'i', 't')

// The last group is for "<a" and "<!". Those bytes have the same low bits.
_Static_assert(('a' & 15) == ('!' & 15), "one row serves both");
#define BIT(n, group, byte) ((((byte)&15) == (n)) << (group))
#define FIRST_ROW(n, group, first, second, third) | BIT(n, group, first)
#define SECOND_ROW(n, group, first, second, third) | BIT(n, group, second)
#define THIRD_ROW(n, group, first, second, third) | BIT(n, group, third)
#define FIRST(n) (BIT(n, 7, 'a') PREFIXES(FIRST_ROW, n))
#define SECOND(n)                                                                             \
    (BIT(n, 7, ' ') | BIT(n, 7, '\t') | BIT(n, 7, '\n') | BIT(n, 7, '\f') | BIT(n, 7, '\r') | \
     BIT(n, 7, '/') | BIT(n, 7, '>') | BIT(n, 7, '-') | BIT(n, 7, '[') PREFIXES(SECOND_ROW, n))
#define THIRD(n) (1 << 7 PREFIXES(THIRD_ROW, n))
#define ENTRIES(F) \
    F(0), F(1), F(2), F(3), F(4), F(5), F(6), F(7), F(8), F(9), F(10), F(11), F(12), F(13), F(14), F(15)

// For each byte of a prefix, the groups that allow it.
static const uint8_t groups[PREFIX_BYTES][16] = {{ENTRIES(FIRST)}, {ENTRIES(SECOND)}, {ENTRIES(THIRD)}};

// The first "<" from `at` on that may matter, or the place near the end where the search has stopped.
MOCRA_VECTOR static inline size_t next_stop(const uint8_t *data, size_t at, size_t length) {
    for (; at + BLOCK_BYTES + PREFIX_BYTES <= length; at += BLOCK_BYTES) {
        block found = both(matches(load(data + at), '<'), look_up(load(data + at + 1), groups[0]));
        found = both(found, look_up(load(data + at + 2), groups[1]));
        // The low bits of ">" are those of "n", so "<li>" would look like "<link".
        found = both(found, look_up(at_least(load(data + at + 3), '@'), groups[2]));
        if (!is_zero(found)) return at + (size_t)__builtin_ctzll(~equal(found, 0));
    }
    return at;
}

// The place after the last `byte` before `end`. At most `start` if there is none from `start` on.
// `start` is at least BLOCK_BYTES.
MOCRA_VECTOR static inline size_t after_last(const uint8_t *data, size_t start, size_t end, char byte) {
    for (; end > start; end -= BLOCK_BYTES) {
        block bytes = load(data + end - BLOCK_BYTES);
        uint64_t found = equal(bytes, byte);
        if (found != 0) return end - (size_t)__builtin_clzll(found);
    }
    return end;
}

// Whether a value may be open at `end`. Its opening quote would be the last of its kind.
MOCRA_VECTOR static inline bool may_be_quoted(const uint8_t *data, size_t start, size_t end, char quote) {
    size_t after = after_last(data, start, end, quote);
    return after > start && may_precede_value(data[after - 2]);
}

// Passes over the tokens that begin before `stop`.
__attribute__((noinline)) static uint32_t read_up_to(const uint8_t *data, uint32_t at, uint32_t stop,
                                                     uint32_t length) {
    mocra_html_tokenizer tokenizer = {.data = data, .length = length, .at = at};
    for (; at < stop; at = tokenizer.at) {
        mocra_html_token token;
        mocra_html_tokenizer_next(&tokenizer, &token);
        // "</>" yields no token, so this may be the one at `stop`.
        if (token.kind == MOCRA_HTML_END || token.content.start > stop) break;
    }
    return at;
}

MOCRA_VECTOR static uint32_t skip_blocks(const uint8_t *data, uint32_t at, uint32_t length) {
    size_t stop = next_stop(data, at, length);
    // No comment or raw text begins before the stop, so the data state follows any ">" that is not quoted.
    size_t resumed = after_last(data, at, stop, '>');
    if (resumed > at) {
        if (may_be_quoted(data, at, resumed, '"') || may_be_quoted(data, at, resumed, '\''))
            return read_up_to(data, at, (uint32_t)stop, length);
        at = (uint32_t)resumed;
    }
    return at == stop ? at : find_byte(data, at, length, '<');
}

#endif

uint32_t mocra_html_skip_inert(const uint8_t *data, uint32_t at, uint32_t length) {
#if defined(MOCRA_VECTOR)
    if (has_vectors() && at >= BLOCK_BYTES) return skip_blocks(data, at, length);
#endif
    return find_byte(data, at, length, '<');
}
