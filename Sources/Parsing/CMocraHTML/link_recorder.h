// Lets a reader follow the tree builder's tokens, for as long as it would have read the same ones.
#ifndef MOCRA_LINK_RECORDER_H
#define MOCRA_LINK_RECORDER_H

#include "mocra_html_link_tokens.h"
#include "mocra_html_reader.h"

typedef struct link_recorder {
    // Its tokenizer reads nothing, and only has the state that the last token left.
    mocra_html_reader reader;
    mocra_html_link_tokens *out;
    uint32_t capacity;
    bool is_in_title;
    // The reader is in the data state, and outside a title.
    bool ignores_text;
    // It is also in ordinary HTML, where only the elements with a role matter.
    bool is_idle;
} link_recorder;

// Where a token began.
typedef struct token_start {
    uint32_t at;
    mocra_html_state state;
} token_start;

// A steering element changes how a reader reads what follows.
enum { ROLE_NONE, ROLE_STEERS, ROLE_RECORDED };
extern const uint8_t link_recorder_roles[MOCRA_HTML_ELEMENTS_END];

void link_recorder_init(link_recorder *recorder, const uint8_t *data, size_t length, bool is_xml,
                        mocra_html_link_tokens *out);

// `link_recorder_follow` without its shortcut.
bool link_recorder_examine(link_recorder *recorder, const mocra_html_tokenizer *tokenizer, token_start start,
                           const mocra_html_token *token, mocra_html_element element);

// Takes the token that `tokenizer` has just read. False if the recording has failed.
static inline bool link_recorder_follow(link_recorder *recorder, const mocra_html_tokenizer *tokenizer,
                                        token_start start, const mocra_html_token *token,
                                        mocra_html_element element) {
    bool is_inert = recorder->is_idle && link_recorder_roles[element] == ROLE_NONE &&
                    start.state == MOCRA_HTML_IN_DATA && !tokenizer->in_foreign_content;
    return is_inert || link_recorder_examine(recorder, tokenizer, start, token, element);
}

#endif
