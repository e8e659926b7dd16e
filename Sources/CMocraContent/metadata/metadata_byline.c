// Finds the author and date in the visible page. A candidate scores by its markup and by its distance from
// the headline.
#include "../selection/select_element.h"
#include "metadata_date.h"
#include "metadata_facts.h"

// Each candidate's text is read, so their number is limited.
enum { CANDIDATES_MAX = 200, DATE_TEXT_BYTES_MAX = 120, NAME_WORDS_MAX = 8 };

// The search ends this many texts after the headline.
enum { DISTANCE_MAX = 600 };

typedef struct finding {
    metadata_text value;
    // Zero or less means that nothing was found.
    int score;
    unsigned candidates;

} finding;

typedef struct search {
    const mocra_html_tree *tree;
    byte_span language;
    bool is_month_first;
    // What the distance from the headline takes off a candidate's score.
    int penalty;
    finding author;
    finding date;
    metadata_text text;
    tag_cache tags;
    bool is_marker[TAG_CACHE_SLOTS + 1];
} search;

static bool may_win(search *search, finding *finding, int strength) {
    return strength - search->penalty > finding->score && ++finding->candidates <= CANDIDATES_MAX;
}

static void accept(search *search, finding *finding, int strength) {
    finding->score = strength - search->penalty;

    mocra_metadata_set(&finding->value, metadata_span(&search->text));
}

// A bit for each letter, whatever its case. Other bytes share these bits.
static inline uint32_t letters_of(const uint8_t *data, size_t length) {
    uint32_t letters = 0;
#pragma clang loop vectorize(disable)
    for (size_t at = 0; at < length; at++) letters |= UINT32_C(1) << (data[at] & 31);
    return letters;
}

// Inlined, so that the lengths and letters of the words become constants.
__attribute__((always_inline)) static inline bool has_any(byte_span text, const char *const *words) {
    uint32_t missing = ~letters_of(text.data, text.length);
    for (; *words != NULL; words++)
        if ((letters_of((const uint8_t *)*words, strlen(*words)) & missing) == 0 &&
            span_contains(text, *words))
            return true;
    return false;
}

// Judges `search->text`, given the markup or words around it.
static bool try_date(search *search, byte_span context, int strength) {
    static const char *const changes[] = {"updat", "modif", "edited", "更新", NULL};
    static const char *const others[] = {"join", "regist", "since", "注册", NULL};
    static const char *const origins[] = {"publish", "posted", "creat", "发布", "发表", NULL};
    byte_span text = metadata_span(&search->text);
    if (text.length > DATE_TEXT_BYTES_MAX || has_any(text, others) || has_any(context, others)) return false;
    if (!has_any(text, origins) && !has_any(context, origins))
        strength -= has_any(text, changes) || has_any(context, changes) ? 25 : 10;
    if (!mocra_metadata_find_date(text, search->is_month_first, &search->text)) return false;
    if (strength - search->penalty > search->date.score) accept(search, &search->date, strength);
    return true;
}

static bool try_author(search *search, int strength) {
    if (search->text.is_cut || !mocra_metadata_clean_author(&search->text) ||
        mocra_metadata_word_count(metadata_span(&search->text)) > NAME_WORDS_MAX)
        return false;
    accept(search, &search->author, strength);
    return true;
}

static bool is_small(uint8_t byte) {
    return byte >= 'a' && byte <= 'z';
}

static byte_span last_word(byte_span text) {
    size_t start = text.length;
    while (start > 0 && text.data[start - 1] != ' ') start--;
    return span_from(text, start);
}

// Two to four words without digits or signs, of which the first and the last are not in lower case.
static bool reads_as_full_name(byte_span text, bool may_be_one_word) {
    size_t words = mocra_metadata_word_count(text);
    byte_span last = last_word(text);
    if (words == 0 || words > 4 || last.length == 0) return false;
    for (size_t at = 0; at < text.length; at++)
        if (text.data[at] < 'A' && memchr(" .-'", text.data[at], 4) == NULL) return false;
    if (last.length == text.length) return may_be_one_word;
    return !is_small(text.data[0]) && !is_small(last.data[0]);
}

// Whether a capitalized phrase introduces the name in an element after it. A given name is capitalized too,
// so the element has to read as a name, and to stand out as a link or within the phrase's line.
static bool introduces(const search *search, uint32_t label, uint32_t element, uint32_t root) {
    const mocra_html_tree *tree = search->tree;
    const mocra_html_node *item = &tree->nodes[element];
    byte_span text = metadata_span(&search->text);
    const uint8_t *space = memchr(text.data, ' ', text.length - 1);
    if (text.data[text.length - 1] < 'A' || (space != NULL && !is_small(space[1])) ||
        mocra_html_traits[item->element] & MOCRA_HTML_SPECIAL)
        return false;
    bool is_link = item->element == MOCRA_HTML_A, is_in_line = item->previous == label;
    bool is_byline = span_contains(span_of(tree, tree->nodes[root].attributes), "byline");
    if (!is_link && !is_in_line && !is_byline) return false;
    metadata_text name;
    mocra_metadata_set_node(&name, tree, element);
    return reads_as_full_name(metadata_span(&name), is_link && is_in_line && is_byline);
}

