// Finds a calendar date in text.
#ifndef MOCRA_METADATA_DATE_H
#define MOCRA_METADATA_DATE_H

#include "metadata_text.h"

// Writes the first valid date in `text` to `out` as ISO 8601, with the time and offset if the text has them
// in that form. `is_month_first` decides how to read an ambiguous date such as 03/04/2020. Without a date, it
// returns false and leaves `out` unchanged. `text` may lie in `out`.
bool mocra_metadata_find_date(byte_span text, bool is_month_first, metadata_text *out);

#endif
