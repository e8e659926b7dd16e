// Keeps the visible text that a page declares as its content. Microdata marks that text itself. JSON-LD has a
// copy, which is matched in two ways: a paragraph by its runs of letters, and a short line as a whole.
#include <errno.h>
#include <stdlib.h>

#include "select_bytes.h"
#include "select_choice.h"
#include "select_runs.h"
#include "select_schema.h"

// Shorter text, such as a tag or a name, can occur in the body by chance.
enum { PARAGRAPH_SIZE_MIN = 40 };

// A line may have its amount, its unit and its name in separate blocks.
enum { LINE_BLOCKS_MAX = 4, LINE_SIZE_MAX = 100 };

// What is known about a hash: whether JSON-LD has it, and whether the chosen text has it already.
// A recipe may declare a line several times, so the upper bits count the occurrences that are still missing.
enum { RUN_DECLARED = 1, RUN_KEPT = 2, LINE_DECLARED = 4, LINE_MISSING = 8 };

// The blocks of a declared line. The slot is NULL if there is no such line.
typedef struct declared_line {
    uint8_t *slot;
    uint32_t start;
    uint32_t end;
} declared_line;

typedef struct matcher {
    select_choice *choice;
    select_runs runs;
    // By box: the size of the declared lines directly in it that are not chosen.
    uint32_t *missing_sizes;
} matcher;

// Whether a reader sees a block as text, and not as a part of a menu, a dialog or a button.
static bool is_visible_text(const select_choice *choice, uint32_t index) {
    const select_block *block = &choice->outline->blocks[index];
    const uint8_t *strengths = select_strengths(choice->layout, block->box);
    return !choice->states[block->box].is_concealed && strengths[HINT_NAV] + strengths[HINT_DIALOG] == 0 &&
           choice->outline->boxes[block->container].element != MOCRA_HTML_BUTTON;
}

// The hash ignores order, because a page may show "flour, 400 g" and declare "400 g flour".
static uint8_t *slot_of_line(const matcher *matcher, byte_span text) {
    uint64_t sum = 0;
    for (size_t at = 0; at < text.length; at++) {
        uint64_t hash = select_word_hash(text.data[at]);
        sum += hash * (hash >> 32);
    }
    return select_slot_of(&matcher->runs, sum);
}

static void mark_kept_runs(const matcher *matcher) {
    for (uint32_t index = 0; index < matcher->choice->outline->block_count; index++)
        if (matcher->choice->chosen[index])
            mocra_select_mark_runs(&matcher->runs, select_letters_of(&matcher->runs, index, 1), RUN_KEPT);
}

static void keep_paragraphs(const matcher *matcher) {
    enum { DECLARED_PERCENT_MIN = 70 };
    select_choice *choice = matcher->choice;
    // Most pages lack no declared paragraph, so the chosen text is hashed only on the first match.
    bool knows_kept = false;
    for (uint32_t index = 0; index < choice->outline->block_count; index++) {
        const select_block *block = &choice->outline->blocks[index];
        if (choice->chosen[index] || select_is_linked(block) || !is_visible_text(choice, index)) continue;
        bool may_match = block->text.size >= PARAGRAPH_SIZE_MIN || select_is_sentence(block) ||
                         block->breaks > 1 || select_is_chosen(choice, index - 1);
        byte_span text = select_letters_of(&matcher->runs, index, 1);
        if (!may_match ||
            mocra_select_marked_percent(&matcher->runs, text, RUN_DECLARED) < DECLARED_PERCENT_MIN)
            continue;
        if (!knows_kept) mark_kept_runs(matcher);
        knows_kept = true;
        if (mocra_select_marked_percent(&matcher->runs, text, RUN_KEPT) == 100) continue;
        choice->chosen[index] = true;
        mocra_select_mark_runs(&matcher->runs, text, RUN_KEPT);
    }
}

static declared_line match_line(const matcher *matcher, uint32_t start, uint32_t end) {
    uint8_t *slot = slot_of_line(matcher, select_letters_of(&matcher->runs, start, end - start));
    return (declared_line){*slot & LINE_DECLARED ? slot : NULL, start, end};
}

