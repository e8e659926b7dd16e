// From what a module asks for to the frontier: generations, links, and their way to the lane of their host.

import MocraFastPath
import Synchronization

extension CrawlLane {
    /// Turns an input into requests.
    func generate(_ generation: Generation) async {
        let module = context.modules[generation.moduleIndex]
        let node = module.nodes[generation.nodeIndex]
        context.events.tell(.node(node.key, module: module.name))
        beginTurn(.input(generation, mark: mark(generation.task.map { .task($0.sequence) })))
        defer { if node.stream != nil, !isWorkerLost { streamEnded(generation) } }
        do {
            let place = GenerateContext(
                run: context.run, module: module.name, node: node.key, depth: generation.depth,
                moduleCache: context.cache)
            var requests: [Request]
            let identity = generation.lineage.applied(to: module.stepIdentities[generation.nodeIndex])
            var lineages = RequestLineages(parent: identity)
            if let stream = node.stream {
                let sent = Atomic(0)
                let outlet = RequestOutlet { [self] batch in
                    let offset = sent.add(batch.count, ordering: .relaxed).oldValue
                    try await pass(
                        batch, of: generation, RequestLineages(parent: identity, streamOffset: offset))
                }
                try await stream(generation.input, place, outlet)
                requests = outlet.takeRest()
                lineages = RequestLineages(parent: identity, streamOffset: sent.load(ordering: .relaxed))
            } else {
                requests = try await node.generate(generation.input, place)
            }
            guard endTurn() else { return }
            if isBrokenOff { return }
            if let seeds = module.taskRules.streamedSeeds, isOwnStart(generation),
                context.coordinator.claimSeedFeed(module: generation.moduleIndex)
            {
                guard await enqueue(requests, of: generation, lineages, isLast: false),
                    await enqueue(seeds, of: generation, lineages)
                else { return }
                requests = []
            }
            guard await enqueue(requests, of: generation, lineages, isLast: true) else { return }
        } catch {
            guard endTurn() else { return }
            // It may have heeded its cancellation; a run that is kept has the input still.
            if isClosing || isStopping && error is CancellationError { return }
            // Nobody wants its other requests.
            if error is CancellationError, node.stream != nil, !isWanted(generation) {
                return context.coordinator.removeOutstanding(1)
            }
            return generationFailed(generation, .generate, "generate failed: \(error)")
        }
        context.coordinator.removeOutstanding(1)
    }

    /// Takes some of an input's requests, and returns once there is room for more.
    ///
    /// Errors: `CancellationError` when no more are wanted, at least not from this process.
    private func pass(_ requests: [Request], of generation: Generation, _ lineages: RequestLineages)
        async throws
    {
        // What the engine takes is not the module's time.
        guard endTurn() else { throw CancellationError() }
        // Whatever the module makes of an error, it does it in a turn.
        defer { beginTurn(.input(generation, mark: mark(generation.task.map { .task($0.sequence) }))) }
        if isStopping || context.errorWatch.isHeld(generation.moduleIndex) { throw CancellationError() }
        guard await enqueue(requests, of: generation, lineages, isLast: false) else {
            throw CancellationError()
        }
        // Others fetch meanwhile, however few workers there may be.
        streamsWaiting += 1
        pump()
        await context.coordinator.waitForRoom(outstandingMax: context.heldMax * peers.count)
        streamsWaiting -= 1
        if isStopping || !isWanted(generation) { throw CancellationError() }
    }

    /// Whether requests of an input may still be fetched in this process.
    func isWanted(_ generation: Generation) -> Bool {
        // What a kept run has no pages left for stays queued, and its lanes stop by themselves.
        let isRefused = context.durable == nil && context.coordinator.isPageBudgetUsed
        return !isRefused && !context.errorWatch.isHeld(generation.moduleIndex)
    }

    /// Whether an input yields the module's own seeds, as opposed to those of a task.
    func isOwnStart(_ generation: Generation) -> Bool {
        generation.parent == nil && generation.nodeIndex == 0
            && context.modules[generation.moduleIndex].taskStep == nil
    }

    /// Credentials of a module are for the origins that it starts on.
    func startOrigins(of requests: [Request], _ generation: Generation) -> Set<String> {
        guard isOwnStart(generation) else { return [] }
        let origins = requests.lazy.map(\.url.origin)
        guard let index = context.modules[generation.moduleIndex].scope.seedIndex else { return Set(origins) }
        return Set(origins.filter { !index.contains(origin: $0) })
    }

