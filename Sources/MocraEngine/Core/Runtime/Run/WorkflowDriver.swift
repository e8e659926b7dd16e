import MocraFastPath
import Synchronization

/// Starts the step inputs that no page starts: joins that are still open at the end of a run, and inputs that
/// waited for approval.
package struct WorkflowDriver: Sendable {
    let lanes: [CrawlLane]
    let context: RunContext

    /// The joins and steps that start when nothing else is left.
    var rest: IdleSteps { IdleSteps(context.modules) { context.steps.number(module: $0, node: $1) } }

    /// Gives each module of an in-memory run its start input. The caller has work outstanding.
    package func startModules() {
        for (index, module) in context.modules.enumerated() {
            let input = StepInput(
                hold: RunHold(context.coordinator), moduleIndex: index, nodeIndex: module.start.node,
                value: module.start.input, depth: 0)
            // Posted, because an earlier module may have blocked the lane's thread.
            lanes[index % lanes.count].post(.input(input))
        }
    }

    /// Sends inputs to their lanes. All are outstanding before the first can finish.
    func begin(_ tasks: [(StoredStepInput, StoredStepInput.Position?)]) {
        var inputs: [StepInput] = []
        for (task, place) in tasks {
            do {
                inputs.append(try StepInput(task, at: place, context))
            } catch {
                context.coordinator.end(
                    .failed(.store(.corrupt(path: "", reason: "a queued step input: \(error)"))))
            }
        }
        for input in inputs { lanes[input.moduleIndex % lanes.count].post(.input(input)) }
    }

    // MARK: The end of a run

    /// Makes the run start `rest` before it completes, and then its features' remaining work.
    ///
    /// - Parameter onIdle: As in `RunOptions`.
    func startRestBeforeCompletion(_ features: [any Feature], _ onIdle: (@Sendable () -> Bool)?) {
        let rest = rest
        let isEmpty = Atomic(false)
        // A concurrent check must find the inputs of the first one counted.
        let check = Mutex(())
        let continuesPass: @Sendable () -> Bool = { features.contains { $0.continueRun() } }
        context.coordinator.beforeCompletion {
            let rest = rest.without(context.errorWatch.heldModules)
            switch context.storage {
            case .inMemory(let workflow):
                let hasBegun = check.withLock { _ in
                    // Approvals come first, because more parts may follow from them.
                    var tasks = workflow.release(.due(.now())).tasks
                    if tasks.isEmpty, workflow.suspensions.waiting == 0, !rest.isEmpty {
                        tasks = workflow.takeRest(rest)
                    }
                    begin(tasks.map { ($0, nil) })
                    return !tasks.isEmpty
                }
                return hasBegun || onIdle?() == true
            case .persistent(let durable, _):
                if isEmpty.exchange(false, ordering: .relaxed) { return continuesPass() }
                if rest.isEmpty, durable.suspensions.waiting == 0 { return continuesPass() }
                let hold = RunHold(context.coordinator)
                durable.steps.takeRest(rest) { tasks in
                    isEmpty.store(tasks.isEmpty, ordering: .relaxed)
                    begin(tasks.map { ($0.0, $0.1) })
                    // If nothing began, this repeats the check, which then finds `isEmpty`.
                    hold.release()
                    isEmpty.store(false, ordering: .relaxed)
                }
                return true
            }
        }
    }

    // MARK: Approvals

    /// The inputs that wait for approval, oldest first.
    package func suspensions() async -> [Suspension] {
        let held: [Int: HeldInput]
        do throws(StoreError) {
            switch context.storage {
            case .inMemory(let workflow): held = workflow.held()
            case .persistent(let durable, _): held = try await durable.steps.held()
            }
        } catch {
            context.coordinator.end(.failed(.store(error)))
            return []
        }
        return held.sorted { $0.key < $1.key }.map { number, input in
            let names = context.steps.names(input.task.node)
            return input.suspension(number, module: names.module, node: names.node)
        }
    }

    /// Returns whether the input was waiting.
    package func decide(_ id: Suspension.ID, _ decision: Decision) async -> Bool {
        await withCheckedContinuation { continuation in
            release(.one(id, decision)) { continuation.resume(returning: $0) }
        }
    }

    /// Applies the default decision to the inputs whose approval has timed out.
    func releaseExpired() {
        if context.storage.suspensions.isDue(at: .now()) { release(.due(.now())) }
    }

    /// `then` receives whether the named input was waiting.
    private func release(_ choice: HeldChoice, then: @escaping @Sendable (Bool) -> Void = { _ in }) {
        // The run must not complete between the decision and the start of its input.
        guard let hold = RunHold(fromOutside: context.coordinator) else { return then(false) }
        @Sendable func finish(
            _ release: HeldRelease?, _ tasks: [(StoredStepInput, StoredStepInput.Position?)]
        ) {
            begin(tasks)
            hold.release()
            then(release?.isFound ?? false)
        }
        switch context.storage {
        case .inMemory(let workflow):
            let release = workflow.release(choice)
            finish(release, release.tasks.map { ($0, nil) })
        case .persistent(let durable, _):
            durable.steps.release(choice) { release, tasks in finish(release, tasks.map { ($0.0, $0.1) }) }
        }
    }
}
