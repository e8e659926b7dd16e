import MocraFastPath
import Synchronization

/// Turns a lane's step inputs into requests.
///
/// Isolation: the lane that owns it.
final class RequestGenerator {
    private let context: RunContext
    private let lane: any DownloadLane
    private let policy: CommitPolicy
    private let statistics: LaneStatistics
    private let load: LaneLoad
    private let control: LaneControl
    private let calls: ModuleCalls
    private let retries: LaneRetries
    private let inputs: LaneInputs
    private let commitPath: any CommitPath
    /// The holds of inputs that a stop has interrupted. The run must not count as completed.
    private var interrupted: [RunHold] = []

    init(_ parts: LaneParts, _ inputs: LaneInputs, _ commitPath: any CommitPath) {
        context = parts.context
        lane = parts.lane
        policy = parts.policy
        statistics = parts.statistics
        load = parts.load
        control = parts.control
        calls = parts.calls
        retries = parts.retries
        self.inputs = inputs
        self.commitPath = commitPath
    }

    /// Passes an input to its step, and queues the requests.
    @inline(never)
    func generate(_ input: StepInput) async {
        let module = context.modules[input.moduleIndex]
        let node = module.nodes[input.nodeIndex]
        context.telemetry.events.tell(.node(node.key, module: module.name))
        await beginCall(input)
        defer {
            if !load.workers.isAbandoned(LaneWorker.number), inputs.endStream(of: input) { control.pump() }
        }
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
                // The step may call its outlet from any thread.
                let generator = control.bind(self)
                let outlet = RequestOutlet { batch in
                    let isLate = hasIdled.load(ordering: .relaxed)
                    let offset = sent.add(batch.count, ordering: .relaxed).oldValue
                    try await generator.run {
                        var input = input
                        input.hasIdled = isLate
                        try await $0.pass(
                            batch, of: input, RequestLineages(parent: identity, streamOffset: offset))
                    }
                }
                outlet.awaitIdle = {
                    hasIdled.store(true, ordering: .relaxed)
                    try await generator.run { try await $0.waitUntilIdle(input) }
                }
                try await stream(input.value, place, outlet)
                requests = outlet.takeRest()
                lineages = RequestLineages(parent: identity, streamOffset: sent.load(ordering: .relaxed))
            } else {
                requests = try await node.generate(input.value, place)
            }
            guard calls.end() else { return }
            if control.isAborted { return }
            if let seeds = module.taskRules.streamedSeeds, isOwnStart(input),
                context.seeds.claimSeedFeed(module: input.moduleIndex)
            {
                guard await enqueue(requests, of: input, lineages, isLast: false),
                    await enqueue(seeds, of: input, lineages)
                else { return interrupted.append(input.hold) }
                requests = []
            }
            guard await enqueue(requests, of: input, lineages, isLast: true) else {
                return interrupted.append(input.hold)
            }
        } catch {
            guard calls.end() else { return }
            // The error may be the step's reaction to its cancellation. A persistent run still has the input.
            if control.isClosing || error is CancellationError && context.coordinator.isRoomClosed {
                return interrupted.append(input.hold)
            }
            if error is CancellationError, node.stream != nil, !isWanted(input) {
                return input.hold.release()
            }
            return inputFailed(input, .generate, "generate failed: \(error)")
        }
        input.hold.release()
    }

    /// Queues a batch of a streaming step's requests, and returns once the frontier has capacity for more.
    ///
    /// Errors: `CancellationError` if this process wants no more of them.
    private func pass(_ requests: [Request], of input: StepInput, _ lineages: RequestLineages) async throws {
        // The wait is not the module's time.
        guard calls.end() else { throw CancellationError() }
        let wantsMore = await take(requests, of: input, lineages)
        // The step's handling of the error needs a deadline too.
        await beginCall(input)
        if !wantsMore { throw CancellationError() }
    }

    private func waitUntilIdle(_ input: StepInput) async throws {
        // Another worker takes this one's place.
        load.workers.streamingCount += 1
        control.pump()
        await context.coordinator.waitForRoom(outstandingMax: 0)
        load.workers.streamingCount -= 1
        guard !context.coordinator.isRoomClosed, isWanted(input)
        else { throw CancellationError() }
    }

    /// Queues a streamed batch and waits for frontier capacity. Returns whether more requests are wanted.
    private func take(_ requests: [Request], of input: StepInput, _ lineages: RequestLineages) async -> Bool {
        guard !control.isStopping, !context.errorWatch.isHeld(input.moduleIndex),
            await enqueue(requests, of: input, lineages, isLast: false)
        else { return false }
        // Another worker takes this one's place.
        load.workers.streamingCount += 1
        control.pump()
        await context.coordinator.waitForRoom(
            outstandingMax: context.limits.bufferedURLsMax * context.limits.laneCount)
        load.workers.streamingCount -= 1
        return !control.isStopping && isWanted(input)
    }

    /// Admits a module's streamed seeds. False if that was interrupted; the start input then stays stored.
    ///
    /// A file does not wait for the frontier to shrink, which would starve the hosts at its end. The feed
    /// runs outside the module's turn, so that a kill does not count as a crash of the start input.
    private func enqueue(
        _ seeds: StreamedSeeds, of input: StepInput, _ lineages: RequestLineages
    ) async -> Bool {
        let module = context.modules[input.moduleIndex]
        let feed = SeedFeed(seeds, of: module, progress: context.seeds.progress, durable: context.durable)
        // Another worker takes this one's place.
        load.workers.streamingCount += 1
        defer { load.workers.streamingCount -= 1 }
        control.pump()
        do {
            while let requests = try await feed.next() {
                control.preconditionIsolated()
                // The disk is nearly full. Only a closing lane cancels the sleep, and it is stopping then.
                while context.storage.isPaused, !control.isStopping {
                    try? await Task.sleep(for: .milliseconds(100))
                }
                if control.isStopping { return false }
                guard isWanted(input) else {
                    input.hold.release()
                    return false
                }
                guard !requests.isEmpty else { continue }
                guard await enqueue(requests, of: input, lineages, isLast: false) else {
                    return false
                }
                feed.saveCheckpoint()
                if let most = feed.backlogMax { await context.coordinator.waitForRoom(outstandingMax: most) }
            }
            return !control.isAborted
        } catch let error as StoreError {
            context.coordinator.end(.failed(.store(error)))
        } catch {
            inputFailed(input, .generate, "generate failed: \(error)")
        }
        return false
    }

    /// Whether requests of an input may still be fetched in this process.
    private func isWanted(_ input: StepInput) -> Bool {
        let isRefused = policy.pageBudget == .filtersRest && context.budgets.isPageBudgetUsed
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
        if module.taskRules.streamedSeeds?.pipe != nil, !module.hasPrivateValues {
            return Set(requests.lazy.filter { !$0.url.host.contains(".") }.map(\.url.origin))
        }
        let origins = requests.lazy.map(\.url.origin)
        guard let index = module.scope.seedIndex else { return Set(origins) }
        return Set(origins.filter { !index.contains(origin: $0) })
    }

    /// Sends an input's requests to the frontier. Returns false if the run fails or stops first.
    private func enqueue(
        _ requests: [Request], of input: StepInput, _ lineages: RequestLineages, isLast: Bool
    ) async -> Bool {
        let origins = startOrigins(of: requests, input)
        if !origins.isEmpty { context.seeds.addStartOrigins(origins, module: input.moduleIndex) }
        return await commitPath.enqueue(
            requests, of: input, lineages, origins: origins, isLast: isLast)
    }

    /// Retries an input whose step failed, or ends it once it has no retries left.
    func inputFailed(_ input: StepInput, _ kind: ErrorKind, _ reason: String) {
        let module = context.modules[input.moduleIndex]
        statistics.countModuleError(kind, module, node: input.nodeIndex)
        let message = "module \"\(module.name)\", step \"\(module.nodes[input.nodeIndex].key)\": \(reason)"
        let (url, random) = (input.parent?.href ?? "", retries.random.next())
        var facts = FailureFacts(kind)
        facts.phase = .generate
        facts.host = input.parent.map { String($0.host) } ?? ""
        facts.retriesSoFar = input.retries
        let decision = retries.classifier.errors.failed(facts, random: random, at: .now())
        if case .retry(let afterMs, _) = decision.step {
            var again = input
            again.retries += 1
            statistics.counters.retries += 1
            statistics.meter.count(.retry(module: module.name, .generate, kind))
            if decision.alert { statistics.note(url: url, kind: kind.rawValue, message) }
            let bound: LaneBound<LaneInputs> = control.bind(inputs)
            _ = lane.setAlarm(at: LoopInstant.now().advanced(byMs: afterMs)) { [again] in
                bound.use { $0.start(again) }
            }
            return
        }
        statistics.note(url: url, kind: kind.rawValue, message)
        commitPath.fail(input, kind, message)
        input.hold.release()
    }

    /// Sets the crash mark and starts the deadline, before the calling worker passes an input to its module.
    private func beginCall(_ input: StepInput) async {
        let slot = await calls.mark(input)
        calls.deadlines.begin(.input(input, mark: slot))
    }
}
