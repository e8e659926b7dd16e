// The tokenizer; see mocra_html_tokenizer.h. Each construct is read in one call, so most of the HTML
// Standard's states are just positions in a function. Section numbers refer to that standard.
#include "mocra_html_tokenizer.h"

#include <string.h>

#include "tokens.h"

#define SPACES (SPACE | ENDS_TAG_NAME | ENDS_ATTRIBUTE_NAME | ENDS_UNQUOTED_VALUE)

const uint8_t mocra_html_classes[256] = {
    ['\t'] = SPACES,
    ['\n'] = SPACES,
    ['\f'] = SPACES,
    ['\r'] = SPACES,
    [' '] = SPACES,
    ['/'] = ENDS_TAG_NAME | ENDS_ATTRIBUTE_NAME,
    ['='] = ENDS_ATTRIBUTE_NAME,
    ['>'] = ENDS_TAG_NAME | ENDS_ATTRIBUTE_NAME | ENDS_UNQUOTED_VALUE,
    ['0' ... '9'] = DIGIT,
    ['A' ... 'Z'] = LETTER,
    ['a' ... 'z'] = LETTER,
};

void mocra_html_tokenizer_init(mocra_html_tokenizer *tokenizer, const uint8_t *data, size_t length) {
    *tokenizer = (mocra_html_tokenizer){
        .data = data,
        .length = length < UINT32_MAX ? (uint32_t)length : UINT32_MAX - 1,
    };
}

static bool starts_with(const mocra_html_tokenizer *tokenizer, uint32_t at, const char *wanted,
                        uint32_t length) {
    return tokenizer->length - at >= length && memcmp(tokenizer->data + at, wanted, length) == 0;
}

// Attributes

__attribute__((noinline)) bool html_next_other_attribute(const uint8_t *data, uint32_t *at, uint32_t end,
                                                         mocra_html_attribute *out) {
    bool closes_itself;
    return next_attribute(data, at, end, out, &closes_itself);
}

bool mocra_html_attribute_next(const uint8_t *data, uint32_t *at, uint32_t end, mocra_html_attribute *out) {
    return take_attribute(data, at, end, out);
}

uint32_t html_attributes_end(const uint8_t *data, uint32_t at, uint32_t length, bool *closes_itself) {
    mocra_html_attribute attribute;
    while (at < length && data[at] != '>' &&
           (next_plain_attribute(data, &at, length, &attribute) ||
            next_attribute(data, &at, length, &attribute, closes_itself))) {}
    return at;
}

// Tags

// Whether "</" at this place begins the end tag that ends the text (an "appropriate end tag token").
static bool ends_text(const mocra_html_tokenizer *tokenizer, uint32_t at) {
    uint32_t length = tokenizer->last_name_length;
    const uint8_t *data = tokenizer->data + at;
    if (length == 0 || tokenizer->length - at < length + 3 || data[1] != '/') return false;
    if (!is(data[2 + length], ENDS_TAG_NAME)) return false;
    if (memcmp(data + 2, tokenizer->last_name, length) == 0) return true;
    for (uint32_t i = 0; i < length; i++)
        if (lower(data[2 + i]) != lower(tokenizer->last_name[i])) return false;
    return true;
}

// Comments

static void give_comment(mocra_html_tokenizer *tokenizer, mocra_html_token *out, uint32_t start, uint32_t end,
                         uint32_t next) {
    out->kind = MOCRA_HTML_COMMENT;
    out->content = (mocra_html_range){start, end > start ? end : start};
    tokenizer->at = next;
}

// Section 13.2.5.41: up to the next ">".
static void take_bogus_comment(mocra_html_tokenizer *tokenizer, uint32_t start, mocra_html_token *out) {
    uint32_t end = find_byte(tokenizer->data, start, tokenizer->length, '>');
    give_comment(tokenizer, out, start, end, end < tokenizer->length ? end + 1 : end);
}

