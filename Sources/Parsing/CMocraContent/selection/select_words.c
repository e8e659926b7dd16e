// See select_words.h. Retrain the model after changing a list.
#include "select_words.h"

#include <pthread.h>

#include "select_bytes.h"

static const char *const hint_words[] = {
    [HINT_MENU] = "nav navbar navi navigation menu submenu dropdown toolbar topbar subnav sidenav skip",
    [HINT_BREADCRUMB] = "breadcrumb crumb crumbs bread",
    [HINT_BOTTOM] = "footer foot colophon",
    [HINT_TOP] = "header masthead head logo announcement tagline slogan",
    [HINT_SIDEBAR] = "sidebar aside side rail secondary",
    [HINT_WIDGET] = "widget module",
    [HINT_COMMENT] = "comment comments disqus respond cmt",
    [HINT_REPLY] = "reply replies answer answers question",
    [HINT_POST] = "post message msg postbody cooked",
    [HINT_THREAD] = "topic thread forum discussion bbs",
    [HINT_RELATED] = ("related recommend similar more popular trending upsell recent latest suggested also "
                      "recirc hot relate recs crosssell outbrain taboola"),
    [HINT_SHARE] = "share sharing social follow facebook twitter",
    [HINT_ADVERT] = "ad ads adv advert advertisement promo sponsor banner affiliate",
    [HINT_SUBSCRIBE] = ("subscribe subscription newsletter signup cta optin contact donate donation paywall "
                        "survey"),
    [HINT_POPUP] = "modal popup dialog overlay drawer tooltip popover flyout offcanvas lightbox toast",
    [HINT_CONSENT] = "cookie cookies consent gdpr privacy onetrust didomi",
    [HINT_BYLINE] = "meta metadata byline date time timestamp published stats posted updated",
    [HINT_AUTHOR] = "author authors user username profile bio avatar member poster",
    [HINT_SIGNATURE] = "signature sig sign",
    [HINT_TAGS] = "tag tags category categories badge label labels",
    [HINT_CONTENT] = "content cont",
    [HINT_PRIMARY] = "main primary",
    [HINT_STORY] = "article entry story blog news",
    [HINT_PROSE] = "body text txt prose markdown rich rte wysiwyg paragraph richtext",
    [HINT_DESCRIPTION] = "description desc detail details overview spec specs specification feature features",
    [HINT_TITLE] = "title heading headline subject subtitle",
    [HINT_CAPTION] = "caption credit figure photo gallery video image",
    [HINT_PRODUCT] = "product products pdp",
    [HINT_PRICE] = "price prices pricing money",
    [HINT_REVIEW] = "review reviews rating ratings testimonial stars ugc jdgm yotpo okendo trustpilot",
    [HINT_CARD] = "card cards item tile teaser excerpt summary preview",
    [HINT_LIST] = "list listing results result collection feed archive",
    [HINT_FILTER] = "filter filters facet facets sort search refinement",
    [HINT_PAGER] = "pagination pager paging prev next previous",
    [HINT_CAROUSEL] = "carousel slider slide swiper slick marquee owl glide splide flickity",
    [HINT_ACCORDION] = "accordion faq faqs collapse collapsible tab tabs",
    [HINT_ACTION] = "btn button buttons action actions controls tools vote like reactions edit feedback",
    [HINT_CONTENTS] = "toc contents toctree",
    [HINT_INVISIBLE] = "hidden hide hideme sr visually invisible offscreen noprint mobile",
    [HINT_TECHNICAL] =
        "code highlight doc docs document admonition seealso math katex mathjax syntax api footnote",
    [HINT_HERO] = "hero intro lead standfirst dek",
    [HINT_ACCOUNT] = "cart login account checkout register minicart wishlist shipping",
    [HINT_LEGAL] = "copyright disclaimer disclosure legal notice alert",
};

// Chinese and Japanese words are pairs of characters.
static const char *const topic_words[] = {
    [TOPIC_GRAMMAR] = ("the of and to in is that it was are as be has have this with which but not der die "
                       "und das les des est que los una het"),
    [TOPIC_FIRST_PERSON] = "i my me thanks",
    [TOPIC_ADDRESS] = "we our us",
    [TOPIC_LEGAL] = ("cookie cookies privacy copyright rights reserved terms consent affiliate commission "
                     "trademark disclaimer datenschutz impressum 版权 声明 转载 隐私 侵权 規約"),
    [TOPIC_SUBSCRIBE] = ("subscribe newsletter inbox email unsubscribe donate advertisement sponsored 订阅 "
                         "关注 广告 扫码 広告"),
    [TOPIC_SHARE] = ("share facebook twitter linkedin pinterest instagram whatsapp tweet follow teilen "
                     "partager compartir 分享 微信 微博 收藏"),
    [TOPIC_RELATED] = ("related recommended popular trending similar latest recent also more next previous "
                       "explore 相关 推荐 热门 最新 一篇 更多 関連"),
    [TOPIC_COMMENT] = "comment comments reply replies responses quote kommentare comentarios 评论 回复 返信",
    [TOPIC_ACCOUNT] = ("login log sign register account password joined posts member messages 登录 注册 积分 "
                       "帖子"),
    [TOPIC_SHOP] = "cart shipping checkout stock sale price buy shop delivery returns",
    [TOPIC_REVIEW] = "review reviews rating ratings stars verified helpful",
    [TOPIC_DATE] = ("jan feb mar apr jun jul aug sep oct nov dec january february march april june july "
                    "august september october november december ago am pm 小时"),
    [TOPIC_CREDIT] = ("by author posted published updated edited written photo credit getty source tags 作者 "
                      "来源 编辑 发表 发布"),
    [TOPIC_ACTION] =
        ("click view read learn skip close menu search show download contact back 点击 查看 下载 "
         "举报"),
    [TOPIC_DETAILS] = ("description specifications features details faq faqs frequently conclusion "
                       "references example overview ingredients"),
    [TOPIC_SCRIPTING] = "javascript browser loading enable enabled disabled",
};

