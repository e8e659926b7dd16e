// The first pass: decides what each node is to a reader, and notes what it contains.
#include "mocra_tag_cache.h"
#include "mocra_content_select.h"
#include "write_joints.h"

// The siblings searched for the source of a rendered formula.
enum { MATH_SIBLINGS_MAX = 4 };

// The elements that may lie between a checkbox and its paragraph.
enum { CHECKBOX_WRAPPERS_MAX = 4 };

typedef struct role_pass {
    write_page *page;
    uint32_t source_start;
    uint32_t source_end;
    // The numbers of open code blocks, code spans, table cells, list items, and links or buttons.
    uint32_t pre_depth;
    uint32_t code_depth;
    uint32_t cell_depth;
    uint32_t item_depth;
    uint32_t control_depth;
    write_joint joint;
    tag_cache tags;
    write_facts tag_facts[TAG_CACHE_SLOTS + 1];
} role_pass;

static write_role role_of_other(write_span name) {
    if (span_is(name, "del")) return ROLE_STRIKE;
    if (span_is(name, "kbd") || span_is(name, "samp")) return ROLE_CODE;
    if (span_is(name, "label")) return ROLE_SPACED;
    if (span_is(name, "legend")) return ROLE_BLOCK;
    if (span_is(name, "video") || span_is(name, "audio")) return ROLE_PLAYER;
    if (span_is(name, "canvas") || span_is(name, "datalist") || span_is(name, "clipboard-copy"))
        return ROLE_SKIP;
    return span_is(name, "amp-img") ? ROLE_IMAGE : ROLE_INLINE;
}

#define ROLE(NAME, role) [MOCRA_HTML_##NAME] = ROLE_##role + 1
// The role plus one, for the elements whose name decides it.
static const uint8_t fixed_roles[MOCRA_HTML_ELEMENTS_END] = {
    ROLE(A, LINK),        ROLE(B, STRONG),      ROLE(BLOCKQUOTE, QUOTE), ROLE(BODY, BLOCK),
    ROLE(BR, BREAK),      ROLE(BUTTON, SPACED), ROLE(CAPTION, BLOCK),    ROLE(CODE, CODE),
    ROLE(COLGROUP, SKIP), ROLE(DD, BLOCK),      ROLE(DIR, LIST),         ROLE(DT, TERM),
    ROLE(EM, EMPHASIS),   ROLE(FORM, BLOCK),    ROLE(H1, HEADING),       ROLE(H2, HEADING),
    ROLE(H3, HEADING),    ROLE(H4, HEADING),    ROLE(H5, HEADING),       ROLE(H6, HEADING),
    ROLE(HEAD, SKIP),     ROLE(HR, RULE),       ROLE(I, EMPHASIS),       ROLE(IFRAME, PLAYER),
    ROLE(LI, ITEM),       ROLE(LISTING, PRE),   ROLE(MATH, MATH),        ROLE(MENU, LIST),
    ROLE(NOEMBED, SKIP),  ROLE(NOFRAMES, SKIP), ROLE(OL, LIST),          ROLE(P, BLOCK),
    ROLE(PLAINTEXT, PRE), ROLE(PRE, PRE),       ROLE(RP, SKIP),          ROLE(RT, SKIP),
    ROLE(S, STRIKE),      ROLE(SELECT, SKIP),   ROLE(STRIKE, STRIKE),    ROLE(STRONG, STRONG),
    ROLE(STYLE, SKIP),    ROLE(SUB, SUBSCRIPT), ROLE(SUP, SUPERSCRIPT),  ROLE(SVG, ICON),
    ROLE(TABLE, TABLE),   ROLE(TBODY, BLOCK),   ROLE(TD, BLOCK),         ROLE(TEXTAREA, PRE),
    ROLE(TFOOT, BLOCK),   ROLE(TH, BLOCK),      ROLE(THEAD, BLOCK),      ROLE(TITLE, SKIP),
    ROLE(TR, BLOCK),      ROLE(TT, CODE),       ROLE(UL, LIST),          ROLE(VAR, EMPHASIS),
    ROLE(XMP, PRE),
};
#undef ROLE

