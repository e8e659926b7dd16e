import MocraFastPath

/// What a page sends to other workflow steps.
struct RoutedInputs: Sendable {
    var inputs: [StepInput] = []
    /// The encoded form of `inputs`, if the router encodes them.
    var tasks: [StoredStepInput] = []
    var parts: [JoinPart] = []
    /// Placeholder rows, each of which starts a step that takes no input.
    var followers: [StoredStepInput] = []
    /// Inputs that wait for approval.
    var held: [HeldInput] = []
    var errors: [StepError] = []
    /// Inputs that were dropped because their loop reached its iteration limit.
    var overLoopLimit = 0

    var isEmpty: Bool { inputs.isEmpty && parts.isEmpty && followers.isEmpty && held.isEmpty }

    fileprivate mutating func reject(_ message: String, _ page: PendingRequest) {
        errors.append(StepError(url: page.request.url, message: message))
    }
}

/// Finds the steps that a page's output is for, along the edges of its workflow.
final class StepRouter: Sendable {
    private let modules: [CompiledModule]
    private let steps: StepNumbering
    private let events: EventBus
    private let coordinator: RunCoordinator
    private let encodesInputs: Bool

    /// - Parameter encodesInputs: Whether every input is encoded for a store. Those that wait for approval
    ///   always are.
    init(_ context: RunContext, encodesInputs: Bool) {
        modules = context.modules
        steps = context.steps
        events = context.telemetry.events
        coordinator = context.coordinator
        self.encodesInputs = encodesInputs
    }

    func route(_ page: Attempt, from entry: RequestEntry<PendingRequest>) -> RoutedInputs {
        var routed = RoutedInputs()
        let module = entry.subject.payload.moduleIndex
        guard !page.output.dispatches.isEmpty || modules[module].hasFollowers else { return routed }
        let pending = entry.payload
        if !page.output.dispatches.isEmpty {
            let identity = modules[module].identity(of: pending)
            for (ordinal, dispatch) in page.output.dispatches.enumerated() {
                add(dispatch, .input(ordinal, of: identity), from: entry, to: &routed)
            }
        } else if pending.fallsBackFor == 0, !page.output.hasRequests, page.next == nil,
            page.record.error == nil
        {
            routed.followers = modules[module].followers[pending.nodeIndex].map { follower($0, of: entry) }
        }
        return routed
    }

    private func add(
        _ dispatch: NodeOutput.Dispatch, _ lineage: Lineage, from entry: RequestEntry<PendingRequest>,
        to routed: inout RoutedInputs
    ) {
        let pending = entry.payload
        let module = modules[pending.moduleIndex]
        let targets: [Int]
        if let key = dispatch.node {
            guard let index = module.nodeIndex(key) else {
                return routed.reject(
                    "module \"\(module.name)\" has no step \"\(key)\" for next(…)", pending)
            }
            targets = [index]
        } else {
            targets = module.graph.successors[pending.nodeIndex].filter { module.nodes[$0].accepts(dispatch) }
            if targets.isEmpty {
                return routed.reject(
                    "no step after \"\(module.nodes[pending.nodeIndex].key)\" takes an input of type"
                        + " \(type(of: dispatch.input)) from next(…)", pending)
            }
        }
        for target in targets where pending.fallsBackFor == 0 || target + 1 == pending.fallsBackFor {
            guard let laps = laps(to: target, from: pending, &routed) else { continue }
            do {
                try add(dispatch, lineage, target, laps, from: entry, to: &routed)
            } catch {
                routed.reject("the step input cannot be encoded: \(error)", pending)
            }
        }
    }

    private func add(
        _ dispatch: NodeOutput.Dispatch, _ lineage: Lineage, _ target: Int, _ laps: Int,
        from entry: RequestEntry<PendingRequest>, to routed: inout RoutedInputs
    ) throws {
        let pending = entry.payload
        let node = modules[pending.moduleIndex].nodes[target]
        if let join = node.join, !node.takes(dispatch.input), let value = try join.encode(dispatch.input) {
            guard dispatch.approval == nil else {
                return routed.reject(
                    "a join part cannot wait for approval: require it before the sending step", pending)
            }
            let key = dispatch.joinKey ?? ""
            guard key.utf8.count <= NodeOutput.joinKeyBytesMax else {
                return routed.reject(
                    "the key of a join has \(key.utf8.count) bytes: use 1,000 at most", pending)
            }
            let senders = modules[pending.moduleIndex].graph.predecessors[target]
            return routed.parts.append(
                JoinPart(
                    node: number(target, pending), from: number(pending.nodeIndex, pending), rule: join.rule,
                    senders: senders.map { number($0, pending) }, key: key, value: value,
                    depth: entry.depth + 1, parent: pending.request.url, laps: laps, lineage: lineage))
        }
        guard node.takes(dispatch.input) else {
            let found = String(describing: type(of: dispatch.input))
            return routed.reject(
                NodeInputError(node: node.key, found: found, accepted: node.inputType).description, pending)
        }
        if node.takesNoInput, dispatch.approval != nil {
            return routed.reject(
                "step \"\(node.key)\" takes no input, so it cannot wait for approval", pending)
        }
        if node.takesNoInput, laps == Int(pending.laps) {
            return routed.followers.append(follower(target, of: entry))
        }
        var input = StepInput(
            hold: RunHold(coordinator), moduleIndex: pending.moduleIndex, nodeIndex: target,
            value: dispatch.input,
            depth: entry.depth + 1, parent: pending.request.url, laps: laps, lineage: lineage)
        if encodesInputs || dispatch.approval != nil {
            var task = StoredStepInput(
                node: number(target, pending), depth: input.depth, parent: input.parent,
                input: try node.encode(dispatch.input))
            (task.laps, task.lineage) = (laps, lineage)
            if let approval = dispatch.approval {
                // It gets no origin page, because a refetch would ask for all its approvals again.
                events.tell(.suspended(approval, node: node.key, module: modules[pending.moduleIndex].name))
                return routed.held.append(HeldInput(task, approval, since: .now()))
            }
            routed.tasks.append(task)
        } else if pending.isRepeatable {
            input.origin = (pending, entry.depth, .now())
        }
        routed.inputs.append(input)
    }

    /// The loop iteration of an input for `target`. Nil if it may not go there, which `routed` records.
    private func laps(to target: Int, from pending: PendingRequest, _ routed: inout RoutedInputs) -> Int? {
        let module = modules[pending.moduleIndex]
        let (from, to) = (module.nodes[pending.nodeIndex], module.nodes[target])
        switch module.graph.passage(from: pending.nodeIndex, to: target) {
        case .forward: return Int(pending.laps)
        case .none:
            routed.reject("no edge leads from step \"\(from.key)\" to \"\(to.key)\": add one", pending)
        case .back where to.lapsMax == 0:
            routed.reject(
                "step \"\(from.key)\" leads back to \"\(to.key)\", whose lapsMax allows no loop", pending)
        case .back:
            if pending.laps < to.lapsMax { return Int(pending.laps) + 1 }
            routed.overLoopLimit += 1
        }
        return nil
    }

    private func follower(_ node: Int, of entry: RequestEntry<PendingRequest>) -> StoredStepInput {
        StoredStepInput(
            node: number(node, entry.payload), depth: entry.depth + 1, parent: entry.payload.request.url,
            input: StoredStepInput.noInput)
    }

    private func number(_ node: Int, _ pending: PendingRequest) -> Int {
        steps.number(module: pending.moduleIndex, node: node)
    }
}
