// The table insertion modes: sections 13.2.6.4.9 to 15. See builder.h.
#include "builder.h"
#include "bytes.h"

static bool is_start(const mocra_html_token *token) {
    return token->kind == MOCRA_HTML_START_TAG;
}
static bool is_end(const mocra_html_token *token) {
    return token->kind == MOCRA_HTML_END_TAG;
}

// Pops elements until the current one is one of these, a template or the root.
static void clear_to(builder *builder, mocra_html_element one, mocra_html_element two,
                     mocra_html_element three) {
    while (builder->depth > 1 && !builder_is_current(builder, one) && !builder_is_current(builder, two) &&
           !builder_is_current(builder, three) && !builder_is_current(builder, MOCRA_HTML_TEMPLATE) &&
           !builder_is_current(builder, MOCRA_HTML_HTML))
        builder_pop(builder);
}

static void clear_to_table(builder *builder) {
    clear_to(builder, MOCRA_HTML_TABLE, MOCRA_HTML_TABLE, MOCRA_HTML_TABLE);
}

static void clear_to_table_body(builder *builder) {
    clear_to(builder, MOCRA_HTML_TBODY, MOCRA_HTML_TFOOT, MOCRA_HTML_THEAD);
}

static void clear_to_row(builder *builder) {
    clear_to(builder, MOCRA_HTML_TR, MOCRA_HTML_TR, MOCRA_HTML_TR);
}

// Foster parenting: content that is misplaced in a table is inserted before the table.
static bool foster(builder *builder, mocra_html_token *token, mocra_html_element element) {
    insertion_mode mode = builder->mode;
    builder->fosters = true;
    bool again = builder_in_body(builder, token, element);
    builder->fosters = false;
    // Reprocess the token only if the mode has changed, or it would come back here forever.
    return again && builder->mode != mode;
}

static bool table_text(builder *builder, mocra_html_token *token, mocra_html_element element) {
    mocra_html_token rest = *token;
    mocra_html_token spaces;
    if (!has_trait(builder_current(builder)->start.element, MOCRA_HTML_TABLE_PART) ||
        builder_split_spaces(builder, &rest, &spaces))
        return foster(builder, token, element);
    builder_insert_text(builder, token);
    return false;
}

static bool end_table(builder *builder) {
    if (!builder_is_in_scope(builder, MOCRA_HTML_TABLE, TABLE_SCOPE)) return false;
    builder_pop_until(builder, MOCRA_HTML_TABLE);
    builder_reset_mode(builder);
    return true;
}

static bool start_in_table(builder *builder, mocra_html_token *token, mocra_html_element element) {
    switch (element) {
    case MOCRA_HTML_CAPTION:
        clear_to_table(builder);
        builder_add_marker(builder);
        builder_insert_tag(builder, token, element);
        builder->mode = builder_in_caption;
        return false;
    case MOCRA_HTML_COLGROUP:
        clear_to_table(builder);
        builder_insert_tag(builder, token, element);
        builder->mode = builder_in_columns;
        return false;
    case MOCRA_HTML_COL:
        clear_to_table(builder);
        builder_insert_implied(builder, MOCRA_HTML_COLGROUP);
        builder->mode = builder_in_columns;
        return true;
    case MOCRA_HTML_TBODY:
    case MOCRA_HTML_TFOOT:
    case MOCRA_HTML_THEAD:
        clear_to_table(builder);
        builder_insert_tag(builder, token, element);
        builder->mode = builder_in_table_body;
        return false;
    case MOCRA_HTML_TD:
    case MOCRA_HTML_TH:
    case MOCRA_HTML_TR:
        clear_to_table(builder);
        builder_insert_implied(builder, MOCRA_HTML_TBODY);
        builder->mode = builder_in_table_body;
        return true;
    case MOCRA_HTML_TABLE:
        return end_table(builder);
    case MOCRA_HTML_STYLE:
    case MOCRA_HTML_SCRIPT:
    case MOCRA_HTML_TEMPLATE:
        return builder_in_head(builder, token, element);
    case MOCRA_HTML_INPUT:
        if (!builder_has_attribute(builder, token->attributes, "type", "hidden")) break;
        builder_insert_empty(builder, token, element);
        return false;
    case MOCRA_HTML_FORM:
        if (builder->form != 0 || builder_find_open(builder, MOCRA_HTML_TEMPLATE) >= 0) return false;
        builder_insert_tag(builder, token, element);
        builder->form = builder_current(builder)->node;
        builder_pop(builder);
        return false;
    default:
        break;
    }
    return foster(builder, token, element);
}

