// See metadata_date.h.
#include "metadata_date.h"

#include <stdio.h>

// Earlier years are placeholders, such as 0001 or the Unix epoch, more often than dates.
enum { YEAR_MIN = 1971, YEAR_MAX = 2099 };

typedef struct date {
    unsigned year, month, day;
} date;

// English, German, French, Spanish, Portuguese, Italian, Dutch and Russian.
static const char *const month_names[12] = {
    "jan january januar janvier janv enero ene janeiro gennaio januari января",
    "feb february februar février févr febrero fevereiro fev febbraio februari февраля",
    "mar march märz mars marzo março maart марта",
    "apr april avril avr abril abr aprile апреля",
    "may mai mayo maio maggio mei мая",
    "jun june juni juin junio junho giugno июня",
    "jul july juli juillet juil julio julho luglio июля",
    "aug august août agosto augustus августа",
    "sep sept september septembre septiembre setembro settembre сентября",
    "oct october oktober okt octobre octubre outubro ottobre октября",
    "nov november novembre noviembre novembro ноября",
    "dec december dezember dez décembre déc diciembre dic dezembro dicembre декабря",
};

static bool is_digit(uint8_t byte) {
    return byte >= '0' && byte <= '9';
}

static bool is_letter(uint8_t byte) {
    return (span_lower(byte) >= 'a' && span_lower(byte) <= 'z') || byte >= 0x80;
}

static bool take(byte_span *text, const char *word) {
    if (!span_starts(*text, word)) return false;
    *text = span_from(*text, strlen(word));
    return true;
}

// Takes a whole run of `least` to `most` digits.
static bool take_number(byte_span *text, size_t least, size_t most, unsigned *number) {
    size_t size = 0;
    unsigned value = 0;
    for (; size < text->length && size <= most && is_digit(text->data[size]); size++)
        value = value * 10 + (text->data[size] - '0');
    if (size < least || size > most) return false;
    *text = span_from(*text, size);
    *number = value;
    return true;
}

static bool take_month(byte_span *text, unsigned *month) {
    size_t size = 0;
    while (size < text->length && is_letter(text->data[size])) size++;
    for (unsigned index = 0; index < 12 && size >= 3; index++) {
        for (const char *name = month_names[index]; *name != '\0'; name += *name == ' ') {
            size_t same = 0;
            while (same < size && span_lower(text->data[same]) == (uint8_t)name[same]) same++;
            if (same == size && (name[size] == ' ' || name[size] == '\0')) {
                *text = span_from(*text, size);
                *month = index + 1;
                return true;
            }
            while (*name != ' ' && *name != '\0') name++;
        }
    }
    return false;
}

// What stands between the parts of a date in words, as in "1st of May, 2020" or "1 de mayo de 2020".
static void skip_filler(byte_span *text) {
    static const char *const fillers[] = {"st", "nd", "rd", "th", "er",  ".",
                                          ",",  "-",  "/",  " ",  "of ", "de "};
    for (size_t index = 0; index < sizeof fillers / sizeof *fillers; index++) take(text, fillers[index]);
}

static bool take_separator(byte_span *text, const char *chinese, const char *korean) {
    if (take(text, "-") || take(text, "/")) return true;
    byte_span rest = *text;
    take(&rest, " ");
    if (!take(&rest, ".") && !take(&rest, chinese) && !take(&rest, korean)) return false;
    take(&rest, " ");
    *text = rest;
    return true;
}

static bool take_year_first(byte_span *text, date *out) {
    return take_number(text, 4, 4, &out->year) && take_separator(text, "年", "년") &&
           (take_number(text, 1, 2, &out->month) || take_month(text, &out->month)) &&
           take_separator(text, "月", "월") && take_number(text, 1, 2, &out->day);
}

