// How a worker turns a step input into requests.

import MocraFastPath
import Synchronization

extension CrawlLane {
    /// Turns an input into requests.
    func generate(_ input: StepInput) async {
        let module = context.modules[input.moduleIndex]
        let node = module.nodes[input.nodeIndex]
        context.telemetry.events.tell(.node(node.key, module: module.name))
        await beginCall(input)
        defer { if node.stream != nil, !workers.isAbandoned(LaneWorker.number) { streamEnded(input) } }
        do {
            let place = GenerateContext(
                run: context.run, module: module.name, node: node.key, depth: input.depth,
                moduleCache: context.cache)
            var requests: [Request]
            let identity = input.lineage.applied(to: module.stepIdentities[input.nodeIndex])
            var lineages = RequestLineages(parent: identity)
            if let stream = node.stream {
                let sent = Atomic(0)
                let outlet = RequestOutlet { [self] batch in
                    let offset = sent.add(batch.count, ordering: .relaxed).oldValue
                    try await pass(
                        batch, of: input, RequestLineages(parent: identity, streamOffset: offset))
                }
                try await stream(input.value, place, outlet)
                requests = outlet.takeRest()
                lineages = RequestLineages(parent: identity, streamOffset: sent.load(ordering: .relaxed))
            } else {
                requests = try await node.generate(input.value, place)
            }
            guard endCall() else { return }
            if isAborted { return }
            if let seeds = module.taskRules.streamedSeeds, isOwnStart(input),
                context.coordinator.claimSeedFeed(module: input.moduleIndex)
            {
                guard await enqueue(requests, of: input, lineages, isLast: false),
                    await enqueue(seeds, of: input, lineages)
                else { return }
                requests = []
            }
            guard await enqueue(requests, of: input, lineages, isLast: true) else { return }
        } catch {
            guard endCall() else { return }
            // It may have heeded its cancellation; a run that is kept has the input still.
            if isClosing || isStopping && error is CancellationError { return }
            // Nobody wants its other requests.
            if error is CancellationError, node.stream != nil, !isWanted(input) {
                return context.coordinator.removeOutstanding(1)
            }
            return inputFailed(input, .generate, "generate failed: \(error)")
        }
        context.coordinator.removeOutstanding(1)
    }

    /// Takes some of an input's requests, and returns once there is room for more.
    ///
    /// Errors: `CancellationError` when no more are wanted, at least not from this process.
    private func pass(_ requests: [Request], of input: StepInput, _ lineages: RequestLineages)
        async throws
    {
        // What the engine takes is not the module's time.
        guard endCall() else { throw CancellationError() }
        let wantsMore = await take(requests, of: input, lineages)
        // Whatever the module makes of an error, it does it in a turn.
        await beginCall(input)
        if !wantsMore { throw CancellationError() }
    }

    /// Returns whether more requests are wanted.
    private func take(_ requests: [Request], of input: StepInput, _ lineages: RequestLineages) async -> Bool {
        guard !isStopping, !context.errorWatch.isHeld(input.moduleIndex),
            await enqueue(requests, of: input, lineages, isLast: false)
        else { return false }
        // Others fetch meanwhile, however few workers there may be.
        workers.streamingCount += 1
        pump()
        await context.coordinator.waitForRoom(outstandingMax: context.limits.bufferedURLsMax * peers.count)
        workers.streamingCount -= 1
        return !isStopping && isWanted(input)
    }

    /// Whether requests of an input may still be fetched in this process.
    func isWanted(_ input: StepInput) -> Bool {
        let isRefused = policy.pageBudget == .filtersRest && context.coordinator.isPageBudgetUsed
        return !isRefused && !context.errorWatch.isHeld(input.moduleIndex)
    }

    /// Whether an input yields the module's own seeds, as opposed to those of a task.
    private func isOwnStart(_ input: StepInput) -> Bool {
        input.parent == nil && input.nodeIndex == 0
            && context.modules[input.moduleIndex].taskStep == nil
    }

    /// Credentials of a module are for the origins that it starts on.
    private func startOrigins(of requests: [Request], _ input: StepInput) -> Set<String> {
        guard isOwnStart(input) else { return [] }
        let origins = requests.lazy.map(\.url.origin)
        guard let index = context.modules[input.moduleIndex].scope.seedIndex else { return Set(origins) }
        return Set(origins.filter { !index.contains(origin: $0) })
    }

    /// Sends an input's requests to the frontier. False: the store failed, which ends the run.
    func enqueue(
        _ requests: [Request], of input: StepInput, _ lineages: RequestLineages, isLast: Bool
    ) async -> Bool {
        let origins = startOrigins(of: requests, input)
        if !origins.isEmpty { context.coordinator.addStartOrigins(origins, module: input.moduleIndex) }
        return await commitPath.enqueue(
            requests, of: input, lineages, origins: origins, isLast: isLast, on: self)
    }

    /// An input led to no requests: again later, and then no more.
    func inputFailed(_ input: StepInput, _ kind: ErrorKind, _ reason: String) {
        statistics.countModuleError(kind, context.modules[input.moduleIndex], node: input.nodeIndex)
        let name = context.modules[input.moduleIndex].name
        let key = context.modules[input.moduleIndex].nodes[input.nodeIndex].key
        let message = "module \"\(name)\", step \"\(key)\": \(reason)"
        let url = input.parent?.href ?? ""
        var facts = FailureFacts(kind)
        facts.phase = .generate
        facts.host = input.parent.map { String($0.host) } ?? ""
        facts.retriesSoFar = input.retries
        let decision = answers.errors.failed(facts, random: random.next(), at: .now())
        if case .retry(let afterMs, _) = decision.step {
            var again = input
            again.retries += 1
            statistics.counters.retries += 1
            statistics.meter.count(.retry(module: name, .generate, kind))
            if decision.alert { statistics.note(url: url, kind: kind.rawValue, message) }
            _ = lane.setAlarm(at: LoopInstant.now().advanced(byMs: afterMs)) { [weak self, again] in
                self?.assumeIsolated { $0.start(again) }
            }
            return
        }
        statistics.note(url: url, kind: kind.rawValue, message)
        commitPath.fail(input, kind, message, on: self)
    }

    /// Decodes and queues an input that a join or a gate released. It already counts as outstanding.
    func start(_ task: StoredTask, at place: StoredTask.Place?) throws(UnreadableInput) {
        do {
            start(try StepInput(task, at: place, context))
        } catch {
            let (module, step) = context.steps.names(task.node)
            let message = "step \"\(step)\" cannot read its input: \(error)"
            statistics.note(url: task.parent?.href ?? "", kind: ErrorKind.generate.rawValue, message)
            throw UnreadableInput(module: module, message: message)
        }
    }

    /// The calling worker hands an input to its module.
    private func beginCall(_ input: StepInput) async {
        var slot: Int?
        if let task = input.task {
            slot = await commitPath.mark(.task(task.sequence), deaths: input.deaths, on: self)
        }
        deadlines.begin(.input(input, mark: slot))
    }
}
