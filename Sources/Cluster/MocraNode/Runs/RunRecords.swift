import Foundation
package import MocraEngine

/// The persistent records of a node's runs. Changes take effect in the order of the calls.
package struct RunRecords: Sendable {
    private let files: NodeFiles
    private let writer: RunRecordWriter
    private let onError: @Sendable (StoreError) -> Void

    /// - Parameter onError: Receives the errors of changes that nobody waits for.
    package init(_ files: NodeFiles, _ store: SharedStore, onError: @escaping @Sendable (StoreError) -> Void)
    {
        self.files = files
        self.onError = onError
        writer = RunRecordWriter(dataDirectory: files.path, store: store, onFileError: onError)
    }

    /// Reads the records that are not archived. Call it before any change.
    ///
    /// - Parameter visitsAllRuns: Whether to check every run's directory, and import those of format 2.
    package func load(visitsAllRuns: Bool = true) throws(NodeError) -> [RunRecord] {
        do {
            let rows = try writer.load(visitsAllRuns: visitsAllRuns) { path, bytes in
                let _: RunRecord = try NodeFiles.decode(bytes, from: path)
            }
            return try rows.sorted { $0.key < $1.key }.map { id, bytes in
                guard let record = try? NodeFiles.decoder.decode(RunRecord.self, from: Data(bytes)) else {
                    throw StoreError.corrupt(
                        path: SharedStore.path(in: files.path), reason: "run \(id) has an invalid record")
                }
                return record
            }
        } catch let error as StoreError {
            throw .store(error)
        } catch {
            throw error as? NodeError ?? .damaged(path: files.path, reason: "\(error)")
        }
    }

    /// Returns once the record is durable.
    ///
    /// - Parameter publishes: Whether `run.json` is updated too.
    func write(_ record: RunRecord, publishes: Bool = true, timing: StoreWriter.Timing = .now)
        async throws(NodeError)
    {
        let error = await withCheckedContinuation { continuation in
            writer.write(record.id, publishes: publishes, timing: timing, encoding(record)) {
                continuation.resume(returning: $0)
            }
        }
        if let error { throw .store(error) }
    }

    /// As `write`, without waiting.
    func submit(_ record: RunRecord) { writer.write(record.id, encoding(record), then: report) }

    /// As `RunRecordWriter.remove`, without waiting.
    func remove(_ id: String, keepsFiles: Bool = false) {
        writer.remove(id, keepsFiles: keepsFiles, then: report)
    }

    /// Returns once all earlier changes have succeeded or failed.
    func flush() async { await writer.flush() }

    @Sendable private func report(_ error: StoreError?) {
        if let error { onError(error) }
    }

    private func encoding(_ record: RunRecord) -> RunRecordWriter.Encode {
        { [files] () throws(StoreError) in
            do {
                return try record.json() + [UInt8(ascii: "\n")]
            } catch {
                throw .io(
                    path: files.directory(of: record.id), reason: "its record cannot be encoded: \(error)")
            }
        }
    }
}
