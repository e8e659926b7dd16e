import MocraFastPath
import Synchronization

/// Queues a lane's step inputs, and turns them into requests.
///
/// Isolation: the lane that owns it.
final class RequestGenerator {
    private let context: RunContext
    private var inputs = StepInputQueue()
    /// The holds of inputs that a stop has interrupted. The run must not count as completed.
    private var interrupted: [RunHold] = []

    init(_ context: RunContext) { self.context = context }

    // MARK: The queue

    /// Whether `next` may return an input.
    var hasNext: Bool { inputs.hasNext }

    func add(_ input: StepInput) {
        let isStreaming = isStreaming(input)
        if isStreaming { context.coordinator.addStreams(1) }
        inputs.add(input, isStreaming: isStreaming)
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

    // MARK: Generating

    /// Passes an input to its step, and queues the requests.
    @inline(never)
    func generate(_ input: StepInput, on lane: isolated CrawlLane) async {
        let module = context.modules[input.moduleIndex]
        let node = module.nodes[input.nodeIndex]
        context.telemetry.events.tell(.node(node.key, module: module.name))
        await beginCall(input, on: lane)
        defer { if !lane.workers.isAbandoned(LaneWorker.number), endStream(of: input) { lane.pump() } }
        do {
            let place = GenerateContext(
                run: context.run, module: module.name, node: node.key, depth: input.depth,
                moduleCache: context.plan.cache)
            var requests: [Request]
            let identity = input.lineage.applied(to: module.stepIdentities[input.nodeIndex])
            var lineages = RequestLineages(parent: identity)
            if let stream = node.stream {
                let sent = Atomic(0)
                let hasIdled = Atomic(false)
                let outlet = RequestOutlet { batch in
                    var input = input
                    input.hasIdled = hasIdled.load(ordering: .relaxed)
                    let offset = sent.add(batch.count, ordering: .relaxed).oldValue
                    try await Self.pass(
                        batch, of: input, RequestLineages(parent: identity, streamOffset: offset), on: lane)
                }
                outlet.awaitIdle = {
                    hasIdled.store(true, ordering: .relaxed)
                    try await Self.waitUntilIdle(input, on: lane)
                }
                try await stream(input.value, place, outlet)
                requests = outlet.takeRest()
                lineages = RequestLineages(parent: identity, streamOffset: sent.load(ordering: .relaxed))
            } else {
                requests = try await node.generate(input.value, place)
            }
            guard lane.endCall() else { return }
            if lane.isAborted { return }
            if let seeds = module.taskRules.streamedSeeds, isOwnStart(input),
                context.seeds.claimSeedFeed(module: input.moduleIndex)
            {
                guard await enqueue(requests, of: input, lineages, isLast: false, on: lane),
                    await enqueue(seeds, of: input, lineages, on: lane)
                else { return interrupted.append(input.hold) }
                requests = []
            }
            guard await enqueue(requests, of: input, lineages, isLast: true, on: lane) else {
                return interrupted.append(input.hold)
            }
        } catch {
            guard lane.endCall() else { return }
            // The error may be the step's reaction to its cancellation. A persistent run still has the input.
            if lane.isClosing || error is CancellationError && context.coordinator.isRoomClosed {
                return interrupted.append(input.hold)
            }
            if error is CancellationError, node.stream != nil, !isWanted(input, on: lane) {
                return input.hold.release()
            }
            return inputFailed(input, .generate, "generate failed: \(error)", on: lane)
        }
        input.hold.release()
    }

    /// Queues a batch of a streaming step's requests, and returns once the frontier has capacity for more.
    ///
    /// Errors: `CancellationError` if this process wants no more of them.
    private static func pass(
        _ requests: [Request], of input: StepInput, _ lineages: RequestLineages, on lane: isolated CrawlLane
    ) async throws {
        // The wait is not the module's time.
        guard lane.endCall() else { throw CancellationError() }
        let wantsMore = await lane.generator.take(requests, of: input, lineages, on: lane)
        // The step's handling of the error needs a deadline too.
        await lane.generator.beginCall(input, on: lane)
        if !wantsMore { throw CancellationError() }
    }

    private static func waitUntilIdle(_ input: StepInput, on lane: isolated CrawlLane) async throws {
        // Another worker takes this one's place.
        lane.workers.streamingCount += 1
        lane.pump()
        await lane.context.coordinator.waitForRoom(outstandingMax: 0)
        lane.workers.streamingCount -= 1
        guard !lane.context.coordinator.isRoomClosed, lane.generator.isWanted(input, on: lane)
        else { throw CancellationError() }
    }

    /// Queues a streamed batch and waits for frontier capacity. Returns whether more requests are wanted.
    private func take(
        _ requests: [Request], of input: StepInput, _ lineages: RequestLineages, on lane: isolated CrawlLane
    ) async -> Bool {
        guard !lane.isStopping, !context.errorWatch.isHeld(input.moduleIndex),
            await enqueue(requests, of: input, lineages, isLast: false, on: lane)
        else { return false }
        // Another worker takes this one's place.
        lane.workers.streamingCount += 1
        lane.pump()
        await context.coordinator.waitForRoom(
            outstandingMax: context.limits.bufferedURLsMax * lane.peers.count)
        lane.workers.streamingCount -= 1
        return !lane.isStopping && isWanted(input, on: lane)
    }

    /// Admits a module's streamed seeds. False if that was interrupted; the start input then stays stored.
    ///
    /// A file does not wait for the frontier to shrink, which would starve the hosts at its end. The feed
    /// runs outside the module's turn, so that a kill does not count as a crash of the start input.
    private func enqueue(
        _ seeds: StreamedSeeds, of input: StepInput, _ lineages: RequestLineages, on lane: isolated CrawlLane
    ) async -> Bool {
        let module = context.modules[input.moduleIndex]
        let feed = SeedFeed(seeds, of: module, progress: context.seeds.progress, durable: context.durable)
        // Another worker takes this one's place.
        lane.workers.streamingCount += 1
        defer { lane.workers.streamingCount -= 1 }
        lane.pump()
        do {
            while let requests = try await feed.next() {
                lane.preconditionIsolated()
                // The disk is nearly full. Only a closing lane cancels the sleep, and it is stopping then.
                while context.storage.isPaused, !lane.isStopping {
                    try? await Task.sleep(for: .milliseconds(100))
                }
                if lane.isStopping { return false }
                guard isWanted(input, on: lane) else {
                    input.hold.release()
                    return false
                }
                guard !requests.isEmpty else { continue }
                guard await enqueue(requests, of: input, lineages, isLast: false, on: lane) else {
                    return false
                }
                feed.saveCheckpoint()
                if let most = feed.backlogMax { await context.coordinator.waitForRoom(outstandingMax: most) }
            }
            return !lane.isAborted
        } catch let error as StoreError {
            context.coordinator.end(.failed(.store(error)))
        } catch {
            inputFailed(input, .generate, "generate failed: \(error)", on: lane)
        }
        return false
    }

    /// Whether requests of an input may still be fetched in this process.
    private func isWanted(_ input: StepInput, on lane: isolated CrawlLane) -> Bool {
        let isRefused = lane.policy.pageBudget == .filtersRest && context.budgets.isPageBudgetUsed
        return !isRefused && !context.errorWatch.isHeld(input.moduleIndex)
    }

    /// Whether an input yields the module's own seeds, as opposed to those of a task.
    private func isOwnStart(_ input: StepInput) -> Bool {
        input.parent == nil && input.nodeIndex == 0
            && context.modules[input.moduleIndex].taskStep == nil
    }

    /// The seed origins among an input's requests, which may receive the module's credentials.
    private func startOrigins(of requests: [Request], _ input: StepInput) -> Set<String> {
        guard isOwnStart(input), !input.hasIdled else { return [] }
        let module = context.modules[input.moduleIndex]
        // A pipe may never end. Without credentials, only the search domains depend on its origins.
        if module.taskRules.streamedSeeds?.pipe != nil, !module.hasCredentials {
            return Set(requests.lazy.filter { !$0.url.host.contains(".") }.map(\.url.origin))
        }
        let origins = requests.lazy.map(\.url.origin)
        guard let index = module.scope.seedIndex else { return Set(origins) }
        return Set(origins.filter { !index.contains(origin: $0) })
    }

    /// Sends an input's requests to the frontier. Returns false if the run fails or stops first.
    private func enqueue(
        _ requests: [Request], of input: StepInput, _ lineages: RequestLineages, isLast: Bool,
        on lane: isolated CrawlLane
    ) async -> Bool {
        let origins = startOrigins(of: requests, input)
        if !origins.isEmpty { context.seeds.addStartOrigins(origins, module: input.moduleIndex) }
        return await lane.commitPath.enqueue(
            requests, of: input, lineages, origins: origins, isLast: isLast, on: lane)
    }

    /// Retries an input whose step failed, or ends it once it has no retries left.
    func inputFailed(_ input: StepInput, _ kind: ErrorKind, _ reason: String, on lane: isolated CrawlLane) {
        let module = context.modules[input.moduleIndex]
        lane.statistics.countModuleError(kind, module, node: input.nodeIndex)
        let message = "module \"\(module.name)\", step \"\(module.nodes[input.nodeIndex].key)\": \(reason)"
        let (url, random) = (input.parent?.href ?? "", lane.random.next())
        var facts = FailureFacts(kind)
        facts.phase = .generate
        facts.host = input.parent.map { String($0.host) } ?? ""
        facts.retriesSoFar = input.retries
        let decision = lane.classifier.errors.failed(facts, random: random, at: .now())
        if case .retry(let afterMs, _) = decision.step {
            var again = input
            again.retries += 1
            lane.statistics.counters.retries += 1
            lane.statistics.meter.count(.retry(module: module.name, .generate, kind))
            if decision.alert { lane.statistics.note(url: url, kind: kind.rawValue, message) }
            _ = lane.lane.setAlarm(at: LoopInstant.now().advanced(byMs: afterMs)) { [weak lane, again] in
                lane?.assumeIsolated { $0.start(again) }
            }
            return
        }
        lane.statistics.note(url: url, kind: kind.rawValue, message)
        lane.commitPath.fail(input, kind, message, on: lane)
        input.hold.release()
    }

    /// Sets the crash mark and starts the deadline, before the calling worker passes an input to its module.
    private func beginCall(_ input: StepInput, on lane: isolated CrawlLane) async {
        var slot: Int?
        if let task = input.task, context.modules[input.moduleIndex].external == nil {
            slot = await lane.store?.marks.set(.task(task.sequence), deaths: input.deaths)
        }
        lane.deadlines.begin(.input(input, mark: slot))
    }
}
