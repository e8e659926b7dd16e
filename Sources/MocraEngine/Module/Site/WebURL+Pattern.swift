import MocraFastPath

/// The parts of a link's pattern that come from its URL.
extension WebURL {
    /// The kinds of the path's segments with their extensions, and the names of the parameters, as in
    /// `/*/9/*.php?action&title`.
    var patternShape: String {
        let kinds: [String] = path.split(separator: "/", omittingEmptySubsequences: false).map { segment in
            if segment.isEmpty { return "" }
            if segment.utf8.allSatisfy(ASCII.isDigit) { return "9" }
            guard let dot = segment.lastIndex(of: "."), 2...5 ~= segment[dot...].utf8.count else {
                return "*"
            }
            return "*" + segment[dot...]
        }
        let names: [Substring] = Set(queryParameters.map(\.name)).sorted()
        return kinds.joined(separator: "/") + (names.isEmpty ? "" : "?" + names.joined(separator: "&"))
    }

    /// As `patternShape`, without the names of the parameters.
    var coarseShape: String { patternShape.prefix { $0 != "?" } + (query == nil ? "" : "?") }

    /// A pattern that means the same on many hosts: the names of the parameters, a wiki namespace such as
    /// `Special:`, or an index file. Nil for an ordinary path.
    var commonPattern: UInt64? {
        guard query == nil else { return queryParameters.reduce(1 as UInt64) { $0 &+ $1.name.stableHash } }
        return withBytes(in: pathRange) { path in
            let colon: Int? = path.indices.first { path[$0] == UInt8(ascii: ":") }
            let end: Int = colon ?? path.count
            guard let slash = (0..<end).last(where: { path[$0] == UInt8(ascii: "/") }) else { return nil }
            let name: Span<UInt8> = path.extracting(slash + 1..<end)
            let isIndex: Bool = unsafe name.withUnsafeBytes { unsafe $0.starts(with: "index.".utf8) }
            return colon != nil || isIndex ? URLFingerprint(name).low : nil
        }
    }
}

/// Tells the URLs that are about one page, as its tools are, from those that may be about something else.
struct PageSubject: Sendable {
    private let path: Substring
    private let parameters: Set<Substring>
    /// The words of the page's first value or last segment. Empty unless they have a letter.
    private let name: [Substring]

    init(_ page: WebURL) {
        path = page.path
        parameters = Set(page.queryPairs)
        let segment: Substring? = path.utf8.split(separator: UInt8(ascii: "/")).last.map(Substring.init)
        let words: [Substring] = (page.queryParameters.first?.value ?? segment ?? "").formDecoded.words
        name = words.joined().contains(where: \.isLetter) ? words : []
    }

    /// Whether the URL is the page's with more parameters, or ends a value or its path with the page's name.
    func isSubject(of url: WebURL) -> Bool {
        let values: [Substring] = url.queryParameters.map(\.value)
        guard !values.isEmpty else {
            let bytes: Substring.UTF8View = url.path.utf8
            let slash: String.Index = bytes.lastIndex(of: UInt8(ascii: "/")) ?? bytes.startIndex
            return endsWithName(Substring(bytes[slash...]))
        }
        return url.path == path && parameters.isStrictSubset(of: url.queryPairs)
            || values.contains(where: endsWithName)
    }

    private func endsWithName(_ part: Substring) -> Bool {
        !name.isEmpty && part.formDecoded.words.suffix(name.count).elementsEqual(name)
    }
}
