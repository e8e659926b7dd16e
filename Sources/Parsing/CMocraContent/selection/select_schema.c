// See select_schema.h.
#include "select_schema.h"

#include <errno.h>
#include <stdlib.h>

#include "mocra_linked_data.h"
#include "select_text.h"

enum { NESTING_MAX = 16, SCRIPTS_MAX = 64 };

static bool names_content(byte_span name) {
    return span_is(name, "articlebody") || span_is(name, "recipeingredient") ||
           span_is(name, "ingredients") || span_is(name, "recipeinstructions") || span_is(name, "step") ||
           span_is(name, "acceptedanswer") || span_is(name, "suggestedanswer");
}

uint8_t mocra_select_read_microdata(mocra_html_name name, byte_span value) {
    if (name == MOCRA_NAME_ITEMTYPE)
        return MICRODATA_ITEM | (span_contains(value, "/product") ? MICRODATA_PRODUCT : 0);
    uint8_t bits = 0;
    for (size_t start = 0, end = 0; start < value.length; start = ++end) {
        while (end < value.length && value.data[end] > ' ') end++;
        byte_span property = {value.data + start, end - start};
        if (names_content(property)) bits |= MICRODATA_CONTENT;
        if (span_is(property, "description")) bits |= MICRODATA_DESCRIPTION;
    }
    return bits;
}

static byte_span source_of(const mocra_json_tree *json, uint32_t node) {
    return (byte_span){json->data + json->nodes[node].start, json->nodes[node].end - json->nodes[node].start};
}

// Removes tags in place, and returns the new length.
static size_t strip_tags(uint8_t *text, size_t length) {
    size_t kept = 0;
    bool is_in_tag = false;
    for (size_t at = 0; at < length; at++) {
        uint8_t byte = text[at];
        if (byte == '<' && at + 1 < length)
            is_in_tag |= text[at + 1] == '/' || (uint8_t)(span_lower(text[at + 1]) - 'a') < 26;
        if (!is_in_tag) text[kept++] = byte;
        if (byte == '>') is_in_tag = false;
    }
    return kept;
}

// Each step only shortens the string, and the NUL takes the place of its closing quote.
static void add_passage(select_passages *passages, byte_span string) {
    uint8_t *text = passages->letters + passages->length;
    size_t length = strip_tags(text, mocra_json_decode(string.data, string.length, text));
    length = mocra_select_copy_letters(text, length, text);
    text[length] = 0;
    if (length > 0) passages->length += length + 1;
}

// Reads the value of a property: a text, or steps, sections and answers that have one.
static void read_content(const mocra_json_tree *json, uint32_t node, unsigned depth, select_passages *out) {
    const mocra_json_node *nodes = json->nodes;
    if (nodes[node].kind == MOCRA_JSON_STRING) add_passage(out, source_of(json, node));
    if (depth == NESTING_MAX) return;
    for (uint32_t child = node + 1; child < nodes[node].next; child = nodes[child].next) {
        if (nodes[child].is_name) {
            byte_span name = source_of(json, child++);
            if (!span_is(name, "text") && !span_is(name, "itemlistelement")) continue;
        }
        read_content(json, child, depth + 1, out);
    }
}

static bool is_product(const mocra_json_tree *json, uint32_t object) {
    uint32_t type = mocra_json_member(json, object, (const uint8_t *)"@type", strlen("@type"));
    return type != 0 && span_contains(source_of(json, type), "product");
}

// Visits the page's own entities. Those in other properties, such as related products, have their own pages.
static void read_entities(const mocra_json_tree *json, uint32_t node, unsigned depth, select_passages *out) {
    const mocra_json_node *nodes = json->nodes;
    if (depth == NESTING_MAX) return;
    bool describes_product = nodes[node].kind == MOCRA_JSON_OBJECT && is_product(json, node);
    for (uint32_t child = node + 1; child < nodes[node].next; child = nodes[child].next) {
        if (nodes[child].is_name) {
            byte_span name = source_of(json, child++);
            if (names_content(name) || (describes_product && span_is(name, "description")))
                read_content(json, child, depth + 1, out);
            if (!span_is(name, "@graph") && !span_is(name, "mainentity")) continue;
        }
        read_entities(json, child, depth + 1, out);
    }
}

static int read_script(byte_span script, select_passages *passages) {
    linked_data data;
    int result = mocra_linked_data_init(&data, script.data, script.length);
    if (result != 0) return result == -ENOMEM ? result : 0;
    uint8_t *grown = realloc(passages->letters, passages->length + script.length);
    if (grown != NULL) {
        passages->letters = grown;
        read_entities(&data.json, 0, 0, passages);
    }
    mocra_linked_data_free(&data);
    return grown != NULL ? 0 : -ENOMEM;
}

int mocra_select_read_passages(const mocra_html_tree *tree, select_passages *passages) {
    int result = 0;
    const mocra_html_tags *tags = mocra_html_tree_built_tags(tree);
    for (uint32_t index = 0, scripts = 0; index < tags->listed_count && scripts < SCRIPTS_MAX && result == 0;
         index++) {
        uint32_t node = tags->listed[index];
        const mocra_html_node *item = &tree->nodes[node];
        if (item->element != MOCRA_HTML_SCRIPT || item->first_child == 0 ||
            !span_starts(span_of_value(tree, node, MOCRA_NAME_TYPE), "application/ld"))
            continue;
        scripts++;
        result = read_script(span_of(tree, tree->nodes[item->first_child].content), passages);
    }
    return result;
}
