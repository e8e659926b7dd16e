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
        route(candidates(requests, from: RequestSource(generation), lineages).found)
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

    /// Sends each candidate to the lane of its host, as one message a lane.
    func route(_ found: [FrontierCandidate<PendingRequest>]) {
        guard !found.isEmpty else { return }
        guard peers.count > 1 else { return dispatch(found, to: self) }
        let batches = Dictionary(grouping: found) { RunContext.lane(of: $0.url, count: peers.count) }
        for (lane, batch) in batches { dispatch(batch, to: peers[lane]) }
    }

    /// What a page leads to, ready for a frontier.
    func candidates(
        of output: NodeOutput, from page: RequestEntry<PendingRequest>, _ lineages: RequestLineages
    ) -> FoundRequests {
        let source = RequestSource(page)
        var result = candidates(output.listedRequests, from: source, lineages)
        if let links = output.links { add(links, from: source, to: &result) }
        return result
    }

    /// What a module asks for, ready for a frontier.
    func candidates(
        _ requests: [Request], from source: RequestSource, _ lineages: RequestLineages?
    ) -> FoundRequests {
        var result = FoundRequests()
        var lineages = lineages
        for (index, request) in requests.enumerated() {
            guard var pending = pending(request, from: source) else { continue }
            if request.dontFilter {
                pending.lineage = lineages?.next(pending.request.identity(namespace: 0), at: index) ?? .root
            }
            add(pending, depth: request.isStep ? source.depth : source.stayDepth, to: &result)
        }
        return result
    }

    /// Most links lead where the crawl has been. Those that are plain references are dropped unparsed.
    private func add(_ links: PageLinks, from source: RequestSource, to result: inout FoundRequests) {
        let namespace = context.modules[source.module].namespace
        let hasFingerprints = context.canonicalization == .default
        let (isBaseLocal, isBaseInScope) = (isLocal(links.base), isInScope(links.base, module: source.module))
        var scratch: [UInt8] = []
        let identities = links.indices.map { index -> URLFingerprint? in
            guard hasFingerprints, let url = links.plainFingerprint(at: index, &scratch) else { return nil }
            return Request.identity(ofGet: url, namespace: namespace)
        }
        self.links.prefetch(identities)
        for index in links.indices {
            guard let identity = identities[index] else {
                guard let pending = pending(Request(links[index].url), from: source) else { continue }
                add(pending, depth: source.depth, to: &result)
                continue
            }
            if isKnown(identity, isLocal: isBaseLocal, depth: source.depth) {
                result.known += 1
            } else if let pending = pending(Request(links.target(at: index)), from: source) {
                result.found.append(candidate(pending, identity, depth: source.depth, isBaseInScope))
            }
        }
    }

    private func add(_ pending: PendingRequest, depth: Int, to result: inout FoundRequests) {
        let (identity, url) = (identity(of: pending), pending.request.url)
        if let identity, isKnown(identity, isLocal: isLocal(url), depth: depth) {
            result.known += 1
        } else {
            let isInScope = isInScope(url, module: pending.moduleIndex)
            result.found.append(candidate(pending, identity, depth: depth, isInScope))
        }
    }

    /// Whether this lane's frontier has the seen set of the URL's host, which it never has in a persistent
    /// run.
    private func isLocal(_ url: WebURL) -> Bool {
        context.durable == nil && RunContext.lane(of: url, count: peers.count) == index
    }

    /// Whether this lane can tell that a URL was found before, and on no longer way.
    private func isKnown(_ identity: URLFingerprint, isLocal: Bool, depth: Int) -> Bool {
        // Such a frontier counts the duplicate.
        if context.durable == nil { return isLocal && frontier.isKnown(identity, depth: depth) }
        // What follows it to the store's writer comes after it, so it is known from now on.
        guard let known = links.record(identity, depth: depth) else { return false }
        return context.frontierLimits.maxDepth == nil || known <= depth
    }

    /// A request in canonical form with its step; nil, and noted, when there is no such step.
    private func pending(_ request: Request, from source: RequestSource) -> PendingRequest? {
        var request = request
        var node = source.node
        if let key = request.node {
            guard let index = context.modules[source.module].nodeIndex(key) else {
                noteUnknownNode(key, context.modules[source.module], request.url)
                return nil
            }
            node = index
        }
        // What stands before an @ is not sent, and would make two URLs of one.
        request.url = request.url.withoutCredentials.canonicalized(context.canonicalization)
        var pending = PendingRequest(
            request: request, moduleIndex: source.module, nodeIndex: node, parent: source.parent)
        pending.laps = source.laps
        return pending
    }

    private func identity(of pending: PendingRequest) -> URLFingerprint? {
        guard !pending.request.dontFilter else { return nil }
        return pending.request.identity(namespace: context.modules[pending.moduleIndex].namespace)
    }

    private func isInScope(_ url: WebURL, module: Int) -> Bool {
        context.modules[module].scope.allows(url.host)
            || context.seedScope?.allows(url, module: module) == true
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
        let isInScope = isInScope(pending.request.url, module: pending.moduleIndex)
        return candidate(pending, identity(of: pending), depth: depth, isInScope)
    }

    private func candidate(
        _ pending: PendingRequest, _ identity: URLFingerprint?, depth: Int, _ isInScope: Bool
    ) -> FrontierCandidate<PendingRequest> {
        let module = pending.moduleIndex
        let (pending, depth) =
            identity != nil && isStreamedSeed(pending) ? (seed(for: pending), 0) : (pending, depth)
        var candidate = FrontierCandidate(
            url: pending.request.url, identity: identity, depth: depth,
            priority: Self.sum(pending.request.priority, context.modules[module].priority),
            scope: isInScope ? .any : context.modules[module].scope, obeysRobots: context.obeysRobots(module),
            parent: pending.parent, payload: pending)
        // A list of pages, as a sitemap is, is none itself.
        let isList = context.modules[module].nodes[pending.nodeIndex].bodyBytesMax != nil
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
