// The builder's stack, node insertion, foreign content and token dispatch. See builder.h.
#include "builder.h"

#include <string.h>

#include "tokens.h"

// The stack

int builder_find_open(const builder *builder, mocra_html_element element) {
    int place = (int)builder->depth - 1;
    while (place >= 0 && (builder->stack[place].is_gone || !is_html(&builder->stack[place], element)))
        place--;
    return place;
}

static bool bounds(const open_element *item, scope scope) {
    mocra_html_element element = item->start.element;
    if (item->start.space != MOCRA_HTML_SPACE_HTML)
        return scope != TABLE_SCOPE && item->integration != NOT_INTEGRATED;
    switch (scope) {
    case TABLE_SCOPE:
        return element == MOCRA_HTML_HTML || element == MOCRA_HTML_TABLE || element == MOCRA_HTML_TEMPLATE;
    case LIST_SCOPE:
        if (element == MOCRA_HTML_OL || element == MOCRA_HTML_UL) return true;
        break;
    case BUTTON_SCOPE:
        if (element == MOCRA_HTML_BUTTON) return true;
        break;
    case SCOPE:
        break;
    }
    return has_trait(element, MOCRA_HTML_BOUNDS_SCOPE);
}

bool builder_is_in_scope(const builder *builder, mocra_html_element element, scope scope) {
    for (uint32_t place = builder->depth; place > 0; place--) {
        const open_element *item = &builder->stack[place - 1];
        if (item->is_gone) continue;
        if (is_html(item, element)) return true;
        if (bounds(item, scope)) return false;
    }
    return false;
}

bool builder_is_heading_in_scope(const builder *builder) {
    for (uint32_t place = builder->depth; place > 0; place--) {
        const open_element *item = &builder->stack[place - 1];
        if (item->is_gone) continue;
        if (item->start.space == MOCRA_HTML_SPACE_HTML && has_trait(item->start.element, MOCRA_HTML_HEADING))
            return true;
        if (bounds(item, SCOPE)) return false;
    }
    return false;
}

bool builder_is_place_in_scope(const builder *builder, uint32_t place) {
    for (uint32_t above = place + 1; above < builder->depth; above++)
        if (!builder->stack[above].is_gone && bounds(&builder->stack[above], SCOPE)) return false;
    return true;
}

void builder_pop_until(builder *builder, mocra_html_element element) {
    bool is_found = false;
    while (builder->depth > 0 && !is_found) {
        is_found = is_html(builder_current(builder), element);
        builder_pop(builder);
    }
}

void builder_take_off(builder *builder, uint32_t place) {
    if (place + 1 == builder->depth)
        builder_pop(builder);
    else
        builder->stack[place].is_gone = true;
}

void builder_end_implied(builder *builder, mocra_html_element except) {
    while (builder->depth > 0) {
        const open_element *item = builder_current(builder);
        if (item->start.space != MOCRA_HTML_SPACE_HTML || item->start.element == except) return;
        if (!has_trait(item->start.element, MOCRA_HTML_ENDS_IMPLIED)) return;
        builder_pop(builder);
    }
}

void builder_close_paragraph(builder *builder) {
    if (builder->paragraphs == 0 || !builder_is_in_scope(builder, MOCRA_HTML_P, BUTTON_SCOPE)) return;
    builder_end_implied(builder, MOCRA_HTML_P);
    builder_pop_until(builder, MOCRA_HTML_P);
}

// Nodes

insertion_place builder_foster_place(const builder *builder, const open_element *target) {
    if (target->start.space != MOCRA_HTML_SPACE_HTML ||
        !has_trait(target->start.element, MOCRA_HTML_TABLE_PART))
        return (insertion_place){.parent = target->node};
    int table = builder_find_open(builder, MOCRA_HTML_TABLE);
    int template = builder_find_open(builder, MOCRA_HTML_TEMPLATE);
    if (template > table) return (insertion_place){.parent = builder->stack[template].node};
    if (table <= 0) return (insertion_place){.parent = builder->stack[0].node};
    return (insertion_place){builder->stack[table - 1].node, builder->stack[table].node};
}

