import MocraFastPath

/// Holds a lane back while the process cannot take more pages. Pages that wait for a sink or the store make
/// their hosts look busy, so the lane would otherwise answer with ever more hosts and connections.
struct ProcessMachine {
    /// Enough for the pages of one disk sync.
    private static let sinkWaitsMax: Int = 128
    /// Other lanes and runs free the shared memory without waking this lane.
    private static let outputPollMs: Int = 50

    /// Nil outside a node.
    let outputMemory: OutputBudget.Account?
    private let sinkBytesMax: Int
    var load: LoadLimitMachine
    /// How many stages can take no more pages for now.
    var saturatedStages: Int = 0
    /// The pages that wait for their commit, and those that wait to begin one.
    var commitWaits: Int = 0
    var backlogWaits: Int = 0
    var writeWaits: ArchiveWaitMachine = ArchiveWaitMachine()
    private(set) var sinkWaits: Int = 0
    private var sinkBytes: Int = 0

    init(_ load: LoadLimitMachine, sinkBytesMax: Int = 64 << 20, outputMemory: OutputBudget.Account? = nil) {
        self.outputMemory = outputMemory
        self.load = load
        self.sinkBytesMax = sinkBytesMax
    }

    /// - Parameter bytes: The size of the body that the sink holds meanwhile.
    mutating func beginSinkWait(bytes: Int = 0) {
        sinkWaits += 1
        sinkBytes += bytes
    }

    mutating func endSinkWait(
        bytes: Int = 0, _ workingSet: inout WorkingSetMachine, at now: @autoclosure () -> LoopInstant
    ) {
        if isSinkFull || outputMemory?.isFull == true { workingSet.heldBySink(at: now()) }
        sinkWaits -= 1
        sinkBytes -= bytes
    }

    var isSinkFull: Bool { sinkWaits >= Self.sinkWaitsMax || sinkBytes >= sinkBytesMax }

    func hold(_ facts: AdmissionMachine.Facts, at now: @autoclosure () -> LoopInstant) -> LaneHold? {
        if facts.isSuspended { return LaneHold(reason: .suspended) }
        if isSinkFull { return LaneHold(reason: .sink) }
        if backlogWaits > 0 { return LaneHold(reason: .store) }
        if outputMemory?.isFull == true {
            let reason: LaneHold.Reason = commitWaits > sinkWaits ? .store : .sink
            return LaneHold(reason: reason, until: now().advanced(byMs: Self.outputPollMs))
        }
        if saturatedStages > 0 { return LaneHold(reason: .stage) }
        guard load.cause != nil, case let now = now(), var (limit, end) = load.limit(at: now) else {
            return nil
        }
        if let handoverEnd = facts.handoverEnd, now < handoverEnd {
            limit = HandoverWindow.workersMax
            end = handoverEnd
        }
        return facts.busyWorkers < limit ? nil : LaneHold(reason: .load, until: end)
    }
}
