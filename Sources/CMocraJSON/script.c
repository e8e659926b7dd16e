// See mocra_script.h.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mocra_json.h"
#include "mocra_script.h"
#include "script_tokens.h"

enum { DEPTH_MAX = 128 };

struct mocra_script_scan {
    const uint8_t *data;
    const char *name;
    script_tokens tokens;
    // Inside the argument of JSON.parse(), where another such call is not followed.
    bool is_nested;
    uint8_t *json;
    size_t length;
    size_t capacity;
};

// NOT_LITERAL leaves the brackets balanced, so conversion can continue. BROKEN does not.
typedef enum outcome { CONVERTED, NOT_LITERAL, BROKEN } outcome;

static void *allocated(void *pointer) {
    if (pointer != NULL) return pointer;
    fputs("mocra: out of memory while reading a script\n", stderr);
    abort();
}

static void put_bytes(mocra_script_scan *scan, const void *bytes, size_t length) {
    if (scan->capacity - scan->length <= length) {
        scan->capacity = 2 * (scan->length + length) + 256;
        scan->json = allocated(realloc(scan->json, scan->capacity));
    }
    memcpy(scan->json + scan->length, bytes, length);
    scan->length += length;
}

static void put(mocra_script_scan *scan, const char *text) {
    put_bytes(scan, text, strlen(text));
}

static bool take(mocra_script_scan *scan, int kind) {
    if (scan->tokens.current.kind != kind) return false;
    script_tokens_advance(&scan->tokens);
    return true;
}

// Strings and numbers

static void put_code_point(mocra_script_scan *scan, uint64_t code) {
    char text[16];
    if (code > 0x10FFFF) code = 0xFFFD;
    if (code > 0xFFFF) {
        put_code_point(scan, 0xD800 + ((code - 0x10000) >> 10));
        code = 0xDC00 + (code & 0x3FF);
    }
    snprintf(text, sizeof(text), "\\u%04x", (unsigned)code);
    put(scan, text);
}

// Reads at most `count` digits, which must fit 64 bits.
static uint64_t take_digits(const uint8_t **at, const uint8_t *end, unsigned base, size_t count) {
    uint64_t value = 0;
    for (; count > 0 && *at < end; count--, ++*at) {
        unsigned digit = **at - (unsigned)'0', letter = (**at | 0x20u) - 'a';
        if (digit > 9) digit = letter < 6 ? letter + 10 : base;
        if (digit >= base) break;
        value = value * base + digit;
    }
    return value;
}

// `at` points just after the backslash. ECMAScript, section 12.9.4.
static const uint8_t *put_escape(mocra_script_scan *scan, const uint8_t *at, const uint8_t *end) {
    uint8_t byte = *at++;
    if (byte == 'u' && at < end && *at == '{') {
        at++;
        put_code_point(scan, take_digits(&at, end, 16, 8));
        if (at < end && *at == '}') at++;
    } else if (byte == 'u' || byte == 'x') {
        put_code_point(scan, take_digits(&at, end, 16, byte == 'u' ? 4 : 2));
    } else if (byte >= '0' && byte <= '7') {
        at--;
        put_code_point(scan, take_digits(&at, end, 8, byte <= '3' ? 3 : 2));
    } else if (byte == '\r' || byte == '\n') {
        if (byte == '\r' && at < end && *at == '\n') at++;
    } else if (byte == 'v' || byte < ' ') {
        put_code_point(scan, byte == 'v' ? '\v' : byte);
    } else {
        if (strchr("\"\\bfnrt", byte) != NULL) put(scan, "\\");
        put_bytes(scan, &byte, 1);
    }
    return at;
}

static void put_string(mocra_script_scan *scan, script_token token) {
    const uint8_t *at = token.text, *end = at + token.length;
    put(scan, "\"");
    while (at < end) {
        const uint8_t *start = at;
        while (at < end && *at >= ' ' && *at != '"' && *at != '\\') at++;
        put_bytes(scan, start, (size_t)(at - start));
        if (at == end) break;
        uint8_t byte = *at++;
        if (byte == '\\' && at < end)
            at = put_escape(scan, at, end);
        else if (byte == '"')
            put(scan, "\\\"");
        else
            put_code_point(scan, byte);
    }
    put(scan, "\"");
}

// Copies digits without their separators, and returns how many there were.
static size_t put_digits(mocra_script_scan *scan, const uint8_t **at, const uint8_t *end) {
    size_t count = 0;
    for (; *at < end && ((**at >= '0' && **at <= '9') || (**at == '_' && count > 0)); ++*at) {
        if (**at != '_') put_bytes(scan, *at, 1);
        count++;
    }
    return count;
}

