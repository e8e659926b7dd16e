// Reads the metadata that a page declares in `title`, `meta`, `link` and `script` elements.
#include "metadata_date.h"
#include "metadata_facts.h"

enum { LANGUAGE_BYTES_MAX = 35, DATE_BYTES_MAX = 100 };

static const struct meta_name {
    const char *name;
    metadata_fact fact;
    metadata_rank rank;
} meta_names[] = {
    {"og:title", FACT_SHARED_TITLE, RANK_PREFERRED_TAG},
    {"twitter:title", FACT_SHARED_TITLE, RANK_TAG},
    {"dc.title", FACT_SHARED_TITLE, RANK_WEAK},
    {"citation_title", FACT_HEADLINE, RANK_TAG},
    {"author", FACT_AUTHOR, RANK_TAG},
    {"citation_author", FACT_AUTHOR, RANK_PREFERRED_TAG},
    {"article:author", FACT_AUTHOR, RANK_TAG},
    {"og:article:author", FACT_AUTHOR, RANK_TAG},
    {"dc.creator", FACT_AUTHOR, RANK_TAG},
    {"dcterms.creator", FACT_AUTHOR, RANK_TAG},
    {"parsely-author", FACT_AUTHOR, RANK_TAG},
    {"sailthru.author", FACT_AUTHOR, RANK_TAG},
    {"article:published_time", FACT_PUBLISHED, RANK_PREFERRED_TAG},
    {"og:article:published_time", FACT_PUBLISHED, RANK_PREFERRED_TAG},
    {"og:published_time", FACT_PUBLISHED, RANK_PREFERRED_TAG},
    {"citation_publication_date", FACT_PUBLISHED, RANK_TAG},
    {"citation_date", FACT_PUBLISHED, RANK_TAG},
    {"datepublished", FACT_PUBLISHED, RANK_TAG},
    {"dc.date.issued", FACT_PUBLISHED, RANK_TAG},
    {"dcterms.issued", FACT_PUBLISHED, RANK_TAG},
    {"dcterms.created", FACT_PUBLISHED, RANK_TAG},
    {"parsely-pub-date", FACT_PUBLISHED, RANK_TAG},
    {"date", FACT_PUBLISHED, RANK_WEAK},
    {"dc.date", FACT_PUBLISHED, RANK_WEAK},
    {"dcterms.date", FACT_PUBLISHED, RANK_WEAK},
    {"sailthru.date", FACT_PUBLISHED, RANK_WEAK},
    {"datecreated", FACT_PUBLISHED, RANK_WEAK},
    {"article:modified_time", FACT_MODIFIED, RANK_TAG},
    {"og:updated_time", FACT_MODIFIED, RANK_TAG},
    {"datemodified", FACT_MODIFIED, RANK_TAG},
    {"content-language", FACT_LANGUAGE, RANK_PREFERRED_TAG},
    {"og:locale", FACT_LANGUAGE, RANK_TAG},
    {"dc.language", FACT_LANGUAGE, RANK_WEAK},
    {"description", FACT_DESCRIPTION, RANK_DEFINITIVE},
    {"og:description", FACT_DESCRIPTION, RANK_PREFERRED_TAG},
    {"twitter:description", FACT_DESCRIPTION, RANK_TAG},
    {"og:site_name", FACT_SITE_NAME, RANK_DEFINITIVE},
    {"application-name", FACT_SITE_NAME, RANK_WEAK},
    {"og:url", FACT_CANONICAL, RANK_TAG},
    {"og:image", FACT_IMAGE, RANK_DEFINITIVE},
    {"og:image:url", FACT_IMAGE, RANK_PREFERRED_TAG},
    {"og:image:secure_url", FACT_IMAGE, RANK_PREFERRED_TAG},
    {"twitter:image", FACT_IMAGE, RANK_TAG},
    {"twitter:image:src", FACT_IMAGE, RANK_TAG},
};

// Keeps the first tag of a list, with hyphens, if it has the form of a BCP 47 tag.
static bool clean_language(metadata_text *text) {
    size_t length = 0, letters = 0;
    for (; length < text->length && text->data[length] != ',' && text->data[length] != ' '; length++) {
        if (text->data[length] == '_') text->data[length] = '-';
        uint8_t byte = span_lower(text->data[length]);
        bool is_letter = byte >= 'a' && byte <= 'z';
        if (!is_letter && byte != '-' && (byte < '0' || byte > '9')) return false;
        if (is_letter && letters == length) text->data[letters++] = byte;
    }
    text->length = length;
    return !span_starts(metadata_span(text), "utf") && (letters == 2 || letters == 3) &&
           length <= LANGUAGE_BYTES_MAX && (length == letters || text->data[letters] == '-');
}

static bool clean(const metadata_facts *facts, metadata_fact fact, metadata_text *value) {
    byte_span span = metadata_span(value);
    switch (fact) {
    case FACT_AUTHOR:
        return mocra_metadata_clean_author(value);
    case FACT_PUBLISHED:
    case FACT_MODIFIED:
        return span.length <= DATE_BYTES_MAX &&
               mocra_metadata_find_date(span, mocra_metadata_is_month_first(facts), value);
    case FACT_LANGUAGE:
        return clean_language(value);
    case FACT_CANONICAL:
    case FACT_IMAGE:
        // A truncated URL would point elsewhere, so reject it.
        return !value->is_cut && !span_starts(span, "data:") && !span_starts(span, "javascript:");
    default:
        return true;
    }
}

