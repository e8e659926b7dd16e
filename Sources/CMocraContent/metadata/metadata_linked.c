// Reads schema.org metadata from JSON-LD.
#include <errno.h>

#include "mocra_linked_data.h"
#include "metadata_facts.h"

// Following a reference searches the whole script, so the limits keep the cost linear.
enum { ENTITIES_MAX = 64, REFERENCES_MAX = 32, AUTHORS_MAX = 16, STRING_BYTES_MAX = 4096, NESTING_MAX = 4 };

typedef struct reader {
    mocra_json_tree json;
    metadata_facts *facts;
    unsigned entities;
    unsigned references;
} reader;

// Here and below, node 0 stands for a missing value, except where the root is passed to `read_entities`.
static bool has_kind(const reader *reader, uint32_t node, mocra_json_kind kind) {
    return node != 0 && reader->json.nodes[node].kind == kind;
}

static uint32_t member(const reader *reader, uint32_t object, const char *name) {
    if (reader->json.nodes[object].kind != MOCRA_JSON_OBJECT) return 0;
    return mocra_json_member(&reader->json, object, (const uint8_t *)name, strlen(name));
}

static byte_span raw(const reader *reader, uint32_t node) {
    const mocra_json_node *item = &reader->json.nodes[node];
    return (byte_span){reader->json.data + item->start, node == 0 ? 0 : item->end - item->start};
}

static uint32_t first_of(const reader *reader, uint32_t node) {
    if (!has_kind(reader, node, MOCRA_JSON_ARRAY)) return node;
    return reader->json.nodes[node].count > 0 ? node + 1 : 0;
}

// Publishers often escape these strings as HTML too.
static void read_string(const reader *reader, uint32_t node, metadata_text *out) {
    metadata_clear(out);
    byte_span text = raw(reader, node);
    if (!has_kind(reader, node, MOCRA_JSON_STRING) || text.length > STRING_BYTES_MAX) return;
    uint8_t decoded[STRING_BYTES_MAX];
    size_t length = mocra_json_decode(text.data, text.length, decoded);
    mocra_metadata_append_html(out, (byte_span){decoded, length}, MOCRA_HTML_FORM_ATTRIBUTE);
}

// The member `name` of the object that has the `@id` of `object`.
static uint32_t referenced_member(reader *reader, uint32_t object, const char *name) {
    byte_span wanted = raw(reader, member(reader, object, "@id"));
    if (wanted.length == 0 || reader->references == REFERENCES_MAX) return 0;
    reader->references++;
    for (uint32_t node = 0; node < reader->json.count; node++) {
        uint32_t identifier = member(reader, node, "@id");
        byte_span found = raw(reader, identifier);
        if (!has_kind(reader, identifier, MOCRA_JSON_STRING) || found.length != wanted.length ||
            memcmp(found.data, wanted.data, found.length) != 0)
            continue;
        uint32_t value = member(reader, node, name);
        if (value != 0) return value;
    }
    return 0;
}

// Reads a string, or the member `name` of an object or of the object it refers to. A list gives its first.
static void read_value(reader *reader, uint32_t node, const char *name, metadata_text *out) {
    node = first_of(reader, node);
    if (has_kind(reader, node, MOCRA_JSON_OBJECT)) {
        uint32_t value = member(reader, node, name);
        node = first_of(reader, value != 0 ? value : referenced_member(reader, node, name));
    }
    read_string(reader, node, out);
}

static void offer(reader *reader, uint32_t node, const char *name, metadata_fact fact, metadata_rank rank) {
    if (rank <= reader->facts->ranks[fact]) return;
    metadata_text value;
    read_value(reader, node, name, &value);
    mocra_metadata_offer(reader->facts, fact, rank, &value);
}