static bool is_checkable(write_span type) {
    return span_is(type, "checkbox") || span_is(type, "radio");
}

static write_role role_of_element(const write_page *page, uint32_t node) {
    uint8_t element = page->nodes[node].element;
    if (fixed_roles[element] != 0) return fixed_roles[element] - 1;
    switch (element) {
    case MOCRA_HTML_OTHER:
        return role_of_other(source_of(page, page->nodes[node].content));
    case MOCRA_HTML_SCRIPT:
        return span_starts(raw_attribute(page, node, "type"), "math/tex") ? ROLE_MATH : ROLE_SKIP;
    case MOCRA_HTML_INPUT:
        return is_checkable(raw_attribute(page, node, "type")) ? ROLE_CHECKBOX : ROLE_SPACED;
    case MOCRA_HTML_DIALOG:
        return has_attribute(page, node, "open") ? ROLE_BLOCK : ROLE_SKIP;
    case MOCRA_HTML_TEMPLATE:
        return has_attribute(page, node, "shadowrootmode") ? ROLE_INLINE : ROLE_SKIP;
    case MOCRA_HTML_IMG:
        return ROLE_IMAGE;
    default:
        return mocra_html_traits[element] & MOCRA_HTML_BLOCK ? ROLE_BLOCK : ROLE_INLINE;
    }
}

// A script is left to its role, because it may hold a formula of the text around it.
static bool is_kept(const write_page *page, uint32_t node) {
    return page->options->keep == NULL || page->options->keep[node] != 0 ||
           page->nodes[node].element == MOCRA_HTML_SCRIPT;
}

// KaTeX puts the source before the rendered formula, and MathJax 2 puts it in a script after it.
static bool has_math_source(const write_page *page, uint32_t node) {
    uint32_t previous = page->nodes[node].previous;
    if (previous != 0 && page->facts[previous].contents & HAS_MATH &&
        span_has(raw_attribute(page, node, "class"), "katex"))
        return true;
    for (int count = 0; count < MATH_SIBLINGS_MAX && (node = page->nodes[node].next) != 0; count++)
        if (page->nodes[node].element == MOCRA_HTML_SCRIPT) return role_of_element(page, node) == ROLE_MATH;
    return false;
}

static bool is_copy_button(const write_page *page, uint32_t node) {
    uint32_t child = page->nodes[node].first_child;
    write_span label = child != 0 ? span_trim(source_of(page, page->nodes[child].content)) : (write_span){0};
    write_span classes = raw_attribute(page, node, "class");
    return span_is(label, "copy") || span_is(label, "copy code") || span_has(classes, "clipboard") ||
           (span_has(classes, "copy") && !span_has(classes, "copyright")) ||
           span_starts(raw_attribute(page, node, "aria-label"), "copy ");
}

static bool is_left_out(const role_pass *pass, uint32_t node, uint32_t hints) {
    const write_page *page = pass->page;
    switch (page->nodes[node].element) {
    case MOCRA_HTML_HTML:
    case MOCRA_HTML_BODY:
        // Pages hide these only until a script has run.
        return false;
    case MOCRA_HTML_BUTTON:
        if (pass->pre_depth > 0 || is_copy_button(page, node)) return true;
        break;
    case MOCRA_HTML_IMG:
        // A tracking pixel or spacer, unless it stands in for an image that loads later.
        if (mocra_write_number(page, node, "width", 2) < 2 &&
            mocra_write_number(page, node, "height", 2) < 2 && !has_attribute(page, node, "data-src"))
            return true;
        break;
    case MOCRA_HTML_TEXTAREA:
        if (page->nodes[node].first_child == 0) return true;
        break;
    case MOCRA_HTML_CODE:
        return hints & HINT_HIDDEN;
    }
    return hints & HINT_HIDDEN || (hints & HINT_COPY && pass->pre_depth > 0) ||
           (hints & HINT_RENDERED_MATH && has_math_source(page, node));
}

