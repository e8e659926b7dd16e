// The insertion modes outside the body and tables: sections 13.2.6.4.1 to 6, 8 and 16 to 21. See builder.h.
#include "builder.h"

#include <string.h>

#include "bytes.h"

static bool is_start(const mocra_html_token *token) {
    return token->kind == MOCRA_HTML_START_TAG;
}
static bool is_end(const mocra_html_token *token) {
    return token->kind == MOCRA_HTML_END_TAG;
}

// Before the head

static bool has_prefix(const builder *builder, mocra_html_range range, const char *prefix) {
    size_t length = strlen(prefix);
    return range.end - range.start >= length &&
           equals_lower(builder->tokenizer.data + range.start, prefix, length);
}

// Whether a document type selects quirks mode. Its only effect here is that a table does not close an open
// paragraph. The standard's long list of legacy identifiers is reduced to common prefixes.
static bool is_quirky(const builder *builder, const mocra_html_token *token) {
    static const char *const old[] = {
        "-//ietf//dtd html",
        "-//w3c//dtd html 3",
        "-//w3c//dtd html experimental",
        "-//w3o//dtd w3 html",
        "-//microsoft//dtd",
        "-//netscape comm",
        "-//softquad",
        "-//as//dtd",
        "-//sun microsystems",
        "-//w3c//dtd w3 html",
        "-//webtechs//dtd",
        "-//metrius//dtd",
        "-//o'reilly",
        "-//spyglass//dtd",
        "-//sq//dtd",
        "-//advasoft",
        "+//silmaril",
        "-//w3c//dtd html 4.0 frameset",
        "html",
    };
    static const char *const transitional[] = {"-//w3c//dtd html 4.01 frameset//",
                                               "-//w3c//dtd html 4.01 transitional//",
                                               "-//w3c//dtd html 4.0 transitional//"};
    size_t length = token->content.end - token->content.start;
    if (token->forces_quirks || length != 4 || !has_prefix(builder, token->content, "html")) return true;
    if (token->has_public_id) {
        for (size_t i = 0; i < sizeof(old) / sizeof(*old); i++)
            if (has_prefix(builder, token->public_id, old[i])) return true;
        for (size_t i = 0; i < sizeof(transitional) / sizeof(*transitional); i++)
            if (has_prefix(builder, token->public_id, transitional[i]))
                return i == 2 || !token->has_system_id;
    }
    return token->has_system_id && has_prefix(builder, token->system_id, "http://www.ibm.com/data/dtd/v11/");
}

static bool before_head(builder *builder, mocra_html_token *token, mocra_html_element element) {
    mocra_html_token spaces;
    if (token->kind == MOCRA_HTML_DOCTYPE) return false;
    if (token->kind == MOCRA_HTML_TEXT && !builder_split_spaces(builder, token, &spaces)) return false;
    if (is_start(token) && element == MOCRA_HTML_HTML) return builder_in_body(builder, token, element);
    bool is_head = is_start(token) && element == MOCRA_HTML_HEAD;
    if (is_end(token) && element != MOCRA_HTML_HEAD && element != MOCRA_HTML_BODY &&
        element != MOCRA_HTML_HTML && element != MOCRA_HTML_BR)
        return false;
    if (is_head)
        builder_insert_tag(builder, token, element);
    else
        builder_insert_implied(builder, MOCRA_HTML_HEAD);
    builder->head = builder_current(builder)->node;
    builder->mode = builder_in_head;
    return !is_head;
}

static bool before_html(builder *builder, mocra_html_token *token, mocra_html_element element) {
    mocra_html_token spaces;
    if (token->kind == MOCRA_HTML_DOCTYPE) return false;
    if (token->kind == MOCRA_HTML_TEXT && !builder_split_spaces(builder, token, &spaces)) return false;
    if (is_end(token) && element != MOCRA_HTML_HEAD && element != MOCRA_HTML_BODY &&
        element != MOCRA_HTML_HTML && element != MOCRA_HTML_BR)
        return false;
    builder->mode = before_head;
    if (is_start(token) && element == MOCRA_HTML_HTML) {
        builder_insert_tag(builder, token, element);
        if (builder_has_attribute(builder, token->attributes, "data-mocra-dom", NULL))
            builder->mode = builder_in_snapshot;
        return false;
    }
    builder_insert_implied(builder, MOCRA_HTML_HTML);
    return true;
}

