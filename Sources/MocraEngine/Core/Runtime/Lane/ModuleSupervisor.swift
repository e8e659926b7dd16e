import MocraFastPath

/// Abandons the calls of a lane's modules that hang.
///
/// Isolation: the lane that owns it.
final class ModuleSupervisor {
    private let context: RunContext
    private let load: LaneLoad
    private let control: LaneControl
    private let calls: ModuleCalls
    private let errorLimits: ErrorLimits
    private let inputs: LaneInputs
    private let generator: RequestGenerator
    private let failures: FailureHandler
    private let settler: LeaseSettler

    init(
        _ parts: LaneParts, _ errorLimits: ErrorLimits, _ inputs: LaneInputs, _ generator: RequestGenerator,
        _ failures: FailureHandler, _ settler: LeaseSettler
    ) {
        context = parts.context
        load = parts.load
        control = parts.control
        calls = parts.calls
        self.errorLimits = errorLimits
        self.inputs = inputs
        self.generator = generator
        self.failures = failures
        self.settler = settler
    }

    func abandonHungCalls() {
        for (worker, call) in calls.deadlines.takeExpired(context.modules) {
            var module: Int?
            if case .page(let page, _, let turn?) = call, !control.isClosing {
                turn.leaveThread()
                module = page.module
            }
            load.workers.abandon(worker, parserThreadOf: module)
            if let module, let stop = context.errorWatch.keepsThread(module: module) {
                errorLimits.enforce(stop)
            }
            calls.clear(call.mark)
            expire(call)
            context.coordinator.ended()
        }
        control.pump()
    }

    /// Retries or fails the work of a module call that has missed its deadline.
    private func expire(_ call: ModuleCall) {
        let timeout = HumanText.duration(ms: context.limits.moduleTimeoutMs)
        let message =
            "it did not return within \(timeout): limit what it waits for, or raise crawler.module_locker_ttl"
        switch call {
        case .input(let input, _):
            if inputs.endStream(of: input) { control.pump() }
            if !control.isClosing { generator.inputFailed(input, .hang, message) }
        case .page(let page, _, _): settler.end(page, failures.moduleHung(page, message))
        case .stage(let page, _, let onExpiry): settler.end(page, onExpiry(message))
        }
    }
}
