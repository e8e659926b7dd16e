package import MocraFastPath
import Synchronization

/// The result of requeuing or removing dead letters.
package struct DeadLetterChange: Sendable, Equatable {
    package var done: [UUIDv7] = []
    /// The dead letters that did not exist, or that another caller took first.
    package var gone: [UUIDv7] = []
    /// Errors in deleting the blobs of dead letters whose rows were deleted.
    package var blobFaults: [String] = []

    package init() {}
}

extension DeadLetterStore {
    /// The most rows that one batch changes.
    private static let batchMax = 256

    /// Adds a dead letter, and returns once it is committed.
    package func add(_ letter: DeadLetter, by writer: StoreWriter) async throws(StoreError) {
        let row = try row(letter)
        try await writer.commit { batch throws(StoreError) in Self.add(row, to: &batch) }
    }

    /// Deletes each dead letter in the batch to which `adding` adds its work. The work is thus requeued
    /// exactly once, even with concurrent callers.
    ///
    /// - Errors: those of `adding` and the store. The dead letters of a failed batch stay.
    package func requeue(
        _ ids: [UUIDv7], by writer: StoreWriter,
        adding: @escaping @Sendable (DeadLetter, inout StoreBatch) throws(StoreError) -> Void
    ) async throws(StoreError) -> DeadLetterChange {
        try await change(ids, by: writer) { store, id, batch throws(StoreError) in
            try store.take(id, in: &batch, adding: adding)
        }
    }

    /// Deletes dead letters without requeuing them.
    package func remove(_ ids: [UUIDv7], by writer: StoreWriter) async throws(StoreError) -> DeadLetterChange
    {
        try await change(ids, by: writer) { store, id, batch throws(StoreError) in
            try store.remove(id, in: &batch)
        }
    }

    /// Deletes the matching dead letters. Corrupt rows are deleted too if the filter is only on time, which
    /// their keys still tell.
    package func purge(
        _ filter: DeadLetter.Filter, by writer: StoreWriter
    ) async throws(StoreError) -> DeadLetterChange {
        var ids: [UUIDv7] = []
        let asksForTimeAlone =
            filter.kind == nil && filter.module == nil && filter.host == nil && filter.run == nil
        try scan(filter, newestFirst: true) { key, view throws(StoreError) in
            switch view {
            case .success(let view): ids.append(view.carrier.id)
            case .failure:
                if asksForTimeAlone, let id = Self.id(hexadecimal: key) { ids.append(id) }
            }
            return ids.count < filter.limit ?? .max
        }
        return try await remove(ids, by: writer)
    }

    private func change(
        _ ids: [UUIDv7], by writer: StoreWriter,
        _ step: @escaping @Sendable (DeadLetterStore, UUIDv7, inout StoreBatch) throws(StoreError) -> Bool
    ) async throws(StoreError) -> DeadLetterChange {
        var change = DeadLetterChange()
        for start in stride(from: 0, to: ids.count, by: Self.batchMax) {
            let part = Array(ids[start..<min(start + Self.batchMax, ids.count)])
            let found = Mutex<[(id: UUIDv7, blob: ContentHash?)]>([])
            do throws(StoreError) {
                try await writer.commit { [self] batch throws(StoreError) in
                    for id in part {
                        let blob = try blob(id)
                        guard try step(self, id, &batch) else { continue }
                        found.withLock { $0.append((id, blob)) }
                    }
                }
            } catch {
                settled(found.withLock { $0.map(\.id) })
                throw error
            }
            let taken = found.withLock { $0 }
            settled(taken.map(\.id))
            let done = Set(taken.map(\.id))
            change.done += taken.map(\.id)
            change.gone += part.filter { !done.contains($0) }
            change.blobFaults += delete(taken.compactMap(\.blob))
        }
        return change
    }

    /// Deletes blobs. None is shared, because each message contains its request's unique id.
    private func delete(_ hashes: [ContentHash]) -> [String] {
        guard let blobs else { return [] }
        return hashes.compactMap { hash in
            do throws(EnvelopeError) {
                try blobs.remove(hash)
                return nil
            } catch {
                return "\(error)"
            }
        }
    }

    private static func id(hexadecimal text: String) -> UUIDv7? {
        guard text.utf8.count == 32, let high = UInt64(text.prefix(16), radix: 16),
            let low = UInt64(text.suffix(16), radix: 16)
        else { return nil }
        return UUIDv7(high: high, low: low)
    }
}
