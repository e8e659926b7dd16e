// A host that returns 403 for everything: the lane backs off and dead-letters its pages.

import MocraFastPath

/// A page that was committed as done with status 403.
struct ForbiddenPage: Sendable {
    var candidate: FrontierStore.Candidate
    var tries: RequestTries
    var record: FetchRecord
}

extension CrawlLane {
    /// Counts a response towards a block. Returns the step to take instead of `step`.
    func watchForBlock(
        _ step: AnswerMachine.Step, _ id: RequestID, status: Int, at now: LoopInstant
    ) -> AnswerMachine.Step {
        guard status == 403 || !forbidden.isEmpty else { return step }
        let (host, url) = (frontier.entry(id).host, frontier.entry(id).url)
        let politeness = frontier.hosts[host].politeness
        guard status == 403, case .status = step else {
            if step == .parse || status == 404,
                forbidden[host]?.servedPage(concurrency: politeness.concurrency) == true
            {
                forbidden[host] = nil
            }
            return step
        }
        forbidden[host, default: HostBlockMachine()].refused(path: url.path)
        guard let block = forbidden[host], block.isBlocked else { return step }
        let count = block.streak == HostBlockMachine<ForbiddenPage>.blockedAfter ? block.streak : 1
        counters.warnings.add(.hostBlocked(url, count: count, isPersistent: context.durable != nil))
        if block.isAbandoned {
            let message = "not fetched: the host returned 403 for \(block.streak) requests in a row"
            frontier.hosts[host].politeness.abandon(
                FetchFailure(kind: .http4xx, message: message, isRetryable: false), at: now)
        }
        hold(url, forMs: block.pauseMs(delayMs: politeness.distanceMs), from: now)
        deadLetterBlockedPages(of: host)
        return .status(isDeadLetter: true)
    }

    /// Remembers a page in case its 403 is the start of a block.
    func committedForbidden(_ entry: RequestEntry<PendingRequest>, _ record: FetchRecord) {
        var record = record
        record.message = "the host returned 403 for this and the following requests"
        forbidden[entry.host]?.finished(
            ForbiddenPage(
                candidate: FrontierCandidate(entry, scope: .any), tries: entry.tries, record: record))
        deadLetterBlockedPages(of: entry.host)
    }

    private func deadLetterBlockedPages(of host: Int) {
        guard let pages = forbidden[host]?.takeBlockedPages(), !pages.isEmpty else { return }
        for page in pages {
            meter.count(
                .deadLetter(module: context.modules[page.candidate.payload.moduleIndex].name, .http4xx))
        }
        context.durable?.submit(host: pages[0].candidate.url.host) { frontier, batch throws(StoreError) in
            for page in pages {
                try frontier.deadLetter(
                    done: page.candidate, .http4xx, page.record, tries: page.tries, &batch)
            }
            frontier.count(RunCounters(), &batch)
        }
    }
}
