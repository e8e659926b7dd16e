// The nodes of a module and the arrows between them, with their types erased.
// Must not know how a node is run; whether the drawing makes sense is WorkflowGraph's matter.

import MocraFastPath

/// The steps of a module.
///
/// One after the other, or as the arrows say:
/// ```swift
/// Workflow { List(); Detail() }
/// Workflow { List() --> [Detail(), Reviews()] --> Merge() }
/// ```
/// The run starts with the first node. A step passes work on with `NodeOutput.next`: to a node that an arrow
/// leads to, or, without arrows, to any node further down. A node that stands in several places is one node.
public struct Workflow: Sendable {
    let nodes: [ErasedNode]
    /// Nil: each node leads to those below it.
    let arrows: [WorkflowArrow]?

    /// The nodes and arrows between the braces. Of several lines with arrows each adds its own; a node
    /// without one then stands alone.
    public init(@WorkflowBuilder _ steps: () -> WorkflowStep) {
        let all = steps()
        nodes = all.nodes
        arrows = all.arrows.isEmpty ? nil : all.arrows
    }

    init(nodes: [ErasedNode], arrows: [WorkflowArrow]? = nil) {
        self.nodes = nodes
        self.arrows = arrows
    }
}

/// From one node to another, by their places in the list of nodes.
struct WorkflowArrow: Sendable, Hashable {
    var from: Int
    var to: Int
}

/// A part of a workflow: nodes, arrows between them, and where the next arrow begins.
public struct WorkflowStep: Sendable {
    fileprivate(set) var nodes: [ErasedNode] = []
    fileprivate(set) var arrows: [WorkflowArrow] = []
    fileprivate var ends: [Int] = []

    fileprivate init() {}

    fileprivate init(_ nodes: [any Node]) {
        ends = nodes.map { add(ErasedNode($0)) }
    }

    /// The place of a node, which it has already if one like it is there.
    private mutating func add(_ node: ErasedNode) -> Int {
        if let known = nodes.firstIndex(where: { $0.key == node.key && $0.type == node.type }) {
            return known
        }
        nodes.append(node)
        return nodes.count - 1
    }

    fileprivate mutating func add(_ other: WorkflowStep, isDrawn: Bool) {
        // Without arrows a node that comes twice is a mistake, which the check of its key finds.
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

/// Collects the nodes between the braces of a `Workflow`.
@resultBuilder
public enum WorkflowBuilder {
    /// A node by itself.
    public static func buildExpression(_ node: some Node) -> WorkflowStep { WorkflowStep([node]) }
    /// Nodes with arrows between them.
    public static func buildExpression(_ step: WorkflowStep) -> WorkflowStep { step }
    /// All of them.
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

/// Outputs of one node go to the other.
public func --> (from: any Node, to: any Node) -> WorkflowStep {
    WorkflowStep([from]).leading(to: WorkflowStep([to]))
}

/// Outputs of one node go to each of the others.
public func --> (from: any Node, to: [any Node]) -> WorkflowStep {
    WorkflowStep([from]).leading(to: WorkflowStep(to))
}

/// Outputs of several nodes go to one.
public func --> (from: [any Node], to: any Node) -> WorkflowStep {
    WorkflowStep(from).leading(to: WorkflowStep([to]))
}

/// Outputs of the last nodes so far go to one more.
public func --> (from: WorkflowStep, to: any Node) -> WorkflowStep {
    from.leading(to: WorkflowStep([to]))
}

/// Outputs of the last nodes so far go to each of the others.
public func --> (from: WorkflowStep, to: [any Node]) -> WorkflowStep {
    from.leading(to: WorkflowStep(to))
}