static write_facts facts_of_text(role_pass *pass, uint32_t node) {
    write_page *page = pass->page;
    write_span text = mocra_write_trim_start(source_of(page, page->nodes[node].content));
    if (text.length > 0 && text.data[0] == '&') text = mocra_write_trim_start(text_of(page, node));
    if (text.length == 0) return (write_facts){.role = ROLE_TEXT};
    if (node != page->options->root && pass->pre_depth == 0 &&
        page->facts[page->nodes[node].parent].hints & HINT_MATH && mocra_write_is_tex(text))
        return (write_facts){.role = ROLE_MATH};
    size_t at = 0;
    while (at < text.length && (text.data[at] <= ' ' || is_digit(text.data[at]))) at++;
    return (write_facts){.role = ROLE_TEXT,
                         .contents = HAS_TEXT | HAS_PLAIN_TEXT | (at < text.length ? HAS_WORDS : 0)};
}

// A node outside the selection still separates the words around it, and a cell still fills its column.
static write_facts facts_of_unselected(role_pass *pass, uint32_t node) {
    write_page *page = pass->page;
    const mocra_html_node *item = &page->nodes[node];
    if (item->is_text)
        return (write_facts){.role = span_trim(source_of(page, item->content)).length == 0 ? ROLE_TEXT
                                                                                           : ROLE_SKIP};
    bool is_row =
        mocra_html_traits[item->element] & MOCRA_HTML_TABLE_PART && item->element != MOCRA_HTML_TABLE;
    if (node == 0 || is_row || role_of_element(page, node) < ROLE_BLOCK ||
        mocra_write_hints(page, node) & HINT_HIDDEN)
        return (write_facts){.role = ROLE_SKIP};
    for (uint32_t child = item->first_child; child != 0; child = page->nodes[child].next)
        page->facts[child] = (write_facts){.role = ROLE_SKIP};
    // An item keeps its number, so that the later ones keep theirs.
    return (write_facts){.role = item->element == MOCRA_HTML_LI ? ROLE_ITEM : ROLE_BLOCK};
}

// An icon in a link or button names an action, and says nothing about the content.
static bool is_icon(const role_pass *pass, uint32_t node) {
    if (pass->pre_depth > 0 || (pass->control_depth > 0 && pass->cell_depth == 0)) return false;
    return mocra_write_icon_label(pass->page, node, pass->cell_depth > 0).length > 0;
}

static bool is_in_paragraph(const write_page *page, uint32_t node) {
    for (int depth = 0; depth < CHECKBOX_WRAPPERS_MAX && node != 0; depth++) {
        uint8_t element = page->nodes[node = page->nodes[node].parent].element;
        if (element == MOCRA_HTML_P || element == MOCRA_HTML_DD) return true;
        if (mocra_html_traits[element] & MOCRA_HTML_BLOCK) break;
    }
    return false;
}

// Pages also open their menus and tabs with checkboxes and radio buttons, which stand in no line of text.
static bool shows_state(const write_page *page, uint32_t checkbox) {
    const mocra_html_node *item = &page->nodes[checkbox], *parent = &page->nodes[item->parent];
    const mocra_html_node *next = &page->nodes[item->next];
    if (next->is_text && span_trim(source_of(page, next->content)).length > 0) return true;
    return parent->element == MOCRA_HTML_LI || is_in_paragraph(page, checkbox) ||
           has_attribute(page, checkbox, "disabled") ||
           (span_is(source_of(page, parent->content), "label") && item->next != 0);
}

