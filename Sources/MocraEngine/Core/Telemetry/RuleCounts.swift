/// What one of the user's rules has done in a run.
///
/// A link counts once for each page that has it. A file counts once.
package struct RuleCount: Sendable, Equatable, Codable {
    /// A text, so that a count of a later version survives in a cluster.
    package struct Kind: RawRepresentable, Sendable, Hashable, Codable {
        package let rawValue: String

        package init(rawValue: String) { self.rawValue = rawValue }

        /// A pattern. The empty rule has the links that matched none of them.
        package static let include: Kind = Kind(rawValue: "include")
        package static let exclude: Kind = Kind(rawValue: "exclude")
        /// The empty rule has the files of no wanted type, and `*` stands for the default types.
        package static let saveType: Kind = Kind(rawValue: "save_type")
        package static let saveMatch: Kind = Kind(rawValue: "save_match")
        package static let dropParameter: Kind = Kind(rawValue: "drop_param")
        /// Its rule is a key of section `frontier`.
        package static let limit: Kind = Kind(rawValue: "limit")
        /// Not a rule, but a `RuleEvidence`.
        static let evidence: Kind = Kind(rawValue: "evidence")
        /// Links to files of a wanted type, which is the rule, that a URL pattern has refused.
        package static let notIncludedFile: Kind = Kind(rawValue: "file_include")
        package static let excludedFile: Kind = Kind(rawValue: "file_exclude")
        /// Whether a pattern that comes from no file, or any line of the file that is the rule, has matched.
        /// A file's example is a line that looks mistaken.
        package static let givenInclude: Kind = Kind(rawValue: "given_include")
        package static let givenExclude: Kind = Kind(rawValue: "given_exclude")
        package static let includeList: Kind = Kind(rawValue: "include_list")
        package static let excludeList: Kind = Kind(rawValue: "exclude_list")
        /// An include pattern or file that matches a fetched page, whether or not an earlier one does too.
        package static let usedInclude: Kind = Kind(rawValue: "used_include")
        /// One of the first few registrable domains of the seeds.
        package static let seedSite: Kind = Kind(rawValue: "seed_site")

        /// The kinds that a summary lists, in order.
        static let listed: [Kind] = [.include, .exclude, .dropParameter, .saveType, .saveMatch, .limit]
    }

    package var kind: Kind
    package var rule: String
    package var matched: Int = 0
    package var refused: Int = 0
    /// The first URL that it has matched or refused.
    package var example: String = ""

    package init(kind: Kind, rule: String, matched: Int = 0, refused: Int = 0, example: String = "") {
        self.kind = kind
        self.rule = rule
        self.matched = matched
        self.refused = refused
        self.example = example
    }

    package mutating func add(_ other: RuleCount) {
        matched += other.matched
        refused += other.refused
        if example.isEmpty { example = other.example }
    }

    /// Says that a part of the run was crawled without counting, so that the other counts are too low.
    package static let uncounted: RuleCount = RuleCount(.uncounted, matched: 1)
}

/// What `RunVerdict` needs beside the counts of the rules.
package enum RuleEvidence: String {
    case uncounted
    /// Whether a `TurnReview` may have left URLs out.
    case leavesURLsOut = "leaves_urls_out"
    /// The links of seeds to other pages that were accepted, and that the patterns refused.
    case seedLinks = "seed_links"
    /// Seeds that gave no links because of their type, seeds that were skipped, and all other seeds.
    case unreadSeeds = "unread_seeds"
    case skippedSeeds = "skipped_seeds"
    case otherSeeds = "other_seeds"
    /// Seeds that match an exclude pattern.
    case excludedSeeds = "excluded_seeds"
    /// Whether any page but a seed was fetched that matches an include pattern.
    case includedPage = "included_page"
    case listedSitemaps = "listed_sitemaps"
    case endedSitemaps = "ended_sitemaps"
    /// Links that differed only in their queries, and lost those.
    case mergedLinks = "merged_links"
    /// Links that a stage has refused.
    case stageRefusals = "action_links"
    /// Whether a link that the include patterns admit was read, and not only saved.
    case readLink = "read_link"
    /// Pages that a site's failure has cost: those that `--retry-failed` fetches again, and the others.
    case retryablePages = "retryable_pages"
    case lostPages = "lost_pages"
    /// Next pages and parts of sitemaps that have failed, and with them all that they lead to.
    case lostParts = "lost_parts"
    /// Pages that their site has refused, or answered outside the protocol.
    case refusedPages = "refused_pages"
    /// The URLs that have ended and are no pages, such as assets and sitemaps.
    case otherURLs = "other_urls"
    /// Whether a first pass has read pages for an item output, has tried selectors, and has seen one match.
    case readPages = "read_pages"
    case triedSelectors = "tried_selectors"
    case matchedSelectors = "matched_selectors"
    /// The responses with a 2xx status that were no success.
    case notPages = "not_pages"
    case mayBeEmpty = "may_be_empty"
    case hasPurpose = "has_purpose"
}

