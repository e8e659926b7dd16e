// The tree builder's shared state: the stack of open elements, the list of active formatting elements, and
// the insertion modes. It builds the tree of a browser with scripting disabled, following section 13.2.6 of
// the HTML Standard. All section numbers refer to that standard.
#ifndef MOCRA_BUILDER_H
#define MOCRA_BUILDER_H

#include "link_recorder.h"
#include "nodes.h"

enum {
    DEPTH_MAX = 500,
    // The stack depth reserved for a table's elements, down to a cell.
    TABLE_DEPTH = 8,
    // Ordinary pages have fewer active formatting elements. Beyond this, the oldest are dropped.
    FORMATTING_MAX = 64,
    TEMPLATES_MAX = 64,
};

typedef enum integration {
    NOT_INTEGRATED = 0,
    // What is inside is HTML (section 13.2.6, "HTML integration point").
    HTML_INSIDE,
    // Text inside is HTML's ("MathML text integration point").
    TEXT_INSIDE,
    // A MathML annotation-xml element, in which only an <svg> tag follows HTML's rules.
    SVG_INSIDE,
} integration;

typedef struct open_element {
    mocra_html_start start;
    uint32_t node;
    integration integration;
    // Removed from the stack while its descendants were open. Searches skip it, and it is popped with them.
    bool is_gone;
} open_element;

typedef struct formatting_element {
    mocra_html_start start;
    uint32_t node;
    bool is_marker;
} formatting_element;

typedef struct builder builder;

// Processes a token. Returns true to have it reprocessed in the current mode.
typedef bool (*insertion_mode)(builder *builder, mocra_html_token *token, mocra_html_element element);

struct builder {
    mocra_html_tokenizer tokenizer;
    mocra_html_tree *tree;
    insertion_mode mode;
    // The mode to return to after the "text" insertion mode.
    insertion_mode original_mode;
    uint32_t form;
    uint32_t head;
    bool has_body;
    bool is_quirky;
    bool allows_frameset;
    // Foster parenting is on: content that is misplaced in a table is inserted before the table.
    bool fosters;
    bool skips_newline;
    // A comment followed the last text node, so the next text does not continue it.
    bool follows_comment;
    uint32_t depth;
    // The open <p> elements. Without one, a block need not search the stack for it.
    uint32_t paragraphs;
    uint32_t formatting_count;
    uint32_t templates_count;
    open_element stack[DEPTH_MAX];
    formatting_element formatting[FORMATTING_MAX];
    insertion_mode templates[TEMPLATES_MAX];
};

// Builds the tree from the first `length` bytes of `tree->data`. An element nested deeper than DEPTH_MAX
// becomes a sibling of the current element. `recorder` may be NULL.
//
// Complexity: linear, for any bytes.
void builder_build(mocra_html_tree *tree, size_t length, bool is_xml, link_recorder *recorder);

// The stack (section 13.2.4.2)

typedef enum scope { SCOPE, LIST_SCOPE, BUTTON_SCOPE, TABLE_SCOPE } scope;

static inline open_element *builder_current(builder *builder) {
    return &builder->stack[builder->depth - 1];
}

static inline bool is_html(const open_element *item, mocra_html_element element) {
    return item->start.element == element && item->start.space == MOCRA_HTML_SPACE_HTML;
}

static inline bool builder_is_current(builder *builder, mocra_html_element element) {
    return builder->depth > 0 && is_html(builder_current(builder), element);
}

static inline void builder_pop(builder *builder) {
    builder->paragraphs -= builder_current(builder)->start.element == MOCRA_HTML_P;
    do builder->depth--;
    while (builder->depth > 0 && builder_current(builder)->is_gone);
}

// The stack index of the innermost open HTML element of that name, or -1.
int builder_find_open(const builder *builder, mocra_html_element element);
bool builder_is_in_scope(const builder *builder, mocra_html_element element, scope scope);
// Whether any heading is in scope.
bool builder_is_heading_in_scope(const builder *builder);
// Whether the open element at this place of the stack is in scope.
bool builder_is_place_in_scope(const builder *builder, uint32_t place);
// Ends elements up to the innermost one of that name.
void builder_pop_until(builder *builder, mocra_html_element element);
// Takes an element off the stack, wherever it is.
void builder_take_off(builder *builder, uint32_t place);
// Generates implied end tags, other than for `except` (section 13.2.6.3).
void builder_end_implied(builder *builder, mocra_html_element except);
void builder_close_paragraph(builder *builder);

