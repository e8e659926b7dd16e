// See select_head.h.
#include "select_head.h"

#include "select_bytes.h"

// More words would fill the vocabulary's hash set, so that any text would match.
enum { DESCRIPTION_WORDS_MAX = 400, DESCRIPTION_BYTES_MAX = 2000 };

typedef struct head {
    select_outline *outline;
    select_vocabulary *vocabulary;
    select_text description;
} head;

static void add_description(head *head, byte_span text) {
    if (head->description.words > DESCRIPTION_WORDS_MAX) return;
    size_t length = text.length < DESCRIPTION_BYTES_MAX ? text.length : DESCRIPTION_BYTES_MAX;
    mocra_select_count_text(head->vocabulary, SOURCE_DESCRIPTION, text.data, length, &head->description);
}

static void add_type(head *head, byte_span type) {
    bool *kinds = head->outline->kinds;
    kinds[PAGE_ARTICLE] |=
        span_is(type, "article") || span_is(type, "newsarticle") || span_is(type, "blogposting");
    kinds[PAGE_PRODUCT] |= span_is(type, "product") || span_is(type, "productgroup");
    kinds[PAGE_COLLECTION] |=
        span_is(type, "collectionpage") || span_is(type, "itemlist") || span_is(type, "product.group");
    kinds[PAGE_DISCUSSION] |= span_is(type, "discussionforumposting") || span_is(type, "qapage");
}

// Removes the next JSON string from `json` and returns it undecoded. At the end, `json` becomes empty.
static byte_span take_string(byte_span *json) {
    const uint8_t *quote = memchr(json->data, '"', json->length);
    size_t start = quote == NULL ? json->length : (size_t)(quote - json->data) + 1, end = start;
    while (end < json->length && json->data[end] != '"') {
        byte_lanes bytes = lanes_load(json->data + end, json->length - end);
        unsigned stops = lanes_between(bytes, '"', '"') | lanes_between(bytes, '\\', '\\');
        end += json->data[end] == '\\' ? 2 : (size_t)__builtin_ctz(stops | 1u << BYTE_LANES);
    }
    if (end > json->length) end = json->length;
    byte_span string = {json->data + start, end - start};
    *json = span_from(*json, end + (end < json->length));
    return string;
}

// These are only hints, so scanning for two keys is enough, and it works on invalid JSON too.
static void scan_linked_data(head *head, byte_span json) {
    head->outline->has_linked_data = true;
    bool is_product = false;
    while (json.length > 0) {
        byte_span key = take_string(&json);
        if (span_is(key, "@type")) {
            byte_span type = take_string(&json);
            add_type(head, type);
            if (span_starts(type, "product") || span_is(type, "review"))
                is_product = span_starts(type, "product");
        } else if (is_product && span_is(key, "description")) {
            add_description(head, take_string(&json));
        }
    }
}

void mocra_select_read_head(select_outline *outline, select_vocabulary *vocabulary) {
    const mocra_html_tree *tree = outline->tree;
    head head = {.outline = outline, .vocabulary = vocabulary};
    select_text title = {0};
    const mocra_html_tags *tags = mocra_html_tree_built_tags(tree);
    for (uint32_t index = 0; index < tags->listed_count; index++) {
        uint32_t node = tags->listed[index];
        const mocra_html_node *item = &tree->nodes[node];
        if (item->space != MOCRA_HTML_SPACE_HTML) continue;
        if (item->element == MOCRA_HTML_TITLE && item->first_child != 0 && title.words == 0) {
            byte_span text = span_of(tree, tree->nodes[item->first_child].content);
            mocra_select_count_text(vocabulary, SOURCE_TITLE, text.data, text.length, &title);
        } else if (item->element == MOCRA_HTML_SCRIPT && item->first_child != 0) {
            if (span_starts(span_of_value(tree, node, MOCRA_NAME_TYPE), "application/ld"))
                scan_linked_data(&head, span_of(tree, tree->nodes[item->first_child].content));
        } else if (item->element == MOCRA_HTML_BODY) {
            outline->body_genres = mocra_select_genres(span_of_value(tree, node, MOCRA_NAME_CLASS));
        } else if (item->element == MOCRA_HTML_LINK) {
            if (!outline->address.is_known && span_is(span_of_value(tree, node, MOCRA_NAME_REL), "canonical"))
                outline->address = mocra_select_read_address(span_of_value(tree, node, MOCRA_NAME_HREF));
        } else if (item->element == MOCRA_HTML_META) {
            byte_span name = span_of_value(tree, node, MOCRA_NAME_PROPERTY);
            if (name.length == 0) name = span_of_value(tree, node, MOCRA_NAME_NAME);
            if (span_is(name, "description") || span_is(name, "og:description"))
                add_description(&head, span_of_value(tree, node, MOCRA_NAME_CONTENT));
            if (span_is(name, "og:url") && !outline->address.is_known)
                outline->address = mocra_select_read_address(span_of_value(tree, node, MOCRA_NAME_CONTENT));
            if (span_is(name, "og:type")) add_type(&head, span_of_value(tree, node, MOCRA_NAME_CONTENT));
        }
    }
    outline->title_words = title.words;
}
