// The "in body" insertion mode: section 13.2.6.4.7. See builder.h.
#include "builder.h"

#include <string.h>

#include "bytes.h"

// Start tags

// Closes the open list item (li, dd or dt) when the next one starts.
static void end_item(builder *builder, mocra_html_element element) {
    bool is_li = element == MOCRA_HTML_LI;
    builder->allows_frameset = false;
    for (uint32_t place = builder->depth; place > 0; place--) {
        const open_element *item = &builder->stack[place - 1];
        if (item->is_gone) continue;
        mocra_html_element open = item->start.element;
        if (item->start.space == MOCRA_HTML_SPACE_HTML &&
            (is_li ? open == MOCRA_HTML_LI : open == MOCRA_HTML_DD || open == MOCRA_HTML_DT)) {
            builder_end_implied(builder, open);
            builder_pop_until(builder, open);
            break;
        }
        bool is_special = item->start.space == MOCRA_HTML_SPACE_HTML ? has_trait(open, MOCRA_HTML_SPECIAL)
                                                                     : item->integration != NOT_INTEGRATED;
        if (is_special && open != MOCRA_HTML_ADDRESS && open != MOCRA_HTML_DIV && open != MOCRA_HTML_P) break;
    }
    builder_close_paragraph(builder);
}

// An <a> inside another closes the outer one.
static void start_link(builder *builder, const mocra_html_token *token) {
    int listed = builder_find_formatting(builder, MOCRA_HTML_A);
    if (listed >= 0) {
        uint32_t node = builder->formatting[listed].node;
        if (!builder_end_formatting(builder, token, MOCRA_HTML_A))
            builder_end_other(builder, token, MOCRA_HTML_A);
        builder_forget_formatting(builder, node);
        for (uint32_t place = 0; place < builder->depth; place++) {
            if (builder->stack[place].node != node || builder->stack[place].is_gone) continue;
            builder_take_off(builder, place);
            break;
        }
    }
    builder_reopen_formatting(builder);
    builder_insert_formatting(builder, token, MOCRA_HTML_A);
}

static void start_form(builder *builder, const mocra_html_token *token) {
    bool is_in_template = builder_find_open(builder, MOCRA_HTML_TEMPLATE) >= 0;
    if (builder->form != 0 && !is_in_template) return;
    builder_close_paragraph(builder);
    builder_insert_tag(builder, token, MOCRA_HTML_FORM);
    if (!is_in_template) builder->form = builder_current(builder)->node;
}

static void start_frameset(builder *builder, const mocra_html_token *token) {
    // A frameset replaces the body, so it is ignored once the body has content.
    if (!builder->allows_frameset || builder->depth < 2) return;
    while (builder->depth > 1) builder_pop(builder);
    builder_insert_tag(builder, token, MOCRA_HTML_FRAMESET);
    builder->mode = builder_in_frameset;
}

static void start_ruby_part(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    bool is_text = element == MOCRA_HTML_RP || element == MOCRA_HTML_RT;
    if (builder_is_in_scope(builder, MOCRA_HTML_RUBY, SCOPE))
        builder_end_implied(builder, is_text ? MOCRA_HTML_RTC : MOCRA_HTML_ELEMENTS_END);
    builder_insert_tag(builder, token, element);
}

// A <select> inside another closes the outer one, and is itself ignored.
static void start_select(builder *builder, const mocra_html_token *token) {
    if (builder_is_in_scope(builder, MOCRA_HTML_SELECT, SCOPE))
        return builder_pop_until(builder, MOCRA_HTML_SELECT);
    builder_reopen_formatting(builder);
    builder_insert_tag(builder, token, MOCRA_HTML_SELECT);
    builder->allows_frameset = false;
}

static void start_choice(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    if (builder_is_in_scope(builder, MOCRA_HTML_SELECT, SCOPE))
        builder_end_implied(builder,
                            element == MOCRA_HTML_OPTION ? MOCRA_HTML_OPTGROUP : MOCRA_HTML_ELEMENTS_END);
    else if (builder_is_current(builder, MOCRA_HTML_OPTION))
        builder_pop(builder);
    builder_reopen_formatting(builder);
    builder_insert_tag(builder, token, element);
}

