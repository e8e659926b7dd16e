// The dead letters of a node: added, listed, shown, counted, and taken out exactly once.
// Must not know what a letter's work is, nor who writes the batches.

package import MocraFastPath
import Synchronization

/// The table `dead`.
///
/// - Isolation: reads from any thread. What takes a `StoreBatch` belongs to the writer's thread.
/// - Errors: `StoreError`; a row that cannot be read is `corrupt`, names itself and hides no other.
package final class DeadLetterStore: Sendable {
    /// What a scan finds.
    package enum Entry: Sendable, Equatable {
        case letter(DeadLetter)
        /// A row that cannot be read, by its key in hexadecimal digits.
        case damaged(key: String, reason: String)
    }

    let store: any Store
    let blobs: FileBlobStore?
    let limits: EnvelopeLimits
    /// Letters taken out by batches that are not written yet: a read still finds their rows.
    private let taken = Mutex<Set<UUIDv7>>([])

    package init(_ store: any Store, blobs: FileBlobStore? = nil, limits: EnvelopeLimits = EnvelopeLimits()) {
        self.store = store
        self.blobs = blobs
        self.limits = limits
    }

    /// The row of a letter, made ready on the caller's thread: a large message goes to the blob store here.
    package func row(_ letter: DeadLetter) throws(StoreError) -> DeadLetterRow {
        do throws(EnvelopeError) {
            return try DeadLetterRow(letter, limits: limits, blobs: blobs)
        } catch {
            throw .io(path: store.path, reason: "dead letter \(letter.id): \(error)")
        }
    }

    /// Adds the letter to whatever else happens in the batch.
    package static func add(_ row: DeadLetterRow, to batch: inout StoreBatch) {
        batch.put(.dead, row.key, row.value)
    }

    // MARK: Reading

    /// Visits what matches, until `visit` says false; `filter.limit` does not count here.
    ///
    /// Complexity: O(rows in the range of time), each at the cost of its row; a message that lies in the blob
    /// store is read only where the row matches.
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

    /// What matches, the newest first, at most `filter.limit`.
    package func list(_ filter: DeadLetter.Filter) throws(StoreError) -> [Entry] {
        var entries: [Entry] = []
        guard filter.limit ?? .max > 0 else { return [] }
        try forEach(filter, newestFirst: true) { entry throws(StoreError) in
            entries.append(entry)
            return entries.count < filter.limit ?? .max
        }
        return entries
    }

    /// The letter of this identity; nil when there is none.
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

    /// How many letters of each kind match; what cannot be read counts as "damaged". `filter.limit` does not
    /// count here. Complexity: as `forEach`, without blobs.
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

    // MARK: Taking out, on the writer's thread

    /// Takes a letter out and adds what its work needs, in one batch: who takes it later, in this batch or
    /// after it, is told that it is gone.
    ///
    /// Once the batch is written, or given up, the caller says so with `settled`.
    ///
    /// - Returns: False when there is no such letter (any more).
    /// - Errors: what `adding` throws, or a damaged row; the batch is then as before, and the letter stays.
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

    /// Removes a letter, be it readable or not, unless it was taken. Says whether it was there.
    package func remove(_ id: UUIDv7, in batch: inout StoreBatch) throws(StoreError) -> Bool {
        let key = DeadLetterRow.key(id)
        guard taken.withLock({ $0.insert(id).inserted }) else { return false }
        var isTaken = false
        defer { if !isTaken { settled([id]) } }
        isTaken = try store.value(.dead, key) != nil
        if isTaken { batch.delete(.dead, key) }
        return isTaken
    }

    /// The batch in which these were taken is on the disk, or was given up.
    package func settled(_ ids: some Sequence<UUIDv7>) {
        taken.withLock { $0.subtract(ids) }
    }

    /// The blob in which the message of a letter lies; nil where it lies in its row.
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
            let name = unsafe key.withUnsafeBytes { unsafe Self.hexadecimal($0) }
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

    private static func hexadecimal(_ bytes: UnsafeRawBufferPointer) -> String {
        unsafe bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }
}
