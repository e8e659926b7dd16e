// What a page declares about itself, before the sources are weighed against each other.
#ifndef MOCRA_METADATA_FACTS_H
#define MOCRA_METADATA_FACTS_H

#include "metadata_text.h"

typedef enum metadata_fact {
    // The `title` element.
    FACT_TITLE,
    // The title for sharing, as in Open Graph.
    FACT_SHARED_TITLE,
    FACT_HEADLINE,
    FACT_AUTHOR,
    FACT_PUBLISHED,
    FACT_MODIFIED,
    FACT_LANGUAGE,
    FACT_DESCRIPTION,
    FACT_SITE_NAME,
    FACT_CANONICAL,
    FACT_IMAGE,
    FACT_COUNT,
} metadata_fact;

// How far a source is trusted. Of two sources of one rank, the first in the page wins.
typedef enum metadata_rank {
    RANK_NONE,
    RANK_WEAK,
    RANK_LINKED_PAGE,
    RANK_TAG,
    RANK_PREFERRED_TAG,
    RANK_LINKED_WORK,
    RANK_DEFINITIVE,
} metadata_rank;

typedef struct metadata_facts {
    metadata_text values[FACT_COUNT];
    metadata_rank ranks[FACT_COUNT];
} metadata_facts;

// Stores the value if it is valid for the fact and outranks the present one. It may change `value`.
void mocra_metadata_offer(metadata_facts *facts, metadata_fact fact, metadata_rank rank,
                          metadata_text *value);

// Whether the page's language writes the month before the day.
bool mocra_metadata_is_month_first(const metadata_facts *facts);

// Reads `title`, `meta` and `link` elements and JSON-LD into zeroed facts. Returns 0 or -ENOMEM.
int mocra_metadata_read_declared(const mocra_html_tree *tree, metadata_facts *facts);

// Reads the text of one JSON-LD script. Invalid JSON is ignored. Returns 0 or -ENOMEM.
int mocra_metadata_read_linked(byte_span script, metadata_facts *facts);

// Whether the text is the site's declared name or spells its host name.
bool mocra_metadata_names_site(byte_span text, const metadata_facts *facts, byte_span host);

// Chooses among the declared titles and the page's headings, and stores the result as FACT_HEADLINE. Returns
// the heading that shows it, or 0.
uint32_t mocra_metadata_choose_headline(const mocra_html_tree *tree, const uint8_t *keep, byte_span host,
                                        metadata_facts *facts);

// Looks for a missing author and date in the visible page, near `heading` or the start of the main content.
void mocra_metadata_read_byline(const mocra_html_tree *tree, const uint8_t *keep, uint32_t heading,
                                byte_span host, metadata_facts *facts);

// The length of the words such as "Written by" or "Autor:" that begin a text in the page's language, or 0.
size_t mocra_metadata_lead_length(byte_span text, byte_span language);

// Reduces a byline to the names in it, and returns whether any remain.
bool mocra_metadata_clean_author(metadata_text *text);

#endif
