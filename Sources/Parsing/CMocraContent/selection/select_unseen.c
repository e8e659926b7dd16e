// Drops chosen text that a reader does not see and does not need: closed dialogs, and hidden copies of the
// content, such as a post's source for its editor.
#include "select_choice.h"
#include "select_runs.h"

// A larger dialog without a form may be all that a page shows of a biography or a product.
enum { PROMPT_SIZE_MAX = 400 };

// A source has some letters that its page lacks, such as the URLs of its links.
enum { COPIED_PERCENT_MIN = 75, BLOCK_PERCENT_MIN = 50 };

// One run may match by chance, so a text's end has several.
enum { END_LETTERS = SELECT_RUN_LETTERS + 5 };

// A run is in shown text other than code and tables, or in any.
enum { RUN_IN_PROSE = 1, RUN_SHOWN = 2 };

static void drop(select_choice *choice, const select_box *box) {
    for (uint32_t block = box->first_block; select_box_has(box, block); block++) {
        choice->chosen[block] = false;
        choice->states[choice->outline->blocks[block].box].is_unseen = true;
    }
}

// The common style sheets hide the class "modal", until a script adds another to open it.
static bool names_closed_dialog(byte_span names) {
    bool is_dialog = false;
    for (size_t start = 0, end = 0; start < names.length; start = ++end) {
        while (end < names.length && names.data[end] > ' ') end++;
        byte_span name = {names.data + start, end - start};
        if (span_is(name, "show") || span_is(name, "in") || span_contains(name, "active") ||
            span_contains(name, "open") || span_is(name, "visible"))
            return false;
        is_dialog |= span_is(name, "modal");
    }
    return is_dialog;
}

static bool is_closed_dialog(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_box_state *state = &choice->states[index];
    if (!(box->hints & MOCRA_HINT(POPUP)) || box->is_inline || state->data_size > 0 ||
        select_box_has(box, choice->layout->headline))
        return false;
    uint32_t size = select_chosen_size(choice, box);
    if (size == 0 || size > choice->chosen_before[choice->outline->block_count] / 2) return false;
    // The name alone is no evidence. A dialog begins with a question, or has parts named as title and body.
    bool has_parts = box->inner_hints & (MOCRA_HINT(TOP) | MOCRA_HINT(TITLE)) &&
                     box->inner_hints & (MOCRA_HINT(CONTENT) | MOCRA_HINT(PROSE));
    if (!has_parts && choice->outline->blocks[box->first_block].text.last != '?') return false;
    return (box->totals.size <= PROMPT_SIZE_MAX || state->text_fields > 0) &&
           names_closed_dialog(span_of_value(choice->outline->tree, box->node, MOCRA_NAME_CLASS));
}

static void drop_dialogs(select_choice *choice) {
    if (!(choice->outline->boxes[0].inner_hints & MOCRA_HINT(POPUP))) return;
    select_sum_chosen(choice);
    for (uint32_t index = 1, end = 0; index < choice->outline->box_count; index++) {
        const select_box *box = &choice->outline->boxes[index];
        if (box->first_block < end || !is_closed_dialog(choice, index)) continue;
        drop(choice, box);
        end = box->first_block + box->totals.blocks;
    }
}

// By an attribute, or by a utility class with any prefix. A hint alone may come from a word such as "mobile".
static bool is_hidden(const select_outline *outline, const select_box *box) {
    if (box->hints & MOCRA_HINT(HIDDEN)) return true;
    // "d-none" gives no hint. It is looked for where the box and its neighbours repeat much.
    const select_totals *around = &outline->boxes[box->outer].totals;
    if (!(box->hints & MOCRA_HINT(INVISIBLE)) && around->repeated_words <= around->words / 4) return false;
    byte_span names = span_of_value(outline->tree, box->node, MOCRA_NAME_CLASS);
    if (!(box->hints & MOCRA_HINT(INVISIBLE))) return span_contains(names, "d-none");
    return span_contains(names, "hidden") || span_contains(names, "hide") ||
           span_contains(names, "invisible");
}