// Handles void elements. Returns false for any other.
static bool start_empty(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    switch (element) {
    case MOCRA_HTML_AREA:
    case MOCRA_HTML_BR:
    case MOCRA_HTML_EMBED:
    case MOCRA_HTML_IMAGE:
    case MOCRA_HTML_IMG:
    case MOCRA_HTML_KEYGEN:
    case MOCRA_HTML_WBR:
        builder_reopen_formatting(builder);
        builder_insert_empty(builder, token, element == MOCRA_HTML_IMAGE ? MOCRA_HTML_IMG : element);
        builder->allows_frameset = false;
        return true;
    case MOCRA_HTML_INPUT:
        if (builder_is_in_scope(builder, MOCRA_HTML_SELECT, SCOPE))
            builder_pop_until(builder, MOCRA_HTML_SELECT);
        builder_reopen_formatting(builder);
        builder_insert_empty(builder, token, element);
        if (!builder_has_attribute(builder, token->attributes, "type", "hidden"))
            builder->allows_frameset = false;
        return true;
    case MOCRA_HTML_PARAM:
    case MOCRA_HTML_SOURCE:
    case MOCRA_HTML_TRACK:
        builder_insert_empty(builder, token, element);
        return true;
    case MOCRA_HTML_HR:
        builder_close_paragraph(builder);
        if (builder_is_in_scope(builder, MOCRA_HTML_SELECT, SCOPE))
            builder_end_implied(builder, MOCRA_HTML_ELEMENTS_END);
        builder_insert_empty(builder, token, element);
        builder->allows_frameset = false;
        return true;
    default:
        return false;
    }
}

// Handles elements whose content is raw text or RCDATA.
static bool start_text(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    switch (element) {
    case MOCRA_HTML_TEXTAREA:
        builder_insert_with_text(builder, token, element, MOCRA_HTML_IN_RCDATA);
        builder->skips_newline = true;
        break;
    case MOCRA_HTML_XMP:
        builder_close_paragraph(builder);
        builder_reopen_formatting(builder);
        builder_insert_with_text(builder, token, element, MOCRA_HTML_IN_RAWTEXT);
        break;
    case MOCRA_HTML_IFRAME:
        builder_insert_with_text(builder, token, element, MOCRA_HTML_IN_RAWTEXT);
        break;
    case MOCRA_HTML_NOEMBED:
        builder_insert_with_text(builder, token, element, MOCRA_HTML_IN_RAWTEXT);
        return true;
    case MOCRA_HTML_PLAINTEXT:
        builder_close_paragraph(builder);
        builder_insert_tag(builder, token, element);
        builder->tokenizer.state = MOCRA_HTML_IN_PLAINTEXT;
        return true;
    default:
        return false;
    }
    builder->allows_frameset = false;
    return true;
}

static void start_block(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    if (element == MOCRA_HTML_BUTTON) {
        if (builder_is_in_scope(builder, element, SCOPE)) {
            builder_end_implied(builder, MOCRA_HTML_ELEMENTS_END);
            builder_pop_until(builder, element);
        }
        builder_reopen_formatting(builder);
        builder->allows_frameset = false;
    } else {
        builder_close_paragraph(builder);
    }
    builder_insert_tag(builder, token, element);
    if (element == MOCRA_HTML_PRE || element == MOCRA_HTML_LISTING) {
        builder->skips_newline = true;
        builder->allows_frameset = false;
    }
}

// Handles an <html> or <body> tag whose element is already open.
static void start_again(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    uint32_t place = element == MOCRA_HTML_HTML ? 0 : 1;
    if (builder_find_open(builder, MOCRA_HTML_TEMPLATE) >= 0 || builder->depth <= place) return;
    if (builder->stack[place].start.element != element) return;
    if (element == MOCRA_HTML_BODY) builder->allows_frameset = false;
    html_tree_add_attributes(builder->tree, builder->stack[place].node, token->attributes);
}

