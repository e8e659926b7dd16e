import MocraFastPath

/// Names the URL patterns and the pattern files of a completed run that have matched nothing.
package struct PatternVerdict {
    private struct Unmatched {
        let name: String
        /// What is probably wrong with it.
        let advice: String?
    }

    private static let namesMax: Int = 10

    private let includes: [Unmatched]
    private let excludes: [Unmatched]

    package init(_ rules: RuleCounts) {
        func unmatched(_ patterns: RuleCount.Kind, _ files: RuleCount.Kind, flag: String) -> [Unmatched] {
            (rules.all(patterns) + rules.all(files)).compactMap { count in
                guard count.matched == 0, count.rule != RuleCounts.overflow,
                    patterns == .givenExclude || rules[.usedInclude, count.rule].matched == 0
                else { return nil }
                let text: String = count.kind == files ? count.example : count.rule
                guard !URLPatternMistake.isForOtherScheme(text) else { return nil }
                return Unmatched(name: count.rule, advice: URLPatternMistake(text)?.advice(flag: flag))
            }
        }
        includes = unmatched(.givenInclude, .includeList, flag: "--include")
        excludes = unmatched(.givenExclude, .excludeList, flag: "--exclude")
    }

    /// The names of the include patterns and files without a match.
    package var includeNames: String { Self.list(includes) }
    package var includeAdvice: String? { includes.lazy.compactMap(\.advice).first }

    package var includeWarnings: [CrawlWarning] { includes.map { Self.warning($0, effect: "included") } }

    package var excludeWarnings: [CrawlWarning] {
        excludes.filter { $0.advice != nil }.map { Self.warning($0, effect: "excluded") }
    }

    /// A precaution that proves needless is no loss.
    package var notice: RunNotice? {
        let idle: [Unmatched] = excludes.filter { $0.advice == nil }
        guard !idle.isEmpty else { return nil }
        return RunNotice(url: "", kind: "exclude", message: "no link was excluded by \(Self.list(idle))")
    }

    private static func warning(_ one: Unmatched, effect: String) -> CrawlWarning {
        CrawlWarning(
            "pattern_unmatched", subject: one.name, cause: "no link was \(effect) by it",
            remedy: one.advice)
    }

    private static func list(_ all: [Unmatched]) -> String {
        all.prefix(namesMax).map(\.name).joined(separator: ", ")
            + (all.count > namesMax ? " and \(HumanText.count(all.count - namesMax)) more" : "")
    }
}
