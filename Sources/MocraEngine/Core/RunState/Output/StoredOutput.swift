import FoundationEssentials
import Synchronization

/// The output of a run that has no engine.
package enum StoredOutput {
    package typealias NamedSinks = [(name: String, sink: any Sink)]

    /// How long one call of `deliver` waits for the sinks to take items. The next call continues.
    private static let deliveryMs: Int = 60_000

    /// The item files outside the data directory that the run has written to.
    package static func externalFiles(of directory: String, in shared: SharedStore?) throws(StoreError)
        -> [String]
    {
        let store = try RunDirectory(directory).openForReading(in: shared)
        defer { store.close() }
        guard let row = try store.value(.meta, Outbox.key) else { return [] }
        let position: Outbox.Position
        do throws(RowError) {
            position = unsafe try Outbox.Position(row.span.bytes)
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"outbox\": \(error)")
        }
        return position.sinks.keys.sorted().compactMap { name in
            let parts = name.split(separator: ":", maxSplits: 1)
            guard parts.count == 2, parts[1].hasPrefix("/"), !parts[1].hasPrefix("//"),
                !parts[1].hasPrefix("/dev/null")
            else { return nil }
            return String(parts[1])
        }
    }

    /// The number of committed items that a sink still lacks.
    package static func undeliveredItems(in store: any Store) throws(StoreError) -> Int {
        var count = 0
        try RunOpening(store, [], newRun: RunIdentifier(high: 0, low: 0)).forEachItem { count += $1.count }
        return count
    }

    /// The number of parts in a run's directory that wait for their upload.
    package static func waitingParts(in directory: String) -> Int {
        func names(in directory: String) -> [String] {
            // A file lists nothing.
            (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
        }
        let spools = names(in: directory).filter { $0.hasPrefix(SinkContext.spoolPrefix) }
        // In a spool directory, only the parts have numbers.
        return spools.flatMap { names(in: "\(directory)/\($0)") }.count { $0.contains(where: \.isNumber) }
    }

    /// Gives some of a run's sinks the committed items that they lack, and closes them.
    ///
    /// - Parameter otherNames: The run's other sinks, to which items may be routed instead.
    package static func deliver(
        of directory: String, in shared: SharedStore, to sinks: NamedSinks, otherNames: [String]
    ) async throws(EngineError) {
        let store: any Store
        do throws(StoreError) {
            store = try RunDirectory(directory).openForWriting(in: shared)
        } catch {
            throw .store(error)
        }
        var opened = sinks.map(\.sink).filter { $0 is any ArchiveSink }
        var failure: EngineError?
        do throws(EngineError) {
            let itemSinks = sinks.filter { !($0.sink is any ArchiveSink) }
            try await drain(store, into: itemSinks, otherNames: otherNames, opened: &opened)
        } catch {
            failure = error
        }
        store.close()
        for sink in opened {
            do throws(SinkError) {
                try await sink.close()
            } catch {
                failure = failure ?? .sink(error)
            }
        }
        if let failure { throw failure }
    }

    /// - Parameter opened: Gets the sinks that were rewound. Closing another would restart its output.
    private static func drain(
        _ store: any Store, into sinks: NamedSinks, otherNames: [String], opened: inout [any Sink]
    ) async throws(EngineError) {
        let names = SinkNames(beside: store, below: nil)
        let opening: RunOpening
        do throws(StoreError) {
            opening = try RunOpening(store, [], newRun: RunIdentifier(high: 0, low: 0), names)
        } catch {
            throw .store(error)
        }
        var (routing, resumed) = (SinkRouting(), [any Sink]())
        do throws(SinkError) {
            for (name, sink) in sinks {
                guard let position = opening.outbox.sinks[names.name(sink.name)]?.position else { continue }
                try await sink.rewind(to: position)
                opened.append(sink)
                resumed.append(sink)
                try routing.add(name, takesItems: true)
            }
            for name in otherNames { try routing.add(name, takesItems: true) }
        } catch {
            throw .sink(error)
        }
        guard !resumed.isEmpty else { return }
        let writer = StoreWriter(store, syncMode: .fsync)
        let outbox = Outbox(
            resumed, of: opening.run, writer: writer, from: opening.outbox,
            openedAt: opening.counts.outboxSequence, names: names, routing: routing)
        do throws(StoreError) {
            try outbox.restore(from: store)
        } catch {
            await writer.stop()
            throw .store(error)
        }
        outbox.close()
        let failure = await drain(outbox)
        await writer.stop()
        if let failure { throw failure }
    }

    private static func drain(_ outbox: Outbox) async -> EngineError? {
        let failure = Mutex<EngineError?>(nil)
        let report: @Sendable (EngineError) -> Void = { error in failure.withLock { $0 = $0 ?? error } }
        await withTaskGroup(of: Void.self) { group in
            group.addTask { await outbox.drain(onFailure: report) }
            // The sleep fails once the sinks have everything.
            group.addTask { try? await Task.sleep(for: .milliseconds(deliveryMs)) }
            await group.next()
            group.cancelAll()
        }
        return failure.withLock { $0 }
    }
}