extension RuleCount {
    package init(_ evidence: RuleEvidence, matched: Int = 1, refused: Int = 0, example: String = "") {
        self.init(
            kind: .evidence, rule: evidence.rawValue, matched: matched, refused: refused, example: example)
    }
}

/// Adds up `RuleCount`s by kind and rule, in bounded memory.
package struct RuleCounts: Sendable, Equatable {
    private struct Key: Hashable {
        let kind: RuleCount.Kind
        let rule: String
    }

    /// Pattern files may change, so the configuration alone is no bound.
    private static let rulesMax: Int = 25_000
    /// The rules of one kind that a node's record of a run has.
    package static let briefRulesMax: Int = 50
    private static let exampleBytesMax: Int = 600
    package static let overflow: String = "(others)"

    private var counts: [Key: RuleCount] = [:]

    package init(_ counts: [RuleCount] = []) { add(contentsOf: counts) }

    var isEmpty: Bool { counts.isEmpty }
    /// In no order.
    var all: some Collection<RuleCount> { counts.values }

    /// The rules of one kind, those with the highest counts first.
    package func all(_ kind: RuleCount.Kind) -> [RuleCount] {
        counts.values.filter { $0.kind == kind }.sorted {
            (max($1.matched, $1.refused), $0.rule) < (max($0.matched, $0.refused), $1.rule)
        }
    }

    package subscript(kind: RuleCount.Kind, rule: String) -> RuleCount {
        counts[Key(kind: kind, rule: rule)] ?? RuleCount(kind: kind, rule: rule)
    }

    package subscript(evidence: RuleEvidence) -> RuleCount { self[.evidence, evidence.rawValue] }

    /// All counts, with the rarer rules of a long list added up. Nil if there is none.
    package var brief: [RuleCount]? {
        guard !isEmpty else { return nil }
        return Set(counts.keys.map(\.kind)).sorted { $0.rawValue < $1.rawValue }.flatMap { kind in
            var rules: [RuleCount] = all(kind).filter { $0.rule != Self.overflow && !$0.rule.isEmpty }
            var rest: RuleCount = self[kind, Self.overflow]
            while rules.count > Self.briefRulesMax { rest.add(rules.removeLast()) }
            return rules + [rest, self[kind, ""]].filter { $0.matched + $0.refused > 0 }
        }
    }

    /// Returns the total that the count went into.
    @discardableResult
    package mutating func add(_ count: RuleCount) -> RuleCount {
        var key = Key(kind: count.kind, rule: count.rule)
        if counts.count >= Self.rulesMax, count.kind != .evidence, !count.rule.isEmpty, counts[key] == nil {
            key = Key(kind: count.kind, rule: Self.overflow)
        }
        return Self.add(count, to: &counts[key, default: RuleCount(kind: key.kind, rule: key.rule)])
    }

    private static func add(_ count: RuleCount, to total: inout RuleCount) -> RuleCount {
        total.add(count)
        if total.example.utf8.count > exampleBytesMax {
            total.example = String(decoding: total.example.utf8.prefix(exampleBytesMax), as: UTF8.self)
        }
        return total
    }

    mutating func remove(_ evidence: RuleEvidence) -> RuleCount? {
        counts.removeValue(forKey: Key(kind: .evidence, rule: evidence.rawValue))
    }

    package mutating func add(contentsOf others: some Sequence<RuleCount>) {
        for count in others { add(count) }
    }
}

extension RuleCount: JSONRepresentable {
    package func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        writer.field("kind", kind.rawValue)
        writer.field("rule", rule)
        writer.field("matched", matched)
        writer.field("refused", refused)
        writer.field("example", example)
        writer.endObject()
    }
}
