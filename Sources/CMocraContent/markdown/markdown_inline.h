// The inline content of one Markdown block. It is collected as plain text with marks at positions, because
// both escaping and emphasis depend on what follows.
#ifndef MOCRA_MARKDOWN_INLINE_H
#define MOCRA_MARKDOWN_INLINE_H

#include "../writing/write_buffer.h"

typedef enum markdown_style {
    // The first three have delimiters that work only beside certain characters.
    STYLE_EMPHASIS = 0,
    STYLE_STRONG,
    STYLE_STRIKE,
    STYLE_SUPERSCRIPT,
    STYLE_SUBSCRIPT,
    STYLE_LINK,
    STYLE_CODE,
    // The text is finished Markdown: an image or a formula.
    STYLE_VERBATIM,
    STYLES,
} markdown_style;

typedef enum markdown_place { PLACE_PARAGRAPH = 0, PLACE_HEADING, PLACE_CELL } markdown_place;

// Where a style starts or ends. Marks are in order and properly nested.
typedef struct markdown_mark {
    size_t at;
    size_t partner;
    // For a link: the range of its URL in `destinations`.
    size_t destination_start;
    size_t destination_end;
    uint8_t style;
    bool opens;
    bool is_dropped;
} markdown_mark;

typedef struct markdown_inline {
    // White space is collapsed, and a line feed is a hard break.
    write_buffer text;
    write_buffer marks;
    write_buffer destinations;
    // The destination of the current link.
    write_buffer link;
    // The styles that the next text has, outermost first, and how many elements ask for each.
    uint8_t wanted[STYLES];
    size_t wanted_count;
    uint32_t depths[STYLES];
    // The opening marks that have no partner yet.
    size_t open[STYLES];
    size_t open_count;
    // The next text is in another link, or another code element, than the last.
    bool is_link_new;
    bool is_code_new;
    bool link_has_text;
    // What separates the next text from the last.
    bool gap;
    bool has_break;
} markdown_inline;

void mocra_markdown_push_style(markdown_inline *line, markdown_style style);
void mocra_markdown_pop_style(markdown_inline *line, markdown_style style);
// Sets the destination for the next STYLE_LINK.
void mocra_markdown_set_link(markdown_inline *line, write_span url);
void mocra_markdown_add_text(markdown_inline *line, write_span text);
void mocra_markdown_add_image(markdown_inline *line, write_span alt, write_span url);
void mocra_markdown_add_math(markdown_inline *line, write_span tex, bool is_display);
// Appends the collected content to `out` as Markdown, and starts again with the same styles.
void mocra_markdown_finish_inline(markdown_inline *line, markdown_place place, write_buffer *out);

// The steps of mocra_markdown_finish_inline. The first moves or drops the delimiters that would not parse.
void mocra_markdown_fit_emphasis(write_span text, markdown_place place, markdown_mark *marks, size_t count);
void mocra_markdown_render(const markdown_inline *line, markdown_place place, write_buffer *out);

// CommonMark's classes of characters. Its versions disagree on whether a symbol is punctuation.
typedef enum markdown_class { CLASS_SPACE, CLASS_PUNCTUATION, CLASS_SYMBOL, CLASS_WORD } markdown_class;

// The class of the character that starts or ends at a position. The ends of the text count as space.
markdown_class mocra_markdown_class_after(write_span text, size_t at);
markdown_class mocra_markdown_class_before(write_span text, size_t at);

// Whether the text after an ampersand would make it a character reference.
bool mocra_markdown_is_reference(write_span rest);
// The length of the longest run of backticks.
size_t mocra_markdown_backticks(write_span text);

static inline markdown_mark *marks_of(const markdown_inline *line) {
    return (markdown_mark *)(void *)line->marks.data;
}

static inline size_t mark_count(const markdown_inline *line) {
    return line->marks.length / sizeof(markdown_mark);
}

#endif