// Sections 13.2.5.43 to 51: up to "-->" or "--!>". The dashes of "<!--" may overlap with "-->", but not with
// "--!>".
static void take_comment(mocra_html_tokenizer *tokenizer, uint32_t start, mocra_html_token *out) {
    const uint8_t *data = tokenizer->data;
    uint32_t length = tokenizer->length;
    for (uint32_t at = start; (at = find_byte(data, at, length, '>')) < length; at++) {
        if (data[at - 1] == '-' && data[at - 2] == '-') {
            give_comment(tokenizer, out, start, at - 2, at + 1);
            return;
        }
        if (at - start >= 3 && data[at - 1] == '!' && data[at - 2] == '-' && data[at - 3] == '-') {
            give_comment(tokenizer, out, start, at - 3, at + 1);
            return;
        }
    }
    // The comment is unterminated. Drop a partial closing delimiter from its data.
    uint32_t end = length;
    if (end - start >= 3 && data[end - 1] == '!' && data[end - 2] == '-' && data[end - 3] == '-')
        end -= 3;
    else if (end - start >= 2 && data[end - 1] == '-' && data[end - 2] == '-')
        end -= 2;
    else if (end - start >= 1 && data[end - 1] == '-')
        end -= 1;
    give_comment(tokenizer, out, start, end, length);
}

// Document types

// An identifier in quotes; false if the type ends within it.
static bool take_identifier(mocra_html_tokenizer *tokenizer, uint32_t *place, mocra_html_range *out) {
    const uint8_t *data = tokenizer->data;
    uint8_t quote = data[*place];
    uint32_t at = *place + 1;
    out->start = at;
    while (at < tokenizer->length && data[at] != quote && data[at] != '>') at++;
    out->end = at;
    bool closed = at < tokenizer->length && data[at] == quote;
    *place = closed ? at + 1 : at;
    return closed;
}

static bool is_quote(const mocra_html_tokenizer *tokenizer, uint32_t at) {
    return at < tokenizer->length && (tokenizer->data[at] == '"' || tokenizer->data[at] == '\'');
}

// Reads the identifiers after the name (sections 13.2.5.56 to 67). Returns whether to force quirks mode.
static bool take_identifiers(mocra_html_tokenizer *tokenizer, uint32_t *at, mocra_html_token *out) {
    const uint8_t *data = tokenizer->data;
    uint32_t length = tokenizer->length;
    if (length - *at < 6) return true;
    bool is_public = equals_lower(data + *at, "public", 6);
    if (!is_public && !equals_lower(data + *at, "system", 6)) return true;
    *at = skip_spaces(data, *at + 6, length);
    if (!is_quote(tokenizer, *at)) return true;
    if (is_public) {
        out->has_public_id = true;
        if (!take_identifier(tokenizer, at, &out->public_id)) return true;
        *at = skip_spaces(data, *at, length);
        if (*at < length && data[*at] == '>') return false;
        if (!is_quote(tokenizer, *at)) return true;
    }
    out->has_system_id = true;
    if (!take_identifier(tokenizer, at, &out->system_id)) return true;
    *at = skip_spaces(data, *at, length);
    return *at == length;
}

static void take_doctype(mocra_html_tokenizer *tokenizer, uint32_t at, mocra_html_token *out) {
    const uint8_t *data = tokenizer->data;
    uint32_t length = tokenizer->length;
    at = skip_spaces(data, at, length);
    uint32_t start = at;
    while (at < length && data[at] != '>' && !is(data[at], SPACE)) at++;
    out->kind = MOCRA_HTML_DOCTYPE;
    out->content = (mocra_html_range){start, at};
    out->has_public_id = out->has_system_id = false;
    at = skip_spaces(data, at, length);
    if (at < length && data[at] == '>') {
        out->forces_quirks = out->content.end == start;
    } else {
        out->forces_quirks = take_identifiers(tokenizer, &at, out);
        at = find_byte(data, at, length, '>');
    }
    tokenizer->at = at < length ? at + 1 : at;
}

// Other markup

// Reads the markup at the current "<", which is no tag. Returns false if it yields no token.
static bool take_markup(mocra_html_tokenizer *tokenizer, mocra_html_token *out) {
    uint32_t at = tokenizer->at;
    const uint8_t *next = tokenizer->data + at + 1;
    if (*next == '/') {
        if (next[1] == '>') {
            tokenizer->at = at + 3;
            return false;
        }
        take_bogus_comment(tokenizer, at + 2, out);
    } else if (*next == '?') {
        take_bogus_comment(tokenizer, at + 1, out);
    } else if (starts_with(tokenizer, at + 2, "--", 2)) {
        take_comment(tokenizer, at + 4, out);
    } else if (tokenizer->length - at >= 9 && equals_lower(next + 1, "doctype", 7)) {
        take_doctype(tokenizer, at + 9, out);
    } else if (tokenizer->in_foreign_content && starts_with(tokenizer, at + 2, "[CDATA[", 7)) {
        tokenizer->at = at + 9;
        tokenizer->state = MOCRA_HTML_IN_CDATA;
        return false;
    } else {
        take_bogus_comment(tokenizer, at + 2, out);
    }
    return true;
}

