import MocraFastPath

/// Guards a lane's calls of module code: a deadline against hangs, and a mark against crashes.
///
/// Isolation: the lane that owns it.
final class ModuleCalls {
    var deadlines: ModuleDeadlines

    /// Nil for an in-memory run.
    private let marks: CrashMarks?
    private let context: RunContext
    private let queue: LaneQueue

    init(_ deadlines: ModuleDeadlines, _ marks: CrashMarks?, _ context: RunContext, _ queue: LaneQueue) {
        self.deadlines = deadlines
        self.marks = marks
        self.context = context
        self.queue = queue
    }

    /// Marks a page as inside module code, until `end` or `clear`.
    func mark(_ id: RequestID) async -> Int? {
        guard let place = queue.frontier.entry(id).subject.payload.place,
            context.modules[queue.frontier.entry(id).subject.payload.moduleIndex].external == nil
        else { return nil }
        return await marks?.set(.request(place.key), deaths: place.deaths)
    }

    func mark(_ input: StepInput) async -> Int? {
        guard let task = input.task, context.modules[input.moduleIndex].external == nil else { return nil }
        return await marks?.set(.task(task.sequence), deaths: input.deaths)
    }

    func clear(_ mark: Int?) { if let mark { marks?.clear(mark) } }

    /// Ends the calling worker's module call. Returns false if the call had expired, so that its work has
    /// already been retried or failed.
    @inline(never)
    func end() -> Bool {
        guard let call = deadlines.end() else { return false }
        clear(call.mark)
        return true
    }
}
