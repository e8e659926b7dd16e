// See mocra_json.h.
#include "mocra_json.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#ifdef __SSE2__
#include <emmintrin.h>
#endif

_Static_assert(sizeof(mocra_json_node) == 20, "as the header says");

#define NO_CONTAINER UINT32_MAX

typedef struct reader {
    const uint8_t *data;
    uint32_t length;
    uint32_t at;
    // How many more containers may be opened.
    uint32_t depth_left;
    // The innermost open container. Until it is closed, its `next` is the one around it.
    uint32_t open;
    mocra_json_tree *tree;
    mocra_json_fault *fault;
    int result;
} reader;

static bool fail(reader *reader, mocra_json_problem problem, uint32_t offset, const char *reason) {
    if (reader->at >= reader->length) problem = MOCRA_JSON_TRUNCATED;
    if (reader->result == 0) *reader->fault = (mocra_json_fault){offset, reason, problem};
    reader->result = -EINVAL;
    return false;
}

static bool refuse(reader *reader, uint32_t offset, const char *reason) {
    return fail(reader, MOCRA_JSON_UNEXPECTED, offset, reason);
}

// The current byte, or 0 at the end, which is invalid in JSON.
static inline uint8_t peek(const reader *reader) {
    return reader->at < reader->length ? reader->data[reader->at] : 0;
}

static inline void skip_spaces(reader *reader) {
    const uint8_t *data = reader->data;
    uint32_t at = reader->at;
    while (at < reader->length && data[at] <= ' ') {
        if (data[at] != ' ' && data[at] != '\n' && data[at] != '\r' && data[at] != '\t') break;
        at++;
        // Skip indentation eight spaces at a time.
        uint64_t block;
        while (reader->length - at >= 8 && (memcpy(&block, data + at, 8), block == 0x2020202020202020u))
            at += 8;
    }
    reader->at = at;
}

// Strings

static int hex_value(uint8_t byte) {
    if (byte >= '0' && byte <= '9') return byte - '0';
    uint8_t low = byte | 0x20;
    return low >= 'a' && low <= 'f' ? low - 'a' + 10 : -1;
}

// Where the first quote, backslash or control character is, from `at` on; the length when there is none.
static inline uint32_t find_string_end(const reader *reader, uint32_t at) {
    const uint64_t ones = 0x0101010101010101u;
    const uint64_t highs = 0x8080808080808080u;
    const uint8_t *data = reader->data;
#ifdef __SSE2__
    for (; reader->length - at >= 16; at += 16) {
        __m128i block = _mm_loadu_si128((const __m128i *)(const void *)(data + at));
        __m128i quotes = _mm_cmpeq_epi8(block, _mm_set1_epi8('"'));
        __m128i backslashes = _mm_cmpeq_epi8(block, _mm_set1_epi8('\\'));
        __m128i controls = _mm_cmpeq_epi8(block, _mm_min_epu8(block, _mm_set1_epi8(' ' - 1)));
        unsigned found = (unsigned)_mm_movemask_epi8(quotes | backslashes | controls);
        if (found != 0) return at + (uint32_t)__builtin_ctz(found);
    }
#endif
    while (reader->length - at >= 8) {
        uint64_t block;
        memcpy(&block, data + at, 8);
        uint64_t quote = block ^ ones * '"';
        uint64_t backslash = block ^ ones * '\\';
        // Sets the high bit of each matching byte. Only the first hit is reliable.
        uint64_t found =
            ((quote - ones) & ~quote) | ((backslash - ones) & ~backslash) | ((block - ones * ' ') & ~block);
        if ((found & highs) != 0) return at + (uint32_t)__builtin_ctzll(found & highs) / 8;
        at += 8;
    }
    while (at < reader->length && data[at] != '"' && data[at] != '\\' && data[at] >= ' ') at++;
    return at;
}

