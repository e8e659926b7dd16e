// See deflate_walk.h. Section numbers refer to RFC 1951.
#include "deflate_walk.h"

#include <endian.h>
#include <string.h>

enum {
    CODE_BITS_MAX = 15,
    TABLE_BITS = 10,
    END_OF_BLOCK = 256,
    LITERAL_SYMBOLS = 286,
    DISTANCE_SYMBOLS = 30,
    HEADER_SYMBOLS = 19,
    // The fixed codes each have two more symbols, which must not occur.
    FIXED_LITERAL_SYMBOLS = 288,
    FIXED_DISTANCE_SYMBOLS = 32,
    WINDOW_BYTES = 32768,
    MATCH_BYTES_MAX = 258,
    // Two such distances and the length between them fit into one refill.
    QUICK_DISTANCE_BITS_MAX = 20,
};

typedef enum alphabet { ALPHABET_HEADER, ALPHABET_LITERALS, ALPHABET_DISTANCES } alphabet;

// Values that no length or distance has. A literal has the length 1.
enum { VALUE_END = 0xFFFE, VALUE_INVALID = 0xFFFF };

typedef struct symbol {
    uint8_t total_bits;  // with the extra bits; 0 for an invalid code, or one too long for the table
    uint8_t code_bits;
    uint16_t value;  // before the extra bits are added
    // How much content must precede the symbol, so that it needs no check. UINT16_MAX if it always does.
    uint16_t reach;
    uint16_t next_code;  // the offset in `block_codes` of the code that follows
} symbol;

static const symbol no_symbol = {.value = VALUE_INVALID, .reach = UINT16_MAX};

typedef struct huffman_code {
    symbol table[1 << TABLE_BITS];
    symbol sorted[FIXED_LITERAL_SYMBOLS];
    uint16_t counts[CODE_BITS_MAX + 1];
} huffman_code;

typedef struct block_codes {
    huffman_code literals;
    huffman_code distances;
} block_codes;

typedef struct bit_reader {
    const uint8_t *data;
    size_t length;
    size_t at;  // may pass `length`, where zeros are read
    uint64_t bits;
    unsigned count;
} bit_reader;

#define INLINE __attribute__((always_inline)) static inline

// MARK: bits

INLINE uint64_t position(const bit_reader *in) {
    return (uint64_t)in->at * 8 - in->count;
}

// Provides at least 56 bits, and a match takes at most 48. False if bits beyond the end were consumed.
INLINE bool refill(bit_reader *in) {
    uint64_t word = 0;
    bool is_inside = true;
    if (__builtin_expect(in->at + sizeof(word) <= in->length, true)) {
        memcpy(&word, in->data + in->at, sizeof(word));
        word = le64toh(word);
    } else {
        for (size_t at = in->length; at > in->at; at--) word = word << 8 | in->data[at - 1];
        is_inside = position(in) <= (uint64_t)in->length * 8;
    }
    in->bits |= word << in->count;
    in->at += (63 - in->count) / 8;
    in->count |= 56;
    return is_inside;
}

INLINE unsigned take(bit_reader *in, unsigned count) {
    unsigned value = (unsigned)in->bits & ((1u << count) - 1);
    in->bits >>= count;
    in->count -= count;
    return value;
}

// MARK: codes

// The tables of section 3.2.5, as formulas.
static symbol symbol_of(alphabet kind, unsigned index, unsigned bits) {
    unsigned value = VALUE_INVALID;
    unsigned extra = 0;
    if (kind == ALPHABET_HEADER) {
        value = index;
    } else if (kind == ALPHABET_DISTANCES) {
        extra = index < 4 ? 0 : index / 2 - 1;
        if (index < DISTANCE_SYMBOLS) value = 1 + (index < 4 ? index : (2 + index % 2) << extra);
    } else if (index <= END_OF_BLOCK) {
        value = index == END_OF_BLOCK ? VALUE_END : 1;
    } else if (index < LITERAL_SYMBOLS - 1) {
        unsigned step = index - END_OF_BLOCK - 1;
        extra = step < 8 ? 0 : step / 4 - 1;
        value = 3 + (step < 8 ? step : (4 + step % 4) << extra);
    } else if (index == LITERAL_SYMBOLS - 1) {
        value = MATCH_BYTES_MAX;
    }
    if (value == VALUE_INVALID) return no_symbol;
    symbol result = {
        .total_bits = (uint8_t)(bits + extra), .code_bits = (uint8_t)bits, .value = (uint16_t)value};
    if (kind == ALPHABET_DISTANCES)
        result.reach =
            bits + extra > QUICK_DISTANCE_BITS_MAX ? UINT16_MAX : (uint16_t)(value + (1u << extra) - 1);
    if (index == END_OF_BLOCK) result.reach = UINT16_MAX;
    if (index > END_OF_BLOCK) result.next_code = offsetof(block_codes, distances);
    return result;
}

