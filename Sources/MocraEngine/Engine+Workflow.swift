// What of workflows goes on beside the pages: joins at the end of a run, and inputs that wait for a person.

import MocraFastPath
import Synchronization

extension Engine {
    // MARK: The end of workflows

    /// Lets joins that still wait, and nodes that nobody started, start before the run completes.
    func watchWorkflows(_ lanes: [CrawlLane], _ context: RunContext) {
        let rest = WorkflowRest(context.modules) { context.steps.number(module: $0, node: $1) }
        let isEmpty = Atomic(false)
        // A second look at that moment finds what the first one took counted.
        let look = Mutex(())
        context.coordinator.beforeCompletion {
            let rest = rest.without(context.errorWatch.heldModules)
            switch context.storage {
            case .inMemory(let workflow):
                return look.withLock { _ in
                    // What waits for a person comes first: more may come of it.
                    var tasks = workflow.release(.due(.now())).tasks
                    if tasks.isEmpty, workflow.suspensions.waiting == 0, !rest.isEmpty {
                        tasks = workflow.takeRest(rest)
                    }
                    Self.begin(tasks.map { ($0, nil) }, lanes, context)
                    return !tasks.isEmpty
                }
            case .persistent(let durable, _):
                // The second look finds what the first one left for it: that there is nothing.
                if isEmpty.exchange(false, ordering: .relaxed) { return false }
                if rest.isEmpty, durable.suspensions.waiting == 0 { return false }
                context.coordinator.addOutstanding(1)
                durable.takeRest(rest) { tasks in
                    isEmpty.store(tasks.isEmpty, ordering: .relaxed)
                    Self.begin(tasks.map { ($0.0, $0.1) }, lanes, context)
                    // Looks again before it returns, where nothing began meanwhile.
                    context.coordinator.removeOutstanding(1)
                    isEmpty.store(false, ordering: .relaxed)
                }
                return true
            }
        }
    }

    static func begin(
        _ tasks: [(StoredTask, StoredTask.Place?)], _ lanes: [CrawlLane], _ context: RunContext
    ) {
        context.coordinator.addOutstanding(tasks.count)
        for (task, place) in tasks {
            do {
                let input = try StepInput(task, at: place, context)
                lanes[input.moduleIndex % lanes.count].post(.input(input))
            } catch {
                context.coordinator.end(
                    .failed(.store(.corrupt(path: "", reason: "a queued step input: \(error)"))))
            }
        }
    }

    // MARK: What waits for a person

    /// The inputs that wait for approval in the current run, oldest first.
    public func suspensions() async -> [Suspension] { await withDesk { await $0.suspensions() } ?? [] }

    /// Decides on a waiting input. Returns false if it no longer waits, or no run is active.
    @discardableResult
    public func decide(_ id: Suspension.ID, _ decision: Decision) async -> Bool {
        await withDesk { await $0.decide(id, decision) } ?? false
    }

    func desk(_ lanes: [CrawlLane], _ context: RunContext) -> RunDesk {
        RunDesk(
            suspensions: {
                let held = await Self.held(context)
                return held.keys.sorted().compactMap { number in
                    held[number].map { input in
                        let names = context.steps.names(input.task.node)
                        return input.suspension(number, module: names.module, node: names.node)
                    }
                }
            },
            decide: { number, decision in
                await withCheckedContinuation { continuation in
                    Self.release(.one(number, decision), lanes, context) { isFound in
                        continuation.resume(returning: isFound)
                    }
                }
            }, letters: context.durable?.frontier.letters,
            requeue: { ids throws(StoreError) in try await Self.requeue(ids, lanes, context) },
            removeLetters: { ids throws(StoreError) in
                guard let durable = context.durable else { return nil }
                return try await durable.frontier.letters.remove(ids, by: durable.writer)
            },
            loops: {
                // Nobody waits for a lane that a module has taken.
                await context.laneWatch.unlessStuck { await Self.statistics(of: lanes) } ?? []
            },
            hosts: { query in
                await context.laneWatch.unlessStuck { await Self.hosts(query, lanes) } ?? []
            }, order: { orders in for lane in lanes { lane.post(.orders(orders)) } },
            fallbackGates: { module, resets throws(StoreError) in
                try await context.durable?.fallbackGates(of: module, resets: resets)
            },
            add: { request throws(StoreError) in try await Self.add(request, lanes, context) },
            part: Self.partDesk(lanes, context))
    }

    private static func held(_ context: RunContext) async -> [Int: HeldInput] {
        do throws(StoreError) {
            switch context.storage {
            case .inMemory(let workflow): return workflow.held()
            case .persistent(let durable, _): return try await durable.held()
            }
        } catch {
            context.coordinator.end(.failed(.store(error)))
            return [:]
        }
    }

    /// Lets inputs go on. `then` hears whether the one that was named waited.
    private static func release(
        _ choice: HeldChoice, _ lanes: [CrawlLane], _ context: RunContext,
        then: @escaping @Sendable (Bool) -> Void = { _ in }
    ) {
        // The run is not to complete between the decision and what comes of it; after its end that would not
        // begin any more.
        guard context.coordinator.addOutstandingFromOutside() else { return then(false) }
        switch context.storage {
        case .inMemory(let workflow):
            let release = workflow.release(choice)
            begin(release.tasks.map { ($0, nil) }, lanes, context)
            settle(release, context)
            context.coordinator.removeOutstanding(1)
            then(release.isFound)
        case .persistent(let durable, _):
            durable.release(choice) { release, tasks in
                begin(tasks.map { ($0.0, $0.1) }, lanes, context)
                if let release { settle(release, context) }
                context.coordinator.removeOutstanding(1)
                then(release?.isFound ?? false)
            }
        }
    }

    /// Nobody waits for these any more.
    private static func settle(_ release: HeldRelease, _ context: RunContext) {
        guard context.waitsForDecisions else { return }
        context.coordinator.removeOutstanding(release.tasks.count + release.rejected)
    }

    /// Once a second, until it is cancelled: tells that the run is alive, and decides for those who did not
    /// in time.
    func watchSuspensions(_ lanes: [CrawlLane], _ context: RunContext) -> Task<Void, Never> {
        Task {
            while !Task.isCancelled {
                context.storage.heartbeat()
                if context.storage.suspensions.isDue(at: .now()) {
                    Self.release(.due(.now()), lanes, context)
                }
                // Cancelled, it does not sleep, and the loop ends.
                try? await Task.sleep(for: .seconds(1))
            }
        }
    }
}
