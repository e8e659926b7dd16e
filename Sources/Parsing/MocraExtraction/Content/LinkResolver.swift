internal import MocraContent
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

    /// Appends the URL, or nothing for a link to leave out.
    func resolve(_ reference: Span<UInt8>, into out: inout TextBuffer) {
        if let plain = PlainReference(0..<reference.count, in: reference, base: plainBase),
            (Int(plain.end)..<reference.count).allSatisfy({ Self.isPlainInFragment(reference[$0]) })
        {
            let prefix: [UInt8] = plainBase.bytes
            out.append(prefix.span.extracting(first: Int(plain.prefixCount)))
            out.append(reference.extracting(droppingFirst: Int(plain.start)))
        } else if reference.isSerializedURL(in: queryEncoding) {
            out.append(reference)
        } else if let url = try? WebURL(utf8: reference, base: base, queryEncoding: queryEncoding) {
            let href: String = url.href
            out.append(href.utf8Span.span)
        } else {
            let other = String(decoding: reference.indices.map { reference[$0] }, as: UTF8.self)[...].trimmed
            // The writer itself drops schemes such as javascript:.
            guard PageAsset.foreignScheme(of: other) != nil else { return }
            let bytes: [UInt8] = other.utf8.filter { $0 >= 0x20 }
            out.append(bytes.span)
        }
    }

    /// Source: URL Standard, the fragment percent-encode set.
    private static func isPlainInFragment(_ byte: UInt8) -> Bool {
        byte > 0x20 && byte < 0x7F && byte != 0x22 && byte != 0x3C && byte != 0x3E && byte != 0x60
    }
}
