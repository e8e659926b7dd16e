// What the three formats share. A first pass gives each node a role; a format then walks the roles.
#ifndef MOCRA_WRITE_PAGE_H
#define MOCRA_WRITE_PAGE_H

#include "mocra_content_write.h"
#include "write_buffer.h"

typedef enum write_role {
    // Not written. Its descendants may have no role.
    ROLE_SKIP = 0,
    ROLE_TEXT,
    ROLE_INLINE,
    ROLE_STRONG,
    ROLE_EMPHASIS,
    ROLE_STRIKE,
    ROLE_SUPERSCRIPT,
    ROLE_SUBSCRIPT,
    ROLE_CODE,
    ROLE_LINK,
    ROLE_IMAGE,
    // An embedded video or sound, which becomes a link.
    ROLE_PLAYER,
    // A checkbox or a radio button in a line of text. In a cell, it is an icon.
    ROLE_CHECKBOX,
    ROLE_BREAK,
    // An inline element that stands apart from its neighbours, such as a button.
    ROLE_SPACED,
    // An icon that stands for its label. Its descendants are not written.
    ROLE_ICON,
    // An element or text that is one formula. Its descendants have no role.
    ROLE_MATH,
    // The roles from here on are blocks.
    ROLE_BLOCK,
    ROLE_HEADING,
    ROLE_LIST,
    ROLE_ITEM,
    ROLE_TERM,
    ROLE_QUOTE,
    ROLE_PRE,
    ROLE_RULE,
    // A table of data. Layout tables are blocks, and so are rows and cells outside a table of data.
    ROLE_TABLE,
    ROLE_ROW,
    ROLE_CELL,
} write_role;

// What a node or its written descendants contain.
enum {
    HAS_TEXT = 1 << 0,
    // Text other than digits.
    HAS_WORDS = 1 << 1,
    HAS_IMAGE = 1 << 2,
    HAS_LINK = 1 << 3,
    HAS_BLOCK = 1 << 4,
    HAS_HEADING = 1 << 5,
    HAS_PRE = 1 << 6,
    HAS_QUOTE = 1 << 7,
    HAS_TABLE = 1 << 8,
    HAS_HEADER_CELL = 1 << 9,
    HAS_MATH = 1 << 10,
    // A table cell that is one line of a source file.
    HAS_CODE_CELL = 1 << 11,
    // Text that is not bold.
    HAS_PLAIN_TEXT = 1 << 12,
    // Of the node alone: more than one child has text.
    HAS_SEVERAL_TEXTS = 1 << 13,
    HAS_ORDERED_LIST = 1 << 14,
    HAS_CONTENT = HAS_TEXT | HAS_IMAGE,
};

// What an element's attributes say about it.
enum {
    HINT_HIDDEN = 1 << 0,
    HINT_LINE = 1 << 1,
    HINT_GUTTER = 1 << 2,
    HINT_COPY = 1 << 3,
    HINT_MATH = 1 << 4,
    // The rendered form of a formula whose source is next to it.
    HINT_RENDERED_MATH = 1 << 5,
    HINT_PRESENTATION = 1 << 6,
    HINT_CODE_CELL = 1 << 7,
    // It may hold code, to judge by its class or font.
    HINT_LISTING = 1 << 8,
    HINT_PREFORMATTED = 1 << 9,
    HINT_UNSELECTABLE = 1 << 10,
    // Its style gives it a line, or gives each child a box.
    HINT_OWN_LINE = 1 << 11,
    HINT_CONTAINER = 1 << 12,
    // It has an attribute that may label an icon, or one with a formula's source.
    HINT_LABELLED = 1 << 13,
    HINT_TEX_ATTRIBUTE = 1 << 14,
    // The first pass adds these. A text needs a space before it, in all formats or only in plain text.
    HINT_APART = 1 << 15,
    HINT_APART_IN_TEXT = 1 << 16,
    // A superscript or subscript touches a number.
    HINT_AFTER_DIGIT = 1 << 17,
    // An icon is the value of a table cell.
    HINT_VALUE = 1 << 18,
    // A table, or a row or cell of one, whose content needs HTML tags in Markdown.
    HINT_TAGGED = 1 << 19,
    // ARIA roles. A control or a cell stands apart from its neighbours.
    HINT_SPACED = 1 << 20,
    HINT_TABLE = 1 << 21,
    HINT_ROW = 1 << 22,
    HINT_CELL = 1 << 23,
    HINT_HEADER_CELL = 1 << 24,
    // A style strikes it out, or shows its line feeds. The first pass hands both down to the texts.
    HINT_STRUCK = 1 << 25,
    HINT_KEEPS_LINES = 1 << 26,
    HINT_FLOWING = 1 << 27,
    // It may wrap the link that edits a section.
    HINT_EDIT = 1 << 28,
};

