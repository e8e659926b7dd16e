// Converts JSON text to Parquet values. A conversion returns false if it would change the value.
#ifndef MOCRA_SCALARS_H
#define MOCRA_SCALARS_H

#include "buffer.h"

// These two take a valid JSON number. A fraction is rounded to the nearest double, but an integer is not.
bool mocra_parquet_parse_int(slice number, int64_t *value);
bool mocra_parquet_parse_float(slice number, double *value);

// Converts an RFC 3339 time in the years 1 to 9999 to microseconds since 1970, in UTC.
bool mocra_parquet_parse_time(slice text, int64_t *microseconds);

// Appends the meaning of a valid JSON string, given without its quotes.
void mocra_parquet_put_unescaped(buffer *out, slice string);

// Appends text as a JSON string.
void mocra_parquet_put_quoted(buffer *out, slice text);

// Appends valid JSON. The escape of an unpaired surrogate, which strict parsers reject, becomes \ufffd.
void mocra_parquet_put_json(buffer *out, slice json);

// Returns the text if it is valid UTF-8. Otherwise returns a copy in `scratch`, with U+FFFD for each error.
slice mocra_parquet_repair_utf8(slice text, buffer *scratch);

#endif