static bool take_escape(reader *reader) {
    uint32_t start = reader->at++;
    uint8_t kind = peek(reader);
    reader->at++;
    if (kind == 'u') {
        for (int digit = 0; digit < 4; digit++, reader->at++)
            if (hex_value(peek(reader)) < 0)
                return fail(reader, MOCRA_JSON_BAD_STRING, start, "\\u needs four hexadecimal digits");
        return true;
    }
    return (kind != 0 && strchr("\"\\/bfnrt", kind) != NULL) ||
           fail(reader, MOCRA_JSON_BAD_STRING, start, "unknown escape sequence");
}

// Reads a string, starting at its opening quote.
static inline __attribute__((always_inline)) bool take_string(reader *reader, mocra_json_node *node) {
    uint32_t start = reader->at++;
    bool has_escapes = false;
    while (true) {
        reader->at = find_string_end(reader, reader->at);
        if (reader->at == reader->length) return refuse(reader, start, "unterminated string");
        if (reader->data[reader->at] == '"') break;
        if (reader->data[reader->at] != '\\')
            return fail(reader, MOCRA_JSON_BAD_STRING, reader->at, "a control character in a string");
        has_escapes = true;
        if (!take_escape(reader)) return false;
    }
    *node = (mocra_json_node){
        .start = start + 1, .end = reader->at++, .kind = MOCRA_JSON_STRING, .has_escapes = has_escapes};
    return true;
}

// Numbers and words

static bool take_digits(reader *reader) {
    uint32_t start = reader->at;
    while ((uint8_t)(peek(reader) - '0') < 10) reader->at++;
    return reader->at > start || refuse(reader, start, "expected a digit");
}

static bool take_number(reader *reader, mocra_json_node *node) {
    uint32_t start = reader->at;
    if (peek(reader) == '-') reader->at++;
    uint32_t first = reader->at;
    if (!take_digits(reader)) return false;
    if (reader->data[first] == '0' && reader->at > first + 1)
        return refuse(reader, first, "a number cannot have a leading zero");
    if (peek(reader) == '.') {
        reader->at++;
        if (!take_digits(reader)) return false;
    }
    if ((peek(reader) | 0x20) == 'e') {
        reader->at++;
        if (peek(reader) == '+' || peek(reader) == '-') reader->at++;
        if (!take_digits(reader)) return false;
    }
    *node = (mocra_json_node){.start = start, .end = reader->at, .kind = MOCRA_JSON_NUMBER};
    return true;
}

static bool take_word(reader *reader, const char *word, mocra_json_kind kind, mocra_json_node *node) {
    uint32_t length = (uint32_t)strlen(word);
    if (reader->length - reader->at < length || memcmp(reader->data + reader->at, word, length) != 0)
        return refuse(reader, reader->at, "expected a value");
    *node = (mocra_json_node){.start = reader->at, .end = reader->at + length, .kind = (uint8_t)kind};
    reader->at += length;
    return true;
}

// Nodes

static inline mocra_json_node *add(reader *reader) {
    mocra_json_tree *tree = reader->tree;
    if (tree->count == tree->capacity) {
        uint32_t capacity = tree->capacity * 2;
        mocra_json_node *nodes = realloc(tree->nodes, capacity * sizeof(*nodes));
        if (nodes == NULL) {
            reader->result = -ENOMEM;
            return NULL;
        }
        tree->nodes = nodes;
        tree->capacity = capacity;
    }
    return &tree->nodes[tree->count++];
}

// Anything but an array or object, which the caller opens.
static bool take_scalar(reader *reader, mocra_json_node *node) {
    switch (peek(reader)) {
    case '"':
        return take_string(reader, node);
    case 't':
        return take_word(reader, "true", MOCRA_JSON_TRUE, node);
    case 'f':
        return take_word(reader, "false", MOCRA_JSON_FALSE, node);
    case 'n':
        return take_word(reader, "null", MOCRA_JSON_NULL, node);
    case '-':
    case '0' ... '9':
        return take_number(reader, node);
    default:
        return refuse(reader, reader->at, "expected a value");
    }
}

