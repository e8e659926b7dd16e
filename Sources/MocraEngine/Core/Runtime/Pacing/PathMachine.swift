/// Holds a lane back during an outage, and while fetches wait for the window. Its work then stays in the
/// frontier, where it takes no worker and no host's turn.
///
/// The lanes of a loop take turns at the window, so a large run cannot keep a small one out.
struct PathMachine {
    private var isWaiting: Bool = false
    /// Whether one job may start even if another lane has filled the window's queue again.
    private var hasTurn: Bool = false

    /// Returns whether the caller must arrange a call of `windowOpened` for when the queue has emptied.
    mutating func waitForWindow() -> Bool { !exchange(&isWaiting, with: true) }

    mutating func windowOpened() {
        isWaiting = false
        hasTurn = true
    }

    mutating func jobStarted() { hasTurn = false }

    func hold(_ facts: AdmissionMachine.Facts) -> LaneHold? {
        if facts.isPathDown { return LaneHold(reason: .outage) }
        return facts.hasWindowQueue && !hasTurn ? LaneHold(reason: .window) : nil
    }
}
