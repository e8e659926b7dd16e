// Chooses a page's headline, without the site's name that titles often add.
#include <limits.h>

#include "../selection/select_element.h"
#include "metadata_facts.h"

enum { HEADINGS_MAX = 48, HEADLINE_BYTES_MAX = 500, TITLE_PARTS_MAX = 8, SITE_NAME_WORDS_MAX = 5 };

// The length of the separator, such as " | ", at the start of `text`, or 0.
static size_t separator_length(byte_span text) {
    static const char *const separators[] = {" | ",  " - ", " – ", " — ", " · ", " • ",
                                             " :: ", " » ", " / ", "｜",  "| "};
    for (size_t index = 0; index < sizeof separators / sizeof *separators; index++)
        if (span_starts(text, separators[index])) return strlen(separators[index]);
    return 0;
}

// Chinese titles are divided by a bare hyphen or underscore.
static size_t separator_at(byte_span title, size_t at) {
    bool follows_ideograph = at >= 3 && title.data[at - 3] >= 0xe3 && title.data[at - 3] < 0xf0;
    if (follows_ideograph && strchr("-_|", title.data[at]) != NULL) return 1;
    return separator_length(span_from(title, at));
}

// Whether the letters and digits of `text` spell part of the host name, as "The Example" does of
// theexample.org.
static bool spells_host(byte_span text, byte_span host) {
    char letters[64];
    size_t count = 0;
    for (size_t at = 0; at < text.length; at++) {
        uint8_t byte = span_lower(text.data[at]);
        if ((byte < 'a' || byte > 'z') && (byte < '0' || byte > '9') && byte != '.') continue;
        if (count == sizeof letters - 1) return false;
        letters[count++] = (char)byte;
    }
    letters[count] = '\0';
    return count >= 3 && count * 2 > text.length && span_contains(host, letters);
}

bool mocra_metadata_names_site(byte_span text, const metadata_facts *facts, byte_span host) {
    return metadata_same_words(text, metadata_span(&facts->values[FACT_SITE_NAME])) ||
           spells_host(text, host);
}

static byte_span without_site(byte_span title, const metadata_facts *facts, byte_span host) {
    size_t start = 0;
    for (size_t at = 1; at < title.length; at++) {
        size_t size = separator_at(title, at);
        if (size == 0) continue;
        byte_span before = {title.data + start, at - start}, after = span_from(title, at + size);
        if (start == 0 && after.length > 0 && mocra_metadata_names_site(before, facts, host)) {
            start = at + size;
        } else if (mocra_metadata_names_site(after, facts, host) || before.length >= after.length ||
                   (before.length >= 12 &&
                    (size == 1 || span_contains((byte_span){title.data + at, size}, "|") ||
                     before.length >= 24))) {
            return mocra_metadata_trim(before, " ");
        }
        at += size - 1;
    }
    return span_from(title, start);
}

// Documentation generators end headings with a link sign.
static byte_span without_permalink(byte_span heading) {
    if (heading.length > 2 && span_is(span_from(heading, heading.length - 2), "¶")) heading.length -= 2;
    if (heading.length > 2 && span_is(span_from(heading, heading.length - 2), " #")) heading.length -= 2;
    return mocra_metadata_trim(heading, " ");
}

// How well a heading agrees with the declared titles, from 0 to 200.
static unsigned agreement(byte_span heading, const byte_span titles[3]) {
    unsigned best = 0;
    for (size_t index = 0; index < 3; index++) {
        byte_span title = titles[index];
        // The titles are often missing or the same.
        if (title.length == 0 || (index > 0 && title.length == titles[index - 1].length &&
                                  memcmp(title.data, titles[index - 1].data, title.length) == 0))
            continue;
        unsigned both = mocra_metadata_overlap(heading, title) + mocra_metadata_overlap(title, heading);
        if (both > best) best = both;
    }
    return best;
}

