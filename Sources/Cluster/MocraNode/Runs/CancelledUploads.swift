import Foundation
import Logging
import MocraEngine

/// Uploads what cancelled runs could not deliver to an object store, once the store is available again.
///
/// `ShardOutputs` does this for sharded runs.
struct CancelledUploads {
    private static let interval: Duration = .seconds(3)
    /// The name of an empty file that marks a run's directory once everything is uploaded.
    private static let markerName: String = "uploaded"

    private let manager: RunManager
    /// The cancelled runs that need no further look.
    private var settled: Set<String> = []
    /// The last error of each run, so that it is logged once.
    private var problems: [String: String] = [:]

    private init(_ manager: RunManager) { self.manager = manager }

    /// The task runs until it is cancelled.
    static func start(_ manager: RunManager) -> Task<Void, Never> {
        Task {
            var uploads = CancelledUploads(manager)
            await uploads.run()
        }
    }

    private mutating func run() async {
        while (try? await Task.sleep(for: Self.interval)) != nil {
            let setup = manager.setup
            guard setup.usedSinks.contains(where: \.sink.uploads) || setup.configuration.jobs.isEnabled
            else { continue }
            let cancelled = await manager.read { table in
                table.runs.values.filter { $0.state == .cancelled && $0.starts > 0 }.map(\.id)
            }
            settled.formIntersection(cancelled)
            for id in cancelled where !settled.contains(id) {
                if !Self.mayHaveLeftovers(in: manager.files.directory(of: id)) { settled.insert(id) }
            }
            let waiting = cancelled.filter { !settled.contains($0) }
            problems = problems.filter { waiting.contains($0.key) }
            for id in waiting.sorted() where !Task.isCancelled {
                // An upload attempt locks its run, so none starts until an object store is available.
                guard let record = await manager.read({ $0.runs[id] }), await isAnyStoreAvailable(for: record)
                else { continue }
                await upload(record)
            }
        }
    }

    /// Whether a run's directory has spool files and no marker of a finished upload. Such a run is not
    /// archived.
    static func mayHaveLeftovers(in directory: String) -> Bool {
        // A run that never opened its sinks may have no directory.
        let names =
            (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
        return !names.contains(Self.markerName) && names.contains { $0.hasPrefix(SinkContext.spoolPrefix) }
    }

    private func isAnyStoreAvailable(for record: RunRecord) async -> Bool {
        let check = ReadinessCheck(timeoutMs: 10_000, allowsPrivate: true) { _ in }
        for (_, sink) in manager.factory.sinks(of: record) where sink.uploads {
            if await check.run({ await sink.factory.checkReadiness($0) }) == nil { return true }
        }
        return false
    }

    private mutating func upload(_ record: RunRecord) async {
        let id = record.id
        do {
            try await manager.withDirectory(of: id, goesOn: false) { [manager] directory in
                let sinks = try manager.factory.openSinks(
                    of: record, manager.factory.configuration(of: record), appending: true, onlyUploads: true)
                try await StoredOutput.deliver(
                    of: directory, in: manager.runtime.store, to: sinks,
                    otherNames: manager.factory.sinks(of: record).filter { !$0.sink.uploads }.map(\.name))
                try DurableFile.save(directory + "/" + Self.markerName, [])
                return ((), hasMore: false)
            }
            manager.log.info("run \(id): all output of the cancelled run is uploaded")
        } catch {
            guard !Task.isCancelled, problems.updateValue("\(error)", forKey: id) != "\(error)" else {
                return
            }
            manager.log.error("run \(id): cannot upload the cancelled run's output, retrying: \(error)")
        }
    }
}