bool builder_in_table(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (token->kind == MOCRA_HTML_TEXT) return table_text(builder, token, element);
    if (token->kind == MOCRA_HTML_DOCTYPE) return false;
    if (token->kind == MOCRA_HTML_END) return builder_in_body(builder, token, element);
    if (is_start(token)) return start_in_table(builder, token, element);
    switch (element) {
    case MOCRA_HTML_TABLE:
        end_table(builder);
        return false;
    case MOCRA_HTML_BODY:
    case MOCRA_HTML_CAPTION:
    case MOCRA_HTML_COL:
    case MOCRA_HTML_COLGROUP:
    case MOCRA_HTML_HTML:
    case MOCRA_HTML_TBODY:
    case MOCRA_HTML_TD:
    case MOCRA_HTML_TFOOT:
    case MOCRA_HTML_TH:
    case MOCRA_HTML_THEAD:
    case MOCRA_HTML_TR:
        return false;
    case MOCRA_HTML_TEMPLATE:
        return builder_in_head(builder, token, element);
    default:
        return foster(builder, token, element);
    }
}

// Whether this is the start tag of a table part, which closes an open cell or caption.
static bool is_table_start(const mocra_html_token *token, mocra_html_element element) {
    if (!is_start(token)) return false;
    return element == MOCRA_HTML_CAPTION || element == MOCRA_HTML_COL || element == MOCRA_HTML_COLGROUP ||
           element == MOCRA_HTML_TBODY || element == MOCRA_HTML_TD || element == MOCRA_HTML_TFOOT ||
           element == MOCRA_HTML_TH || element == MOCRA_HTML_THEAD || element == MOCRA_HTML_TR;
}

static bool end_caption(builder *builder) {
    if (!builder_is_in_scope(builder, MOCRA_HTML_CAPTION, TABLE_SCOPE)) return false;
    builder_end_implied(builder, MOCRA_HTML_ELEMENTS_END);
    builder_pop_until(builder, MOCRA_HTML_CAPTION);
    builder_clear_to_marker(builder);
    builder->mode = builder_in_table;
    return true;
}

bool builder_in_caption(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (is_table_start(token, element)) return end_caption(builder);
    if (!is_end(token)) return builder_in_body(builder, token, element);
    switch (element) {
    case MOCRA_HTML_CAPTION:
        end_caption(builder);
        return false;
    case MOCRA_HTML_TABLE:
        return end_caption(builder);
    case MOCRA_HTML_BODY:
    case MOCRA_HTML_COL:
    case MOCRA_HTML_COLGROUP:
    case MOCRA_HTML_HTML:
    case MOCRA_HTML_TBODY:
    case MOCRA_HTML_TD:
    case MOCRA_HTML_TFOOT:
    case MOCRA_HTML_TH:
    case MOCRA_HTML_THEAD:
    case MOCRA_HTML_TR:
        return false;
    default:
        return builder_in_body(builder, token, element);
    }
}

bool builder_in_columns(builder *builder, mocra_html_token *token, mocra_html_element element) {
    mocra_html_token spaces;
    if (token->kind == MOCRA_HTML_DOCTYPE) return false;
    if (token->kind == MOCRA_HTML_END) return builder_in_body(builder, token, element);
    if (token->kind == MOCRA_HTML_TEXT) {
        bool has_more = builder_split_spaces(builder, token, &spaces);
        builder_insert_text(builder, &spaces);
        if (!has_more) return false;
    } else if (element == MOCRA_HTML_TEMPLATE) {
        return builder_in_head(builder, token, element);
    } else if (is_start(token)) {
        if (element == MOCRA_HTML_HTML) return builder_in_body(builder, token, element);
        if (element == MOCRA_HTML_COL) {
            builder_insert_empty(builder, token, element);
            return false;
        }
    } else if (element == MOCRA_HTML_COL) {
        return false;
    }
    if (!builder_is_current(builder, MOCRA_HTML_COLGROUP)) return false;
    builder_pop(builder);
    builder->mode = builder_in_table;
    return !(is_end(token) && element == MOCRA_HTML_COLGROUP);
}

// Closes the open tbody, thead or tfoot, and returns to the "in table" mode.
static bool end_table_body(builder *builder) {
    if (!builder_is_in_scope(builder, MOCRA_HTML_TBODY, TABLE_SCOPE) &&
        !builder_is_in_scope(builder, MOCRA_HTML_THEAD, TABLE_SCOPE) &&
        !builder_is_in_scope(builder, MOCRA_HTML_TFOOT, TABLE_SCOPE))
        return false;
    clear_to_table_body(builder);
    builder_pop(builder);
    builder->mode = builder_in_table;
    return true;
}

