// Writes collected inline content, with a backslash only where a character could otherwise be markup.
#include "markdown_inline.h"

typedef struct renderer {
    write_span text;
    write_buffer *out;
    markdown_place place;
    // The stretch of text between two marks that is being written.
    size_t start;
    size_t end;
    bool follows_mark;
    const markdown_mark *next_mark;
    bool is_in_link;
    // The paragraph starts with the current link.
    bool is_in_first_link;
    // A delimiter is harmless without a partner. These are counted when the first one is met.
    bool is_surveyed;
    size_t asterisks;
    size_t tildes;
    size_t underscores_end;
    bool has_at_sign;
    bool has_open_underscore;
} renderer;

static void survey(renderer *state) {
    if (state->is_surveyed) return;
    state->is_surveyed = true;
    for (size_t at = 0; at < state->text.length; at++) {
        uint8_t byte = state->text.data[at];
        state->asterisks += byte == '*';
        state->tildes += byte == '~';
        state->has_at_sign |= byte == '@';
        if (byte == '_' && mocra_markdown_class_after(state->text, at + 1) != CLASS_WORD &&
            at + 1 > state->underscores_end)
            state->underscores_end = at + 1;
    }
}

static markdown_class class_before(const renderer *state, size_t at) {
    return at == state->start && state->follows_mark ? CLASS_PUNCTUATION
                                                     : mocra_markdown_class_before(state->text, at);
}

static markdown_class class_after(const renderer *state, size_t at) {
    if (at == state->end && state->next_mark != NULL) return CLASS_PUNCTUATION;
    // A break in a cell is a tag.
    if (state->place == PLACE_CELL && at < state->end && state->text.data[at] == '\n')
        return CLASS_PUNCTUATION;
    return mocra_markdown_class_after(state->text, at);
}

static bool stands_alone(const renderer *state, size_t start, size_t end) {
    bool follows_tag = state->place == PLACE_CELL && start > 0 && state->text.data[start - 1] == '\n';
    return !follows_tag && class_before(state, start) == CLASS_SPACE &&
           class_after(state, end) == CLASS_SPACE;
}

static bool needs_escape(renderer *state, size_t at) {
    uint8_t next = at + 1 < state->end ? state->text.data[at + 1] : 0;
    switch (state->text.data[at]) {
    case '\\':
        return next == 0 || next == '\n' || (next < 0x80 && class_after(state, at + 1) == CLASS_PUNCTUATION);
    case '*':
        survey(state);
        return state->asterisks > 1 && !stands_alone(state, at, at + 1);
    case '~':
        survey(state);
        // GitHub's parser looks past tildes when it judges a delimiter.
        return (state->tildes > 1 || state->asterisks > 0 || state->underscores_end > 0) &&
               !stands_alone(state, at, at + 1);
    case '[':
        return state->is_in_link || next == '^';
    case ']':
        return state->is_in_link || next == '(';
    case '!':
        return next == 0 && state->next_mark != NULL && state->next_mark->opens &&
               state->next_mark->style == STYLE_LINK;
    case '<':
        survey(state);
        return is_letter(next) || next == '/' || next == '!' || next == '?' ||
               (state->has_at_sign && next != ' ');
    case '&':
        return mocra_markdown_is_reference((write_span){state->text.data + at + 1, state->end - at - 1});
    case '#':
        return state->place == PLACE_HEADING && at + 1 == state->text.length && state->next_mark == NULL &&
               (class_before(state, at) == CLASS_SPACE || state->text.data[at - 1] == '#');
    case '|':
        return state->place == PLACE_CELL;
    default:
        return true;
    }
}

// Writes a run of underscores, and returns its end.
static size_t put_underscores(renderer *state, size_t start) {
    size_t end = start;
    while (end < state->end && state->text.data[end] == '_') end++;
    markdown_class before = class_before(state, start);
    survey(state);
    bool escapes = false;
    if (!stands_alone(state, start, end) && (before != CLASS_WORD || class_after(state, end) != CLASS_WORD)) {
        escapes = state->has_open_underscore || (before != CLASS_WORD && state->underscores_end > end);
        state->has_open_underscore = escapes;
    }
    for (size_t at = start; at < end; at++) put_string(state->out, escapes ? "\\_" : "_");
    return end;
}

