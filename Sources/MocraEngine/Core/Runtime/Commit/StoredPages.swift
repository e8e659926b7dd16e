import MocraFastPath

/// Stores the attempts that end without output. Each commit takes the lane's counters with it.
struct StoredPages {
    let durable: DurableRun
    let queue: StoredQueue

    /// - Parameter lacksRobots: Whether the reason is a robots.txt that could not be read.
    func filter(
        _ page: Attempt, _ reason: SkipReason, lacksRobots: Bool, _ frontier: inout LaneFrontier,
        _ statistics: LaneStatistics
    ) {
        var record: FetchRecord?
        if page.rules?.logsRefusals == true || page.record.status > 0 || lacksRobots {
            record = page.record
            record?.error = ErrorKind(rawValue: reason.rawValue) ?? .scope
            record?.message = lacksRobots ? LogRow.unreadRobots : reason.explanation
        }
        let commit = makeCommit(page.entry, .filtered(reason), record, &frontier, statistics)
        (commit.changes, commit.participant) = (page.changes, page.participant)
        commit.isRetryable = lacksRobots && page.canRetryLater
        // An input already has its row, and must not get a second one.
        if page.rules?.reach.carriesWork != true { commit.deferral = DeferredURLs.Reason(reason) }
        durable.settle(commit)
    }

    func fail(
        _ page: Attempt, _ kind: ErrorKind, _ frontier: inout LaneFrontier, _ statistics: LaneStatistics
    ) {
        let commit = makeCommit(page.entry, .dead(kind), page.record, &frontier, statistics)
        (commit.changes, commit.participant) = (page.changes, page.participant)
        durable.settle(commit)
    }

    /// Records a failed attempt, before the lane queues the page again.
    func retry(
        _ page: Attempt, afterMs: Int, cause: RetryCause, _ frontier: inout LaneFrontier,
        _ statistics: LaneStatistics
    ) {
        let commit = makeCommit(frontier.entry(page.id), .done, page.record, &frontier, statistics)
        switch cause {
        case .target: commit.tries.retries += 1
        case .machine: commit.tries.localRetries += 1
        case .module: commit.tries.moduleRetries += 1
        }
        let dueMs = WallClockInstant.now().milliseconds + Int64(afterMs)
        durable.retry(commit, notBefore: WallClockInstant(milliseconds: dueMs))
    }

    /// Turns pages of one host that were committed as done into dead letters.
    func deadLetter(_ pages: [ForbiddenPage]) {
        guard let first = pages.first else { return }
        durable.submit(to: durable.owner(of: first.candidate)) { frontier, batch, _ throws(StoreError) in
            for page in pages {
                try DeadLetterWriter(frontier).deadLetter(
                    done: page.candidate, .http4xx, page.record, tries: page.tries, &batch)
            }
        }
    }

    /// Creates a page's commit with its budget charges and the lane's counters since its last commit.
    func makeCommit(
        _ entry: RequestEntry<PendingRequest>, _ settlement: FrontierStore.Settlement, _ record: FetchRecord?,
        _ frontier: inout LaneFrontier, _ statistics: LaneStatistics
    ) -> PageCommit {
        let commit = PageCommit(entry, settlement, record)
        let budget = frontier.hosts[entry.host].budget
        commit.host = queue.hosts.charge(entry, budget)
        if entry.tries.isFirstFetch { commit.domain = budget.domain }
        commit.delta = statistics.takeCounters()
        return commit
    }
}
