import MocraFastPath

/// Keeps a lane's work in its frontier while fetches wait for the window, where it holds no worker and no
/// host's turn. The lanes of a loop take turns, so a large run cannot keep a small one out.
///
/// Isolation: the lane that owns it.
final class WindowGate {
    /// Runs when the queue has emptied. It must call `opened`.
    var action: @Sendable () -> Void = {}

    private let loop: RingLoop?
    private var isWaiting: Bool = false
    /// Whether one job may start even if another lane has filled the queue again.
    private var hasTurn: Bool = false

    init(_ lane: any DownloadLane) { loop = (lane as? any NetworkLane)?.ringLoop }

    var isOpen: Bool { hasTurn || loop?.hasWindowQueue != true }

    /// Makes `action` run when the window's queue has emptied.
    func wait() {
        if !exchange(&isWaiting, with: true) { loop?.whenWindowQueueEmpties(action) }
    }

    func opened() {
        isWaiting = false
        hasTurn = true
    }

    func jobStarted(_ frontier: inout LaneFrontier) {
        hasTurn = false
        if let share = loop?.windowState?.share { frontier.robotsQueue.priorityMax = max(1, share / 8) }
    }
}