// A member's name and its colon.
static inline __attribute__((always_inline)) bool take_name(reader *reader) {
    skip_spaces(reader);
    if (peek(reader) != '"') return refuse(reader, reader->at, "expected a quoted key");
    mocra_json_node *node = add(reader);
    if (node == NULL || !take_string(reader, node)) return false;
    node->is_name = true;
    node->next = reader->tree->count;
    skip_spaces(reader);
    if (peek(reader) != ':') return refuse(reader, reader->at, "expected :");
    reader->at++;
    return true;
}

// After a value, closes finished containers and moves to the next value. False at the end or on an error.
static inline __attribute__((always_inline)) bool close_ended(reader *reader) {
    while (reader->open != NO_CONTAINER) {
        mocra_json_node *parent = &reader->tree->nodes[reader->open];
        bool is_object = parent->kind == MOCRA_JSON_OBJECT;
        parent->count++;
        skip_spaces(reader);
        if (peek(reader) == ',') {
            reader->at++;
            return !is_object || take_name(reader);
        }
        if (peek(reader) != (is_object ? '}' : ']'))
            return refuse(reader, reader->at, is_object ? "expected , or }" : "expected , or ]");
        parent->end = ++reader->at;
        reader->open = parent->next;
        parent->next = reader->tree->count;
        reader->depth_left++;
    }
    return false;
}

// Reads one value. A non-empty container is left open, with its first value next.
static bool take_value(reader *reader) {
    skip_spaces(reader);
    uint8_t byte = peek(reader);
    bool is_object = byte == '{';
    mocra_json_node *node = add(reader);
    if (node == NULL) return false;
    if (!is_object && byte != '[') {
        if (!take_scalar(reader, node)) return false;
        node->next = reader->tree->count;
        return close_ended(reader);
    }
    *node =
        (mocra_json_node){.start = reader->at++, .kind = is_object ? MOCRA_JSON_OBJECT : MOCRA_JSON_ARRAY};
    skip_spaces(reader);
    if (peek(reader) == (is_object ? '}' : ']')) {
        node->end = ++reader->at;
        node->next = reader->tree->count;
        return close_ended(reader);
    }
    if (reader->depth_left == 0) return fail(reader, MOCRA_JSON_TOO_DEEP, node->start, "nested too deeply");
    reader->depth_left--;
    node->next = reader->open;
    reader->open = reader->tree->count - 1;
    return !is_object || take_name(reader);
}

int mocra_json_tree_parse(mocra_json_tree *tree, const uint8_t *data, size_t length, uint32_t depth_max,
                          mocra_json_fault *fault) {
    *fault = (mocra_json_fault){0};
    if (length > MOCRA_JSON_BYTES_MAX) {
        *fault = (mocra_json_fault){.offset = MOCRA_JSON_BYTES_MAX, .reason = "longer than 1 GiB"};
        return -EINVAL;
    }
    if (tree->nodes == NULL) {
        // Typical JSON has about one node per 16 bytes.
        tree->capacity = (uint32_t)length / 16 + 16;
        tree->nodes = malloc(tree->capacity * sizeof(*tree->nodes));
        if (tree->nodes == NULL) return -ENOMEM;
    }
    tree->data = data;
    tree->count = 0;
    reader reader = {.data = data, .length = (uint32_t)length, .tree = tree, .fault = fault};
    reader.depth_left = depth_max;
    reader.open = NO_CONTAINER;
    while (take_value(&reader)) continue;
    skip_spaces(&reader);
    if (reader.result == 0 && reader.at < reader.length)
        fail(&reader, MOCRA_JSON_TRAILING, reader.at, "unexpected text after the value");
    return reader.result;
}

int mocra_json_tree_init(mocra_json_tree *tree, const uint8_t *data, size_t length, mocra_json_fault *fault) {
    *tree = (mocra_json_tree){0};
    int result = mocra_json_tree_parse(tree, data, length, MOCRA_JSON_DEPTH_MAX, fault);
    if (result != 0) mocra_json_tree_free(tree);
    return result;
}

