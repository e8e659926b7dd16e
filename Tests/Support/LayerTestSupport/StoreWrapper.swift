package import MocraStore

/// A store that passes its calls on to another, which stays open. A test overrides what it needs.
package protocol StoreWrapper: Store {
    var inner: any Store { get }
}

extension StoreWrapper {
    package var path: String { inner.path }
    package var bytesOnDisk: Int { inner.bytesOnDisk }
    package func close() {}

    package func write(_ batch: StoreBatch, durably: Bool) throws(StoreError) {
        try inner.write(batch, durably: durably)
    }

    package func read<Result>(
        _ table: StoreTable, _ key: borrowing RawSpan, _ body: (RawSpan?) -> Result
    ) throws(StoreError) -> Result {
        try inner.read(table, key, body)
    }

    package func read(
        _ table: StoreTable, keys: borrowing RawSpan, keyBytes: Int, _ body: (Int, RawSpan?) -> Void
    ) throws(StoreError) {
        try inner.read(table, keys: keys, keyBytes: keyBytes, body)
    }

    package func scan(
        _ table: StoreTable, from lower: [UInt8], below upper: [UInt8]?, reversed: Bool,
        _ visit: (RawSpan, RawSpan) throws(StoreError) -> Bool
    ) throws(StoreError) {
        try inner.scan(table, from: lower, below: upper, reversed: reversed, visit)
    }
}