// The line that a box shows, apart from the buttons around it. Of nested wrappers, only the outermost has
// one.
static declared_line line_of_box(const matcher *matcher, const select_box *box) {
    const select_totals *totals = &box->totals;
    declared_line line = {0};
    if (totals->blocks > LINE_BLOCKS_MAX || totals->size > LINE_SIZE_MAX || box->outer != box->parent)
        return line;
    uint32_t start = box->first_block, end = start + totals->blocks;
    while (start < end && !is_visible_text(matcher->choice, start)) start++;
    // The ingredient's name may be a button itself, so the longest match counts.
    for (; start < end; end--) {
        line = match_line(matcher, start, end);
        if (line.slot != NULL || is_visible_text(matcher->choice, end - 1)) break;
    }
    return line;
}

static bool is_chosen_line(const select_choice *choice, declared_line line) {
    for (uint32_t block = line.start; block < line.end; block++)
        if (!choice->chosen[block] && choice->outline->blocks[block].text.size > 0) return false;
    return true;
}

static bool is_missing(const select_choice *choice, declared_line line) {
    return line.slot != NULL && *line.slot >= LINE_MISSING && !is_chosen_line(choice, line);
}

static void count_chosen_lines(const matcher *matcher) {
    const select_choice *choice = matcher->choice;
    for (uint32_t index = 1, counted_end = 0; index < choice->outline->box_count; index++) {
        const select_box *box = &choice->outline->boxes[index];
        if (box->first_block < counted_end || select_chosen_size(choice, box) == 0) continue;
        declared_line line = line_of_box(matcher, box);
        if (line.slot == NULL || *line.slot < LINE_MISSING || !is_chosen_line(choice, line)) continue;
        *line.slot -= LINE_MISSING;
        counted_end = line.end;
    }
}

// One line may match by chance, as a menu's "Salt" does, so lines count only together with others.
static void keep_lines(const matcher *matcher) {
    select_choice *choice = matcher->choice;
    const select_box *first = choice->outline->boxes + 1, *end = first + choice->outline->box_count - 1;
    select_sum_chosen(choice);
    count_chosen_lines(matcher);
    for (const select_box *box = first; box < end; box++)
        if (is_missing(choice, line_of_box(matcher, box)))
            matcher->missing_sizes[box->parent] += box->totals.size;
    for (const select_box *box = first; box < end; box++) {
        uint32_t missing_size = matcher->missing_sizes[box->parent];
        if (missing_size == 0) continue;
        declared_line line = line_of_box(matcher, box);
        if (!is_missing(choice, line)) continue;
        const select_box *list = &choice->outline->boxes[box->parent];
        uint32_t known_size = missing_size + select_chosen_size(choice, list);
        if (known_size == box->totals.size || known_size < list->totals.size / 4) continue;
        *line.slot -= LINE_MISSING;
        for (uint32_t block = line.start; block < line.end; block++) choice->chosen[block] = true;
    }
}

static int keep_passages(select_choice *choice, const select_passages *passages) {
    const select_outline *outline = choice->outline;
    matcher matcher = {
        .choice = choice,
        .missing_sizes = calloc(outline->box_count, sizeof *matcher.missing_sizes),
    };
    bool is_allocated =
        mocra_select_runs_init(&matcher.runs, outline) == 0 &&
        mocra_select_add_slots(&matcher.runs, passages->length + outline->boxes[0].totals.size) == 0 &&
        matcher.missing_sizes != NULL;
    if (is_allocated) {
        // A block may show several passages, divided by line breaks.
        mocra_select_mark_runs(&matcher.runs, (byte_span){passages->letters, passages->length}, RUN_DECLARED);
        bool has_lines = false;
        for (size_t at = 0; at < passages->length;) {
            byte_span text = {passages->letters + at, strlen((const char *)passages->letters + at)};
            at += text.length + 1;
            if (text.length > LINE_SIZE_MAX) continue;
            uint8_t *slot = slot_of_line(&matcher, text);
            *slot |= LINE_DECLARED;
            if (*slot <= UINT8_MAX - LINE_MISSING) *slot += LINE_MISSING;
            has_lines = true;
        }
        keep_paragraphs(&matcher);
        if (has_lines) keep_lines(&matcher);
    }
    mocra_select_runs_free(&matcher.runs);
    free(matcher.missing_sizes);
    return is_allocated ? 0 : -ENOMEM;
}