// Nodes (section 13.2.6.1)

// The end of `parent`, or before `sibling` where that is not 0.
typedef struct insertion_place {
    uint32_t parent;
    uint32_t sibling;
} insertion_place;

// The insertion point for a child of `target` when foster parenting is on.
insertion_place builder_foster_place(const builder *builder, const open_element *target);
uint32_t builder_insert(builder *builder, const mocra_html_start *start);
void builder_insert_tag(builder *builder, const mocra_html_token *token, mocra_html_element element);
void builder_insert_implied(builder *builder, mocra_html_element element);
// An element without content.
void builder_insert_empty(builder *builder, const mocra_html_token *token, mocra_html_element element);
void builder_insert_text(builder *builder, const mocra_html_token *token);
// Inserts an element such as <script> or <title>, and tokenizes its content in `state` until its end tag.
void builder_insert_with_text(builder *builder, const mocra_html_token *token, mocra_html_element element,
                              mocra_html_state state);
// Moves the leading white space of `text` to `out`. Returns whether any text remains.
bool builder_split_spaces(const builder *builder, mocra_html_token *text, mocra_html_token *out);
bool builder_has_attribute(const builder *builder, mocra_html_range attributes, const char *name,
                           const char *value);
bool builder_has_name(const builder *builder, const open_element *item, const mocra_html_token *token,
                      mocra_html_element element);

// Formatting elements (section 13.2.4.3)

void builder_add_marker(builder *builder);
void builder_clear_to_marker(builder *builder);
// Inserts an element and adds it to the list of active formatting elements.
void builder_insert_formatting(builder *builder, const mocra_html_token *token, mocra_html_element element);
// `builder_reopen_formatting` without its shortcut.
void builder_reconstruct_formatting(builder *builder);

// Whether the current element is the last in the list, as a properly nested formatting element is.
static inline bool builder_is_last_formatting(builder *builder) {
    uint32_t count = builder->formatting_count, node = builder_current(builder)->node;
    // A marker has node 0.
    return count > 0 && builder->formatting[count - 1].node == node && node != 0;
}

MOCRA_INLINE void builder_reopen_formatting(builder *builder) {
    uint32_t count = builder->formatting_count;
    if (count > 0 && !builder->formatting[count - 1].is_marker && !builder_is_last_formatting(builder))
        builder_reconstruct_formatting(builder);
}

// Runs the adoption agency algorithm for an end tag. If it returns false, call builder_end_other.
bool builder_end_formatting(builder *builder, const mocra_html_token *token, mocra_html_element element);
// Removes a node from the list of active formatting elements.
void builder_forget_formatting(builder *builder, uint32_t node);
// The list index of the last element of that name after the last marker, or -1.
int builder_find_formatting(const builder *builder, mocra_html_element element);

// Insertion modes

void builder_reset_mode(builder *builder);
bool builder_in_initial(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_in_head(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_in_text(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_in_body(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_after_head(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_after_body(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_in_template(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_in_frameset(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_in_table(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_in_caption(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_in_columns(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_in_table_body(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_in_row(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_in_cell(builder *builder, mocra_html_token *token, mocra_html_element element);
bool builder_in_snapshot(builder *builder, mocra_html_token *token, mocra_html_element element);
// An <svg> or <math>.
void builder_start_foreign(builder *builder, const mocra_html_token *token, mocra_html_element element);
// Any other end tag (section 13.2.6.4.7).
void builder_end_other(builder *builder, const mocra_html_token *token, mocra_html_element element);

static inline bool has_trait(mocra_html_element element, mocra_html_trait trait) {
    return (mocra_html_traits[element] & trait) != 0;
}

// Whether a start tag in the body only closes an open paragraph and opens its element.
static inline bool is_plain_block(mocra_html_element element) {
    if (element == MOCRA_HTML_BUTTON || element == MOCRA_HTML_PRE || element == MOCRA_HTML_LISTING)
        return false;
    return has_trait(element, MOCRA_HTML_BLOCK) || element == MOCRA_HTML_P;
}

#endif
