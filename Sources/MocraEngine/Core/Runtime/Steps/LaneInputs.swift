import MocraFastPath

/// The step inputs that wait for a worker of one lane.
///
/// Isolation: the lane that owns it.
final class LaneInputs {
    private let context: RunContext
    private let statistics: LaneStatistics
    private let control: LaneControl
    private var inputs: StepInputQueue = StepInputQueue()

    init(_ parts: LaneParts) {
        context = parts.context
        statistics = parts.statistics
        control = parts.control
    }

    /// Whether `next` may return an input.
    var hasNext: Bool { inputs.hasNext }

    func start(_ input: StepInput) {
        let isStreaming = isStreaming(input)
        if isStreaming { context.coordinator.addStreams(1) }
        inputs.add(input, isStreaming: isStreaming)
        control.pump()
    }

    /// Decodes and queues an input that a join or a gate released. The caller has work outstanding.
    func start(_ task: StoredStepInput, at place: StoredStepInput.Position?) throws(UnreadableInput) {
        do {
            start(try StepInput(task, at: place, context))
        } catch {
            let (module, step) = context.steps.names(task.node)
            let message = "step \"\(step)\" cannot read its input: \(error)"
            statistics.note(url: task.parent?.href ?? "", kind: ErrorKind.generate.rawValue, message)
            throw UnreadableInput(module: module, message: message)
        }
    }

    /// Removes the next input, and drops those of suspended modules on the way.
    func next() -> StepInput? {
        while let input = inputs.next() {
            guard context.errorWatch.isHeld(input.moduleIndex) else { return input }
            _ = endStream(of: input)
            // A persistent run still has its row.
            input.hold.release()
        }
        return nil
    }

    /// Lets a streaming step take its next input. Returns false if the input's step does not stream.
    func endStream(of input: StepInput) -> Bool {
        guard isStreaming(input) else { return false }
        inputs.streamEnded(input)
        context.coordinator.addStreams(-1)
        return true
    }

    private func isStreaming(_ input: StepInput) -> Bool {
        context.modules[input.moduleIndex].nodes[input.nodeIndex].stream != nil
    }
}