// Section 3.2.2. A code must use all bit patterns, unless it is empty or has a single one-bit symbol.
static bool build(huffman_code *code, alphabet kind, const uint8_t *lengths, unsigned count) {
    memset(code->counts, 0, sizeof(code->counts));
    for (unsigned i = 0; i < count; i++) code->counts[lengths[i]]++;
    unsigned starts[CODE_BITS_MAX + 1];
    unsigned used = 0;
    int unused_patterns = 1;
    for (unsigned bits = 1; bits <= CODE_BITS_MAX; bits++) {
        starts[bits] = used;
        used += code->counts[bits];
        unused_patterns = 2 * unused_patterns - code->counts[bits];
        if (unused_patterns < 0) return false;
    }
    if (unused_patterns > 0 && (kind == ALPHABET_HEADER || used != code->counts[1])) return false;
    for (unsigned i = 0; i < count; i++)
        if (lengths[i] != 0) code->sorted[starts[lengths[i]]++] = symbol_of(kind, i, lengths[i]);

    // The table doubles with each code length, which repeats the entries of the shorter codes.
    const symbol *next = code->sorted;
    code->table[0] = no_symbol;
    for (unsigned bits = 1, pattern = 0; bits <= TABLE_BITS; bits++, pattern *= 2) {
        size_t half = (size_t)1 << (bits - 1);
        memcpy(code->table + half, code->table, half * sizeof(symbol));
        for (unsigned i = 0; i < code->counts[bits]; i++)
            code->table[__builtin_bitreverse32(pattern++) >> (32 - bits)] = *next++;
    }
    return true;
}

__attribute__((noinline)) static symbol search(const huffman_code *code, uint64_t input) {
    const symbol *first = code->sorted;
    // The input's position among the patterns of this length that no shorter code begins.
    unsigned rank = 0;
    for (unsigned bits = 1; bits <= CODE_BITS_MAX; bits++, input >>= 1) {
        rank = 2 * rank + (input & 1);
        if (rank < code->counts[bits]) return first[rank];
        rank -= code->counts[bits];
        first += code->counts[bits];
    }
    return no_symbol;
}

INLINE symbol peek(const bit_reader *in, const huffman_code *code) {
    symbol found = code->table[in->bits % (1 << TABLE_BITS)];
    return __builtin_expect(found.total_bits != 0, true) ? found : search(code, in->bits);
}

// Consumes a symbol, and returns its value with its extra bits.
INLINE unsigned decode(bit_reader *in, symbol found) {
    return found.value + (take(in, found.total_bits) >> found.code_bits);
}

// Section 3.2.6.
static bool build_fixed(block_codes *codes) {
    uint8_t literals[FIXED_LITERAL_SYMBOLS];
    uint8_t distances[FIXED_DISTANCE_SYMBOLS];
    for (unsigned i = 0; i < FIXED_LITERAL_SYMBOLS; i++)
        literals[i] = i < 144 || i >= 280 ? 8 : i < 256 ? 9 : 7;
    memset(distances, 5, sizeof(distances));
    return build(&codes->literals, ALPHABET_LITERALS, literals, FIXED_LITERAL_SYMBOLS) &&
           build(&codes->distances, ALPHABET_DISTANCES, distances, FIXED_DISTANCE_SYMBOLS);
}

// Section 3.2.7.
static bool read_dynamic(bit_reader *in, block_codes *codes) {
    static const uint8_t order[] = {16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15};
    unsigned literals = 257 + take(in, 5);
    unsigned distances = 1 + take(in, 5);
    unsigned header_symbols = 4 + take(in, 4);
    if (literals > LITERAL_SYMBOLS || distances > DISTANCE_SYMBOLS) return false;
    uint8_t lengths[LITERAL_SYMBOLS + DISTANCE_SYMBOLS] = {0};
    for (unsigned i = 0; i < header_symbols; i++) {
        if (!refill(in)) return false;
        lengths[order[i]] = (uint8_t)take(in, 3);
    }
    huffman_code header;
    if (!build(&header, ALPHABET_HEADER, lengths, HEADER_SYMBOLS)) return false;
    for (unsigned at = 0; at < literals + distances;) {
        if (!refill(in)) return false;
        unsigned value = decode(in, peek(in, &header));
        if (value <= CODE_BITS_MAX) {
            lengths[at++] = (uint8_t)value;
            continue;
        }
        unsigned repeats = value == 16 ? 3 + take(in, 2) : value == 17 ? 3 + take(in, 3) : 11 + take(in, 7);
        if ((value == 16 && at == 0) || at + repeats > literals + distances) return false;
        memset(lengths + at, value == 16 ? lengths[at - 1] : 0, repeats);
        at += repeats;
    }
    return build(&codes->literals, ALPHABET_LITERALS, lengths, literals) &&
           build(&codes->distances, ALPHABET_DISTANCES, lengths + literals, distances);
}

