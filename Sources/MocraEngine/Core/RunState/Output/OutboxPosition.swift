extension Outbox {
    /// The stored delivery positions of the sinks.
    struct Position: Sendable, Equatable {
        struct SinkCursor: Sendable, Equatable {
            /// The last row that the sink has.
            var sequence: UInt64
            /// The sink's own offset after that row; nil if it cannot rewind.
            var position: UInt64?
        }

        /// The last row that all sinks have.
        var sequence: UInt64 = 0
        var sinks: [String: SinkCursor] = [:]
    }
}

extension Outbox.Position {
    var bytes: [UInt8] {
        var writer = RowWriter()
        writer.number(sequence)
        writer.number(sinks.count)
        for (name, place) in sinks {
            writer.text(name)
            writer.number(place.sequence)
            writer.number(place.position.map { $0 + 1 } ?? 0)
        }
        return writer.bytes
    }

    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        sequence = try reader.number()
        for _ in 0..<(try reader.count()) {
            let name = try reader.text()
            let sequence = try reader.number()
            let position = try reader.number()
            sinks[name] = SinkCursor(sequence: sequence, position: position > 0 ? position - 1 : nil)
        }
        try reader.finish()
    }
}
