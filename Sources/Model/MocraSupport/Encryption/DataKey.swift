import CMocraCipher

/// A 256-bit key, with the primitives that use it.
package struct DataKey: Sendable, Equatable {
    package static let byteCount = Int(MOCRA_CIPHER_KEY_BYTES)
    package static let idBytes = 8
    /// The number of bytes that `seal` adds to its input.
    static let overheadBytes = Int(MOCRA_CIPHER_OVERHEAD_BYTES)

    package let bytes: [UInt8]

    package init?(bytes: [UInt8]) {
        guard bytes.count == Self.byteCount else { return nil }
        self.bytes = bytes
    }

    /// Creates a random key.
    package init() { bytes = Self.randomBytes(Self.byteCount) }

    private init(digest: [UInt8]) { bytes = digest }

    /// Names the key without revealing it.
    package var id: [UInt8] { Array(derive("id").bytes.prefix(Self.idBytes)) }

    /// The HMAC-SHA-256 of a purpose and a message, as an independent key or as an authentication code.
    package func derive(_ purpose: String, _ message: [UInt8] = []) -> DataKey {
        let input = Array(purpose.utf8) + [0] + message
        var digest = [UInt8](repeating: 0, count: Self.byteCount)
        let succeeded = unsafe mocra_cipher_hmac(bytes, input, input.count, &digest)
        precondition(succeeded, "OpenSSL has no SHA-256")
        return DataKey(digest: digest)
    }

    /// Encrypts with AES-256-GCM and a random nonce. Nil if OpenSSL fails.
    package func seal(_ plain: [UInt8], context: [UInt8]) -> [UInt8]? {
        var sealed = [UInt8](repeating: 0, count: plain.count + Self.overheadBytes)
        let succeeded = unsafe mocra_cipher_seal(bytes, context, context.count, plain, plain.count, &sealed)
        return succeeded ? sealed : nil
    }

    /// Decrypts the result of `seal`. Nil if the bytes were altered, or the key or context differs.
    package func open(_ sealed: [UInt8], context: [UInt8]) -> [UInt8]? {
        var plain = [UInt8](repeating: 0, count: max(0, sealed.count - Self.overheadBytes))
        let succeeded = unsafe mocra_cipher_open(bytes, context, context.count, sealed, sealed.count, &plain)
        return succeeded ? plain : nil
    }

    /// Returns bytes from the system's generator, which is cryptographically secure.
    static func randomBytes(_ count: Int) -> [UInt8] {
        (0..<(count + 7) / 8).flatMap { _ in
            let word = UInt64.random(in: 0 ... .max)
            return (0..<8).map { UInt8(truncatingIfNeeded: word >> (8 * $0)) }
        }.dropLast((8 - count % 8) % 8)
    }
}

extension DataKey: CustomReflectable {
    /// Keeps the key out of interpolated messages.
    package var customMirror: Mirror { Mirror(self, children: []) }
}
