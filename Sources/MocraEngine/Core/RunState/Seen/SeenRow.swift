import MocraFastPath

/// The state of a discovered URL in the seen set.
///
/// ```
/// value: state (1 byte) | depth | parent's log row | last log row |
///        queued:         order (4 bytes) | depth in the key | sequence    (the rest of its FrontierKey)
///        filtered, dead: reason (text)
/// ```
package struct SeenRow: Sendable, Equatable {
    package enum Fate: Sendable, Equatable {
        /// In the frontier. With the host key, these values form its `FrontierKey`.
        case queued(order: UInt32, keyDepth: UInt32, sequence: UInt64)
        case done
        case filtered(SkipReason)
        case dead(ErrorKind)

        init(queuedAt key: FrontierKey) {
            self = .queued(order: key.order, keyDepth: key.depth, sequence: key.sequence)
        }
    }

    /// Kinds of fate, which can be told from the first byte of a row.
    struct States: OptionSet {
        let rawValue: UInt8

        static var queued: States { States(firstByte: 1) }
        static var filtered: States { States(firstByte: 3) }

        init(rawValue: UInt8) { self.rawValue = rawValue }
        init(firstByte: UInt8) { rawValue = 1 &<< firstByte }
    }

    package var fate: Fate
    package var depth: Int
    /// The log row of the page that linked here; 0 for a seed.
    package var parentLog: UInt64
    /// The log row of its last fetch; 0 if there was none.
    package var lastLog: UInt64 = 0

    /// The row of a later member of the same `FrontierSegment`.
    func advanced(by members: Int) -> SeenRow {
        guard case .queued(let order, let keyDepth, let sequence) = fate else { return self }
        var row = self
        row.fate = .queued(order: order, keyDepth: keyDepth, sequence: sequence &+ UInt64(members))
        return row
    }

    func write(to writer: inout RowWriter) {
        switch fate {
        case .queued: writer.byte(1)
        case .done: writer.byte(2)
        case .filtered: writer.byte(3)
        case .dead: writer.byte(4)
        }
        writer.number(depth)
        writer.number(parentLog)
        writer.number(lastLog)
        switch fate {
        case .queued(let order, let keyDepth, let sequence):
            writer.sortable(order)
            writer.number(UInt64(keyDepth))
            writer.number(sequence)
        case .done: break
        case .filtered(let reason): writer.text(reason.rawValue)
        case .dead(let kind): writer.text(kind.rawValue)
        }
    }

    package init(fate: Fate, depth: Int, parentLog: UInt64, lastLog: UInt64 = 0) {
        self.fate = fate
        self.depth = depth
        self.parentLog = parentLog
        self.lastLog = lastLog
    }

    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        let state = try reader.byte()
        depth = try reader.count()
        parentLog = try reader.number()
        lastLog = try reader.number()
        switch state {
        case 1:
            let order = try reader.sortable32()
            guard let keyDepth = UInt32(exactly: try reader.number()) else {
                throw RowError(reason: "a depth out of range", offset: reader.offset)
            }
            fate = .queued(order: order, keyDepth: keyDepth, sequence: try reader.number())
        case 2:
            fate = .done
        case 3:
            guard let reason = SkipReason(rawValue: try reader.text()) else {
                throw RowError(reason: "an unknown reason", offset: reader.offset)
            }
            fate = .filtered(reason)
        case 4:
            guard let kind = ErrorKind(rawValue: try reader.text()) else {
                throw RowError(reason: "an unknown kind of error", offset: reader.offset)
            }
            fate = .dead(kind)
        default:
            throw RowError(reason: "an unknown state \(state)", offset: 0)
        }
        try reader.finish()
    }
}
