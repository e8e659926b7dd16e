import MocraFastPath

/// How far version 0.8.0 has read a change source. It knew no versions, so times decide for one more pass.
struct FormerPosition: Sendable {
    /// A change can appear in the list this long after its time.
    private static let overlapMs: Int64 = 600_000

    let time: Int64
    /// The hashes of the last changes before `time`.
    private var seen: [UInt64] = []

    init(_ reader: inout RowReader, time: Int64) throws(RowError) {
        self.time = time
        for _ in 0..<(try reader.count()) { seen.append(try reader.sortable64()) }
    }

    func write(to writer: inout RowWriter) {
        writer.number(seen.count)
        for hash in seen { writer.sortable(hash) }
    }

    /// - Parameter name: Identifies the change.
    func isNews(_ name: String, at changedAt: Int64) -> Bool {
        changedAt >= time - Self.overlapMs && !seen.contains(SourceReading.subject(name))
    }
}
