// The insertion mode for a browser's DOM that mocra has serialized, which marks its root with data-mocra-dom.
//
// Scripts build trees that HTML's rules would rearrange, such as a link inside a link. Here every element
// lies where its tags are. See builder.h.
#include "builder.h"

static void start(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    switch (element) {
    case MOCRA_HTML_AREA:
    case MOCRA_HTML_BASE:
    case MOCRA_HTML_BASEFONT:
    case MOCRA_HTML_BGSOUND:
    case MOCRA_HTML_BR:
    case MOCRA_HTML_COL:
    case MOCRA_HTML_EMBED:
    case MOCRA_HTML_FRAME:
    case MOCRA_HTML_HR:
    case MOCRA_HTML_IMG:
    case MOCRA_HTML_INPUT:
    case MOCRA_HTML_KEYGEN:
    case MOCRA_HTML_LINK:
    case MOCRA_HTML_META:
    case MOCRA_HTML_PARAM:
    case MOCRA_HTML_SOURCE:
    case MOCRA_HTML_TRACK:
    case MOCRA_HTML_WBR:
        return builder_insert_empty(builder, token, element);
    case MOCRA_HTML_TEXTAREA:
    case MOCRA_HTML_TITLE:
        return builder_insert_with_text(builder, token, element, MOCRA_HTML_IN_RCDATA);
    case MOCRA_HTML_IFRAME:
    case MOCRA_HTML_NOEMBED:
    case MOCRA_HTML_NOFRAMES:
    case MOCRA_HTML_STYLE:
    case MOCRA_HTML_XMP:
        return builder_insert_with_text(builder, token, element, MOCRA_HTML_IN_RAWTEXT);
    case MOCRA_HTML_SCRIPT:
        return builder_insert_with_text(builder, token, element, MOCRA_HTML_IN_SCRIPT);
    case MOCRA_HTML_MATH:
    case MOCRA_HTML_SVG:
        return builder_start_foreign(builder, token, element);
    default:
        return builder_insert_tag(builder, token, element);
    }
}

// The root stays open, so that every node has a parent.
static void end(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    for (uint32_t place = builder->depth; place > 1; place--) {
        if (!builder_has_name(builder, &builder->stack[place - 1], token, element)) continue;
        while (builder->depth >= place) builder_pop(builder);
        return;
    }
}

bool builder_in_snapshot(builder *builder, mocra_html_token *token, mocra_html_element element) {
    if (token->kind == MOCRA_HTML_TEXT) builder_insert_text(builder, token);
    if (token->kind == MOCRA_HTML_START_TAG) start(builder, token, element);
    if (token->kind == MOCRA_HTML_END_TAG) end(builder, token, element);
    return false;
}
