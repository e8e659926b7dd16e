// See mocra_html_link_tokens.h and link_recorder.h.
#include <stdlib.h>
#include <string.h>

#include "link_recorder.h"
#include "reader_state.h"

// A page with more tokens than this is cheaper to read again.
enum { TOKENS_MIN = 512, TOKENS_MAX = 65536 };

const uint8_t link_recorder_roles[MOCRA_HTML_ELEMENTS_END] = {
    [MOCRA_HTML_A] = ROLE_RECORDED,      [MOCRA_HTML_AREA] = ROLE_RECORDED,
    [MOCRA_HTML_BASE] = ROLE_RECORDED,   [MOCRA_HTML_FRAME] = ROLE_RECORDED,
    [MOCRA_HTML_IFRAME] = ROLE_RECORDED, [MOCRA_HTML_LINK] = ROLE_RECORDED,
    [MOCRA_HTML_META] = ROLE_RECORDED,   [MOCRA_HTML_TITLE] = ROLE_RECORDED,
    [MOCRA_HTML_MATH] = ROLE_STEERS,     [MOCRA_HTML_NOEMBED] = ROLE_STEERS,
    [MOCRA_HTML_NOFRAMES] = ROLE_STEERS, [MOCRA_HTML_PLAINTEXT] = ROLE_STEERS,
    [MOCRA_HTML_SCRIPT] = ROLE_STEERS,   [MOCRA_HTML_STYLE] = ROLE_STEERS,
    [MOCRA_HTML_SVG] = ROLE_STEERS,      [MOCRA_HTML_TEMPLATE] = ROLE_STEERS,
    [MOCRA_HTML_TEXTAREA] = ROLE_STEERS, [MOCRA_HTML_XMP] = ROLE_STEERS,
};

void link_recorder_init(link_recorder *recorder, const uint8_t *data, size_t length, bool is_xml,
                        mocra_html_link_tokens *out) {
    mocra_html_reader_init(&recorder->reader, data, length);
    recorder->reader.is_xml = is_xml;
    recorder->out = out;
    recorder->capacity = 0;
    recorder->is_in_title = false;
    recorder->ignores_text = true;
    recorder->is_idle = true;
    *out = (mocra_html_link_tokens){0};
}

static bool record(link_recorder *recorder, const mocra_html_token *token, mocra_html_element element,
                   bool is_foreign) {
    mocra_html_link_tokens *out = recorder->out;
    if (out->count == recorder->capacity) {
        uint32_t capacity = out->count == 0 ? TOKENS_MIN : 2 * out->count;
        void *tokens = capacity <= TOKENS_MAX ? realloc(out->tokens, capacity * sizeof(*out->tokens)) : NULL;
        if (tokens == NULL) return false;
        out->tokens = tokens;
        recorder->capacity = capacity;
    }
    out->tokens[out->count++] = (mocra_html_link_token){*token, element, is_foreign};
    return true;
}

// A reader only estimates what the tree builder knows, so the two may disagree about misnested tags.
static bool agrees(const mocra_html_reader *reader, const mocra_html_tokenizer *tokenizer,
                   token_start start) {
    static const char cdata[] = "<![CDATA[";
    if (start.state != reader->tokenizer.state) return false;
    return tokenizer->in_foreign_content == html_reader_allows_cdata(reader) ||
           memmem(tokenizer->data + start.at, tokenizer->at - start.at, cdata, sizeof(cdata) - 1) == NULL;
}

static bool matters(const link_recorder *recorder, mocra_html_kind kind, mocra_html_element element) {
    if (kind == MOCRA_HTML_START_TAG)
        return link_recorder_roles[element] == ROLE_RECORDED && recorder->reader.templates == 0;
    return kind == MOCRA_HTML_TEXT ? recorder->is_in_title : element == MOCRA_HTML_TITLE;
}

bool link_recorder_examine(link_recorder *recorder, const mocra_html_tokenizer *tokenizer, token_start start,
                           const mocra_html_token *token, mocra_html_element element) {
    mocra_html_reader *reader = &recorder->reader;
    if (!agrees(reader, tokenizer, start)) return false;
    reader->tokenizer.state = tokenizer->state;
    bool is_foreign = html_reader_follow(reader, token, element);
    if (matters(recorder, token->kind, element)) {
        if (!record(recorder, token, element, is_foreign)) return false;
        if (element == MOCRA_HTML_TITLE && !is_foreign)
            recorder->is_in_title = token->kind == MOCRA_HTML_START_TAG;
    }
    recorder->ignores_text = reader->tokenizer.state == MOCRA_HTML_IN_DATA && !recorder->is_in_title;
    recorder->is_idle = recorder->ignores_text && reader->contexts_count == 0;
    return true;
}

void mocra_html_link_tokens_free(mocra_html_link_tokens *tokens) {
    free(tokens->tokens);
    *tokens = (mocra_html_link_tokens){0};
}
