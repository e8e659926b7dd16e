// Content hashes, computed with OpenSSL.

import COpenSSL

/// A SHA-256 hash, which identifies content even if the content is untrusted.
///
/// Source: FIPS 180-4.
public struct ContentHash: Sendable, Hashable {
    /// 32 bytes.
    public let bytes: [UInt8]

    /// A hash read back from where it was stored; nil unless it has 32 bytes.
    public init?(stored bytes: [UInt8]) {
        guard bytes.count == 32 else { return nil }
        self.bytes = bytes
    }

    /// The hash of `content`. Complexity: O(n).
    public init(of content: Span<UInt8>) {
        var digest = [UInt8](repeating: 0, count: 32)
        var length: UInt32 = 0
        let done = unsafe content.withUnsafeBytes { content in
            unsafe digest.withUnsafeMutableBufferPointer { digest in
                unsafe EVP_Digest(
                    content.baseAddress, content.count, digest.baseAddress, &length, EVP_sha256(), nil)
            }
        }
        precondition(done == 1 && length == 32, "OpenSSL failed to compute SHA-256")
        bytes = digest
    }

    /// Parses 64 hexadecimal digits. Returns nil for any other text.
    public init?(_ text: some StringProtocol) {
        var bytes: [UInt8] = []
        var upper: UInt8?
        for byte in text.utf8 {
            guard let digit = byte.hexDigitValue, bytes.count < 32 else { return nil }
            if let high = upper {
                bytes.append(high << 4 | digit)
                upper = nil
            } else {
                upper = digit
            }
        }
        guard upper == nil else { return nil }
        self.init(stored: bytes)
    }
}

extension ContentHash: CustomStringConvertible {
    /// 64 hexadecimal digits in lower case.
    public var description: String { bytes.hexadecimal }
}

/// An incremental hasher, for SHA-256 unless it is made by `sha1`.
@safe package struct ContentHasher: ~Copyable {
    private let context: OpaquePointer

    package init() { unsafe self.init(EVP_sha256()) }

    /// A hasher that ends with `finishSHA1`.
    package static func sha1() -> ContentHasher { unsafe ContentHasher(EVP_sha1()) }

    private init(_ algorithm: OpaquePointer?) {
        guard let context = unsafe EVP_MD_CTX_new(), unsafe EVP_DigestInit_ex(context, algorithm, nil) == 1
        else { preconditionFailure("OpenSSL failed to start a hash") }
        unsafe self.context = context
    }

    deinit { unsafe EVP_MD_CTX_free(context) }

    /// Adds a piece. Complexity: O(n).
    package mutating func update(_ piece: Span<UInt8>) {
        unsafe piece.withUnsafeBytes { _ = unsafe EVP_DigestUpdate(context, $0.baseAddress, $0.count) }
    }

    /// Returns the hash of all pieces. The hasher must not be used afterwards.
    package mutating func finish() -> ContentHash {
        guard let hash = ContentHash(stored: digest()) else { preconditionFailure("the hash is not SHA-256") }
        return hash
    }

    /// As `finish`.
    package mutating func finishSHA1() -> SHA1Digest { SHA1Digest(computed: digest()) }

    private mutating func digest() -> [UInt8] {
        var digest = [UInt8](repeating: 0, count: 32)
        var length: UInt32 = 0
        let done = unsafe EVP_DigestFinal_ex(context, &digest, &length)
        precondition(done == 1, "the hash was already finalized")
        digest.removeLast(digest.count - Int(length))
        return digest
    }
}

/// A SHA-1 digest, as web archives use to identify content. Do not rely on its collision resistance.
///
/// Source: FIPS 180-4.
package struct SHA1Digest: Sendable, Hashable {
    /// The 20 bytes, as numbers.
    private let words: (UInt64, UInt64, UInt32)

    /// The digest of `content`. Complexity: O(n).
    package init(of content: Span<UInt8>) {
        var digest = [UInt8](repeating: 0, count: 20)
        var length: UInt32 = 0
        let done = unsafe content.withUnsafeBytes { content in
            unsafe digest.withUnsafeMutableBufferPointer { digest in
                unsafe EVP_Digest(
                    content.baseAddress, content.count, digest.baseAddress, &length, EVP_sha1(), nil)
            }
        }
        precondition(done == 1 && length == 20, "OpenSSL failed to compute SHA-1")
        self.init(computed: digest)
    }

    /// Wraps the 20 bytes of a digest.
    package init(computed digest: [UInt8]) {
        let word = { (bytes: Range<Int>) in digest[bytes].reduce(0 as UInt64) { $0 << 8 | UInt64($1) } }
        words = (word(0..<8), word(8..<16), UInt32(word(16..<20)))
    }

    /// The 20 bytes.
    var bytes: [UInt8] {
        [words.0, words.1].flatMap { word in
            stride(from: 56, through: 0, by: -8).map { UInt8(truncatingIfNeeded: word >> UInt64($0)) }
        } + [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: words.2 >> UInt32($0)) }
    }

    /// 32 characters (RFC 4648 §6).
    package var base32: String {
        unsafe String(unsafeUninitializedCapacity: 32) { text in
            var (high, middle, low): (UInt64, UInt64, UInt64) = (words.0, words.1, UInt64(words.2) << 32)
            for index in 0..<32 {
                let digit = UInt8(high >> 59)
                unsafe text[index] = digit < 26 ? UInt8(ascii: "A") + digit : UInt8(ascii: "2") + digit - 26
                high = high << 5 | middle >> 59
                middle = middle << 5 | low >> 59
                low <<= 5
            }
            return 32
        }
    }

    package static func == (left: SHA1Digest, right: SHA1Digest) -> Bool { left.words == right.words }

    package func hash(into hasher: inout Hasher) {
        // A digest is uniformly distributed, so one word is enough.
        hasher.combine(words.0)
    }
}