// The position of the character that would make this line start a block, or SIZE_MAX.
static size_t block_marker(const renderer *state, size_t start) {
    const uint8_t *data = state->text.data;
    uint8_t first = data[start];
    size_t at = start;
    if (first == '>') return start;
    if (first == '[') {
        // A link definition, a task or an alert.
        write_span rest = span_from(state->text, start);
        if (start > 0) return SIZE_MAX;
        return span_starts(rest, "[ ]") || span_starts(rest, "[x]") || span_starts(rest, "[!") ||
                       span_has(rest, "]:")
                   ? start
                   : SIZE_MAX;
    }
    if (is_digit(first)) {
        while (at < state->end && is_digit(data[at])) at++;
        bool is_number = at - start <= 9 && at < state->end && (data[at] == '.' || data[at] == ')');
        return is_number && class_after(state, at + 1) == CLASS_SPACE ? at : SIZE_MAX;
    }
    if (first == '#') {
        while (at < state->end && data[at] == '#') at++;
        return class_after(state, at) == CLASS_SPACE ? start : SIZE_MAX;
    }
    if ((first == '-' || first == '+' || first == '*') && class_after(state, start + 1) == CLASS_SPACE)
        return start;
    // A rule, a heading's underline or a table's delimiter row.
    while (at < state->end && memchr("-=_*|: ", data[at], 7) != NULL) at++;
    return at > start && class_after(state, at) == CLASS_SPACE ? start : SIZE_MAX;
}

// Writes the start of a line up to a character that needs a backslash there, and returns where to continue.
static size_t put_line_start(renderer *state, size_t at) {
    size_t marker = state->place == PLACE_PARAGRAPH && at < state->end ? block_marker(state, at) : SIZE_MAX;
    if (marker == SIZE_MAX) return at;
    put_bytes(state->out, state->text.data + at, marker - at);
    put_byte(state->out, '\\');
    put_byte(state->out, state->text.data[marker]);
    return marker + 1;
}

static void put_text(renderer *state) {
    static const bool special[256] = {
        ['\n'] = 1, ['\\'] = 1, ['`'] = 1, ['*'] = 1, ['_'] = 1, ['~'] = 1, ['['] = 1,
        [']'] = 1,  ['!'] = 1,  ['<'] = 1, ['&'] = 1, ['#'] = 1, ['|'] = 1,
    };
    const uint8_t *data = state->text.data;
    size_t at = state->follows_mark ? state->start : put_line_start(state, state->start);
    while (at < state->end) {
        size_t plain = at;
        while (state->end - at >= 4 &&
               !(special[data[at]] | special[data[at + 1]] | special[data[at + 2]] | special[data[at + 3]]))
            at += 4;
        while (at < state->end && !special[data[at]]) at++;
        put_bytes(state->out, data + plain, at - plain);
        if (at == state->end) break;
        if (data[at] == '\n') {
            put_string(state->out, state->place == PLACE_CELL      ? "<br>"
                                   : state->place == PLACE_HEADING ? " "
                                                                   : "  \n");
            at = put_line_start(state, at + 1);
        } else if (data[at] == '_') {
            at = put_underscores(state, at);
        } else {
            if (needs_escape(state, at)) put_byte(state->out, '\\');
            put_byte(state->out, data[at++]);
        }
    }
}

// A table is split at pipes before anything else is parsed, so even code needs them escaped.
static void put_verbatim(const renderer *state, write_span text) {
    const uint8_t *pipe;
    while (state->place == PLACE_CELL && (pipe = memchr(text.data, '|', text.length)) != NULL) {
        put_bytes(state->out, text.data, (size_t)(pipe - text.data));
        put_string(state->out, "\\|");
        text = span_from(text, (size_t)(pipe - text.data) + 1);
    }
    put_span(state->out, text);
}

static void put_code(const renderer *state, write_span code) {
    size_t backticks = mocra_markdown_backticks(code) + 1;
    bool is_padded = code.data[0] == '`' || code.data[code.length - 1] == '`';
    put_repeated(state->out, '`', backticks);
    put_repeated(state->out, ' ', is_padded);
    put_verbatim(state, code);
    put_repeated(state->out, ' ', is_padded);
    put_repeated(state->out, '`', backticks);
}