bool builder_in_initial(builder *builder, mocra_html_token *token, mocra_html_element element) {
    mocra_html_token spaces;
    (void)element;
    if (token->kind == MOCRA_HTML_TEXT && !builder_split_spaces(builder, token, &spaces)) return false;
    builder->mode = before_html;
    builder->is_quirky = token->kind != MOCRA_HTML_DOCTYPE || is_quirky(builder, token);
    return token->kind != MOCRA_HTML_DOCTYPE;
}

// The head

bool builder_in_text(builder *builder, mocra_html_token *token, mocra_html_element element) {
    (void)element;
    if (token->kind == MOCRA_HTML_TEXT) {
        builder_insert_text(builder, token);
        return false;
    }
    builder_pop(builder);
    builder->mode = builder->original_mode;
    return token->kind == MOCRA_HTML_END;
}

static void start_template(builder *builder, const mocra_html_token *token) {
    builder_insert_tag(builder, token, MOCRA_HTML_TEMPLATE);
    builder_add_marker(builder);
    builder->allows_frameset = false;
    builder->mode = builder_in_template;
    // Beyond the nesting limit, the new template reuses the innermost entry.
    if (builder->templates_count == TEMPLATES_MAX) builder->templates_count--;
    builder->templates[builder->templates_count++] = builder_in_template;
}

static void end_template(builder *builder) {
    if (builder_find_open(builder, MOCRA_HTML_TEMPLATE) < 0) return;
    while (has_trait(builder_current(builder)->start.element, MOCRA_HTML_ENDS_IMPLIED) ||
           has_trait(builder_current(builder)->start.element, MOCRA_HTML_TABLE_PART) ||
           builder_is_current(builder, MOCRA_HTML_TD) || builder_is_current(builder, MOCRA_HTML_TH) ||
           builder_is_current(builder, MOCRA_HTML_CAPTION) ||
           builder_is_current(builder, MOCRA_HTML_COLGROUP))
        builder_pop(builder);
    builder_pop_until(builder, MOCRA_HTML_TEMPLATE);
    builder_clear_to_marker(builder);
    if (builder->templates_count > 0) builder->templates_count--;
    builder_reset_mode(builder);
}

// Handles the tags that follow the "in head" rules in any mode. Returns false for other tokens.
static bool treat_in_head(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (is_end(token)) {
        if (element != MOCRA_HTML_TEMPLATE) return false;
        end_template(builder);
        return true;
    }
    if (!is_start(token)) return false;
    switch (element) {
    case MOCRA_HTML_BASE:
    case MOCRA_HTML_BASEFONT:
    case MOCRA_HTML_BGSOUND:
    case MOCRA_HTML_LINK:
    case MOCRA_HTML_META:
        builder_insert_empty(builder, token, element);
        return true;
    case MOCRA_HTML_TITLE:
        builder_insert_with_text(builder, token, element, MOCRA_HTML_IN_RCDATA);
        return true;
    case MOCRA_HTML_NOFRAMES:
    case MOCRA_HTML_STYLE:
        builder_insert_with_text(builder, token, element, MOCRA_HTML_IN_RAWTEXT);
        return true;
    case MOCRA_HTML_SCRIPT:
        builder_insert_with_text(builder, token, element, MOCRA_HTML_IN_SCRIPT);
        return true;
    case MOCRA_HTML_TEMPLATE:
        start_template(builder, token);
        return true;
    default:
        return false;
    }
}

static bool in_head_noscript(builder *builder, mocra_html_token *token, mocra_html_element element) {
    mocra_html_token spaces;
    if (token->kind == MOCRA_HTML_DOCTYPE) return false;
    if (token->kind == MOCRA_HTML_TEXT) {
        bool has_more = builder_split_spaces(builder, token, &spaces);
        builder_insert_text(builder, &spaces);
        if (!has_more) return false;
    } else if (is_end(token)) {
        if (element == MOCRA_HTML_NOSCRIPT) {
            builder_pop(builder);
            builder->mode = builder_in_head;
            return false;
        }
        if (element != MOCRA_HTML_BR) return false;
    } else if (is_start(token)) {
        if (element == MOCRA_HTML_HTML) return builder_in_body(builder, token, element);
        if (element == MOCRA_HTML_HEAD || element == MOCRA_HTML_NOSCRIPT) return false;
        if (element != MOCRA_HTML_BASE && element != MOCRA_HTML_TITLE && element != MOCRA_HTML_SCRIPT &&
            element != MOCRA_HTML_TEMPLATE && treat_in_head(builder, token, element))
            return false;
    }
    builder_pop(builder);
    builder->mode = builder_in_head;
    return true;
}

