/// The outcome of a task, with the members of `StreamTask.resultFields`.
struct TaskResult: JSONRepresentable {
    enum State: String {
        /// It has been accepted, and has requests left.
        case pending
        case completed
        /// Its URL was crawled, but items of other pages may be missing.
        case incomplete
        /// Its URL could not be crawled.
        case failed
        /// An operator cancelled it before its last page.
        case cancelled
        /// It was not accepted.
        case refused
    }

    let tag: TaskTag
    private(set) var state: State = .pending
    private var own: TaskPage?
    private var counts: (pages: Int, failed: Int, items: Int)?
    private var warnings: Set<String> = []
    private let acceptedAt: WallClockInstant?
    private var endedAt: WallClockInstant?

    init(pending tag: TaskTag, acceptedAt: WallClockInstant) {
        (self.tag, self.acceptedAt) = (tag, acceptedAt)
    }

    init(refused tag: TaskTag, reason: String, at now: WallClockInstant) {
        self.tag = tag
        state = .refused
        acceptedAt = nil
        endedAt = now
        own = TaskPage(error: "invalid_task", message: reason)
    }

    init(
        _ tag: TaskTag, _ pages: some Sequence<TaskPage>, acceptedAt: WallClockInstant,
        at now: WallClockInstant
    ) {
        self.tag = tag
        self.acceptedAt = acceptedAt
        endedAt = now
        var counts: (pages: Int, failed: Int, items: Int) = (0, 0, 0)
        var (isIncomplete, isCancelled) = (false, false)
        for page in pages {
            counts.items += page.items
            warnings.formUnion(page.warnings)
            if page.flags.contains(.incomplete) { isIncomplete = true }
            guard !page.flags.contains(.replaced) else { continue }
            if page.flags.contains(.own) { own = page }
            if page.error == TaskPage.cancelled {
                isCancelled = true
                continue
            }
            counts.pages += 1
            if !page.error.isEmpty { counts.failed += 1 }
        }
        self.counts = counts
        state = own?.error.isEmpty == false ? .failed : isIncomplete ? .incomplete : .completed
        if isCancelled { state = .cancelled }
    }

    func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        tag.writeMembers(to: &writer)
        writer.field("state", state.rawValue)
        if let own {
            if !own.url.isEmpty { writer.field("url", own.url) }
            if own.status > 0 { writer.field("status", own.status) }
            if !own.error.isEmpty { writer.field("error", own.error) }
            if !own.message.isEmpty { writer.field("message", own.message) }
        }
        if let counts {
            writer.field("pages", counts.pages)
            writer.field("failed_pages", counts.failed)
            writer.field("items", counts.items)
        }
        if !warnings.isEmpty { writer.field("warnings", warnings.sorted()) }
        if let acceptedAt { writer.field("accepted_at", acceptedAt.description) }
        if let endedAt { writer.field("ended_at", endedAt.description) }
        writer.endObject()
    }
}
