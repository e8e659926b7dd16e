// Tests that inputs suspended for approval continue at most once, even across aborted runs.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A module that asks for approval of each order in a list, and ends with a report.
private struct Orders: Module {
    static let name = "orders"
    var timeout: Duration?
    /// The decision on timeout. If nil, even numbers are approved and odd ones are rejected.
    var timeoutDecision: Decision?
    var workflow: Workflow {
        Workflow { Offers(timeout: timeout, timeoutDecision: timeoutDecision) --> Order() --> Report() }
    }

    struct Offers: Node {
        static let key: NodeKey = "offers"
        var timeout: Duration?
        var timeoutDecision: Decision?

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["http://shop.test/"]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            for number in response.text().split(separator: " ").compactMap({ Int($0) }) {
                output.next(
                    Order.self, number,
                    after: Approval(
                        "Order \(number)?", facts: ["number": "\(number)"], timeout: timeout,
                        timeoutDecision: timeoutDecision ?? Orders.decision(number)))
            }
            return output
        }
    }

    struct Order: Node {
        static let key: NodeKey = "order"

        func generate(_ input: Int, _ context: GenerateContext) async throws -> [Request] {
            [try Request("http://shop.test/order/\(input)")]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            .items([String(response.url.path)])
        }
    }

    /// Starts automatically when an order produces no output, or when no other work is left.
    struct Report: Node {
        static let key: NodeKey = "report"

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["http://shop.test/report"]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            .items(["report"])
        }
    }

    static func decision(_ number: Int) -> Decision { number % 2 == 0 ? .approve : .reject }

    static func site(_ numbers: Range<Int>) -> FakeSite {
        let site = FakeSite([
            "http://shop.test/": .text(numbers.map(String.init).joined(separator: " ")),
            "http://shop.test/report": .page(),
        ])
        for number in numbers { site.set("http://shop.test/order/\(number)", .page()) }
        return site
    }
}

@Suite("What waits for a person", .timeLimit(.minutes(3)))
struct SuspensionTests {
    private func engine(_ module: Orders) throws -> (Engine, KeepingSink) {
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(module)
        let sink = KeepingSink()
        try engine.add(sink)
        return (engine, sink)
    }

    /// Waits until exactly `count` inputs are suspended, and returns them.
    private func waiting(_ count: Int, _ engine: Engine) async -> [Suspension] {
        while true {
            let all = await engine.suspensions()
            if all.count == count { return all }
            await Task.yield()
        }
    }

    @Test(arguments: [false, true])
    func `with waitsForDecisions, a run stays alive until each approval request is decided`(isKept: Bool)
        async throws
    {
        let (engine, sink) = try engine(Orders())
        var options = RunOptions()
        options.waitsForDecisions = true
        async let run = engine.run(
            options, downloader: FakeDownloader(Orders.site(1..<4), lanes: 2),
            store: isKept ? MemoryStore() : nil)
        let all = await waiting(3, engine)
        #expect(all.map(\.approval.reason) == ["Order 1?", "Order 2?", "Order 3?"])
        #expect(all[1].approval.facts == ["number": "2"] && all[1].node == "order" && all[1].until == nil)
        #expect(all[0].page?.href == "http://shop.test/" && all[0].module == "orders")
        #expect(await engine.progress().suspended == 3)
        #expect(await engine.decide(all[0].id, .approve))
        #expect(await engine.decide(all[1].id, .escalate))
        #expect(await engine.decide(all[2].id, .reject))
        #expect(await !engine.decide(all[2].id, .approve), "decided twice")
        let left = await waiting(1, engine)
        #expect(left[0].isEscalated && left[0].approval.reason == "Order 2?")
        #expect(await engine.decide(left[0].id, .approve))
        let summary = try await run
        #expect(summary.outcome == .completed && summary.skips[.rejected] == 1)
        #expect(sink.lines.sorted() == ["\"/order/1\"", "\"/order/2\"", "\"report\""])
    }

