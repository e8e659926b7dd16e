// The null count and the bounds of a column chunk, which let a query skip its row group.
#include "chunk.h"

enum { BOUND_BYTES_MAX = 128 };

static bool is_less(const column *column, slice left, slice right) {
    if (column_width(column) != 8) {
        int order = memcmp(left.data, right.data, left.length < right.length ? left.length : right.length);
        return order < 0 || (order == 0 && left.length < right.length);
    }
    union {
        int64_t integer;
        double number;
    } first, second;
    memcpy(&first, left.data, 8);
    memcpy(&second, right.data, 8);
    return column->type == TYPE_FLOAT ? first.number < second.number : first.integer < second.integer;
}

// The format wants a zero to be negative as the minimum, and positive as the maximum.
static slice signed_zero(slice bound, const double *zero) {
    double number;
    memcpy(&number, bound.data, 8);
    return number == 0 ? (slice){(const uint8_t *)zero, 8} : bound;
}

// Returns a prefix that ends with a whole character.
static slice shortened(slice text) {
    if (text.length <= BOUND_BYTES_MAX) return text;
    text.length = BOUND_BYTES_MAX;
    while (text.length > 0 && (text.data[text.length] & 0xc0) == 0x80) text.length--;
    return text;
}

// Returns valid UTF-8 that sorts after all text with this prefix, or no bytes if it finds none. It increments
// the last byte of a character. That is also valid in the longer characters, whose last byte is unrestricted.
static slice successor(slice prefix, uint8_t *copy) {
    memcpy(copy, prefix.data, prefix.length);
    bool ends_character = true;
    for (size_t length = prefix.length; length > 0; length--) {
        uint8_t byte = copy[length - 1];
        if (ends_character && byte != 0x7f && byte < 0xbf) {
            copy[length - 1]++;
            return (slice){copy, length};
        }
        ends_character = (byte & 0xc0) != 0x80;
    }
    return (slice){copy, 0};
}

void mocra_parquet_put_statistics(thrift_struct *statistics, const column *column, slice values,
                                  size_t nulls) {
    thrift_i64(statistics, 3, nulls);
    if (values.length == 0 || column->type == TYPE_JSON) return;
    slice least = {0}, most = {0};
    size_t skipped = column_width(column) == 0 ? 4 : 0;
    for (size_t at = 0, size; at < values.length; at += size) {
        size = column_value_size(column, values.data + at);
        slice value = {values.data + at + skipped, size - skipped};
        if (at == 0 || is_less(column, value, least)) least = value;
        if (at == 0 || is_less(column, most, value)) most = value;
    }
    static const double zeros[] = {-0.0, 0.0};
    if (column->type == TYPE_FLOAT) {
        least = signed_zero(least, &zeros[0]);
        most = signed_zero(most, &zeros[1]);
    }
    uint8_t copy[BOUND_BYTES_MAX];
    bool is_exact = most.length <= BOUND_BYTES_MAX;
    if (!is_exact && (most = successor(shortened(most), copy)).length == 0) return;
    thrift_binary(statistics, 5, most);
    thrift_binary(statistics, 6, shortened(least));
    thrift_bool(statistics, 7, is_exact);
    thrift_bool(statistics, 8, least.length <= BOUND_BYTES_MAX);
}
