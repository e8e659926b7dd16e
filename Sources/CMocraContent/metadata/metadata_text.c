// See metadata_text.h.
#include "metadata_text.h"

#include "../selection/select_element.h"

enum { SOURCE_BYTES_MAX = 2 * METADATA_TEXT_BYTES_MAX, NODES_MAX = 100, WORD_SET_BITS = 13 };

// The length of the well-formed sequence at the start (Unicode, table 3-7), or 0.
static size_t sequence_length(byte_span bytes) {
    uint8_t first = bytes.data[0];
    if (first < 0x80) return 1;
    size_t size = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    if (first < 0xc2 || first > 0xf4 || size > bytes.length) return 0;
    uint8_t low = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
    uint8_t high = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
    if (bytes.data[1] < low || bytes.data[1] > high) return 0;
    for (size_t at = 2; at < size; at++)
        if ((bytes.data[at] & 0xc0) != 0x80) return 0;
    return size;
}

// White space and control characters.
static bool is_gap(byte_span character) {
    const uint8_t *data = character.data;
    if (character.length == 1) return data[0] <= ' ' || data[0] == 0x7f;
    if (character.length == 2) return data[0] == 0xc2 && data[1] <= 0xa0;
    if (data[0] == 0xe2 && data[1] == 0x80)
        return data[2] <= 0x8b || data[2] == 0xa8 || data[2] == 0xa9 || data[2] == 0xaf;
    return span_is(character, "\xe3\x80\x80") || span_is(character, "\xef\xbb\xbf");
}

void mocra_metadata_append(metadata_text *text, byte_span bytes) {
    while (bytes.length > 0 && !text->is_cut) {
        size_t size = sequence_length(bytes);
        byte_span character = {bytes.data, size};
        if (size == 0) character = (byte_span){(const uint8_t *)"\xef\xbf\xbd", 3};
        bytes = span_from(bytes, size == 0 ? 1 : size);
        if (is_gap(character)) {
            text->has_gap = true;
        } else if (text->length + 1 + character.length > METADATA_TEXT_BYTES_MAX) {
            text->is_cut = true;
        } else {
            if (text->has_gap && text->length > 0) text->data[text->length++] = ' ';
            text->has_gap = false;
            for (size_t at = 0; at < character.length; at++) text->data[text->length++] = character.data[at];
        }
    }
}

void mocra_metadata_append_html(metadata_text *text, byte_span bytes, mocra_html_form form) {
    uint8_t decoded[SOURCE_BYTES_MAX * MOCRA_HTML_TEXT_GROWTH_MAX];
    size_t length = bytes.length;
    if (length > SOURCE_BYTES_MAX) {
        length = SOURCE_BYTES_MAX;
        while (length > SOURCE_BYTES_MAX - 3 && (bytes.data[length] & 0xc0) == 0x80) length--;
    }
    mocra_metadata_append(text,
                          (byte_span){decoded, mocra_html_text_decode(bytes.data, length, form, decoded)});
    text->is_cut |= length < bytes.length;
}

void mocra_metadata_set(metadata_text *text, byte_span bytes) {
    metadata_clear(text);
    memmove(text->data, bytes.data, bytes.length);
    text->length = bytes.length;
}

bool mocra_metadata_set_attribute(metadata_text *text, const mocra_html_tree *tree, uint32_t node,
                                  const char *name) {
    metadata_clear(text);
    mocra_metadata_append_html(text, span_of_attribute(tree, node, name), MOCRA_HTML_FORM_ATTRIBUTE);
    return text->length > 0;
}

static bool is_block(const mocra_html_node *node) {
    return !node->is_text && (mocra_html_traits[node->element] & MOCRA_HTML_SPECIAL) != 0 &&
           node->element != MOCRA_HTML_WBR;
}

// Documentation generators end headings with a link whose text is one sign.
static bool is_permalink(const mocra_html_tree *tree, const mocra_html_node *item) {
    if (item->element != MOCRA_HTML_A || item->first_child == 0 || item->first_child != item->last_child)
        return false;
    byte_span text = span_of(tree, tree->nodes[item->first_child].content);
    return span_is(text, "#") || span_is(text, "§") || span_is(text, "\uf0c1") || span_is(text, "&#xf0c1;") ||
           span_is(text, "&#61633;");
}

void mocra_metadata_set_node(metadata_text *text, const mocra_html_tree *tree, uint32_t root) {
    metadata_clear(text);
    uint32_t node = root;
    for (unsigned visited = 0; node != 0 && visited < NODES_MAX && !text->is_cut; visited++) {
        const mocra_html_node *item = &tree->nodes[node];
        text->has_gap |= is_block(item) || (item->previous != 0 && is_block(&tree->nodes[item->previous]));
        if (item->is_text) mocra_metadata_append_html(text, span_of(tree, item->content), item->form);
        bool skips = !item->is_text && node != root &&
                     (mocra_select_is_opaque(tree, node) || is_permalink(tree, item) ||
                      (item->element == MOCRA_HTML_BUTTON && text->length > 0));
        node = skips ? mocra_html_tree_skip(tree, node, root) : mocra_html_tree_next(tree, node, root);
    }
    text->is_cut |= node != 0;
}

byte_span mocra_metadata_trim(byte_span span, const char *set) {
    while (span.length > 0 && strchr(set, span.data[0]) != NULL) span = span_from(span, 1);
    while (span.length > 0 && strchr(set, span.data[span.length - 1]) != NULL) span.length--;
    return span;
}

// Removes the next word from valid UTF-8 and gives its hash. Returns false at the end.
static bool take_word(byte_span *span, uint32_t *hash) {
    size_t size = 0;
    for (*hash = 0; span->length > 0; *span = span_from(*span, 1)) {
        uint8_t byte = span_lower(span->data[0]);
        // Lead bytes 0xc2 and 0xe2 begin punctuation and symbols, and 0xe3 to 0xe9 kana and Han.
        bool is_ideograph = byte >= 0xe3 && byte <= 0xe9;
        bool is_letter = (byte >= 'a' && byte <= 'z') || (byte >= '0' && byte <= '9') ||
                         (byte >= 0xc3 && byte != 0xe2 && byte < 0xef) ||
                         (byte >= 0x80 && byte < 0xc0 && size > 0);
        if (size > 0 && (!is_letter || is_ideograph)) break;
        if (!is_letter) continue;
        *hash = (*hash + byte) * 0x9e3779b1u;
        size++;
    }
    return size > 0;
}

unsigned mocra_metadata_overlap(byte_span part, byte_span whole) {
    uint8_t set[(1 << WORD_SET_BITS) / 8] = {0};
    uint32_t hash;
    while (take_word(&whole, &hash)) {
        hash >>= 32 - WORD_SET_BITS;
        set[hash / 8] |= (uint8_t)(1 << hash % 8);
    }
    unsigned words = 0, shared = 0;
    for (; take_word(&part, &hash); words++) {
        hash >>= 32 - WORD_SET_BITS;
        shared += set[hash / 8] >> hash % 8 & 1;
    }
    return words == 0 ? 0 : 100 * shared / words;
}

size_t mocra_metadata_word_count(byte_span span) {
    size_t count = 0;
    for (uint32_t hash; take_word(&span, &hash);) count++;
    return count;
}
