package import MocraFastPath

/// A failed step input, with all that is needed to requeue it.
package struct FailedInput: Sendable, Equatable {
    /// The input as its step encodes it.
    package var input: [UInt8]
    package var module: String
    /// The key of its step.
    package var node: String
    package var run: RunIdentifier
    /// The depth from a seed.
    package var depth = 0
    /// The page that produced it; nil for a start input.
    package var parent: WebURL?

    package init(_ input: [UInt8], module: String, node: String, run: RunIdentifier) {
        self.input = input
        self.module = module
        self.node = node
        self.run = run
    }
}

extension DeadLetter {
    /// The dead letter of a failed input. `taskID` is the id of the inner envelope, which holds the input.
    package init(
        _ work: FailedInput, _ failure: FailureRecord, id: UUIDv7, taskID: UUIDv7, nowMs: UInt64
    ) {
        var message = TaskMessage()
        message.input = work.input
        message.depth = UInt32(clamping: work.depth)
        var failed = Envelope(
            .task, namespace: "", module: work.module, node: work.node, id: taskID, created: nowMs,
            payload: .inline(message.encoded(.messagePack)))
        failed.run = UUIDv7(high: work.run.high, low: work.run.low)
        self.init(failed, failure, url: nil, parent: work.parent, id: id, nowMs: nowMs)
    }

    /// The failed input; nil if this dead letter holds a request.
    ///
    /// Errors: those of decoding the inner envelope; `missing` without a run; `invalid` for a bad parent URL.
    package func input() throws(EnvelopeError) -> FailedInput? {
        let failed = try Envelope(message.envelope.span)
        guard failed.kind == .task else { return nil }
        let sent: TaskMessage = try failed.message(limits: Self.limits)
        guard let run = failed.run else { throw .missing("run") }
        var work = FailedInput(
            sent.input, module: failed.module, node: failed.node,
            run: RunIdentifier(high: run.high, low: run.low))
        work.depth = Int(sent.depth)
        work.parent = message.parent.isEmpty ? nil : try Self.url(message.parent, "parent")
        return work
    }
}
