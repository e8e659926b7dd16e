// See select_outline.h.
#include "select_outline.h"

#include <errno.h>
#include <stdlib.h>

#include "select_element.h"
#include "select_head.h"
#include "select_instructions.h"

typedef struct builder {
    select_outline *outline;
    select_classifier classifier;
    select_vocabulary vocabulary;
    uint32_t block_capacity;
    // The innermost open box, and the innermost one that is not inline.
    uint32_t box;
    uint32_t container;
    // The block that text is added to, or NULL.
    select_block *block;
    // The innermost box that has stayed open since the block began.
    uint32_t common;
    // A link that has had no text yet, or 0.
    uint32_t new_link;
    // The outermost open `pre` or `math`, which is never split into blocks, or 0.
    uint32_t verbatim;
    // The innermost open box that has the latest text.
    uint32_t with_text;
    uint32_t emphasis_depth;
    uint32_t images;
} builder;

static bool is_emphasis(uint8_t element) {
    return element == MOCRA_HTML_B || element == MOCRA_HTML_STRONG || element == MOCRA_HTML_EM ||
           element == MOCRA_HTML_I;
}

static bool begin_block(builder *builder) {
    select_outline *outline = builder->outline;
    if (outline->block_count == builder->block_capacity) {
        builder->block_capacity = builder->block_capacity == 0 ? 512 : builder->block_capacity * 2;
        select_block *grown = realloc(outline->blocks, builder->block_capacity * sizeof *grown);
        if (grown == NULL) return false;
        outline->blocks = grown;
    }
    builder->block = &outline->blocks[outline->block_count++];
    *builder->block = (select_block){.container = builder->container, .images_before = builder->images};
    builder->images = 0;
    builder->common = builder->box;
    return true;
}

static bool add_text(builder *builder, uint32_t node) {
    select_outline *outline = builder->outline;
    const mocra_html_node *item = &outline->tree->nodes[node];
    byte_span text = span_of(outline->tree, item->content);
    if (item->is_space || mocra_select_is_blank(text.data, text.length)) return true;
    if (builder->block == NULL && !begin_block(builder)) return false;
    select_block *block = builder->block;
    const select_box *box = &outline->boxes[builder->box];
    uint32_t before = block->text.size;
    mocra_select_count_text(&builder->vocabulary, SOURCE_BODY, text.data, text.length, &block->text);
    if (box->is_in_link) block->link_size += block->text.size - before;
    if (box->links_to_document) block->document_size += block->text.size - before;
    if (builder->emphasis_depth > 0) block->emphasis_size += block->text.size - before;
    if (box->is_inline) block->inline_hints |= box->hints;
    block->is_declared |= box->microdata & MICRODATA_CONTENT;
    if (box->is_in_link && builder->new_link != 0) {
        block->links++;
        block->fragment_links += outline->boxes[builder->new_link].links_to_fragment;
        block->host_links += outline->boxes[builder->new_link].links_to_host;
        builder->new_link = 0;
    }
    block->box = builder->common;
    builder->with_text = builder->box;
    outline->block_of[node] = outline->block_count - 1;
    return true;
}

// A button between words opens a definition or a note, and is part of its sentence.
static bool is_in_sentence(const builder *builder, uint32_t node) {
    const mocra_html_tree *tree = builder->outline->tree;
    const mocra_html_node *item = &tree->nodes[node], *next = &tree->nodes[item->next];
    if (builder->block != NULL && builder->outline->boxes[builder->container].element == MOCRA_HTML_P)
        return true;
    byte_span text = span_of(tree, next->content);
    return next->is_text && !mocra_select_is_blank(text.data, text.length);
}

static bool is_in_form(const select_outline *outline, uint32_t box) {
    enum { DEPTH_MAX = 12 };
    for (unsigned depth = 0; depth < DEPTH_MAX && box != 0; depth++, box = outline->boxes[box].parent)
        if (outline->boxes[box].element == MOCRA_HTML_FORM) return true;
    return false;
}

// Whether an element shows its text as `pre` does. A text area does, unless its text is only a URL to share
// or the one-line prompt of a form's field.
static bool is_listing(const select_outline *outline, const select_box *box) {
    const mocra_html_tree *tree = outline->tree;
    if (box->element != MOCRA_HTML_TEXTAREA)
        return box->element == MOCRA_HTML_XMP || box->element == MOCRA_HTML_LISTING ||
               box->element == MOCRA_HTML_PLAINTEXT;
    uint32_t child = tree->nodes[box->node].first_child;
    if (child == 0 || box->hints & MOCRA_HINT(HIDDEN)) return false;
    byte_span text = span_trimmed(span_of(tree, tree->nodes[child].content));
    if (text.length == 0 ||
        (span_starts(text, "http") && !span_contains(text, " ") && !span_contains(text, "\n")))
        return false;
    return memchr(text.data, '\n', text.length) != NULL || !is_in_form(outline, box->parent) ||
           span_contains(span_of(tree, tree->nodes[box->node].attributes), "readonly");
}

