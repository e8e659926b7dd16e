// gzip and deflate by zlib, as a stage of decode.c.
//
// Where the RFCs leave a choice:
// - `deflate` means zlib-wrapped (RFC 9110 §8.4.1.2), but some servers send raw deflate. The first two bytes
//   distinguish them: read as raw deflate, a zlib header would be a stored block with padding bits that no
//   encoder sets (RFC 1950 §2.2).
// - After a gzip member, 1f 8b starts another (RFC 1952 §2.2), which must be valid. Any other trailing data
//   is ignored.
#include <limits.h>
#include <stdlib.h>
#include <zlib.h>

#include "decode_stage.h"
#include "mocra_http1.h"

enum { GZIP_WINDOW_BITS = 16 + MAX_WBITS, STAGES_KEPT_MAX = 64, HEADER_BYTES = 2 };
// Parts of z_stream.data_type after inflate.
enum { UNUSED_BITS = 63, FINAL_BLOCK = 64, BLOCK_ENDED = 128 };

typedef enum zlib_phase {
    PHASE_HEADER,  // deflate: two bytes tell which kind; gzip: two bytes tell whether another member follows
    PHASE_STREAM,
} zlib_phase;

typedef struct zlib_stage {
    decode_stage stage;
    z_stream stream;
    zlib_phase phase;
    uint8_t header[HEADER_BYTES];
    uint8_t header_bytes;
    uint8_t header_given;  // header bytes already passed to zlib
} zlib_stage;

static decode_stage *create(void) {
    zlib_stage *self = calloc(1, sizeof(*self));
    if (self != NULL && inflateInit2(&self->stream, GZIP_WINDOW_BITS) != Z_OK) {
        free(self);
        return NULL;
    }
    return self != NULL ? &self->stage : NULL;
}

static int begin(decode_stage *stage) {
    zlib_stage *self = (zlib_stage *)stage;
    self->header_bytes = 0;
    self->header_given = 0;
    self->phase = stage->coding == MOCRA_CODING_GZIP ? PHASE_STREAM : PHASE_HEADER;
    return inflateReset2(&self->stream, GZIP_WINDOW_BITS) == Z_OK ? MOCRA_OK : MOCRA_ERR_MEMORY;
}

// Takes one byte of a header; when both are there, decides and begins the stream.
static int header_take(zlib_stage *self, uint8_t byte) {
    bool gzip = self->stage.coding == MOCRA_CODING_GZIP;
    if (gzip && byte != (self->header_bytes == 0 ? 0x1f : 0x8b)) {
        self->stage.ended = true;
        return MOCRA_OK;
    }
    self->header[self->header_bytes++] = byte;
    if (self->header_bytes < HEADER_BYTES) {
        return MOCRA_OK;
    }
    int window_bits = gzip ? GZIP_WINDOW_BITS : decode_is_zlib(self->header) ? MAX_WBITS : -MAX_WBITS;
    if (inflateReset2(&self->stream, window_bits) != Z_OK) {
        return MOCRA_ERR_MEMORY;
    }
    self->header_given = 0;
    self->phase = PHASE_STREAM;
    return MOCRA_OK;
}

// Inflates as far as input and output allow, pausing after each block to note where the stream stands.
static int inflate_blocks(zlib_stage *self) {
    z_stream *stream = &self->stream;
    mocra_ending *ending = &self->stage.ending;
    for (;;) {
        uInt available = stream->avail_in;
        int result = inflate(stream, Z_BLOCK);
        if (result == Z_STREAM_END || (*ending == MOCRA_ENDING_FLUSHED && stream->avail_in < available))
            *ending = MOCRA_ENDING_BROKEN;
        if ((result != Z_OK && result != Z_BUF_ERROR) || (stream->data_type & BLOCK_ENDED) == 0)
            return result;
        if ((stream->data_type & FINAL_BLOCK) != 0)
            *ending = MOCRA_ENDING_NO_TRAILER;
        else if ((stream->data_type & UNUSED_BITS) == 0 && stream->total_out > 0)
            *ending = MOCRA_ENDING_FLUSHED;
    }
}

static int stream_step(zlib_stage *self, const uint8_t **input, size_t *length, decode_io *io) {
    z_stream *stream = &self->stream;
    uInt given = *length < UINT_MAX ? (uInt)*length : UINT_MAX;
    uInt room = io->room < UINT_MAX ? (uInt)io->room : UINT_MAX;
    stream->next_in = (z_const Bytef *)(uintptr_t)*input;
    stream->avail_in = given;
    stream->next_out = io->output;
    stream->avail_out = room;
    int result = inflate_blocks(self);
    *input += given - stream->avail_in;
    *length -= given - stream->avail_in;
    io->output += room - stream->avail_out;
    io->room -= room - stream->avail_out;
    bool starved = stream->avail_in == 0 || stream->avail_out == 0;
    stream->next_in = NULL;
    stream->next_out = NULL;
    switch (result) {
    case Z_OK:
        return MOCRA_OK;
    case Z_BUF_ERROR:
        // No progress is normal only if input or output space ran out.
        return starved ? MOCRA_OK : MOCRA_ERR_DECODE;
    case Z_STREAM_END:
        self->phase = PHASE_HEADER;
        self->header_bytes = 0;
        self->stage.ended = self->stage.coding != MOCRA_CODING_GZIP;
        return MOCRA_OK;
    case Z_MEM_ERROR:
        return MOCRA_ERR_MEMORY;
    default:
        return MOCRA_ERR_DECODE;
    }
}

static int step(decode_stage *stage, decode_io *io) {
    zlib_stage *self = (zlib_stage *)stage;
    int result = MOCRA_OK;
    bool again = true;
    while (result == MOCRA_OK && !stage->ended && again) {
        if (self->phase == PHASE_HEADER) {
            if (io->input_length == 0) {
                return MOCRA_OK;
            }
            result = header_take(self, *io->input++);
            io->input_length--;
        } else if (self->header_given < self->header_bytes) {
            const uint8_t *header = self->header + self->header_given;
            size_t length = (size_t)(self->header_bytes - self->header_given);
            result = stream_step(self, &header, &length, io);
            self->header_given = (uint8_t)(header - self->header);
            again = io->room > 0;
        } else {
            result = stream_step(self, &io->input, &io->input_length, io);
            again = io->room > 0 && io->input_length > 0;
        }
    }
    return result;
}

static bool whole(const decode_stage *stage) {
    // A single trailing 1f after a gzip member is ignored, but half a deflate header is a truncation.
    const zlib_stage *self = (const zlib_stage *)stage;
    return stage->ended || (stage->coding == MOCRA_CODING_GZIP && self->phase == PHASE_HEADER);
}

static bool end(decode_stage *stage) {
    (void)stage;  // zlib's state has a fixed size of about 40 KiB.
    return true;
}

static void destroy(decode_stage *stage) {
    zlib_stage *self = (zlib_stage *)stage;
    inflateEnd(&self->stream);
    free(self);
}

const decode_method decode_zlib = {create, begin, step, whole, end, destroy, STAGES_KEPT_MAX};
