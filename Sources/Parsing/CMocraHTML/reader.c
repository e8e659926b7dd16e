// See mocra_html_reader.h. HTML Standard, sections 13.2.6.2, 13.2.6.4 and 13.2.6.5, as far as they say how
// text is read and where foreign content begins and ends.
#include "mocra_html_reader.h"

#include <string.h>

#include "reader_state.h"
#include "skip.h"
#include "tokens.h"

// Attributes

MOCRA_INLINE int link_attribute(const uint8_t *name, size_t length) {
    if (length == 10 && equals_lower(name, "http-equiv", length)) return MOCRA_HTML_WITH_HTTP_EQUIV;
    if (length == 10 && equals_lower(name, "xlink:href", length)) return MOCRA_HTML_WITH_XLINK_HREF;
    if ((length != 3 && length != 4 && length != 7) || name[length - 1] == '\0') return -1;
    switch (word_of(name, length)) {
    case WORD('c', 'o', 'n', 't', 'e', 'n', 't'):
        return MOCRA_HTML_WITH_CONTENT;
    case WORD('h', 'r', 'e', 'f'):
        return MOCRA_HTML_WITH_HREF;
    case WORD('n', 'a', 'm', 'e'):
        return MOCRA_HTML_WITH_NAME;
    case WORD('r', 'e', 'l'):
        return MOCRA_HTML_WITH_REL;
    case WORD('s', 'r', 'c'):
        return MOCRA_HTML_WITH_SRC;
    default:
        return -1;
    }
}

// Returns where the attributes end: at the tag's ">", or at `end`.
MOCRA_INLINE uint32_t read_link_attributes(const uint8_t *data, uint32_t at, uint32_t end,
                                           mocra_html_link_attributes *out) {
    uint32_t present = 0;
    while (at < end && data[at] != '>') {
        if (present == 0 && end - at > 7 && memcmp(data + at, " href=\"", 7) == 0) {
            // The first link attribute of most anchors.
            uint32_t quote = find_quote(data, at + 7, end);
            present = 1u << MOCRA_HTML_WITH_HREF;
            out->values[MOCRA_HTML_WITH_HREF] = (mocra_html_range){at + 7, quote};
            at = quote < end ? quote + 1 : end;
            continue;
        }
        mocra_html_attribute found;
        bool closes_itself;
        if (!next_plain_attribute(data, &at, end, &found) &&
            !next_attribute(data, &at, end, &found, &closes_itself))
            break;
        int which = link_attribute(data + found.name.start, found.name.end - found.name.start);
        if (which < 0 || (present & 1u << which) != 0) continue;
        present |= 1u << which;
        out->values[which] = found.value;
    }
    out->present = present;
    return at;
}

void mocra_html_link_attributes_find(const uint8_t *data, mocra_html_range attributes,
                                     mocra_html_link_attributes *out) {
    read_link_attributes(data, attributes.start, attributes.end, out);
}

static bool is_text(const uint8_t *data, mocra_html_range range, const char *wanted) {
    size_t length = range.end - range.start;
    return strlen(wanted) == length && equals_lower(data + range.start, wanted, length);
}

// Whether a tag has one of `names` with one of `values`. NULL `values` matches any value.
static bool has_attribute(const uint8_t *data, mocra_html_range attributes, const char *const *names,
                          const char *const *values) {
    mocra_html_attribute found;
    uint32_t at = attributes.start;
    while (mocra_html_attribute_next(data, &at, attributes.end, &found)) {
        for (const char *const *name = names; *name != NULL; name++) {
            if (!is_text(data, found.name, *name)) continue;
            if (values == NULL) return true;
            for (const char *const *value = values; *value != NULL; value++)
                if (is_text(data, found.value, *value)) return true;
        }
    }
    return false;
}

// Foreign content

static mocra_html_context *current(mocra_html_reader *reader) {
    return reader->contexts_count > 0 ? &reader->contexts[reader->contexts_count - 1] : NULL;
}

static void enter(mocra_html_reader *reader, mocra_html_element element, bool is_foreign) {
    // Beyond the nesting limit, content stays in the enclosing context.
    if (reader->contexts_count == MOCRA_HTML_CONTEXTS_MAX) return;
    mocra_html_context *context = &reader->contexts[reader->contexts_count++];
    context->element = element;
    context->depth = 1;
    context->is_foreign = is_foreign;
    context->is_entered = false;
    context->opened_count = 0;
}

static void leave(mocra_html_reader *reader) {
    mocra_html_context *context = current(reader);
    if (--context->depth == 0) reader->contexts_count--;
}