void mocra_metadata_offer(metadata_facts *facts, metadata_fact fact, metadata_rank rank,
                          metadata_text *value) {
    if (rank <= facts->ranks[fact] || value->length == 0 || !clean(facts, fact, value)) return;
    mocra_metadata_set(&facts->values[fact], metadata_span(value));
    facts->ranks[fact] = rank;
}

bool mocra_metadata_is_month_first(const metadata_facts *facts) {
    byte_span language = metadata_span(&facts->values[FACT_LANGUAGE]);
    return language.length == 0 || span_is(language, "en") || span_is(language, "en-us");
}

static struct meta_name meaning_of(byte_span name) {
    for (size_t index = 0; index < sizeof meta_names / sizeof *meta_names; index++)
        if (span_starts(name, meta_names[index].name) && name.length == strlen(meta_names[index].name))
            return meta_names[index];
    // Publishing systems have many names for it, such as "pubdate" and "publish-time".
    bool is_date = span_contains(name, "pub") && (span_contains(name, "date") || span_contains(name, "time"));
    return (struct meta_name){NULL, FACT_PUBLISHED, is_date ? RANK_WEAK : RANK_NONE};
}

// Scholarly pages have one element for each author.
static void add_author(metadata_text *authors, metadata_text *name) {
    if (!mocra_metadata_clean_author(name) || authors->length + name->length + 3 > METADATA_TEXT_BYTES_MAX ||
        mocra_metadata_overlap(metadata_span(name), metadata_span(authors)) == 100)
        return;
    bool has_comma = span_contains(metadata_span(name), ",");
    mocra_metadata_append(authors, (byte_span){(const uint8_t *)(has_comma ? "; " : ", "), 2});
    mocra_metadata_append(authors, metadata_span(name));
}

static void read_meta(const mocra_html_tree *tree, uint32_t node, metadata_facts *facts) {
    struct meta_name meaning = {0};
    bool is_microdata = false;
    mocra_html_range range = tree->nodes[node].attributes;
    mocra_html_attribute attribute;
    while (meaning.rank == RANK_NONE &&
           mocra_html_attribute_next(tree->data, &range.start, range.end, &attribute)) {
        byte_span name = span_of(tree, attribute.name);
        is_microdata = span_is(name, "itemprop");
        if (is_microdata || span_is(name, "name") || span_is(name, "property") || span_is(name, "http-equiv"))
            meaning = meaning_of(span_of(tree, attribute.value));
    }
    if (meaning.rank == RANK_NONE) return;
    // Microdata may describe any item in the page, such as a review.
    if (is_microdata && meaning.fact != FACT_PUBLISHED) meaning.rank = RANK_WEAK;
    metadata_text value;
    mocra_metadata_set_attribute(&value, tree, node, "content");
    if (meaning.fact == FACT_AUTHOR && meaning.rank == RANK_PREFERRED_TAG &&
        facts->ranks[FACT_AUTHOR] == meaning.rank)
        add_author(&facts->values[FACT_AUTHOR], &value);
    mocra_metadata_offer(facts, meaning.fact, meaning.rank, &value);
}

int mocra_metadata_read_declared(const mocra_html_tree *tree, metadata_facts *facts) {
    metadata_text value;
    for (uint32_t node = 1; node < tree->count; node++) {
        const mocra_html_node *item = &tree->nodes[node];
        if (item->is_text || item->space != MOCRA_HTML_SPACE_HTML) continue;
        if (item->element == MOCRA_HTML_META) {
            read_meta(tree, node, facts);
        } else if (item->element == MOCRA_HTML_HTML) {
            if (!mocra_metadata_set_attribute(&value, tree, node, "lang"))
                mocra_metadata_set_attribute(&value, tree, node, "xml:lang");
            mocra_metadata_offer(facts, FACT_LANGUAGE, RANK_DEFINITIVE, &value);
        } else if (item->element == MOCRA_HTML_TITLE && facts->ranks[FACT_TITLE] == RANK_NONE) {
            mocra_metadata_set_node(&value, tree, node);
            mocra_metadata_offer(facts, FACT_TITLE, RANK_TAG, &value);
        } else if (item->element == MOCRA_HTML_LINK) {
            if (!span_is(span_of_attribute(tree, node, "rel"), "canonical")) continue;
            mocra_metadata_set_attribute(&value, tree, node, "href");
            mocra_metadata_offer(facts, FACT_CANONICAL, RANK_DEFINITIVE, &value);
        } else if (item->element == MOCRA_HTML_SCRIPT && item->first_child != 0 &&
                   tree->nodes[item->first_child].is_text &&
                   span_contains(span_of_attribute(tree, node, "type"), "json") &&
                   span_starts(span_of_attribute(tree, node, "type"), "application/ld")) {
            byte_span script = span_of(tree, tree->nodes[item->first_child].content);
            int result = mocra_metadata_read_linked(script, facts);
            if (result != 0) return result;
        }
    }
    return 0;
}