    /// Sends an input's requests to the frontier. False: the store failed, which ends the run.
    func enqueue(
        _ requests: [Request], of generation: Generation, _ lineages: RequestLineages, isLast: Bool
    ) async -> Bool {
        let origins = startOrigins(of: requests, generation)
        if !origins.isEmpty { context.coordinator.addStartOrigins(origins, module: generation.moduleIndex) }
        guard let durable = context.durable else {
            route(requests, of: generation, lineages)
            return true
        }
        return await commit(requests, of: generation, lineages, isLast: isLast, in: durable)
    }

    private func route(_ requests: [Request], of generation: Generation, _ lineages: RequestLineages) {
        route(
            requests, module: generation.moduleIndex, node: generation.nodeIndex, depth: generation.depth,
            parent: generation.parent, laps: UInt16(clamping: generation.laps), lineages: lineages)
    }

    /// An input led to no requests: again later, and then no more.
    func generationFailed(_ generation: Generation, _ kind: ErrorKind, _ reason: String) {
        countFault(kind, module: generation.moduleIndex, node: generation.nodeIndex)
        let name = context.modules[generation.moduleIndex].name
        let key = context.modules[generation.moduleIndex].nodes[generation.nodeIndex].key
        let message = "module \"\(name)\", step \"\(key)\": \(reason)"
        let url = generation.parent?.href ?? ""
        var facts = FailureFacts(kind)
        facts.phase = .generate
        facts.host = generation.parent.map { String($0.host) } ?? ""
        facts.retriesSoFar = generation.retries
        let decision = answers.errors.failed(facts, random: random.next(), at: .now())
        if case .retry(let afterMs, _) = decision.step {
            var again = generation
            again.retries += 1
            counters.retries += 1
            meter.count(.retry(module: name, .generate, kind))
            if decision.alert { note(url: url, kind: kind.rawValue, message) }
            return retry(again, afterMs: afterMs)
        }
        note(url: url, kind: kind.rawValue, message)
        let module = generation.moduleIndex
        if let durable = context.durable, let task = generation.task {
            return durable.bury(task, kind, message, delta: takeCounters()) { [self] in
                lane.post {
                    self.assumeIsolated { lane in
                        lane.meter.count(.deadLetter(module: name, kind))
                        lane.weigh(kind, module: module)
                    }
                }
            }
        }
        if !fallBack(from: generation) {
            count(kind)
            weigh(kind, module: module)
        }
        context.coordinator.removeOutstanding(1)
    }

    /// Sends each request to the lane of its host, as one message a lane. `stayDepth`: of those that are no
    /// step deeper than their page. Returns those that this lane did not know.
    @discardableResult
    func route(
        _ requests: [Request], module: Int, node: Int, depth: Int, stayDepth: Int? = nil, parent: WebURL?,
        laps: UInt16, lineages: RequestLineages
    ) -> [FrontierCandidate<PendingRequest>] {
        let candidates = candidates(
            requests, module: module, node: node, depth: depth, stayDepth: stayDepth, parent: parent,
            laps: laps, lineages: lineages)
        guard !candidates.found.isEmpty else { return [] }
        guard peers.count > 1 else {
            dispatch(candidates.found, to: self)
            return candidates.found
        }
        let batches = Dictionary(grouping: candidates.found) {
            RunContext.lane(of: $0.url, count: peers.count)
        }
        for (lane, batch) in batches { dispatch(batch, to: peers[lane]) }
        return candidates.found
    }

    /// What a module asks for, ready for a frontier, without what is `known`: most links lead where the crawl
    /// has been.
    func candidates(
        _ requests: [Request], module moduleIndex: Int, node nodeIndex: Int, depth: Int,
        stayDepth: Int? = nil, parent: WebURL?, laps: UInt16, lineages: RequestLineages?
    ) -> (found: [FrontierCandidate<PendingRequest>], known: Int) {
        let module = context.modules[moduleIndex]
        var found: [FrontierCandidate<PendingRequest>] = []
        var known = 0
        var lineages = lineages
        for (index, request) in requests.enumerated() {
            guard let (request, node) = prepared(request, module, node: nodeIndex) else { continue }
            let depth = request.isStep ? depth : stayDepth ?? depth
            let identity = identity(of: request, module)
            if let identity, isKnown(identity, request.url, depth: depth) {
                known += 1
                continue
            }
            var pending = PendingRequest(
                request: request, moduleIndex: moduleIndex, nodeIndex: node, parent: parent)
            pending.laps = laps
            if identity == nil {
                pending.lineage = lineages?.next(request.identity(namespace: 0), at: index) ?? .root
            }
            found.append(candidate(pending, identity, depth: depth))
        }
        return (found, known)
    }