static bool put_number(mocra_script_scan *scan, script_token token) {
    const uint8_t *at = token.text, *end = at + token.length;
    if (token.length > 1 && at[0] == '0' && strchr(".eEn", at[1]) == NULL) {
        uint8_t mark = at[1] | 0x20;
        unsigned base = mark == 'x' ? 16 : mark == 'b' ? 2 : 8;
        if (mark == 'x' || mark == 'b' || mark == 'o') at += 2;
        char text[24];
        snprintf(text, sizeof(text), "%" PRIu64, take_digits(&at, end, base, 16));
        put(scan, text);
        return at == end;
    }
    size_t digits = put_digits(scan, &at, end);
    if (at < end && *at == '.') {
        at++;
        if (at < end && *at >= '0' && *at <= '9') {
            put(scan, digits == 0 ? "0." : ".");
            digits += put_digits(scan, &at, end);
        }
    }
    if (digits > 0 && at < end && (*at | 0x20) == 'e') {
        put(scan, "e");
        if (++at < end && (*at == '-' || *at == '+')) put_bytes(scan, at++, 1);
        if (put_digits(scan, &at, end) == 0) return false;
    }
    return digits > 0 && (at == end || (at + 1 == end && *at == 'n'));
}

// Values

static outcome convert(mocra_script_scan *scan, unsigned depth);

// Stops at the comma or closing bracket that ends an expression. False at the end of the script.
static bool skip_expression(mocra_script_scan *scan) {
    for (size_t depth = 0;; script_tokens_advance(&scan->tokens)) {
        int kind = scan->tokens.current.kind;
        bool closes = kind == ')' || kind == ']' || kind == '}';
        if (kind == TOKEN_END) return false;
        if (depth == 0 && (closes || kind == ',' || kind == ';')) return true;
        if (closes) depth--;
        if (kind == '(' || kind == '[' || kind == '{') depth++;
    }
}

static bool convert_inner(mocra_script_scan *scan, unsigned depth, int closing) {
    size_t start = scan->length;
    outcome outcome = convert(scan, depth + 1);
    int next = scan->tokens.current.kind;
    // A value directly after another one is a missing comma or an unescaped quote.
    bool is_value =
        next == TOKEN_STRING || next == '{' || (next == TOKEN_WORD && *scan->tokens.current.text != '.');
    if (outcome == BROKEN || (outcome == CONVERTED && is_value)) return false;
    if (outcome == CONVERTED && (next == ',' || next == closing)) return true;
    scan->length = start;
    put(scan, "null");
    return skip_expression(scan);
}

static outcome convert_array(mocra_script_scan *scan, unsigned depth) {
    put(scan, "[");
    for (bool is_first = true; !take(scan, ']'); is_first = false) {
        if (!is_first) put(scan, ",");
        if (!convert_inner(scan, depth, ']')) return BROKEN;
        if (!take(scan, ',') && scan->tokens.current.kind != ']') return BROKEN;
    }
    put(scan, "]");
    return CONVERTED;
}

// Methods, spreads, computed keys and shorthand members are left out.
static outcome convert_object(mocra_script_scan *scan, unsigned depth) {
    put(scan, "{");
    for (bool is_first = true; !take(scan, '}');) {
        script_token key = scan->tokens.current;
        if ((take(scan, TOKEN_WORD) || take(scan, TOKEN_STRING)) && take(scan, ':')) {
            if (!is_first) put(scan, ",");
            is_first = false;
            put_string(scan, key);
            put(scan, ":");
            if (!convert_inner(scan, depth, '}')) return BROKEN;
        } else if (!skip_expression(scan)) {
            return BROKEN;
        }
        if (!take(scan, ',') && scan->tokens.current.kind != '}') return BROKEN;
    }
    put(scan, "}");
    return CONVERTED;
}

// Advances past the closing parenthesis of a call.
static outcome end_call(mocra_script_scan *scan, outcome outcome) {
    if (outcome == BROKEN) return BROKEN;
    if (take(scan, ')')) return outcome;
    do {
        if (!skip_expression(scan)) return BROKEN;
    } while (take(scan, ','));
    return take(scan, ')') ? NOT_LITERAL : BROKEN;
}

static size_t percent_decode(uint8_t *text, size_t length) {
    size_t count = 0;
    for (const uint8_t *at = text, *end = text + length; at < end;) {
        uint8_t byte = *at++;
        text[count++] = byte == '%' ? (uint8_t)take_digits(&at, end, 16, 2) : byte;
    }
    return count;
}

// Converts the argument that follows "JSON.parse(".
static outcome convert_parse_call(mocra_script_scan *scan, unsigned depth) {
    bool is_encoded = script_is_word(scan->tokens.current, "decodeURIComponent") && take(scan, TOKEN_WORD) &&
                      take(scan, '(');
    outcome outcome = NOT_LITERAL;
    if (!scan->is_nested && take(scan, TOKEN_STRING)) {
        size_t start = scan->length;
        put_string(scan, scan->tokens.previous);
        uint8_t *text = allocated(malloc(scan->length - start));
        size_t length = mocra_json_decode(scan->json + start + 1, scan->length - start - 2, text);
        script_tokens outer = scan->tokens;
        scan->length = start;
        scan->tokens = script_tokens_start(text, is_encoded ? percent_decode(text, length) : length);
        scan->is_nested = true;
        if (convert(scan, depth) == CONVERTED && scan->tokens.current.kind == TOKEN_END) outcome = CONVERTED;
        scan->is_nested = false;
        scan->tokens = outer;
        free(text);
    }
    return end_call(scan, is_encoded ? end_call(scan, outcome) : outcome);
}