// Start tags that only HTML has, and that therefore end foreign content (section 13.2.6.5).
static bool breaks_out(const mocra_html_reader *reader, const mocra_html_token *token,
                       mocra_html_element element) {
    static const char *const font_attributes[] = {"color", "face", "size", NULL};
    if (element == MOCRA_HTML_FONT)
        return has_attribute(reader->tokenizer.data, token->attributes, font_attributes, NULL);
    return (mocra_html_traits[element] & MOCRA_HTML_BREAKS_OUT) != 0;
}

// Whether an element of SVG or MathML has HTML inside (sections 13.2.6, "HTML integration point").
static bool has_html_inside(const mocra_html_reader *reader, const mocra_html_token *token,
                            mocra_html_element root, mocra_html_element element) {
    static const char *const encoding[] = {"encoding", NULL};
    static const char *const html[] = {"text/html", "application/xhtml+xml", NULL};
    switch (element) {
    case MOCRA_HTML_DESC:
    case MOCRA_HTML_FOREIGN_OBJECT:
    case MOCRA_HTML_TITLE:
        return root == MOCRA_HTML_SVG;
    case MOCRA_HTML_MI:
    case MOCRA_HTML_MN:
    case MOCRA_HTML_MO:
    case MOCRA_HTML_MS:
    case MOCRA_HTML_MTEXT:
        return root == MOCRA_HTML_MATH;
    case MOCRA_HTML_ANNOTATION_XML:
        return root == MOCRA_HTML_MATH &&
               has_attribute(reader->tokenizer.data, token->attributes, encoding, html);
    default:
        return false;
    }
}

// The tokenizer state after each HTML start tag. The default is the data state.
static const uint8_t text_behind[MOCRA_HTML_ELEMENTS_END] = {
    [MOCRA_HTML_TITLE] = MOCRA_HTML_IN_RCDATA,        [MOCRA_HTML_TEXTAREA] = MOCRA_HTML_IN_RCDATA,
    [MOCRA_HTML_IFRAME] = MOCRA_HTML_IN_RAWTEXT,      [MOCRA_HTML_NOEMBED] = MOCRA_HTML_IN_RAWTEXT,
    [MOCRA_HTML_NOFRAMES] = MOCRA_HTML_IN_RAWTEXT,    [MOCRA_HTML_STYLE] = MOCRA_HTML_IN_RAWTEXT,
    [MOCRA_HTML_XMP] = MOCRA_HTML_IN_RAWTEXT,         [MOCRA_HTML_SCRIPT] = MOCRA_HTML_IN_SCRIPT,
    [MOCRA_HTML_PLAINTEXT] = MOCRA_HTML_IN_PLAINTEXT,
};

MOCRA_INLINE uint32_t name_hash(const mocra_html_reader *reader, const mocra_html_token *token) {
    const uint8_t *name = reader->tokenizer.data + token->content.start;
    uint32_t length = token->content.end - token->content.start;
    uint64_t hash = length;
    for (; length > 8; name += 8, length -= 8) hash = (hash ^ word_of(name, 8)) * 0x9E3779B97F4A7C15;
    return (uint32_t)((hash + word_of(name, length)) * 0x9E3779B97F4A7C15 >> 32);
}

// Whether a start tag of that name was seen in the context. Always true once the list is full.
static bool was_opened(const mocra_html_context *context, uint32_t hash) {
    for (uint32_t i = 0; i < context->opened_count; i++)
        if (context->opened[i] == hash) return true;
    return context->opened_count == MOCRA_HTML_NAMES_MAX;
}

// Updates the reader for a start tag. Returns whether the element is SVG or MathML.
MOCRA_INLINE bool started(mocra_html_reader *reader, const mocra_html_token *token,
                          mocra_html_element element) {
    static const char *const live[] = {"shadowrootmode", NULL};
    mocra_html_context *context = current(reader);
    if (context != NULL) context->is_entered = true;
    if (context != NULL && context->is_foreign) {
        if (!breaks_out(reader, token, element)) {
            uint32_t hash = name_hash(reader, token);
            if (!was_opened(context, hash)) context->opened[context->opened_count++] = hash;
            if (token->closes_itself) return true;
            if (element == context->element)
                context->depth++;
            else if (has_html_inside(reader, token, context->element, element))
                enter(reader, element, false);
            return true;
        }
        reader->contexts_count--;
        context = current(reader);
    }
    if (element == MOCRA_HTML_SVG || element == MOCRA_HTML_MATH) {
        if (!token->closes_itself) enter(reader, element, true);
        return true;
    }
    if (reader->is_xml && token->closes_itself) return false;
    if (context != NULL && element == context->element) context->depth++;
    if (element == MOCRA_HTML_TEMPLATE &&
        (reader->templates > 0 || !has_attribute(reader->tokenizer.data, token->attributes, live, NULL)))
        reader->templates++;
    reader->tokenizer.state = text_behind[element];
    return false;
}

