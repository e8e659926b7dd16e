// Builds a tree from XML 1.0. See mocra_html_tree.h.
//
// Many feeds are not well-formed, and libxml2's recovery mode drops their bare ampersands and HTML entities.
// This parser keeps that text. It skips the document type declaration and never loads anything.
#include <string.h>

#include "bytes.h"
#include "nodes.h"

// Elements that are nested more deeply become siblings.
enum { DEPTH_MAX = 512 };

typedef struct parser {
    mocra_html_tree *tree;
    const uint8_t *data;
    uint32_t length;
    uint32_t at;
    uint32_t open;
    uint32_t depth;
    // Bounds the total search for the start tags of mismatched end tags.
    uint32_t recovery_steps_left;
    bool follows_comment;
} parser;

static parser new_parser(const uint8_t *data, size_t length) {
    uint32_t bounded = length < UINT32_MAX ? (uint32_t)length : UINT32_MAX - 1;
    return (parser){.data = data, .length = bounded, .recovery_steps_left = bounded};
}

static bool take(parser *parser, const char *text) {
    size_t length = strlen(text);
    if (parser->length - parser->at < length || memcmp(parser->data + parser->at, text, length) != 0)
        return false;
    parser->at += (uint32_t)length;
    return true;
}

// Moves past `end`, or to the end of the document, and returns what came before it.
static mocra_html_range take_until(parser *parser, const char *end) {
    const uint8_t *found = memmem(parser->data + parser->at, parser->length - parser->at, end, strlen(end));
    mocra_html_range range = {parser->at, found != NULL ? (uint32_t)(found - parser->data) : parser->length};
    parser->at = range.end;
    take(parser, end);
    return range;
}

static void skip_spaces(parser *parser) {
    while (parser->at < parser->length && is(parser->data[parser->at], SPACE)) parser->at++;
}

static bool skip_string(parser *parser) {
    const char *quote = take(parser, "\"") ? "\"" : take(parser, "'") ? "'" : NULL;
    if (quote != NULL) take_until(parser, quote);
    return quote != NULL;
}

// A comment or a processing instruction.
static bool skip_comment(parser *parser) {
    const char *end = take(parser, "<!--") ? "-->" : take(parser, "<?xml ") ? ">" : NULL;
    if (end == NULL && take(parser, "<?")) end = "?>";
    if (end != NULL) take_until(parser, end);
    return end != NULL;
}

// A declaration such as DOCTYPE, with its internal subset.
static bool skip_declaration(parser *parser) {
    if (!take(parser, "<!")) return false;
    bool is_in_subset = false;
    while (parser->at < parser->length) {
        if (skip_comment(parser) || skip_string(parser)) continue;
        uint8_t byte = parser->data[parser->at++];
        if (byte == '[' || byte == ']') is_in_subset = byte == '[';
        if (byte == '>' && !is_in_subset) break;
    }
    return true;
}

static bool take_tag_opening(parser *parser) {
    if (parser->length - parser->at < 2) return false;
    uint8_t first = parser->data[parser->at + 1];
    return (is(first, LETTER) || first == '_' || first >= 0x80) && take(parser, "<");
}

static mocra_html_range take_name(parser *parser) {
    uint32_t start = parser->at;
    parser->at = find_end(parser->data, start, parser->length, ENDS_TAG_NAME);
    return (mocra_html_range){start, parser->at};
}

static void read_start_tag(parser *parser) {
    mocra_html_start start = {.space = MOCRA_HTML_SPACE_XML, .name = take_name(parser)};
    start.element =
        mocra_html_element_named(parser->data + start.name.start, start.name.end - start.name.start);
    while (parser->at < parser->length && parser->data[parser->at] != '>') {
        if (parser->data[parser->at++] != '=') continue;
        skip_spaces(parser);
        skip_string(parser);
    }
    bool is_empty = parser->data[parser->at - 1] == '/';
    start.attributes = (mocra_html_range){start.name.end, parser->at - is_empty};
    if (!take(parser, ">")) {
        parser->tree->is_malformed = true;
        return;
    }
    uint32_t element = html_tree_add_element(parser->tree, parser->open, 0, &start);
    if (is_empty) return;
    if (parser->depth == DEPTH_MAX) {
        parser->tree->is_malformed = true;
        return;
    }
    parser->open = element;
    parser->depth++;
}

static bool are_equal(const parser *parser, mocra_html_range one, mocra_html_range other) {
    if (one.end - one.start != other.end - other.start) return false;
    for (uint32_t i = 0; i < one.end - one.start; i++)
        if (lower(parser->data[one.start + i]) != lower(parser->data[other.start + i])) return false;
    return true;
}

// Closes the nearest open element of that name, and any left open inside it.
static void read_end_tag(parser *parser) {
    const mocra_html_node *nodes = parser->tree->nodes;
    mocra_html_range name = take_name(parser);
    take_until(parser, ">");
    for (uint32_t node = parser->open, depth = parser->depth; node != 0; node = nodes[node].parent, depth--) {
        if (are_equal(parser, nodes[node].content, name)) {
            parser->open = nodes[node].parent;
            parser->depth = depth - 1;
            return;
        }
        parser->tree->is_malformed = true;
        if (parser->recovery_steps_left == 0) return;
        parser->recovery_steps_left--;
    }
}

static void add_text(parser *parser, mocra_html_range text, mocra_html_form form) {
    if (parser->open == 0 || text.start == text.end) return;
    html_tree_add_text(parser->tree, parser->open, 0, text, form, parser->follows_comment, false);
    parser->follows_comment = false;
}

void html_tree_build_xml(mocra_html_tree *tree, size_t length) {
    parser parser = new_parser(tree->data, length);
    parser.tree = tree;
    while (parser.at < parser.length && !tree->is_cut) {
        if (take_tag_opening(&parser)) {
            read_start_tag(&parser);
        } else if (take(&parser, "</")) {
            read_end_tag(&parser);
        } else if (take(&parser, "<![CDATA[")) {
            add_text(&parser, take_until(&parser, "]]>"), MOCRA_HTML_FORM_RAW);
        } else if (skip_comment(&parser) || skip_declaration(&parser)) {
            parser.follows_comment = true;
        } else {
            uint32_t start = parser.at;
            parser.at = find_byte(parser.data, start + 1, parser.length, '<');
            // The rules for attributes leave an unescaped "&copy=1" in a URL alone.
            add_text(&parser, (mocra_html_range){start, parser.at}, MOCRA_HTML_FORM_ATTRIBUTE);
        }
    }
    if (parser.open != 0) tree->is_malformed = true;
}

mocra_html_range mocra_html_xml_root(const uint8_t *data, size_t length) {
    parser parser = new_parser(data, length);
    do skip_spaces(&parser);
    while (skip_comment(&parser) || skip_declaration(&parser));
    return take_tag_opening(&parser) ? take_name(&parser) : (mocra_html_range){0};
}
