// An encrypting environment for RocksDB, which its C API cannot create.
//
// A file is a header (magic, key id, random salt) and its content in AES-256-CTR, under a key that is derived
// from the header. RocksDB never rewrites a file, so no key stream is used twice.
#ifndef MOCRA_STORE_CIPHER_H
#define MOCRA_STORE_CIPHER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define MOCRA_STORE_CIPHER_HEADER_BYTES 48
// The magic and the key id.
#define MOCRA_STORE_CIPHER_PREFIX_BYTES 16

typedef struct mocra_store_cipher mocra_store_cipher;

// The cipher for a prefix and a 32-byte key. It lives as long as the process, and any thread may use it.
const mocra_store_cipher *mocra_store_cipher_get(const uint8_t *prefix, const uint8_t *key);

// The value for RocksDB's option `env`.
const char *mocra_store_cipher_environment(const mocra_store_cipher *cipher);
// The same for a store without encryption.
const char *mocra_store_plain_environment(void);

bool mocra_store_cipher_new_header(const mocra_store_cipher *cipher, uint8_t *header);

// Encrypts or decrypts content in place. False if the header is not of this cipher.
bool mocra_store_cipher_apply(const mocra_store_cipher *cipher, const uint8_t *header, uint64_t offset,
                              uint8_t *bytes, size_t length);

// The length of a file's content, or -errno. For a log, it excludes zeros that a power cut left at the end.
int64_t mocra_store_cipher_length(const mocra_store_cipher *cipher, int descriptor, bool is_log);

#ifdef __cplusplus
}
#endif

#endif