MOCRA_INLINE insertion_place place_in(const builder *builder, const open_element *target) {
    if (__builtin_expect(builder->fosters, false)) return builder_foster_place(builder, target);
    return (insertion_place){.parent = target->node};
}

bool builder_has_attribute(const builder *builder, mocra_html_range attributes, const char *name,
                           const char *value) {
    const uint8_t *data = builder->tokenizer.data;
    mocra_html_attribute found;
    uint32_t at = attributes.start;
    while (mocra_html_attribute_next(data, &at, attributes.end, &found)) {
        size_t length = found.name.end - found.name.start;
        if (length != strlen(name) || !equals_lower(data + found.name.start, name, length)) continue;
        // The first duplicate wins.
        length = found.value.end - found.value.start;
        return value == NULL ||
               (length == strlen(value) && equals_lower(data + found.value.start, value, length));
    }
    return false;
}

MOCRA_INLINE integration integration_of(const builder *builder, const mocra_html_start *start) {
    if (start->space == MOCRA_HTML_SPACE_SVG) {
        bool has_html = start->element == MOCRA_HTML_FOREIGN_OBJECT || start->element == MOCRA_HTML_DESC ||
                        start->element == MOCRA_HTML_TITLE;
        return has_html ? HTML_INSIDE : NOT_INTEGRATED;
    }
    if (start->space == MOCRA_HTML_SPACE_HTML) return NOT_INTEGRATED;
    switch (start->element) {
    case MOCRA_HTML_MI:
    case MOCRA_HTML_MN:
    case MOCRA_HTML_MO:
    case MOCRA_HTML_MS:
    case MOCRA_HTML_MTEXT:
        return TEXT_INSIDE;
    case MOCRA_HTML_ANNOTATION_XML:
        return builder_has_attribute(builder, start->attributes, "encoding", "text/html") ||
                       builder_has_attribute(builder, start->attributes, "encoding", "application/xhtml+xml")
                   ? HTML_INSIDE
                   : SVG_INSIDE;
    default:
        return NOT_INTEGRATED;
    }
}

MOCRA_INLINE uint32_t insert(builder *builder, const mocra_html_start *start) {
    // At the depth limit, the new element becomes a sibling of the current one.
    if (builder->depth == DEPTH_MAX) builder_pop(builder);
    uint32_t depth = builder->depth;
    insertion_place place = depth > 0 ? place_in(builder, builder_current(builder)) : (insertion_place){0};
    uint32_t node = html_tree_add_element(builder->tree, place.parent, place.sibling, start);
    builder->stack[depth] =
        (open_element){.start = *start, .node = node, .integration = integration_of(builder, start)};
    builder->depth = depth + 1;
    builder->paragraphs += start->element == MOCRA_HTML_P;
    return node;
}

uint32_t builder_insert(builder *builder, const mocra_html_start *start) {
    return insert(builder, start);
}

void builder_insert_tag(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    insert(builder,
           &(mocra_html_start){.element = element, .name = token->content, .attributes = token->attributes});
}

void builder_insert_implied(builder *builder, mocra_html_element element) {
    builder_insert(builder, &(mocra_html_start){.element = element});
}

void builder_insert_empty(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    builder_insert_tag(builder, token, element);
    builder_pop(builder);
}

MOCRA_INLINE void insert_text(builder *builder, mocra_html_range content, mocra_html_form form,
                              bool is_space) {
    insertion_place place = place_in(builder, builder_current(builder));
    html_tree_add_text(builder->tree, place.parent, place.sibling, content, form, builder->follows_comment,
                       is_space);
    builder->follows_comment = false;
}

void builder_insert_text(builder *builder, const mocra_html_token *token) {
    if (token->content.start < token->content.end) insert_text(builder, token->content, token->form, false);
}

void builder_insert_with_text(builder *builder, const mocra_html_token *token, mocra_html_element element,
                              mocra_html_state state) {
    builder_insert_tag(builder, token, element);
    builder->tokenizer.state = state;
    builder->original_mode = builder->mode;
    builder->mode = builder_in_text;
}

bool builder_split_spaces(const builder *builder, mocra_html_token *text, mocra_html_token *out) {
    const uint8_t *data = builder->tokenizer.data;
    uint32_t at = text->content.start;
    while (at < text->content.end && is(data[at], SPACE)) at++;
    *out = *text;
    out->content.end = text->content.start = at;
    return at < text->content.end;
}