    /// Whether this lane can tell that a URL was found before, and on no longer way.
    private func isKnown(_ identity: URLFingerprint, _ url: WebURL, depth: Int) -> Bool {
        guard context.durable != nil else {
            // Such a frontier knows its own hosts, and counts.
            return RunContext.lane(of: url, count: peers.count) == index
                && frontier.isKnown(identity, depth: depth)
        }
        if let known = links.depth(of: identity), context.frontierLimits.maxDepth == nil || known <= depth {
            return true
        }
        // What follows it to the store's writer comes after it, so it is known from now on.
        links.insert(identity, depth: depth)
        return false
    }

    /// A request in canonical form, and its node; nil, and noted, when there is no such node.
    private func prepared(
        _ request: Request, _ module: CompiledModule, node nodeIndex: Int
    ) -> (Request, node: Int)? {
        var request = request
        var node = nodeIndex
        if let key = request.node {
            guard let index = module.nodeIndex(key) else {
                noteUnknownNode(key, module, request.url)
                return nil
            }
            node = index
        }
        // What stands before an @ is not sent, and would make two URLs of one.
        request.url = request.url.withoutCredentials.canonicalized(context.canonicalization)
        return (request, node)
    }

    private func identity(of request: Request, _ module: CompiledModule) -> URLFingerprint? {
        request.dontFilter ? nil : request.identity(namespace: module.namespace)
    }

    /// Sends the target of a redirect to its lane.
    func route(_ pending: PendingRequest, depth: Int) {
        dispatch([candidate(pending, depth: depth)], to: owner(of: pending.request.url))
    }

    private func dispatch(_ batch: [FrontierCandidate<PendingRequest>], to peer: CrawlLane) {
        context.coordinator.addOutstanding(batch.count)
        send(.candidates(batch), to: peer)
    }

    func candidate(_ pending: PendingRequest, depth: Int) -> FrontierCandidate<PendingRequest> {
        candidate(pending, identity(of: pending.request, context.modules[pending.moduleIndex]), depth: depth)
    }

    private func candidate(
        _ pending: PendingRequest, _ identity: URLFingerprint?, depth: Int
    ) -> FrontierCandidate<PendingRequest> {
        let module = context.modules[pending.moduleIndex]
        let (pending, depth) =
            identity != nil && isStreamedSeed(pending) ? (seed(for: pending), 0) : (pending, depth)
        let isInScope =
            module.scope.allows(pending.request.url.host)
            || context.seedScope?.allows(pending.request.url, module: pending.moduleIndex) == true
        var candidate = FrontierCandidate(
            url: pending.request.url, identity: identity, depth: depth,
            priority: Self.sum(pending.request.priority, module.priority),
            scope: isInScope ? .any : module.scope,
            obeysRobots: context.obeysRobots(pending.moduleIndex), parent: pending.parent, payload: pending)
        // A list of pages, as a sitemap is, is none itself.
        let isList = module.nodes[pending.nodeIndex].bodyBytesMax != nil
        candidate.isLink = pending.parent != nil && !isList
        return candidate
    }

    /// Puts candidates into the frontier, and says how many of them are queued now.
    func admit(_ candidates: [FrontierCandidate<PendingRequest>]) -> Int {
        var queued = 0
        defer {
            let held = context.errorWatch.heldModules
            if candidates.contains(where: { held.contains($0.payload.moduleIndex) }) { setAsideHeld() }
        }
        for candidate in candidates {
            let notBefore = candidate.payload.request.notBefore.flatMap(Self.loopInstant)
            switch frontier.discover(candidate, notBefore: notBefore) {
            case .queued: queued += 1
            case .duplicate: break
            case .filtered(let reason):
                if reason == .scope { outOfScope.count(candidate.url.host) }
                if reason == .trap {
                    counters.warnings.add(
                        .urlTooLong(
                            candidate.url, parent: candidate.payload.parent,
                            limit: context.frontierLimits.maxURLLength))
                }
                if candidate.payload.isStart { note(candidate, filtered: reason) }
            }
        }
        return queued
    }

    /// Nil for a moment that has passed.
    static func loopInstant(_ moment: WallClockInstant) -> LoopInstant? {
        let waitMs = moment.milliseconds.subtractingReportingOverflow(WallClockInstant.now().milliseconds)
        guard !waitMs.overflow, waitMs.partialValue > 0 else { return nil }
        return LoopInstant.now().advanced(byMs: Int(waitMs.partialValue))
    }

    private func noteUnknownNode(_ key: NodeKey, _ module: CompiledModule, _ url: WebURL) {
        count(.generate)
        note(
            url: url.href, kind: ErrorKind.generate.rawValue,
            "module \"\(module.name)\" has no step \"\(key)\": the request must name a workflow step")
    }

    /// Priorities come from modules, so their sum may not trap.
    private static func sum(_ left: Int, _ right: Int) -> Int {
        let (sum, overflows) = left.addingReportingOverflow(right)
        return overflows ? (left < 0 ? .min : .max) : sum
    }
}
