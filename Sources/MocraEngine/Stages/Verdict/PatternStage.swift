import MocraFastPath
import Synchronization

/// Finds out which URL patterns and pattern files have matched anything.
///
/// A link counts for the first pattern that it matches, so a count of 0 does not prove that an include
/// pattern is useless. This stage tries such patterns on the fetched pages, until each has matched one.
final class PatternStage: Feature, VerdictStage {
    /// The include patterns, or a file of them, and the name under which a match is counted.
    private struct Source {
        let name: String
        let patterns: URLPatterns
    }

    private let context: FeatureContext
    private let filter: URLFilter
    /// The sources without a match, and the patterns in force that they were taken from.
    private let unmatched: Mutex<(of: URLFilter.Patterns?, sources: [Source])> = Mutex((nil, []))
    private let hasIncludedPage: Atomic<Bool> = Atomic(false)
    private let hasLinkingPage: Atomic<Bool> = Atomic(false)

    init?(_ context: FeatureContext) {
        guard !context.plan.isStanding else { return nil }
        self.context = context
        filter = context.urlRules.links.filter
    }

    func addStages(to pipeline: Pipeline) { pipeline.verdict.append(self) }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .commit = verdict, attempt.entry.depth > 0, let current = filter.current,
            !current.include.isEmpty
        else { return verdict }
        let href: String = attempt.url.href
        // A URL that was queued under earlier patterns has counted for none of the present ones.
        if !hasIncludedPage.load(ordering: .relaxed), attempt.page.nodeIndex == 0,
            current.match(href.utf8.span).include != nil
        {
            hasIncludedPage.store(true, ordering: .relaxed)
            attempt.ruleCounts.append(RuleCount(.includedPage))
        }
        if attempt.output.notes[.fileHash] == nil, attempt.decision == .parse || attempt.record.status == 304,
            !hasLinkingPage.exchange(true, ordering: .relaxed)
        {
            attempt.ruleCounts.append(RuleCount(.readLink))
        }
        let sources: [Source] = unmatched.withLock { state in
            if state.of !== current { state = (current, includeSources) }
            return state.sources
        }
        for source in sources where source.patterns.firstMatch(in: href.utf8.span) != nil {
            unmatched.withLock { $0.sources.removeAll { $0.name == source.name } }
            attempt.ruleCounts.append(RuleCount(kind: .usedInclude, rule: source.name, matched: 1))
        }
        return verdict
    }

    func report(to progress: inout RunProgress) {
        guard filter.current != nil else { return }
        let counts: RuleCounts = progress.counters.rules
        var found: [RuleCount] = []
        for (kind, given, fileKind, texts, files) in [
            (
                RuleCount.Kind.include, RuleCount.Kind.givenInclude, RuleCount.Kind.includeList,
                filter.includeTexts, filter.includeFiles
            ),
            (.exclude, .givenExclude, .excludeList, filter.excludeTexts, filter.excludeFiles),
        ] {
            found += texts.map { RuleCount(kind: kind, rule: $0) }
            found += texts.prefix(RuleCounts.briefRulesMax).map {
                RuleCount(kind: given, rule: $0, matched: counts[kind, $0].matched)
            }
            for (path, list) in files where !list.isEmpty {
                let isMatched: Bool = list.patterns.patterns.contains {
                    counts[kind, $0.description].matched > 0
                }
                found.append(
                    RuleCount(
                        kind: fileKind, rule: Self.name(ofFile: path), matched: isMatched ? 1 : 0,
                        example: list.suspect ?? ""))
            }
        }
        if context.limits.frontier.maxDepth ?? .max <= 1 { found.append(RuleCount(.readLink)) }
        progress.counters.rules.add(contentsOf: found)
    }

    private var includeSources: [Source] {
        filter.includeTexts.prefix(RuleCounts.briefRulesMax).map {
            Source(name: $0, patterns: URLPatterns([TextPattern(literal: $0)]))
        } + filter.includeFiles.map { Source(name: Self.name(ofFile: $0.path), patterns: $0.list.patterns) }
    }

    /// Without its directory, since each node of a sharded run keeps a job's files in its own.
    private static func name(ofFile path: String) -> String { String(path.split(separator: "/").last ?? "") }
}
