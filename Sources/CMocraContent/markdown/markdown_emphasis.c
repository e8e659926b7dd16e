// Makes emphasis parse. A delimiter between punctuation on its inner side and a letter on its outer side is
// literal text (CommonMark, section 6.2), so the punctuation moves out. Where nothing helps, the style is
// dropped.
#include "markdown_inline.h"

typedef struct emphasis_pass {
    write_span text;
    markdown_place place;
    markdown_mark *marks;
    size_t count;
} emphasis_pass;

static bool is_delimiter(const markdown_mark *mark) {
    return mark->style <= STYLE_STRIKE;
}

static void drop(emphasis_pass *pass, size_t index) {
    pass->marks[index].is_dropped = pass->marks[pass->marks[index].partner].is_dropped = true;
}

// The class before or after a mark, ignoring other delimiters. All other markup starts and ends with
// punctuation.
static markdown_class class_before(const emphasis_pass *pass, size_t index) {
    size_t at = pass->marks[index].at;
    while (index-- > 0 && pass->marks[index].at == at)
        if (!is_delimiter(&pass->marks[index])) return CLASS_PUNCTUATION;
    // A break in a cell is a tag.
    if (pass->place == PLACE_CELL && at > 0 && pass->text.data[at - 1] == '\n') return CLASS_PUNCTUATION;
    return mocra_markdown_class_before(pass->text, at);
}

static markdown_class class_after(const emphasis_pass *pass, size_t index) {
    size_t at = pass->marks[index].at;
    while (++index < pass->count && pass->marks[index].at == at)
        if (!is_delimiter(&pass->marks[index])) return CLASS_PUNCTUATION;
    return mocra_markdown_class_after(pass->text, at);
}

// Moves a closing delimiter back to the end of the last word, unless it would pass another mark.
static void move_back(emphasis_pass *pass, size_t index) {
    const markdown_mark *limit = &pass->marks[index - 1];
    size_t at = pass->marks[index].at;
    while (at > limit->at && mocra_markdown_class_before(pass->text, at) != CLASS_WORD) at--;
    if (at > limit->at || !limit->opens) pass->marks[index].at = at;
}

static void move_forward(emphasis_pass *pass, size_t index) {
    const markdown_mark *limit = &pass->marks[index + 1];
    size_t at = pass->marks[index].at;
    while (at < limit->at && mocra_markdown_class_after(pass->text, at) != CLASS_WORD) at++;
    if (at < limit->at || limit->opens) pass->marks[index].at = at;
}

static bool is_stuck(markdown_class inner, markdown_class outer) {
    return inner != CLASS_WORD && outer > CLASS_PUNCTUATION;
}

// Checks the delimiters from `first` up to `end`, which touch each other. `is_ambiguous` is set while a style
// is open that started in a run of three asterisks, which any later run could close.
static void check_run(emphasis_pass *pass, size_t first, size_t end, bool is_ambiguous[2]) {
    markdown_mark *marks = pass->marks;
    markdown_class before = class_before(pass, first);
    markdown_class after = class_after(pass, end - 1);
    size_t asterisks = 0;
    bool has_closer = false;
    const markdown_mark *last = NULL;
    for (size_t index = first; index < end; index++) {
        markdown_mark *mark = &marks[index];
        if (mark->is_dropped) continue;
        bool is_strike = mark->style == STYLE_STRIKE;
        size_t width = is_strike ? 0 : mark->style == STYLE_STRONG ? 2 : 1;
        // Asterisks and tildes are punctuation to each other.
        bool is_mixed = last != NULL && (last->style == STYLE_STRIKE) != is_strike;
        if (!mark->opens) {
            if (!is_strike) is_ambiguous[mark->style] = false;
            if (is_stuck(before, after) || (is_mixed && after > CLASS_PUNCTUATION)) drop(pass, index);
            has_closer |= !mark->is_dropped;
        } else if (is_stuck(after, before) ||
                   (has_closer ? before != CLASS_WORD || after != CLASS_WORD || is_mixed || is_strike ||
                                     asterisks + width != 3
                               : is_mixed && before > CLASS_PUNCTUATION) ||
                   (!is_strike && before != CLASS_SPACE && is_ambiguous[!mark->style])) {
            drop(pass, index);
        }
        if (mark->is_dropped) continue;
        asterisks += width;
        last = mark;
    }
    for (size_t index = first; index < end; index++)
        if (marks[index].opens && marks[index].style != STYLE_STRIKE)
            is_ambiguous[marks[index].style] |= asterisks == 3 && !marks[index].is_dropped;
}

void mocra_markdown_fit_emphasis(write_span text, markdown_place place, markdown_mark *marks, size_t count) {
    emphasis_pass pass = {text, place, marks, count};
    // Inner delimiters move first, so that the outer ones can follow them.
    for (size_t index = 0; index < count; index++)
        if (is_delimiter(&marks[index]) && !marks[index].opens &&
            is_stuck(class_before(&pass, index), class_after(&pass, index)))
            move_back(&pass, index);
    for (size_t index = count; index-- > 0;)
        if (is_delimiter(&marks[index]) && marks[index].opens &&
            is_stuck(class_after(&pass, index), class_before(&pass, index)))
            move_forward(&pass, index);
    bool is_ambiguous[2] = {false, false};
    for (size_t first = 0, end; first < count; first = end) {
        end = first + 1;
        if (!is_delimiter(&marks[first])) continue;
        while (end < count && is_delimiter(&marks[end]) && marks[end].at == marks[first].at) end++;
        check_run(&pass, first, end, is_ambiguous);
    }
}
