/// A database sink that can keep one current row per `_mocra_key`, instead of one row per item.
package protocol UpsertingSink: Sink {
    /// Call it before the first item. False if the destination has no rows to replace.
    func enableUpserts() -> Bool

    /// Whether upserts are enabled.
    var upserts: Bool { get }

    /// The next rows whose item contains `text`, in the order of their ids. Upserts must be enabled.
    func rows(containing text: String, after id: String) async throws(TableReadError) -> [TableRow]
}

/// A row that was read back from an upsert table.
package struct TableRow: Sendable {
    /// Rows per query. An item can have a page's whole content.
    package static let chunkMax: Int = 128

    package let id: String
    /// On one line.
    package let json: [UInt8]

    /// Splits rows at the ASCII record separator, and ids from items at the unit separator. JSON has neither.
    package static func rows(in text: String) -> [TableRow] {
        Array(text.utf8).split(separator: 0x1E).compactMap { (row: ArraySlice<UInt8>) -> TableRow? in
            guard let end = row.firstIndex(of: 0x1F) else { return nil }
            let json: [UInt8] = row[(end + 1)...].filter { $0 != UInt8(ascii: "\n") }
            return TableRow(id: String(decoding: row[..<end], as: UTF8.self), json: json)
        }
    }
}

package struct TableReadError: Error {
    package let place: String
    package let reason: String

    package init(_ place: String, reason: String) { (self.place, self.reason) = (place, reason) }
}

extension Sink {
    /// Errors: `refused` for a sink that is not a database.
    package func requireUpserts() throws(SinkError) {
        guard (self as? any UpsertingSink)?.enableUpserts() == true else {
            throw .refused(place: name, reason: "upsert needs a Postgres, MySQL or SQLite table")
        }
    }
}

extension [OutgoingItem] {
    /// The last item of each key, with the key as its identity. Removals come first, and have no JSON.
    package var currentRows: [OutgoingItem] {
        var keys: Set<Substring> = []
        var (removals, rows): ([OutgoingItem], [OutgoingItem]) = ([], [])
        for item in reversed() {
            let id = ChangeID(item.identity)
            guard keys.insert(id.key).inserted else { continue }
            if id.isRemoval {
                removals.append(OutgoingItem(identity: String(id.key), json: []))
            } else {
                rows.append(OutgoingItem(identity: String(id.key), json: item.json))
            }
        }
        return removals + rows.reversed()
    }
}
