import MocraFastPath

/// A step's input that waits for approval. It is stored in a `WorkflowTable`.
///
/// ```
/// held/    | number (4 bytes)   since | until, or 0 | timeout decision | whether it is escalated | reason |
///                               count of facts: name, value of each | the input, as in table `tasks`
/// heldLast/ | 0 (4 bytes)       the last number that was given out
/// ```
/// Times are milliseconds since 1970.
package struct HeldInput: Sendable, Equatable {
    package var task: StoredStepInput
    var approval: Approval
    var since: WallClockInstant
    var until: WallClockInstant?
    var isEscalated = false

    /// A longer fact is truncated.
    private static let factBytesMax = 4_096
    /// A row stores a decision as its index in this list.
    private static let decisions: [Decision] = [.approve, .reject, .escalate]

    /// Starts the approval's timeout at `since`.
    init(_ task: StoredStepInput, _ approval: Approval, since: WallClockInstant) {
        self.task = task
        self.approval = approval
        self.since = since
        until = approval.timeout.map { timeout in
            WallClockInstant(
                milliseconds: since.milliseconds + Int64(clamping: timeout.millisecondsRoundedUp))
        }
    }

    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        since = WallClockInstant(milliseconds: try reader.signed())
        let until = try reader.signed()
        let decision = Int(try reader.byte())
        guard Self.decisions.indices.contains(decision) else {
            throw RowError(reason: "invalid decision", offset: reader.offset)
        }
        isEscalated = try reader.byte() != 0
        approval = Approval(try reader.text(), timeoutDecision: Self.decisions[decision])
        for _ in 0..<(try reader.count()) {
            let name = try reader.text()
            approval.facts[name] = try reader.text()
        }
        let task = try reader.blob()
        self.task = unsafe try StoredStepInput(task.span.bytes)
        try reader.finish()
        if until != 0 {
            self.until = WallClockInstant(milliseconds: until)
            approval.timeout = .milliseconds(until - since.milliseconds)
        }
    }

    var bytes: [UInt8] {
        var writer = RowWriter(capacity: 256)
        writer.signed(since.milliseconds)
        writer.signed(until?.milliseconds ?? 0)
        writer.byte(UInt8(Self.decisions.firstIndex(of: approval.timeoutDecision) ?? 0))
        writer.byte(isEscalated ? 1 : 0)
        writer.text(approval.reason)
        writer.number(approval.facts.count)
        for (name, value) in approval.facts.sorted(by: { $0.key < $1.key }) {
            writer.text(name)
            writer.text(Self.shortened(value))
        }
        writer.blob(task.value)
        return writer.bytes
    }

    private static func shortened(_ text: String) -> String {
        text.utf8.count <= factBytesMax ? text : String(text.prefix(factBytesMax / 4)) + "…"
    }

    /// The public view of this input.
    package func suspension(_ number: Int, module: String, node: String) -> Suspension {
        Suspension(
            id: number, module: module, node: node, approval: approval, page: task.parent, since: since,
            until: until, isEscalated: isEscalated)
    }
}

/// Selects the waiting inputs to decide on.
package enum HeldChoice: Sendable {
    case one(Int, Decision)
    /// All whose timeout has passed at this time.
    case due(WallClockInstant)
}

/// The result of deciding on waiting inputs.
package struct HeldRelease: Sendable {
    /// The approved inputs.
    var tasks: [StoredStepInput] = []
    var rejected = 0
    /// Whether any selected input was waiting.
    package var isFound = false
    /// The earliest timeout among the examined inputs that still wait.
    var next: WallClockInstant?

    /// The number of inputs that no longer wait.
    var ended: Int { tasks.count + rejected }
}

extension WorkflowTable {
    /// Stores an input under the next number.
    mutating func hold(_ input: HeldInput) throws(StoreError) {
        let counter = WorkflowKey.bytes(.heldLast, 0)
        var number = 1
        if let bytes = try row(counter) {
            do throws(RowError) {
                var reader = unsafe RowReader(bytes.span.bytes)
                number += try reader.count()
            } catch {
                throw .corrupt(path: path, reason: "count of suspended inputs: \(error)")
            }
        }
        var writer = RowWriter()
        writer.number(number)
        set(counter, writer.bytes)
        set(WorkflowKey.bytes(.held, number), input.bytes)
    }

    /// A waiting input; nil if it no longer waits.
    func held(_ number: Int) throws(StoreError) -> HeldInput? {
        guard let bytes = try row(WorkflowKey.bytes(.held, number)) else { return nil }
        do throws(RowError) {
            return unsafe try HeldInput(bytes.span.bytes)
        } catch {
            throw .corrupt(path: path, reason: "suspended input: \(error)")
        }
    }

    /// Applies a decision to one waiting input.
    mutating func release(_ number: Int, _ decision: Decision) throws(StoreError) -> HeldRelease {
        var release = HeldRelease()
        if let input = try held(number) { decide(input, number, decision, &release) }
        return release
    }

    /// Applies the timeout decision to the inputs among `numbers` that are due. An input keeps waiting if
    /// `canStart` is false for its step.
    mutating func releaseDue(
        at now: WallClockInstant, of numbers: [Int], canStart: (Int) -> Bool
    ) throws(StoreError) -> HeldRelease {
        var release = HeldRelease()
        for number in numbers {
            guard let input = try held(number), canStart(input.task.node) else { continue }
            if let until = input.until, until <= now {
                decide(input, number, input.approval.timeoutDecision, &release)
            } else {
                release.next = [release.next, input.until].compactMap(\.self).min()
            }
        }
        return release
    }

    private mutating func decide(
        _ input: HeldInput, _ number: Int, _ decision: Decision, _ release: inout HeldRelease
    ) {
        release.isFound = true
        switch decision {
        case .approve: release.tasks.append(input.task)
        case .reject: release.rejected += 1
        case .escalate:
            var input = input
            (input.isEscalated, input.until) = (true, nil)
            return set(WorkflowKey.bytes(.held, number), input.bytes)
        }
        set(WorkflowKey.bytes(.held, number), nil)
    }
}
