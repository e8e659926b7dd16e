// What a node keeps on its disk, as the parts above see it: tables of ordered bytes.
// Must not know RocksDB, nor what the bytes mean.

/// Ordered maps from bytes to bytes that survive the process.
///
/// - Isolation: reads and writes from any thread. Writes that run at the same time have no defined order.
/// - Errors: `StoreError`. After a write that failed, every later one fails too: what the disk holds is what
///   was written before.
package protocol Store: AnyObject, Sendable {
    /// The directory, for messages.
    var path: String { get }

    /// Applies the batch, whole or not at all.
    ///
    /// - Parameter durably: it is on the disk on return. Otherwise it survives the process, not the machine.
    func write(_ batch: StoreBatch, durably: Bool) throws(StoreError)

    /// Reads the value under a key in place; nil when there is none.
    func read<Result>(
        _ table: StoreTable, _ key: borrowing RawSpan, _ body: (RawSpan?) -> Result
    ) throws(StoreError) -> Result

    /// Reads the values of several keys of one length, which lie one after the other in `keys`, in place.
    /// `body` is called once a key, in order.
    func read(
        _ table: StoreTable, keys: borrowing RawSpan, keyBytes: Int, _ body: (Int, RawSpan?) -> Void
    ) throws(StoreError)

    /// Visits keys from `lower` on, up to but without `upper` (nil: to the table's end), until `visit` says
    /// false. Reversed, it goes from the range's end to its beginning.
    ///
    /// It sees the table as it was when the scan began.
    func scan(
        _ table: StoreTable, from lower: [UInt8], below upper: [UInt8]?, reversed: Bool,
        _ visit: (RawSpan, RawSpan) throws(StoreError) -> Bool
    ) throws(StoreError)

    /// About how much the store takes on the disk. Units: bytes.
    var bytesOnDisk: Int { get }

    /// Gives everything back. Called once, when nobody reads or writes any more.
    func close()
}

extension Store {
    /// A copy of the value under a key; nil when there is none.
    package func value(_ table: StoreTable, _ key: [UInt8]) throws(StoreError) -> [UInt8]? {
        unsafe try read(table, key.span.bytes) { value -> [UInt8]? in
            guard let value else { return nil }
            return unsafe value.withUnsafeBytes { unsafe Array($0) }
        }
    }
}
