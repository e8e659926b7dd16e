package import MocraFastPath
import Synchronization

/// The patterns of `frontier.include` and `frontier.exclude`, and of their files. Seeds are exempt from them.
///
/// Isolation: any thread.
package final class URLFilter: Sendable {
    /// Where a pattern stands among its `Patterns`.
    package struct Place: Sendable {
        fileprivate let list: Int32
        fileprivate let index: Int32
    }

    /// What the patterns say of a URL. It holds no reference, because every link has one.
    package struct Match: Sendable {
        /// The first include pattern that it matches.
        package var include: Place?
        /// Whether there are include patterns, and it matches none.
        var lacksInclude: Bool = false
        /// The first exclude pattern that it matches.
        package var exclude: Place?

        package var isAllowed: Bool { !lacksInclude && exclude == nil }
    }

    /// The patterns that are in force at one time.
    package final class Patterns: Sendable {
        package let include: [URLPatterns]
        let exclude: [URLPatterns]
        /// About the patterns that no URL can match.
        let warning: CrawlWarning?

        /// Nil without any.
        fileprivate init?(include: [URLPatterns], exclude: [URLPatterns]) {
            self.include = include.filter { !$0.isEmpty }
            self.exclude = exclude.filter { !$0.isEmpty }
            if self.include.isEmpty, self.exclude.isEmpty { return nil }
            warning = .unmatchable((include + exclude).flatMap(\.patterns))
        }

        /// - Parameter spelling: Another spelling of the URL. A pattern may match either.
        package func match(_ url: Span<UInt8>, or spelling: WebURL? = nil, onlyExcludes: Bool = false)
            -> Match
        {
            var match = Match()
            if !onlyExcludes, !include.isEmpty {
                match.include = Self.first(of: include, in: url, or: spelling)
                match.lacksInclude = match.include == nil
            }
            if !match.lacksInclude { match.exclude = Self.first(of: exclude, in: url, or: spelling) }
            return match
        }

        /// The text of a match's include pattern.
        func included(by match: Match) -> String? { match.include.map { Self.text(at: $0, in: include) } }

        /// The text of a match's exclude pattern.
        package func excluded(by match: Match) -> String? {
            match.exclude.map { Self.text(at: $0, in: exclude) }
        }

        private static func text(at place: Place, in lists: [URLPatterns]) -> String {
            lists[Int(place.list)].patterns[Int(place.index)].description
        }

        private static func first(of lists: [URLPatterns], in url: Span<UInt8>, or spelling: WebURL?)
            -> Place?
        {
            for list in lists.indices {
                if let index = lists[list].firstMatch(in: url) {
                    return Place(list: Int32(list), index: Int32(index))
                }
            }
            guard let other = spelling?.href else { return nil }
            return first(of: lists, in: other.utf8.span, or: nil)
        }
    }

    private let include: URLPatterns
    private let exclude: URLPatterns
    private let includeLists: WatchedLists<PatternList>?
    private let excludeLists: WatchedLists<PatternList>?
    /// The patterns without those of the files.
    private let own: Patterns?
    private let latest: Mutex<(version: Int, job: JobPatterns?, patterns: Patterns?)> = Mutex((-1, nil, nil))
    private let hasJobPatterns: Atomic<Bool> = Atomic(false)

    /// Opens the files of `frontier.include_lists` and `frontier.exclude_lists`. The other patterns must have
    /// passed the configuration's validation.
    init(_ settings: FrontierConfiguration) throws(BlockList.Failure) {
        include = URLPatterns(settings.include.map(TextPattern.init(literal:)))
        exclude = URLPatterns(settings.exclude.map(TextPattern.init(literal:)))
        own = Patterns(include: [include], exclude: [exclude])
        includeLists = try WatchedLists(settings.includeLists)
        excludeLists = try WatchedLists(settings.excludeLists)
    }

    var isEmpty: Bool { own == nil && !hasLists }

    /// Whether it has files, which can change during the run.
    var hasLists: Bool { includeLists != nil || excludeLists != nil }

    var lists: [WatchedLists<PatternList>] { [includeLists, excludeLists].compactMap(\.self) }

    /// The patterns in force that come from no file.
    package var includeTexts: [String] { jobPatterns?.source.include ?? include.patterns.map(\.description) }
    package var excludeTexts: [String] { jobPatterns?.source.exclude ?? exclude.patterns.map(\.description) }

    /// The files that are in force, and that the run began with.
    package var includeFiles: [(path: String, list: PatternList)] { files(of: includeLists) }
    package var excludeFiles: [(path: String, list: PatternList)] { files(of: excludeLists) }

    private func files(of lists: WatchedLists<PatternList>?) -> [(path: String, list: PatternList)] {
        let replaced: [String] = jobPatterns?.replacedPaths ?? []
        return lists?.latest.filter { !replaced.contains($0.path) } ?? []
    }

    /// It grows with each change of a file.
    var version: Int { (includeLists?.version ?? 0) + (excludeLists?.version ?? 0) }

    /// Whether `replace` has changed its patterns.
    var isReplaced: Bool { hasJobPatterns.load(ordering: .acquiring) }

    /// What `replace` has got last.
    var jobPatterns: JobPatterns? { latest.withLock { $0.job } }

    /// Nil if there is none. With files this takes a lock, so call it once for all links of a page.
    package var current: Patterns? {
        guard hasLists || isReplaced else { return own }
        return latest.withLock { latest in
            if case let version = version, version != latest.version {
                let job = latest.job
                func files(_ lists: WatchedLists<PatternList>?) -> [URLPatterns] {
                    lists?.current(except: job?.replacedPaths ?? []).map(\.patterns) ?? []
                }
                latest.version = version
                latest.patterns = Patterns(
                    include: (job?.include ?? [include]) + files(includeLists),
                    exclude: (job?.exclude ?? [exclude]) + files(excludeLists))
            }
            return latest.patterns
        }
    }

    /// Replaces all patterns, except those of the node's files. Returns false if it has these already.
    package func replace(with job: JobPatterns) -> Bool {
        latest.withLock { latest in
            guard exchange(&latest.job, with: job) !== job else { return false }
            latest.version = -1
            hasJobPatterns.store(true, ordering: .releasing)
            return true
        }
    }

    package func allows(_ url: WebURL) -> Bool {
        let href = url.href
        return current?.match(href.utf8.span).isAllowed ?? true
    }
}

extension CrawlWarning {
    /// Nil if each of the patterns can match a URL, or is meant for another scheme.
    package static func unmatchable(_ patterns: [TextPattern]) -> CrawlWarning? {
        let wrong: [TextPattern] = patterns.filter {
            !$0.mayMatchURL && !URLPatternMistake.isForOtherScheme($0.description)
        }
        guard let first = wrong.first?.description else { return nil }
        return CrawlWarning(
            "pattern_unmatched", count: wrong.count, example: first, cause: "no URL can match these patterns",
            remedy: URLPatternMistake(first)?.advice(flag: nil))
    }
}