static bool is_outside_main(const mocra_html_tree *tree, uint32_t node, bool has_main) {
    while (node != 0 && tree->nodes[node].element != MOCRA_HTML_MAIN) node = tree->nodes[node].parent;
    return has_main && node == 0;
}

// Whether the title is the heading, followed by the name of a manual as in "Timers: Reference Manual".
static bool starts_title(byte_span heading, byte_span title) {
    if (title.length <= heading.length || memcmp(title.data, heading.data, heading.length) != 0) return false;
    byte_span rest = span_from(title, heading.length);
    return span_starts(rest, ": ") || span_starts(rest, " (");
}

// The part of a title before its first separator, or all of it.
static byte_span first_part(byte_span title) {
    size_t at = title.length > 0;
    while (at < title.length && separator_at(title, at) == 0) at++;
    return (byte_span){title.data, at};
}

// Whether the heading is the last of a title's parts, where sites put their name.
static bool ends_title(byte_span heading, byte_span title) {
    for (size_t at = title.length; at-- > 1;) {
        size_t size = separator_at(title, at);
        if (size > 0) return metadata_same_words(heading, span_from(title, at + size));
    }
    return false;
}

typedef enum heading_place { PLACE_UNMARKED, PLACE_BANNER, PLACE_CONTENT } heading_place;

// The header of an article is no banner.
static heading_place place_of(const mocra_html_tree *tree, uint32_t node) {
    enum { DEPTH_MAX = 32 };
    heading_place place = PLACE_UNMARKED;
    for (unsigned depth = 0; node != 0 && depth < DEPTH_MAX; depth++, node = tree->nodes[node].parent) {
        uint8_t element = tree->nodes[node].element;
        if (element == MOCRA_HTML_MAIN || element == MOCRA_HTML_ARTICLE) return PLACE_CONTENT;
        if (element == MOCRA_HTML_HEADER || element == MOCRA_HTML_NAV ||
            span_is(span_of_attribute(tree, node, "id"), "header") ||
            span_is(span_of_attribute(tree, node, "role"), "banner"))
            place = PLACE_BANNER;
    }
    return place;
}

// Versions and words such as "manual" differ between a site's name in the title and in a heading.
static bool has_like_words(byte_span first, byte_span second) {
    return mocra_metadata_overlap(first, second) + mocra_metadata_overlap(second, first) >= 140;
}

// A title has the names of the page and of the site, in either order. If the first heading repeats one and
// the next heading of the content the other, returns the latter, which is the page's.
static uint32_t find_heading_below_site(const mocra_html_tree *tree, const uint8_t *keep, byte_span host,
                                        const metadata_facts *facts) {
    byte_span title = metadata_span(&facts->values[FACT_TITLE]);
    uint32_t headings[2] = {0, 0};
    for (uint32_t node = 1; node < tree->count && headings[1] == 0; node++) {
        const mocra_html_node *item = &tree->nodes[node];
        if (item->is_text || item->element < MOCRA_HTML_H1 || item->element > MOCRA_HTML_H3) continue;
        if (headings[0] == 0 && item->element == MOCRA_HTML_H1)
            headings[0] = node;
        else if (headings[0] != 0 && keep[node])
            headings[1] = node;
    }
    heading_place place = place_of(tree, headings[0]);
    if (headings[1] == 0 || place == PLACE_CONTENT) return 0;
    metadata_text site, own;
    mocra_metadata_set_node(&site, tree, headings[0]);
    mocra_metadata_set_node(&own, tree, headings[1]);
    byte_span name = metadata_span(&site), heading = without_permalink(metadata_span(&own));
    if (mocra_metadata_names_site(heading, facts, host)) return 0;
    bool is_banner = place == PLACE_BANNER;
    // Fewer titles begin with the site's name, so that needs more evidence.
    bool may_lead = is_banner && mocra_metadata_word_count(name) <= SITE_NAME_WORDS_MAX;
    for (size_t at = 1, cuts = 0; at < title.length && cuts < TITLE_PARTS_MAX; at++) {
        size_t size = is_banner && span_starts(span_from(title, at), ": ") ? 2 : separator_at(title, at);
        if (size == 0) continue;
        cuts++;
        byte_span before = {title.data, at}, after = span_from(title, at + size);
        if (metadata_same_words(heading, before) && has_like_words(name, after)) return headings[1];
        if (may_lead && metadata_same_words(heading, after) && has_like_words(name, before))
            return headings[1];
    }
    return 0;
}

