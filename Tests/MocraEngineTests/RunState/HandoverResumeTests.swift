import Testing

@testable import MocraCore
@testable import MocraEngine

struct HandoverResumeTests {
    /// Returns the hosts in each batch of reads from a store of 1,000 hosts with one URL each.
    private func reads(beginningWith hosts: [UInt64]) -> [[UInt64]] {
        var windows = FrontierWindowMachine(budget: 100_000)
        windows.resume()
        var readings = windows.begin(with: hosts) + windows.promote(standby: 0)
        #expect(windows.scan().count != nil)
        windows.scanned(Array(1...1_000), hasMore: false)
        var reads: [[UInt64]] = []
        repeat {
            reads.append(readings.map(\.host))
            for host in readings.map(\.host) {
                let key = FrontierKey(host: host, order: 0, depth: 0, sequence: host)
                _ = windows.read([key], host: host, next: nil)
            }
            readings = windows.promote(standby: 0)
        } while !readings.isEmpty
        return reads.filter { !$0.isEmpty }
    }

    @Test("after a shard changes nodes, its active hosts are loaded first, then others in growing batches")
    func afterAShardHandoverTheLastOwnersHostsLoadFirstThenGrowingBatches() {
        let reads = reads(beginningWith: [900, 7, 900])
        #expect(reads.first == [900, 7])
        #expect(reads.map(\.count) == [2, 34, 68, 136, 272, 488])
        #expect(reads.joined().sorted() == Array(1...1_000))
    }

    @Test("a resume on the node that already owned the shard loads all hosts in one batch")
    func aResumeWithoutAShardHandoverLoadsAllHostsAtOnce() {
        #expect(reads(beginningWith: []) == [Array(1...1_000)])
    }
}