static void offer_authors(reader *reader, uint32_t list, metadata_rank rank) {
    if (rank <= reader->facts->ranks[FACT_AUTHOR]) return;
    uint32_t count = has_kind(reader, list, MOCRA_JSON_ARRAY) ? reader->json.nodes[list].count : 1;
    uint32_t node = first_of(reader, list);
    metadata_text names, name;
    metadata_clear(&names);
    for (uint32_t index = 0; index < count && index < AUTHORS_MAX; index++) {
        read_value(reader, node, "name", &name);
        node = reader->json.nodes[node].next;
        if (!mocra_metadata_clean_author(&name) ||
            mocra_metadata_overlap(metadata_span(&name), metadata_span(&names)) == 100)
            continue;
        if (names.length > 0) mocra_metadata_append(&names, (byte_span){(const uint8_t *)", ", 2});
        mocra_metadata_append(&names, metadata_span(&name));
    }
    if (names.length == 0) return;
    mocra_metadata_set(&reader->facts->values[FACT_AUTHOR], metadata_span(&names));
    reader->facts->ranks[FACT_AUTHOR] = rank;
}

// An article or the like outranks the page that carries it. Other types, such as Person, describe neither.
static metadata_rank rank_of(byte_span type) {
    static const char *const works[] = {"article",  "blogposting", "forumposting", "mediaposting",
                                        "question", "recipe",      "report"};
    static const char *const others[] = {"page", "product", "review", "howto", "creativework", "blog"};
    for (size_t index = 0; index < sizeof works / sizeof *works; index++)
        if (span_contains(type, works[index])) return RANK_LINKED_WORK;
    for (size_t index = 0; index < sizeof others / sizeof *others; index++)
        if (span_contains(type, others[index])) return RANK_LINKED_PAGE;
    return span_contains(type, "videoobject") ? RANK_WEAK : RANK_NONE;
}

static void read_entity(reader *reader, uint32_t entity) {
    byte_span type = raw(reader, member(reader, entity, "@type"));
    if (span_contains(type, "website"))
        offer(reader, member(reader, entity, "name"), "@value", FACT_SITE_NAME, RANK_LINKED_WORK);
    metadata_rank rank = rank_of(type);
    if (rank == RANK_NONE) return;
    uint32_t headline = member(reader, entity, "headline");
    if (headline == 0 && (rank == RANK_LINKED_WORK || span_is(type, "product")))
        headline = member(reader, entity, "name");
    offer(reader, headline, "@value", FACT_HEADLINE, rank);
    offer_authors(reader, member(reader, entity, "author"), rank);
    offer(reader, member(reader, entity, "datePublished"), "@value", FACT_PUBLISHED, rank);
    offer(reader, member(reader, entity, "dateCreated"), "@value", FACT_PUBLISHED, rank);
    offer(reader, member(reader, entity, "uploadDate"), "@value", FACT_MODIFIED, RANK_WEAK);
    offer(reader, member(reader, entity, "dateModified"), "@value", FACT_MODIFIED, rank);
    offer(reader, member(reader, entity, "inLanguage"), "alternateName", FACT_LANGUAGE, rank);
    offer(reader, member(reader, entity, "description"), "@value", FACT_DESCRIPTION, rank);
    offer(reader, member(reader, entity, "publisher"), "name", FACT_SITE_NAME, RANK_LINKED_PAGE);
    offer(reader, member(reader, entity, "image"), "url", FACT_IMAGE, rank);
}

static void read_entities(reader *reader, uint32_t node, unsigned depth) {
    const mocra_json_node *nodes = reader->json.nodes;
    if (depth > NESTING_MAX || reader->entities == ENTITIES_MAX) return;
    if (nodes[node].kind == MOCRA_JSON_ARRAY) {
        for (uint32_t child = node + 1; child < nodes[node].next; child = nodes[child].next)
            read_entities(reader, child, depth + 1);
        return;
    }
    reader->entities++;
    read_entity(reader, node);
    uint32_t graph = member(reader, node, "@graph"), main = member(reader, node, "mainEntity");
    if (graph != 0) read_entities(reader, graph, depth + 1);
    // The main entities of an FAQPage are its questions, not the page's subject.
    if (has_kind(reader, main, MOCRA_JSON_OBJECT) &&
        !span_contains(raw(reader, member(reader, node, "@type")), "faqpage"))
        read_entities(reader, main, depth + 1);
}

int mocra_metadata_read_linked(byte_span script, metadata_facts *facts) {
    linked_data data;
    int result = mocra_linked_data_init(&data, script.data, script.length);
    if (result != 0) return result == -ENOMEM ? result : 0;
    read_entities(&(reader){.json = data.json, .facts = facts}, 0, 0);
    mocra_linked_data_free(&data);
    return 0;
}
