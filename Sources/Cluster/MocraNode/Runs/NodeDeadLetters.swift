import MocraEngine
import MocraFastPath

/// The dead letters of all of a node's runs. It reaches an active run through its engine, and others through
/// their stores.
///
/// Isolation: any thread. Disk reads run on the global executor.
struct NodeDeadLetters: Sendable {
    let manager: RunManager
    let shards: ShardHost?
    /// The runs of other accounts are left out.
    let accounts: AccountScope

    /// A dead letter with the id of its run.
    struct Found: Sendable {
        let run: String
        let letter: DeadLetter
    }

    /// The newest `filter.limit` matching dead letters, by default 100.
    func list(_ filter: DeadLetter.Filter, run: String?) async throws -> [Found] {
        let limit = filter.limit ?? 100
        var all: [Found] = []
        for record in try await runs(run) {
            // A run that ended before the oldest entry of a full page cannot add to it.
            if all.count >= limit, let ended = record.endedAt, let last = all.last?.letter.id,
                ended < WallClockInstant(milliseconds: Int64(clamping: last.milliseconds)).description
            {
                continue
            }
            let entries = try await read(record.id, isOne: run != nil) { letters throws(StoreError) in
                try letters.list(filter)
            }
            for entry in entries {
                if case .letter(let letter) = entry { all.append(Found(run: record.id, letter: letter)) }
            }
            all = Array(all.sorted { $0.letter.id > $1.letter.id }.prefix(limit))
        }
        return all
    }

    /// The ids of the matching dead letters, by run. Cancelled runs are skipped, since they cannot resume.
    func identifiers(
        _ filter: DeadLetter.Filter, run: String?
    ) async throws -> [(run: String, ids: [UUIDv7])] {
        var all: [(String, [UUIDv7])] = []
        var left = filter.limit ?? .max
        for record in try await runs(run) where left > 0 && record.state != .cancelled {
            let most = left
            let ids = try await read(record.id, isOne: run != nil) { letters throws(StoreError) in
                var ids: [UUIDv7] = []
                try letters.forEach(filter) { entry in
                    if case .letter(let letter) = entry { ids.append(letter.id) }
                    return ids.count < most
                }
                return ids
            }.prefix(most)
            left -= ids.count
            if !ids.isEmpty { all.append((record.id, Array(ids))) }
        }
        return all
    }

    /// Finds a dead letter in any run.
    func find(_ id: UUIDv7) async throws -> Found? {
        let time = WallClockInstant(milliseconds: Int64(clamping: id.milliseconds) + 1).description
        // Runs that were created later cannot have it.
        for run in try await runs(nil).filter({ $0.createdAt <= time }).map(\.id) {
            let letter = try await read(run, isOne: false) { letters throws(StoreError) in
                try letters.letter(id).map { [$0] } ?? []
            }
            if let letter = letter.first { return Found(run: run, letter: letter) }
        }
        return nil
    }

    /// The number of dead letters of each kind.
    func counts() async throws -> [String: Int] {
        var counts: [String: Int] = [:]
        for run in try await runs(nil).map(\.id) {
            let own = try await read(run, isOne: false) { letters throws(StoreError) in [try letters.counts()]
            }
            for (kind, count) in own.joined() { counts[kind, default: 0] += count }
        }
        return counts
    }

    /// Refuses a sharded run that is paused.
    func checkCanRequeue(in run: String) async throws {
        try await shards(of: run)?.context.checkNotPaused(run)
    }

    /// Requeues dead letters of a run, each exactly once. A finished run resumes, unless it was stopped.
    func requeue(_ ids: [UUIDv7], of run: String) async throws -> DeadLetterChange {
        if let shards = shards(of: run) {
            return try await shards.change(letters: ids, of: run, requeues: true)
        }
        return try await change(run, goesOn: true) { engine throws(StoreError) in
            try await engine.requeue(ids)
        } kept: { run throws(StoreError) in
            let change = try await run.requeue(ids)
            return (change, hasMore: !change.done.isEmpty)
        }
    }

    func remove(_ ids: [UUIDv7], of run: String) async throws -> DeadLetterChange {
        if let shards = shards(of: run) {
            return try await shards.change(letters: ids, of: run, requeues: false)
        }
        return try await change(run, goesOn: false) { engine throws(StoreError) in
            try await engine.removeDeadLetters(ids)
        } kept: { run throws(StoreError) in
            (try await run.remove(ids), hasMore: false)
        }
    }

    private func change(
        _ run: String, goesOn: Bool, live: @Sendable (Engine) async throws(StoreError) -> DeadLetterChange?,
        kept: @escaping @Sendable (StoredRun) async throws(StoreError) -> (DeadLetterChange, hasMore: Bool)
    ) async throws -> DeadLetterChange {
        if let engine = await manager.engine(of: run), let change = try await live(engine) { return change }
        return try await manager.withDirectory(of: run, goesOn: goesOn) { directory in
            let run = try StoredRun(changing: directory, in: manager.runtime.store)
            do {
                let result = try await kept(run)
                await run.close()
                return result
            } catch {
                await run.close()
                throw error
            }
        }
    }

    private func shards(of run: String) -> ShardHost? { shards?.has(run: run) == true ? shards : nil }

    /// The runs that may have dead letters, newest first.
    private func runs(_ only: String?) async throws -> [RunRecord] {
        let own = try await manager.allRuns(RunQuery(id: only, accounts: accounts, mayHaveDeadLetters: true))
        return await (own + (shards?.runsWithDeadLetters(only: only) ?? []))
            .filter { accounts.includes($0.account) }.sorted { $0.id > $1.id }
    }

    /// Unless `isOne` says that only this run was asked for, an unreadable run is logged and skipped.
    private func read<Value: Sendable>(
        _ run: String, isOne: Bool, _ body: @Sendable (DeadLetterStore) throws(StoreError) -> [Value]
    ) async throws -> [Value] {
        do {
            return try await read(run, body)
        } catch let error as StoreError where !isOne {
            await manager.leftOut(run, error)
            return []
        }
    }

    @concurrent private func read<Value: Sendable>(
        _ run: String, _ body: @Sendable (DeadLetterStore) throws(StoreError) -> [Value]
    ) async throws -> [Value] {
        if let shards = shards(of: run) { return try await shards.reading(run) { try body($0.letters) } }
        if let engine = await manager.engine(of: run), let found = try await engine.deadLetters(body) {
            return found
        }
        let kept: StoredRun
        do throws(StoreError) {
            kept = try StoredRun(reading: manager.files.directory(of: run), in: manager.runtime.store)
        } catch {
            // A run that has not started has no store yet.
            if case .foreign = error { return [] }
            throw error
        }
        defer { Task { await kept.close() } }
        return try body(kept.letters)
    }
}
