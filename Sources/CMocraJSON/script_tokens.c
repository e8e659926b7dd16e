// See script_tokens.h.
#include "script_tokens.h"

#include <string.h>

static bool is_digit(uint8_t byte) {
    return byte >= '0' && byte <= '9';
}

static bool is_word_byte(uint8_t byte) {
    uint8_t low = byte | 0x20;
    return (low >= 'a' && low <= 'z') || is_digit(byte) || byte >= 0x80 || byte == '_' || byte == '$' ||
           byte == '.';
}

static bool is_at(const script_tokens *tokens, const char *text) {
    size_t length = strlen(text);
    return (size_t)(tokens->end - tokens->at) >= length && memcmp(tokens->at, text, length) == 0;
}

static void skip_past(script_tokens *tokens, size_t opening_length, const char *closing) {
    const uint8_t *from = tokens->at + opening_length;
    const uint8_t *found = memmem(from, (size_t)(tokens->end - from), closing, strlen(closing));
    tokens->at = found != NULL ? found + strlen(closing) : tokens->end;
}

static void skip_blanks(script_tokens *tokens) {
    while (tokens->at < tokens->end) {
        uint8_t byte = *tokens->at;
        if (byte <= ' ')
            tokens->at++;
        else if (byte == '/' && is_at(tokens, "//"))
            skip_past(tokens, 2, "\n");
        else if (byte == '/' && is_at(tokens, "/*"))
            skip_past(tokens, 2, "*/");
        else if (byte == '<' && is_at(tokens, "<!--"))
            tokens->at += 4;
        else if (byte == '<' && is_at(tokens, "<![CDATA["))
            tokens->at += 9;
        else
            return;
    }
}

// Only a template may span lines. This limits the damage of a quote in a misjudged regular expression.
static script_token take_string(script_tokens *tokens) {
    uint8_t quote = *tokens->at++;
    script_token token = {TOKEN_STRING, tokens->at, 0};
    while (tokens->at < tokens->end && (*tokens->at != '\n' || quote == '`')) {
        if (quote == '`' && is_at(tokens, "${")) token.kind = TOKEN_OTHER;
        uint8_t byte = *tokens->at++;
        if (byte == quote) {
            token.length = (size_t)(tokens->at - 1 - token.text);
            return token;
        }
        if (byte == '\\' && tokens->at < tokens->end) tokens->at += is_at(tokens, "\r\n") ? 2 : 1;
    }
    token.kind = TOKEN_OTHER;
    return token;
}

static void skip_pattern(script_tokens *tokens) {
    bool is_in_class = false;
    while (tokens->at < tokens->end && *tokens->at != '\n') {
        uint8_t byte = *tokens->at++;
        if (byte == '/' && !is_in_class) return;
        if (byte == '[' || byte == ']') is_in_class = byte == '[';
        if (byte == '\\' && tokens->at < tokens->end) tokens->at++;
    }
}

static void skip_word(script_tokens *tokens) {
    bool is_number = is_digit(*tokens->at) || *tokens->at == '.';
    for (tokens->at++; tokens->at < tokens->end; tokens->at++) {
        uint8_t byte = *tokens->at;
        bool is_exponent_sign = is_number && (byte == '-' || byte == '+') && (tokens->at[-1] | 0x20) == 'e';
        if (!is_word_byte(byte) && !is_exponent_sign) return;
    }
}

// After an operand a slash divides; anywhere else it starts a regular expression.
static bool is_operand(script_token token) {
    if (token.kind == TOKEN_WORD) return !script_is_word(token, "return");
    return token.kind == TOKEN_STRING || token.kind == ')' || token.kind == ']';
}

static script_token take_token(script_tokens *tokens) {
    skip_blanks(tokens);
    script_token token = {TOKEN_END, tokens->at, 0};
    if (tokens->at == tokens->end) return token;
    uint8_t byte = *tokens->at;
    if (byte == '"' || byte == '\'' || byte == '`') return take_string(tokens);
    if (is_word_byte(byte)) {
        token.kind = TOKEN_WORD;
        skip_word(tokens);
    } else if (byte == '/' && !is_operand(tokens->previous)) {
        token.kind = TOKEN_OTHER;
        tokens->at++;
        skip_pattern(tokens);
    } else {
        token.kind = byte;
        tokens->at++;
        bool may_be_longer = strchr("=!<>+-*", byte) != NULL;
        while (may_be_longer && (is_at(tokens, "=") || (token.kind == '=' && is_at(tokens, ">")))) {
            token.kind = TOKEN_OTHER;
            tokens->at++;
        }
    }
    token.length = (size_t)(tokens->at - token.text);
    return token;
}

script_tokens script_tokens_start(const uint8_t *data, size_t length) {
    script_tokens tokens = {.at = data, .end = data + length, .current = {TOKEN_END, data, 0}};
    script_tokens_advance(&tokens);
    return tokens;
}

void script_tokens_advance(script_tokens *tokens) {
    tokens->previous = tokens->current;
    tokens->previous_end = tokens->at;
    tokens->current = take_token(tokens);
}

bool script_is_word(script_token token, const char *word) {
    return token.kind == TOKEN_WORD && token.length == strlen(word) &&
           memcmp(token.text, word, token.length) == 0;
}
