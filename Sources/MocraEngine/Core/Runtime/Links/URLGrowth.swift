import MocraFastPath

/// Tells a long URL that a trap has grown from one that is merely signed.
enum URLGrowth {
    /// URLs up to this length may have grown. Units: bytes.
    static let lengthMax: Int = 2_048

    /// Whether a long URL contains the long one of its page, however often that was percent-encoded.
    static func hasGrown(_ url: WebURL, from parent: WebURL) -> Bool {
        guard url.href.utf8.count > lengthMax, parent.href.utf8.count > lengthMax / 3 else { return false }
        let (target, earlier) = (decoded(url), decoded(parent))
        guard target.count > earlier.count, target.firstRange(of: earlier) != nil else { return false }
        // One more parameter, such as a page's number, is added only once.
        guard url.path == parent.path, let query = url.query, query.hasPrefix((parent.query ?? "") + "&")
        else {
            return true
        }
        let names = query.split(separator: "&").map { $0.prefix { $0 != "=" } }
        return Set(names).count < names.count
    }

    private static func decoded(_ url: WebURL) -> [UInt8] {
        var bytes: [UInt8] = []
        for byte in url.requestTarget.utf8 {
            bytes.append(byte)
            // The result may be another percent sign, which the next two bytes complete.
            guard bytes.count >= 3, bytes[bytes.count - 3] == UInt8(ascii: "%"),
                let value = UInt8(String(decoding: bytes.suffix(2), as: UTF8.self), radix: 16)
            else { continue }
            bytes.replaceSubrange(bytes.count - 3..<bytes.count, with: [value])
        }
        return bytes
    }
}
