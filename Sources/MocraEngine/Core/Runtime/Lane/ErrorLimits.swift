import MocraFastPath

/// Suspends a module that keeps failing, or stops the run.
///
/// Isolation: the lane that owns it.
final class ErrorLimits {
    private let context: RunContext
    private let queue: LaneQueue
    private let control: LaneControl

    init(_ parts: LaneParts) {
        context = parts.context
        queue = parts.queue
        control = parts.control
    }

    /// Counts a failure that may not be the site's fault. Too many in a row stop the run, or suspend the
    /// module if the run has others.
    func check(_ kind: ErrorKind, module: Int, host: Substring? = nil) {
        if let stop = context.errorWatch.failed(kind, module: module, host: host) { enforce(stop) }
    }

    func enforce(_ stop: ErrorThresholdMachine.Stop) {
        guard stop.module != nil, context.modules.count > 1 else { return control.stopRun(.errors(stop)) }
        guard context.errorWatch.hold(stop) else { return }
        control.postToAll(.moduleSuspended)
    }

    /// Drops all queued pages of suspended modules, so that the run does not wait for their hosts.
    func setAsideSuspended() {
        for pending in queue.frontier.setAside(where: { context.errorWatch.isHeld($0.moduleIndex) }) {
            queue.setAside(pending)
        }
        control.pump()
    }
}
