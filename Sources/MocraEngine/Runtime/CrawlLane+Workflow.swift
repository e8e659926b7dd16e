// From the output of one node to the input of others: which it may go to, what waits, what starts by itself.
// What is remembered of that is WorkflowTable's.

import MocraFastPath

extension CrawlLane {
    /// What a page's output starts beside requests.
    struct Onward: Sendable {
        var generations: [Generation] = []
        /// In a durable run: the rows of `generations`.
        var tasks: [StoredTask] = []
        var parts: [JoinPart] = []
        /// For nodes that take no input and start once.
        var followers: [StoredTask] = []
        /// What waits for a person.
        var held: [HeldInput] = []
    }

    /// Starts what a page's output leads to, in a run that keeps nothing.
    func goOn(_ onward: Onward) {
        for generation in onward.generations {
            context.coordinator.addOutstanding(1)
            start(generation)
        }
        if !onward.held.isEmpty {
            if context.waitsForDecisions { context.coordinator.addOutstanding(onward.held.count) }
            context.workflow.hold(onward.held)
        }
        guard !onward.parts.isEmpty || !onward.followers.isEmpty else { return }
        let started = context.workflow.take(onward.parts, onward.followers)
        if started.late > 0 { counters.skips[.late, default: 0] += started.late }
        for task in started.tasks { begin(task, at: nil) }
    }

    /// Starts a node with an input that was put together elsewhere.
    func begin(_ task: StoredTask, at place: StoredTask.Place?) {
        context.coordinator.addOutstanding(1)
        do {
            start(try Self.generation(of: task, at: place, context))
        } catch {
            // Its parts were encoded by the same types, so only a module that encodes what it cannot decode
            // comes here.
            let position = context.position(task.node)
            let key = context.modules[position.module].nodes[position.node].key
            let message = "step \"\(key)\" cannot read its input: \(error)"
            note(url: task.parent?.href ?? "", kind: ErrorKind.generate.rawValue, message)
            if let durable = context.durable, let place {
                let letter = Tally.deadLetter(module: context.modules[position.module].name, .generate)
                return durable.bury(place, .generate, message, delta: takeCounters()) { [self] in
                    lane.post { self.assumeIsolated { $0.meter.count(letter) } }
                }
            }
            count(.generate)
            context.coordinator.removeOutstanding(1)
        }
    }

    /// A stored input as its lane takes it.
    ///
    /// Errors: the decoder's.
    static func generation(
        of task: StoredTask, at place: StoredTask.Place?, _ context: RunContext
    ) throws -> Generation {
        let position = context.position(task.node)
        var generation = Generation(
            moduleIndex: position.module, nodeIndex: position.node,
            input: try context.modules[position.module].nodes[position.node].decode(task.input),
            depth: task.depth, parent: task.parent)
        generation.laps = task.laps
        generation.task = place
        if let lineage = task.lineage {
            generation.lineage = lineage
        } else if let place, task.laps > 0 || !(generation.input is NoInput) {
            generation.lineage = .row(place.sequence)
        }
        return generation
    }

    // MARK: Where an output may go

    /// Finds the nodes that an output is for. What leads nowhere is noted.
    func onward(
        from entry: RequestEntry<PendingRequest>, with output: NodeOutput, _ record: FetchRecord,
        isRedirected: Bool
    ) -> Onward {
        var onward = Onward()
        guard !output.isFinished else { return onward }
        let pending = entry.payload
        let module = context.modules[pending.moduleIndex]
        if !output.dispatches.isEmpty {
            let page = module.identity(of: pending)
            for (ordinal, dispatch) in output.dispatches.enumerated() {
                add(dispatch, .input(ordinal, of: page), from: entry, to: &onward)
            }
        }
        if module.hasFollowers, pending.fallsBackFor == 0, output.dispatches.isEmpty, !output.hasRequests,
            !isRedirected,
            record.error == nil
        {
            for node in module.followers[pending.nodeIndex] {
                onward.followers.append(follower(node, of: entry))
            }
        }
        return onward
    }

    private func add(
        _ dispatch: NodeOutput.Dispatch, _ lineage: Lineage, from entry: RequestEntry<PendingRequest>,
        to onward: inout Onward
    ) {
        let pending = entry.payload
        let module = context.modules[pending.moduleIndex]
        let targets: [Int]
        if let key = dispatch.node {
            guard let index = module.nodeIndex(key) else {
                return refuse(
                    "module \"\(module.name)\" has no step \"\(key)\" for next(…)", pending)
            }
            targets = [index]
        } else {
            targets = module.graph.successors[pending.nodeIndex].filter { module.nodes[$0].accepts(dispatch) }
            if targets.isEmpty {
                return refuse(
                    "no step after \"\(module.nodes[pending.nodeIndex].key)\" takes an input of type"
                        + " \(type(of: dispatch.input)) from next(…)", pending)
            }
        }
        for target in targets where pending.fallsBackFor == 0 || target + 1 == pending.fallsBackFor {
            guard let laps = laps(to: target, from: pending) else { continue }
            do {
                try add(dispatch, lineage, target, laps, from: entry, to: &onward)
            } catch {
                refuse("the step input cannot be encoded: \(error)", pending)
            }
        }
    }