// MARK: blocks

// Section 3.2.4.
static bool pass_stored(bit_reader *in, uint64_t *content_bytes) {
    take(in, in->count % 8);
    unsigned length = take(in, 16);
    if ((take(in, 16) ^ length) != 0xFFFF) return false;
    *in = (bit_reader){.data = in->data, .length = in->length, .at = position(in) / 8 + length};
    *content_bytes += length;
    return true;
}

// A position among a block's symbols.
typedef struct cursor {
    bit_reader in;
    size_t code;      // the offset in `block_codes` of the next symbol's code
    uint64_t total;   // the content's length so far
    unsigned length;  // of the last literal or match, which `total` includes
} cursor;

// Consumes one symbol, unless it needs a check. Literals and matches alternate unpredictably, so the table
// takes the place of a branch between them.
INLINE bool pass_quickly(cursor *at, const block_codes *codes, int64_t window) {
    const huffman_code *code = (const huffman_code *)((const uint8_t *)codes + at->code);
    const symbol *found = &code->table[at->in.bits % (1 << TABLE_BITS)];
    if (__builtin_expect(found->reach > window, false)) return false;
    at->length = found->value + (take(&at->in, found->total_bits) >> found->code_bits);
    at->total += at->length & -(unsigned)(at->code == 0);
    at->code = found->next_code;
    return true;
}

INLINE bool pass_symbols_inline(bit_reader *reader, const block_codes *codes, uint64_t *content_bytes) {
    // A copy stays in registers.
    cursor at = {.in = *reader, .total = *content_bytes};
    while (refill(&at.in)) {
        int64_t window = (int64_t)at.total - MATCH_BYTES_MAX;
        if (window > WINDOW_BYTES) window = WINDOW_BYTES;
        if (pass_quickly(&at, codes, window) && pass_quickly(&at, codes, window) &&
            pass_quickly(&at, codes, window))
            continue;
        if (!refill(&at.in)) return false;
        if (at.code != 0) {
            unsigned distance = decode(&at.in, peek(&at.in, &codes->distances));
            // After a splice, a distance beyond the start would copy from the record's heads.
            if (distance > at.total - at.length || distance > WINDOW_BYTES) return false;
            at.code = 0;
            continue;
        }
        symbol found = peek(&at.in, &codes->literals);
        at.length = decode(&at.in, found);
        if (at.length >= VALUE_END) {
            *reader = at.in;
            *content_bytes = at.total;
            return at.length == VALUE_END;
        }
        at.total += at.length;
        at.code = found.next_code;
    }
    return false;
}

#if defined(__x86_64__)
// Shifts by a variable count are much cheaper with BMI2.
__attribute__((target("bmi2"))) static bool pass_symbols_bmi2(bit_reader *in, const block_codes *codes,
                                                              uint64_t *content_bytes) {
    return pass_symbols_inline(in, codes, content_bytes);
}
#endif

static bool pass_symbols(bit_reader *in, const block_codes *codes, uint64_t *content_bytes) {
#if defined(__x86_64__)
    if (__builtin_cpu_supports("bmi2")) return pass_symbols_bmi2(in, codes, content_bytes);
#endif
    return pass_symbols_inline(in, codes, content_bytes);
}

bool mocra_deflate_walk(const uint8_t *data, size_t length, deflate_layout *out) {
    bit_reader in = {.data = data, .length = length};
    deflate_layout layout = {0};
    block_codes fixed;
    block_codes dynamic;
    bool has_fixed = false;
    bool is_last = false;
    while (refill(&in)) {
        if (is_last) {
            layout.end_bit = position(&in);
            *out = layout;
            return true;
        }
        layout.last_block_bit = position(&in);
        is_last = take(&in, 1);
        switch (take(&in, 2)) {
        case 0:
            if (!pass_stored(&in, &layout.content_bytes)) return false;
            break;
        case 1:
            has_fixed = has_fixed || build_fixed(&fixed);
            if (!pass_symbols(&in, &fixed, &layout.content_bytes)) return false;
            break;
        case 2:
            if (!read_dynamic(&in, &dynamic) || !pass_symbols(&in, &dynamic, &layout.content_bytes))
                return false;
            break;
        default:
            return false;
        }
    }
    return false;
}
