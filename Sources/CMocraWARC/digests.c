// A record's two SHA-1 digests (FIPS 180-4); see mocra_warc.h.
//
// OpenSSL computes them one after the other. A processor with AVX-512 but without SHA instructions computes
// both at once, one in each half of a vector. The two messages have nearly the same length, so no page waits
// for a batch. With only AVX2, a rotation takes three instructions, which uses up the gain.
#include <openssl/evp.h>
#include <string.h>

#include "mocra_warc.h"

typedef struct message {
    const uint8_t *head;
    size_t head_length;
    const uint8_t *body;
    size_t body_length;
    uint8_t *digest;
} message;

#if defined(__x86_64__)

#include <cpuid.h>
#include <immintrin.h>
#include <stdatomic.h>

#define AVX512 __attribute__((target("avx512f,avx512vl")))

enum { BLOCK_BYTES = 64, LENGTH_BYTES = 8, ROUNDS = 80, GROUPS = ROUNDS / 4, STATE_WORDS = 5 };
// Truth tables of three inputs.
enum { CHOICE = 0xCA, PARITY = 0x96, MAJORITY = 0xE8 };

static bool prefers_vectors(void) {
    // The answer is cached, since CPUID traps in a virtual machine.
    static atomic_int answer = -1;
    if (answer < 0) {
        unsigned eax, ebx, ecx, edx;
        answer = __builtin_cpu_supports("avx512vl") && __get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx) &&
                 (ebx & bit_SHA) == 0;
    }
    return answer;
}

static size_t padded_length(const message *text) {
    return (text->head_length + text->body_length + LENGTH_BYTES + BLOCK_BYTES) / BLOCK_BYTES * BLOCK_BYTES;
}

// The block at an offset of the padded message (section 5.1.1). It is in `spare` unless one part has all of
// it.
static inline const uint8_t *block_at(const message *text, size_t offset, uint8_t *spare) {
    size_t head = text->head_length;
    size_t length = head + text->body_length;
    if (offset >= head && offset + BLOCK_BYTES <= length) return text->body + (offset - head);
    if (offset + BLOCK_BYTES <= head) return text->head + offset;
    memset(spare, 0, BLOCK_BYTES);
    for (size_t at = offset; at <= length && at < offset + BLOCK_BYTES; at++)
        spare[at - offset] = at < head ? text->head[at] : at < length ? text->body[at - head] : 0x80;
    if (offset + BLOCK_BYTES == padded_length(text)) {
        uint64_t bits = __builtin_bswap64((uint64_t)length * 8);
        memcpy(spare + BLOCK_BYTES - LENGTH_BYTES, &bits, LENGTH_BYTES);
    }
    return spare;
}

// The schedule's words 4 × at to 4 × at + 3 of both messages (section 6.1.2, step 1).
AVX512 static inline __m256i schedule(const __m256i *words, int at, const uint8_t *first,
                                      const uint8_t *second) {
    if (at < 4) {
        __m128i big_endian = _mm_set_epi32(0x0C0D0E0F, 0x08090A0B, 0x04050607, 0x00010203);
        __m256i both = _mm256_loadu2_m128i((const void *)(second + 16 * at), (const void *)(first + 16 * at));
        return _mm256_shuffle_epi8(both, _mm256_broadcastsi128_si256(big_endian));
    }
    if (at < 8) {
        __m256i mixed = _mm256_srli_si256(words[at - 1], 4) ^ words[at - 2] ^
                        _mm256_alignr_epi8(words[at - 3], words[at - 4], 8) ^ words[at - 4];
        // The fourth word depends on the first.
        return _mm256_rol_epi32(mixed, 1) ^ _mm256_rol_epi32(_mm256_slli_si256(mixed, 12), 2);
    }
    // Substituting the recurrence into itself doubles its distances, so the four words are independent.
    __m256i mixed = _mm256_alignr_epi8(words[at - 1], words[at - 2], 8) ^ words[at - 4];
    return _mm256_rol_epi32(mixed ^ words[at - 7] ^ words[at - 8], 2);
}