    private func add(
        _ dispatch: NodeOutput.Dispatch, _ lineage: Lineage, _ target: Int, _ laps: Int,
        from entry: RequestEntry<PendingRequest>, to onward: inout Onward
    ) throws {
        let pending = entry.payload
        let node = context.modules[pending.moduleIndex].nodes[target]
        if let join = node.join, !node.takes(dispatch.input), let value = try join.encode(dispatch.input) {
            guard dispatch.approval == nil else {
                return refuse(
                    "a join part cannot wait for approval: require it before the sending step", pending)
            }
            let key = dispatch.joinKey ?? ""
            guard key.utf8.count <= NodeOutput.joinKeyBytesMax else {
                return refuse("the key of a join has \(key.utf8.count) bytes: use 1,000 at most", pending)
            }
            let senders = context.modules[pending.moduleIndex].graph.predecessors[target]
            onward.parts.append(
                JoinPart(
                    node: number(target, pending), from: number(pending.nodeIndex, pending), rule: join.rule,
                    senders: senders.map { number($0, pending) }, key: key, value: value,
                    depth: entry.depth + 1, parent: pending.request.url, laps: laps, lineage: lineage))
            return
        }
        guard node.takes(dispatch.input) else {
            let found = String(describing: type(of: dispatch.input))
            return refuse(
                NodeInputError(node: node.key, found: found, accepted: node.inputType).description, pending)
        }
        if node.takesNoInput, dispatch.approval != nil {
            return refuse("step \"\(node.key)\" takes no input, so it cannot wait for approval", pending)
        }
        if node.takesNoInput, laps == Int(pending.laps) {
            return onward.followers.append(follower(target, of: entry))
        }
        var generation = Generation(
            moduleIndex: pending.moduleIndex, nodeIndex: target, input: dispatch.input,
            depth: entry.depth + 1, parent: pending.request.url)
        (generation.laps, generation.lineage) = (laps, lineage)
        if context.durable != nil || dispatch.approval != nil {
            var task = StoredTask(
                node: number(target, pending), depth: generation.depth, parent: generation.parent,
                input: try node.encode(dispatch.input))
            (task.laps, task.lineage) = (laps, lineage)
            if let approval = dispatch.approval {
                // Without the page behind it: asked again, that would ask the person again for all.
                let name = context.modules[pending.moduleIndex].name
                context.events.tell(.suspended(approval, node: node.key, module: name))
                return onward.held.append(HeldInput(task, approval, since: .now()))
            }
            if let durable = context.durable { task.origin = durable.frontier.originRow(of: entry) }
            onward.tasks.append(task)
        } else {
            generation.origin = (pending, entry.depth, .now())
        }
        onward.generations.append(generation)
    }

    /// How often work will have come back once it is at `target`; nil, and noted or counted, when it may not
    /// go there.
    private func laps(to target: Int, from pending: PendingRequest) -> Int? {
        let module = context.modules[pending.moduleIndex]
        let (from, to) = (module.nodes[pending.nodeIndex], module.nodes[target])
        switch module.graph.passage(from: pending.nodeIndex, to: target) {
        case .forward: return Int(pending.laps)
        case .none:
            refuse("no edge leads from step \"\(from.key)\" to \"\(to.key)\": add one", pending)
            return nil
        case .back:
            if to.lapsMax == 0 {
                refuse(
                    "step \"\(from.key)\" leads back to \"\(to.key)\", whose lapsMax allows no loop",
                    pending)
                return nil
            }
            guard pending.laps < to.lapsMax else {
                counters.skips[.laps, default: 0] += 1
                return nil
            }
            return Int(pending.laps) + 1
        }
    }

    private func follower(_ node: Int, of entry: RequestEntry<PendingRequest>) -> StoredTask {
        StoredTask(
            node: number(node, entry.payload), depth: entry.depth + 1, parent: entry.payload.request.url,
            input: StoredTask.noInput)
    }

    private func number(_ node: Int, _ pending: PendingRequest) -> Int {
        context.number(module: pending.moduleIndex, node: node)
    }

    private func refuse(_ message: String, _ pending: PendingRequest) {
        count(.generate)
        note(url: pending.request.url.href, kind: ErrorKind.generate.rawValue, message)
    }

    // MARK: A node that can do nothing with its input

    /// Asks the page again that a failed input came from: once, since what it says may have become stale.
    /// False: that did not help, or there is none.
    func fallBack(from generation: Generation) -> Bool {
        guard let origin = generation.origin else { return false }
        let module = context.modules[generation.moduleIndex]
        let page = origin.page.request.identity(namespace: module.namespace)
        let node = context.number(module: generation.moduleIndex, node: generation.nodeIndex)
        let step = context.workflow.fallBack(node, page, from: origin.at)
        if step == .asksAgain {
            route(origin.page.askedAgain(for: generation.nodeIndex), depth: origin.depth)
        }
        return step != .isOver
    }
}
