// Collects inline content. Styles open only when text arrives, so that none is empty or has a space at an
// end.
#include "markdown_inline.h"

// Renderers limit how deeply the parentheses of a destination may nest.
enum { PARENTHESES_DEPTH_MAX = 3 };

void mocra_markdown_push_style(markdown_inline *line, markdown_style style) {
    if (line->depths[style]++ > 0) return;
    line->wanted[line->wanted_count++] = style;
    line->is_code_new |= style == STYLE_CODE;
}

void mocra_markdown_pop_style(markdown_inline *line, markdown_style style) {
    if (--line->depths[style] > 0) return;
    size_t kept = 0;
    for (size_t index = 0; index < line->wanted_count; index++)
        if (line->wanted[index] != style) line->wanted[kept++] = line->wanted[index];
    line->wanted_count = kept;
}

static bool has_balanced_parentheses(write_span url) {
    int depth = 0;
    for (size_t at = 0; at < url.length && depth >= 0 && depth <= PARENTHESES_DEPTH_MAX; at++)
        depth += (url.data[at] == '(') - (url.data[at] == ')');
    return depth == 0;
}

static void put_destination(write_buffer *out, write_span url) {
    static const char hex[] = "0123456789ABCDEF";
    static const bool special[256] = {
        ['<'] = 1, ['>'] = 1, ['\\'] = 1, ['`'] = 1, ['|'] = 1, [0x7f] = 1, ['('] = 1, [')'] = 1, ['&'] = 1};
    int is_balanced = -1;
    size_t start = 0;
    for (size_t at = 0; at < url.length; at++) {
        uint8_t byte = url.data[at];
        if (byte > ' ' && !special[byte]) continue;
        put_bytes(out, url.data + start, at - start);
        start = at + 1;
        if (byte == '(' || byte == ')') {
            if (is_balanced < 0) is_balanced = has_balanced_parentheses(url);
            if (!is_balanced) put_byte(out, '\\');
            put_byte(out, byte);
        } else if (byte == '&') {
            put_string(out, mocra_markdown_is_reference(span_from(url, at + 1)) ? "&amp;" : "&");
        } else {
            put_bytes(out, (char[]){'%', hex[byte >> 4], hex[byte & 15]}, 3);
        }
    }
    put_span(out, span_from(url, start));
}

void mocra_markdown_set_link(markdown_inline *line, write_span url) {
    line->link.length = 0;
    put_destination(&line->link, url);
    line->is_link_new = true;
    line->link_has_text = false;
}

static void close_styles(markdown_inline *line, size_t kept) {
    while (line->open_count > kept) {
        size_t opener = line->open[--line->open_count];
        markdown_mark mark = marks_of(line)[opener];
        marks_of(line)[opener].partner = mark_count(line);
        mark.at = line->text.length;
        mark.partner = opener;
        mark.opens = false;
        put_bytes(&line->marks, &mark, sizeof(mark));
    }
}

static void open_style(markdown_inline *line, markdown_style style) {
    markdown_mark mark = {.at = line->text.length, .style = style, .opens = true};
    if (!reserve(&line->marks, sizeof(mark))) return;
    if (style == STYLE_LINK) {
        mark.destination_start = line->destinations.length;
        put_span(&line->destinations, span_of(&line->link));
        mark.destination_end = line->destinations.length;
        line->is_link_new = false;
    }
    line->open[line->open_count++] = mark_count(line);
    put_bytes(&line->marks, &mark, sizeof(mark));
}

// Writes the pending separator, and the marks that lead from the open styles to the wanted ones.
static void start_content(markdown_inline *line, bool is_verbatim) {
    // A code span holds no markup, so it is innermost. Only a link may divide it.
    uint8_t styles[STYLES];
    size_t count = 0;
    bool is_code = false;
    for (size_t index = 0; index < line->wanted_count; index++) {
        uint8_t style = line->wanted[index];
        if (style == STYLE_CODE)
            is_code = true;
        else if (!is_code || style == STYLE_LINK)
            styles[count++] = style;
    }
    if (is_verbatim || is_code) styles[count++] = is_verbatim ? STYLE_VERBATIM : STYLE_CODE;
    size_t kept = 0;
    for (; kept < count && kept < line->open_count; kept++) {
        uint8_t style = styles[kept];
        if (marks_of(line)[line->open[kept]].style != style || style == STYLE_VERBATIM ||
            (style == STYLE_LINK && line->is_link_new) ||
            (style == STYLE_CODE && (line->has_break || (line->gap && line->is_code_new))))
            break;
    }
    close_styles(line, kept);
    if (line->text.length > 0 && (line->gap || line->has_break))
        put_byte(&line->text, line->has_break ? '\n' : ' ');
    line->gap = line->has_break = line->is_code_new = false;
    for (; kept < count; kept++) open_style(line, styles[kept]);
}

