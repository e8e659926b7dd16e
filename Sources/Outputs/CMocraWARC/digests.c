// The two SHA-1 digests of each record (FIPS 180-4); see mocra_warc.h.
//
// OpenSSL computes them one after the other, which is best with SHA instructions. Without those, each digest
// gets a lane of a vector, and the next digest takes the place of one that is finished.
#include <openssl/evp.h>
#include <string.h>

#include "mocra_warc.h"

// The input of a digest: a block for an even index, and its body for an odd one.
static mocra_warc_block message_at(const mocra_warc_block *blocks, size_t index) {
    mocra_warc_block message = blocks[index / 2];
    if (index % 2 == 1) message.head_length = 0;
    return message;
}

#if defined(__x86_64__)

#include <cpuid.h>
#include <stdatomic.h>

#include "sha1_lanes.h"

enum { LENGTH_BYTES = 8 };

typedef struct lane {
    mocra_warc_block message;
    size_t offset;  // in the padded message
    uint8_t *digest;
} lane;

typedef struct hasher {
    sha1_lanes vectors;
    lane lanes[SHA1_LANES];
    // The lanes in use, which are the first ones.
    int count;
} hasher;

static bool has_sha_instructions(void) {
    // The answer is cached, since CPUID traps in a virtual machine.
    static atomic_int answer = -1;
    if (answer < 0) {
        unsigned eax, ebx, ecx, edx;
        answer = __get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx) && (ebx & bit_SHA) != 0;
    }
    return answer;
}

static bool prefers_lanes(const mocra_warc_block *blocks, size_t count) {
    if (count == 0 || !__builtin_cpu_supports("avx2") || has_sha_instructions()) return false;
    // With only AVX2, a rotation takes three instructions, which uses up the gain of two lanes.
    return count > 1 || (__builtin_cpu_supports("avx512vl") && blocks->body_length > blocks->head_length);
}

static size_t padded_length(const mocra_warc_block *message) {
    size_t length = message->head_length + message->body_length + LENGTH_BYTES;
    return (length / SHA1_BLOCK_BYTES + 1) * SHA1_BLOCK_BYTES;
}

// Finds the lane's next blocks in its padded message (section 5.1.1), and returns their length. A block that
// is not all in the head or all in the body is assembled in `spare`.
static size_t next_blocks(const lane *from, uint8_t *spare, const uint8_t **out) {
    const mocra_warc_block *message = &from->message;
    size_t offset = from->offset;
    size_t head = message->head_length;
    size_t length = head + message->body_length;
    size_t end = offset < head ? head : length;
    if (offset + SHA1_BLOCK_BYTES <= end) {
        *out = offset < head ? message->head + offset : message->body + (offset - head);
        return (end - offset) / SHA1_BLOCK_BYTES * SHA1_BLOCK_BYTES;
    }
    memset(spare, 0, SHA1_BLOCK_BYTES);
    for (size_t at = offset; at <= length && at < offset + SHA1_BLOCK_BYTES; at++)
        spare[at - offset] = at < head ? message->head[at] : at < length ? message->body[at - head] : 0x80;
    if (offset + SHA1_BLOCK_BYTES == padded_length(message)) {
        uint64_t bits = __builtin_bswap64((uint64_t)length * 8);
        memcpy(spare + SHA1_BLOCK_BYTES - LENGTH_BYTES, &bits, LENGTH_BYTES);
    }
    *out = spare;
    return SHA1_BLOCK_BYTES;
}

static void begin_lane(hasher *all, mocra_warc_block message, uint8_t *digest) {
    static const uint32_t initial[] = {0x67452301, 0xEFCDAB89, 0x98BADCFE, 0x10325476, 0xC3D2E1F0};
    for (int word = 0; word < SHA1_STATE_WORDS; word++) all->vectors.state[word][all->count] = initial[word];
    all->lanes[all->count++] = (lane){.message = message, .digest = digest};
}

// Writes the lane's digest, and moves the last lane into its place.
static void end_lane(hasher *all, int index) {
    all->count--;
    for (int word = 0; word < SHA1_STATE_WORDS; word++) {
        uint32_t swapped = __builtin_bswap32(all->vectors.state[word][index]);
        memcpy(all->lanes[index].digest + 4 * word, &swapped, sizeof(swapped));
        all->vectors.state[word][index] = all->vectors.state[word][all->count];
    }
    all->lanes[index] = all->lanes[all->count];
}

// Hashes as many blocks as are contiguous in all lanes.
static void advance(hasher *all) {
    uint8_t spares[SHA1_LANES][SHA1_BLOCK_BYTES];
    size_t length = SIZE_MAX;
    for (int i = 0; i < all->count; i++) {
        size_t available = next_blocks(&all->lanes[i], spares[i], &all->vectors.data[i]);
        if (available < length) length = available;
    }
    for (int i = all->count; i < SHA1_LANES; i++) all->vectors.data[i] = all->vectors.data[0];
    if (!__builtin_cpu_supports("avx512vl"))
        mocra_sha1_eight_avx2(&all->vectors, length);
    else if (all->count > 2)
        mocra_sha1_eight_avx512(&all->vectors, length);
    else
        mocra_sha1_two_avx512(&all->vectors, length);
    for (int i = all->count - 1; i >= 0; i--) {
        all->lanes[i].offset += length;
        if (all->lanes[i].offset == padded_length(&all->lanes[i].message)) end_lane(all, i);
    }
}

static void hash_in_lanes(const mocra_warc_block *blocks, size_t count, uint8_t *digests) {
    hasher all = {0};
    for (size_t next = 0; next < 2 * count || all.count > 0; advance(&all)) {
        for (; next < 2 * count && all.count < SHA1_LANES; next++)
            begin_lane(&all, message_at(blocks, next), digests + next * MOCRA_WARC_DIGEST_BYTES);
    }
}

#endif

static bool hash(mocra_warc_block message, uint8_t *digest) {
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_done = context != NULL && EVP_DigestInit_ex(context, EVP_sha1(), NULL) == 1 &&
                   EVP_DigestUpdate(context, message.head, message.head_length) == 1 &&
                   EVP_DigestUpdate(context, message.body, message.body_length) == 1 &&
                   EVP_DigestFinal_ex(context, digest, NULL) == 1;
    EVP_MD_CTX_free(context);
    return is_done;
}

bool mocra_warc_digest_blocks(const mocra_warc_block *blocks, size_t count, uint8_t *digests) {
#if defined(__x86_64__)
    if (prefers_lanes(blocks, count)) {
        hash_in_lanes(blocks, count, digests);
        return true;
    }
#endif
    for (size_t i = 0; i < 2 * count; i++)
        if (!hash(message_at(blocks, i), digests + i * MOCRA_WARC_DIGEST_BYTES)) return false;
    return true;
}
