// Splits JavaScript into tokens, just well enough to tell data from code.
#ifndef MOCRA_SCRIPT_TOKENS_H
#define MOCRA_SCRIPT_TOKENS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// Any other kind is a punctuation character.
enum { TOKEN_END = 256, TOKEN_WORD, TOKEN_STRING, TOKEN_OTHER };

typedef struct script_token {
    // A word is a name or a number, with its dots. TOKEN_OTHER is a regular expression, a template with
    // substitutions, an unterminated string, or an operator that ends in "=" or is "=>".
    int kind;
    // A string is without its quotes.
    const uint8_t *text;
    size_t length;
} script_token;

typedef struct script_tokens {
    const uint8_t *at;
    const uint8_t *end;
    script_token current;
    script_token previous;
    // Where `previous` ends.
    const uint8_t *previous_end;
} script_tokens;

// `current` is the first token.
script_tokens script_tokens_start(const uint8_t *data, size_t length);
void script_tokens_advance(script_tokens *tokens);

bool script_is_word(script_token token, const char *word);

#endif