bool builder_in_table_body(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (is_start(token)) {
        switch (element) {
        case MOCRA_HTML_TR:
            clear_to_table_body(builder);
            builder_insert_tag(builder, token, element);
            builder->mode = builder_in_row;
            return false;
        case MOCRA_HTML_TD:
        case MOCRA_HTML_TH:
            clear_to_table_body(builder);
            builder_insert_implied(builder, MOCRA_HTML_TR);
            builder->mode = builder_in_row;
            return true;
        case MOCRA_HTML_CAPTION:
        case MOCRA_HTML_COL:
        case MOCRA_HTML_COLGROUP:
        case MOCRA_HTML_TBODY:
        case MOCRA_HTML_TFOOT:
        case MOCRA_HTML_THEAD:
            return end_table_body(builder);
        default:
            return builder_in_table(builder, token, element);
        }
    }
    if (!is_end(token)) return builder_in_table(builder, token, element);
    switch (element) {
    case MOCRA_HTML_TBODY:
    case MOCRA_HTML_TFOOT:
    case MOCRA_HTML_THEAD:
        if (!builder_is_in_scope(builder, element, TABLE_SCOPE)) return false;
        clear_to_table_body(builder);
        builder_pop(builder);
        builder->mode = builder_in_table;
        return false;
    case MOCRA_HTML_TABLE:
        return end_table_body(builder);
    case MOCRA_HTML_BODY:
    case MOCRA_HTML_CAPTION:
    case MOCRA_HTML_COL:
    case MOCRA_HTML_COLGROUP:
    case MOCRA_HTML_HTML:
    case MOCRA_HTML_TD:
    case MOCRA_HTML_TH:
    case MOCRA_HTML_TR:
        return false;
    default:
        return builder_in_table(builder, token, element);
    }
}

static bool end_row(builder *builder) {
    if (!builder_is_in_scope(builder, MOCRA_HTML_TR, TABLE_SCOPE)) return false;
    clear_to_row(builder);
    builder_pop(builder);
    builder->mode = builder_in_table_body;
    return true;
}

bool builder_in_row(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (is_start(token) && (element == MOCRA_HTML_TD || element == MOCRA_HTML_TH)) {
        clear_to_row(builder);
        builder_insert_tag(builder, token, element);
        builder->mode = builder_in_cell;
        builder_add_marker(builder);
        return false;
    }
    if (is_table_start(token, element)) return end_row(builder);
    if (!is_end(token)) return builder_in_table(builder, token, element);
    switch (element) {
    case MOCRA_HTML_TR:
        end_row(builder);
        return false;
    case MOCRA_HTML_TABLE:
        return end_row(builder);
    case MOCRA_HTML_TBODY:
    case MOCRA_HTML_TFOOT:
    case MOCRA_HTML_THEAD:
        return builder_is_in_scope(builder, element, TABLE_SCOPE) && end_row(builder);
    case MOCRA_HTML_BODY:
    case MOCRA_HTML_CAPTION:
    case MOCRA_HTML_COL:
    case MOCRA_HTML_COLGROUP:
    case MOCRA_HTML_HTML:
    case MOCRA_HTML_TD:
    case MOCRA_HTML_TH:
        return false;
    default:
        return builder_in_table(builder, token, element);
    }
}

static bool end_cell(builder *builder, mocra_html_element element) {
    if (!builder_is_in_scope(builder, element, TABLE_SCOPE)) return false;
    builder_end_implied(builder, MOCRA_HTML_ELEMENTS_END);
    builder_pop_until(builder, element);
    builder_clear_to_marker(builder);
    builder->mode = builder_in_row;
    return true;
}

bool builder_in_cell(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (is_table_start(token, element))
        return end_cell(builder, MOCRA_HTML_TD) || end_cell(builder, MOCRA_HTML_TH);
    if (!is_end(token)) return builder_in_body(builder, token, element);
    switch (element) {
    case MOCRA_HTML_TD:
    case MOCRA_HTML_TH:
        end_cell(builder, element);
        return false;
    case MOCRA_HTML_TABLE:
    case MOCRA_HTML_TBODY:
    case MOCRA_HTML_TFOOT:
    case MOCRA_HTML_THEAD:
    case MOCRA_HTML_TR:
        if (!builder_is_in_scope(builder, element, TABLE_SCOPE)) return false;
        return end_cell(builder, MOCRA_HTML_TD) || end_cell(builder, MOCRA_HTML_TH);
    case MOCRA_HTML_BODY:
    case MOCRA_HTML_CAPTION:
    case MOCRA_HTML_COL:
    case MOCRA_HTML_COLGROUP:
    case MOCRA_HTML_HTML:
        return false;
    default:
        return builder_in_body(builder, token, element);
    }
}
