import MocraFastPath

/// The steps of a module.
///
/// List them in order, or connect them with `-->`:
/// ```swift
/// Workflow { List(); Detail() }
/// Workflow { List() --> [Detail(), Reviews()] --> Merge() }
/// ```
/// The run starts with the first step. `NodeOutput.next` passes work along an edge or, in a workflow without
/// edges, to any later step. A step that appears in several edges is one step.
public struct Workflow: Sendable {
    package let nodes: [ErasedNode]
    /// Nil for a plain list, in which each step may lead to any later one.
    package let arrows: [WorkflowArrow]?

    /// Creates a workflow from the steps and edges in the closure. If any line has an edge, steps are
    /// connected only by edges, and not by their order.
    public init(@WorkflowBuilder _ steps: () -> WorkflowStep) {
        let all = steps()
        nodes = all.nodes
        arrows = all.arrows.isEmpty ? nil : all.arrows
    }

    package init(nodes: [ErasedNode], arrows: [WorkflowArrow]? = nil) {
        self.nodes = nodes
        self.arrows = arrows
    }
}

/// An edge between two steps, given as indices into `Workflow.nodes`.
package struct WorkflowArrow: Sendable, Hashable {
    package var from: Int
    package var to: Int

    package init(from: Int, to: Int) {
        self.from = from
        self.to = to
    }
}

/// A partly built workflow: its steps, its edges, and the steps from which the next `-->` leads.
public struct WorkflowStep: Sendable {
    fileprivate(set) var nodes: [ErasedNode] = []
    fileprivate(set) var arrows: [WorkflowArrow] = []
    fileprivate var ends: [Int] = []

    fileprivate init() {}

    fileprivate init(_ nodes: [any Node]) {
        ends = nodes.map { add(ErasedNode($0)) }
    }

    /// Returns the step's index. It is appended unless a step with the same key and type exists.
    private mutating func add(_ node: ErasedNode) -> Int {
        if let known = nodes.firstIndex(where: { $0.key == node.key && $0.type == node.type }) {
            return known
        }
        nodes.append(node)
        return nodes.count - 1
    }

    fileprivate mutating func add(_ other: WorkflowStep, isDrawn: Bool) {
        // Without edges, a repeated step is an error. It is kept so that validation finds its key twice.
        let places = other.nodes.map { node in
            if isDrawn { return add(node) }
            nodes.append(node)
            return nodes.count - 1
        }
        arrows += other.arrows.map { WorkflowArrow(from: places[$0.from], to: places[$0.to]) }
        ends = other.ends.map { places[$0] }
    }

    fileprivate func leading(to next: WorkflowStep) -> WorkflowStep {
        var all = self
        let starts = ends
        all.add(next, isDrawn: true)
        for start in starts {
            for end in all.ends where !all.arrows.contains(WorkflowArrow(from: start, to: end)) {
                all.arrows.append(WorkflowArrow(from: start, to: end))
            }
        }
        return all
    }
}

/// Collects the steps in the closure of a `Workflow`.
@resultBuilder
public enum WorkflowBuilder {
    /// Wraps a single step.
    public static func buildExpression(_ node: some Node) -> WorkflowStep { WorkflowStep([node]) }
    /// Accepts steps that are connected with `-->`.
    public static func buildExpression(_ step: WorkflowStep) -> WorkflowStep { step }
    /// Merges the lines of the closure.
    public static func buildBlock(_ steps: WorkflowStep...) -> WorkflowStep {
        let isDrawn = steps.contains { !$0.arrows.isEmpty }
        return steps.reduce(into: WorkflowStep()) { all, step in all.add(step, isDrawn: isDrawn) }
    }
}

precedencegroup WorkflowArrowPrecedence {
    associativity: left
    higherThan: AssignmentPrecedence
}

infix operator --> : WorkflowArrowPrecedence

/// Adds an edge from one step to another.
public func --> (from: any Node, to: any Node) -> WorkflowStep {
    WorkflowStep([from]).leading(to: WorkflowStep([to]))
}

/// Adds an edge from one step to each of several.
public func --> (from: any Node, to: [any Node]) -> WorkflowStep {
    WorkflowStep([from]).leading(to: WorkflowStep(to))
}

/// Adds an edge from each of several steps to one.
public func --> (from: [any Node], to: any Node) -> WorkflowStep {
    WorkflowStep(from).leading(to: WorkflowStep([to]))
}

/// Adds an edge from each step at the end of a chain to one more.
public func --> (from: WorkflowStep, to: any Node) -> WorkflowStep {
    from.leading(to: WorkflowStep([to]))
}

/// Adds an edge from each step at the end of a chain to each of several more.
public func --> (from: WorkflowStep, to: [any Node]) -> WorkflowStep {
    from.leading(to: WorkflowStep(to))
}
