import MocraFastPath
import Synchronization

/// The result of adding join parts and followers to a `WorkflowTable`: the step inputs that start now.
struct WorkflowStart: Sendable {
    var tasks: [StoredStepInput] = []
    /// Parts that arrived after their join had started.
    var late = 0
}

extension WorkflowTable {
    /// Adds join parts, and starts the followers (steps without input) that have not started in this run.
    mutating func take(
        _ parts: [JoinPart], _ followers: [StoredStepInput]
    ) throws(StoreError) -> WorkflowStart {
        var result = WorkflowStart()
        for part in parts {
            switch try add(part) {
            case .waits: break
            case .opens(let task): result.tasks.append(task)
            case .late: result.late += 1
            }
        }
        for follower in followers where try start(follower.node) { result.tasks.append(follower) }
        return result
    }

    /// The inputs to start when the run has no other work: for each module, those of the first step that has
    /// open joins or has never started. Later steps must wait, since this one may send them parts.
    mutating func takeRest(_ joins: [OpenJoin.ID], _ rest: IdleSteps) throws(StoreError)
        -> [StoredStepInput]
    {
        // The parts of a step that is no longer registered stay in the table.
        let places = Dictionary(grouping: joins, by: \.node)
        var tasks: [StoredStepInput] = []
        for module in rest.modules {
            let count = tasks.count
            for node in module where tasks.count == count {
                guard let rule = node.join else {
                    guard try start(node.number) else { continue }
                    tasks.append(
                        StoredStepInput(
                            node: node.number, depth: 0, parent: nil, input: StoredStepInput.noInput))
                    continue
                }
                for place in places[node.number] ?? [] {
                    if let task = try openRest(place, rule) { tasks.append(task) }
                }
            }
        }
        return tasks
    }
}

/// The steps that may start when a run has no other work: joins, and steps without input.
struct IdleSteps: Sendable {
    struct Node: Sendable {
        /// The step's number in the table's rows.
        var number: Int
        /// Nil for a step without input, which starts once.
        var join: JoinRule?
    }

    /// By module, in topological order.
    var modules: [[Node]] = []

    init(_ modules: [CompiledModule], number: (Int, Int) -> Int) {
        for (index, module) in modules.enumerated() {
            self.modules.append(
                module.graph.order.dropFirst().compactMap { place in
                    let node = module.nodes[place]
                    guard node.join != nil || (node.takesNoInput && module.followsStart(place)) else {
                        return nil
                    }
                    return Node(number: number(index, place), join: node.join?.rule)
                })
        }
    }

    /// True for most workflows.
    var isEmpty: Bool { modules.allSatisfy(\.isEmpty) }
    var hasJoins: Bool { modules.contains { $0.contains { $0.join != nil } } }

    /// A copy without the steps of these modules.
    func without(_ held: Set<Int>) -> IdleSteps {
        var rest = self
        for module in held { rest.modules[module] = [] }
        return rest
    }
}

/// The joins, gates and approvals of an in-memory run, shared by its lanes.
package final class WorkflowKeeper: Sendable {
    let suspensions = SuspensionMeter()
    private let rows = Mutex(WorkflowMemory())

    func take(_ parts: [JoinPart], _ followers: [StoredStepInput]) -> WorkflowStart {
        change { rows throws(StoreError) in try rows.take(parts, followers) }
    }

    func fallBack(_ node: Int, _ page: URLFingerprint, from begun: LoopInstant) -> FallbackStep {
        change { rows throws(StoreError) in
            try rows.fallBack(node, page, from: begun.nanoseconds, now: LoopInstant.now().nanoseconds)
        }
    }

    /// Complexity: O(rows).
    func takeRest(_ rest: IdleSteps) -> [StoredStepInput] {
        change { rows throws(StoreError) in try rows.takeRest(rows.openJoins, rest) }
    }

    func hold(_ inputs: [HeldInput]) {
        change { [suspensions] rows throws(StoreError) in
            for input in inputs { try rows.hold(input) }
            suspensions.began(inputs)
        }
    }

    /// Complexity: O(rows).
    func release(_ choice: HeldChoice) -> HeldRelease {
        change { [suspensions] rows throws(StoreError) in
            let release: HeldRelease
            switch choice {
            case .one(let number, let decision): release = try rows.release(number, decision)
            case .due(let now):
                if suspensions.waiting == 0 { return HeldRelease() }
                release = try rows.releaseDue(at: now, of: rows.heldNumbers) { _ in true }
            }
            suspensions.ended(release, of: choice, countsRejected: true)
            return release
        }
    }

    /// Complexity: O(rows).
    func held() -> [Int: HeldInput] {
        change { rows throws(StoreError) in
            var held: [Int: HeldInput] = [:]
            for number in rows.heldNumbers { held[number] = try rows.held(number) }
            return held
        }
    }

    private func change<Result: Sendable>(
        _ body: @Sendable (inout WorkflowMemory) throws(StoreError) -> Result
    ) -> Result {
        rows.withLock { rows in
            do throws(StoreError) {
                return try body(&rows)
            } catch {
                preconditionFailure("rows in memory are as they were written: \(error)")
            }
        }
    }
}