// In any language, a text is a label if it ends in a colon. So is a short phrase before an element that is
// declared to be the name, in lower case before a link, or before a full name.
static bool is_label(const search *search, uint32_t label, uint32_t root) {
    enum { LABEL_WORDS_MAX = 3, NODES_MAX = 6 };
    const mocra_html_tree *tree = search->tree;
    byte_span text = metadata_span(&search->text);
    if (text.data[text.length - 1] == ':' ||
        (text.length > 3 && span_is(span_from(text, text.length - 3), "：")))
        return true;
    size_t words = mocra_metadata_word_count(text);
    if (!tree->nodes[label].is_text || words > LABEL_WORDS_MAX) return false;
    // A known label may have the name in its own text.
    size_t lead = mocra_metadata_lead_length(text, search->language);
    if (lead > 0 && lead < text.length) return false;
    uint32_t node = label;
    for (unsigned visited = 0; visited < NODES_MAX && (node = mocra_html_tree_next(tree, node, root)) != 0;
         visited++) {
        if (tree->nodes[node].is_text) continue;
        if (introduces(search, label, node, root)) return true;
        if (span_is(span_of_attribute(tree, node, "rel"), "author") ||
            span_is(span_of_attribute(tree, node, "itemprop"), "name"))
            return words <= 2;
        if (tree->nodes[node].element == MOCRA_HTML_A) return words <= 2 && is_small(text.data[0]);
    }
    return false;
}

// An element about an author may have a job title or biography too, so its parts are tried in order: the
// name is the first text or link that can be one.
static void read_author(search *search, uint32_t root, int strength) {
    const mocra_html_tree *tree = search->tree;
    uint32_t node = root;
    for (unsigned visited = 0; node != 0 && visited < 40; visited++) {
        const mocra_html_node *item = &tree->nodes[node];
        bool is_name = item->is_text || item->element == MOCRA_HTML_A;
        if (item->element == MOCRA_HTML_META && span_is(span_of_attribute(tree, node, "itemprop"), "name")) {
            mocra_metadata_set_attribute(&search->text, tree, node, "content");
            if (try_author(search, strength)) return;
        } else if (is_name) {
            mocra_metadata_set_node(&search->text, tree, node);
            if (search->text.length > 1 && !is_label(search, node, root) && try_author(search, strength))
                return;
        }
        bool skips = is_name || mocra_select_is_opaque(tree, node);
        node = skips ? mocra_html_tree_skip(tree, node, root) : mocra_html_tree_next(tree, node, root);
    }
}

static int author_strength(byte_span name, byte_span value) {
    static const char *const classes[] = {"author", "byline", "username", "user-name", "writer", NULL};
    static const char *const paths[] = {"/author/",  "/authors/", "/user/", "/users/", "/member",
                                        "/profile/", "/profile.", "/u/",    NULL};
    static const char *const other_paths[] = {"youtube", "bsky",    "login",    "sign",
                                              "regist",  "account", "password", NULL};
    if (span_is(name, "itemprop") || span_is(name, "rel")) return span_contains(value, "author") ? 110 : 0;
    if (span_is(name, "href"))
        return !has_any(value, paths) || has_any(value, other_paths) ? 0
               : span_contains(value, "/author")                     ? 105
                                                                     : 85;
    if (!span_is(name, "class") && !span_is(name, "id") && !span_is(name, "data-testid")) return 0;
    if (!has_any(value, classes) || span_contains(value, "authori")) return 0;
    // An identifier with a dot or colon names something in a program.
    if (span_is(name, "id") &&
        (span_contains(value, ".") || span_contains(value, ":") || span_contains(value, "writer")))
        return 0;
    return span_contains(value, "name") ? 105 : 95;
}