void mocra_markdown_add_text(markdown_inline *line, write_span text) {
    write_span words = mocra_write_trim_start(text);
    if (words.length < text.length)
        mocra_write_collapse(&line->text, (write_span){text.data, text.length - words.length}, &line->gap);
    if (words.length == 0) return;
    start_content(line, false);
    line->link_has_text |= line->depths[STYLE_LINK] > 0;
    mocra_write_collapse(&line->text, words, &line->gap);
}

void mocra_markdown_add_image(markdown_inline *line, write_span alt, write_span url) {
    write_buffer *text = &line->text;
    start_content(line, true);
    put_string(text, "![");
    alt = span_trim(alt);
    for (size_t at = 0; at < alt.length; at++) {
        uint8_t byte = alt.data[at];
        if (byte <= ' ' || byte == 0x7f) {
            if (last_byte(text) != ' ') put_byte(text, ' ');
            continue;
        }
        bool is_in_word = mocra_markdown_class_before(alt, at) == CLASS_WORD &&
                          mocra_markdown_class_after(alt, at + 1) == CLASS_WORD;
        if (memchr("\\`*[]<~", byte, 7) != NULL || (byte == '_' && !is_in_word) || (byte == '^' && at == 0) ||
            (byte == '&' && mocra_markdown_is_reference(span_from(alt, at + 1))))
            put_byte(text, '\\');
        put_byte(text, byte);
    }
    put_string(text, "](");
    put_destination(text, url);
    put_byte(text, ')');
}

void mocra_markdown_add_math(markdown_inline *line, write_span tex, bool is_display) {
    write_buffer *text = &line->text;
    // The delimiters of two formulas must not touch.
    line->gap |= last_byte(text) == '$';
    start_content(line, true);
    put_repeated(text, '$', 1 + is_display);
    // A renderer without math reads the formula as Markdown. Spaces, which TeX ignores, prevent tags and
    // links.
    for (size_t at = 0; at < tex.length; at++) {
        uint8_t byte = tex.data[at];
        uint8_t next = at + 1 < tex.length ? tex.data[at + 1] : '$';
        if (byte == '`' && last_byte(text) != '\\') put_byte(text, '\\');
        put_byte(text, byte);
        if ((byte == '<' && next != ' ' && at + 1 < tex.length) ||
            (byte == ']' && (next == '(' || next == ':')) ||
            (byte == '\\' && next == '`' && at > 0 && tex.data[at - 1] == '\\'))
            put_byte(text, ' ');
    }
    put_repeated(text, '$', 1 + is_display);
}

// Removes dropped marks, and merges code spans that then touch, whose backticks would form one run.
static void remove_dropped(markdown_inline *line) {
    markdown_mark *marks = marks_of(line);
    size_t kept = 0;
    for (size_t index = 0; index < mark_count(line); index++) {
        markdown_mark mark = marks[index];
        if (mark.is_dropped) continue;
        if (mark.style == STYLE_CODE && mark.opens && kept > 0 && marks[kept - 1].style == STYLE_CODE &&
            marks[kept - 1].at == mark.at)
            kept--;
        else
            marks[kept++] = mark;
    }
    line->marks.length = kept * sizeof(*marks);
}

void mocra_markdown_finish_inline(markdown_inline *line, markdown_place place, write_buffer *out) {
    close_styles(line, 0);
    if (line->text.length > 0 && !*out->failed) {
        mocra_markdown_fit_emphasis(span_of(&line->text), place, marks_of(line), mark_count(line));
        remove_dropped(line);
        mocra_markdown_render(line, place, out);
    }
    line->text.length = line->marks.length = line->destinations.length = 0;
    line->gap = line->has_break = false;
}
