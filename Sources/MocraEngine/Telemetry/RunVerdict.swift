/// Compares what a run's rules have counted with what they were for, once the run has ended.
///
/// It reads only the summary, so the same check serves a command, a node and the sum of a run's shards.
package struct RunVerdict {
    private let summary: RunSummary
    private let rules: RuleCounts

    package init(_ summary: RunSummary) {
        self.summary = summary
        rules = summary.progress.counters.rules
    }

    package var warnings: [CrawlWarning] {
        guard rules[.uncounted].matched == 0 else { return [] }
        switch summary.outcome {
        case .completed: break
        case .limited(.maxPages), .limited(.maxTime), .limited(.maxBytes):
            return [unreadSitemaps].compactMap(\.self)
        // The rest of the crawl may still find what is missing.
        case .limited, .stopped, .suspended, .cancelled: return []
        }
        let isHeldBack = summary.skips[.budget] ?? 0 > 0 || summary.ledger.queued > 0
        let links: CrawlWarning? = unmatchedIncludes ?? refusedSeedLinks ?? unreadSeeds
        return [links, actionLinks, mergedLinks, isHeldBack ? unreadSitemaps : nil].compactMap(\.self)
            + missingFiles
    }

    package var notices: [RunNotice] {
        let seeds: RuleCount = rules[.excludedSeeds]
        guard seeds.matched > 0 else { return [] }
        return [
            RunNotice(
                url: seeds.example, kind: "seed",
                message: "--exclude does not apply to seeds, and matches \(HumanText.count(seeds.matched)) of"
                    + " them: remove those from the seeds to skip them")
        ]
    }

    // MARK: Links

    private var unmatchedIncludes: CrawlWarning? {
        let refusals: RuleCount = rules[.include, ""]
        guard refusals.refused > 0, rules[.includedPage].matched == 0,
            rules.all(.include).allSatisfy({ $0.matched == 0 })
        else { return nil }
        return CrawlWarning("include_unmatched", count: refusals.refused, example: refusals.example)
    }

    private var refusedSeedLinks: CrawlWarning? {
        let links: RuleCount = rules[.seedLinks]
        guard links.refused > 0, links.matched == 0 else { return nil }
        let worst: RuleCount? = (rules.all(.exclude) + [rules[.include, ""]]).max { $0.refused < $1.refused }
        let pattern: String = worst?.kind == .exclude ? "--exclude \(worst?.rule ?? "")" : "--include"
        return CrawlWarning(
            "links_refused", count: links.refused, example: worst?.example ?? "",
            cause: "URL patterns refused all links of the seeds, most often \(pattern)")
    }

    private var unreadSeeds: CrawlWarning? {
        let (unread, skipped) = (rules[.unreadSeeds], rules[.skippedSeeds])
        guard rules[.otherSeeds].matched == 0, unread.matched + skipped.matched > 0 else { return nil }
        return CrawlWarning(
            "seeds_without_links", count: unread.matched + skipped.matched,
            example: unread.matched > 0 ? unread.example : skipped.example)
    }

    private var actionLinks: CrawlWarning? {
        let actions: RuleCount = rules[.actionLinks]
        // The ledger counts URLs, and the rules count links, so this is a lower bound.
        let byPatterns: Int = (rules.all(.exclude) + [rules[.include, ""]]).reduce(0) { $0 + $1.refused }
        let count: Int = min(actions.refused, (summary.skips[.filter] ?? 0) - byPatterns)
        guard count >= 3, count > summary.ledger.done else { return nil }
        return CrawlWarning(
            "action_links", severity: .limit, count: count, example: actions.example,
            cause: "most links were skipped, because they seem to act on the site with your credentials")
    }

    private var mergedLinks: CrawlWarning? {
        let merged: RuleCount = rules[.mergedLinks]
        guard merged.matched > 0 else { return nil }
        return CrawlWarning("links_merged", count: merged.matched, example: merged.example)
    }

    private var unreadSitemaps: CrawlWarning? {
        let unread: Int = rules[.listedSitemaps].matched - rules[.endedSitemaps].matched
        guard unread > 0 else { return nil }
        return CrawlWarning("sitemaps_unread", count: unread)
    }

    // MARK: Files

    private var missingFiles: [CrawlWarning] {
        // A recrawl does not save unchanged files again.
        guard summary.progress.changes?.notModified ?? 0 == 0 else { return [] }
        let types: [RuleCount] = rules.all(.saveType).filter { !$0.rule.isEmpty }
        // Files that --save-match has refused did get past the URL patterns.
        if rules[.saveMatch, ""].refused == 0,
            let refused = refusedFiles(of: types.filter { $0.matched == 0 }.map(\.rule))
        {
            return [refused]
        }
        guard !types.isEmpty, types.allSatisfy({ $0.matched == 0 }), summary.statusClasses[2] > 0 else {
            return []
        }
        // Withheld files have a warning of their own.
        guard !summary.warnings.contains(where: { $0.code == "usage_reserved" }) else { return [] }
        let other: RuleCount =
            [rules[.saveMatch, ""], rules[.saveType, ""]].first { $0.refused > 0 } ?? types[0]
        return [
            CrawlWarning("no_files_saved", count: max(1, other.refused), example: other.example)
        ]
    }

    private func refusedFiles(of types: [String]) -> CrawlWarning? {
        let all: [RuleCount] = types.flatMap { [rules[.notIncludedFile, $0], rules[.excludedFile, $0]] }
            .filter { $0.refused > 0 }
        guard let worst = all.max(by: { $0.refused < $1.refused }) else { return nil }
        let flag: String = worst.kind == .excludedFile ? "--exclude" : "--include"
        return CrawlWarning(
            "files_refused", count: all.reduce(0) { $0 + $1.refused }, example: worst.example,
            cause: "no file of type \(worst.rule) was saved, because \(flag) refused the links to them")
    }
}
