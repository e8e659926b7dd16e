import Foundation
import LayerTestSupport
import MocraStore
import Synchronization
import Testing

@Suite struct StoreStallTests {
    @Test func `a store is stalled while writes outrun its flushes`() throws {
        let place = try StorePlace()
        var options = StoreOptions()
        options.tableBufferBytesMax = 64 << 10
        let store = try place.open(options)
        #expect(!store.isStalled)
        let wasStalled = Atomic(false)
        let isOver = Atomic(false)
        Thread.detachNewThread {
            while !isOver.load(ordering: .relaxed) {
                if store.isStalled { return wasStalled.store(true, ordering: .relaxed) }
            }
        }
        defer { isOver.store(true, ordering: .relaxed) }
        for _ in 0..<20_000 where !wasStalled.load(ordering: .relaxed) {
            var batch = StoreBatch()
            batch.put(.seen, [1], [UInt8](repeating: 2, count: 128 << 10))
            try store.write(batch, durably: false)
        }
        let hasStalled = wasStalled.load(ordering: .relaxed)
        #expect(hasStalled)
        store.close()
        #expect(!store.isStalled)
    }
}