// Foreign content (section 13.2.6.5)

static bool follows_html(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    if (builder->depth == 0 || builder_current(builder)->start.space == MOCRA_HTML_SPACE_HTML ||
        token->kind == MOCRA_HTML_END)
        return true;
    bool is_start = token->kind == MOCRA_HTML_START_TAG;
    switch (builder_current(builder)->integration) {
    case NOT_INTEGRATED:
        return false;
    case HTML_INSIDE:
        return is_start || token->kind == MOCRA_HTML_TEXT;
    case TEXT_INSIDE:
        return token->kind == MOCRA_HTML_TEXT ||
               (is_start && element != MOCRA_HTML_MGLYPH && element != MOCRA_HTML_MALIGNMARK);
    case SVG_INSIDE:
        return is_start && element == MOCRA_HTML_SVG;
    }
    return false;
}

static bool breaks_out(const builder *builder, const mocra_html_token *token, mocra_html_element element) {
    if (token->kind == MOCRA_HTML_END_TAG) return element == MOCRA_HTML_BR || element == MOCRA_HTML_P;
    if (element != MOCRA_HTML_FONT) return has_trait(element, MOCRA_HTML_BREAKS_OUT);
    return builder_has_attribute(builder, token->attributes, "color", NULL) ||
           builder_has_attribute(builder, token->attributes, "face", NULL) ||
           builder_has_attribute(builder, token->attributes, "size", NULL);
}

static void insert_foreign(builder *builder, const mocra_html_token *token, mocra_html_element element,
                           mocra_html_space space) {
    builder_insert(builder, &(mocra_html_start){element, space, token->content, token->attributes});
    if (token->closes_itself) builder_pop(builder);
}

bool builder_has_name(const builder *builder, const open_element *item, const mocra_html_token *token,
                      mocra_html_element element) {
    if (item->start.element != element || element != MOCRA_HTML_OTHER) return item->start.element == element;
    const uint8_t *data = builder->tokenizer.data;
    uint32_t length = token->content.end - token->content.start;
    if (item->start.name.end - item->start.name.start != length) return false;
    for (uint32_t i = 0; i < length; i++)
        if (lower(data[item->start.name.start + i]) != lower(data[token->content.start + i])) return false;
    return true;
}

static void end_foreign(builder *builder, mocra_html_token *token, mocra_html_element element) {
    for (uint32_t place = builder->depth; place > 1; place--) {
        const open_element *item = &builder->stack[place - 1];
        if (item->is_gone) continue;
        if (item->start.space == MOCRA_HTML_SPACE_HTML) {
            while (builder->mode(builder, token, element)) {}
            return;
        }
        if (builder_has_name(builder, item, token, element)) {
            while (builder->depth >= place) builder_pop(builder);
            return;
        }
    }
}

static void treat_foreign(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (token->kind == MOCRA_HTML_TEXT) return builder_insert_text(builder, token);
    if (token->kind != MOCRA_HTML_START_TAG && token->kind != MOCRA_HTML_END_TAG) return;
    if (breaks_out(builder, token, element)) {
        while (builder_current(builder)->start.space != MOCRA_HTML_SPACE_HTML &&
               builder_current(builder)->integration != HTML_INSIDE &&
               builder_current(builder)->integration != TEXT_INSIDE)
            builder_pop(builder);
        while (builder->mode(builder, token, element)) {}
    } else if (token->kind == MOCRA_HTML_START_TAG) {
        insert_foreign(builder, token, element, builder_current(builder)->start.space);
    } else {
        end_foreign(builder, token, element);
    }
}

void builder_start_foreign(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    builder_reopen_formatting(builder);
    insert_foreign(builder, token, element,
                   element == MOCRA_HTML_SVG ? MOCRA_HTML_SPACE_SVG : MOCRA_HTML_SPACE_MATHML);
}

