// Tests building and validating workflow graphs.

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

private struct Part<Marker>: Node {
    struct Input: Codable, Sendable {}
    static var key: NodeKey { NodeKey(String(describing: Marker.self).lowercased()) }
    func generate(_ input: Input, _ context: GenerateContext) async throws -> [Request] { [] }
    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        NodeOutput()
    }
}

private struct Entry: Node {
    static let key: NodeKey = "entry"
    func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] { [] }
    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        NodeOutput()
    }
}

private enum A {}
private enum B {}
private enum C {}
private enum D {}

private struct Three: JoiningNode {
    typealias Part = Int
    static let key: NodeKey = "three"
    static let opens = JoinRule.count(0)
    func generate(_ input: Joined<Int>, _ context: GenerateContext) async throws -> [Request] { [] }
    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        NodeOutput()
    }
}

private struct Drawn: Module {
    static let name = "drawn"
    let workflow: Workflow
}

@Suite("Workflow graph")
struct WorkflowGraphTests {
    private func arrows(_ workflow: Workflow) -> String {
        WorkflowGraph.text(workflow.nodes.map(\.key.name), workflow.arrows ?? [])
    }

    private func error(_ workflow: Workflow) -> ModuleError? {
        do throws(ModuleError) {
            _ = try CompiledModule(Drawn(workflow: workflow))
            return nil
        } catch {
            return error
        }
    }

    @Test func `the arrow operator connects each workflow step on its left to each step on its right`() {
        let diamond = Workflow { Entry() --> [Part<A>(), Part<B>()] --> Part<C>() }
        #expect(arrows(diamond) == "entry → a, b; a → c; b → c" && diamond.nodes.count == 4)
        let lines = Workflow {
            Entry() --> Part<A>()
            Entry() --> Part<B>() --> Part<D>()
            Part<A>() --> Part<D>()
            [Part<A>(), Part<B>()] --> Part<C>()
        }
        #expect(arrows(lines) == "entry → a, b; a → d, c; b → d, c")
        #expect(error(diamond) == nil && error(lines) == nil)
    }

    @Test func `a workflow with no explicit edges connects its steps in the order of declaration`() throws {
        let linear = Workflow {
            Entry()
            Part<A>()
            Part<B>()
        }
        #expect(linear.arrows == nil)
        let graph = try CompiledModule(Drawn(workflow: linear)).graph
        #expect(graph.successors == [[1], [2], []])
        #expect(graph.passage(from: 0, to: 2) == .forward && graph.passage(from: 2, to: 0) == .back)
        #expect(graph.passage(from: 1, to: 1) == .back)
    }

    @Test
    func `a workflow step may send input only to a direct successor or back to an earlier step`() throws {
        let graph = try CompiledModule(
            Drawn(workflow: Workflow { Entry() --> [Part<A>(), Part<B>()] --> Part<C>() })
        ).graph
        #expect(graph.passage(from: 0, to: 1) == .forward && graph.passage(from: 0, to: 3) == .none)
        #expect(graph.passage(from: 1, to: 2) == .none && graph.passage(from: 3, to: 0) == .back)
    }

    @Test func `workflows with cycles, unreachable steps or impossible joins are refused`() throws {
        let circle = Workflow {
            Entry() --> Part<A>() --> Part<B>() --> Part<C>()
            Part<C>() --> Part<A>()
        }
        #expect(error(circle) == .cycle(module: "drawn", nodes: ["a", "b", "c"]))
        let lost = Workflow {
            Entry() --> Part<A>()
            Part<B>() --> Part<A>()
        }
        let found = try #require(error(lost))
        #expect(found.description.contains("step \"b\" is unreachable in entry → a; b → a"))
        #expect(
            error(Workflow { Entry() --> Three() }) == .joinCount(module: "drawn", node: "three", found: 0))
        #expect(error(Workflow { Entry() --> Entry() }) == .cycle(module: "drawn", nodes: ["entry"]))
    }

    @Test func `a random workflow is refused exactly if it has a cycle or unreachable step`() throws {
        var random = RandomSource(seed: 7)
        for _ in 0..<2_000 {
            let count = 1 + Int(random.next() % 7)
            var arrows: Set<WorkflowArrow> = []
            for _ in 0..<Int(random.next() % 12) {
                let (from, to) = (Int(random.next() & 0xFFFF), Int(random.next() & 0xFFFF))
                arrows.insert(WorkflowArrow(from: from % count, to: to % count))
            }
            let leads = Self.closure(count, arrows)
            let hasCircle = (0..<count).contains { leads[$0][$0] }
            let isWhole = (1..<max(1, count)).allSatisfy { leads[0][$0] }
            do throws(WorkflowGraph.Fault) {
                let graph = try WorkflowGraph(count: count, arrows: Array(arrows))
                #expect(!hasCircle && isWhole)
                for arrow in arrows {
                    let place = { (node: Int) in graph.order.firstIndex(of: node) ?? -1 }
                    #expect(place(arrow.from) < place(arrow.to))
                }
            } catch {
                switch error {
                case .cycle(let nodes):
                    #expect(hasCircle)
                    for (from, to) in zip(nodes, nodes.dropFirst() + nodes.prefix(1)) {
                        #expect(arrows.contains(WorkflowArrow(from: from, to: to)))
                    }
                case .unreachable(let node): #expect(!hasCircle && !leads[0][node])
                }
            }
        }
    }

    /// Computes the transitive closure with Warshall's algorithm.
    private static func closure(_ count: Int, _ arrows: Set<WorkflowArrow>) -> [[Bool]] {
        var leads = Array(repeating: Array(repeating: false, count: count), count: count)
        for arrow in arrows { leads[arrow.from][arrow.to] = true }
        for middle in 0..<count {
            for from in 0..<count where leads[from][middle] {
                for to in 0..<count where leads[middle][to] { leads[from][to] = true }
            }
        }
        return leads
    }
}
