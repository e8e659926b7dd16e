import MocraFastPath

/// Counts what the rules have said of the links of one page, or of one list of requests.
struct LinkTally {
    /// This many links that become one URL suggest that their queries select different pages.
    private static let mergedLinksMin: Int = 3
    private static let extensionBytesMax: Int = 8

    /// A rule may be there several times.
    private(set) var counts: [RuleCount] = []
    /// The page, if it is a seed and the run has patterns.
    private let seed: [UInt8]?
    private let wantedTypes: [FileSaving.WantedType]
    /// By the URL that they have become, the links that have lost all their parameters.
    private var merged: [String: Set<String>] = [:]

    init(seed: WebURL? = nil, wantedTypes: [FileSaving.WantedType] = []) {
        self.seed = seed.map { Array($0.href.utf8) }
        self.wantedTypes = wantedTypes
    }

    /// - Parameters:
    ///   - patterns: Those that gave the verdict.
    ///   - isPage: False for an asset.
    @inline(__always)
    mutating func add(
        _ verdict: LinkRules.Verdict, by patterns: URLFilter.Patterns?, on url: Span<UInt8>,
        isPage: Bool = true
    ) {
        guard verdict.refusal != nil || verdict.match.include != nil || seed != nil else { return }
        count(verdict, patterns, url, isPage: isPage)
    }

    /// Counts a link that loses parameters by these rules.
    mutating func add(_ url: WebURL, shortenedTo shorter: WebURL, by rules: [String]) {
        let href = url.href
        for rule in rules { add(.dropParameter, rule, matched: 1, href.utf8.span) }
        guard rules.contains("*") else { return }
        let own = url.canonicalized([.fragment, .trackingParameters])
        let target = shorter.canonicalized().href
        guard own.query != nil, merged[target, default: []].insert(own.href).inserted,
            let count = merged[target]?.count, count >= Self.mergedLinksMin
        else { return }
        add(.mergedLinks, matched: count == Self.mergedLinksMin ? count : 1, href.utf8.span)
    }

    mutating func add(_ evidence: RuleEvidence, matched: Int = 0, refused: Int = 0, _ url: Span<UInt8>) {
        add(.evidence, evidence.rawValue, matched: matched, refused: refused, url)
    }

    private mutating func count(
        _ verdict: LinkRules.Verdict, _ patterns: URLFilter.Patterns?, _ url: Span<UInt8>, isPage: Bool
    ) {
        if let pattern = patterns?.included(by: verdict.match) { add(.include, pattern, matched: 1, url) }
        switch verdict.refusal {
        case nil:
            guard let seed, isPage,
                seed.count != url.count || seed.indices.contains(where: { seed[$0] != url[$0] })
            else { return }
            add(.seedLinks, matched: 1, url)
        case .depth: add(.limit, "max_depth", matched: 1, refused: 1, url)
        case SkipReason.urlTooLong: add(.limit, "max_url_length", matched: 1, refused: 1, url)
        case .filter where verdict.isByStage: add(.stageRefusals, refused: 1, url)
        case .filter:
            let pattern: String? = patterns?.excluded(by: verdict.match)
            add(
                pattern == nil ? .include : .exclude, pattern ?? "", matched: pattern == nil ? 0 : 1,
                refused: 1, url)
            if seed != nil, isPage { add(.seedLinks, refused: 1, url) }
            guard !wantedTypes.isEmpty, let ending = Self.pathExtension(of: url) else { return }
            for type in wantedTypes where type.types.has(extension: ending) {
                add(pattern == nil ? .notIncludedFile : .excludedFile, type.name, refused: 1, url)
            }
        default: break
        }
    }

    private mutating func add(
        _ kind: RuleCount.Kind, _ rule: String, matched: Int = 0, refused: Int = 0, _ url: Span<UInt8>
    ) {
        // Few rules apply to one page. Looking only at the latest keeps a page with many of them linear.
        if let index = counts.suffix(8).lastIndex(where: { $0.rule == rule && $0.kind == kind }) {
            counts[index].matched += matched
            counts[index].refused += refused
            return
        }
        let example = unsafe url.withUnsafeBytes { unsafe String(decoding: $0, as: UTF8.self) }
        counts.append(RuleCount(kind: kind, rule: rule, matched: matched, refused: refused, example: example))
    }

    /// In lower case.
    private static func pathExtension(of url: Span<UInt8>) -> String? {
        let end: Int = url.indices.first { url[$0] == UInt8(ascii: "?") } ?? url.count
        let last: Range<Int> = max(0, end - extensionBytesMax)..<end
        guard let dot = last.last(where: { url[$0] == UInt8(ascii: ".") }) else { return nil }
        return String(decoding: (dot + 1..<end).map { url[$0] }, as: UTF8.self).lowercased()
    }
}
