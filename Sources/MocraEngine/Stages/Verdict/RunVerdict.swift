/// Compares what a run's rules have counted with what they were for, once the run has ended.
///
/// It reads only the summary, so the same check serves a command, a node and the sum of a run's shards.
package struct RunVerdict {
    /// Seeds on this many sites are a list, in which some sites are always bad.
    static let listSitesMin: Int = 5
    private static let lostPagesMin: Int = 3

    private let summary: RunSummary
    private let rules: RuleCounts
    private let patterns: PatternVerdict

    package init(_ summary: RunSummary) {
        self.summary = summary
        rules = summary.progress.counters.rules
        patterns = PatternVerdict(rules)
    }

    package var warnings: [CrawlWarning] {
        let losses: [CrawlWarning] =
            summary.outcome == .completed ? [lostPages].compactMap(\.self) + samePages : []
        guard rules[.uncounted].matched == 0 else { return losses }
        switch summary.outcome {
        case .completed: break
        case .limited(.maxPages), .limited(.maxTime), .limited(.maxBytes):
            return [unreadSitemaps].compactMap(\.self)
        // The rest of the crawl may still find what is missing.
        case .limited, .stopped, .suspended, .cancelled: return []
        }
        let isHeldBack = summary.skips[.budget] ?? 0 > 0 || summary.ledger.queued > 0
        let links: CrawlWarning? = unmatchedIncludes ?? refusedSeedLinks ?? unreadSeeds ?? refusedPages
        let others: [CrawlWarning?] = [
            missingItems, links, actionLinks, mergedLinks, isHeldBack ? unreadSitemaps : nil,
        ]
        // A single cause gets a single warning.
        let includes: [CrawlWarning] =
            rules[.include, ""].refused == 0 || unmatchedIncludes != nil ? [] : patterns.includeWarnings
        return losses + others.compactMap(\.self) + missingFiles + includes + patterns.excludeWarnings
    }

    package var notices: [RunNotice] { patternNotices + [summary.leftOutNotice].compactMap(\.self) }

    private var patternNotices: [RunNotice] {
        let seeds: RuleCount = rules[.excludedSeeds]
        guard seeds.matched > 0 else {
            let isJudged: Bool = summary.outcome == .completed && rules[.uncounted].matched == 0
            return isJudged ? [patterns.notice].compactMap(\.self) : []
        }
        return [
            RunNotice(
                url: seeds.example, kind: "seed",
                message: "--exclude does not apply to seeds, and matches \(HumanText.count(seeds.matched)) of"
                    + " them: remove those from the seeds to skip them")
        ]
    }

    private var mayBeEmpty: Bool { rules[.mayBeEmpty].matched > 0 }

    // MARK: Pages and items

    private var lostPages: CrawlWarning? {
        guard rules.all(.seedSite).count < Self.listSitesMin else { return nil }
        let (parts, refused) = (rules[.lostParts], rules[.refusedPages])
        var lost: RuleCount = parts
        lost.add(rules[.retryablePages])
        lost.add(rules[.lostPages])
        let total: Int = summary.ledger.done + summary.ledger.dead - rules[.otherURLs].matched
        let isLost: Bool = lost.matched >= Self.lostPagesMin && lost.matched * 10 >= total
        var cause: String = "were lost to server errors, stand-ins or an ended session"
        var remedy: String? = rules[.lostPages].matched == 0 ? nil : "remove the cause, and crawl again"
        if refused.matched >= Self.lostPagesMin, (refused.matched + lost.matched) * 2 > total {
            lost.add(refused)
            cause = "were refused by their site, or failed"
            remedy = "see the statuses and errors in the summary; the site may want a login or a payment"
        } else if !isLost {
            guard parts.matched > 0 else { return nil }
            lost = parts
            cause = "were next pages or parts of a sitemap, and have failed with all that they lead to"
            remedy = "inspect the example with mocra fetch, and resume with --retry-failed once it works"
        }
        return CrawlWarning(
            "pages_lost", count: lost.matched, example: lost.example,
            cause: "of \(HumanText.count(total, "page")), these \(cause)", remedy: remedy)
    }

    /// The hosts whose pages are mostly one notice, although no test has shown it to be a stand-in.
    private var samePages: [CrawlWarning] {
        rules.all(.samePage).filter {
            $0.rule != RuleCounts.overflow && $0.matched >= CommonEndMachine.inputsMin
                && $0.matched > $0.refused
        }.map {
            CrawlWarning(
                "same_result", subject: $0.rule, count: $0.matched, example: $0.example,
                cause: "most pages of this host are one short page without its links",
                remedy: "look at the example; if it is a notice, crawl again once the site serves its pages")
        }
    }

    private var missingItems: CrawlWarning? {
        let standIns: RuleCount = rules[.standIn, ""]
        if standIns.matched > 0, max(standIns.matched, rules[.notPages].matched) >= summary.statusClasses[2],
            summary.progress.changes?.notModified ?? 0 == 0
        {
            return CrawlWarning(
                "no_items", count: standIns.matched, example: standIns.example,
                cause: "every page that arrived was a stand-in",
                remedy: "see the rows or the warning stand_in")
        }
        let pages: RuleCount = rules[.readPages]
        guard pages.matched > 0, !mayBeEmpty else { return nil }
        if summary.items == 0, summary.progress.changes ?? ChangeCounts() == ChangeCounts() {
            let isUnindexed: Bool = summary.skips[.noindex] ?? 0 > 0
            return CrawlWarning(
                "no_items", example: pages.example,
                cause: "pages were read, but gave no item" + (isUnindexed ? " because of noindex" : ""),
                remedy: isUnindexed ? noindexRemedy : nil)
        }
        guard rules[.triedSelectors].matched > 0, rules[.matchedSelectors].matched == 0 else { return nil }
        return CrawlWarning(
            "no_items", example: rules[.triedSelectors].example,
            cause: "no selector matched on any page, so the rows lack all their fields")
    }

    private var noindexRemedy: String {
        rules[.hasPurpose].matched > 0
            ? "under a usage purpose, noindex always holds; if the job may be empty, use --allow-empty"
            : "if the site is yours, use --keep-noindex"
    }

    // MARK: Links

    private var unmatchedIncludes: CrawlWarning? {
        let refusals: RuleCount = rules[.include, ""]
        guard refusals.refused > 0, rules[.includedPage].matched == 0,
            rules.all(.include).allSatisfy({ $0.matched == 0 })
        else { return nil }
        let names: String = patterns.includeNames.isEmpty ? "an include pattern" : patterns.includeNames
        return CrawlWarning(
            mayBeEmpty ? "links_refused" : "include_unmatched", count: refusals.refused,
            example: refusals.example, cause: "no link matched \(names), so none was followed",
            remedy: patterns.includeAdvice)
    }

    /// The include patterns were meant to choose files, and have kept the crawl from the pages with more.
    private var refusedPages: CrawlWarning? {
        let refusals: RuleCount = rules[.include, ""]
        guard refusals.refused > 0, rules[.includedPage].matched > 0, rules[.readLink].matched == 0,
            rules.all(.saveType).contains(where: { $0.matched > 0 }), rules[.listedSitemaps].matched == 0
        else { return nil }
        return CrawlWarning(
            "links_refused", count: refusals.refused, example: refusals.example,
            cause: "--include admitted only files, so no page but the seeds was searched for more",
            remedy: "choose the files with --save-match instead, or add --depth 1 for those of the seeds")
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

    /// Logouts and links with a verb are no loss, however many there are. A token may also guard a page.
    private var actionLinks: CrawlWarning? {
        let notes: [CrawlWarning] = summary.warnings.filter {
            $0.code == "action_links" || $0.code == CrawlWarning.leftOutCode
        }
        guard let tokens = notes.first(where: { $0.subject == "has a one-time token" }) else { return nil }
        // The ledger counts URLs, and the rules and notes count links, so this is a lower bound.
        let byPatterns: Int = (rules.all(.exclude) + [rules[.include, ""]]).reduce(0) { $0 + $1.refused }
        let others: Int = notes.reduce(byPatterns - tokens.count) { $0 + $1.count }
        let count: Int = min(tokens.count, (summary.skips[.filter] ?? 0) - others)
        guard count >= 3, count > summary.ledger.done else { return nil }
        return CrawlWarning("mostly_action_links", count: count, example: tokens.example)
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
        let isEmpty: Bool = !types.isEmpty && types.allSatisfy { $0.matched == 0 }
        // Files that --save-match has refused did get past the URL patterns.
        if rules[.saveMatch, ""].refused == 0,
            var refused = refusedFiles(of: types.filter { $0.matched == 0 }.map(\.rule))
        {
            if isEmpty, !mayBeEmpty { refused.code = "no_files_saved" }
            return [refused]
        }
        guard isEmpty, !mayBeEmpty, summary.statusClasses[2] > 0 else {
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
            "links_refused", subject: worst.rule, count: all.reduce(0) { $0 + $1.refused },
            example: worst.example,
            cause: "no file of type \(worst.rule) was saved, because \(flag) refused the links to them",
            remedy:
                "crawl again with a further --include that matches the example, or an --exclude that does not"
        )
    }
}