typedef struct write_facts {
    uint8_t role;
    uint16_t contents;
    uint32_t hints;
} write_facts;

typedef struct write_page {
    const mocra_html_tree *tree;
    const mocra_html_node *nodes;
    const mocra_content_options *options;
    // By node. Only the nodes that the first pass reaches are initialized.
    write_facts *facts;
    write_buffer out;
    size_t out_bytes_max;
    // The total length of the resolved URLs, which has the same limit.
    size_t url_bytes;
    // The total length of the repeats of spanning cells.
    size_t repeated_bytes;
    // Each holds the latest result of one function below.
    write_buffer decoded;
    write_buffer url;
    write_buffer code;
    write_buffer tex;
    // Whether the page loads MathJax or KaTeX, once that has been looked up.
    bool knows_typesetter;
    bool has_typesetter;
    bool is_cut;
    bool failed;
} write_page;

// Fills `facts`, and returns the number of source bytes that the root spans.
size_t mocra_write_assign_roles(write_page *page);
uint32_t mocra_write_hints(const write_page *page, uint32_t node);
// Whether an element that is not in a code block, and whose parent has its facts, is one.
bool mocra_write_is_listing(const write_page *page, uint32_t node, write_facts facts);
// For an element whose descendants have their facts.
bool mocra_write_is_line_number(const write_page *page, uint32_t node, bool is_in_code);
// Empty if it has none. In a cell or a list item, an icon also stands for a well-known sign.
write_span mocra_write_icon_label(write_page *page, uint32_t node, bool is_in_cell);
// Whether an element whose descendants have their facts is a permalink mark or an edit link.
bool mocra_write_is_page_tool(write_page *page, uint32_t node);
// An ordered list's `type`: '1', 'a', 'A', 'i' or 'I'.
uint8_t mocra_write_numbering(const write_page *page, uint32_t list);
// The role of a table whose descendants have theirs. Marks the rows and cells of a table of data.
write_role mocra_write_table_role(write_page *page, uint32_t table);

// The characters of a range. Valid until the next call of a function that takes the page.
write_span mocra_write_decode(write_page *page, mocra_html_range range, mocra_html_form form);
// The value of an attribute that is a number from 0 to 999,999,999, or else `fallback`.
uint32_t mocra_write_number(const write_page *page, uint32_t node, const char *name, uint32_t fallback);

// The same for the digits at the start of a text.
uint32_t mocra_write_digits(write_span text, uint32_t fallback);

// These two append HTML: text, and an attribute of an element if that is a number.
void mocra_write_escaped(write_buffer *out, write_span text, bool is_attribute);
void mocra_write_number_attribute(const write_page *page, write_buffer *out, uint32_t node, const char *name);

// An image's URL as the page has it.
write_span mocra_write_image_reference(write_page *page, uint32_t node);
// The absolute URL of a link or image. Empty if it has none that is safe to write.
write_span mocra_write_link_url(write_page *page, uint32_t node);
write_span mocra_write_image_url(write_page *page, uint32_t node);
// The same for what an `iframe`, `video` or `audio` element plays, and the text of a link to that.
write_span mocra_write_player_url(write_page *page, uint32_t node);
write_span mocra_write_player_label(write_page *page, uint32_t node);

// The text of a code block, without its last line feed.
write_span mocra_write_code(write_page *page, uint32_t node);

// What stands before and after a superscript in code, which can hold no markup. Both may be empty.
typedef struct write_exponent {
    write_span opener;
    write_span closer;
} write_exponent;

write_exponent mocra_write_exponent(write_page *page, uint32_t node);

