import Foundation
import TestSupport
import Testing

@testable import MocraBackup
@testable import MocraCore
@testable import MocraEngine

@Suite("The shared cache")
struct SharedCacheTests {
    private let now = Locked<Int64>(1_000_000)

    private func backend(_ directory: String? = nil) -> LocalCache {
        LocalCache(directory: directory) { [now] in now.value }
    }

    private func cache(_ directory: String? = nil) -> SharedCache {
        SharedCache(backend(directory), CacheConfiguration())
    }

    @Test func `a shared cache value expires after its own TTL, or else after cache.ttl`() async throws {
        let cache = cache()
        try await cache.set("standard", "a")
        try await cache.set("never", json: ["b": 1], ttl: .never)
        try await cache.increment("window", ttl: .after(.seconds(2)))
        now.update { $0 += 1_999 }
        #expect(try await cache.increment("window", by: 4, ttl: .never) == 5)
        now.update { $0 += 1 }
        #expect(try await cache.get("window") == nil)
        #expect(try await cache.string("standard") == "a")
        now.update { $0 += 3_598_000 }
        #expect(try await cache.compareAndSet("standard", expected: nil, to: "c"))
        #expect(try await cache.get("never", as: [String: Int].self) == ["b": 1])
    }

    @Test
    func `the holder of an expired cache lock cannot renew or release the next holder's lock`() async throws {
        let cache = cache()
        let first = try #require(try await cache.lock("job", ttl: .seconds(1)))
        #expect(try await cache.renew(first, ttl: .seconds(5)))
        now.update { $0 += 4_999 }
        #expect(try await cache.lock("job", ttl: .seconds(1)) == nil)
        now.update { $0 += 1 }
        let second = try #require(try await cache.lock("job", ttl: .seconds(1)))
        #expect(second.token > first.token)
        #expect(try await !cache.renew(first, ttl: .seconds(1)))
        #expect(try await !cache.release(first))
        #expect(try await cache.release(second))
    }

