// The cipher of one store file.
#ifndef MOCRA_KEY_STREAM_H
#define MOCRA_KEY_STREAM_H

#include "mocra_store_cipher.h"

#include <array>
#include <functional>
#include <optional>
#include <string>

struct mocra_store_cipher {
    std::array<uint8_t, MOCRA_STORE_CIPHER_PREFIX_BYTES> prefix;
    std::array<uint8_t, 32> key;
    std::string environment;
};

namespace mocra {

constexpr size_t header_bytes = MOCRA_STORE_CIPHER_HEADER_BYTES;

class key_stream {
  public:
    // Nothing if the header is not of this cipher.
    static std::optional<key_stream> open(const mocra_store_cipher &cipher, const void *header);

    // Input and output may be the same. Any thread may call it.
    bool apply(uint64_t offset, const void *input, void *output, size_t length) const;

  private:
    std::array<uint8_t, 32> key;
};

// Reads exactly this range of the file on disk.
using raw_reader = std::function<bool(uint64_t position, size_t length, char *bytes)>;

// The length of a log's content without the zeros that a power cut left. Nothing if a read fails.
std::optional<uint64_t> log_length(const mocra_store_cipher &cipher, uint64_t file_bytes,
                                   const raw_reader &read);

}  // namespace mocra

#endif