static bool read_in_words(byte_span text, date *out) {
    bool is_day_first = take_number(&text, 1, 2, &out->day);
    if (is_day_first) skip_filler(&text);
    if (!take_month(&text, &out->month)) return false;
    skip_filler(&text);
    if (!is_day_first && !take_number(&text, 1, 2, &out->day)) return false;
    skip_filler(&text);
    return take_number(&text, 4, 4, &out->year);
}

static bool read_year_last(byte_span text, bool is_month_first, date *out) {
    unsigned first, second;
    if (!take_number(&text, 1, 2, &first)) return false;
    const char *separator = span_starts(text, ".") ? "." : span_starts(text, "-") ? "-" : "/";
    if (!take(&text, separator) || !take_number(&text, 1, 2, &second) || !take(&text, separator))
        return false;
    is_month_first = second > 12 || (first <= 12 && is_month_first && *separator != '.');
    out->month = is_month_first ? first : second;
    out->day = is_month_first ? second : first;
    return take_number(&text, 4, 4, &out->year);
}

static bool is_valid(date date) {
    static const uint8_t days[12] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    if (date.year < YEAR_MIN || date.year > YEAR_MAX || date.month < 1 || date.month > 12) return false;
    return date.day >= 1 &&
           date.day <= days[date.month - 1] + (date.month == 2 && date.year % 4 == 0 ? 1u : 0u);
}

static void append_number(metadata_text *out, const char *before, unsigned number) {
    char text[16];
    int length = snprintf(text, sizeof text, "%s%02u", before, number);
    mocra_metadata_append(out, (byte_span){(const uint8_t *)text, (size_t)length});
}

static void append_time(byte_span text, metadata_text *out) {
    unsigned hour, minute, second = 0, fraction;
    if (!(take(&text, "t") || take(&text, " ")) || !take_number(&text, 2, 2, &hour) || !take(&text, ":") ||
        !take_number(&text, 2, 2, &minute))
        return;
    if (take(&text, ":") && !take_number(&text, 2, 2, &second)) return;
    if (take(&text, ".")) take_number(&text, 1, 9, &fraction);
    take(&text, " ");
    if (hour > 23 || minute > 59 || second > 59 || span_starts(text, "am") || span_starts(text, "pm")) return;
    append_number(out, "T", hour);
    append_number(out, ":", minute);
    append_number(out, ":", second);
    if (span_is(text, "z") || span_is(text, "utc"))
        mocra_metadata_append(out, (byte_span){(const uint8_t *)"Z", 1});
    const char *sign = span_starts(text, "+") ? "+" : "-";
    if (!take(&text, sign)) return;
    if (take_number(&text, 4, 4, &minute)) {
        hour = minute / 100;
        minute %= 100;
    } else if (!take_number(&text, 2, 2, &hour) || !take(&text, ":") || !take_number(&text, 2, 2, &minute)) {
        return;
    }
    if (hour > 14 || minute > 59) return;
    append_number(out, sign, hour);
    append_number(out, ":", minute);
}

bool mocra_metadata_find_date(byte_span text, bool is_month_first, metadata_text *out) {
    for (size_t at = 0; at < text.length; at++) {
        uint8_t byte = text.data[at], before = at > 0 ? text.data[at - 1] : ' ';
        if (is_digit(byte) ? is_digit(before) : !is_letter(byte) || is_letter(before)) continue;
        byte_span start = span_from(text, at), rest = start;
        date date;
        unsigned packed;
        if (text.length == 8 && take_number(&rest, 8, 8, &packed)) {
            date = (struct date){packed / 10000, packed / 100 % 100, packed % 100};
        } else if (!take_year_first(&rest, &date)) {
            rest.length = 0;
            if (!read_year_last(start, is_month_first, &date) && !read_in_words(start, &date)) continue;
        }
        if (!is_valid(date)) continue;
        metadata_text result;
        metadata_clear(&result);
        append_number(&result, "", date.year);
        append_number(&result, "-", date.month);
        append_number(&result, "-", date.day);
        append_time(rest, &result);
        mocra_metadata_set(out, metadata_span(&result));
        return true;
    }
    return false;
}