static void load(select_dictionary *dictionary, const char *const *lists, size_t count) {
    for (size_t list = 0; list < count; list++) {
        for (const char *at = lists[list]; *at != '\0'; at += *at == ' ') {
            uint64_t key = 0;
            for (unsigned length = 0; *at != ' ' && *at != '\0'; at++, length++)
                if (length < 8) key |= (uint64_t)(uint8_t)*at << 8 * length;
            uint64_t hash = select_word_hash(key);
            uint32_t slot = select_word_slot(dictionary, key);
            if (dictionary->keys[slot] != key && dictionary->keys[slot] != 0) {
                dictionary->is_moved[hash >> (64 - SELECT_WORD_MOVED_BITS)] = true;
                slot = select_word_slot(dictionary, key);
            }
            dictionary->keys[slot] = key;
            dictionary->values[slot] = (uint8_t)list;
        }
    }
}

static select_dictionary hint_dictionary, topic_dictionary;
static pthread_once_t once = PTHREAD_ONCE_INIT;

static void load_dictionaries(void) {
    load(&hint_dictionary, hint_words, sizeof hint_words / sizeof *hint_words);
    load(&topic_dictionary, topic_words, sizeof topic_words / sizeof *topic_words);
}

const select_dictionary *mocra_select_hints(void) {
    pthread_once(&once, load_dictionaries);
    return &hint_dictionary;
}

const select_dictionary *mocra_select_topics(void) {
    pthread_once(&once, load_dictionaries);
    return &topic_dictionary;
}

static bool is_small(uint8_t byte) {
    return (uint8_t)(byte - 'a') < 26;
}

// The letters at the start, up to a capital that follows a small one.
static size_t word_length(byte_span name) {
    byte_lanes bytes = lanes_load(name.data, name.length);
    uint32_t small = lanes_between(bytes, 'a', 'z'), letters = lanes_between(lanes_folded(bytes), 'a', 'z');
    size_t length = (size_t)__builtin_ctz(~letters | (small << 1 & ~small));
    if (length < BYTE_LANES) return length;
    while (length < name.length && is_small(name.data[length] | (is_small(name.data[length - 1]) ? 0 : 0x20)))
        length++;
    return length;
}

// The dictionary's key for the first `length` letters.
static uint64_t word_key(byte_span name, size_t length) {
    uint64_t letters = lanes_word(name.data, name.length) | UINT64_C(0x2020202020202020);
    return length < 8 ? letters & ~(UINT64_MAX << 8 * length) : letters;
}

// Names such as "postcontent" join words without a separator, so a long word is also matched by its ends.
static uint64_t word_hints(const select_dictionary *hints, const uint8_t *word, size_t length,
                           uint64_t head) {
    uint64_t found = select_word_bit(hints, head);
    if (found != 0 || length < 7) return found;
    uint64_t tail = length == 7 ? head << 8 : word_key((byte_span){word + length - 8, 8}, 8);
    for (unsigned size = 4; size < 8 && size + 3 <= length; size++) {
        found |= select_word_bit(hints, head & ((UINT64_C(1) << 8 * size) - 1));
        found |= select_word_bit(hints, tail >> (64 - 8 * size));
    }
    return found;
}

// A utility class, such as "text-secondary" or "overflow-hidden", sets a style and names no role.
static bool is_utility(byte_span name) {
    static const char *const prefixes[] = {"bg-",       "border-",     "font-",     "justify-",
                                           "leading-",  "list-inline", "list-none", "list-unstyled",
                                           "overflow-", "text-"};
#pragma unroll
    for (size_t index = 0; index < sizeof prefixes / sizeof *prefixes; index++)
        if ((name.data[0] | 0x20) == prefixes[index][0] && span_starts(name, prefixes[index])) return true;
    return false;
}

// Removes the class name at the start of a list, and returns its hints.
static uint64_t take_class_hints(const select_dictionary *hints, byte_span *list) {
    uint64_t found = 0, denied = 0;
    // A utility class may follow variants, as in "md:overflow-hidden", or have its value in brackets.
    byte_span rest = *list, after_variants = rest;
    bool has_value = false;
    while (rest.length > 0 && rest.data[0] > ' ') {
        uint8_t byte = rest.data[0];
        size_t length = is_small(byte | 0x20) ? word_length(rest) : 1;
        if (length >= 2) {
            uint64_t head = word_key(rest, length);
            found |= word_hints(hints, rest.data, length, head) & ~denied;
            // DataTables gives a table the class "no-footer".
            denied = head == ('n' | 'o' << 8) ? UINT64_C(1) << HINT_BOTTOM : 0;
            length += length < rest.length && rest.data[length] == '-';
        }
        rest = span_from(rest, length);
        if (byte == ':') after_variants = rest;
        has_value |= byte == '[';
    }
    *list = rest;
    after_variants.length -= rest.length;
    return found == 0 || has_value || (after_variants.length > 0 && is_utility(after_variants)) ? 0 : found;
}

uint64_t mocra_select_name_hints(const select_dictionary *hints, const uint8_t *name, size_t length) {
    uint64_t found = 0;
    for (byte_span list = {name, length}; list.length > 0;) {
        if (list.data[0] <= ' ')
            list = span_from(list, list.length > 1 && list.data[1] > ' ' ? 1 : span_run(list, 0, ' '));
        else
            found |= take_class_hints(hints, &list);
    }
    return found;
}
