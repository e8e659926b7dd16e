import MocraFastPath

/// Identifies a task within its stream.
package struct TaskKey: Sendable, Hashable {
    let hash: URLFingerprint

    package init(id: String) { hash = URLFingerprint(Array(id.utf8).span) }

    init(hash: URLFingerprint) { self.hash = hash }

    /// The shard that keeps the task's state and result.
    package func shard(of count: Int) -> Int { Int(hash.low % UInt64(count)) }

    func write(to writer: inout RowWriter) {
        writer.sortable(hash.high)
        writer.sortable(hash.low)
    }
}

/// Says which task a request belongs to. It is in the request's notes, and so in its dead letter too.
package struct TaskTag: Sendable, Equatable {
    private static let idNote: RequestNote<String> = RequestNote(.taskID)
    private static let metaNote: RequestNote<String> = RequestNote(.taskMeta)
    /// The page's number in base 36, a space, and the task's host. A task's first request has none.
    private static let pageNote: RequestNote<String> = RequestNote(.taskPage)
    private static let priorityNote: RequestNote<Int> = RequestNote(.taskPriority)
    /// A task's priority outweighs those that a module gives its requests, up to this difference.
    private static let priorityStep: Int = 1 << 16

    package let id: String
    /// As `StreamTask.metaJSON`.
    package let metaJSON: String
    /// Identifies the request within its task. Nil for the first request, which has no row of its own yet.
    var page: UInt64?
    /// The host on which the task's URL ended up. Empty for the first request.
    var home: String = ""

    init(id: String, metaJSON: String) { (self.id, self.metaJSON) = (id, metaJSON) }

    package init?(_ request: Request) {
        let notes: RequestNotes = request.notes
        guard let id = notes[Self.idNote] else { return nil }
        self.init(id: id, metaJSON: notes[Self.metaNote] ?? "")
        guard let parts = notes[Self.pageNote]?.split(separator: " ", maxSplits: 1), parts.count == 2 else {
            return
        }
        (page, home) = (UInt64(parts[0], radix: 36), String(parts[1]))
    }

    var key: TaskKey { TaskKey(id: id) }

    /// Makes a request this task's. The run's seen set does not apply to it, and its items' ids are its own.
    func attach(to pending: inout PendingRequest) {
        var notes: RequestNotes = pending.request.notes
        notes[Self.idNote] = id
        notes[Self.metaNote] = metaJSON.isEmpty ? nil : metaJSON
        notes[Self.pageNote] = page.map { "\(String($0, radix: 36)) \(home)" }
        pending.request.notes = notes
        pending.request.dontFilter = true
        pending.lineage = .input(Int((page ?? 0) >> 1), of: key.hash)
    }

    static func priority(of request: Request) -> Int { request.notes[priorityNote] ?? 0 }

    /// Gives a request its task's priority, which its own links inherit.
    static func setPriority(_ priority: Int, of candidate: inout QueueCandidate) {
        guard priority != 0, StreamTask.priorities ~= priority else { return }
        candidate.payload.request.notes[priorityNote] = priority
        // A request that continues a session must stay first.
        if candidate.priority.magnitude < 1 << 30 { candidate.priority += priority * priorityStep }
    }

    /// Writes `StreamTask.itemFields` into an open object.
    func writeMembers(to writer: inout JSONWriter) {
        writer.field("task_id", id)
        guard !metaJSON.isEmpty else { return }
        writer.key("task_meta")
        let bytes = Array(metaJSON.utf8)
        writer.raw(bytes.span)
    }

    /// The items with the task's members. An item that is not an object stays as it is.
    func added(to items: ItemBatch) -> ItemBatch {
        var writer = JSONWriter()
        writer.beginObject()
        writeMembers(to: &writer)
        writer.endObject()
        var lines: [UInt8] = []
        lines.reserveCapacity(items.lines.count + items.count * writer.bytes.count)
        for line in items.splitLines {
            if line.last == UInt8(ascii: "}") {
                lines += line.dropLast()
                if line.count > 2 { lines.append(UInt8(ascii: ",")) }
                lines += writer.bytes.dropFirst()
            } else {
                lines += line
            }
            lines.append(UInt8(ascii: "\n"))
        }
        return ItemBatch(lines: lines, count: items.count)
    }
}
