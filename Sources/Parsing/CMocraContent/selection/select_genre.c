// See select_genre.h. Retrain the model after changing a list.
#include "select_genre.h"

// A longer segment of a path is a title, whose words say nothing about the type of page.
enum { FOLDER_WORDS_MAX = 2, TEXT_BYTES_MAX = 1000, WORD_BYTES_MAX = 14 };

static const char *const genre_words[GENRE_COUNT] = {
    [GENRE_PRODUCT] = " product products pdp p dp item itm ",
    [GENRE_LISTING] =
        (" collection collections category categories catalog archive plp c cat shop browse search "
         "list tag jobs home "),
    [GENRE_THREAD] =
        (" forum forums thread threads showthread topic viewtopic t question questions discussion "
         "discussions comments boards bbs "),
    [GENRE_STORY] = " blog blogs news article articles story post posts guide guides insights ",
    [GENRE_SERVICE] = " service services solutions features platform pricing page landing ",
};

static bool is_letter(uint8_t byte) {
    return (uint8_t)(span_lower(byte) - 'a') < 26;
}

uint8_t mocra_select_genres(byte_span text) {
    uint8_t genres = 0;
    for (size_t at = 0; at < text.length && at < TEXT_BYTES_MAX; at++) {
        char word[WORD_BYTES_MAX + 3] = " ";
        size_t length = 0;
        for (; at < text.length && is_letter(text.data[at]); at++)
            if (length < WORD_BYTES_MAX) word[++length] = (char)span_lower(text.data[at]);
        word[length + 1] = ' ';
        for (unsigned genre = 0; length > 0 && genre < GENRE_COUNT; genre++)
            if (strstr(genre_words[genre], word) != NULL) genres |= (uint8_t)(1 << genre);
    }
    return genres;
}

static bool ends_path(byte_span url, size_t at) {
    return at >= url.length || url.data[at] == '?' || url.data[at] == '#';
}

select_address mocra_select_read_address(byte_span url) {
    select_address address = {.is_known = span_starts(url, "http://") || span_starts(url, "https://")};
    if (!address.is_known) return address;
    size_t at = strlen("https://");
    while (!ends_path(url, at) && url.data[at] != '/') at++;
    while (!ends_path(url, at) && at < TEXT_BYTES_MAX) {
        size_t start = ++at;
        uint32_t words = 1;
        for (; !ends_path(url, at) && url.data[at] != '/'; at++)
            words += url.data[at] == '-' || url.data[at] == '_';
        if (at == start) continue;
        address.segments++;
        if (words > address.slug_words) address.slug_words = words;
        if (words <= FOLDER_WORDS_MAX)
            address.genres |= mocra_select_genres((byte_span){url.data + start, at - start});
    }
    return address;
}