// A paragraph that starts with "[label]:" defines a link and is not shown, even if the bracket is in code. A
// code span has no escapes, so such code is written as text between tags.
static bool would_define_link(const renderer *state, write_span code) {
    return state->is_in_first_link && span_has(code, "]:");
}

static void put_tagged_code(renderer *state) {
    put_string(state->out, "<code>");
    put_text(state);
    put_string(state->out, "</code>");
}

// Whether a mark opens a link whose text is its URL, so that it can be written as "<URL>".
static bool is_autolink(const markdown_inline *line, const markdown_mark *mark) {
    if (mark->style != STYLE_LINK || !mark->opens || mark[1].style != STYLE_LINK) return false;
    write_span text = {line->text.data + mark->at, mark[1].at - mark->at};
    return text.length == mark->destination_end - mark->destination_start &&
           memcmp(text.data, line->destinations.data + mark->destination_start, text.length) == 0 &&
           (span_starts(text, "http://") || span_starts(text, "https://")) && !span_has(text, "\\") &&
           !span_has(text, ";");
}

static void put_mark(renderer *state, const markdown_inline *line, const markdown_mark *mark) {
    static const char *const markup[STYLES][2] = {
        [STYLE_EMPHASIS] = {"*", "*"},
        [STYLE_STRONG] = {"**", "**"},
        [STYLE_STRIKE] = {"~~", "~~"},
        [STYLE_SUPERSCRIPT] = {"</sup>", "<sup>"},
        [STYLE_SUBSCRIPT] = {"</sub>", "<sub>"},
        [STYLE_LINK] = {"](", "["},
        [STYLE_CODE] = {"", ""},
        [STYLE_VERBATIM] = {"", ""},
    };
    for (const char *at = markup[mark->style][mark->opens]; *at != '\0'; at++)
        put_byte(state->out, (uint8_t)*at);
    if (mark->style != STYLE_LINK) return;
    state->is_in_link = mark->opens;
    state->is_in_first_link = mark->opens && mark->at == 0 && state->place == PLACE_PARAGRAPH;
    if (mark->opens) return;
    put_bytes(state->out, line->destinations.data + mark->destination_start,
              mark->destination_end - mark->destination_start);
    put_byte(state->out, ')');
}

void mocra_markdown_render(const markdown_inline *line, markdown_place place, write_buffer *out) {
    renderer state = {.text = span_of(&line->text), .out = out, .place = place};
    const markdown_mark *marks = marks_of(line);
    size_t count = mark_count(line);
    for (size_t index = 0; index < count; index++) {
        state.asterisks += marks[index].style <= STYLE_STRONG;
        state.tildes += marks[index].style == STYLE_STRIKE;
        // An underscore before a mark can close emphasis, whatever follows the mark.
        if (marks[index].at > 0 && state.text.data[marks[index].at - 1] == '_')
            state.underscores_end = marks[index].at;
    }
    for (size_t index = 0; index <= count; index++) {
        const markdown_mark *mark = state.next_mark = index < count ? &marks[index] : NULL;
        state.end = mark != NULL ? mark->at : state.text.length;
        write_span stretch = {state.text.data + state.start, state.end - state.start};
        bool is_code = mark != NULL && !mark->opens && mark->style == STYLE_CODE;
        if (is_code && would_define_link(&state, stretch))
            put_tagged_code(&state);
        else if (is_code)
            put_code(&state, stretch);
        else if (mark != NULL && !mark->opens && mark->style == STYLE_VERBATIM)
            put_verbatim(&state, stretch);
        else
            put_text(&state);
        if (mark != NULL && is_autolink(line, mark)) {
            state.end = marks[++index].at;
            put_byte(out, '<');
            put_bytes(out, state.text.data + mark->at, state.end - mark->at);
            put_byte(out, '>');
        } else if (mark != NULL) {
            put_mark(&state, line, mark);
        }
        state.start = state.end;
        state.follows_mark = true;
    }
}