void mocra_json_tree_free(mocra_json_tree *tree) {
    free(tree->nodes);
    *tree = (mocra_json_tree){0};
}

// Unescaping

static uint32_t hex_scalar(const uint8_t *digits) {
    uint32_t scalar = 0;
    for (int i = 0; i < 4; i++) scalar = scalar << 4 | (uint32_t)hex_value(digits[i]);
    return scalar;
}

// Decodes the digits after "\u", and a second escape if they start a surrogate pair.
static uint32_t take_scalar_escape(const uint8_t *data, size_t length, size_t *at) {
    uint32_t scalar = hex_scalar(data + *at);
    *at += 4;
    if (scalar < 0xd800 || scalar >= 0xe000) return scalar;
    if (scalar < 0xdc00 && length - *at >= 6 && data[*at] == '\\' && data[*at + 1] == 'u') {
        uint32_t low = hex_scalar(data + *at + 2);
        if (low >= 0xdc00 && low < 0xe000) {
            *at += 6;
            return 0x10000 + ((scalar - 0xd800) << 10) + (low - 0xdc00);
        }
    }
    return 0xfffd;
}

static size_t put_scalar(uint32_t scalar, uint8_t *out) {
    if (scalar < 0x80) {
        out[0] = (uint8_t)scalar;
        return 1;
    }
    size_t length = scalar < 0x800 ? 2 : scalar < 0x10000 ? 3 : 4;
    for (size_t i = length - 1; i > 0; i--, scalar >>= 6) out[i] = (uint8_t)(0x80 | (scalar & 0x3f));
    out[0] = (uint8_t)(0xf00 >> length | scalar);
    return length;
}

// Decodes the byte or escape at `*at` into `out`, advances `*at`, and returns the decoded length.
static size_t take_meaning(const uint8_t *data, size_t length, size_t *at, uint8_t *out) {
    static const char kinds[] = "bfnrt";
    static const char meanings[] = "\b\f\n\r\t";
    out[0] = data[(*at)++];
    if (out[0] != '\\') return 1;
    uint8_t kind = out[0] = data[(*at)++];
    if (kind == 'u') return put_scalar(take_scalar_escape(data, length, at), out);
    const char *known = strchr(kinds, kind);
    if (known != NULL) out[0] = (uint8_t)meanings[known - kinds];
    return 1;
}

size_t mocra_json_decode(const uint8_t *data, size_t length, uint8_t *out) {
    size_t at = 0;
    size_t written = 0;
    while (at < length) {
        if (data[at] == '\\') {
            written += take_meaning(data, length, &at, out + written);
            continue;
        }
        const uint8_t *escape = memchr(data + at, '\\', length - at);
        size_t count = escape == NULL ? length - at : (size_t)(escape - data) - at;
        memcpy(out + written, data + at, count);
        at += count;
        written += count;
    }
    return written;
}

bool mocra_json_equals(const mocra_json_tree *tree, uint32_t string, const uint8_t *text, size_t length) {
    const mocra_json_node *node = &tree->nodes[string];
    const uint8_t *data = tree->data + node->start;
    size_t written = node->end - node->start;
    if (!node->has_escapes) return written == length && memcmp(data, text, length) == 0;
    size_t at = 0;
    size_t compared = 0;
    while (at < written) {
        uint8_t meaning[4];
        size_t count = take_meaning(data, written, &at, meaning);
        if (length - compared < count || memcmp(text + compared, meaning, count) != 0) return false;
        compared += count;
    }
    return compared == length;
}

uint32_t mocra_json_member(const mocra_json_tree *tree, uint32_t object, const uint8_t *name, size_t length) {
    const mocra_json_node *nodes = tree->nodes;
    uint32_t found = 0;
    for (uint32_t at = object + 1; at < nodes[object].next; at = nodes[at + 1].next)
        if (mocra_json_equals(tree, at, name, length)) found = at + 1;
    return found;
}