// Returns whether the tag may mark an author or a date.
static bool read_element(search *search, uint32_t node) {
    static const char *const date_classes[] = {"date", "publish", "timestamp", "posted", NULL};
    const mocra_html_tree *tree = search->tree;
    mocra_html_range range = tree->nodes[node].attributes;
    byte_span markup = span_of(tree, range);
    int strength = 0;
    bool is_date = span_is(span_of(tree, tree->nodes[node].content), "time");
    for (mocra_html_attribute attribute;
         mocra_html_attribute_next(tree->data, &range.start, range.end, &attribute);) {
        byte_span name = span_of(tree, attribute.name), value = span_of(tree, attribute.value);
        int found = 110 - search->penalty > search->author.score ? author_strength(name, value) : 0;
        if (found > strength) strength = found;
        is_date |= span_is(name, "datetime") ||
                   ((span_is(name, "class") || span_is(name, "itemprop")) && has_any(value, date_classes));
    }
    if (strength == 0 && !is_date) return false;
    // Classes such as "author-jane" on the page or article itself mark no byline.
    uint8_t element = tree->nodes[node].element;
    if (element == MOCRA_HTML_BODY || element == MOCRA_HTML_ARTICLE || element == MOCRA_HTML_MAIN)
        return true;
    // The anchor of a section or of a documented name, such as "StreamWriter", repeats its title.
    if (!is_date &&
        (element == MOCRA_HTML_SECTION || element == MOCRA_HTML_DT || select_is_heading(element)) &&
        author_strength((byte_span){(const uint8_t *)"class", 5}, span_of_attribute(tree, node, "class")) ==
            0 &&
        span_of_attribute(tree, node, "itemprop").length == 0)
        return true;
    if (strength > 0 && may_win(search, &search->author, strength)) read_author(search, node, strength);
    if (!is_date || !may_win(search, &search->date, 115)) return true;
    static const char *const holders[] = {"datetime", "content", "title"};
    for (size_t index = 0; index < 3; index++)
        if (mocra_metadata_set_attribute(&search->text, tree, node, holders[index]) &&
            try_date(search, markup, 115))
            return true;
    mocra_metadata_set_node(&search->text, tree, node);
    try_date(search, markup, 110);
    return true;
}

// Skips tags already known to mark no author or date. Valid only from the headline on, where the penalty
// never falls.
static void read_repeatable_element(search *search, uint32_t node) {
    uint32_t slot;
    if (!tag_cache_find(&search->tags, search->tree, node, &slot) || search->is_marker[slot])
        search->is_marker[slot] = read_element(search, node);
}

static bool has_year(byte_span text) {
    for (size_t at = 0; at + 1 < text.length; at++)
        if (memcmp(text.data + at, "20", 2) == 0 || memcmp(text.data + at, "19", 2) == 0) return true;
    return false;
}

// Whether a text goes on from a sentence, as "by" does in "a novel by".
static bool is_mid_sentence(const mocra_html_tree *tree, uint32_t node) {
    enum { WORDS_BEFORE_BYTES_MIN = 25, NODES_MAX = 4 };
    uint8_t parent = tree->nodes[tree->nodes[node].parent].element;
    if (parent == MOCRA_HTML_CODE || parent == MOCRA_HTML_TT) return true;
    if (tree->nodes[node].previous == 0) node = tree->nodes[node].parent;
    if (mocra_html_traits[tree->nodes[node].element] & MOCRA_HTML_SPECIAL) return false;
    for (unsigned count = 0; count < NODES_MAX && (node = tree->nodes[node].previous) != 0; count++) {
        const mocra_html_node *item = &tree->nodes[node];
        if (!item->is_text && mocra_html_traits[item->element] & MOCRA_HTML_SPECIAL) return false;
        byte_span text =
            item->is_text ? mocra_metadata_trim(span_of(tree, item->content), " \t\r\n") : (byte_span){0};
        if (text.length >= WORDS_BEFORE_BYTES_MIN && !has_year(text)) return true;
    }
    return false;
}

// Unmarked text counts as a name only without function words, which rules out "Jane Doe wrote into a".
static bool reads_as_name(byte_span text) {
    static const char *const words[] = {" a ",   " the ",  " into ",  " to ", " is ",
                                        " was ", " that ", " which ", NULL};
    if (text.length == 0 || has_any(text, words)) return false;
    byte_span last = last_word(text);
    return last.length == text.length || last.length == 0 || !is_small(last.data[0]);
}

