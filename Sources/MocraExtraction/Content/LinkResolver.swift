import MocraFastPath

/// Makes the links in a page's content absolute.
final class LinkResolver {
    private let base: WebURL
    private let plainBase: PlainReference.Base
    private let queryEncoding: URLQueryEncoding

    init(base: WebURL, queryEncoding: URLQueryEncoding) {
        self.base = base.withoutCredentials
        plainBase = PlainReference.Base(self.base)
        self.queryEncoding = queryEncoding
    }

    /// Nil unless the reference leads to an http or https URL.
    func url(_ reference: String) -> String? {
        (try? WebURL(reference, base: base, queryEncoding: queryEncoding))?.href
    }

    /// Writes the URL if it fits, and returns its length. Returns 0 for a link to leave out.
    func resolve(_ reference: UnsafeBufferPointer<UInt8>, into out: UnsafeMutableBufferPointer<UInt8>) -> Int
    {
        let text = unsafe reference.span
        if let plain = PlainReference(0..<text.count, in: text, base: plainBase),
            unsafe reference[Int(plain.end)...].allSatisfy(Self.isPlainInFragment)
        {
            let (prefix, rest) = unsafe (
                plainBase.bytes[..<Int(plain.prefixCount)], reference[Int(plain.start)...]
            )
            let length = unsafe prefix.count + rest.count
            if length <= out.count {
                _ = unsafe out.update(fromContentsOf: prefix)
                _ = unsafe out[prefix.count...].update(fromContentsOf: rest)
            }
            return length
        }
        if let url = try? WebURL(utf8: text, base: base, queryEncoding: queryEncoding) {
            if url.href.utf8.count <= out.count { _ = unsafe out.update(fromContentsOf: url.href.utf8) }
            return url.href.utf8.count
        }
        let other = unsafe String(decoding: reference, as: UTF8.self)[...].trimmed
        // The writer itself drops schemes such as javascript:.
        guard PageAsset.foreignScheme(of: other) != nil else { return 0 }
        let bytes = other.utf8.filter { $0 >= 0x20 }
        if bytes.count <= out.count { _ = unsafe out.update(fromContentsOf: bytes) }
        return bytes.count
    }

    /// Source: URL Standard, the fragment percent-encode set.
    private static func isPlainInFragment(_ byte: UInt8) -> Bool {
        byte > 0x20 && byte < 0x7F && byte != 0x22 && byte != 0x3C && byte != 0x3E && byte != 0x60
    }
}
