// Base64 by OpenSSL, apart from bytes.c so that parsers link without it.
#include <limits.h>
#include <openssl/evp.h>

#include "mocra_assert.h"
#include "mocra_bytes.h"

int mocra_bytes_append_base64(mocra_bytes *bytes, const uint8_t *data, size_t length) {
    MOCRA_ASSERT(length <= INT_MAX / 2);
    // OpenSSL appends a NUL.
    int result = mocra_bytes_reserve(bytes, (length + 2) / 3 * 4 + 1);
    if (result != MOCRA_OK) return result;
    bytes->length += (size_t)EVP_EncodeBlock(bytes->data + bytes->length, data, (int)length);
    return MOCRA_OK;
}
