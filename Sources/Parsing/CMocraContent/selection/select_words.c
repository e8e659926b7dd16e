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

// Names such as "postcontent" join words without a separator, so a long word is also matched by its ends.
static uint64_t word_hints(const select_dictionary *hints, const uint8_t *word, size_t length,
                           uint64_t head) {
    uint64_t found = select_word_bit(hints, head);
    if (found != 0 || length < 7) return found;
    uint64_t tail = length == 7 ? head << 8 : select_word_key(lanes_word(word + length - 8, 8), 8);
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

// A utility class may follow variants, as in "md:overflow-hidden", or have its value in brackets.
static bool is_styling(byte_span name, bool may_have_syntax) {
    size_t start = 0;
    for (size_t at = 0; may_have_syntax && at < name.length; at++) {
        if (name.data[at] == '[') return true;
        if (name.data[at] == ':') start = at + 1;
    }
    return start < name.length && is_utility(span_from(name, start));
}

// A bit for each of two blocks' bytes that is from `first` to `last`.
LANES_INLINE uint64_t pair_between(const byte_lanes blocks[2], uint8_t first, uint8_t last) {
    uint32_t low = lanes_between(blocks[0], first, last), high = lanes_between(blocks[1], first, last);
    return low | high << BYTE_LANES;
}

// Finds the words and the ends of the class names in 32 bytes at once.
uint64_t mocra_select_name_hints(const select_dictionary *hints, const uint8_t *name, size_t length,
                                 size_t readable) {
    enum { SPAN = 2 * BYTE_LANES };
    uint64_t all = 0, found = 0, allowed = UINT64_MAX, syntax = 0;
    for (size_t at = 0, next, class_start = 0; at <= length; at = next) {
        size_t left = readable - at, count = length - at < SPAN ? length - at : SPAN;
        byte_lanes blocks[2] = {lanes_load(name + at, left), {0}};
        if (left > BYTE_LANES) blocks[1] = lanes_load(name + at + BYTE_LANES, left - BYTE_LANES);
        uint64_t range = (UINT64_C(1) << count) - 1, small = pair_between(blocks, 'a', 'z') & range;
        uint64_t letters = small | (pair_between(blocks, 'A', 'Z') & range);
        // A capital after a small letter begins another word, and a single letter is no word.
        uint64_t continues = letters & letters << 1 & (small | ~(small << 1));
        uint64_t starts = letters & ~continues & (continues >> 1 | UINT64_C(1) << (SPAN - 1));
        uint64_t spaces = (pair_between(blocks, 0, ' ') & range) | (uint32_t)(range + 1);
        syntax |= (pair_between(blocks, ':', ':') | pair_between(blocks, '[', '[')) & range;
        next = at + SPAN;
        for (uint64_t events = starts | spaces; events != 0; events &= events - 1) {
            size_t lane = (size_t)__builtin_ctzll(events), start = at + lane;
            if (spaces >> lane & 1) {
                if ((found & ~all) != 0 &&
                    !is_styling((byte_span){name + class_start, start - class_start}, syntax))
                    all |= found;
                found = 0;
                allowed = UINT64_MAX;
                class_start = start + 1;
                continue;
            }
            size_t size = 1 + (size_t)__builtin_ctzll(~continues >> 1 >> lane);
            if (lane + size == SPAN) {
                size = word_length((byte_span){name + start, length - start});
                next = start + size;
                if (size < 2) break;
            }
            uint64_t head = select_word_key(lanes_word(name + start, readable - start), size);
            found |= word_hints(hints, name + start, size, head) & allowed;
            // DataTables gives a table the class "no-footer".
            allowed = head == ('n' | 'o' << 8) ? ~MOCRA_HINT(BOTTOM) : UINT64_MAX;
        }
    }
    return all;
}
