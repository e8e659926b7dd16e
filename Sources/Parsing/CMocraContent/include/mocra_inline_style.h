// Reads the declarations of a `style` attribute, for both selection and writing.
#ifndef MOCRA_INLINE_STYLE_H
#define MOCRA_INLINE_STYLE_H

#include <stddef.h>
#include <stdint.h>

enum {
    STYLED_HIDDEN = 1 << 0,
    // The element is displayed as a block, or as an inline box.
    STYLED_BLOCK = 1 << 1,
    STYLED_BOX = 1 << 2,
    // Its children have boxes of their own.
    STYLED_CONTAINER = 1 << 3,
    STYLED_PREFORMATTED = 1 << 4,
    STYLED_MONOSPACE = 1 << 5,
    STYLED_UNSELECTABLE = 1 << 6,
    STYLED_STRUCK = 1 << 7,
    // Line feeds in its text are preserved, or are collapsed regardless of the parent's style.
    STYLED_LINES = 1 << 8,
    STYLED_FLOWING = 1 << 9,
};

unsigned mocra_content_read_style(const uint8_t *data, size_t length);

#endif