static void inherit_microdata(select_box *box, const select_box *parent) {
    if (!(box->microdata & MICRODATA_ITEM)) box->microdata |= parent->microdata & MICRODATA_PRODUCT;
    bool describes_product = box->microdata & MICRODATA_DESCRIPTION && parent->microdata & MICRODATA_PRODUCT;
    if (describes_product || parent->microdata & MICRODATA_CONTENT) box->microdata |= MICRODATA_CONTENT;
}

// The elements for which `count_element` does something.
static const bool is_counted[MOCRA_HTML_ELEMENTS_END] = {
    [MOCRA_HTML_TEXTAREA] = true, [MOCRA_HTML_XMP] = true,
    [MOCRA_HTML_LISTING] = true,  [MOCRA_HTML_PLAINTEXT] = true,
    [MOCRA_HTML_PRE] = true,      [MOCRA_HTML_MATH] = true,
    [MOCRA_HTML_BUTTON] = true,   [MOCRA_HTML_INPUT] = true,
    [MOCRA_HTML_SELECT] = true,   [MOCRA_HTML_IMG] = true,
    [MOCRA_HTML_BR] = true,       [MOCRA_HTML_B] = true,
    [MOCRA_HTML_STRONG] = true,   [MOCRA_HTML_EM] = true,
    [MOCRA_HTML_I] = true,        [MOCRA_HTML_H1... MOCRA_HTML_H6] = true,
};

static void count_element(builder *builder, uint32_t index) {
    select_box *box = &builder->outline->boxes[index];
    if (is_listing(builder->outline, box)) {
        box->element = MOCRA_HTML_PRE;
        box->hints |= MOCRA_HINT(CODE);
        box->is_opaque = false;
    }
    uint8_t element = box->element;
    if (element == MOCRA_HTML_BUTTON && is_in_sentence(builder, box->node)) {
        box->is_inline = true;
        box->hints &= ~MOCRA_HINT(CONTROL);
    }
    if (builder->verbatim == 0 && (element == MOCRA_HTML_PRE || element == MOCRA_HTML_MATH))
        builder->verbatim = index;
    box->totals.images = element == MOCRA_HTML_IMG;
    box->totals.headings = select_is_heading(element);
    box->totals.controls = element == MOCRA_HTML_INPUT || element == MOCRA_HTML_BUTTON ||
                           element == MOCRA_HTML_SELECT || element == MOCRA_HTML_TEXTAREA;
    builder->images += box->totals.images;
    builder->emphasis_depth += is_emphasis(element);
    if (element == MOCRA_HTML_BR && builder->block != NULL) builder->block->breaks++;
}

static void open_box(builder *builder, uint32_t node) {
    select_outline *outline = builder->outline;
    uint32_t index = outline->box_count++;
    select_box *box = &outline->boxes[index];
    const select_box *parent = &outline->boxes[builder->box];
    *box = (select_box){
        .node = node,
        .parent = builder->box,
        .first_block = MOCRA_SELECT_NONE,
        .previous_block = outline->block_count - 1,
    };
    select_classify(&builder->classifier, outline->tree, box);
    if (parent->microdata != 0) inherit_microdata(box, parent);
    if (is_counted[box->element]) count_element(builder, index);
    if (builder->verbatim != 0 && builder->verbatim != index) box->is_inline = true;
    box->totals.links = (box->hints & MOCRA_HINT(LINK)) != 0;
    box->is_in_link = box->totals.links | parent->is_in_link;
    box->links_to_document |= parent->links_to_document;
    if (box->totals.links != 0) builder->new_link = index;
    // Until the tree is complete, `outer` holds the container to return to.
    box->outer = builder->container;
    builder->box = index;
    if (!box->is_inline) {
        builder->block = NULL;
        builder->container = index;
    }
}

// An inline element with only a later part of a block's text is kept or left out with that text, so it needs
// no box once it is closed. Most elements of highlighted code are such.
static bool is_absorbed(const builder *builder, const select_box *box) {
    return box->is_inline && builder->box + 1 == builder->outline->box_count && builder->block != NULL &&
           builder->block->box != builder->box && builder->new_link != builder->box &&
           box->totals.images + box->totals.headings + box->totals.controls == 0;
}

SELECT_INLINE void close_box(builder *builder) {
    const select_box *box = &builder->outline->boxes[builder->box];
    builder->outline->boxes[box->parent].inner_hints |= box->hints | box->inner_hints;
    if (builder->with_text == builder->box) {
        builder->with_text = box->parent;
        if (is_absorbed(builder, box)) {
            builder->outline->boxes[box->parent].totals.links += box->totals.links;
            builder->outline->box_count--;
        }
    }
    if (!box->is_inline) builder->block = NULL;
    if (builder->common == builder->box) builder->common = box->parent;
    if (builder->verbatim == builder->box) builder->verbatim = 0;
    if (builder->emphasis_depth > 0) builder->emphasis_depth -= is_emphasis(box->element);
    builder->container = box->outer;
    builder->box = box->parent;
}

