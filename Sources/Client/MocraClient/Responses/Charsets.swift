extension FetchClient.Response {
    /// The body as text, as `decodedText()` gives it. If the charset is unsupported, it is read as UTF-8.
    public var text: String { (try? decodedText()) ?? String(decoding: body, as: UTF8.self) }

    /// The body as text, in the encoding that its byte order mark or else its `Content-Type` names. Without
    /// either it is UTF-8. Invalid bytes become U+FFFD.
    /// - Errors: `.decode` with the code `CHARSET` if the encoding is unknown, or this system lacks it.
    /// - Source: Encoding Standard §4.2, so `iso-8859-1` means windows-1252.
    public func decodedText() throws(FetchError) -> String {
        let bytes: [UInt8] = body
        let mark = CharacterEncoding.byteOrderMark(of: bytes.span)
        let label: String = charset.flatMap { $0.isEmpty ? nil : $0 } ?? "utf-8"
        let encoding: CharacterEncoding? = mark?.encoding ?? CharacterEncoding(label: label)
        if encoding == .utf8, mark == nil { return String(decoding: bytes, as: UTF8.self) }
        guard let decoded = encoding?.decode(bytes.span.extracting(droppingFirst: mark?.length ?? 0)) else {
            throw .final(
                .decode, "CHARSET", "\(url.shown) has the unsupported charset \(label.debugDescription)")
        }
        return String(decoding: decoded, as: UTF8.self)
    }

    private var charset: String? {
        let type = header("content-type")?.lowercased().filter { !" \t\"".contains($0) } ?? ""
        let parameter = type.split(separator: ";").first { $0.hasPrefix("charset=") }
        return parameter.map { String($0.dropFirst("charset=".count)) }
    }
}
