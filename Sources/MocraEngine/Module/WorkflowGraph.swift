// Which node may lead to which, checked once when a module is registered.
// Pure: must not know what nodes do.

/// The arrows of a workflow.
///
/// Source: the order is Kahn's, "Topological sorting of large networks" (1962).
struct WorkflowGraph: Sendable {
    /// Why nodes and arrows make no workflow. Nodes by their places.
    enum Fault: Error, Sendable, Equatable {
        /// Arrows lead round in a circle through these nodes.
        case cycle([Int])
        /// Nothing leads there.
        case unreachable(Int)
    }

    /// How an output goes from one node to another.
    enum Passage: Sendable, Equatable {
        case forward
        /// To itself, or to a node that led here.
        case back
        case none
    }

    let count: Int
    /// By node, in the order of the arrows.
    let successors: [[Int]]
    let predecessors: [[Int]]
    /// Every node behind those that lead to it.
    let order: [Int]
    /// Without arrows a node leads to all below it, though only the next one is its successor.
    private let isDrawn: Bool
    /// By node: those that arrows lead to from it, over others too.
    private let reached: [Set<Int>]

    /// - Parameter arrows: Nil: one node leads to the next.
    init(count: Int, arrows: [WorkflowArrow]?) throws(Fault) {
        self.count = count
        isDrawn = arrows != nil
        var successors: [[Int]] = Array(repeating: [], count: count)
        var predecessors = successors
        for arrow in arrows ?? (1..<max(1, count)).map({ WorkflowArrow(from: $0 - 1, to: $0) }) {
            successors[arrow.from].append(arrow.to)
            predecessors[arrow.to].append(arrow.from)
        }
        self.successors = successors
        self.predecessors = predecessors
        order = try Self.order(successors, predecessors)
        var reached: [Set<Int>] = Array(repeating: [], count: count)
        for node in order.reversed() {
            for next in successors[node] { reached[node].formUnion(reached[next].union([next])) }
        }
        self.reached = reached
        if let lost = (1..<max(1, count)).first(where: { !reached[0].contains($0) }) {
            throw .unreachable(lost)
        }
    }

    /// Whether a path of edges leads from one step to another.
    func leads(from: Int, to: Int) -> Bool { reached[from].contains(to) }

    func passage(from: Int, to: Int) -> Passage {
        if from == to || reached[to].contains(from) { return .back }
        if isDrawn ? successors[from].contains(to) : to > from { return .forward }
        return .none
    }

    private static func order(_ successors: [[Int]], _ predecessors: [[Int]]) throws(Fault) -> [Int] {
        var waiting = predecessors.map(\.count)
        var order = waiting.indices.filter { waiting[$0] == 0 }
        var next = 0
        while next < order.count {
            for successor in successors[order[next]] {
                waiting[successor] -= 1
                if waiting[successor] == 0 { order.append(successor) }
            }
            next += 1
        }
        guard order.count == waiting.count else {
            throw .cycle(cycle(successors, among: Set(waiting.indices).subtracting(order)))
        }
        return order
    }

    /// The nodes of one circle, in the order of its arrows. From each of `nodes` one can get to a circle
    /// backwards: each still waits for another one of them.
    private static func cycle(_ successors: [[Int]], among nodes: Set<Int>) -> [Int] {
        var path: [Int] = []
        var node = nodes.min() ?? 0
        while !path.contains(node) {
            path.append(node)
            node = nodes.filter { successors[$0].contains(node) }.min() ?? node
        }
        let circle = Array(path[(path.firstIndex(of: node) ?? 0)...].reversed())
        let first = circle.indices.min { circle[$0] < circle[$1] } ?? 0
        return Array(circle[first...] + circle[..<first])
    }

    /// The arrows in one line, by the nodes that they come from: `list → detail, reviews; detail → merge`.
    static func text(_ names: [String], _ arrows: [WorkflowArrow]) -> String {
        names.indices.compactMap { node in
            let next = arrows.filter { $0.from == node }.map { names[$0.to] }
            return next.isEmpty ? nil : "\(names[node]) → \(next.joined(separator: ", "))"
        }.joined(separator: "; ")
    }
}
