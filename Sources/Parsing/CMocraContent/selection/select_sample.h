// Saves the model's work on long technical documents, where a sample of the blocks with the same markup
// speaks for the rest.
#ifndef MOCRA_SELECT_SAMPLE_H
#define MOCRA_SELECT_SAMPLE_H

#include "select_layout.h"

// Gives each block its probability of being main content. Returns 0 or -ENOMEM.
int mocra_select_estimate(const select_layout *layout, float *probabilities);

#endif