MOCRA_INLINE void ended(mocra_html_reader *reader, const mocra_html_token *token,
                        mocra_html_element element) {
    mocra_html_context *context = current(reader);
    // An end tag for an element opened outside the foreign content closes that content too.
    while (context != NULL && context->is_foreign && element != context->element &&
           !was_opened(context, name_hash(reader, token))) {
        reader->contexts_count--;
        context = current(reader);
    }
    if (context == NULL || !context->is_foreign) {
        if (element == MOCRA_HTML_TEMPLATE && reader->templates > 0) reader->templates--;
    }
    if (context == NULL) return;
    if (element == context->element) {
        leave(reader);
    } else if (!context->is_foreign && element == context[-1].element) {
        // An HTML context is always inside a foreign one, so context[-1] exists.
        reader->contexts_count--;
        leave(reader);
    }
}

void mocra_html_reader_init(mocra_html_reader *reader, const uint8_t *data, size_t length) {
    mocra_html_tokenizer_init(&reader->tokenizer, data, length);
    reader->is_xml = false;
    reader->templates = 0;
    reader->contexts_count = 0;
}

bool html_reader_follow(mocra_html_reader *reader, const mocra_html_token *token,
                        mocra_html_element element) {
    if (token->kind == MOCRA_HTML_START_TAG) return started(reader, token, element);
    const mocra_html_context *context = current(reader);
    bool was_foreign = context != NULL && context->is_foreign;
    if (token->kind == MOCRA_HTML_END_TAG) ended(reader, token, element);
    return was_foreign;
}

void mocra_html_reader_next(mocra_html_reader *reader, mocra_html_token *out, mocra_html_element *element,
                            bool *is_foreign) {
    reader->tokenizer.in_foreign_content = html_reader_allows_cdata(reader);
    mocra_html_tokenizer_next(&reader->tokenizer, out);
    *element = element_of(&reader->tokenizer, out);
    *is_foreign = html_reader_follow(reader, out, *element);
}

// Passes over text and the tags of unknown elements, which is most of a drawing.
__attribute__((noinline)) static void skip_unknown(mocra_html_reader *reader) {
    mocra_html_tokenizer *tokenizer = &reader->tokenizer;
    while (reader->contexts_count > 0) {
        uint32_t at = tokenizer->at = markup_start(tokenizer, tokenizer->at);
        if (at == tokenizer->length) return;
        bool is_end = tokenizer->data[at + 1] == '/';
        if (!is(tokenizer->data[at + 1 + is_end], LETTER)) return;
        mocra_html_range name = name_at(tokenizer, at + 1 + is_end);
        mocra_html_token token;
        if (element_at(tokenizer, name) != MOCRA_HTML_OTHER ||
            !take_tag(tokenizer, name, is_end ? MOCRA_HTML_END_TAG : MOCRA_HTML_START_TAG, &token))
            return;
        if (is_end)
            ended(reader, &token, MOCRA_HTML_OTHER);
        else
            started(reader, &token, MOCRA_HTML_OTHER);
    }
}

bool mocra_html_reader_skip_to_anchor(mocra_html_reader *reader, mocra_html_link_attributes *out) {
    mocra_html_tokenizer *tokenizer = &reader->tokenizer;
    if (tokenizer->state != MOCRA_HTML_IN_DATA) return false;
    if (reader->contexts_count > 0) skip_unknown(reader);
    // In a template or in foreign content, any known element may matter.
    if (reader->templates > 0 || reader->contexts_count > 0) return false;
    const uint8_t *data = tokenizer->data;
    uint32_t length = tokenizer->length;
    uint32_t at = tokenizer->at = mocra_html_skip_inert(data, tokenizer->at, length);
    if (length - at < 3 || data[at] != '<' || (data[at + 1] | 0x20) != 'a' ||
        !is(data[at + 2], ENDS_TAG_NAME))
        return false;
    at = read_link_attributes(data, at + 2, length, out);
    if (at == length) return false;
    tokenizer->at = at + 1;
    return true;
}
