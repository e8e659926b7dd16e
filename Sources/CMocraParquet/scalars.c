#include "scalars.h"

#include <locale.h>
#include <math.h>
#include <pthread.h>
#include <stdio.h>

#include "mocra_json.h"

static bool is_digit(uint8_t byte) {
    return (uint8_t)(byte - '0') < 10;
}

// Numbers

bool mocra_parquet_parse_int(slice number, int64_t *value) {
    bool is_negative = number.data[0] == '-';
    if (number.length - is_negative > 19) return false;
    uint64_t magnitude = 0;
    for (size_t at = is_negative; at < number.length; at++) {
        if (!is_digit(number.data[at])) return false;
        magnitude = magnitude * 10 + (number.data[at] - '0');
    }
    if (magnitude > (uint64_t)INT64_MAX + is_negative) return false;
    *value = (int64_t)(is_negative ? 0 - magnitude : magnitude);
    return true;
}

// Up to 15 digits and their power of ten are exact doubles, so one division rounds correctly.
static bool parse_short_decimal(slice number, double *value) {
    bool is_negative = number.data[0] == '-', is_fraction = false;
    if (number.length - is_negative > 15) return false;
    int64_t digits = 0, scale = 1;
    for (size_t at = is_negative; at < number.length; at++) {
        if (number.data[at] == '.') {
            is_fraction = true;
            continue;
        }
        if (!is_digit(number.data[at])) return false;
        digits = digits * 10 + (number.data[at] - '0');
        if (is_fraction) scale *= 10;
    }
    *value = (is_negative ? -(double)digits : (double)digits) / (double)scale;
    return true;
}

static locale_t c_locale;

static void make_c_locale(void) {
    c_locale = allocated(newlocale(LC_ALL_MASK, "C", (locale_t)0));
}

bool mocra_parquet_parse_float(slice number, double *value) {
    if (parse_short_decimal(number, value)) return true;
    char text[400];
    if (number.length >= sizeof(text)) return false;
    memcpy(text, number.data, number.length);
    text[number.length] = 0;
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_c_locale);
    *value = strtod_l(text, NULL, c_locale);
    if (isinf(*value)) return false;
    if (*value == 0) return strcspn(text, "123456789") >= strcspn(text, "eE");
    if (strpbrk(text, ".eE") != NULL) return true;
    char exact[sizeof(text)];
    snprintf(exact, sizeof(exact), "%.0f", *value);
    return strcmp(exact, text) == 0;
}

// Times

// Returns -1 unless there are two digits, and they are at most `most`.
static int two_digits(const uint8_t *text, int most) {
    int value = (text[0] - '0') * 10 + (text[1] - '0');
    return is_digit(text[0]) && is_digit(text[1]) && value <= most ? value : -1;
}

// Parses YYYY-MM-DD as days since 0001-01-01. Returns -1 if it is invalid.
static int64_t parse_date(const uint8_t *text) {
    static const int days_before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    int century = two_digits(text, 99), rest = two_digits(text + 2, 99), year = century * 100 + rest;
    int month = two_digits(text + 5, 12), day = two_digits(text + 8, 31);
    if ((century | rest) < 0 || year < 1 || month < 1 || day < 1 || text[4] != '-' || text[7] != '-')
        return -1;
    bool is_leap = year % 4 == 0 && (rest != 0 || year % 400 == 0);
    if (day > days_before[month] - days_before[month - 1] + (is_leap && month == 2)) return -1;
    int past = year - 1;
    return past * 365 + past / 4 - past / 100 + past / 400 + days_before[month - 1] + (is_leap && month > 2) +
           day - 1;
}

// Parses HH:MM as minutes. Returns -1 if it is invalid.
static int parse_minutes(const uint8_t *text) {
    int hours = two_digits(text, 23), minutes = two_digits(text + 3, 59);
    return (hours | minutes) < 0 || text[2] != ':' ? -1 : hours * 60 + minutes;
}

bool mocra_parquet_parse_time(slice text, int64_t *microseconds) {
    enum { DAYS_BEFORE_1970 = 719162, DAYS_BEFORE_10000 = 3652059 };
    const uint8_t *data = text.data;
    if (text.length < 20 || data[10] != 'T' || data[16] != ':') return false;
    int64_t days = parse_date(data), minutes = parse_minutes(data + 11), seconds = two_digits(data + 17, 59);
    if ((days | minutes | seconds) < 0) return false;
    size_t at = 19;
    int fraction = 0;
    if (data[at] == '.') {
        int unit = 100000;
        for (at++; at < text.length && is_digit(data[at]); at++, unit /= 10) {
            if (unit == 0 && data[at] != '0') return false;
            fraction += (data[at] - '0') * unit;
        }
        if (at == 20) return false;
    }
    minutes += days * 1440;
    if (text.length - at == 6 && (data[at] == '+' || data[at] == '-')) {
        int offset = parse_minutes(data + at + 1);
        minutes += data[at] == '+' ? -offset : offset;
        if (offset < 0 || minutes < 0 || minutes / 1440 >= DAYS_BEFORE_10000) return false;
    } else if (text.length - at != 1 || data[at] != 'Z') {
        return false;
    }
    *microseconds = ((minutes - DAYS_BEFORE_1970 * 1440LL) * 60 + seconds) * 1000000 + fraction;
    return true;
}

