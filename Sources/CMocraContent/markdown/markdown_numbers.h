// Numbers the items of an ordered list as a browser does. Source: HTML Standard, section 4.4.8.
#ifndef MOCRA_MARKDOWN_NUMBERS_H
#define MOCRA_MARKDOWN_NUMBERS_H

#include "../writing/write_page.h"
#include "markdown_lines.h"

// Sets the numbering of a container for an `ol` element.
void mocra_markdown_number_list(const write_page *page, markdown_container *list);

// Gives the next item its number, or a label where Markdown has no marker for that.
void mocra_markdown_number_item(const write_page *page, markdown_container *list, uint32_t item);

#endif