// What attributes and the parent's style change about the role of an element's name.
static write_role adjusted_role(const role_pass *pass, uint32_t node, write_facts facts) {
    const write_page *page = pass->page;
    if (facts.role == ROLE_ICON) return is_icon(pass, node) ? ROLE_ICON : ROLE_SKIP;
    if (facts.role == ROLE_CHECKBOX && pass->cell_depth > 0) return ROLE_ICON;
    if (facts.role == ROLE_CHECKBOX)
        return pass->pre_depth == 0 && shows_state(page, node) ? ROLE_CHECKBOX : ROLE_SPACED;
    if (facts.role == ROLE_PLAYER)
        return pass->pre_depth + pass->control_depth == 0 &&
                       mocra_write_player_url(pass->page, node).length > 0
                   ? ROLE_PLAYER
                   : ROLE_SKIP;
    if (facts.role == ROLE_IMAGE && facts.hints & HINT_MATH && raw_attribute(page, node, "alt").length > 0)
        return ROLE_MATH;
    if (pass->pre_depth > 0) return facts.role;
    bool is_generic = facts.role == ROLE_INLINE ||
                      (facts.role == ROLE_BLOCK && page->nodes[node].element == MOCRA_HTML_DIV);
    if (is_generic && facts.hints & HINT_TEX_ATTRIBUTE) return ROLE_MATH;
    if (is_generic && facts.hints & HINT_TABLE) return ROLE_TABLE;
    if (is_generic && facts.hints & HINT_ROW) return ROLE_BLOCK;
    if (facts.role != ROLE_INLINE) return mocra_write_is_listing(page, node, facts) ? ROLE_PRE : facts.role;
    return facts.hints & HINT_SPACED ? ROLE_SPACED : ROLE_INLINE;
}

static write_facts facts_of(role_pass *pass, uint32_t node) {
    write_page *page = pass->page;
    if (!is_kept(page, node)) return facts_of_unselected(pass, node);
    if (node == 0) return (write_facts){.role = ROLE_BLOCK};
    if (page->nodes[node].is_text) return facts_of_text(pass, node);
    uint32_t slot;
    if (!tag_cache_find(&pass->tags, page->tree, node, &slot))
        pass->tag_facts[slot] =
            (write_facts){.role = role_of_element(page, node), .hints = mocra_write_hints(page, node)};
    write_role role = pass->tag_facts[slot].role;
    uint32_t hints = pass->tag_facts[slot].hints;
    if (page->options->keep != NULL && page->options->keep[node] == MOCRA_CONTENT_KEEP_HIDDEN) {
        hints &= ~(uint32_t)HINT_HIDDEN;
        if (page->nodes[node].element == MOCRA_HTML_DIALOG) role = ROLE_BLOCK;
    }
    if (role == ROLE_SKIP) return (write_facts){.role = ROLE_SKIP};
    // Only one of a set of tabs is visible at a time.
    if (hints & HINT_HIDDEN && span_is(raw_attribute(page, node, "role"), "tabpanel"))
        hints &= ~(uint32_t)HINT_HIDDEN;
    // A root is written even if it is hidden, because the caller asked for it.
    if (node != page->options->root && is_left_out(pass, node, hints))
        return (write_facts){.role = ROLE_SKIP};
    write_facts facts = {.role = role, .hints = hints | (pass->cell_depth > 0 ? HINT_VALUE : 0)};
    facts.role = adjusted_role(pass, node, facts);
    return facts;
}

// The copy of a lazily loaded image that is meant for browsers without scripts.
static bool is_image_fallback(write_page *page, uint32_t node) {
    uint32_t previous = page->nodes[node].previous;
    if (previous != 0 && page->facts[previous].contents == 0) previous = page->nodes[previous].previous;
    return previous != 0 && page->facts[previous].role == ROLE_IMAGE &&
           !(page->facts[node].contents & HAS_TEXT) && mocra_write_image_reference(page, previous).length > 0;
}