static bool start_other(builder *builder, mocra_html_token *token, mocra_html_element element) {
    switch (element) {
    case MOCRA_HTML_HTML:
    case MOCRA_HTML_BODY:
        start_again(builder, token, element);
        break;
    case MOCRA_HTML_APPLET:
    case MOCRA_HTML_MARQUEE:
    case MOCRA_HTML_OBJECT:
        builder_reopen_formatting(builder);
        builder_insert_tag(builder, token, element);
        builder_add_marker(builder);
        builder->allows_frameset = false;
        break;
    case MOCRA_HTML_TABLE:
        if (!builder->is_quirky) builder_close_paragraph(builder);
        // Leave stack space for the table. At the depth limit, each of its parts would replace its parent.
        while (builder->depth > DEPTH_MAX - TABLE_DEPTH) builder_pop(builder);
        builder_insert_tag(builder, token, element);
        builder->allows_frameset = false;
        builder->mode = builder_in_table;
        break;
    case MOCRA_HTML_OPTGROUP:
    case MOCRA_HTML_OPTION:
        start_choice(builder, token, element);
        break;
    case MOCRA_HTML_MATH:
    case MOCRA_HTML_SVG:
        builder_start_foreign(builder, token, element);
        break;
    case MOCRA_HTML_CAPTION:
    case MOCRA_HTML_COL:
    case MOCRA_HTML_COLGROUP:
    case MOCRA_HTML_FRAME:
    case MOCRA_HTML_HEAD:
    case MOCRA_HTML_TBODY:
    case MOCRA_HTML_TD:
    case MOCRA_HTML_TFOOT:
    case MOCRA_HTML_TH:
    case MOCRA_HTML_THEAD:
    case MOCRA_HTML_TR:
        break;
    default:
        builder_reopen_formatting(builder);
        builder_insert_tag(builder, token, element);
    }
    return false;
}

static bool start(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (has_trait(element, MOCRA_HTML_HEADING)) {
        builder_close_paragraph(builder);
        if (has_trait(builder_current(builder)->start.element, MOCRA_HTML_HEADING)) builder_pop(builder);
        builder_insert_tag(builder, token, element);
        return false;
    }
    if (has_trait(element, MOCRA_HTML_BLOCK) || element == MOCRA_HTML_P) {
        start_block(builder, token, element);
        return false;
    }
    if (start_empty(builder, token, element) || start_text(builder, token, element)) return false;
    switch (element) {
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
        return builder_in_head(builder, token, element);
    case MOCRA_HTML_A:
        start_link(builder, token);
        return false;
    case MOCRA_HTML_NOBR:
        builder_reopen_formatting(builder);
        if (builder_is_in_scope(builder, element, SCOPE)) {
            if (!builder_end_formatting(builder, token, element)) builder_end_other(builder, token, element);
            builder_reopen_formatting(builder);
        }
        builder_insert_formatting(builder, token, element);
        return false;
    case MOCRA_HTML_LI:
    case MOCRA_HTML_DD:
    case MOCRA_HTML_DT:
        end_item(builder, element);
        builder_insert_tag(builder, token, element);
        return false;
    case MOCRA_HTML_FORM:
        start_form(builder, token);
        return false;
    case MOCRA_HTML_FRAMESET:
        start_frameset(builder, token);
        return false;
    case MOCRA_HTML_SELECT:
        start_select(builder, token);
        return false;
    case MOCRA_HTML_RB:
    case MOCRA_HTML_RTC:
    case MOCRA_HTML_RP:
    case MOCRA_HTML_RT:
        start_ruby_part(builder, token, element);
        return false;
    default:
        break;
    }
    if (has_trait(element, MOCRA_HTML_FORMATTING)) {
        builder_reopen_formatting(builder);
        builder_insert_formatting(builder, token, element);
        return false;
    }
    return start_other(builder, token, element);
}

// End tags