// Strings

void mocra_parquet_put_unescaped(buffer *out, slice string) {
    const uint8_t *at = string.data, *end = at + string.length;
    for (const uint8_t *escapes; (escapes = memchr(at, '\\', (size_t)(end - at))) != NULL;) {
        buffer_put(out, at, (size_t)(escapes - at));
        // Adjacent escapes may be a surrogate pair.
        for (at = escapes; at < end && *at == '\\';) at += at[1] == 'u' ? 6 : 2;
        size_t length = (size_t)(at - escapes),
               written = mocra_json_decode(escapes, length, buffer_reserve(out, length));
        out->length += written;
    }
    buffer_put(out, at, (size_t)(end - at));
}

void mocra_parquet_put_quoted(buffer *out, slice text) {
    buffer_put_byte(out, '"');
    for (size_t at = 0; at < text.length; at++) {
        uint8_t byte = text.data[at];
        if (byte < ' ') {
            buffer_put_text(out, byte < 16 ? "\\u000" : "\\u001");
            byte = (uint8_t) "0123456789abcdef"[byte & 15];
        } else if (byte == '"' || byte == '\\') {
            buffer_put_byte(out, '\\');
        }
        buffer_put_byte(out, byte);
    }
    buffer_put_byte(out, '"');
}

typedef enum surrogate { NO_SURROGATE, HIGH_SURROGATE, LOW_SURROGATE } surrogate;

static surrogate surrogate_at(const uint8_t *at, const uint8_t *end) {
    if (end - at < 6 || at[0] != '\\' || at[1] != 'u' || (at[2] | 0x20) != 'd' || at[3] < '8')
        return NO_SURROGATE;
    return (at[3] | 0x20) < 'c' ? HIGH_SURROGATE : LOW_SURROGATE;
}

void mocra_parquet_put_json(buffer *out, slice json) {
    buffer_put(out, json.data, json.length);
    uint8_t *end = out->data + out->length, *at = end - json.length;
    while ((at = memchr(at, '\\', (size_t)(end - at))) != NULL) {
        surrogate first = surrogate_at(at, end);
        if (first == HIGH_SURROGATE && surrogate_at(at + 6, end) == LOW_SURROGATE) {
            at += 6;
        } else if (first != NO_SURROGATE) {
            memcpy(at + 2, "fffd", 4);
        }
        at += 2;
    }
}

// Returns the length of the first sequence, which is not ASCII. For an invalid one, that is its maximal
// subpart (Unicode, section 3.9).
static size_t measure_sequence(const uint8_t *data, size_t length, bool *is_valid) {
    uint8_t lead = data[0];
    *is_valid = false;
    if (lead < 0xc2 || lead > 0xf4) return 1;
    size_t needed = lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4, count = 1;
    uint8_t low = lead == 0xe0 ? 0xa0 : lead == 0xf0 ? 0x90 : 0x80;
    uint8_t high = lead == 0xed ? 0x9f : lead == 0xf4 ? 0x8f : 0xbf;
    for (; count < needed && count < length && data[count] >= low && data[count] <= high; count++) {
        low = 0x80;
        high = 0xbf;
    }
    *is_valid = count == needed;
    return count;
}

slice mocra_parquet_repair_utf8(slice text, buffer *scratch) {
    size_t at = 0, copied = 0;
    scratch->length = 0;
    while (at < text.length) {
        uint64_t words[2];
        if (text.length - at >= 16) {
            memcpy(words, text.data + at, 16);
            if (((words[0] | words[1]) & 0x8080808080808080u) == 0) {
                at += 16;
                continue;
            }
        }
        while (at < text.length && text.data[at] < 0x80) at++;
        if (at == text.length) break;
        bool is_valid;
        size_t count = measure_sequence(text.data + at, text.length - at, &is_valid);
        if (!is_valid) {
            buffer_put(scratch, text.data + copied, at - copied);
            buffer_put_text(scratch, "\xef\xbf\xbd");
            copied = at + count;
        }
        at += count;
    }
    if (copied == 0) return text;
    buffer_put(scratch, text.data + copied, text.length - copied);
    return buffer_slice(scratch);
}