// The decisions that depend on an element's content.
static write_role final_role(const role_pass *pass, uint32_t node) {
    write_page *page = pass->page;
    write_facts facts = page->facts[node];
    uint8_t element = page->nodes[node].element;
    if (facts.role == ROLE_TABLE) return mocra_write_table_role(page, node);
    if (node == page->options->root) return facts.role;
    if (mocra_write_is_line_number(page, node, pass->pre_depth > 0)) return ROLE_SKIP;
    bool is_empty = !(facts.contents & HAS_CONTENT) && (facts.role == ROLE_INLINE || element == MOCRA_HTML_I);
    bool may_be_icon = facts.hints & (HINT_LABELLED | HINT_VALUE) || pass->item_depth > 0;
    if (is_empty && may_be_icon && is_icon(pass, node)) return ROLE_ICON;
    if ((facts.role == ROLE_LINK || facts.hints & HINT_EDIT) && mocra_write_is_page_tool(page, node))
        return ROLE_SKIP;
    if (element == MOCRA_HTML_NOSCRIPT && is_image_fallback(page, node)) return ROLE_SKIP;
    return facts.role;
}

static uint16_t own_contents(const write_page *page, uint32_t node) {
    write_facts facts = page->facts[node];
    uint8_t element = page->nodes[node].element;
    bool has_content = facts.contents & HAS_CONTENT;
    switch (facts.role) {
    case ROLE_IMAGE:
    case ROLE_PLAYER:
        return HAS_IMAGE;
    case ROLE_MATH:
        return HAS_TEXT | HAS_PLAIN_TEXT | HAS_WORDS | HAS_MATH;
    case ROLE_ICON:
        return HAS_TEXT | HAS_PLAIN_TEXT | HAS_WORDS;
    case ROLE_LIST:
        return !has_content ? 0 : element == MOCRA_HTML_OL ? HAS_BLOCK | HAS_ORDERED_LIST : HAS_BLOCK;
    case ROLE_LINK:
        return HAS_LINK;
    case ROLE_HEADING:
        return has_content ? HAS_BLOCK | HAS_HEADING : 0;
    case ROLE_PRE:
        return has_content ? HAS_BLOCK | HAS_PRE : 0;
    case ROLE_QUOTE:
        return has_content ? HAS_BLOCK | HAS_QUOTE : 0;
    }
    if (has_content && facts.hints & (HINT_ROW | HINT_CELL))
        return facts.hints & HINT_HEADER_CELL ? HAS_HEADER_CELL : 0;
    if (facts.role < ROLE_BLOCK || !has_content) return 0;
    if (element == MOCRA_HTML_TABLE || facts.role == ROLE_TABLE) return HAS_BLOCK | HAS_TABLE;
    if (element == MOCRA_HTML_TH) return HAS_HEADER_CELL;
    if (element == MOCRA_HTML_TD) return facts.hints & HINT_CODE_CELL ? HAS_CODE_CELL : 0;
    return mocra_html_traits[element] & MOCRA_HTML_TABLE_PART || element == MOCRA_HTML_CAPTION ? 0
                                                                                               : HAS_BLOCK;
}

__attribute__((always_inline)) static inline void add_to_parent(write_page *page, uint32_t node) {
    write_facts *facts = &page->facts[node];
    facts->contents = facts->role == ROLE_SKIP ? 0 : facts->contents | own_contents(page, node);
    if (facts->role == ROLE_STRONG) facts->contents &= ~HAS_PLAIN_TEXT;
    if (node == page->options->root) return;
    write_facts *parent = &page->facts[page->nodes[node].parent];
    if (parent->contents & facts->contents & HAS_TEXT) parent->contents |= HAS_SEVERAL_TEXTS;
    parent->contents |= facts->contents & ~HAS_SEVERAL_TEXTS;
}

static void note_source(role_pass *pass, uint32_t node) {
    const mocra_html_node *item = &pass->page->nodes[node];
    if (item->content.end == item->content.start) return;
    uint32_t end = item->attributes.end > item->content.end ? item->attributes.end : item->content.end;
    if (item->content.start < pass->source_start) pass->source_start = item->content.start;
    if (end > pass->source_end) pass->source_end = end;
}

static void count_depths(role_pass *pass, uint32_t node, uint32_t step) {
    write_facts facts = pass->page->facts[node];
    uint8_t element = pass->page->nodes[node].element;
    if (facts.role == ROLE_PRE) pass->pre_depth += step;
    if (facts.role == ROLE_CODE) pass->code_depth += step;
    if (facts.role == ROLE_ITEM) pass->item_depth += step;
    if (facts.role == ROLE_LINK || element == MOCRA_HTML_BUTTON) pass->control_depth += step;
    if (element == MOCRA_HTML_TD || facts.hints & HINT_CELL) pass->cell_depth += step;
}

