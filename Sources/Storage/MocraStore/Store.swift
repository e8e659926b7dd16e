/// A node's persistent tables, each an ordered map from bytes to bytes.
///
/// - Isolation: reads and writes from any thread. Concurrent writes have no defined order.
/// - Errors: `StoreError`. After a failed write, all later writes fail too, so the disk keeps the earlier
///   state.
package protocol Store: AnyObject, Sendable {
    /// The directory, for messages.
    var path: String { get }

    /// Applies the batch atomically.
    ///
    /// - Parameter durably: Syncs before returning. Otherwise the batch survives a process crash only.
    func write(_ batch: StoreBatch, durably: Bool) throws(StoreError)

    /// Reads the value under a key in place; nil when there is none.
    func read<Result>(
        _ table: StoreTable, _ key: borrowing RawSpan, _ body: (RawSpan?) -> Result
    ) throws(StoreError) -> Result

    /// Reads the values of equal-length keys, concatenated in `keys`, in place. `body` is called once per
    /// key, in order.
    func read(
        _ table: StoreTable, keys: borrowing RawSpan, keyBytes: Int, _ body: (Int, RawSpan?) -> Void
    ) throws(StoreError)

    /// Visits keys in `lower..<upper` until `visit` returns false. A nil `upper` means the end of the table.
    /// `reversed` visits them in descending order.
    ///
    /// The scan sees a snapshot from when it began.
    func scan(
        _ table: StoreTable, from lower: [UInt8], below upper: [UInt8]?, reversed: Bool,
        _ visit: (RawSpan, RawSpan) throws(StoreError) -> Bool
    ) throws(StoreError)

    /// The approximate size of the store on disk. Units: bytes.
    var bytesOnDisk: Int { get }

    /// Whether writes are being delayed until flushes or compactions catch up. False after `close`.
    var isStalled: Bool { get }

    /// Releases all resources. Call it once, after all reads and writes have finished.
    func close()
}

extension Store {
    package var isStalled: Bool { false }

    /// A copy of the value under a key; nil when there is none.
    package func value(_ table: StoreTable, _ key: [UInt8]) throws(StoreError) -> [UInt8]? {
        unsafe try read(table, key.span.bytes) { value -> [UInt8]? in
            guard let value else { return nil }
            return unsafe value.withUnsafeBytes { unsafe Array($0) }
        }
    }
}
