// The data of sharded runs in this node's shards, for the API.

import Logging
import MocraCluster
import MocraEngine
import MocraFastPath

extension ShardHost {
    /// Whether a run is a sharded one.
    nonisolated func has(run id: String) -> Bool {
        context.client.replica.read { $0.runs[id]?.isSharded == true }
    }

    /// The sharded runs that have rows in this node's shards.
    nonisolated var records: [RunRecord] {
        get async { records(of: Set(await openShards.flatMap(\.store.runs))) }
    }

    /// The runs with dead letters in these shards. A record's count may omit a shard that was unavailable.
    @concurrent nonisolated func runsWithDeadLetters(only: String?) async -> [RunRecord] {
        var first = DeadLetter.Filter()
        first.limit = 1
        var ids: Set<String> = []
        for store in await openShards.map(\.store) {
            for id in only.map({ [$0] }) ?? store.runs where !ids.contains(id) {
                guard let view = store.view(of: id) else { continue }
                // The caller reports a run that cannot be read.
                if (try? DeadLetterStore(view).list(first))?.isEmpty != true { ids.insert(id) }
            }
        }
        return records(of: ids)
    }

    private nonisolated func records(of ids: Set<String>) -> [RunRecord] {
        context.client.replica.read { state in ids.compactMap { state.runs[$0] } }.compactMap(RunRecord.init)
    }

    /// The running engines, each with its run's id.
    nonisolated var engines: [(run: String, engine: Engine)] {
        get async {
            var found: [(run: String, engine: Engine)] = []
            for shard in await openShards { found += await shard.engines.map { ($0.key, $0.value) } }
            return found
        }
    }

    /// Returns whether the input was waiting for a decision.
    nonisolated func decide(_ number: Suspension.ID, _ decision: Decision, in id: String) async throws -> Bool
    {
        guard let home = await home(of: id) else {
            throw ClusterError.unavailable("the shard with the approvals of run \(id) is unavailable")
        }
        @Sendable func isWaiting() async throws -> Bool {
            try await home.reading(id) { run in try run.suspensions().contains { $0.id == number } } == true
        }
        guard try await isWaiting() else { return false }
        return try await home.addWork(to: id) { engine in
            if await engine.decide(number, decision) { return true }
            return try await isWaiting() ? nil : false
        } ifStopped: { run in
            try await !run.decide([number], decision).isEmpty
        }
    }

    /// Adds those of the URLs that belong to this node's shards. Nil if the run is not active, or if
    /// `Engine.add` returns nil.
    nonisolated func add(_ request: AddedRequest, to id: String) async throws -> AddedURLs? {
        guard context.client.replica.read({ $0.runs[id]?.phase }) == .active else { return nil }
        var total = AddedURLs()
        let groups = Dictionary(grouping: request.urls) {
            ShardMap.shard(ofHost: $0.host, count: context.count)
        }
        // All shards join the run first, so that they wait for the same poll of its coordinator.
        var included: [(shard: OpenShard, urls: [WebURL])] = []
        for (index, urls) in groups {
            if let shard = await shard(index), await shard.include(id) { included.append((shard, urls)) }
        }
        for (shard, urls) in included {
            var part = request
            part.urls = urls
            let result = try await shard.addWork(to: id) { [part] engine -> AddedURLs?? in
                .some(try await engine.add(part))
            } ifStopped: { _ in
                throw NodeError.stopped(id)
            }
            guard let added = result else { return nil }
            total.queued += added.queued
            total.known += added.known
            total.refused += added.refused
        }
        return total
    }

    nonisolated func home(of id: String) async -> OpenShard? {
        await shard(ShardMap.home(ofRun: id, count: context.count))
    }

    nonisolated func shard(of url: WebURL) async -> OpenShard? {
        await shard(ShardMap.shard(ofHost: url.host, count: context.count))
    }

    /// Reads a run's rows in each of this node's shards that has some.
    nonisolated func reading<Value: Sendable>(
        _ id: String, _ body: @Sendable (StoredRun) async throws -> [Value]
    ) async throws -> [Value] {
        var values: [Value] = []
        for shard in await openShards { values += try await shard.reading(id, body) ?? [] }
        return values
    }

    /// Requeues or removes the dead letters that are in this node's shards.
    nonisolated func change(letters ids: [UUIDv7], of id: String, requeues: Bool) async throws
        -> DeadLetterChange
    {
        var done: [UUIDv7] = []
        // An engine reports its own removals, so they must not be subtracted again when its run ends.
        var unreported = 0
        for shard in await openShards {
            let own = try await shard.reading(id) { run in
                try ids.filter { try run.letters.letter($0) != nil }
            }
            guard let own, !own.isEmpty else { continue }
            if requeues {
                let (requeued, isStored) = try await shard.addWork(to: id) { engine in
                    try await engine.requeue(own).map { ($0.done, false) }
                } ifStopped: { run in
                    (try await run.requeue(own).done, true)
                }
                done += requeued
                if isStored { unreported += requeued.count }
            } else if let change = try await shard.engines[id]?.removeDeadLetters(own) {
                done += change.done
            } else {
                let removed = try await shard.reading(id) { try await $0.remove(own).done } ?? []
                await shard.subtractDeadLetters(removed.count, of: id)
                done += removed
                unreported += removed.count
            }
        }
        if unreported > 0 {
            do {
                try await context.client.send(.removedLetters(run: id, count: unreported))
            } catch {
                context.log.warning("run \(id) may still count \(unreported) deleted dead letters: \(error)")
            }
        }
        var change = DeadLetterChange()
        let found = Set(done)
        (change.done, change.gone) = (done, ids.filter { !found.contains($0) })
        return change
    }
}

extension NodeError {
    static func stopped(_ id: String) -> NodeError { .state("run \(id) is stopped: resume it first") }
}

extension OpenShard {
    /// Nil if the run has no rows here yet.
    @concurrent nonisolated func reading<Value: Sendable>(
        _ id: String, _ body: @Sendable (StoredRun) async throws -> Value
    ) async throws -> Value? {
        guard let view = store.view(of: id) else { return nil }
        return try await StoredRun.with({ () throws(StoreError) in try StoredRun(shard: view) }, body)
    }
}

extension StoredRun {
    /// Opens a run for `body`, and closes it. Nil if it has not started.
    static func with<Value: Sendable>(
        _ open: () throws(StoreError) -> StoredRun, _ body: @Sendable (StoredRun) async throws -> Value
    ) async throws -> Value? {
        let run: StoredRun
        do throws(StoreError) {
            run = try open()
        } catch {
            if case .foreign = error { return nil }
            throw error
        }
        do {
            let value = try await body(run)
            await run.close()
            return value
        } catch {
            await run.close()
            throw error
        }
    }
}
