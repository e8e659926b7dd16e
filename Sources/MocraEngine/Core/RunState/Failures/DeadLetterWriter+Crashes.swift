// Counts the crashes during which module code had a page or input, and dead-letters repeat offenders.

import MocraFastPath

extension DeadLetterWriter {
    func countDeath(
        of mark: LeaseMark, at moment: WallClockInstant, _ recovery: any RecoveryStage,
        _ batch: inout StoreBatch
    )
        throws(StoreError)
    {
        switch mark {
        case .request(let key): try countDeath(of: key, at: moment, recovery, &batch)
        case .task(let sequence): try countDeath(ofTask: sequence, at: moment, &batch)
        }
    }

    /// Counts a crash against a page. At `RunOpening.deathsMax` crashes it is dead-lettered.
    func countDeath(
        of key: FrontierKey, at moment: WallClockInstant, _ recovery: any RecoveryStage,
        _ batch: inout StoreBatch
    ) throws(StoreError) {
        guard let row = try frontier.queuedRow(key) else { return }
        var candidate: Candidate
        do throws(RowError) {
            candidate = try frontier.modules.candidate(row, key)
        } catch {
            throw .corrupt(path: frontier.store.path, reason: "a frontier row: \(error)")
        }
        let deaths = row.deaths + 1
        candidate.payload.place?.deaths = deaths
        guard deaths >= RunOpening.deathsMax, let place = candidate.payload.place else {
            return try frontier.update(candidate, row.tries, notBefore: row.notBefore, &batch)
        }
        var record = FetchRecord(at: moment)
        record.error = .poison
        record.message = "the process died \(deaths) times while module code handled this page"
        try addDeadLetter(candidate, .poison, record, tries: row.tries, &batch)
        recovery.buried(row, at: key, .poison, record.message, &batch)
        var entry = LogRow(end: .dead, at: moment, node: row.node, url: row.request.url.href)
        entry.error = .poison
        entry.message = record.message
        entry.depth = row.depth
        entry.attempt = row.tries.starts
        let log = frontier.log(entry, of: place, &batch)
        try frontier.settle(
            row.request, at: place, identity: row.identity, depth: row.depth, .dead(.poison), log: log, &batch
        )
        frontier.counts.fetched += 1
        frontier.counts.counters.errors[.poison, default: 0] += 1
    }

    /// Counts a crash against an input whose step was in `generate`, and dead-letters it at the same limit.
    func countDeath(
        ofTask sequence: UInt64, at moment: WallClockInstant, _ batch: inout StoreBatch
    ) throws(StoreError) {
        guard var task = try frontier.task(sequence) else { return }
        task.deaths += 1
        guard task.deaths >= RunOpening.deathsMax else {
            return batch.put(.tasks, StoredStepInput.key(sequence), task.value)
        }
        let text = "the process died \(task.deaths) times while module code handled this input"
        try bury(task, sequence, .poison, text, at: moment, &batch)
        frontier.counts.counters.errors[.poison, default: 0] += 1
    }
}
