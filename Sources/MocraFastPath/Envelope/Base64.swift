import COpenSSL

/// Base64 with the standard alphabet and padding.
///
/// Source: RFC 4648, section 4.
package enum Base64 {
    package static func encode(_ bytes: [UInt8]) -> String {
        // OpenSSL appends a NUL.
        unsafe String(unsafeUninitializedCapacity: (bytes.count + 2) / 3 * 4 + 1) {
            Int(unsafe EVP_EncodeBlock($0.baseAddress, bytes, CInt(bytes.count)))
        }
    }

    /// Nil for anything that `encode` would not have written.
    package static func decode(_ text: String) -> [UInt8]? {
        let length = text.utf8.count
        guard length % 4 == 0, let size = CInt(exactly: length) else { return nil }
        let padding = text.utf8.suffix(2).count { $0 == UInt8(ascii: "=") }
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: length / 4 * 3) { output, count in
            count = max(0, Int(unsafe EVP_DecodeBlock(output.baseAddress, text, size)) - padding)
        }
        // OpenSSL also accepts white space, misplaced padding and unused bits.
        return encode(bytes) == text ? bytes : nil
    }
}
