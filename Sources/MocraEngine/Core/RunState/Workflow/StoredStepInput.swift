package import MocraFastPath

/// A step's input whose requests have not been generated yet: a row of the table `tasks`.
///
/// ```
/// key:   sequence (8 bytes, big-endian), from the frontier's sequence
/// value: format (1 byte, 1) | node | depth | deaths | parent's log row | parent's URL (text, or empty) |
///        input (MessagePack) | laps | the page that it came from, as a row of table `frontier`, or empty |
///        lineage (8 bytes), if any
/// ```
package struct StoredStepInput: Sendable, Equatable {
    /// The row's key, and the log row of the page that produced the input.
    package struct Position: Sendable, Equatable {
        var sequence: UInt64
        var parentLog: UInt64
    }

    /// The step's number in `StoredModules`.
    package var node: Int
    var depth: Int
    /// Crashes while its step's `generate` had it.
    var deaths = 0
    var parentLog: UInt64 = 0
    package var parent: WebURL?
    var input: [UInt8]
    /// How often the work that led here has returned to an earlier step, or to the same one.
    var laps = 0
    /// The page that produced it, encoded as a `FrontierRow`. Empty if no page can be refetched.
    var origin: [UInt8] = []
    /// Nil for a step that starts once, and in rows of earlier versions.
    var lineage: Lineage?

    /// `NoInput` in MessagePack: an empty map.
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
        // Rows of earlier versions end here.
        if !reader.isAtEnd {
            laps = try reader.count()
            origin = try reader.blob()
        }
        if !reader.isAtEnd { lineage = Lineage(value: try reader.sortable64()) }
        try reader.finish()
    }
}
