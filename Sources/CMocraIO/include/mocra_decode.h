// Content decoding (RFC 9110 §8.4.1): gzip, deflate, br and zstd, alone or chained, with limits on size,
// ratio and memory.
#ifndef MOCRA_DECODE_H
#define MOCRA_DECODE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "mocra_bytes.h"
#include "mocra_error.h"

// The largest encoded body that is gathered to be decoded in one go.
#define MOCRA_DECODE_GATHER_BYTES_MAX (2u << 20)

// One thread's pool of decoder state, reused so that steady traffic does not allocate.
typedef struct mocra_decoders mocra_decoders;

typedef struct mocra_decoder mocra_decoder;

typedef struct mocra_decoder_options {
    // Codings in the order they were applied, as in mocra_http1_head.coding.
    uint32_t coding;
    // The maximum ratio of decoded to received bytes, enforced with BOMB beyond 10 MiB of output. It applies
    // to each coding in a chain, and to the whole chain.
    uint32_t ratio_max;
    // Decoding stops with TOO_LARGE at this size, keeping the output so far. Data between two codings is
    // streamed, and is a BOMB beyond twice this size plus 1 MiB.
    size_t decoded_max;
    // Length of the encoded body, 0 when it is not known.
    uint64_t expected;
    // Allows output to wait for the end of the body. A body with one coding, up to
    // MOCRA_DECODE_GATHER_BYTES_MAX, is then buffered and decoded in one faster pass.
    bool gather;
} mocra_decoder_options;

// Where a gzip or deflate stream without a proper end stopped, from worst to best.
typedef enum mocra_ending {
    MOCRA_ENDING_BROKEN = 0,  // inside a block, or the data is corrupt
    MOCRA_ENDING_FLUSHED,     // between two blocks: the content may or may not be complete
    MOCRA_ENDING_NO_TRAILER,  // after the final block: the content is complete
} mocra_ending;

int mocra_decoders_create(mocra_decoders **out);
// Every decoder must have been destroyed.
void mocra_decoders_destroy(mocra_decoders *decoders);

// Fails with MEMORY, or with ARGUMENT if the coding is unknown or identity.
int mocra_decoder_create(mocra_decoders *decoders, const mocra_decoder_options *options, mocra_decoder **out);
// Decodes `data` and appends to `out`. Returns MOCRA_OK, or DECODE, BOMB, TOO_LARGE or MEMORY, which are
// final. Consecutive gzip members or zstd frames form one body. Trailing bytes are ignored, as in browsers.
int mocra_decoder_feed(mocra_decoder *decoder, const uint8_t *data, size_t length, mocra_bytes *out);
// Raises decoded_max, so that a caller can bound the output of each feed. Not for use with `gather`.
void mocra_decoder_raise_limit(mocra_decoder *decoder, size_t decoded_max);
// Ends the input. If `whole`, the body was fully received, so an incomplete stream is a DECODE error unless
// the body is empty. Otherwise it is decoded as far as possible. Errors are as for mocra_decoder_feed.
int mocra_decoder_finish(mocra_decoder *decoder, bool whole, mocra_bytes *out);
// Valid after mocra_decoder_finish returned DECODE.
mocra_ending mocra_decoder_ending(const mocra_decoder *decoder);
void mocra_decoder_destroy(mocra_decoder *decoder);

#endif
