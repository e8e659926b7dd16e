// An input of a node, whose requests are still to be generated, as the store keeps it.
// Must not know the input's type: its node does.

import MocraFastPath

/// The value of a row of table `tasks`.
///
/// ```
/// key:   sequence (8 bytes, the highest first), from the frontier's sequence
/// value: format (1 byte, 1) | node | depth | deaths | parent's log row | parent's URL (text, or empty) |
///        input (MessagePack) | laps | the page that it came from, as a row of table `frontier`, or empty |
///        lineage (8 bytes), if any
/// ```
struct StoredTask: Sendable, Equatable {
    /// Which row it is, and where it came from.
    struct Place: Sendable, Equatable {
        var sequence: UInt64
        var parentLog: UInt64
    }

    /// A number of the store's `StoredModules`.
    var node: Int
    var depth: Int
    /// Processes that ended while its node generated.
    var deaths = 0
    var parentLog: UInt64 = 0
    var parent: WebURL?
    var input: [UInt8]
    /// How often the work that led here came back to a node.
    var laps = 0
    /// The page that it came from, as a row of table `frontier`; empty: none that could be asked again.
    var origin: [UInt8] = []
    /// Nil for a step that starts once, and in rows of earlier versions.
    var lineage: Lineage?

    /// The input of a workflow's first node: an empty map.
    static let noInput: [UInt8] = [0x80]

    static func key(_ sequence: UInt64) -> [UInt8] { LogRow.key(sequence) }

    var value: [UInt8] {
        var writer = RowWriter(capacity: input.count + 32)
        writer.byte(1)
        writer.number(node)
        writer.number(depth)
        writer.number(deaths)
        writer.number(parentLog)
        writer.text(parent?.href ?? "")
        writer.blob(input)
        writer.number(laps)
        writer.blob(origin)
        if let lineage { writer.sortable(lineage.value) }
        return writer.bytes
    }

    init(node: Int, depth: Int, parent: WebURL?, input: [UInt8]) {
        self.node = node
        self.depth = depth
        self.parent = parent
        self.input = input
    }

    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        guard try reader.byte() == 1 else { throw RowError(reason: "a task in an unknown format", offset: 0) }
        node = try reader.count()
        depth = try reader.count()
        deaths = try reader.count()
        parentLog = try reader.number()
        let text = try reader.text()
        if !text.isEmpty {
            do {
                parent = try WebURL(text)
            } catch {
                throw RowError(reason: "an invalid URL", offset: reader.offset)
            }
        }
        input = try reader.blob()
        // Runs of earlier versions have neither.
        if !reader.isAtEnd {
            laps = try reader.count()
            origin = try reader.blob()
        }
        if !reader.isAtEnd { lineage = Lineage(value: try reader.sortable64()) }
        try reader.finish()
    }
}
