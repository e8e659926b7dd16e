import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct PartitionTests {
    private let store = MemoryStore()

    private func open() async throws -> FrontierStore {
        let modules = [try CompiledModule(SiteModule(starts: []))]
        let opening = try RunOpening(store, modules, newRun: RunIdentifier(high: 1, low: 2))
        let frontier = FrontierStore(opening, maxDepth: nil)
        let writer = StoreWriter(store, syncMode: .async)
        try await opening.prepare(writer, frontier, modules, startsAgain: false)
        try await TransferRecovery(frontier: frontier).run(writer)
        await writer.stop()
        return frontier
    }

    private func host(inLane lane: Int) -> String {
        (0...).lazy.map { "h\($0).test" }.first { KeyLayout.lane(ofHost: $0[...], count: 2) == lane } ?? ""
    }

    private func link(
        _ url: String, refusal: SkipReason? = nil, _ change: (inout Request) -> Void = { _ in }
    ) throws -> FrontierStore.Found {
        var request = try Request(url)
        change(&request)
        let parent = try WebURL("http://parent.test/")
        let candidate = FrontierStore.Candidate(
            url: request.url, identity: request.dontFilter ? nil : request.identity(namespace: 0), depth: 1,
            priority: 0, parent: parent,
            payload: PendingRequest(request: request, moduleIndex: 0, nodeIndex: 0, parent: parent))
        return (candidate, refusal)
    }

    /// Keeps one batch for each partition, as a store thread does.
    private final class Partition {
        let frontier: FrontierStore
        var batch = StoreBatch()

        init(_ frontier: FrontierStore) { self.frontier = frontier }

        func write() throws {
            frontier.count(RunCounters(), &batch)
            try frontier.store.write(batch, durably: false)
            batch.removeAll()
            frontier.outbox.batchWasWritten()
        }
    }

    private func partitions() async throws -> (Partition, Partition) {
        let all = try await open().split(into: 2)
        return (Partition(all[0]), Partition(all[1]))
    }

    @Test(arguments: [KeyLayout.flat, .sharded], [1, 2, 3, 8, 61])
    func `a host maps to the same I/O thread by its name and by its store key`(layout: KeyLayout, count: Int)
    {
        let names = (0..<2_000).map { "www\($0).example.org"[...] }
        let lanes = names.map { KeyLayout.lane(ofHost: $0, count: count) }
        #expect(lanes == names.map { layout.lane(ofHostKey: layout.hostKey($0), count: count) })
        #expect(Set(lanes).count == count)
    }

    @Test(arguments: [true, false])
    func `links sent to another store partition are queued once, with or without a crash`(crashes: Bool)
        async throws
    {
        let (first, second) = try await partitions()
        let other = "http://\(host(inLane: 1))"
        let due = WallClockInstant(milliseconds: 1_900_000_000_000)
        let links = [
            try link("http://\(host(inLane: 0))/"), try link("\(other)/1"), try link("\(other)/2"),
            try link("\(other)/3", refusal: .scope), try link("\(other)/4") { $0.notBefore = due },
            try link("\(other)/5") { $0.dontFilter = true },
        ]
        let admission = try first.frontier.admit(links, parentLog: 7, &first.batch)
        try first.write()
        #expect(admission.newCount == 1 && admission.transfers.map(\.receiver) == [1])
        if !crashes {
            #expect(try second.frontier.receive(admission.transfers[0], &second.batch).newCount == 4)
            try second.write()
        }
        for _ in 0..<2 {
            let frontier = try await open()
            #expect(frontier.counts.ledger.queued == 5 && frontier.counts.ledger.duplicates == 0)
            #expect(frontier.counts.skips == [.scope: 1] && frontier.counts.outOfScope.ranked.count == 1)
            #expect(try store.rows(.queue).isEmpty && PartitionRows(store).keys.isEmpty)
            let key = frontier.layout.hostKey(host(inLane: 1)[...])
            var rows: [FrontierRow] = []
            try frontier.table.scan(from: FrontierKey(host: key, order: 0, depth: 0, sequence: 0)) {
                at, row in
                if at.host == key, let row = try? FrontierRow(row) { rows.append(row) }
                return true
            }
            #expect(rows.map(\.request.url.path) == ["/1", "/2", "/4", "/5"])
            #expect(rows.map(\.notBefore) == [nil, nil, due, nil] && rows.allSatisfy { $0.parentLog == 7 })
        }
    }

    @Test
    func `the inputs of a join step survive a crash while they move between store partitions`() async throws {
        let (_, second) = try await partitions()
        let parts = [1, 2].map {
            JoinPart(node: 2, from: 0, rule: .count(2), key: "k", value: [UInt8($0)], depth: $0)
        }
        var admission = FrontierStore.Admission()
        try second.frontier.accept(StepInputs(parts: parts), parentLog: 3, &second.batch, &admission)
        try second.write()
        #expect(admission.started.isEmpty && admission.transfers.map(\.receiver) == [0])
        _ = try await open()
        let tasks = try RunOpening(store, [], newRun: RunIdentifier(high: 0, low: 0)).tasks()
        #expect(
            tasks.filter { $0.task.node == 2 }.map { [$0.task.depth, Int($0.task.parentLog)] } == [[2, 3]])
    }

    @Test
    func `a link between store partitions is recovered after a crash, even if its step was removed`()
        async throws
    {
        let (first, _) = try await partitions()
        _ = try first.frontier.admit([try link("http://\(host(inLane: 1))/")], parentLog: 1, &first.batch)
        try first.write()
        let frontier = FrontierStore(
            try RunOpening(store, [], newRun: RunIdentifier(high: 0, low: 0)), maxDepth: nil)
        let writer = StoreWriter(store, syncMode: .async)
        try await TransferRecovery(frontier: frontier).run(writer)
        await writer.stop()
        try FrontierReader(frontier).checkRowCount(1)
        #expect(frontier.counts.ledger.queued == 1 && frontier.counts.ledger.isBalanced)
    }

    @Test
    func `a request that two store partitions find with one idempotency key is queued once`() async throws {
        let (first, second) = try await partitions()
        let links = try [0, 1].map { try link("http://\(host(inLane: $0))/") { $0.idempotencyKey = "one" } }
        #expect(try first.frontier.admit([links[0]], parentLog: 1, &first.batch).newCount == 1)
        let early = try second.frontier.admit([links[1]], parentLog: 2, &second.batch)
        #expect(early.newCount == 0 && early.transfers.map(\.receiver) == [1])
        try second.write()
        try first.write()
        let late = try second.frontier.receive(early.transfers[0], &second.batch)
        try second.write()
        #expect(late.newCount == 0 && late.transfers.isEmpty)
        let ledger = try await open().counts.ledger
        #expect(ledger.queued == 1 && ledger.duplicates == 1)
    }

    @Test
    func `a request that one store partition filters and another queues is counted once`() async throws {
        let (first, second) = try await partitions()
        let refused = try link("http://\(host(inLane: 0))/", refusal: .depth) { $0.idempotencyKey = "one" }
        _ = try first.frontier.admit([refused], parentLog: 1, &first.batch)
        try first.write()
        let accepted = try link("http://\(host(inLane: 1))/") { $0.idempotencyKey = "one" }
        #expect(try second.frontier.admit([accepted], parentLog: 1, &second.batch).newCount == 1)
        try second.write()
        let ledger = try await open().counts.ledger
        #expect(ledger.discovered == 1 && ledger.queued == 1 && ledger.filtered == 0)
    }

    @Test func `crawl warnings from all store partitions add up across restarts`() async throws {
        for round in 1...3 {
            let (first, second) = try await partitions()
            for partition in [first, second] {
                partition.frontier.warn(CrawlWarning(code: "c", cause: "", remedy: ""), &partition.batch)
                try partition.write()
            }
            #expect(try WarningRow.table(in: store).sorted.map(\.count) == [2 * round])
        }
    }

    @Test
    func `a corrupted record of links between store partitions gives an error, not a crash`() async throws {
        let frontier = try await open()
        let links = try (0..<4).map { try link("http://a.test/\($0)", refusal: $0 == 2 ? .depth : nil) }
        let part = JoinPart(node: 1, from: 0, rule: .all, senders: [0, 2], key: "k", value: [1], depth: 1)
        let task = StoredStepInput(node: 1, depth: 1, parent: nil, input: [0xc0])
        var random = RandomSource(seed: 1)
        var refused = 0
        for content in [Transfer.Content.links(links), .steps(StepInputs(parts: [part], followers: [task]))] {
            let whole = TransferRow.value(content, parentLog: 9) {
                frontier.frontierRow($0, RequestTries(), notBefore: nil)
            }
            let row = unsafe try TransferRow(whole.span.bytes)
            #expect(row.links.count == 4 || row.steps.parts.map(\.senders) == [[0, 2]])
            for round in 0..<1_000 {
                var bytes = round < whole.count ? Array(whole.prefix(round)) : whole
                if round >= whole.count {
                    bytes[Int(random.next() % UInt64(whole.count))] = UInt8(random.next() % 256)
                }
                if unsafe (try? TransferRow(bytes.span.bytes)) == nil { refused += 1 }
            }
        }
        #expect(refused > 500)
    }

    @Test(arguments: [[5, 1, 1], [1, 5, 1], [1, 1, 5], [0, 1, 1], [2, 0, 0]])
    func `splitting a batch of workflow inputs in half keeps each input once, in order`(counts: [Int]) {
        func task(_ depth: Int) -> StoredStepInput {
            StoredStepInput(node: 1, depth: depth, parent: nil, input: [0xc0])
        }
        func entries(_ content: Transfer.Content) -> [Int] {
            guard case .steps(let steps) = content else { return [] }
            return steps.parts.map(\.depth) + steps.followers.map(\.depth) + steps.held.map(\.task.depth)
        }
        let parts = (0..<counts[0]).map {
            JoinPart(node: 1, from: 0, rule: .all, senders: [0], key: "k", value: [1], depth: $0)
        }
        let held = (0..<counts[2]).map { HeldInput(task(20 + $0), Approval("?"), since: .now()) }
        let whole = Transfer.Content.steps(
            StepInputs(parts: parts, followers: (0..<counts[1]).map { task(10 + $0) }, held: held))
        #expect(whole.halves.flatMap(entries) == entries(whole))
        #expect(whole.halves.map(\.count) == [whole.count / 2, (whole.count + 1) / 2])
    }

    @Test func `a reorder buffer holds later entries until the missing sequence number arrives`() {
        var buffer = ReorderBuffer<String>(after: 4)
        var released: [String] = []
        for (number, expected) in [(7, 0), (5, 1), (8, 1), (6, 4)] {
            buffer.add("\(number)", number: UInt64(number)) { released.append("\($0)=\($1)") }
            #expect(released.count == expected)
        }
        #expect(released == ["5=5", "6=6", "7=7", "8=8"])
    }
}