// The children of a flex or grid container have boxes of their own.
static void set_apart(role_pass *pass, uint32_t node) {
    write_page *page = pass->page;
    write_facts *facts = &page->facts[node];
    if (pass->pre_depth > 0 || pass->code_depth > 0) return;
    uint32_t previous = page->nodes[node].previous;
    if (facts->role == ROLE_INLINE && node != page->options->root && previous != 0 &&
        page->facts[page->nodes[node].parent].hints & HINT_CONTAINER && !page->nodes[previous].is_text &&
        page->facts[previous].contents & HAS_WORDS)
        facts->role = ROLE_SPACED;
    mocra_write_joint_enter(page, &pass->joint, node);
}

// The styles that reach a node from its parent. An inline element that only a style strikes out is like
// `del`.
static write_facts with_inherited_style(const role_pass *pass, uint32_t node, write_facts facts) {
    const write_page *page = pass->page;
    if (facts.hints & HINT_STRUCK && (facts.role == ROLE_INLINE || facts.role == ROLE_STRIKE) &&
        pass->pre_depth == 0) {
        facts.role = ROLE_STRIKE;
        facts.hints &= ~(uint32_t)HINT_STRUCK;
    }
    if (node == page->options->root) return facts;
    uint32_t inherited = HINT_STRUCK | (facts.hints & HINT_FLOWING ? 0 : HINT_KEEPS_LINES);
    const mocra_html_node *item = &page->nodes[node];
    facts.hints |= page->facts[item->parent].hints & inherited;
    // White space that only lays out the source between blocks is no line.
    if (facts.hints & HINT_KEEPS_LINES && item->is_text && facts.contents == 0 &&
        page->facts[item->previous != 0 ? item->previous : item->parent].role >= ROLE_BLOCK)
        facts.hints &= ~(uint32_t)HINT_KEEPS_LINES;
    return facts;
}

static bool enter(void *context, uint32_t node) {
    role_pass *pass = context;
    write_page *page = pass->page;
    write_facts facts = page->facts[node] = with_inherited_style(pass, node, facts_of(pass, node));
    note_source(pass, node);
    set_apart(pass, node);
    if (facts.role == ROLE_MATH || facts.role == ROLE_ICON)
        for (uint32_t part = node; (part = mocra_html_tree_next(page->tree, part, node)) != 0;)
            note_source(pass, part);
    if (facts.role == ROLE_SKIP || facts.role == ROLE_TEXT || facts.role == ROLE_MATH ||
        facts.role == ROLE_ICON || facts.role == ROLE_PLAYER || !is_kept(page, node)) {
        add_to_parent(page, node);
        return false;
    }
    count_depths(pass, node, 1);
    return true;
}

static void leave(void *context, uint32_t node) {
    role_pass *pass = context;
    write_page *page = pass->page;
    count_depths(pass, node, (uint32_t)-1);
    page->facts[node].role = final_role(pass, node);
    mocra_write_joint_leave(page, &pass->joint, node);
    add_to_parent(page, node);
}

size_t mocra_write_assign_roles(write_page *page) {
    role_pass pass = {.page = page, .source_start = UINT32_MAX};
    walk(page, page->options->root, &pass, enter, leave);
    return pass.source_end > pass.source_start ? pass.source_end - pass.source_start : 0;
}

bool mocra_content_is_struck(const mocra_html_tree *tree, uint32_t node) {
    const write_page page = {.tree = tree, .nodes = tree->nodes};
    if (role_of_element(&page, node) == ROLE_STRIKE) return true;
    write_span tag = source_of(&page, tree->nodes[node].attributes);
    return span_has(tag, "line-through") && mocra_write_hints(&page, node) & HINT_STRUCK;
}