bool builder_in_head(builder *builder, mocra_html_token *token, mocra_html_element element) {
    mocra_html_token spaces;
    if (token->kind == MOCRA_HTML_DOCTYPE) return false;
    if (token->kind == MOCRA_HTML_TEXT) {
        bool has_more = builder_split_spaces(builder, token, &spaces);
        builder_insert_text(builder, &spaces);
        if (!has_more) return false;
    } else if (treat_in_head(builder, token, element)) {
        return false;
    } else if (is_start(token)) {
        if (element == MOCRA_HTML_HTML) return builder_in_body(builder, token, element);
        if (element == MOCRA_HTML_HEAD) return false;
        if (element == MOCRA_HTML_NOSCRIPT) {
            builder_insert_tag(builder, token, element);
            builder->mode = in_head_noscript;
            return false;
        }
    } else if (is_end(token) && element != MOCRA_HTML_BODY && element != MOCRA_HTML_HTML &&
               element != MOCRA_HTML_BR) {
        if (element != MOCRA_HTML_HEAD) return false;
        builder_pop(builder);
        builder->mode = builder_after_head;
        return false;
    }
    builder_pop(builder);
    builder->mode = builder_after_head;
    return true;
}

bool builder_after_head(builder *builder, mocra_html_token *token, mocra_html_element element) {
    mocra_html_token spaces;
    if (token->kind == MOCRA_HTML_DOCTYPE) return false;
    if (token->kind == MOCRA_HTML_TEXT) {
        bool has_more = builder_split_spaces(builder, token, &spaces);
        builder_insert_text(builder, &spaces);
        if (!has_more) return false;
    } else if (is_end(token)) {
        if (element == MOCRA_HTML_TEMPLATE) {
            end_template(builder);
            return false;
        }
        if (element != MOCRA_HTML_BODY && element != MOCRA_HTML_HTML && element != MOCRA_HTML_BR)
            return false;
    } else if (is_start(token)) {
        switch (element) {
        case MOCRA_HTML_HTML:
            return builder_in_body(builder, token, element);
        case MOCRA_HTML_BODY:
            builder_insert_tag(builder, token, element);
            builder->has_body = true;
            builder->allows_frameset = false;
            builder->mode = builder_in_body;
            return false;
        case MOCRA_HTML_FRAMESET:
            builder_insert_tag(builder, token, element);
            builder->mode = builder_in_frameset;
            return false;
        case MOCRA_HTML_HEAD:
            return false;
        case MOCRA_HTML_BASE:
        case MOCRA_HTML_BASEFONT:
        case MOCRA_HTML_BGSOUND:
        case MOCRA_HTML_LINK:
        case MOCRA_HTML_META:
        case MOCRA_HTML_NOFRAMES:
        case MOCRA_HTML_SCRIPT:
        case MOCRA_HTML_STYLE:
        case MOCRA_HTML_TEMPLATE:
        case MOCRA_HTML_TITLE:
            // These elements belong in the head, so reopen it temporarily.
            builder->stack[builder->depth++] = (open_element){
                .start = {.element = MOCRA_HTML_HEAD}, .node = builder->head, .integration = NOT_INTEGRATED};
            treat_in_head(builder, token, element);
            for (uint32_t place = builder->depth; place > 0; place--) {
                if (builder->stack[place - 1].node != builder->head) continue;
                builder_take_off(builder, place - 1);
                break;
            }
            return false;
        default:
            break;
        }
    }
    builder_insert_implied(builder, MOCRA_HTML_BODY);
    builder->has_body = true;
    builder->mode = builder_in_body;
    return true;
}

// After the body

static bool after_after_body(builder *builder, mocra_html_token *token, mocra_html_element element) {
    mocra_html_token rest = *token;
    mocra_html_token spaces;
    if (token->kind == MOCRA_HTML_END) return false;
    if (token->kind == MOCRA_HTML_DOCTYPE || (is_start(token) && element == MOCRA_HTML_HTML))
        return builder_in_body(builder, token, element);
    if (token->kind == MOCRA_HTML_TEXT && !builder_split_spaces(builder, &rest, &spaces))
        return builder_in_body(builder, token, element);
    builder->mode = builder_in_body;
    return true;
}

bool builder_after_body(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (is_end(token) && element == MOCRA_HTML_HTML) {
        builder->mode = after_after_body;
        return false;
    }
    return after_after_body(builder, token, element);
}

// Templates

