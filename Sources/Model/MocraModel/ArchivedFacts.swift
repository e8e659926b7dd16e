import MocraFastPath

/// The crawl metadata in a page's WARC `metadata` record: enough to replay the page through its module.
///
/// The standard fields are `via` (the linking page or redirect), `hopsFromSeed` (L per link, R per redirect)
/// and `fetchTimeMs`. All others start with `mocra-`.
///
/// Source: the fields without prefix are those of the WARC Format 1.1, section 6.6.
package struct ArchivedFacts: Sendable, Equatable {
    /// Which of the step's handlers received the response.
    package enum Turn: String, Sendable {
        case parse
        case status
    }

    /// Nil if no handler was called, because the page was retried or failed.
    package var turn: Turn?
    /// Empty in the archives of earlier versions.
    package var module = ""
    package var node = ""
    /// The request's `meta`.
    package var notes: [String: String] = [:]
    package var depth = 0
    package var parent: String?
    package var redirectChain: [String] = []
    package var fetchMs = 0
    /// Nil where the record does not say it.
    package var wireBytes: Int?
    package var isTruncated = false
    package var failure: FetchFailure?
    /// The detected language. It is written but never read back, because a replay detects it again.
    package var language: String?

    package init() {}

    package var fields: [(name: String, value: String)] {
        var fields: [(name: String, value: String)] = []
        if let via = redirectChain.last ?? parent { fields.append(("via", via)) }
        // Capped, so that a link trap cannot produce a huge record.
        let hops = String(repeating: "L", count: min(depth, 1_000))
        fields.append(("hopsFromSeed", hops + String(repeating: "R", count: redirectChain.count)))
        fields.append(("fetchTimeMs", String(fetchMs)))
        fields.append(("mocra-depth", String(depth)))
        if let turn { fields.append(("mocra-turn", turn.rawValue)) }
        if !module.isEmpty { fields.append(("mocra-module", module)) }
        fields.append(("mocra-node", node))
        for (name, value) in notes.sorted(by: { $0.key < $1.key }) {
            fields.append(("mocra-note", "\(Self.escaped(name)) \(Self.escaped(value))"))
        }
        if let parent { fields.append(("mocra-parent", parent)) }
        for url in redirectChain { fields.append(("mocra-redirected-from", url)) }
        if let wireBytes { fields.append(("mocra-wire-bytes", String(wireBytes))) }
        if isTruncated { fields.append(("mocra-truncated", "length")) }
        if let language { fields.append(("mocra-detected-language", language)) }
        if let failure { fields.append(("mocra-error", "\(failure.kind.rawValue) \(failure.message)")) }
        return fields
    }

    /// Returns nil for a record that mocra did not write.
    package init?(_ fields: [(name: String, value: String)]) {
        func value(_ name: String) -> String? { fields.first { $0.name == name }?.value }
        guard let node = value("mocra-node") else { return nil }
        self.node = node
        module = value("mocra-module") ?? ""
        for field in fields where field.name == "mocra-note" {
            let words = field.value.split(separator: " ", maxSplits: 1, omittingEmptySubsequences: false)
            guard words.count == 2 else { continue }
            notes[Self.unescaped(words[0])] = Self.unescaped(words[1])
        }
        turn = value("mocra-turn").flatMap(Turn.init)
        depth = value("mocra-depth").flatMap { Int($0) } ?? 0
        parent = value("mocra-parent")
        redirectChain = fields.filter { $0.name == "mocra-redirected-from" }.map(\.value)
        fetchMs = value("fetchTimeMs").flatMap { Int($0) } ?? 0
        wireBytes = value("mocra-wire-bytes").flatMap { Int($0) }
        isTruncated = value("mocra-truncated") != nil
        if let text = value("mocra-error") {
            let words = text.split(separator: " ", maxSplits: 1)
            if let kind = words.first.flatMap({ ErrorKind(rawValue: String($0)) }) {
                failure = FetchFailure(
                    kind: kind, message: words.count > 1 ? String(words[1]) : "", isRetryable: false)
            }
        }
    }

    /// Escapes line breaks, and spaces, which separate a note's name from its value.
    private static func escaped(_ text: String) -> String {
        text.replacing("%", with: "%25").replacing(" ", with: "%20").replacing("\n", with: "%0A")
            .replacing("\r", with: "%0D")
    }

    private static func unescaped(_ text: Substring) -> String {
        text.replacing("%0D", with: "\r").replacing("%0A", with: "\n").replacing("%20", with: " ")
            .replacing("%25", with: "%").description
    }
}