// `label` is the previous text, which may say what this one is.
static void read_text(search *search, uint32_t node, byte_span text, byte_span label) {
    const mocra_html_tree *tree = search->tree;
    if (label.length > 30) label.length = 0;
    while (label.length > 0 && (label.data[0] == ' ' || label.data[0] == ':')) label = span_from(label, 1);
    while (label.length > 0 && (label.data[label.length - 1] == ' ' || label.data[label.length - 1] == ':'))
        label.length--;
    bool may_be_name = 100 - search->penalty > search->author.score;
    size_t lead = may_be_name ? mocra_metadata_lead_length(text, search->language) : 0;
    bool follows_lead = may_be_name && label.length > 0 &&
                        mocra_metadata_lead_length(label, search->language) == label.length;
    bool is_led = lead > 0 && lead < text.length && (text.data[lead] < 'a' || text.data[lead] > 'z');
    if ((is_led || follows_lead) && may_win(search, &search->author, 100)) {
        mocra_metadata_set_node(&search->text, tree, node);
        byte_span decoded = metadata_span(&search->text);
        if (is_led)
            mocra_metadata_set(&search->text,
                               span_from(decoded, mocra_metadata_lead_length(decoded, search->language)));
        if (!is_mid_sentence(tree, node) && mocra_metadata_clean_author(&search->text) &&
            reads_as_name(metadata_span(&search->text)))
            try_author(search, 100);
    }
    if (!has_year(text) || is_mid_sentence(tree, node) || !may_win(search, &search->date, 100)) return;
    mocra_metadata_set_node(&search->text, tree, node);
    try_date(search, label, text.length > 60 ? 70 : 100);
}

static byte_span trimmed_text(const mocra_html_tree *tree, uint32_t node) {
    return span_trimmed(span_of(tree, tree->nodes[node].content));
}

static uint32_t next_visible(const mocra_html_tree *tree, uint32_t node) {
    const mocra_html_node *item = &tree->nodes[node];
    bool skips = !item->is_text && (item->element == MOCRA_HTML_NAV || mocra_select_is_opaque(tree, node) ||
                                    span_is(span_of(tree, item->content), "label"));
    return skips ? mocra_html_tree_skip(tree, node, 0) : mocra_html_tree_next(tree, node, 0);
}

// The number of texts before the heading, or before the main content if there is no heading.
static size_t anchor_position(const mocra_html_tree *tree, const uint8_t *keep, uint32_t heading) {
    size_t position = 0, content = SIZE_MAX;
    for (uint32_t node = next_visible(tree, 0); node != 0; node = next_visible(tree, node)) {
        if (node == heading) return position;
        if (!tree->nodes[node].is_text || trimmed_text(tree, node).length == 0) continue;
        if (keep[node] && content == SIZE_MAX) content = position;
        if (heading == 0 && content != SIZE_MAX) break;
        position++;
    }
    return content == SIZE_MAX ? 0 : content;
}

void mocra_metadata_read_byline(const mocra_html_tree *tree, const uint8_t *keep, uint32_t heading,
                                byte_span host, metadata_facts *facts) {
    enum { SETTLED = 1000 };
    search search = {.tree = tree,
                     .language = metadata_span(&facts->values[FACT_LANGUAGE]),
                     .is_month_first = mocra_metadata_is_month_first(facts)};
    byte_span author = metadata_span(&facts->values[FACT_AUTHOR]);
    // A site that names itself as the author of every page may still credit someone in a byline.
    bool is_site = facts->ranks[FACT_AUTHOR] <= RANK_TAG && mocra_metadata_names_site(author, facts, host);
    search.author.score = is_site ? 85 : facts->ranks[FACT_AUTHOR] > RANK_WEAK ? SETTLED : 30;
    search.date.score = facts->ranks[FACT_PUBLISHED] > RANK_NONE ? SETTLED : 30;
    if (search.author.score == SETTLED && search.date.score == SETTLED) return;
    size_t anchor = anchor_position(tree, keep, heading), position = 0;
    byte_span label = {tree->data, 0};
    for (uint32_t node = next_visible(tree, 0); node != 0; node = next_visible(tree, node)) {
        size_t distance =
            position >= anchor ? position - anchor : (anchor - position) * (heading != 0 ? 4 : 1);
        // Far after the headline, only a clearly marked author or date counts.
        search.penalty = distance <= 40 ? (int)distance : position > anchor ? 60 : 100;
        int best = 115 - search.penalty;
        bool is_open = best > search.author.score || best > search.date.score;
        if (position > anchor && (!is_open || distance > DISTANCE_MAX)) break;
        if (!tree->nodes[node].is_text) {
            if (is_open && position >= anchor)
                read_repeatable_element(&search, node);
            else if (is_open)
                read_element(&search, node);
            continue;
        }
        byte_span text = trimmed_text(tree, node);
        if (text.length == 0) continue;
        if (is_open && text.length <= DATE_TEXT_BYTES_MAX) read_text(&search, node, text, label);
        label = text;
        position++;
    }
    // Without a date, a name far from the headline is more often a reviewer's or the author of a teaser.
    bool is_dated = facts->ranks[FACT_PUBLISHED] != RANK_NONE || search.date.value.length > 0;
    if (search.author.score >= (is_dated ? 0 : 88))
        mocra_metadata_offer(facts, FACT_AUTHOR, RANK_DEFINITIVE, &search.author.value);
    mocra_metadata_offer(facts, FACT_PUBLISHED, RANK_TAG, &search.date.value);
}
