// Finds the places where two numbers or words would join, because only a style sheet or an icon keeps them
// apart.
#ifndef MOCRA_WRITE_JOINTS_H
#define MOCRA_WRITE_JOINTS_H

#include "write_page.h"

// What lies between the latest text and the current node. Starts as zeros.
typedef struct write_joint {
    bool follows_digit;
    // The text ends in two small letters.
    bool follows_word;
    // The outermost element that has ended since, and the first that has started after it; 0 if none.
    uint32_t closed;
    uint32_t opened;
    // Something is shown in between that has no text.
    bool has_picture;
} write_joint;

// Call these for each node outside code, in document order, once it has its role. They add hints to it.
void mocra_write_joint_enter(write_page *page, write_joint *joint, uint32_t node);
void mocra_write_joint_leave(const write_page *page, write_joint *joint, uint32_t node);

#endif
