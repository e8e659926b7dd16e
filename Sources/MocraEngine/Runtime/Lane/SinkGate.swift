import MocraFastPath

/// Keeps a lane from starting jobs while many of its pages wait for a sink. Those pages make their hosts look
/// busy, and the lane would otherwise answer a slow sink with ever more hosts and connections.
struct SinkGate {
    /// Enough for the pages of one disk sync.
    private static let waitingMax: Int = 128

    private(set) var waitingCount: Int = 0

    var isOpen: Bool { waitingCount < Self.waitingMax }

    mutating func beginWait() { waitingCount += 1 }

    mutating func endWait(_ workingSet: inout WorkingSetMachine) {
        if !isOpen { workingSet.pauseGrowth(at: .now()) }
        waitingCount -= 1
    }
}
