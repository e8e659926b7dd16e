import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("The cache machine")
struct CacheMachineTests {
    /// The same rules over plain dictionaries, with no expiry index and no compression.
    private struct Model {
        var values: [String: (content: [UInt8], until: Int64)] = [:]
        var locks: [String: (token: FencingToken, until: Int64)] = [:]
        var grants: UInt64 = 0

        mutating func apply(_ operation: CacheOperation, _ now: Int64, _ generation: UInt64) -> CacheResult {
            values = values.filter { $0.value.until > now }
            locks = locks.filter { $0.value.until > now }
            func until(_ ttl: Int) -> Int64 { ttl == 0 ? .max : now + Int64(ttl) }
            switch operation {
            case .get(let key): return .value(values[key].map { CacheValue($0.content) })
            case .set(let key, let value, let ttl): values[key] = (value.content ?? [], until(ttl))
            case .delete(let key): if values.removeValue(forKey: key) == nil { return .unchanged }
            case .compareAndSet(let key, let expected, let value, let ttl):
                guard values[key]?.content == expected?.content else { return .unchanged }
                values[key] = (value.content ?? [], until(ttl))
            case .increment(let key, let amount, let ttl):
                let old = values[key] ?? (Array("0".utf8), until(ttl))
                guard let number = Int128(String(decoding: old.content, as: UTF8.self)) else {
                    return .notAnInteger
                }
                guard let sum = Int64(exactly: number + Int128(amount)) else { return .overflow }
                values[key] = (Array("\(sum)".utf8), old.until)
                return .number(sum)
            case .lock(let name, let ttl):
                guard locks[name] == nil else { return .unchanged }
                grants += 1
                let token = FencingToken(generation: generation, counter: grants)
                locks[name] = (token, until(ttl))
                return .granted(token)
            case .renew(let name, let token, let ttl):
                guard locks[name]?.token == token else { return .unchanged }
                locks[name] = (token, until(ttl))
            case .release(let name, let token):
                guard locks[name]?.token == token else { return .unchanged }
                locks[name] = nil
            }
            return .applied
        }
    }

    private static let values: [CacheValue] = {
        let long = [UInt8](repeating: 97, count: 300)
        let texts = ["", "7", "x", "\(Int64.max)"].map { CacheValue(Array($0.utf8)) }
        return texts + [CacheValue(long), CacheValue(long, compressingFrom: 0)]
    }()

    private func operation(_ random: inout SeededRandom, _ model: Model) -> CacheOperation {
        func pick<Value>(_ all: [Value]) -> Value { all[Int(random.next() % UInt64(all.count))] }
        let (key, value, ttl) = (pick(["a", "b", "c"]), pick(Self.values), pick([0, 1, 5, 40, 100_000]))
        let held = model.locks[key]?.token ?? FencingToken(generation: 1, counter: model.grants)
        let token = pick([held, held, FencingToken(generation: held.generation + 1, counter: held.counter)])
        return pick([
            .get(key: key), .set(key: key, value: value, ttlMs: ttl), .delete(key: key),
            .compareAndSet(key: key, expected: pick([nil, pick(Self.values)]), value: value, ttlMs: ttl),
            .increment(key: key, by: pick([1, -3, .min]), ttlMs: ttl), .lock(name: key, ttlMs: ttl),
            .renew(name: key, token: token, ttlMs: ttl), .release(name: key, token: token),
        ])
    }

