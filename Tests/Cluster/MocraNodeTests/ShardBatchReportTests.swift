import Foundation
import MocraCluster
import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraNode

@Suite("The response to a batch of polls")
struct ShardBatchReportTests {
    private static let epoch = FencingToken(generation: 1, counter: 300)

    private static var reports: [ShardBatchReport] {
        var spending = RunPart.Spending(pages: .init(used: 3, ceiling: 4), bytes: 5, isActive: true)
        spending.pages?.isBlocked = true
        let full = ShardReport.Part(
            observation: PartObservation(
                version: .init(epoch: epoch, starts: 2, arrivals: 9), isIdle: true, isClosed: false),
            isRunning: true, totals: PartTotals(figures: .sample, deadLetters: 6), storedLetters: 7,
            spending: spending, end: PartEnd(state: .limited, reason: "why"), problem: "slow",
            changedModules: ["m": 2], sweepResult: true)
        return [
            ShardBatchReport(shard: 0, problem: "no lease"),
            ShardBatchReport(
                shard: 200, epoch: epoch, parts: [1: full, 2: .absent(in: epoch, isHome: true)]),
        ]
    }

    @Test func `a batch of shard status reports survives encoding and decoding`() throws {
        let decoded = try ShardBatchReport.decode(try ShardBatchReport.encode(Self.reports))
        func json(_ reports: [ShardBatchReport]) throws -> Data {
            try NodeFiles.encoder.encode((0..<3).map { position in reports.map { $0.report(at: position) } })
        }
        #expect(try json(decoded) == json(Self.reports))
        #expect(decoded.map { $0.report(at: 0).part?.observation.isIdle } == [nil, true])
    }

    @Test func `corrupted shard status reports do not crash the decoder`() throws {
        let bytes = try ShardBatchReport.encode(Self.reports)
        for count in bytes.indices {
            #expect(((try? ShardBatchReport.decode(Array(bytes[..<count]))) ?? []).count < 2)
        }
        var (random, refusals) = (RandomSource(seed: 1), 0)
        for _ in 0..<2_000 {
            var damaged = bytes
            damaged[Int(random.next() % UInt64(bytes.count))] = UInt8(truncatingIfNeeded: random.next())
            if (try? ShardBatchReport.decode(damaged)) == nil { refusals += 1 }
        }
        #expect(refusals > 0)
    }
}