static void end_form(builder *builder) {
    if (builder_find_open(builder, MOCRA_HTML_TEMPLATE) >= 0) {
        if (!builder_is_in_scope(builder, MOCRA_HTML_FORM, SCOPE)) return;
        builder_end_implied(builder, MOCRA_HTML_ELEMENTS_END);
        builder_pop_until(builder, MOCRA_HTML_FORM);
        return;
    }
    uint32_t node = builder->form;
    builder->form = 0;
    int place = builder_find_open(builder, MOCRA_HTML_FORM);
    if (node == 0 || place < 0 || builder->stack[place].node != node ||
        !builder_is_in_scope(builder, MOCRA_HTML_FORM, SCOPE))
        return;
    builder_end_implied(builder, MOCRA_HTML_ELEMENTS_END);
    builder_take_off(builder, (uint32_t)place);
}

static void end_heading(builder *builder) {
    if (!builder_is_heading_in_scope(builder)) return;
    builder_end_implied(builder, MOCRA_HTML_ELEMENTS_END);
    bool is_found = false;
    while (!is_found) {
        is_found = builder_current(builder)->start.space == MOCRA_HTML_SPACE_HTML &&
                   has_trait(builder_current(builder)->start.element, MOCRA_HTML_HEADING);
        builder_pop(builder);
    }
}

static void end_if_open(builder *builder, mocra_html_element element, scope scope) {
    if (!builder_is_in_scope(builder, element, scope)) return;
    builder_end_implied(builder, element);
    builder_pop_until(builder, element);
}

static bool end(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (has_trait(element, MOCRA_HTML_HEADING)) {
        end_heading(builder);
        return false;
    }
    if (has_trait(element, MOCRA_HTML_BLOCK)) {
        end_if_open(builder, element, SCOPE);
        return false;
    }
    if (has_trait(element, MOCRA_HTML_FORMATTING)) {
        if (!builder_end_formatting(builder, token, element)) builder_end_other(builder, token, element);
        return false;
    }
    switch (element) {
    case MOCRA_HTML_TEMPLATE:
        return builder_in_head(builder, token, element);
    case MOCRA_HTML_BODY:
    case MOCRA_HTML_HTML:
        if (!builder_is_in_scope(builder, MOCRA_HTML_BODY, SCOPE)) return false;
        builder->mode = builder_after_body;
        return element == MOCRA_HTML_HTML;
    case MOCRA_HTML_FORM:
        end_form(builder);
        return false;
    case MOCRA_HTML_P:
        if (!builder_is_in_scope(builder, element, BUTTON_SCOPE)) builder_insert_implied(builder, element);
        builder_close_paragraph(builder);
        return false;
    case MOCRA_HTML_LI:
        end_if_open(builder, element, LIST_SCOPE);
        return false;
    case MOCRA_HTML_DD:
    case MOCRA_HTML_DT:
    case MOCRA_HTML_SELECT:
        end_if_open(builder, element, SCOPE);
        return false;
    case MOCRA_HTML_APPLET:
    case MOCRA_HTML_MARQUEE:
    case MOCRA_HTML_OBJECT:
        if (!builder_is_in_scope(builder, element, SCOPE)) return false;
        builder_end_implied(builder, MOCRA_HTML_ELEMENTS_END);
        builder_pop_until(builder, element);
        builder_clear_to_marker(builder);
        return false;
    case MOCRA_HTML_BR:
        builder_reopen_formatting(builder);
        builder_insert_implied(builder, element);
        builder_pop(builder);
        builder->allows_frameset = false;
        return false;
    default:
        builder_end_other(builder, token, element);
        return false;
    }
}

bool builder_in_body(builder *builder, mocra_html_token *token, mocra_html_element element) {
    switch (token->kind) {
    case MOCRA_HTML_TEXT:
        builder_reopen_formatting(builder);
        builder_insert_text(builder, token);
        if (builder->allows_frameset) {
            mocra_html_token rest = *token, spaces;
            builder->allows_frameset = !builder_split_spaces(builder, &rest, &spaces);
        }
        return false;
    case MOCRA_HTML_START_TAG:
        return start(builder, token, element);
    case MOCRA_HTML_END_TAG:
        return end(builder, token, element);
    case MOCRA_HTML_END:
        return builder->templates_count > 0 && builder_in_template(builder, token, element);
    case MOCRA_HTML_COMMENT:
    case MOCRA_HTML_DOCTYPE:
        return false;
    }
    return false;
}
