// See markdown_numbers.h.
#include "markdown_numbers.h"

#include <stdio.h>

enum { ROMAN_MAX = 3999 };

static int64_t signed_number(const write_page *page, uint32_t node, const char *name, int64_t fallback) {
    write_span value = span_trim(raw_attribute(page, node, name));
    bool is_negative = span_starts(value, "-");
    uint32_t number = mocra_write_digits(span_from(value, is_negative), UINT32_MAX);
    return number == UINT32_MAX ? fallback : is_negative ? -(int64_t)number : number;
}

void mocra_markdown_number_list(const write_page *page, markdown_container *list) {
    list->numbering = mocra_write_numbering(page, list->node);
    list->is_reversed = has_attribute(page, list->node, "reversed");
    int64_t items = 0;
    for (uint32_t child = page->nodes[list->node].first_child; list->is_reversed && child != 0;
         child = page->nodes[child].next)
        items += page->facts[child].role == ROLE_ITEM;
    list->next_number = signed_number(page, list->node, "start", list->is_reversed ? items : 1);
}

static char *put_letters(char *out, int64_t number) {
    if (number > 26) out = put_letters(out, (number - 1) / 26);
    *out = (char)('a' + (number - 1) % 26);
    return out + 1;
}

static char *put_roman(char *out, int64_t number) {
    static const int values[] = {1000, 900, 500, 400, 100, 90, 50, 40, 10, 9, 5, 4, 1};
    static const char *const signs[] = {"m",  "cm", "d",  "cd", "c",  "xc", "l",
                                        "xl", "x",  "ix", "v",  "iv", "i"};
    for (size_t index = 0; number > 0; index++)
        for (; number >= values[index]; number -= values[index]) out = stpcpy(out, signs[index]);
    return out;
}

static void set_label(markdown_container *list) {
    uint8_t kind = to_lower(list->numbering);
    if (list->number < 1 || kind == '1' || (kind == 'i' && list->number > ROMAN_MAX)) {
        snprintf(list->label, sizeof list->label, "%lld\\.", (long long)list->number);
        return;
    }
    char *end = kind == 'a' ? put_letters(list->label, list->number) : put_roman(list->label, list->number);
    for (char *letter = list->label; kind != list->numbering && letter < end; letter++) *letter -= 'a' - 'A';
    strcpy(end, ".");
}

void mocra_markdown_number_item(const write_page *page, markdown_container *list, uint32_t item) {
    list->number = signed_number(page, item, "value", list->next_number);
    list->next_number = list->number + (list->is_reversed ? -1 : 1);
    bool is_plain = list->numbering == '1' && list->number >= 0 && list->number <= MARKDOWN_NUMBER_MAX;
    list->label[0] = '\0';
    if (!is_plain) set_label(list);
    if (is_plain == is_ordered(list)) return;
    list->marker = is_plain ? '.' : '-';
    list->has_written = false;
}
