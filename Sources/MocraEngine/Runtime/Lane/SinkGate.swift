import MocraFastPath

/// Keeps a lane from starting jobs while many of its pages wait for a sink. Those pages make their hosts look
/// busy, and the lane would otherwise answer a slow sink with ever more hosts and connections.
struct SinkGate {
    /// Enough for the pages of one disk sync.
    private static let waitingMax: Int = 128

    private static let bytesMax: Int = 64 << 20

    private(set) var waitingCount: Int = 0
    private var waitingBytes: Int = 0

    var isOpen: Bool { waitingCount < Self.waitingMax && waitingBytes < Self.bytesMax }

    /// - Parameter bytes: The size of the body that the sink holds meanwhile.
    mutating func beginWait(bytes: Int = 0) {
        waitingCount += 1
        waitingBytes += bytes
    }

    mutating func endWait(
        bytes: Int = 0, _ workingSet: inout WorkingSetMachine, at now: @autoclosure () -> LoopInstant = .now()
    ) {
        if !isOpen { workingSet.heldBySink(at: now()) }
        waitingCount -= 1
        waitingBytes -= bytes
    }
}