    @Test
    func `the shared cache refuses an invalid key, value or TTL, and keeps its contents`() async throws {
        let cache = cache()
        try await cache.set("k", [0xff])
        let tooLarge = [UInt8](repeating: 0, count: SharedCache.valueBytesMax + 1)
        await #expect(throws: SharedCacheError.valueTooLarge(key: "k", bytes: tooLarge.count)) {
            try await cache.set("k", tooLarge)
        }
        await #expect(throws: SharedCacheError.invalidKey(bytes: 0)) { try await cache.get("") }
        await #expect(throws: SharedCacheError.invalidLifetime(.zero)) {
            try await cache.set("k", "v", ttl: .after(.zero))
        }
        await #expect(throws: SharedCacheError.notAnInteger(key: "k")) { try await cache.increment("k") }
        await #expect(throws: SharedCacheError.coding(key: "k", reason: "it is not UTF-8")) {
            try await cache.string("k")
        }
        #expect(try await cache.get("k") == [0xff])
    }

    @Test
    func `compare-and-set works between cache clients with different compression thresholds`() async throws {
        var configuration = CacheConfiguration()
        configuration.compressionThresholdBytes = 1 << 30
        let backend = backend()
        let (compressing, plain) = (
            SharedCache(backend, CacheConfiguration()), SharedCache(backend, configuration)
        )
        let value = [UInt8](repeating: 7, count: SharedCache.valueBytesMax)
        try await compressing.set("k", value)
        #expect(try await backend.perform(.get(key: "k")).bytes.count < 1_000)
        #expect(try await plain.get("k") == value)
        #expect(try await plain.compareAndSet("k", expected: value, to: [1]))
    }

    @Test(arguments: [true, false])
    func `the shared cache uses its in-process L1 copy only for reads that allow stale values`(isOn: Bool)
        async throws
    {
        var configuration = CacheConfiguration()
        configuration.enableL1 = isOn
        configuration.l1TtlMs = 86_400_000
        let backend = backend()
        let (reader, writer) = (SharedCache(backend, configuration), SharedCache(backend, configuration))
        try await writer.set("k", "1")
        #expect(try await reader.string("k", allowingStale: true) == "1")
        try await writer.set("k", "2")
        #expect(try await reader.string("k", allowingStale: true) == (isOn ? "1" : "2"))
        #expect(try await reader.string("k") == "2")
        #expect(try await reader.string("k", allowingStale: true) == "2")
        try await reader.delete("k")
        #expect(try await reader.string("k", allowingStale: true) == nil)
    }

    @Test func `the shared cache's in-process L1 evicts entries by age and by count`() {
        var l1 = L1Cache(ttlMs: 10, entriesMax: 2)
        for key in ["a", "b", "c"] { l1.insert([1], for: key, readAtMs: 0) }
        #expect(["a", "b", "c"].map { l1.value(of: $0, atMs: 9) } == [nil, [1], [1]])
        #expect(l1.value(of: "c", atMs: 10) == nil)
    }

    @Test func `a persistent shared cache survives a restart and a restore, and fencing tokens keep growing`()
        async throws
    {
        let folder = try TemporaryDirectory()
        let data = folder.file("data")
        await cache(data + "/cache").close()
        #expect(!FileManager.default.fileExists(atPath: data + "/cache"))

        let first = cache(data + "/cache")
        try await withThrowingTaskGroup(of: Int.self) { group in
            for _ in 0..<50 { group.addTask { try await first.increment("n") } }
            try await group.waitForAll()
        }
        try await first.set("short", "x", ttl: .after(.seconds(1)))
        let held = try #require(try await first.lock("held", ttl: .seconds(60)))
        _ = try BackupFolder.write(DirectorySnapshot(data), in: folder.file("backups"), at: .now()) { _ in }
        let last = try #require(try await first.lock("job", ttl: .seconds(60)))
        try await first.release(last)
        await first.close()
        await #expect(throws: SharedCacheError.unavailable("it is closed")) { try await first.get("n") }

        // The clock has gone back.
        now.update { $0 -= 5_000 }
        let second = cache(data + "/cache")
        #expect(try await second.string("n") == "50")
        #expect(try await second.lock("held", ttl: .seconds(1)) == nil)
        #expect(try await second.release(held))
        let next = try #require(try await second.lock("job", ttl: .seconds(1)))
        #expect(next.token > last.token)
        await second.close()

        now.update { $0 += 10_000 }
        let backup = try #require(try BackupFolder.backups(in: folder.file("backups")).first)
        _ = try BackupFolder.restore(folder.file("backups/" + backup), to: folder.file("restored"))
        #expect(SharedCache.verify(dataDirectory: folder.file("restored")) == [])
        let third = cache(folder.file("restored/cache"))
        #expect(try await third.string("n") == "50")
        #expect(try await third.get("short") == nil)
        #expect(try #require(try await third.lock("job", ttl: .seconds(1))).token > next.token)
        await third.close()
    }

    @Test
    func `the shared cache reports a directory that another process uses, or a damaged row`() async throws {
        let folder = try TemporaryDirectory()
        let store = try RocksDBStore(path: folder.file("cache/store"))
        let cache = cache(folder.file("cache"))
        let inUse = await #expect(throws: SharedCacheError.self) { try await cache.get("k") }
        #expect(inUse?.description.contains("in use by another mocra process") == true)
        var batch = StoreBatch()
        batch.put(.meta, Array("cache/vk".utf8), [9])
        try store.write(batch, durably: true)
        store.close()
        let damaged = await #expect(throws: SharedCacheError.self) { try await cache.get("k") }
        #expect(damaged?.description.contains("is damaged") == true)
        #expect(
            SharedCache.verify(dataDirectory: folder.path).map { $0.hasSuffix("invalid cache row") } == [true]
        )
        await cache.close()
    }

    /// The code of docs/guides/shared-cache.md.
    @Test func `the shared cache guide's examples work`() async throws {
        let cache = cache()
        var exports: [FencingToken] = []
        func export(fencedBy token: FencingToken) async throws { exports.append(token) }
        try await cache.set("shop:cursor", "page-17", ttl: .never)
        let cursor = try await cache.string("shop:cursor")
        let calls = try await cache.increment("shop:calls", ttl: .after(.seconds(60)))
        let isFirst = try await cache.compareAndSet("shop:owner", expected: nil, to: "run-1")
        if let lock = try await cache.lock("shop:export", ttl: .seconds(30)) {
            try await export(fencedBy: lock.token)
            try await cache.release(lock)
        }
        #expect(cursor == "page-17" && calls == 1 && isFirst && exports.count == 1)
    }
}
