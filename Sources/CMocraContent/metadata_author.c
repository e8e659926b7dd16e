// Reduces a byline to the names in it.
#include "metadata_date.h"
#include "metadata_facts.h"

enum { AUTHOR_BYTES_MAX = 200, AUTHOR_WORDS_MAX = 16 };

static byte_span without_label(byte_span text) {
    static const char *const labels[] = {
        "written ", "posted ",  "published ", "submitted ", "started ", "reviewed ", "words ",
        "story ",   "article ", "post ",      "by ",        "by:",      "author:",   "authors:",
        "author ",  "von ",     "par ",       "por ",       "作者：",   "作者:",     "文/",
    };
    for (size_t index = 0; index < sizeof labels / sizeof *labels; index++) {
        if (!span_starts(text, labels[index])) continue;
        byte_span rest = mocra_metadata_trim(span_from(text, strlen(labels[index])), " ");
        // A word before "by" is a label only together with it.
        if (index >= 10 || span_starts(rest, "by ") || span_starts(rest, "by:")) text = rest;
    }
    return text;
}

// Cuts off what follows the names, such as a date or a job title.
static byte_span without_trailer(byte_span text) {
    static const char *const trailers[] = {" | ",        " - ",           " – ",  " — ",       "·",
                                           "•",          " » ",           " on ", " updated",  " posted",
                                           " published", " last updated", " / ",  " reviewed", " edited by",
                                           " wrote",     " says"};
    for (size_t at = 1; at < text.length; at++) {
        if (text.data[at] != ' ' && text.data[at] < 0xc0) continue;
        for (size_t index = 0; index < sizeof trailers / sizeof *trailers; index++)
            if (span_starts(span_from(text, at), trailers[index])) return (byte_span){text.data, at};
    }
    metadata_text date;
    if (!mocra_metadata_find_date(text, true, &date)) return text;
    // The date starts at the last word from which it can still be read.
    for (size_t at = text.length; at-- > 1;)
        if (text.data[at - 1] == ' ' && mocra_metadata_find_date(span_from(text, at), true, &date))
            return (byte_span){text.data, at};
    return (byte_span){text.data, 0};
}

bool mocra_metadata_clean_author(metadata_text *text) {
    static const char *const placeholders[] = {
        "by",         "author",    "authors",          "null",   "undefined", "unknown", "none",   "posted",
        "written by", "posted by", "about the author", "name",   "via",       "login",   "log in", "sign in",
        "register",   "profile",   "my account",       "default"};
    if (text->length > AUTHOR_BYTES_MAX) return false;
    byte_span name = mocra_metadata_trim(without_trailer(without_label(metadata_span(text))), " ,:|-/");
    size_t words = mocra_metadata_word_count(name);
    if (words == 0 || words > AUTHOR_WORDS_MAX || span_contains(name, "://") || span_starts(name, "www.") ||
        span_contains(name, "{{") || span_contains(name, "rights reserved") ||
        mocra_metadata_trim(name, "0123456789 .").length == 0)
        return false;
    for (size_t index = 0; index < sizeof placeholders / sizeof *placeholders; index++)
        if (span_is(name, placeholders[index])) return false;
    mocra_metadata_set(text, name);
    return true;
}
