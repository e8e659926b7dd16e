// See mocra_html_tags.h.
#include <stdlib.h>

#include "attributes.h"
#include "mocra_html_tags.h"
#include "mocra_markup_cache.h"

enum { NOT_INDEXED = -1, RECENT_BITS = 10, CAPACITY_MIN = 64 };

typedef struct indexer {
    const mocra_html_tree *tree;
    mocra_html_tags *index;
    uint32_t tag_capacity;
    uint32_t attribute_count;
    uint32_t attribute_capacity;
    uint32_t listed_capacity;
} indexer;

static const bool is_listed[MOCRA_HTML_ELEMENTS_END] = {
    [MOCRA_HTML_HTML] = true, [MOCRA_HTML_BODY] = true, [MOCRA_HTML_BASE] = true,   [MOCRA_HTML_TITLE] = true,
    [MOCRA_HTML_META] = true, [MOCRA_HTML_LINK] = true, [MOCRA_HTML_SCRIPT] = true, [MOCRA_HTML_MAIN] = true,
    [MOCRA_HTML_H1] = true,   [MOCRA_HTML_H2] = true,   [MOCRA_HTML_H3] = true,
};

const char *mocra_html_name_text(mocra_html_name name) {
#define TEXT_ROW(NAME, SWIFT, TEXT) TEXT,
    static const char *const texts[] = {MOCRA_HTML_INDEXED_NAMES(TEXT_ROW) "data-test"};
#undef TEXT_ROW
    return texts[name];
}

mocra_html_range mocra_html_tree_read_value(const mocra_html_tree *tree, uint32_t node,
                                            mocra_html_name name) {
    mocra_html_range value = {0, 0};
    const char *text = mocra_html_name_text(name);
    mocra_html_tree_attribute(tree, node, text, strlen(text), &value);
    return value;
}

MOCRA_INLINE int name_of(const uint8_t *name, size_t length) {
#define NAME_ROW(NAME, SWIFT, TEXT)                                                     \
    if (length == sizeof(TEXT) - 1 && lanes_match(name, (const uint8_t *)TEXT, length)) \
        return MOCRA_NAME_##NAME;
    // The compiler keeps only the names of each case's length.
#define LENGTH_CASE(LENGTH)                \
    case LENGTH:                           \
        MOCRA_HTML_INDEXED_NAMES(NAME_ROW) \
        break;
    switch (length) {
        LENGTH_CASE(2)
        LENGTH_CASE(3)
        LENGTH_CASE(4)
        LENGTH_CASE(5)
        LENGTH_CASE(6)
        LENGTH_CASE(7)
        LENGTH_CASE(8)
        LENGTH_CASE(9)
        LENGTH_CASE(10)
    default:
        MOCRA_HTML_INDEXED_NAMES(NAME_ROW)
    }
#undef LENGTH_CASE
#undef NAME_ROW
    return length >= 9 && lanes_match(name, (const uint8_t *)"data-test", 9) ? MOCRA_NAME_DATA_TEST
                                                                             : NOT_INDEXED;
}

// Returns NULL, and leaves the array as it is, if memory has run out.
static void *grown(void *array, uint32_t *capacity, size_t size) {
    if (*capacity > UINT32_MAX / 2) return NULL;
    *capacity += *capacity / 2;
    return realloc(array, *capacity * size);
}

static bool add_tag(indexer *indexer, mocra_html_range attributes) {
    mocra_html_tags *index = indexer->index;
    if (index->count == indexer->tag_capacity) {
        mocra_html_tag *tags = grown(index->tags, &indexer->tag_capacity, sizeof *tags);
        if (tags == NULL) return false;
        index->tags = tags;
    }
    const uint8_t *data = indexer->tree->data;
    uint64_t names = 0;
    uint32_t count = indexer->attribute_count, at = attributes.start;
    // An attribute has over two bytes, so only reopened formatting elements can reach the tree's limit.
    if (count >= indexer->tree->count_max) at = attributes.end;
    while (at != attributes.end && data[at] != '>') {
        mocra_html_attribute found;
        if (!next_plain_attribute(data, &at, attributes.end, &found)) {
            // These copies let the usual form stay in registers.
            mocra_html_attribute other;
            uint32_t place = at;
            if (!html_next_other_attribute(data, &place, attributes.end, &other)) break;
            at = place;
            found = other;
        }
        int name = name_of(data + found.name.start, found.name.end - found.name.start);
        if (name == NOT_INDEXED) continue;
        if (count == indexer->attribute_capacity) {
            void *larger = grown(index->attributes, &indexer->attribute_capacity, sizeof *index->attributes);
            if (larger == NULL) return false;
            index->attributes = larger;
        }
        index->attributes[count++] = (mocra_html_indexed_attribute){(mocra_html_name)name, found.value};
        names |= UINT64_C(1) << name;
    }
    index->tags[index->count++] = (mocra_html_tag){names, indexer->attribute_count, count};
    indexer->attribute_count = count;
    return true;
}

