// Skips the markup that link extraction can ignore, without tokenizing it.
#ifndef MOCRA_SKIP_H
#define MOCRA_SKIP_H

#include <stdint.h>

// From `at`, which is in the data state, passes over text, end tags, and start tags that neither refer to a
// URL nor change the tokenizer's state. Returns a position that is in the data state too. It may stop early.
uint32_t mocra_html_skip_inert(const uint8_t *data, uint32_t at, uint32_t length);

#endif
