// OpenSSL's AES-256-GCM and HMAC-SHA-256.
#include "mocra_cipher.h"

#include <limits.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

enum { NONCE_BYTES = 12, TAG_BYTES = 16 };
_Static_assert(NONCE_BYTES + TAG_BYTES == MOCRA_CIPHER_OVERHEAD_BYTES, "the overhead is a nonce and a tag");

static bool run(bool encrypts, const uint8_t *key, const uint8_t *nonce, const uint8_t *context,
                size_t context_length, const uint8_t *input, size_t length, uint8_t *output, uint8_t *tag) {
    if (length > INT_MAX || context_length > INT_MAX) return false;
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    uint8_t rest[EVP_MAX_BLOCK_LENGTH];
    int count = 0;
    bool succeeded =
        cipher && EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, key, nonce, encrypts) &&
        (!context_length || EVP_CipherUpdate(cipher, NULL, &count, context, (int)context_length)) &&
        (!length || EVP_CipherUpdate(cipher, output, &count, input, (int)length)) &&
        (encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, tag) > 0) &&
        EVP_CipherFinal_ex(cipher, rest, &count) > 0 &&
        (!encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, tag) > 0);
    EVP_CIPHER_CTX_free(cipher);
    return succeeded;
}

bool mocra_cipher_seal(const uint8_t *key, const uint8_t *context, size_t context_length,
                       const uint8_t *plain, size_t length, uint8_t *sealed) {
    uint8_t *text = sealed + NONCE_BYTES;
    return RAND_bytes(sealed, NONCE_BYTES) == 1 &&
           run(true, key, sealed, context, context_length, plain, length, text, text + length);
}

bool mocra_cipher_open(const uint8_t *key, const uint8_t *context, size_t context_length,
                       const uint8_t *sealed, size_t length, uint8_t *plain) {
    if (length < MOCRA_CIPHER_OVERHEAD_BYTES) return false;
    // OpenSSL only reads the tag here.
    uint8_t *tag = (uint8_t *)sealed + length - TAG_BYTES;
    return run(false, key, sealed, context, context_length, sealed + NONCE_BYTES,
               length - MOCRA_CIPHER_OVERHEAD_BYTES, plain, tag);
}

bool mocra_cipher_hmac(const uint8_t *key, const uint8_t *message, size_t length, uint8_t *digest) {
    return HMAC(EVP_sha256(), key, MOCRA_CIPHER_KEY_BYTES, message, length, digest, NULL) != NULL;
}