static bool list(indexer *indexer, uint32_t node) {
    mocra_html_tags *index = indexer->index;
    if (index->listed_count == indexer->listed_capacity) {
        uint32_t *listed = grown(index->listed, &indexer->listed_capacity, sizeof *listed);
        if (listed == NULL) return false;
        index->listed = listed;
    }
    index->listed[index->listed_count++] = node;
    return true;
}

static bool add_tags(indexer *indexer) {
    // The latest node with each hash of a tag's bytes.
    uint32_t recent[1 << RECENT_BITS] = {0}, *numbers = indexer->index->numbers;
    const mocra_html_node *nodes = indexer->tree->nodes;
    const uint8_t *data = indexer->tree->data;
    numbers[0] = 0;
    for (uint32_t node = 1, count = indexer->tree->count; node < count; node++) {
        const mocra_html_node *item = &nodes[node];
        numbers[node] = 0;
        if (item->is_text) continue;
        indexer->index->element_count++;
        if (is_listed[item->element] && !list(indexer, node)) return false;
        // An implied element has no tag, and `html` and `body` may have the attributes of another.
        if (item->content.end == item->attributes.start && item->content.start < item->content.end) {
            const uint8_t *own = data + item->content.start;
            uint32_t length = item->attributes.end - item->content.start;
            uint32_t *slot = &recent[markup_hash(own, length) >> (64 - RECENT_BITS)];
            const mocra_html_node *other = &nodes[*slot];
            if (other->attributes.end - other->content.start == length && other->element == item->element &&
                markup_equals(own, data + other->content.start, length)) {
                numbers[node] = numbers[*slot];
                continue;
            }
            *slot = node;
        }
        numbers[node] = indexer->index->count;
        if (!add_tag(indexer, item->attributes)) return false;
    }
    return true;
}

static mocra_html_tags *build(const mocra_html_tree *tree) {
    mocra_html_tags *index = malloc(sizeof *index + tree->count * sizeof *index->numbers);
    if (index == NULL) return NULL;
    indexer indexer = {
        .tree = tree,
        .index = index,
        .tag_capacity = tree->count / 8 + CAPACITY_MIN,
        .attribute_capacity = tree->count / 4 + CAPACITY_MIN,
        .listed_capacity = 2 * CAPACITY_MIN,
    };
    index->tags = malloc(indexer.tag_capacity * sizeof *index->tags);
    index->attributes = malloc(indexer.attribute_capacity * sizeof *index->attributes);
    index->listed = malloc(indexer.listed_capacity * sizeof *index->listed);
    if (index->tags != NULL && index->attributes != NULL && index->listed != NULL) {
        index->tags[0] = (mocra_html_tag){0};
        index->count = index->element_count = 1;
        index->listed_count = 0;
        if (add_tags(&indexer)) return index;
    }
    mocra_html_tags_free(index);
    return NULL;
}

const mocra_html_tags *mocra_html_tree_tags(const mocra_html_tree *tree) {
    if (mocra_html_tree_built_tags(tree) == NULL) {
        mocra_html_tags *index = build(tree), *none = NULL, **place = &((mocra_html_tree *)tree)->tags;
        if (!__atomic_compare_exchange_n(place, &none, index, false, __ATOMIC_RELEASE, __ATOMIC_RELAXED))
            mocra_html_tags_free(index);
    }
    return mocra_html_tree_built_tags(tree);
}

void mocra_html_tags_free(mocra_html_tags *tags) {
    if (tags == NULL) return;
    free(tags->tags);
    free(tags->attributes);
    free(tags->listed);
    free(tags);
}