    @Test(arguments: [Decision.approve, .reject, .escalate], [false, true])
    func `a step's approval request that times out gets its default decision`(
        decision: Decision, isKept: Bool
    ) async throws {
        let store: MemoryStore? = isKept ? MemoryStore() : nil
        let (engine, sink) = try engine(Orders(timeout: .zero, timeoutDecision: decision))
        let summary = try await engine.run(
            RunOptions(), downloader: FakeDownloader(Orders.site(0..<2)), store: store)
        let lines = Set(sink.lines)
        switch decision {
        case .approve: #expect(lines == ["\"/order/0\"", "\"/order/1\"", "\"report\""])
        case .reject: #expect(lines == ["\"report\""] && summary.skips[.rejected] == 2)
        case .escalate: #expect(lines.isEmpty && summary.progress.suspended == 2)
        }
        #expect(summary.outcome == (decision == .escalate ? .suspended : .completed))
        #expect(summary.ledger.isBalanced)
    }

    @Test
    func `inputs that await approval stay suspended when a resumed run no longer has their step`()
        async throws
    {
        let store = MemoryStore()
        let (first, _) = try engine(Orders(timeout: .zero, timeoutDecision: .escalate))
        _ = try await first.run(
            RunOptions(), downloader: FakeDownloader(Orders.site(0..<2)), store: Reopened(store))
        let second = try Engine(configuration: quickConfiguration())
        try second.register(SiteModule(starts: [try WebURL("http://shop.test/")]))
        let summary = try await second.run(
            RunOptions(startsAgain: true), downloader: FakeDownloader(Orders.site(0..<2)),
            store: Reopened(store))
        #expect(summary.outcome == .suspended && summary.progress.suspended == 2)
    }

    @Test
    func `a run cannot complete while an approval is being processed, and accepts none after its end`() async
    {
        let coordinator = RunCoordinator(laneCount: 1)
        let page = RunHold(coordinator)
        let decision = Box<RunHold>()
        // A decision arrives just as the last page finishes.
        coordinator.beforeCompletion {
            decision.value = RunHold(fromOutside: coordinator)
            return false
        }
        page.release()
        coordinator.beforeCompletion(nil)
        #expect(decision.value != nil && !coordinator.hasEnded, "the run ended beside a decision")
        decision.value?.release()
        guard case .completed = await coordinator.waitForEnd() else {
            Issue.record("not completed")
            return
        }
        #expect(RunHold(fromOutside: coordinator) == nil)
    }

    /// Cancels the engine at random moments to simulate crashes, and makes decisions at random.
    @Test(arguments: TestSize.first(2, of: 1...4 as ClosedRange<UInt64>))
    func `each input approved by an operator runs its step once, despite crashes`(seed: UInt64) async throws {
        let store = MemoryStore()
        let site = Orders.site(0..<40)
        var random = RandomSource(seed: seed)
        var lines: [String] = []
        var rounds = 0
        while true {
            rounds += 1
            let (engine, sink) = try engine(Orders(timeout: .milliseconds(300)))
            let (stops, seed) = (rounds % 3 != 0, random.next())
            let person = Task {
                var random = RandomSource(seed: seed)
                for _ in 0..<random.next() % 400 { await Task.yield() }
                for suspension in await engine.suspensions() where random.next() % 3 == 0 {
                    let number = suspension.approval.facts["number"].flatMap { Int($0) } ?? 0
                    await engine.decide(suspension.id, Orders.decision(number))
                }
                if stops { engine.cancel() }
            }
            let summary = try await engine.run(
                RunOptions(), downloader: FakeDownloader(site, lanes: 2), store: Reopened(store))
            await person.value
            lines += sink.lines
            #expect(summary.ledger.isBalanced)
            if summary.outcome == .completed {
                #expect(summary.skips[.rejected] == 20)
                break
            }
        }
        // A sink that cannot roll back may get an item twice, with the same ID.
        let orders = stride(from: 0, to: 40, by: 2).map { "\"/order/\($0)\"" }
        #expect(Set(lines).sorted() == (orders + ["\"report\""]).sorted())
    }
}