bool builder_in_template(builder *builder, mocra_html_token *token, mocra_html_element element) {
    insertion_mode mode = builder_in_body;
    switch (token->kind) {
    case MOCRA_HTML_TEXT:
    case MOCRA_HTML_COMMENT:
    case MOCRA_HTML_DOCTYPE:
        return builder_in_body(builder, token, element);
    case MOCRA_HTML_END_TAG:
        treat_in_head(builder, token, element);
        return false;
    case MOCRA_HTML_END:
        if (builder_find_open(builder, MOCRA_HTML_TEMPLATE) < 0) return false;
        builder_pop_until(builder, MOCRA_HTML_TEMPLATE);
        builder_clear_to_marker(builder);
        if (builder->templates_count > 0) builder->templates_count--;
        builder_reset_mode(builder);
        return true;
    case MOCRA_HTML_START_TAG:
        break;
    }
    if (treat_in_head(builder, token, element)) return false;
    switch (element) {
    case MOCRA_HTML_CAPTION:
    case MOCRA_HTML_COLGROUP:
    case MOCRA_HTML_TBODY:
    case MOCRA_HTML_TFOOT:
    case MOCRA_HTML_THEAD:
        mode = builder_in_table;
        break;
    case MOCRA_HTML_COL:
        mode = builder_in_columns;
        break;
    case MOCRA_HTML_TR:
        mode = builder_in_table_body;
        break;
    case MOCRA_HTML_TD:
    case MOCRA_HTML_TH:
        mode = builder_in_row;
        break;
    default:
        break;
    }
    if (builder->templates_count > 0) builder->templates[builder->templates_count - 1] = mode;
    builder->mode = mode;
    return true;
}

// Frames

static bool after_frameset(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (is_start(token) && element == MOCRA_HTML_HTML) return builder_in_body(builder, token, element);
    if (is_start(token) && element == MOCRA_HTML_NOFRAMES) treat_in_head(builder, token, element);
    return false;
}

bool builder_in_frameset(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (is_start(token)) {
        if (element == MOCRA_HTML_HTML) return builder_in_body(builder, token, element);
        if (element == MOCRA_HTML_FRAMESET)
            builder_insert_tag(builder, token, element);
        else if (element == MOCRA_HTML_FRAME)
            builder_insert_empty(builder, token, element);
        else if (element == MOCRA_HTML_NOFRAMES)
            treat_in_head(builder, token, element);
    } else if (is_end(token) && element == MOCRA_HTML_FRAMESET && builder->depth > 1) {
        builder_pop(builder);
        if (!builder_is_current(builder, MOCRA_HTML_FRAMESET)) builder->mode = after_frameset;
    }
    return false;
}

// Resets the insertion mode from the stack of open elements (section 13.2.4.1).
void builder_reset_mode(builder *builder) {
    for (uint32_t place = builder->depth; place > 0; place--) {
        const open_element *item = &builder->stack[place - 1];
        if (item->is_gone || item->start.space != MOCRA_HTML_SPACE_HTML) continue;
        insertion_mode mode = NULL;
        switch (item->start.element) {
        case MOCRA_HTML_TD:
        case MOCRA_HTML_TH:
            mode = builder_in_cell;
            break;
        case MOCRA_HTML_TR:
            mode = builder_in_row;
            break;
        case MOCRA_HTML_TBODY:
        case MOCRA_HTML_THEAD:
        case MOCRA_HTML_TFOOT:
            mode = builder_in_table_body;
            break;
        case MOCRA_HTML_CAPTION:
            mode = builder_in_caption;
            break;
        case MOCRA_HTML_COLGROUP:
            mode = builder_in_columns;
            break;
        case MOCRA_HTML_TABLE:
            mode = builder_in_table;
            break;
        case MOCRA_HTML_TEMPLATE:
            mode = builder->templates_count > 0 ? builder->templates[builder->templates_count - 1]
                                                : builder_in_body;
            break;
        case MOCRA_HTML_HEAD:
            mode = builder_in_head;
            break;
        case MOCRA_HTML_BODY:
            mode = builder_in_body;
            break;
        case MOCRA_HTML_FRAMESET:
            mode = builder_in_frameset;
            break;
        case MOCRA_HTML_HTML:
            mode = builder->has_body    ? builder_in_body
                   : builder->head == 0 ? before_head
                                        : builder_after_head;
            break;
        default:
            break;
        }
        if (mode == NULL) continue;
        builder->mode = mode;
        return;
    }
    builder->mode = builder_in_body;
}
