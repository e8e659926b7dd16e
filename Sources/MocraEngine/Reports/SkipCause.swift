import MocraFastPath

/// Says more exactly than a `SkipReason` why a URL was skipped.
enum SkipCause {
    static let action: String = "its link seems to act on the site: --follow-actions allows it"

    /// Nil if the run has not stored enough to tell.
    ///
    /// - Parameter history: With its fetches.
    static func of(_ history: URLHistory, _ rules: RuleCounts) -> String? {
        switch history.fate {
        case .filtered(.filter):
            return pattern(refusing: history.url, rules) ?? (rules[.stageRefusals].refused > 0 ? action : nil)
        case .filtered(.robots):
            if history.fetches.last?.message == LogRow.unreadRobots { return LogRow.unreadRobots }
            let isKnown = history.rowsDropped == nil && rules[.uncounted].matched == 0
            return isKnown ? "the host's robots.txt disallows it" : nil
        default: return nil
        }
    }

    static func isByPattern(_ url: WebURL, _ rules: RuleCounts) -> Bool {
        pattern(refusing: url, rules) != nil
    }

    /// Each pattern that has refused or accepted a URL has a count, even if the job no longer has it.
    private static func pattern(refusing url: WebURL, _ rules: RuleCounts) -> String? {
        func firstMatch(_ kind: RuleCount.Kind) -> String? {
            let texts: [String] = rules.all(kind).map(\.rule).filter {
                !$0.isEmpty && $0 != RuleCounts.overflow
            }
            let patterns = URLPatterns(texts.compactMap { try? TextPattern($0) })
            let href = url.href
            return patterns.firstMatch(in: href.utf8.span).map { patterns.patterns[$0].description }
        }
        if let pattern = firstMatch(.exclude) { return "it matches the exclude pattern \(pattern)" }
        return rules[.include, ""].refused > 0 && firstMatch(.include) == nil
            ? "it matches no include pattern" : nil
    }
}
