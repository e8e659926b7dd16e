// OpenSSL's AES-256-GCM and HMAC-SHA-256, for files and keys at rest.
#ifndef MOCRA_CIPHER_H
#define MOCRA_CIPHER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MOCRA_CIPHER_KEY_BYTES 32
// A random nonce of 12 bytes precedes the ciphertext, and a tag of 16 bytes follows it.
#define MOCRA_CIPHER_OVERHEAD_BYTES 28

// Writes length + MOCRA_CIPHER_OVERHEAD_BYTES bytes. The context is authenticated but not stored.
bool mocra_cipher_seal(const uint8_t *key, const uint8_t *context, size_t context_length,
                       const uint8_t *plain, size_t length, uint8_t *sealed);

// Writes length - MOCRA_CIPHER_OVERHEAD_BYTES bytes, which are valid only if it returns true.
bool mocra_cipher_open(const uint8_t *key, const uint8_t *context, size_t context_length,
                       const uint8_t *sealed, size_t length, uint8_t *plain);

// Writes MOCRA_CIPHER_KEY_BYTES bytes.
bool mocra_cipher_hmac(const uint8_t *key, const uint8_t *message, size_t length, uint8_t *digest);

#endif
