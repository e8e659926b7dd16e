// Reduces a byline to the names in it.
#include "metadata_date.h"
#include "metadata_facts.h"

enum { AUTHOR_BYTES_MAX = 200, AUTHOR_WORDS_MAX = 16 };

// The words that introduce a name. Those that list languages are ambiguous: they are also names or ordinary
// words.
static const struct lead {
    const char *word;
    const char *languages;
} leads[] = {
    {"by", NULL},        {"author", NULL},      {"authors", NULL}, {"autor", NULL},     {"autora", NULL},
    {"autore", NULL},    {"autorin", NULL},     {"auteur", NULL},  {"autrice", NULL},   {"författare", NULL},
    {"forfatter", NULL}, {"yazar", NULL},       {"penulis", NULL}, {"Автор", NULL},     {"автор", NULL},
    {"作者", NULL},      {"著者", NULL},        {"執筆者", NULL},  {"글쓴이", NULL},    {"بقلم", NULL},
    {"מאת", NULL},       {"von", "de"},         {"par", "fr"},     {"por", "es pt gl"}, {"di", "it"},
    {"door", "nl"},      {"av", "sv no nb nn"}, {"af", "da"},      {"przez", "pl"},     {"oleh", "id ms"},
    {"per", "ca"},       {"de", "ro"},
};

// The participles that may come before such a word.
static const char *const participles[] = {
    "written ",    "posted ",  "published ", "submitted ",   "started ",  "reviewed ", "words ",
    "story ",      "article ", "post ",      "geschrieben ", "verfasst ", "écrit ",    "Écrit ",
    "publié ",     "rédigé ",  "escrito ",   "publicado ",   "postado ",  "scritto ",  "pubblicato ",
    "geschreven ", "skrivet ", "skrevet ",   "napisane ",    "ditulis ",  "scris ",
};

// A text without the lead at its start and the colon or space after that. NULL data if it has no such lead.
static byte_span after_lead(byte_span text, const char *word) {
    if (!span_starts(text, word)) return (byte_span){0};
    byte_span rest = span_from(text, strlen(word));
    if (span_starts(rest, "：")) return mocra_metadata_trim(span_from(rest, strlen("：")), " ");
    return rest.length == 0 || rest.data[0] == ' ' || rest.data[0] == ':' ? mocra_metadata_trim(rest, " :")
                                                                          : (byte_span){0};
}

static bool is_language_of(const struct lead *lead, byte_span language) {
    if (language.length < 2 || (language.length > 2 && language.data[2] != '-' && language.data[2] != '_'))
        return false;
    const char code[] = {(char)span_lower(language.data[0]), (char)span_lower(language.data[1]), '\0'};
    return strstr(lead->languages, code) != NULL;
}

// Strips a lead such as "Written by". `is_byline` is set if the markup declares the text to be a byline.
static byte_span without_lead(byte_span text, byte_span language, bool is_byline) {
    byte_span start = text;
    // Nearly every short text comes here, and its first byte rules out most words.
    uint8_t first = text.length > 0 ? span_lower(text.data[0]) : 0;
    for (size_t index = 0; index < sizeof participles / sizeof *participles && start.data == text.data;
         index++)
        if ((uint8_t)participles[index][0] == first && span_starts(text, participles[index]))
            start = span_from(text, strlen(participles[index]));
    first = start.length > 0 ? span_lower(start.data[0]) : 0;
    for (const struct lead *lead = leads; lead < leads + sizeof leads / sizeof *leads; lead++) {
        if ((uint8_t)lead->word[0] != first) continue;
        byte_span rest = after_lead(start, lead->word);
        if (rest.data == NULL) continue;
        if (lead->languages == NULL || start.data != text.data) return rest;
        // "Di Stefano" and "Per Olsson" are names, but "di Mario Rossi" and a lone "Por" are not.
        size_t words = mocra_metadata_word_count(rest);
        bool is_name_too = strlen(lead->word) == 2 || span_starts(start, "per");
        bool is_small = start.data[0] >= 'a';
        if (is_byline ? words == 0 || !is_name_too || (words > 1 && is_small)
                      : is_language_of(lead, language) && words != 1)
            return rest;
    }
    return is_byline && span_starts(text, "文/") ? span_from(text, strlen("文/")) : text;
}

size_t mocra_metadata_lead_length(byte_span text, byte_span language) {
    byte_span rest = without_lead(text, language, false);
    return rest.length == 0 ? text.length : (size_t)(rest.data - text.data);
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
        "null",  "undefined", "unknown", "none",     "posted",  "about the author", "name",   "via",
        "login", "log in",    "sign in", "register", "profile", "my account",       "default"};
    if (text->length > AUTHOR_BYTES_MAX) return false;
    byte_span name = mocra_metadata_trim(
        without_trailer(without_lead(metadata_span(text), (byte_span){0}, true)), " ,:|-/");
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
