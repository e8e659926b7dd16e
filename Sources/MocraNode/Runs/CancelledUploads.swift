import Foundation
import Logging
import MocraEngine

/// Uploads what cancelled runs could not deliver to an object store, once the store is available again.
///
/// `ShardOutputs` does this for sharded runs.
struct CancelledUploads {
    private static let interval: Duration = .seconds(3)
    /// In the directory of a run that has nothing left to upload.
    private static let markerName: String = "uploaded"

    private let office: RunManager
    /// The cancelled runs that need no further look.
    private var settled: Set<String> = []
    /// The last error of each run, so that it is logged once.
    private var problems: [String: String] = [:]

    private init(_ office: RunManager) { self.office = office }

    /// The task runs until it is cancelled.
    static func start(_ office: RunManager) -> Task<Void, Never> {
        Task {
            var uploads = CancelledUploads(office)
            await uploads.run()
        }
    }

    private mutating func run() async {
        while (try? await Task.sleep(for: Self.interval)) != nil {
            guard office.setup.usedSinks.contains(where: \.sink.uploads) else { continue }
            let cancelled = await office.read { table in
                table.runs.values.filter { $0.state == .cancelled && $0.starts > 0 }.map(\.id)
            }
            settled.formIntersection(cancelled)
            for id in cancelled where !settled.contains(id) {
                if !Self.mayHaveLeftovers(in: office.files.directory(of: id)) { settled.insert(id) }
            }
            let waiting = cancelled.filter { !settled.contains($0) }
            problems = problems.filter { waiting.contains($0.key) }
            // An attempt holds its run, so it should not have to wait for the store.
            guard !waiting.isEmpty, await isAnyStoreAvailable() else { continue }
            for id in waiting.sorted() where !Task.isCancelled { await upload(id) }
        }
    }

    /// Such a run is not archived.
    static func mayHaveLeftovers(in directory: String) -> Bool {
        // A run that never opened its sinks may have no directory.
        let names =
            (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
        return !names.contains(Self.markerName) && names.contains { $0.hasPrefix(SinkContext.spoolPrefix) }
    }

    private func isAnyStoreAvailable() async -> Bool {
        let check = ReadinessCheck(timeoutMs: 10_000, allowsPrivate: true) { _ in }
        for (_, sink) in office.setup.usedSinks where sink.uploads {
            if await check.run({ await sink.factory.checkReadiness($0) }) == nil { return true }
        }
        return false
    }

    private mutating func upload(_ id: String) async {
        guard let record = await office.read({ $0.runs[id] }) else { return }
        do {
            try await office.withDirectory(of: id, goesOn: false) { [office] directory in
                let sinks = try office.factory.openSinks(
                    of: record, office.factory.configuration(of: record), appending: true, onlyUploads: true)
                try await StoredOutput.deliver(
                    of: directory, in: office.runtime.store, to: sinks,
                    otherNames: office.setup.usedSinks.filter { !$0.sink.uploads }.map(\.name))
                try OwnedFile.replace(directory + "/" + Self.markerName, [])
                return ((), hasMore: false)
            }
            office.log.info("run \(id): all output of the cancelled run is uploaded")
        } catch {
            guard !Task.isCancelled, problems.updateValue("\(error)", forKey: id) != "\(error)" else {
                return
            }
            office.log.error("run \(id): cannot upload the cancelled run's output, retrying: \(error)")
        }
    }
}
