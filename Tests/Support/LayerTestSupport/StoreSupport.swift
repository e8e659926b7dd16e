// Shared helpers for store tests: byte encodings, row queries and temporary directories.
import Foundation
package import MocraStore
package import TestSupport

/// A temporary directory in which a test can open a store.
package struct StorePlace {
    package let directory: TemporaryDirectory

    package init() throws { directory = try TemporaryDirectory(prefix: "mocra-store") }

    package var path: String { directory.file("store") }

    package func open(_ options: StoreOptions = StoreOptions()) throws -> RocksDBStore {
        try RocksDBStore(path: path, options: options)
    }

    /// The names of the store's files, sorted.
    package func files() throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: path).sorted()
    }

    package func files(suffix: String) throws -> [String] {
        try files().filter { $0.hasSuffix(suffix) }
    }

    package func bytes(_ name: String) throws -> [UInt8] { try readBytes(path + "/" + name) }

    package func overwrite(_ name: String, _ bytes: [UInt8]) throws {
        try Data(bytes).write(to: URL(fileURLWithPath: path + "/" + name))
    }

    /// Copies the store's files to a new temporary directory.
    package func copy() throws -> StorePlace {
        let copy = try StorePlace()
        try FileManager.default.copyItem(atPath: path, toPath: copy.path)
        return copy
    }
}

package struct StoreRow: Equatable {
    package var key: [UInt8]
    package var value: [UInt8]

    package init(key: [UInt8], value: [UInt8]) {
        self.key = key
        self.value = value
    }
}

extension [UInt8] {
    package init(_ span: RawSpan) {
        self = unsafe span.withUnsafeBytes { unsafe Array($0) }
    }

    /// Encodes a number as eight big-endian bytes.
    package init(number: Int) {
        self = (0..<8).map { UInt8(truncatingIfNeeded: number >> (56 - 8 * $0)) }
    }

    /// Decodes a number from eight bytes.
    package var number: Int { reduce(0) { $0 << 8 | Int($1) } }
}

extension Store {
    /// All rows of a range.
    package func rows(
        _ table: StoreTable, from lower: [UInt8] = [], below upper: [UInt8]? = nil, reversed: Bool = false,
        most: Int = .max
    ) throws -> [StoreRow] {
        var rows: [StoreRow] = []
        guard most > 0 else { return rows }
        try scan(table, from: lower, below: upper, reversed: reversed) { key, value in
            rows.append(StoreRow(key: [UInt8](key), value: [UInt8](value)))
            return rows.count < most
        }
        return rows
    }

    package func put(_ table: StoreTable, _ key: [UInt8], _ value: [UInt8], durably: Bool = true) throws {
        var batch = StoreBatch()
        batch.put(table, key, value)
        try write(batch, durably: durably)
    }
}
