@testable import MocraEngine

/// A store that passes its calls on to another, which stays open. A test overrides what it needs.
protocol StoreWrapper: Store {
    var inner: any Store { get }
}

extension StoreWrapper {
    var path: String { inner.path }
    var bytesOnDisk: Int { inner.bytesOnDisk }
    func close() {}

    func write(_ batch: StoreBatch, durably: Bool) throws(StoreError) {
        try inner.write(batch, durably: durably)
    }

    func read<Result>(
        _ table: StoreTable, _ key: borrowing RawSpan, _ body: (RawSpan?) -> Result
    ) throws(StoreError) -> Result {
        try inner.read(table, key, body)
    }

    func read(
        _ table: StoreTable, keys: borrowing RawSpan, keyBytes: Int, _ body: (Int, RawSpan?) -> Void
    ) throws(StoreError) {
        try inner.read(table, keys: keys, keyBytes: keyBytes, body)
    }

    func scan(
        _ table: StoreTable, from lower: [UInt8], below upper: [UInt8]?, reversed: Bool,
        _ visit: (RawSpan, RawSpan) throws(StoreError) -> Bool
    ) throws(StoreError) {
        try inner.scan(table, from: lower, below: upper, reversed: reversed, visit)
    }
}

/// A store that outlives its close, as a directory does.
final class Reopened: StoreWrapper {
    let inner: any Store

    init(_ store: MemoryStore) { inner = store }
}
