import MocraFastPath

/// Learns which URL patterns of a host yield copies or `noindex` pages, so that they can be fetched last.
///
/// A pattern is the names of a query's parameters, a wiki namespace such as `Special:`, or an index file.
/// Until a host has shown its own results, those of the lane's other hosts apply.
struct WasteMachine: Sendable {
    /// The priority of a URL that was put behind its host's others. Only URLs with priority 0 are.
    static let demotedPriority: Int = -1

    private struct Tally: Sendable {
        var pages: UInt16 = 0
        var wasted: UInt16 = 0
        var unindexed: UInt16 = 0

        var isWasteful: Bool { 5 * Int(wasted) >= 4 * Int(pages) }

        mutating func count(isWasted: Bool, isUnindexed: Bool) {
            if pages == .max { (pages, wasted, unindexed) = (pages / 2, wasted / 2, unindexed / 2) }
            pages += 1
            if isWasted { wasted += 1 }
            if isUnindexed { unindexed += 1 }
        }
    }

    private static let hostPagesMin: UInt16 = 2
    private static let sharedPagesMin: UInt16 = 8
    /// The `noindex` pages of a pattern at which it is reported.
    private static let reportedMin: UInt16 = 20

    private var tallies: RecentTable<Tally> = RecentTable(generationMax: 1 << 14)
    /// Hashes of recent pages' titles and sizes, with their hosts.
    private var signatures: RecentTable<Bool> = RecentTable(generationMax: 1 << 15)

    /// Whether a URL should follow its host's other URLs.
    func demotes(_ url: WebURL) -> Bool {
        guard let pattern = Self.pattern(of: url) else { return false }
        if let own = tallies[pattern ^ url.host.stableHash], own.pages >= Self.hostPagesMin {
            return own.isWasteful
        }
        return tallies[pattern].map { $0.pages >= Self.sharedPagesMin && $0.isWasteful } ?? false
    }

    /// Counts a page. Returns how many `noindex` pages of its pattern are to be reported now.
    ///
    /// - Parameters:
    ///   - signature: Equal for pages with the same content.
    ///   - namesOtherURL: Whether the page's canonical link names another URL.
    mutating func fetched(_ url: WebURL, signature: UInt64, namesOtherURL: Bool, isUnindexed: Bool) -> Int {
        let host = url.host.stableHash
        let isCopy = signatures.update(signature ^ host, default: false) { exchange(&$0, with: true) }
        guard let pattern = Self.pattern(of: url) else { return 0 }
        let isWasted = isCopy || namesOtherURL || isUnindexed
        let own = tallies.update(pattern ^ host, default: Tally()) { tally in
            tally.count(isWasted: isWasted, isUnindexed: isUnindexed)
            return tally
        }
        // One large host must not decide for all others.
        if own.pages <= Self.hostPagesMin {
            tallies.update(pattern, default: Tally()) { $0.count(isWasted: isWasted, isUnindexed: false) }
        }
        guard isUnindexed, own.unindexed >= Self.reportedMin, own.unindexed == own.pages else { return 0 }
        return own.unindexed == Self.reportedMin ? Int(Self.reportedMin) : 1
    }

    /// A regular expression for the URLs of a pattern on its host. Nil if it would need escapes.
    static func expression(for url: WebURL) -> String? {
        let names = url.queryParameters.map(\.name)
        let words = names.isEmpty ? [namespace(of: url)?.dropLast() ?? ""] : names
        let isPlain = { (byte: UInt8) in ASCII.isLetter(byte) || ASCII.isDigit(byte) || byte == 0x5F }
        guard words.allSatisfy({ !$0.isEmpty && $0.utf8.allSatisfy(isPlain) }) else { return nil }
        guard url.host.utf8.allSatisfy({ isPlain($0) || $0 == 0x2D || $0 == 0x2E }) else { return nil }
        let rest =
            names.isEmpty ? "/\(words[0]):" : "[?]" + names.map { "\($0)=[^&]*" }.joined(separator: "&") + "$"
        return "^https?://\(url.host.replacing(".", with: "[.]"))(:[0-9]+)?(/.*)?" + rest
    }

    private static func pattern(of url: WebURL) -> UInt64? {
        guard url.query == nil else {
            return url.queryParameters.reduce(1 as UInt64) { $0 &+ $1.name.stableHash }
        }
        if let namespace = namespace(of: url) { return namespace.stableHash }
        let name = lastSegment(of: url)
        return name.utf8.starts(with: "index.".utf8) ? name.stableHash : nil
    }

    /// The wiki namespace in the URL's path, with its colon, such as `Special:`.
    private static func namespace(of url: WebURL) -> Substring? {
        let path = url.path
        guard let colon = path.utf8.firstIndex(of: UInt8(ascii: ":")),
            let slash = path.utf8[..<colon].lastIndex(of: UInt8(ascii: "/"))
        else { return nil }
        return path[path.utf8.index(after: slash)...colon]
    }

    private static func lastSegment(of url: WebURL) -> Substring {
        let path = url.path
        guard let slash = path.utf8.lastIndex(of: UInt8(ascii: "/")) else { return path }
        return path[path.utf8.index(after: slash)...]
    }
}