void builder_end_other(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    for (uint32_t place = builder->depth; place > 0; place--) {
        const open_element *item = &builder->stack[place - 1];
        if (item->is_gone) continue;
        if (item->start.space == MOCRA_HTML_SPACE_HTML && builder_has_name(builder, item, token, element)) {
            builder_end_implied(builder, element == MOCRA_HTML_OTHER ? MOCRA_HTML_ELEMENTS_END : element);
            while (builder->depth >= place) builder_pop(builder);
            return;
        }
        if (item->start.space == MOCRA_HTML_SPACE_HTML ? has_trait(item->start.element, MOCRA_HTML_SPECIAL)
                                                       : item->integration != NOT_INTEGRATED)
            return;
    }
}

// The document

// A newline directly after <pre>, <listing> or <textarea> is dropped.
static void skip_newline(builder *builder, mocra_html_token *token) {
    if (builder->skips_newline && token->kind == MOCRA_HTML_TEXT) {
        const uint8_t *data = builder->tokenizer.data;
        if (data[token->content.start] == '\r') token->content.start++;
        if (token->content.start < token->content.end && data[token->content.start] == '\n')
            token->content.start++;
    }
    builder->skips_newline = false;
}

__attribute__((always_inline)) static inline void treat(builder *builder, mocra_html_token *token,
                                                        mocra_html_element element) {
    skip_newline(builder, token);
    if (token->kind == MOCRA_HTML_TEXT && token->content.start == token->content.end) return;
    if (follows_html(builder, token, element)) {
        while (builder->mode(builder, token, element)) {}
    } else {
        treat_foreign(builder, token, element);
    }
}

// Closes the element of a self-closing tag. XHTML allows that for any element.
static void end_itself(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (builder_current(builder)->start.name.start != token->content.start) return;
    token->kind = MOCRA_HTML_END_TAG;
    builder->tokenizer.state = MOCRA_HTML_IN_DATA;
    treat(builder, token, element);
}

// The place after the current element's end tag, if that is at `at` and does no more than close it. Else 0.
MOCRA_INLINE uint32_t after_own_end_tag(builder *builder, uint32_t at) {
    const mocra_html_start *start = &builder_current(builder)->start;
    const uint8_t *data = builder->tokenizer.data, *tag = data + at;
    uint32_t length = start->name.end - start->name.start;
    if (builder->tokenizer.length - at < sizeof("</12345678>") || tag[1] != '/' || length - 1 >= 8) return 0;
    if (tag[2 + length] != '>' ||
        leading_bytes(tag + 2, length) != leading_bytes(data + start->name.start, length))
        return 0;
    bool has_no_rule =
        !has_trait(start->element, MOCRA_HTML_SPECIAL) ||
        has_trait(start->element, MOCRA_HTML_BLOCK | MOCRA_HTML_HEADING | MOCRA_HTML_ENDS_IMPLIED);
    return has_no_rule ? at + length + 3 : 0;
}

// Whether text is simply inserted, and is of no interest to the recorder.
MOCRA_INLINE bool is_in_flow(const builder *builder, const link_recorder *recorder) {
    return (builder->mode == builder_in_body || builder->mode == builder_in_cell) &&
           builder->tokenizer.state == MOCRA_HTML_IN_DATA && !builder->skips_newline &&
           !builder->allows_frameset && (recorder == NULL || recorder->ignores_text);
}

// A token with its element, and where it began.
typedef struct read_token {
    token_start start;
    mocra_html_token token;
    mocra_html_element element;
} read_token;

// Reads the start tag at the tokenizer's place. False if there is none.
MOCRA_INLINE bool read_start_tag(mocra_html_tokenizer *tokenizer, read_token *out) {
    if (tokenizer->length - tokenizer->at < 2 || !is(tokenizer->data[tokenizer->at + 1], LETTER))
        return false;
    out->start = (token_start){tokenizer->at, MOCRA_HTML_IN_DATA};
    mocra_html_range name = name_at(tokenizer, tokenizer->at + 1);
    out->element = element_at(tokenizer, name);
    return take_tag(tokenizer, name, MOCRA_HTML_START_TAG, &out->token);
}