static bool walk(builder *builder) {
    const mocra_html_tree *tree = builder->outline->tree;
    const mocra_html_node *nodes = tree->nodes;
    for (uint32_t node = nodes[0].first_child; node != 0; node = nodes[node].next) {
        for (; !nodes[node].is_text; node = nodes[node].first_child) {
            open_box(builder, node);
            if (nodes[node].first_child == 0 || builder->outline->boxes[builder->box].is_opaque) break;
        }
        if (!nodes[node].is_text)
            close_box(builder);
        else if (!add_text(builder, node))
            return false;
        while (nodes[node].next == 0 && nodes[node].parent != 0) {
            node = nodes[node].parent;
            close_box(builder);
        }
    }
    return true;
}

static void add_totals(select_totals *restrict sum, const select_totals *restrict part) {
    sum->size += part->size;
    sum->link_size += part->link_size;
    sum->prose_size += part->prose_size;
    sum->blocks += part->blocks;
    sum->links += part->links;
    sum->images += part->images;
    sum->controls += part->controls;
    sum->headings += part->headings;
    sum->prices += part->prices;
    sum->dates += part->dates;
    sum->teasers += part->teasers;
    sum->words += part->words;
    sum->title_words += part->title_words;
    sum->first_person_words += part->first_person_words;
    sum->notice_words += part->notice_words;
    sum->post_words += part->post_words;
    sum->review_words += part->review_words;
    sum->description_pairs += part->description_pairs;
    sum->repeated_words += part->repeated_words;
}

static void sum_up(select_outline *outline) {
    select_box *boxes = outline->boxes;
    for (uint32_t index = outline->block_count; index-- > 0;) {
        select_block *block = &outline->blocks[index];
        select_text *text = &block->text;
        if (text->size == 0) text->size = 1;
        bool is_short = text->size < 60 && text->digits > 0;
        select_totals totals = {
            .size = text->size,
            .link_size = block->link_size,
            .prose_size = select_is_prose(block) ? text->size : 0,
            .blocks = 1,
            .prices = is_short && text->currencies > 0,
            .dates = is_short && (text->topics[TOPIC_DATE] > 0 || (text->digits >= 8 && text->symbols >= 2)),
            .teasers = text->ends_in_ellipsis || (block->link_size > text->size / 2 &&
                                                  select_is_heading(boxes[block->container].element)),
            .words = text->words,
            .title_words = text->title_words,
            .first_person_words = text->topics[TOPIC_FIRST_PERSON],
            .notice_words = text->topics[TOPIC_LEGAL] + text->topics[TOPIC_SUBSCRIBE] +
                            text->topics[TOPIC_SCRIPTING] + text->topics[TOPIC_SHOP],
            .post_words = text->size < 60 ? text->topics[TOPIC_COMMENT] + text->topics[TOPIC_REVIEW] : 0,
            .review_words = text->size < 60 ? text->topics[TOPIC_REVIEW] : 0,
            .description_pairs = text->description_pairs,
            .repeated_words = text->repeated_words,
        };
        add_totals(&boxes[block->box].totals, &totals);
        boxes[block->box].first_block = index;
    }
    for (uint32_t index = outline->box_count; index-- > 1;) {
        select_box *parent = &boxes[boxes[index].parent];
        add_totals(&parent->totals, &boxes[index].totals);
        if (boxes[index].first_block < parent->first_block) parent->first_block = boxes[index].first_block;
    }
    for (uint32_t index = 1; index < outline->box_count; index++) {
        select_box *box = &boxes[index];
        const select_box *parent = &boxes[box->parent];
        box->outer = parent->totals.blocks > box->totals.blocks ? box->parent : parent->outer;
        // A heading may wrap its text in a `div`.
        if (select_is_heading(box->element) && box->totals.blocks == 1 && !box->is_inline) {
            uint32_t *container = &outline->blocks[box->first_block].container;
            if (boxes[*container].element != MOCRA_HTML_PRE) *container = index;
        }
    }
}

int mocra_select_outline_init(select_outline *outline, const mocra_html_tree *tree) {
    const mocra_html_tags *tags = mocra_html_tree_tags(tree);
    if (tags == NULL) return -ENOMEM;
    *outline = (select_outline){.tree = tree, .box_count = 1};
    outline->boxes = malloc(tags->element_count * sizeof *outline->boxes);
    outline->block_of = malloc(tree->count * sizeof *outline->block_of);
    builder *builder = calloc(1, sizeof *builder);
    bool is_built = outline->boxes != NULL && outline->block_of != NULL && builder != NULL;
    if (is_built) {
        memset(outline->block_of, 0xff, tree->count * sizeof *outline->block_of);
        outline->boxes[0] = (select_box){0};
        builder->outline = outline;
        builder->classifier.hints = mocra_select_hints();
        builder->classifier.source = tree->data;
        builder->classifier.tags = tags;
        mocra_select_vocabulary_init(&builder->vocabulary, tree);
        builder->classifier.end = builder->vocabulary.end;
        mocra_select_read_head(outline, &builder->vocabulary);
        is_built = walk(builder);
    }
    free(builder);
    if (!is_built) {
        mocra_select_outline_free(outline);
        return -ENOMEM;
    }
    sum_up(outline);
    return 0;
}

void mocra_select_outline_free(select_outline *outline) {
    free(outline->boxes);
    free(outline->blocks);
    free(outline->block_of);
}
