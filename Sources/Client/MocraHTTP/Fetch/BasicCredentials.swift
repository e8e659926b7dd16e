/// Credentials for Basic authentication. Source: RFC 7617.
package enum BasicCredentials {
    private static let alphabet: [UInt8] = Array(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)

    /// The value of an authorization header for `user:password`. The fast path's `Base64` is for bulk data,
    /// and needs OpenSSL.
    package static func field(_ credentials: [UInt8]) -> String {
        var text: [UInt8] = Array("Basic ".utf8)
        for start in stride(from: 0, to: credentials.count, by: 3) {
            let group: ArraySlice<UInt8> = credentials[start...].prefix(3)
            let bits: Int = group.reduce(0) { $0 << 8 | Int($1) } << (24 - 8 * group.count)
            for digit in 0..<4 {
                text.append(
                    digit <= group.count ? alphabet[bits >> (18 - 6 * digit) & 63] : UInt8(ascii: "="))
            }
        }
        return String(decoding: text, as: UTF8.self)
    }
}