// Takes a start tag, if that does no more than open a block or an inline element.
MOCRA_INLINE bool take_plain_start_tag(builder *builder, const read_token *tag) {
    if (tag->element == MOCRA_HTML_SPAN || tag->element == MOCRA_HTML_OTHER)
        builder_reopen_formatting(builder);
    else if (!is_plain_block(tag->element))
        return false;
    else if (builder->paragraphs > 0)
        builder_close_paragraph(builder);
    insert(builder, &(mocra_html_start){.element = tag->element,
                                        .name = tag->token.content,
                                        .attributes = tag->token.attributes});
    return true;
}

// Takes text, plain start tags and properly nested end tags up to any other token. They are five sixths of a
// page's tokens, and need no insertion mode. Returns whether it has read that other token into `next`.
MOCRA_INLINE bool take_flow(builder *builder, bool takes_end_tags, bool takes_start_tags, read_token *next) {
    mocra_html_tokenizer *tokenizer = &builder->tokenizer;
    while (builder_current(builder)->integration == NOT_INTEGRATED && !builder->tree->is_cut) {
        bool is_foreign = builder_current(builder)->start.space != MOCRA_HTML_SPACE_HTML;
        uint32_t start = tokenizer->at, words = start;
        if (start == tokenizer->length) return false;
        if (tokenizer->data[start] <= ' ')
            words = skip_indentation(tokenizer->data, start, tokenizer->length);
        uint32_t at = words;
        if (at == tokenizer->length || tokenizer->data[at] != '<' || !opens_markup(tokenizer, at))
            at = markup_start(tokenizer, at);
        if (at > start) {
            tokenizer->at = at;
            if (!is_foreign) builder_reopen_formatting(builder);
            insert_text(builder, (mocra_html_range){start, at}, MOCRA_HTML_FORM_DATA, words == at);
        }
        if (is_foreign || !takes_end_tags) return false;
        read_token tag;
        if (takes_start_tags && read_start_tag(tokenizer, &tag)) {
            if (take_plain_start_tag(builder, &tag)) continue;
            next->start = tag.start;
            next->element = tag.element;
            next->token.kind = tag.token.kind;
            next->token.content = tag.token.content;
            next->token.attributes = tag.token.attributes;
            next->token.closes_itself = tag.token.closes_itself;
            return true;
        }
        if ((at = after_own_end_tag(builder, tokenizer->at)) == 0) return false;
        if (has_trait(builder_current(builder)->start.element, MOCRA_HTML_FORMATTING)) {
            if (!builder_is_last_formatting(builder)) return false;
            builder->formatting_count--;
        }
        builder_pop(builder);
        tokenizer->at = at;
    }
    return false;
}

void builder_build(mocra_html_tree *tree, size_t length, bool is_xml, link_recorder *recorder) {
    builder builder;
    // Skip the large arrays. Their counts are zero, so they need no initialization.
    memset(&builder, 0, offsetof(struct builder, stack));
    builder.allows_frameset = true;
    builder.tree = tree;
    builder.mode = builder_in_initial;
    mocra_html_tokenizer_init(&builder.tokenizer, tree->data, length);
    read_token next;
    mocra_html_token *token = &next.token;
    bool is_read = false;
    do {
        builder.tokenizer.in_foreign_content =
            is_xml || (builder.depth > 0 && builder_current(&builder)->start.space != MOCRA_HTML_SPACE_HTML);
        if (!is_read) {
            next.start = (token_start){builder.tokenizer.at, builder.tokenizer.state};
            next_token(&builder.tokenizer, token);
            next.element = element_of(&builder.tokenizer, token);
        }
        if (recorder != NULL &&
            !link_recorder_follow(recorder, &builder.tokenizer, next.start, token, next.element))
            recorder = NULL;
        if (token->kind == MOCRA_HTML_COMMENT) {
            builder.follows_comment = true;
            continue;
        }
        treat(&builder, token, next.element);
        if (is_xml && token->kind == MOCRA_HTML_START_TAG && token->closes_itself)
            end_itself(&builder, token, next.element);
        is_read = is_in_flow(&builder, recorder) &&
                  take_flow(&builder, recorder == NULL || recorder->is_idle, !is_xml, &next);
    } while (token->kind != MOCRA_HTML_END && !tree->is_cut);
    if (recorder != NULL) recorder->out->is_complete = !tree->is_cut;
}
