/// The edges of a workflow, validated when its module is registered. Steps are identified by index.
///
/// Source: the order is Kahn's, "Topological sorting of large networks" (1962).
package struct WorkflowGraph: Sendable {
    /// Why a graph is not a valid workflow.
    enum Fault: Error, Sendable, Equatable {
        /// These steps form a cycle.
        case cycle([Int])
        /// No path leads from the first step to this one.
        case unreachable(Int)
    }

    /// The direction in which work passes from one step to another.
    package enum Passage: Sendable, Equatable {
        case forward
        /// An edge to the same step, or to one of its ancestors.
        case back
        case none
    }

    let count: Int
    /// By step, in the order of the edges.
    package let successors: [[Int]]
    let predecessors: [[Int]]
    /// The steps in topological order.
    let order: [Int]
    /// Whether edges were given. If not, a step leads to all later ones, but its only successor is the next.
    private let isDrawn: Bool
    /// By step: all steps that are reachable from it.
    private let reached: [Set<Int>]

    /// - Parameter arrows: Nil connects each step to the next.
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

    package func passage(from: Int, to: Int) -> Passage {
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

    /// The steps of one cycle, in the order of its edges. Each of `nodes` has a predecessor among them, so
    /// walking backwards must reach a cycle.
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

    /// The edges on one line, grouped by source: `list → detail, reviews; detail → merge`.
    static func text(_ names: [String], _ arrows: [WorkflowArrow]) -> String {
        names.indices.compactMap { node in
            let next = arrows.filter { $0.from == node }.map { names[$0.to] }
            return next.isEmpty ? nil : "\(names[node]) → \(next.joined(separator: ", "))"
        }.joined(separator: "; ")
    }
}
