import MocraFastPath

/// Keeps a continuous run going: queues pages as they come due, and looks for removals.
///
/// Errors: `StoreError`, or `CancellationError`. Its loops run until one of these is thrown.
struct RevisitFeeder: Sendable {
    /// Revisits queue behind new URLs, and the one that has been due longest goes first. Their priority is
    /// the negated due time in seconds since this time, which fits the 32 bits of a frontier key.
    private static let epochMs: Int64 = 1_700_000_000_000

    let sweeper: HistorySweeper
    let machine: RevisitMachine

    private var pass: HistoryPass { sweeper.pass }

    func feed() async throws {
        let tickMs = min(1_000, machine.minMs / 4)
        // Seeds go ahead of new URLs, so that a long discovery does not hide the news. They may take a
        // quarter of a host's requests at most.
        let seedGapMs = max(machine.minMs / 16, 4 * Int64(sweeper.context.limits.frontier.delayMs))
        var (from, seedAt): (Int64, Int64) = (0, 0)
        var ticks = 0
        while true {
            let now = pass.now
            var lower = pass.keys.schedule(at: from)
            while !sweeper.context.isPaused,
                case let rows = try pass.reader.chunk(from: lower, below: pass.keys.schedule(at: now + 1)),
                let last = rows.last
            {
                let seeds = min(16, (now - seedAt) / seedGapMs)
                let used = try await queue(rows.map { HistoryKeys.scheduled($0.key) }, seedsMax: Int(seeds))
                if used > 0 { seedAt = now - (seeds - Int64(used)) * seedGapMs }
                lower = last.key + [0]
                try Task.checkCancellation()
            }
            // Deleted keys slow a scan down, so most scans start 10 s back. Every 600th starts at the
            // beginning, because a slow commit may add a key further back.
            ticks += 1
            from = ticks % 600 == 0 || sweeper.context.isPaused ? 0 : now - 10_000
            try await Task.sleep(for: .milliseconds(tickMs))
        }
    }

    func audit() async throws {
        var waitMs = machine.minMs
        // A confirmation is for what has gone so far, not for later outages.
        var confirms = sweeper.recrawl.confirmsRemovals
        while !pass.isPartial {
            try await Task.sleep(for: .milliseconds(waitMs))
            let startedAt = LoopInstant.now()
            try await sweeper.releaseHeldChanges(heldUntil: pass.now - machine.minMs)
            try await OrphanSweeper(sweeper)?.find()
            try await sweeper.remove(isComplete: true, confirms: exchange(&confirms, with: false))
            // A large history gets at most 2 % of a core.
            waitMs = max(machine.minMs, 50 * Int64(startedAt.milliseconds(to: .now())))
        }
    }

    /// Queues pages, and postpones their schedule entries in case the requests get lost. Returns how many
    /// seeds went ahead.
    private func queue(_ due: [(page: HistoryKeys.ID, due: Int64)], seedsMax: Int) async throws -> Int {
        var seeds = 0
        var byHost: [String: [(id: HistoryKeys.ID, due: Int64)]] = [:]
        var requests: [(page: PendingRequest, depth: Int)] = []
        for (id, time) in due {
            guard let row = try pass.reader.page(id), row.dueAt == time, let url = try? WebURL(row.url)
            else { continue }
            byHost[String(url.host), default: []].append((id, time))
            guard var found = try RepeatedRequest.pending(for: row, pass, module: sweeper.module) else {
                continue
            }
            if found.page.isStart, seeds < seedsMax {
                seeds += 1
            } else {
                found.page.request.priority = -Int(max(0, time - Self.epochMs) / 1_000)
            }
            requests.append(found)
        }
        var uncounted = try await sweeper.services.enqueue(requests, again: true)
        try await withThrowingDiscardingTaskGroup { group in
            for (host, pages) in byHost {
                let count = exchange(&uncounted, with: 0)
                group.addTask { try await postpone(pages, host: host, overdue: count) }
            }
        }
        return seeds
    }

    private func postpone(_ pages: [(id: HistoryKeys.ID, due: Int64)], host: String, overdue: Int)
        async throws
    {
        try await sweeper.recrawl.commit(host: host, pass) { [pass, machine] rows throws(StoreError) in
            for (id, due) in pages {
                let key = pass.keys.row(.page, id)
                guard var page: PageRow = try rows.row(key), page.dueAt == due else { continue }
                // The wait grows while the page stays queued or out of scope.
                let waitMs = min(machine.maxMs, max(machine.minMs, pass.now - page.triedAt))
                rows.schedule(&page, id, at: pass.now + waitMs, pass.keys)
                rows.put(key, page)
            }
            var result = HistoryResult()
            result.counts.overdue = overdue
            return result
        }
    }
}