uint32_t mocra_metadata_choose_headline(const mocra_html_tree *tree, const uint8_t *keep, byte_span host,
                                        metadata_facts *facts) {
    byte_span titles[3] = {
        without_site(metadata_span(&facts->values[FACT_SHARED_TITLE]), facts, host),
        without_site(metadata_span(&facts->values[FACT_HEADLINE]), facts, host),
        without_site(metadata_span(&facts->values[FACT_TITLE]), facts, host),
    };
    // Some sites give every page one title for sharing.
    if (titles[2].length > 0 &&
        mocra_metadata_overlap(titles[0], metadata_span(&facts->values[FACT_TITLE])) == 0 &&
        mocra_metadata_overlap(titles[0], titles[1]) == 0)
        titles[0].length = 0;
    byte_span declared = titles[0];
    for (size_t index = 1; index < 3; index++)
        if (titles[index].length > 0 &&
            (declared.length == 0 || mocra_metadata_names_site(declared, facts, host)))
            declared = titles[index];
    bool has_main = false, follows_site_name = false;
    for (uint32_t node = 1; node < tree->count && !has_main; node++)
        has_main = tree->nodes[node].element == MOCRA_HTML_MAIN;
    metadata_text text;
    uint32_t best = find_heading_below_site(tree, keep, host, facts);
    unsigned best_score = best != 0 ? UINT_MAX : 0, first_level = 0, lower_levels = 0;
    for (uint32_t node = 1; node < tree->count; node++) {
        const mocra_html_node *item = &tree->nodes[node];
        if (item->is_text || item->element < MOCRA_HTML_H1 || item->element > MOCRA_HTML_H3) continue;
        bool is_first_level = item->element == MOCRA_HTML_H1;
        if ((is_first_level ? ++first_level : ++lower_levels) > HEADINGS_MAX) continue;
        mocra_metadata_set_node(&text, tree, node);
        byte_span heading = without_permalink(metadata_span(&text));
        if (heading.length > HEADLINE_BYTES_MAX || mocra_metadata_word_count(heading) == 0) continue;
        unsigned score = agreement(heading, titles);
        if (score < 200 && declared.length > 0 && mocra_metadata_names_site(heading, facts, host)) continue;
        byte_span title = metadata_span(&facts->values[FACT_TITLE]);
        if (ends_title(heading, title) && (!keep[node] || is_outside_main(tree, node, has_main))) {
            follows_site_name = true;
            continue;
        }
        if (keep[node] && follows_site_name && metadata_same_words(heading, first_part(title))) score = 200;
        if (keep[node] && first_level == 0 && lower_levels == 1 && starts_title(heading, title)) score = 180;
        if (is_first_level)
            score += keep[node] ? 100 : 70;
        else if (score < 180)
            score = keep[node] && declared.length == 0;
        if (score > best_score) {
            best = node;
            best_score = score;
        }
    }
    if (best != 0 && (best_score >= 140 || declared.length == 0 ||
                      (keep[best] && mocra_metadata_names_site(declared, facts, host)))) {
        mocra_metadata_set_node(&text, tree, best);
        declared = without_permalink(metadata_span(&text));
    }
    mocra_metadata_set(&facts->values[FACT_HEADLINE], mocra_metadata_trim(declared, " |"));
    return best_score >= 100 ? best : 0;
}
