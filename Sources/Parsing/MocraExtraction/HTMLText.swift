// Decodes a response body to UTF-8 from any encoding.
internal import CMocraHTML
package import MocraFastPath

package enum HTMLText {
    /// Decodes any text body. With `isMarkup`, an HTML or XML encoding declaration in the body is honoured.
    package static func decoded(_ bytes: RawSpan, charset: String?, isMarkup: Bool) -> [UInt8] {
        unsafe with(bytes, charset: charset, isMarkup: isMarkup) { text, _ in unsafe Array(text) }
    }

    /// Calls `body` with the page's text, and with the encoding that queries of its links are written in.
    ///
    /// A byte order mark overrides `charset`, which comes from Content-Type; an unknown label is ignored. The
    /// fallbacks are the page's own declaration, then UTF-8 if the bytes fit it, then a guess.
    @unsafe
    package static func with<Result>(
        _ bytes: RawSpan, charset: String?, isMarkup: Bool = true,
        _ body: (UnsafeBufferPointer<UInt8>, URLQueryEncoding) -> Result
    ) -> Result {
        unsafe bytes.withUnsafeBytes { buffer in
            let bytes = unsafe Span<UInt8>(_unsafeBytes: buffer)
            let mark = CharacterEncoding.byteOrderMark(of: bytes)
            let page = bytes.extracting(droppingFirst: mark?.length ?? 0)
            let declared = mark?.encoding ?? charset.flatMap(CharacterEncoding.init(label:))
            let said = declared ?? (isMarkup ? prescanned(page) : nil)
            if said ?? .utf8 == .utf8, TextDecoder.isCleanUTF8(page) {
                return unsafe page.withUnsafeBufferPointer { unsafe body($0, .utf8) }
            }
            let encoding = said ?? TextDecoder.guess(page)
            let text = TextDecoder.decode(page, from: encoding)
            return unsafe text.withUnsafeBufferPointer { unsafe body($0, encoding.queryEncoding) }
        }
    }

    /// The encoding that the page declares. Most pages that get here declare none, so the prescan runs only
    /// if the page has an XML declaration or the word "charset".
    private static func prescanned(_ body: Span<UInt8>) -> CharacterEncoding? {
        let first = body.extracting(first: EncodingPrescan.bytesMax)
        let hasWord = unsafe first.withUnsafeBufferPointer {
            unsafe mocra_html_text_mentions_charset($0.baseAddress, $0.count)
        }
        guard hasWord || first.hasPrefix(ignoringCase: "<?xml") else { return nil }
        return EncodingPrescan.encoding(of: body)
    }
}
