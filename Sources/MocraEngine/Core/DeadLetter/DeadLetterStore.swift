package import MocraFastPath
import Synchronization

/// Reads and changes the table `dead`.
///
/// - Isolation: reads from any thread. Methods that take a `StoreBatch` run on a store thread.
/// - Errors: `StoreError`. An unreadable row is reported with its key, and does not hide the others.
package final class DeadLetterStore: Sendable {
    /// A row that a scan has found.
    package enum Entry: Sendable, Equatable {
        case letter(DeadLetter)
        /// An unreadable row, with its key in hexadecimal.
        case damaged(key: String, reason: String)
    }

    let store: any Store
    let blobs: FileBlobStore?
    let limits: EnvelopeLimits
    /// Dead letters that an unwritten batch deletes. A read still finds their rows.
    private let taken = Mutex<Set<UUIDv7>>([])

    package init(_ store: any Store, blobs: FileBlobStore? = nil, limits: EnvelopeLimits = EnvelopeLimits()) {
        self.store = store
        self.blobs = blobs
        self.limits = limits
    }

    /// Encodes a dead letter on the caller's thread, and writes a large message to the blob store.
    package func row(_ letter: DeadLetter) throws(StoreError) -> DeadLetterRow {
        do throws(EnvelopeError) {
            return try DeadLetterRow(letter, limits: limits, blobs: blobs)
        } catch {
            throw .io(path: store.path, reason: "dead letter \(letter.id): \(error)")
        }
    }

    /// Adds a dead letter's row to a batch.
    package static func add(_ row: DeadLetterRow, to batch: inout StoreBatch) {
        batch.put(.dead, row.key, row.value)
    }

    // MARK: Reading

    /// Visits the matching rows until `visit` returns false. It ignores `filter.limit`.
    ///
    /// Complexity: O(rows in the time range). Blobs are read only for matching rows.
    package func forEach(
        _ filter: DeadLetter.Filter, newestFirst: Bool = false, _ visit: (Entry) throws(StoreError) -> Bool
    ) throws(StoreError) {
        try scan(filter, newestFirst: newestFirst) { key, view throws(StoreError) in
            let entry: Entry
            do throws(EnvelopeError) {
                entry = .letter(try view.get().letter(limits: limits, blobs: blobs))
            } catch {
                entry = .damaged(key: key, reason: "\(error)")
            }
            return try visit(entry)
        }
    }

    /// The newest `filter.limit` matching rows, newest first.
    package func list(_ filter: DeadLetter.Filter) throws(StoreError) -> [Entry] {
        var entries: [Entry] = []
        guard filter.limit ?? .max > 0 else { return [] }
        try forEach(filter, newestFirst: true) { entry throws(StoreError) in
            entries.append(entry)
            return entries.count < filter.limit ?? .max
        }
        return entries
    }

    /// The dead letter with this id, if it exists.
    package func letter(_ id: UUIDv7) throws(StoreError) -> DeadLetter? {
        let key = DeadLetterRow.key(id)
        guard let value = try store.value(.dead, key) else { return nil }
        do throws(EnvelopeError) {
            return try unsafe DeadLetterRowView(key: key.span.bytes, value: value.span.bytes)
                .letter(limits: limits, blobs: blobs)
        } catch {
            throw .corrupt(path: store.path, reason: "dead letter \(id): \(error)")
        }
    }

    /// Counts the matching dead letters by kind, and unreadable rows as "damaged". It ignores `filter.limit`.
    /// Complexity: as `forEach`, but it reads no blobs.
    package func counts(_ filter: DeadLetter.Filter = .init()) throws(StoreError) -> [String: Int] {
        var counts: [String: Int] = [:]
        try scan(filter, newestFirst: false) { _, view in
            switch view {
            case .success(let view): counts[view.kind, default: 0] += 1
            case .failure: counts["damaged", default: 0] += 1
            }
            return true
        }
        return counts
    }

    // MARK: Deleting, on a store thread

    /// Deletes a dead letter in the batch to which `adding` adds its work. Later callers find it gone, even
    /// before the batch is written.
    ///
    /// The caller must call `settled` once the batch is written or has failed.
    ///
    /// - Returns: False if the dead letter does not exist, or was already taken.
    /// - Errors: those of `adding`, or `corrupt`. The batch is then unchanged, and the dead letter stays.
    package func take(
        _ id: UUIDv7, in batch: inout StoreBatch,
        adding: (DeadLetter, inout StoreBatch) throws(StoreError) -> Void
    ) throws(StoreError) -> Bool {
        // Claimed before it is read, because several store threads take letters.
        guard taken.withLock({ $0.insert(id).inserted }) else { return false }
        var isTaken = false
        defer { if !isTaken { settled([id]) } }
        guard let letter = try letter(id) else { return false }
        let mark = batch.mark
        do throws(StoreError) {
            try adding(letter, &batch)
        } catch {
            batch.rewind(to: mark)
            throw error
        }
        batch.delete(.dead, DeadLetterRow.key(id))
        isTaken = true
        return true
    }

    /// Deletes a dead letter, even an unreadable one. Returns false if it is missing or was already taken.
    package func remove(_ id: UUIDv7, in batch: inout StoreBatch) throws(StoreError) -> Bool {
        let key = DeadLetterRow.key(id)
        guard taken.withLock({ $0.insert(id).inserted }) else { return false }
        var isTaken = false
        defer { if !isTaken { settled([id]) } }
        isTaken = try store.value(.dead, key) != nil
        if isTaken { batch.delete(.dead, key) }
        return isTaken
    }

    /// Releases the claims on these dead letters, once their batch is written or has failed.
    package func settled(_ ids: some Sequence<UUIDv7>) {
        taken.withLock { $0.subtract(ids) }
    }

    /// The blob that holds a dead letter's message; nil if the message is inline.
    func blob(_ id: UUIDv7) throws(StoreError) -> ContentHash? {
        let key = DeadLetterRow.key(id)
        guard let value = try store.value(.dead, key) else { return nil }
        guard let view = try? unsafe DeadLetterRowView(key: key.span.bytes, value: value.span.bytes),
            case .blob(let hash, _) = view.carrier.payload
        else { return nil }
        return hash
    }

    // MARK: Private

    func scan(
        _ filter: DeadLetter.Filter, newestFirst: Bool,
        _ visit: (String, Result<DeadLetterRowView, EnvelopeError>) throws(StoreError) -> Bool
    ) throws(StoreError) {
        let lower = filter.sinceMs.map { DeadLetterRow.key(milliseconds: $0) } ?? []
        let uppers = [
            filter.untilMs.map { DeadLetterRow.key(milliseconds: $0) }, filter.before.map(DeadLetterRow.key),
        ]
        let upper = uppers.compactMap(\.self).min { $0.lexicographicallyPrecedes($1) }
        try store.scan(.dead, from: lower, below: upper, reversed: newestFirst) {
            key, value throws(StoreError) in
            let name = unsafe key.withUnsafeBytes { unsafe Array($0).hexadecimal }
            let view: DeadLetterRowView
            do throws(EnvelopeError) {
                view = try DeadLetterRowView(key: key, value: value)
            } catch {
                return try visit(name, .failure(error))
            }
            guard filter.matches(kind: view.kind, host: view.host, view.carrier) else { return true }
            return try visit(name, .success(view))
        }
    }
}