    @Test(arguments: UInt64(1)...4)
    func `after random operations, the shared cache matches a model and a restored replica`(seed: UInt64)
        throws
    {
        var random = SeededRandom(seed: seed)
        var (machine, replica, model) = (CacheMachine(), CacheMachine(), Model())
        var now: Int64 = 0
        try #require(Self.values.last?.isCompressed == true)
        for step in 0..<2_500 {
            now += Int64(random.next() % 3)
            let (operation, generation) = (operation(&random, model), UInt64(1 + step / 1_000))
            let read = machine.read(operation, atMs: now)
            var result = machine.apply(operation, atMs: now, generation: generation)
            let copy = try #require(CacheOperation(bytes: operation.bytes))
            try #require(copy == operation && (!operation.isRead || read == result))
            try #require(
                CacheResult(bytes: replica.apply(copy, atMs: now, generation: generation).bytes) == result)
            if case .value(let value?) = result { result = .value(value.content.map { CacheValue($0) }) }
            let expected = model.apply(operation, now, generation)
            try #require(result == expected, "step \(step): \(operation)")
            try #require(machine.entries.count == model.values.count + model.locks.count)
            guard step.isMultiple(of: 500) else { continue }
            try #require(machine.bytes == replica.bytes)
            replica = try #require(CacheMachine(bytes: replica.bytes))
            try #require(machine.usedBytes == replica.usedBytes)
        }
    }

    @Test func `a full shared cache refuses new values, evicts nothing and still grants locks`() throws {
        var machine = CacheMachine()
        func apply(_ operation: CacheOperation, at now: Int64 = 0) -> CacheResult {
            machine.apply(operation, atMs: now, generation: 1)
        }
        let large = CacheValue([UInt8](repeating: 1, count: (1 << 20) - CacheMachine.entryOverheadBytes - 3))
        for index in 10..<74 { #expect(apply(.set(key: "\(index)", value: large, ttlMs: index)) == .applied) }
        #expect(apply(.increment(key: "n", by: 1, ttlMs: 0)) == .full)
        #expect(apply(.lock(name: "l", ttlMs: 100)) == .granted(FencingToken(generation: 1, counter: 1)))
        #expect(apply(.set(key: "73", value: large, ttlMs: 0)) == .applied)
        #expect(machine.entries.count == 65)
        #expect(apply(.increment(key: "n", by: 1, ttlMs: 0), at: 10) == .number(1))
        machine.expire(atMs: 100)
        #expect(machine.entries.count == 2)
    }

    @Test func `cache keys that differ only in Unicode normalization are distinct`() {
        var machine = CacheMachine()
        _ = machine.apply(.increment(key: "\u{e9}", by: 1, ttlMs: 0), atMs: 0, generation: 1)
        #expect(machine.read(.get(key: "e\u{301}"), atMs: 0) == .value(nil))
    }

    @Test func `the binary encoding of the shared cache's operations, results and snapshots is stable`() {
        let set = CacheOperation.set(key: "k", value: CacheValue([7]), ttlMs: 300)
        var machine = CacheMachine()
        #expect(set.bytes == [1, 2, 1, 107, 0, 1, 7, 0xac, 2])
        #expect(machine.apply(set, atMs: 0, generation: 1).bytes == [1, 2])
        #expect(machine.bytes == [1, 0, 1, 2, 118, 107, 0, 1, 7, 0xd8, 4])
    }

    @Test func `corrupted shared cache operations and snapshots are refused, or apply without a crash`() {
        var random = SeededRandom(seed: 21)
        var machine = CacheMachine()
        var decoded = 0
        for _ in 0..<400 {
            let operation = operation(&random, Model())
            let result = machine.apply(operation, atMs: 0, generation: 1)
            for count in 0..<min(24, operation.bytes.count) {
                #expect(CacheOperation(bytes: Array(operation.bytes.prefix(count))) == nil)
            }
            for sample in [operation.bytes, result.bytes, machine.bytes] {
                for _ in 0..<8 {
                    var bytes = sample
                    let at = Int(random.next() % UInt64(bytes.count))
                    let huge = [UInt8](repeating: 0xff, count: 8 + Int(random.next() % 2)) + [1]
                    let patch = random.next().isMultiple(of: 3) ? huge : [UInt8(random.next() % 256)]
                    bytes.replaceSubrange(at...at, with: patch)
                    var target = CacheMachine(bytes: bytes) ?? machine
                    let found = CacheOperation(bytes: bytes)
                    _ = target.apply(found ?? operation, atMs: .max - 1, generation: .max)
                    _ = target.apply(operation, atMs: .max, generation: .max)
                    if found != nil || CacheResult(bytes: bytes) != nil { decoded += 1 }
                    if let found { #expect(CacheOperation(bytes: found.bytes) == found) }
                }
                #expect(CacheOperation(bytes: [2] + sample.dropFirst()) == nil)
                #expect(CacheResult(bytes: [2] + sample.dropFirst()) == nil)
                #expect(CacheMachine(bytes: [2] + sample.dropFirst()) == nil)
            }
        }
        #expect(decoded > 100)
    }
}