// Whether a utility class hides a box, and no other shows it on wide screens, as in "hidden md:block".
static bool is_hidden_by_class(const select_outline *outline, const select_box *box) {
    byte_span names = span_of_value(outline->tree, box->node, MOCRA_NAME_CLASS);
    for (size_t start = 0, end = 0; start < names.length; start = ++end) {
        while (end < names.length && names.data[end] > ' ') end++;
        byte_span name = {names.data + start, end - start};
        if (span_is(name, "hidden") || span_is(name, "d-none") || span_is(name, "sr-only") ||
            span_is(name, "visually-hidden"))
            return !span_contains(names, ":") && !span_contains(names, "-block") &&
                   !span_contains(names, "-flex");
    }
    return false;
}

static bool is_product(const select_box *box) {
    return box->microdata & MICRODATA_ITEM && box->microdata & MICRODATA_PRODUCT && box->totals.blocks > 0;
}

// Of several products, the page's own is the one with the headline.
static void find_ignored_microdata(select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint32_t products = 0;
    for (uint32_t index = 1; index < outline->box_count; index++)
        products += is_product(&outline->boxes[index]);
    for (uint32_t index = 1; index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        select_box_state *state = &choice->states[index];
        if (box->totals.blocks == 0 || select_box_has(box, choice->layout->headline)) continue;
        state->ignores_microdata = choice->states[box->parent].ignores_microdata ||
                                   (products > 1 && is_product(box)) ||
                                   (!state->is_disclosure && is_hidden_by_class(outline, box));
    }
}

// A marked element still loses the inserts within it, such as an article's row of sharing links.
static bool is_marked(const select_choice *choice, uint32_t index) {
    const select_block *block = &choice->outline->blocks[index];
    const select_box_state *state = &choice->states[block->box];
    return block->is_declared && !state->interrupts_declared && !state->ignores_microdata &&
           is_visible_text(choice, index);
}

static bool is_copy(const select_choice *choice, uint32_t index) {
    uint32_t original = choice->layout->blocks[index].first_copy;
    return original != index && choice->chosen[original];
}

// Keeps the marked blocks that follow one another in a box, and returns their end. A list with any new text
// keeps its repeated lines, since both a dough and its filling may need butter.
static uint32_t keep_marked_list(select_choice *choice, uint32_t start) {
    const select_outline *outline = choice->outline;
    const select_box *list = &outline->boxes[outline->boxes[outline->blocks[start].box].outer];
    bool is_new = !is_copy(choice, start);
    uint32_t end = start + 1;
    for (; select_box_has(list, end) && is_marked(choice, end); end++) is_new |= !is_copy(choice, end);
    for (uint32_t index = start; index < end; index++) {
        const select_text *text = &outline->blocks[index].text;
        choice->chosen[index] |=
            !is_copy(choice, index) || text->words <= 1 || (is_new && text->size <= LINE_SIZE_MAX);
    }
    return end;
}

static void keep_microdata(select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint32_t index = 0;
    while (index < outline->block_count && !outline->blocks[index].is_declared) index++;
    if (index == outline->block_count) return;
    find_ignored_microdata(choice);
    while (index < outline->block_count)
        index = is_marked(choice, index) ? keep_marked_list(choice, index) : index + 1;
}

int mocra_select_keep_declared(select_choice *choice) {
    keep_microdata(choice);
    if (!choice->outline->has_linked_data) return 0;
    select_passages passages = {0};
    int result = mocra_select_read_passages(choice->outline->tree, &passages);
    if (result == 0 && passages.length > 0) result = keep_passages(choice, &passages);
    free(passages.letters);
    return result;
}
