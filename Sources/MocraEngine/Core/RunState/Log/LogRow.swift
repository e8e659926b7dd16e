import MocraFastPath

/// A row of the table `log`: the outcome of one fetch. Rows are in the order in which fetches ended.
///
/// ```
/// key:   sequence (8 bytes, big-endian), from 1
/// value: format (1 byte, 1) | end (1 byte) | moment (signed ms) | node | status | error (text, or empty) |
///        bytes | bytes on the wire | ms | depth | attempt | parent's log row | log row of the try before |
///        URL | message
/// ```
package struct LogRow: Sendable, Equatable {
    /// What became of the URL after the fetch.
    package enum End: UInt8, Sendable, CaseIterable {
        /// The URL is done.
        case done = 1
        /// It will be retried.
        case retried = 2
        /// It was dead-lettered.
        case dead = 3
        /// It was filtered after its admission.
        case filtered = 4
    }

    /// Begins the message of a page that was withheld because of its usage preferences.
    package static let reservedPrefix: String = "reserved against "

    /// Precedes the URL that is tried in place of one that failed, at the end of its message.
    static let fallbackMark: String = "; falling back to "

    package var end: End
    package var at: WallClockInstant
    /// The step's number in `StoredModules`.
    package var node: Int
    /// 0 without a response.
    package var status = 0
    package var error: ErrorKind?
    package var bytes = 0
    package var wireBytes = 0
    package var fetchMs = 0
    package var depth = 0
    /// The attempt's number, from 1; 0 if the URL ended without a fetch.
    package var attempt = 0
    package var parentLog: UInt64 = 0
    package var previousLog: UInt64 = 0
    package var url: String
    package var message = ""

    init(end: End, at: WallClockInstant, node: Int, url: String) {
        self.end = end
        self.at = at
        self.node = node
        self.url = url
    }

    /// False for a fetch that a fallback has replaced, whose own row says how it ended.
    package var isFailure: Bool { error != nil && !(end == .done && message.contains(Self.fallbackMark)) }

    package var isWithheld: Bool { end == .done && message.hasPrefix(Self.reservedPrefix) }

    package static func key(_ sequence: UInt64) -> [UInt8] {
        var writer = RowWriter(capacity: 8)
        writer.sortable(sequence)
        return writer.bytes
    }

    func write(to writer: inout RowWriter) {
        writer.byte(1)
        writer.byte(end.rawValue)
        writer.signed(at.milliseconds)
        writer.number(node)
        writer.number(status)
        writer.text(error?.rawValue ?? "")
        writer.number(bytes)
        writer.number(wireBytes)
        writer.number(fetchMs)
        writer.number(depth)
        writer.number(attempt)
        writer.number(parentLog)
        writer.number(previousLog)
        writer.text(url)
        writer.text(message)
    }

    /// Decodes only the time of a row.
    static func moment(_ bytes: RawSpan) throws(RowError) -> WallClockInstant {
        var reader = RowReader(bytes)
        guard try reader.byte() == 1 else {
            throw RowError(reason: "a log row in an unknown format", offset: 0)
        }
        _ = try reader.byte()
        return WallClockInstant(milliseconds: try reader.signed())
    }

    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        guard try reader.byte() == 1 else {
            throw RowError(reason: "a log row in an unknown format", offset: 0)
        }
        guard let end = End(rawValue: try reader.byte()) else {
            throw RowError(reason: "an unknown outcome", offset: 1)
        }
        self.end = end
        at = WallClockInstant(milliseconds: try reader.signed())
        node = try reader.count()
        status = try reader.count()
        let error = try reader.text()
        self.error = ErrorKind(rawValue: error)
        guard error.isEmpty || self.error != nil else {
            throw RowError(reason: "an unknown kind of error", offset: reader.offset)
        }
        self.bytes = try reader.count()
        wireBytes = try reader.count()
        fetchMs = try reader.count()
        depth = try reader.count()
        attempt = try reader.count()
        parentLog = try reader.number()
        previousLog = try reader.number()
        url = try reader.text()
        message = try reader.text()
        try reader.finish()
    }
}
