import MocraEngine
import TestSupport
import Testing

@testable import MocraBrokers

struct NATSJournalTests {
    @Test("a shard journal on NATS returns records of any size in order, in batches of bounded size")
    func aNATSJournalReturnsRecordsOfAnySizeInOrderInBoundedBatches() async throws {
        let sizes = Array(0..<316) + Array(repeating: 500_000, count: 32) + [1, 2, 3]
        let records = sizes.enumerated().map { [UInt8](repeating: UInt8($0.offset % 256), count: $0.element) }
        let reads = try await onThread {
            let server = try NATSServer()
            defer { server.stop() }
            let journals = NATSJournals(NATSConfiguration(server.url), topic: "journal", timeoutMs: 30_000)
            defer { journals.close() }
            let log = try journals.open(shard: 0, creates: true).log
            for record in records { _ = try log.append(record) }
            var reads: [[[UInt8]]] = []
            while case let read = try log.read(from: Int64(reads.joined().count)), !read.isEmpty {
                reads.append(read)
            }
            return reads
        }
        let isEqual = reads.joined().elementsEqual(records)
        #expect(isEqual)
        #expect(reads.count >= 3 && reads.first?.count == 256)
        let largest = reads.map { $0.reduce(0) { $0 + $1.count } }.max()
        #expect(try #require(largest) <= 12 << 20)
    }
}
