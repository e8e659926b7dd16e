// The interface between decode.c and each decompression library. A stage decodes one coding, and knows
// neither the limits nor the other stages.
#ifndef MOCRA_DECODE_STAGE_H
#define MOCRA_DECODE_STAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "mocra_decode.h"

typedef struct decode_stage decode_stage;

// A step's input and output. The step advances both.
typedef struct decode_io {
    const uint8_t *input;
    size_t input_length;
    uint8_t *output;
    size_t room;
} decode_io;

typedef struct decode_method {
    decode_stage *(*create)(void);
    // Resets the stage for a new body. May fail with MEMORY.
    int (*begin)(decode_stage *stage);
    // Decodes until the input or output space is used up, or the stream ends. If the output filled, more may
    // follow without new input. Returns MOCRA_OK, DECODE or MEMORY.
    int (*step)(decode_stage *stage, decode_io *io);
    // Whether the stream would be complete if the input ended here.
    bool (*whole)(const decode_stage *stage);
    // Frees oversized memory after a body. Returns whether the stage is worth reusing.
    bool (*end)(decode_stage *stage);
    void (*destroy)(decode_stage *stage);
    uint32_t kept_max;
} decode_method;

// Each method's stage begins with this.
struct decode_stage {
    const decode_method *method;
    decode_stage *next;  // in the list of kept stages
    uint64_t received;
    uint64_t decoded;
    mocra_ending ending;  // if the input stopped here and the coding is not whole
    uint8_t coding;       // mocra_coding
    bool ended;           // whatever follows is ignored
};

extern const decode_method decode_zlib;
extern const decode_method decode_brotli;
extern const decode_method decode_zstd;

// decode_deflate.c: decodes a whole body with libdeflate. `shared` starts as NULL and is freed with
// decode_deflate_free. Returns MOCRA_OK if `out` got the whole body, of at most `decoded_max` bytes, or
// MEMORY. MOCRA_MORE means that nothing was appended and a streaming stage must decide: the body is corrupt,
// too large, or of a kind that is left to zlib.
int decode_deflate_whole(void **shared, uint8_t coding, const uint8_t *data, size_t length,
                         size_t decoded_max, mocra_bytes *out);
void decode_deflate_free(void *shared);

// Whether these two bytes begin a zlib stream (RFC 1950 §2.2) rather than raw deflate.
static inline bool decode_is_zlib(const uint8_t header[2]) {
    return (header[0] & 0x0f) == 8 && header[0] >> 4 <= 7 && (header[0] << 8 | header[1]) % 31 == 0;
}

#endif
