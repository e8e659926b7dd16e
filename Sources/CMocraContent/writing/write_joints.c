// See write_joints.h.
#include "write_joints.h"

// Word processors split a sentence, and even a number, into runs that differ only in their inline style.
static bool are_runs(const write_page *page, uint32_t first, uint32_t second) {
    if (page->nodes[second].element == MOCRA_HTML_FONT || page->nodes[second].element == MOCRA_HTML_U)
        return true;
    if (has_attribute(page, first, "class") || has_attribute(page, second, "class")) return false;
    return page->nodes[page->nodes[second].parent].element == MOCRA_HTML_P ||
           span_has(raw_attribute(page, second, "style"), "font") || has_attribute(page, second, "lang");
}

static uint32_t hints_between(const write_page *page, const write_joint *joint) {
    if (joint->has_picture) return HINT_APART;
    write_role before = joint->closed != 0 ? page->facts[joint->closed].role : ROLE_TEXT;
    write_role after = joint->opened != 0 ? page->facts[joint->opened].role : ROLE_TEXT;
    if (before == after && (before == ROLE_SUPERSCRIPT || before == ROLE_SUBSCRIPT || before == ROLE_STRIKE))
        return HINT_APART;
    if (after == ROLE_SUPERSCRIPT || after == ROLE_SUBSCRIPT) return 0;
    if (before == ROLE_INLINE && after == ROLE_INLINE)
        return are_runs(page, joint->closed, joint->opened) ? 0 : HINT_APART;
    // Markdown's own syntax separates these neighbours, so only plain text needs a space between them.
    bool is_marked = before == ROLE_STRIKE || after == ROLE_STRIKE || before == ROLE_SUPERSCRIPT ||
                     before == ROLE_SUBSCRIPT || before == ROLE_LINK || after == ROLE_LINK ||
                     (before != after && before != ROLE_TEXT && after != ROLE_TEXT);
    return is_marked ? HINT_APART_IN_TEXT : 0;
}

static bool is_small_letter(uint8_t byte) {
    return byte >= 'a' && byte <= 'z';
}

// A card puts a maker, a name and a price into elements of their own, with no space between them. A lone
// capital may be a unit or a part of a name, so it stays where it is.
static bool begins_own_field(const write_page *page, const write_joint *joint, write_span text) {
    if (joint->closed == 0 || joint->opened == 0) return false;
    bool is_word = text.length > 1 && is_small_letter(text.data[0] ^ 0x20) && is_small_letter(text.data[1]);
    if (!is_word && !is_digit(text.data[0])) return false;
    return page->facts[joint->opened].role == ROLE_INLINE && page->facts[joint->closed].role != ROLE_CODE &&
           !are_runs(page, joint->closed, joint->opened);
}

void mocra_write_joint_enter(write_page *page, write_joint *joint, uint32_t node) {
    write_facts *facts = &page->facts[node];
    if (facts->role == ROLE_TEXT) {
        write_span text = source_of(page, page->nodes[node].content);
        if (text.length == 0) return;
        if (joint->follows_digit && is_digit(text.data[0]))
            facts->hints |= hints_between(page, joint);
        else if (begins_own_field(page, joint, text))
            facts->hints |= HINT_APART;
        const uint8_t *last = &text.data[text.length - 1];
        *joint = (write_joint){
            .follows_digit = is_digit(*last),
            .follows_word = text.length > 1 && is_small_letter(*last) && is_small_letter(last[-1]),
        };
    } else if (!joint->follows_digit && !joint->follows_word) {
        return;
    } else if (facts->role >= ROLE_BREAK) {
        *joint = (write_joint){0};
    } else if (facts->role == ROLE_IMAGE || facts->role == ROLE_SKIP) {
        joint->has_picture |= facts->role == ROLE_IMAGE || page->nodes[node].element == MOCRA_HTML_SVG;
    } else if (facts->role == ROLE_SUPERSCRIPT || facts->role == ROLE_SUBSCRIPT) {
        if (joint->follows_digit) facts->hints |= HINT_AFTER_DIGIT;
        joint->opened = node;
    } else if (joint->opened == 0) {
        joint->opened = node;
    }
}

void mocra_write_joint_leave(const write_page *page, write_joint *joint, uint32_t node) {
    write_facts facts = page->facts[node];
    if (!joint->follows_digit && !joint->follows_word) return;
    if (facts.role >= ROLE_BREAK) {
        *joint = (write_joint){0};
    } else if (facts.contents & HAS_TEXT) {
        joint->closed = node;
        joint->opened = 0;
    } else if (joint->opened == node) {
        // An empty element with a class shows an icon or a separator.
        joint->has_picture |= page->nodes[node].element != MOCRA_HTML_A && has_attribute(page, node, "class");
        joint->opened = 0;
    }
}