// Section 6.1.2. Only the lowest word in each half of the state has a meaning.
AVX512 static inline void compress(__m256i *state, const uint8_t *first, const uint8_t *second) {
    static const uint32_t constants[] = {0x5A827999, 0x6ED9EBA1, 0x8F1BBCDC, 0xCA62C1D6};
    __m256i words[GROUPS];
    __m256i a = state[0], b = state[1], c = state[2], d = state[3], e = state[4];
#pragma clang loop unroll(full)
    for (int group = 0; group < GROUPS; group++) {
        words[group] = schedule(words, group, first, second);
        __m256i inputs = _mm256_add_epi32(words[group], _mm256_set1_epi32((int)constants[group / 5]));
#pragma clang loop unroll(full)
        for (int round = 0; round < 4; round++) {
            __m256i mixed = group / 5 == 0   ? _mm256_ternarylogic_epi32(b, c, d, CHOICE)
                            : group / 5 == 2 ? _mm256_ternarylogic_epi32(b, c, d, MAJORITY)
                                             : _mm256_ternarylogic_epi32(b, c, d, PARITY);
            __m256i sum = _mm256_add_epi32(_mm256_add_epi32(e, inputs), mixed);
            e = d;
            d = c;
            c = _mm256_rol_epi32(b, 30);
            b = a;
            a = _mm256_add_epi32(sum, _mm256_rol_epi32(a, 5));
            inputs = _mm256_srli_si256(inputs, 4);
        }
    }
    __m256i result[STATE_WORDS] = {a, b, c, d, e};
    for (int i = 0; i < STATE_WORDS; i++) state[i] = _mm256_add_epi32(state[i], result[i]);
}

AVX512 static inline void put_digest(const __m256i *state, int half, uint8_t *digest) {
    for (int i = 0; i < STATE_WORDS; i++) {
        int word = half == 0 ? _mm256_extract_epi32(state[i], 0) : _mm256_extract_epi32(state[i], 4);
        uint32_t swapped = __builtin_bswap32((uint32_t)word);
        memcpy(digest + 4 * i, &swapped, sizeof(swapped));
    }
}

AVX512 static void hash_pair(const message *longer, const message *shorter) {
    static const uint32_t initial[STATE_WORDS] = {0x67452301, 0xEFCDAB89, 0x98BADCFE, 0x10325476, 0xC3D2E1F0};
    __m256i state[STATE_WORDS];
    for (int i = 0; i < STATE_WORDS; i++) state[i] = _mm256_set1_epi32((int)initial[i]);
    uint8_t spare[2][BLOCK_BYTES];
    for (size_t offset = 0; offset < padded_length(longer); offset += BLOCK_BYTES) {
        compress(state, block_at(longer, offset, spare[0]), block_at(shorter, offset, spare[1]));
        if (offset + BLOCK_BYTES == padded_length(shorter)) put_digest(state, 1, shorter->digest);
    }
    put_digest(state, 0, longer->digest);
}

#endif

static bool hash(const message *text) {
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_done = context != NULL && EVP_DigestInit_ex(context, EVP_sha1(), NULL) == 1 &&
                   EVP_DigestUpdate(context, text->head, text->head_length) == 1 &&
                   EVP_DigestUpdate(context, text->body, text->body_length) == 1 &&
                   EVP_DigestFinal_ex(context, text->digest, NULL) == 1;
    EVP_MD_CTX_free(context);
    return is_done;
}

bool mocra_warc_digests(const uint8_t *head, size_t head_length, const uint8_t *body, size_t body_length,
                        uint8_t *block_digest, uint8_t *payload_digest) {
    message block = {head, head_length, body, body_length, block_digest};
    message payload = {head, 0, body, body_length, payload_digest};
#if defined(__x86_64__)
    if (body_length > head_length && prefers_vectors()) {
        hash_pair(&block, &payload);
        return true;
    }
#endif
    return hash(&block) && hash(&payload);
}
