// The tokenizer's data state, which reads nearly all tokens, for the loops that inline it.
#ifndef MOCRA_TOKENS_H
#define MOCRA_TOKENS_H

#include "attributes.h"
#include "names.h"

// Reads attributes up to the tag's ">", and returns its place or `length`. It never clears `closes_itself`.
uint32_t html_attributes_end(const uint8_t *data, uint32_t at, uint32_t length, bool *closes_itself);

// Reads anything but the text and tags of the data state. Returns false if it yields no token.
bool html_take_other(mocra_html_tokenizer *tokenizer, mocra_html_token *out);

// As `html_attributes_end`, after a tag's name. A ">" is inside a value only if the last quote of some kind
// before it has opened one, so the last bytes of most tags show that their attributes need no reading.
MOCRA_INLINE uint32_t tag_end(const uint8_t *data, uint32_t at, uint32_t length, bool *closes_itself) {
    if (at < length && data[at] == '>') return at;
    uint32_t end = find_either(data, at, length, '>', '\'');
    if (end < length && data[end] == '>') {
        // The name stops each of these looks back. Without a space, the slash could end an unquoted value.
        const uint8_t *last = data + end - 1;
        bool has_slash = last[0] == '/' && last[-1] == ' ';
        if (has_slash)
            for (last -= 2; *last == ' '; last--) {}
        if (last[0] == '"' && !may_precede_value(last[-1])) {
            *closes_itself = has_slash;
            return end;
        }
    }
    return html_attributes_end(data, at, length, closes_itself);
}

MOCRA_INLINE mocra_html_range name_at(const mocra_html_tokenizer *tokenizer, uint32_t start) {
    return (mocra_html_range){start, find_end(tokenizer->data, start, tokenizer->length, ENDS_TAG_NAME)};
}

// Reads the tag with this name. Returns false, dropping the tag, if the input ends inside it.
MOCRA_INLINE bool take_tag(mocra_html_tokenizer *tokenizer, mocra_html_range name, mocra_html_kind kind,
                           mocra_html_token *out) {
    const uint8_t *data = tokenizer->data;
    uint32_t length = tokenizer->length;
    out->closes_itself = false;
    uint32_t end = tag_end(data, name.end, length, &out->closes_itself);
    if (end == length) {
        tokenizer->at = length;
        return false;
    }
    tokenizer->at = end + 1;
    out->kind = kind;
    out->content = name;
    out->attributes = (mocra_html_range){name.end, end + 1};
    if (kind == MOCRA_HTML_START_TAG) {
        tokenizer->last_name = data + name.start;
        tokenizer->last_name_length = name.end - name.start;
    }
    return true;
}

// Gives the text from the tokenizer's place to `end`, if there is any.
MOCRA_INLINE bool take_text(mocra_html_tokenizer *tokenizer, uint32_t end, mocra_html_token *out) {
    static const uint8_t forms[] = {
        [MOCRA_HTML_IN_DATA] = MOCRA_HTML_FORM_DATA,     [MOCRA_HTML_IN_RCDATA] = MOCRA_HTML_FORM_RCDATA,
        [MOCRA_HTML_IN_RAWTEXT] = MOCRA_HTML_FORM_RAW,   [MOCRA_HTML_IN_SCRIPT] = MOCRA_HTML_FORM_RAW,
        [MOCRA_HTML_IN_PLAINTEXT] = MOCRA_HTML_FORM_RAW, [MOCRA_HTML_IN_CDATA] = MOCRA_HTML_FORM_CDATA,
    };
    if (end == tokenizer->at) return false;
    out->kind = MOCRA_HTML_TEXT;
    out->form = forms[tokenizer->state];
    out->content = (mocra_html_range){tokenizer->at, end};
    tokenizer->at = end;
    return true;
}

// Whether "<" at this place begins something other than text.
MOCRA_INLINE bool opens_markup(const mocra_html_tokenizer *tokenizer, uint32_t at) {
    uint32_t left = tokenizer->length - at;
    if (left < 2) return false;
    uint8_t next = tokenizer->data[at + 1];
    return (next == '/' && left > 2) || is(next, LETTER) || next == '!' || next == '?';
}

// Where the text of the data state ends.
MOCRA_INLINE uint32_t markup_start(const mocra_html_tokenizer *tokenizer, uint32_t at) {
    while ((at = find_byte(tokenizer->data, at, tokenizer->length, '<')) < tokenizer->length &&
           !opens_markup(tokenizer, at))
        at++;
    return at;
}

// Returns false if it yields no token.
MOCRA_INLINE bool next_in_data(mocra_html_tokenizer *tokenizer, mocra_html_token *out) {
    uint32_t at = tokenizer->at;
    const uint8_t *next = tokenizer->data + at;
    if (next[0] != '<' || !opens_markup(tokenizer, at))
        return take_text(tokenizer, markup_start(tokenizer, at), out);
    if (next[1] == '/' && is(next[2], LETTER))
        return take_tag(tokenizer, name_at(tokenizer, at + 2), MOCRA_HTML_END_TAG, out);
    if (is(next[1], LETTER))
        return take_tag(tokenizer, name_at(tokenizer, at + 1), MOCRA_HTML_START_TAG, out);
    return html_take_other(tokenizer, out);
}

// See mocra_html_tokenizer_next.
MOCRA_INLINE void next_token(mocra_html_tokenizer *tokenizer, mocra_html_token *out) {
    while (tokenizer->at < tokenizer->length) {
        bool is_in_data = tokenizer->state == MOCRA_HTML_IN_DATA;
        if (__builtin_expect(is_in_data, true) ? next_in_data(tokenizer, out)
                                               : html_take_other(tokenizer, out))
            return;
    }
    out->kind = MOCRA_HTML_END;
}

// The element with a name that the tokenizer has found.
MOCRA_INLINE mocra_html_element element_at(const mocra_html_tokenizer *tokenizer, mocra_html_range name) {
    const uint8_t *bytes = tokenizer->data + name.start;
    uint32_t length = name.end - name.start;
    if (length > 8 || tokenizer->length - name.start < 8 || bytes[length - 1] == '\0')
        return mocra_html_element_named(bytes, length);
    return short_element(lower_word(leading_bytes(bytes, length)));
}

// MOCRA_HTML_OTHER for a token that is no tag.
MOCRA_INLINE mocra_html_element element_of(const mocra_html_tokenizer *tokenizer,
                                           const mocra_html_token *token) {
    bool is_tag = token->kind == MOCRA_HTML_START_TAG || token->kind == MOCRA_HTML_END_TAG;
    return is_tag ? element_at(tokenizer, token->content) : MOCRA_HTML_OTHER;
}

#endif
