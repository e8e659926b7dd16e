import MocraFastPath

/// Takes the credentials out of the records of a crawl that has any. Names stay, and digests are computed
/// afterwards.
struct ArchiveMasking {
    /// A body with one of these is probably a login, or is valid only within one.
    private static let secretWords: [StaticString] = ["passw", "pwd", "secret", "token", "apikey", "api_key"]

    let headers: HeaderScope

    /// - Parameter isSecret: Whether the body is known to have a secret.
    func mask(_ request: inout FetchRequest, isSecret: Bool) {
        request.url = request.url.withoutCredentials
        request.headers = request.headers.map { field in
            guard field.maySecret, !headers.isPublic(field) else { return field }
            let cookies: [String] = field.isCookie ? field.value.split(separator: ";").map(Self.pair) : []
            return HeaderField(field.name, cookies.isEmpty ? Redaction.mask : cookies.joined(separator: ";"))
        }
        let body: [UInt8] = request.body
        if isSecret || Self.secretWords.contains(where: { body.span.contains(ignoringCase: $0) }) {
            request.body = Array(Redaction.mask.utf8)
        }
    }

    /// Masks the cookies and tokens that a response sets.
    func mask(responseHead head: inout [UInt8]) {
        var lines: [ArraySlice<UInt8>] = head.split(
            separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        var isMasking: Bool = false
        for index in lines.indices.dropFirst() {
            let line: String = String(decoding: lines[index].prefix { $0 != 0x0D }, as: UTF8.self)
            if line.first == " " || line.first == "\t" {
                // A folded line continues the value before it.
                if isMasking { lines[index] = Array(" \(Redaction.mask)\r".utf8)[...] }
                continue
            }
            let name: Substring = line.prefix { $0 != ":" }
            let isCookie: Bool = name.lowercased().hasPrefix("set-cookie")
            isMasking =
                isCookie
                || HeaderField(String(name), "").maySecret && HeaderPrivacy(of: String(name)) == .bound
                    && !name.lowercased().hasSuffix("authenticate")
            guard isMasking else { continue }
            let value: Substring = line[name.endIndex...].dropFirst()
            let pair: Substring = value.prefix { $0 != ";" }
            let masked: String = isCookie ? Self.pair(pair) + value[pair.endIndex...] : " " + Redaction.mask
            lines[index] = Array("\(name):\(masked)\r".utf8)[...]
        }
        head = Array(lines.joined(separator: [UInt8(ascii: "\n")]))
    }

    /// Masks the cookies that a request carries in its `meta`.
    func mask(notes: inout [String: String]) {
        for key in notes.keys where key.hasSuffix("cookies") { notes[key] = nil }
    }

    private static func pair(_ cookie: Substring) -> String {
        (cookie.firstIndex(of: "=").map { String(cookie[...$0]) } ?? " ") + Redaction.mask
    }
}
