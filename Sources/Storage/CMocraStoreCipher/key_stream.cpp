// AES-256-CTR at any offset of a store file, and the end of an encrypted log.
#include "key_stream.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <sys/stat.h>
#include <unistd.h>
#include <vector>

namespace mocra {
namespace {

// RocksDB's log format, as in MocraStore/LogFileCheck.swift.
constexpr size_t block_bytes = 32 << 10;
constexpr size_t record_header_bytes = 7;

bool has_checksum(const uint8_t *record, size_t length) {
    uint32_t crc = ~0u, stored = 0;
    for (size_t index = record_header_bytes - 1; index < length; index++) {
        crc ^= record[index];
        for (int bit = 0; bit < 8; bit++) crc = crc & 1 ? crc >> 1 ^ 0x82f63b78u : crc >> 1;
    }
    crc = ~crc;
    for (int index = 3; index >= 0; index--) stored = stored << 8 | record[index];
    return (crc >> 15 | crc << 17) + 0xa282ead8u == stored;
}

// Where the run of zeros at the end of the file begins.
std::optional<uint64_t> zeros_start(uint64_t end, const raw_reader &read) {
    std::vector<char> block(block_bytes);
    while (end > 0) {
        size_t count = std::min<uint64_t>(end, block.size());
        if (!read(end - count, count, block.data())) return std::nullopt;
        for (; count > 0; count--, end--)
            if (block[count - 1] != 0) return end;
    }
    return 0;
}

}  // namespace

std::optional<key_stream> key_stream::open(const mocra_store_cipher &cipher, const void *header) {
    key_stream stream;
    if (std::memcmp(header, cipher.prefix.data(), cipher.prefix.size()) != 0 ||
        !HMAC(EVP_sha256(), cipher.key.data(), int(cipher.key.size()), static_cast<const uint8_t *>(header),
              header_bytes, stream.key.data(), nullptr))
        return std::nullopt;
    return stream;
}

bool key_stream::apply(uint64_t offset, const void *input, void *output, size_t length) const {
    // Looking the algorithm up costs more than encrypting a small block.
    static const EVP_CIPHER *const algorithm = EVP_CIPHER_fetch(nullptr, "AES-256-CTR", nullptr);
    std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> context(EVP_CIPHER_CTX_new(),
                                                                            EVP_CIPHER_CTX_free);
    uint8_t counter[16] = {}, skipped[16] = {};
    for (int index = 0; index < 8; index++) counter[15 - index] = uint8_t(offset / 16 >> 8 * index);
    int count = 0;
    if (!algorithm || !context ||
        !EVP_EncryptInit_ex(context.get(), algorithm, nullptr, key.data(), counter) ||
        !EVP_EncryptUpdate(context.get(), skipped, &count, skipped, int(offset % 16)))
        return false;
    for (size_t done = 0; done < length; done += size_t(count)) {
        if (!EVP_EncryptUpdate(context.get(), static_cast<uint8_t *>(output) + done, &count,
                               static_cast<const uint8_t *>(input) + done,
                               int(std::min<size_t>(length - done, 1 << 30))))
            return false;
    }
    return true;
}

// Zeros on disk decrypt to noise. They cannot simply be dropped, because the last record's ciphertext may end
// in zeros too, so the record in which they begin stays if its checksum is right.
std::optional<uint64_t> log_length(const mocra_store_cipher &cipher, uint64_t file_bytes,
                                   const raw_reader &read) {
    if (file_bytes <= header_bytes) return 0;
    const uint64_t length = file_bytes - header_bytes;
    const auto zeros = zeros_start(file_bytes, read);
    if (!zeros) return std::nullopt;
    // RocksDB ignores less than a record's header at the end.
    if (file_bytes - *zeros < record_header_bytes) return length;
    if (*zeros <= header_bytes) return 0;
    const uint64_t start = (*zeros - header_bytes - 1) / block_bytes * block_bytes;
    const size_t written = *zeros - header_bytes - start;
    std::vector<uint8_t> block(std::min<uint64_t>(block_bytes, length - start));
    char header[header_bytes];
    if (!read(0, header_bytes, header) ||
        !read(header_bytes + start, block.size(), reinterpret_cast<char *>(block.data())))
        return std::nullopt;
    const auto stream = key_stream::open(cipher, header);
    // Reading the file reports a damaged header.
    if (!stream || !stream->apply(start, block.data(), block.data(), block.size())) return length;
    size_t offset = 0;
    while (offset < written && offset + record_header_bytes <= block.size()) {
        const size_t size = record_header_bytes + (block[offset + 4] | size_t(block[offset + 5]) << 8);
        if (offset + size > block.size() || (offset + size > written && !has_checksum(&block[offset], size)))
            break;
        offset += size;
    }
    return start + offset;
}

}  // namespace mocra

bool mocra_store_cipher_new_header(const mocra_store_cipher *cipher, uint8_t *header) {
    uint8_t *salt = std::copy(cipher->prefix.begin(), cipher->prefix.end(), header);
    return RAND_bytes(salt, int(mocra::header_bytes - cipher->prefix.size())) == 1;
}

bool mocra_store_cipher_apply(const mocra_store_cipher *cipher, const uint8_t *header, uint64_t offset,
                              uint8_t *bytes, size_t length) {
    const auto stream = mocra::key_stream::open(*cipher, header);
    return stream && stream->apply(offset, bytes, bytes, length);
}

int64_t mocra_store_cipher_length(const mocra_store_cipher *cipher, int descriptor, bool is_log) {
    struct stat status;
    if (fstat(descriptor, &status) != 0) return -errno;
    if (!is_log) return std::max<int64_t>(0, status.st_size - int64_t(mocra::header_bytes));
    const auto length = mocra::log_length(
        *cipher, uint64_t(status.st_size), [=](uint64_t position, size_t count, char *bytes) {
            return pread(descriptor, bytes, count, off_t(position)) == ssize_t(count);
        });
    return length ? int64_t(*length) : -EIO;
}
