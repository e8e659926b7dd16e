// Drops chosen text that a reader does not see and does not need: closed dialogs, and hidden copies of the
// content, such as a post's source for its editor.
#include <errno.h>
#include <stdlib.h>

#include "select_choice.h"
#include "select_runs.h"
#include "select_text.h"

// A larger dialog without a form may be all that a page shows of a biography or a product.
enum { PROMPT_SIZE_MAX = 400, PROMPT_BLOCKS_MAX = 3 };

// Shorter texts are alike by chance. A post's tools may stand between it and its source.
enum { COPY_SIZE_MIN = 13, GAP_BLOCKS_MAX = 3 };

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
    // The name alone is no evidence, since a dialog may hold a biography. A prompt asks something.
    bool has_parts = box->inner_hints & (MOCRA_HINT(TOP) | MOCRA_HINT(TITLE)) &&
                     box->inner_hints & (MOCRA_HINT(CONTENT) | MOCRA_HINT(PROSE));
    bool asks = has_parts && state->text_fields > 0;
    for (uint32_t at = 0; at < (has_parts ? PROMPT_BLOCKS_MAX : 1) && at < box->totals.blocks; at++)
        asks |= choice->outline->blocks[box->first_block + at].text.last == '?';
    if (!asks) return false;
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
        if (select_chosen_size(choice, box) >= COPY_SIZE_MIN && box->first_block >= end &&
            is_hidden(outline, box) && !select_is_heading(box->element) &&
            !select_box_has(box, choice->layout->headline) && !choice->states[index].is_disclosure &&
            select_strengths(choice->layout, index)[HINT_ACCORDION] ==
                select_strengths(choice->layout, box->parent)[HINT_ACCORDION])
            return box;
    }
    return NULL;
}

// The length of the Markdown syntax at a place that has letters or digits which a page does not show: the
// target of a link, the language of code, or the number of an item. 0 for anything else.
static size_t syntax_length(byte_span text, size_t at) {
    enum { LENGTH_MAX = 512 };
    byte_span rest = span_from(text, at);
    size_t end = 0, length = rest.length < LENGTH_MAX ? rest.length : LENGTH_MAX;
    if (span_starts(rest, "](") || span_starts(rest, "```")) {
        while (end < length && rest.data[end] > ' ' && rest.data[end] != ')') end++;
        return end;
    }
    if (at > 0 && text.data[at - 1] != '\n') return 0;
    while (end < length && rest.data[end] >= '0' && rest.data[end] <= '9') end++;
    return span_starts(span_from(rest, end), ". ") ? end : 0;
}

// Writes the letters that a box of one text would show as Markdown, and returns them.
static byte_span rendered_letters(const select_outline *outline, const select_box *box, uint8_t *out) {
    const mocra_html_tree *tree = outline->tree;
    size_t count = 0;
    for (uint32_t node = box->node; node != 0; node = mocra_html_tree_next(tree, node, box->node)) {
        if (outline->block_of[node] != box->first_block) continue;
        byte_span text = span_of(tree, tree->nodes[node].content);
        for (size_t start = 0, at = 0; at <= text.length; at++) {
            size_t skipped = at < text.length ? syntax_length(text, at) : 1;
            if (skipped == 0) continue;
            count += mocra_select_copy_letters(text.data + start, at - start, out + count);
            start = at + skipped;
            at = start - 1;
        }
    }
    return (byte_span){out, count};
}

// Whether the shown blocks from one on, in the direction of `step`, have exactly these letters.
static bool spell(const select_choice *choice, const select_runs *runs, uint32_t block, int step,
                  byte_span text) {
    for (; text.length > 0; block += (uint32_t)step) {
        if (!select_is_chosen(choice, block) ||
            choice->states[choice->outline->blocks[block].box].is_concealed)
            return false;
        byte_span own = select_letters_of(runs, block, 1);
        if (own.length > text.length) return false;
        text.length -= own.length;
        if (memcmp(own.data, step > 0 ? text.data : text.data + text.length, own.length) != 0) return false;
        if (step > 0) text.data += own.length;
    }
    return true;
}

// A copy has every letter and digit of the text beside it, and no other. Beyond a heading, the same words
// answer another question.
static bool is_copy(const select_choice *choice, const select_runs *runs, const select_box *box,
                    byte_span text) {
    for (int step = -1; step <= 1 && text.length >= COPY_SIZE_MIN; step += 2) {
        uint32_t block = step < 0 ? box->first_block - 1 : box->first_block + box->totals.blocks;
        for (unsigned gap = 0; gap <= GAP_BLOCKS_MAX && block < choice->outline->block_count; gap++) {
            if (spell(choice, runs, block, step, text)) return true;
            if (select_is_title(choice, block) || choice->outline->blocks[block].text.size >= COPY_SIZE_MIN)
                break;
            block += (uint32_t)step;
        }
    }
    return false;
}

static size_t text_bytes(const select_outline *outline, const select_box *box) {
    size_t bytes = 0;
    for (uint32_t node = box->node; node != 0; node = mocra_html_tree_next(outline->tree, node, box->node))
        bytes += span_of(outline->tree, outline->tree->nodes[node].content).length;
    return bytes;
}

// Returns 0 or -ENOMEM.
static int drop_if_copy(select_choice *choice, const select_runs *runs, const select_box *box) {
    bool is_found = is_copy(choice, runs, box, select_letters_of(runs, box->first_block, box->totals.blocks));
    if (!is_found && box->totals.blocks == 1) {
        uint8_t *letters = malloc(text_bytes(choice->outline, box) + 1);
        if (letters == NULL) return -ENOMEM;
        is_found = is_copy(choice, runs, box, rendered_letters(choice->outline, box, letters));
        free(letters);
    }
    if (is_found) drop(choice, box);
    return 0;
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
    int result = mocra_select_runs_init(&runs, outline);
    for (const select_box *box = outline->boxes; result == 0 && (box = next_hidden(choice, box)) != NULL;)
        result = drop_if_copy(choice, &runs, box);
    mocra_select_runs_free(&runs);
    return result;
}