// The next hidden box with chosen text after `previous`, or NULL. Tabs and answers often resemble each other,
// and are meant to be opened.
static const select_box *next_hidden(const select_choice *choice, const select_box *previous) {
    const select_outline *outline = choice->outline;
    uint32_t end = previous == outline->boxes ? 0 : previous->first_block + previous->totals.blocks;
    for (uint32_t index = (uint32_t)(previous - outline->boxes) + 1; index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        if (select_chosen_size(choice, box) >= SELECT_RUN_LETTERS && box->first_block >= end &&
            is_hidden(outline, box) && !select_is_heading(box->element) &&
            !select_box_has(box, choice->layout->headline) && !choice->states[index].is_disclosure &&
            select_strengths(choice->layout, index)[HINT_ACCORDION] ==
                select_strengths(choice->layout, box->parent)[HINT_ACCORDION])
            return box;
    }
    return NULL;
}

// Marks the chosen blocks of a range, also across their borders.
static void mark_shown(const select_choice *choice, const select_runs *runs, uint32_t start, uint32_t end) {
    static const uint8_t marks[] = {RUN_IN_PROSE, RUN_SHOWN};
    for (size_t at = 0; at < sizeof marks; at++) {
        for (uint32_t first = start, block = start; block <= end; block++) {
            if (block < end && choice->chosen[block] &&
                (marks[at] == RUN_SHOWN || !choice->states[choice->outline->blocks[block].box].is_data))
                continue;
            mocra_select_mark_runs(runs, select_letters_of(runs, first, block - first), marks[at]);
            first = block + 1;
        }
    }
}

static bool is_copy(const select_choice *choice, const select_runs *runs, const select_box *box) {
    // Variants of code or of a table differ in little. A source has them as plain text.
    uint8_t mark = choice->states[box - choice->outline->boxes].data_size > 0 ? RUN_IN_PROSE : RUN_SHOWN;
    byte_span text = select_letters_of(runs, box->first_block, box->totals.blocks);
    if (mocra_select_marked_percent(runs, text, mark) < COPIED_PERCENT_MIN) return false;
    for (uint32_t block = box->first_block; select_box_has(box, block); block++) {
        byte_span own = select_letters_of(runs, block, 1);
        if (own.length >= SELECT_RUN_LETTERS &&
            mocra_select_marked_percent(runs, own, mark) < BLOCK_PERCENT_MIN)
            return false;
    }
    // A source is one text, and may end with a link.
    if (box->totals.blocks == 1 && choice->outline->blocks[box->first_block].text.last == ')') return true;
    // The whole of a shortened text is hidden too, but its end is not shown.
    byte_span end = span_from(text, text.length > END_LETTERS ? text.length - END_LETTERS : 0);
    return mocra_select_marked_percent(runs, end, mark) == 100;
}

// The outline has counted the words that repeat earlier ones, whether the copy or the original came first.
static bool may_have_copy(const select_choice *choice) {
    const select_box *boxes = choice->outline->boxes;
    for (const select_box *box = boxes; (box = next_hidden(choice, box)) != NULL;) {
        const select_totals *own = &box->totals, *around = &boxes[box->outer].totals;
        // A copy that comes first stands beside its original.
        uint32_t repeated = around->words / 4 <= own->words ? around->repeated_words : own->repeated_words;
        if (repeated > own->words / 3) return true;
    }
    return false;
}

int mocra_select_drop_unseen(select_choice *choice) {
    const select_outline *outline = choice->outline;
    drop_dialogs(choice);
    select_sum_chosen(choice);
    if (!may_have_copy(choice)) return 0;
    select_runs runs;
    int result = mocra_select_runs_init(&runs, outline, 0);
    if (result == 0) {
        uint32_t start = 0;
        for (const select_box *box = outline->boxes; (box = next_hidden(choice, box)) != NULL;) {
            mark_shown(choice, &runs, start, box->first_block);
            start = box->first_block + box->totals.blocks;
        }
        mark_shown(choice, &runs, start, outline->block_count);
        for (const select_box *box = outline->boxes; (box = next_hidden(choice, box)) != NULL;)
            if (is_copy(choice, &runs, box)) drop(choice, box);
    }
    mocra_select_runs_free(&runs);
    return result;
}
