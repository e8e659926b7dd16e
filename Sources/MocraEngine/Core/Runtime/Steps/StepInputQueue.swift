/// The step inputs that wait for a lane's workers, newest first.
///
/// A streaming step may yield any number of requests, so it gets one input at a time, and only when no
/// other input waits.
struct StepInputQueue {
    private struct Step: Hashable {
        var module: Int
        var node: Int

        init(_ input: StepInput) { (module, node) = (input.moduleIndex, input.nodeIndex) }
    }

    private var inputs: [StepInput] = []
    private var streams: [Step: [StepInput]] = [:]
    private var activeStreams: Set<Step> = []

    mutating func add(_ input: StepInput, isStreaming: Bool) {
        if isStreaming { streams[Step(input), default: []].append(input) } else { inputs.append(input) }
    }

    /// Removes the next input. If its step streams, that step is busy until `streamEnded`.
    mutating func next() -> StepInput? {
        if let input = inputs.popLast() { return input }
        guard let step = idleStream, let input = streams[step]?.popLast() else { return nil }
        if streams[step]?.isEmpty == true { streams[step] = nil }
        activeStreams.insert(step)
        return input
    }

    mutating func streamEnded(_ input: StepInput) { activeStreams.remove(Step(input)) }

    /// Whether `next` would return an input.
    var hasNext: Bool { !inputs.isEmpty || idleStream != nil }

    /// Complexity: O(streaming steps with inputs).
    private var idleStream: Step? {
        streams.isEmpty ? nil : streams.keys.first { !activeStreams.contains($0) }
    }
}