static outcome convert(mocra_script_scan *scan, unsigned depth) {
    if (depth == DEPTH_MAX) return BROKEN;
    if (take(scan, '[')) return convert_array(scan, depth);
    if (take(scan, '{')) return convert_object(scan, depth);
    if (take(scan, TOKEN_STRING)) {
        put_string(scan, scan->tokens.previous);
        return CONVERTED;
    }
    bool is_negated = take(scan, '!');
    bool is_negative = !is_negated && take(scan, '-');
    if (!is_negated && !is_negative) take(scan, '+');
    script_token word = scan->tokens.current;
    if (!take(scan, TOKEN_WORD)) return NOT_LITERAL;
    if (is_negated) {
        // Minifiers write !0 and !1.
        put(scan, script_is_word(word, "0") ? "true" : "false");
        return script_is_word(word, "0") || script_is_word(word, "1") ? CONVERTED : NOT_LITERAL;
    }
    if (is_negative) {
        put(scan, "-");
    } else if (script_is_word(word, "true") || script_is_word(word, "false") ||
               script_is_word(word, "null")) {
        put_bytes(scan, word.text, word.length);
        return CONVERTED;
    } else if (script_is_word(word, "JSON.parse") && take(scan, '(')) {
        return convert_parse_call(scan, depth);
    } else if (script_is_word(word, "Object.freeze") && take(scan, '(')) {
        return end_call(scan, convert(scan, depth + 1));
    }
    return put_number(scan, word) ? CONVERTED : NOT_LITERAL;
}

// Finding values

static bool is_name(const mocra_script_scan *scan, script_token token) {
    size_t length = strlen(scan->name);
    if ((token.kind != TOKEN_WORD && token.kind != TOKEN_STRING) || token.length < length) return false;
    size_t start = token.length - length;
    return memcmp(token.text + start, scan->name, length) == 0 &&
           (start == 0 || (token.kind == TOKEN_WORD && token.text[start - 1] == '.'));
}

// Advances past `NAME =`, `["NAME"] =`, `NAME:`, `NAME(` or `NAME ||`.
static bool seek_named(mocra_script_scan *scan) {
    while (!take(scan, TOKEN_END)) {
        script_tokens_advance(&scan->tokens);
        if (!is_name(scan, scan->tokens.previous)) continue;
        if (scan->tokens.previous.kind == TOKEN_STRING) take(scan, ']');
        if (take(scan, '=') || take(scan, ':') || take(scan, '(')) return true;
        if (take(scan, '|') && take(scan, '|')) return true;
    }
    return false;
}

// Moves to a bracket that starts a value, and not a block or a subscript.
static bool seek_any(mocra_script_scan *scan) {
    for (; scan->tokens.current.kind != TOKEN_END; script_tokens_advance(&scan->tokens)) {
        script_token token = scan->tokens.current, before = scan->tokens.previous;
        if (script_is_word(token, "JSON.parse")) return true;
        if (token.kind != '{' && token.kind != '[') continue;
        if (before.kind == TOKEN_END || script_is_word(before, "return")) return true;
        if (before.kind < TOKEN_END && strchr("=(,:?|", before.kind) != NULL) return true;
    }
    return false;
}

// Whether `next` ends the value. If not, the string or number was just an expression's first operand.
static bool ends_value(script_token next) {
    if (next.kind == TOKEN_WORD) return next.text[0] != '.';
    return next.kind == TOKEN_END || (next.kind < TOKEN_END && strchr(";,})", next.kind) != NULL);
}

mocra_script_scan *mocra_script_scan_new(const uint8_t *data, size_t length, const char *name) {
    mocra_script_scan *scan = allocated(calloc(1, sizeof(*scan)));
    scan->data = length > 0 ? data : (const uint8_t *)"";
    scan->name = name;
    scan->tokens = script_tokens_start(scan->data, length);
    return scan;
}

void mocra_script_scan_free(mocra_script_scan *scan) {
    free(scan->json);
    free(scan);
}

bool mocra_script_next(mocra_script_scan *scan, mocra_script_value *out) {
    while (scan->name != NULL ? seek_named(scan) : seek_any(scan)) {
        // In "X = X || {…}" the value follows the second name.
        if (scan->name != NULL && is_name(scan, scan->tokens.current) &&
            scan->tokens.current.kind == TOKEN_WORD)
            continue;
        scan->length = 0;
        if (convert(scan, 0) != CONVERTED) continue;
        bool is_container = scan->json[0] == '{' || scan->json[0] == '[';
        if (is_container ? scan->length == 2 : scan->name == NULL || !ends_value(scan->tokens.current))
            continue;
        *out =
            (mocra_script_value){scan->json, scan->length, (size_t)(scan->tokens.previous_end - scan->data)};
        return true;
    }
    return false;
}