// Other text

// Where a script's text ends: sections 13.2.5.4 and 15 to 31. "<!--" escapes it until "-->"; a "<script" in
// there escapes the next "</script".
static uint32_t script_end(const mocra_html_tokenizer *tokenizer) {
    static const char name[] = "script";
    enum { NAME_LENGTH = sizeof(name) - 1 };
    const uint8_t *data = tokenizer->data;
    uint32_t length = tokenizer->length;
    uint32_t at = tokenizer->at;
    bool escaped = false;
    bool twice = false;
    unsigned dashes = 0;
    while (at < length) {
        if (!escaped) {
            at = find_far(data, at, length, '<');
            if (at == length || ends_text(tokenizer, at)) return at;
            escaped = starts_with(tokenizer, at, "<!--", 4);
            dashes = 2;
            at += escaped ? 4 : 1;
            continue;
        }
        uint8_t byte = data[at];
        if (byte == '<') {
            if (!twice && ends_text(tokenizer, at)) return at;
            // In escaped text "<script" enters the double-escaped state, and "</script" leaves it.
            uint32_t start = at + 1 + (twice && at + 1 < length && data[at + 1] == '/');
            if (start > at + 1 || !twice) {
                if (length - start > NAME_LENGTH && equals_lower(data + start, name, NAME_LENGTH) &&
                    is(data[start + NAME_LENGTH], ENDS_TAG_NAME)) {
                    twice = !twice;
                    at = start + NAME_LENGTH;
                }
            }
        } else if (byte == '>' && dashes >= 2) {
            escaped = twice = false;
        }
        dashes = byte == '-' ? dashes + 1 : 0;
        at++;
    }
    return length;
}

static uint32_t text_end(const mocra_html_tokenizer *tokenizer) {
    uint32_t at = tokenizer->at;
    if (tokenizer->state == MOCRA_HTML_IN_SCRIPT) return script_end(tokenizer);
    while ((at = find_far(tokenizer->data, at, tokenizer->length, '<')) < tokenizer->length &&
           !ends_text(tokenizer, at))
        at++;
    return at;
}

static bool next_in_text(mocra_html_tokenizer *tokenizer, mocra_html_token *out) {
    uint32_t end = text_end(tokenizer);
    if (take_text(tokenizer, end, out)) return true;
    if (end == tokenizer->length) return false;
    tokenizer->state = MOCRA_HTML_IN_DATA;
    return take_tag(tokenizer, name_at(tokenizer, end + 2), MOCRA_HTML_END_TAG, out);
}

static bool next_in_section(mocra_html_tokenizer *tokenizer, mocra_html_token *out) {
    const uint8_t *data = tokenizer->data;
    uint32_t at = tokenizer->at;
    while ((at = find_byte(data, at, tokenizer->length, ']')) < tokenizer->length &&
           !starts_with(tokenizer, at, "]]>", 3))
        at++;
    bool has_text = take_text(tokenizer, at, out);
    if (at < tokenizer->length) tokenizer->at = at + 3;
    tokenizer->state = MOCRA_HTML_IN_DATA;
    return has_text;
}

bool html_take_other(mocra_html_tokenizer *tokenizer, mocra_html_token *out) {
    switch (tokenizer->state) {
    case MOCRA_HTML_IN_DATA:
        return take_markup(tokenizer, out);
    case MOCRA_HTML_IN_PLAINTEXT:
        return take_text(tokenizer, tokenizer->length, out);
    case MOCRA_HTML_IN_CDATA:
        return next_in_section(tokenizer, out);
    default:
        return next_in_text(tokenizer, out);
    }
}

void mocra_html_tokenizer_next(mocra_html_tokenizer *tokenizer, mocra_html_token *out) {
    next_token(tokenizer, out);
}