// Whether the text of a superscript or subscript needs a sign before it, and whether it needs parentheses to
// show where it ends. `index` is not empty.
bool mocra_write_needs_mark(write_span index, uint8_t base, bool is_raised);
bool mocra_write_is_compound(write_span index);
// The language of a code block, in ASCII letters, digits and "+#._-". Empty if the page names none.
write_span mocra_write_code_language(const write_page *page, uint32_t node);

// Whether a text is one formula between TeX delimiters.
bool mocra_write_is_tex(write_span text);
// A formula in a page's text, which a script would typeset.
typedef struct write_formula {
    // Its place in the text, with the delimiters.
    size_t start;
    size_t end;
    // By kind of delimiter: the rest of the text has no closing one.
    bool is_exhausted[4];
} write_formula;

// Finds the next formula after the last one. `formula` starts as zeros.
bool mocra_write_find_formula(write_page *page, write_span text, write_formula *formula);
// One line of TeX from source text, without its delimiters, which set `*is_display`.
write_span mocra_write_clean_tex(write_page *page, write_span source, bool *is_display);
// A formula as one line of TeX, without delimiters.
write_span mocra_write_tex(write_page *page, uint32_t node, bool *is_display);

void mocra_write_text(write_page *page);
void mocra_write_html(write_page *page);
void mocra_write_markdown(write_page *page);

static inline write_span source_of(const write_page *page, mocra_html_range range) {
    return range.end > range.start ? (write_span){page->tree->data + range.start, range.end - range.start}
                                   : (write_span){0};
}

static inline write_span text_of(write_page *page, uint32_t node) {
    return mocra_write_decode(page, page->nodes[node].content, page->nodes[node].form);
}

static inline bool has_attribute(const write_page *page, uint32_t node, const char *name) {
    mocra_html_range value;
    return mocra_html_tree_attribute(page->tree, node, name, strlen(name), &value);
}

// An attribute's value as written. Empty if it is missing.
static inline write_span raw_attribute(const write_page *page, uint32_t node, const char *name) {
    mocra_html_range value = {0};
    mocra_html_tree_attribute(page->tree, node, name, strlen(name), &value);
    return source_of(page, value);
}

static inline write_span attribute_of(write_page *page, uint32_t node, const char *name) {
    mocra_html_range value = {0};
    mocra_html_tree_attribute(page->tree, node, name, strlen(name), &value);
    return mocra_write_decode(page, value, MOCRA_HTML_FORM_ATTRIBUTE);
}

static inline bool is_header_cell(const write_page *page, uint32_t node) {
    return page->nodes[node].element == MOCRA_HTML_TH || page->facts[node].hints & HINT_HEADER_CELL;
}

static inline write_span label_of(write_page *page, uint32_t icon) {
    return mocra_write_icon_label(page, icon, page->facts[icon].hints & HINT_VALUE);
}

// Takes the next line from a text whose line feeds show, or else all of it. Returns whether a line feed ended
// it.
static inline bool take_line(write_facts facts, write_span *text, write_span *line) {
    bool may_break = facts.hints & HINT_KEEPS_LINES && text->length > 0;
    const uint8_t *end = may_break ? memchr(text->data, '\n', text->length) : NULL;
    *line = (write_span){text->data, end != NULL ? (size_t)(end - text->data) : text->length};
    *text = span_from(*text, line->length + (end != NULL));
    return end != NULL;
}

static inline bool is_stopped(write_page *page) {
    if (page->out.length > page->out_bytes_max) page->is_cut = true;
    return page->is_cut || page->failed;
}

// Visits `root` and its descendants in document order, without recursion. If `enter` returns true, the node's
// children are visited and then `leave` is called. Ends early when the page is stopped.
static inline void walk(write_page *page, uint32_t root, void *context, bool (*enter)(void *, uint32_t),
                        void (*leave)(void *, uint32_t)) {
    const mocra_html_node *nodes = page->nodes;
    for (uint32_t node = root; !is_stopped(page); node = nodes[node].next) {
        while (enter(context, node)) {
            if (nodes[node].first_child == 0) {
                leave(context, node);
                break;
            }
            node = nodes[node].first_child;
        }
        while (node != root && nodes[node].next == 0) leave(context, node = nodes[node].parent);
        if (node == root) return;
    }
}

#endif
