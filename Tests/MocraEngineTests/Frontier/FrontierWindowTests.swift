// Tests the in-memory buffer of a persistent queue against a model of the store. No URL may be lost or loaded
// twice.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// Wraps the machine in a class, because `#expect` cannot call a mutating method.
private final class Windows {
    private var machine: FrontierWindowMachine

    init(budget: Int) { machine = FrontierWindowMachine(budget: budget) }

    var heldCount: Int { machine.heldCount }
    func found(_ key: FrontierKey) -> Bool { machine.found(key) }
    func foundUrgent(_ key: FrontierKey, mayWait: Bool = true) -> Bool {
        machine.foundUrgent(key, mayWait: mayWait)
    }
    func overtake(_ first: FrontierKey) -> [FrontierWindowMachine.Reading] { machine.overtake(first) }
    func waits(_ key: FrontierKey) -> [FrontierWindowMachine.Reading] { machine.waits(key) }
    func settled(_ key: FrontierKey) -> [FrontierWindowMachine.Reading] { machine.settled(key) }
    func more(_ host: UInt64) -> [FrontierWindowMachine.Reading] { machine.more(host) }
    func read(_ keys: [FrontierKey], host: UInt64, next: FrontierKey?) -> [Bool] {
        machine.read(keys, host: host, next: next)
    }
}

@Suite("Frontier: windows onto the store")
struct FrontierWindowTests {
    private func key(_ sequence: UInt64, host: UInt64 = 1, depth: UInt32 = 0) -> FrontierKey {
        FrontierKey(host: host, order: 0, depth: depth, sequence: sequence)
    }

    @Test func `a host's in-memory URL buffer overflows to disk, and refills when it is half empty`() {
        let machine = Windows(budget: 16)
        for sequence in 1...16 as ClosedRange<UInt64> { #expect(machine.found(key(sequence))) }
        #expect(!machine.found(key(17)) && !machine.found(key(18)))
        for sequence in 1...7 as ClosedRange<UInt64> { #expect(machine.settled(key(sequence)).isEmpty) }
        #expect(machine.settled(key(8)) == [.init(host: 1, from: key(17), count: 16)])
        // Only one read from disk is in flight at a time.
        #expect(machine.settled(key(9)).isEmpty)
        #expect(machine.read([key(17), key(18)], host: 1, next: nil) == [true, true])
        #expect(machine.more(1).isEmpty && machine.heldCount == 9)
        // All URLs are in memory again, so a new URL is buffered too.
        #expect(machine.found(key(19)))
    }

    @Test func `a full window reads on request only what goes before its URLs`() {
        let machine = Windows(budget: 16)
        let pages = (1...20 as ClosedRange<UInt64>).map { key($0, depth: 1) }
        #expect(pages.count(where: machine.found) == 16 && machine.overtake(pages[0]).isEmpty)
        #expect(!machine.found(key(21)))
        #expect(machine.overtake(pages[0]) == [.init(host: 1, from: key(21), count: 16)])
        #expect(machine.overtake(pages[0]).isEmpty)
        #expect(machine.read([key(21), pages[0]], host: 1, next: pages[1]) == [true, false])
        #expect(machine.overtake(key(21)).isEmpty)
    }

    @Test func `redirect targets that pile up at a host stay on disk, and are read before its other URLs`() {
        let machine = Windows(budget: 256)
        let pages = (1...20 as ClosedRange<UInt64>).map { key($0, depth: 1) }
        let targets = (101...1_100 as ClosedRange<UInt64>).map { key($0) }
        var memory = pages.filter(machine.found) + targets.filter { machine.foundUrgent($0) }
        #expect(memory.count == 32)
        #expect(machine.found(key(2_000, host: 2)))
        var disk = targets + pages
        var fetched: [FrontierKey] = []
        while let next = memory.min() {
            memory.removeAll { $0 == next }
            disk.removeAll { $0 == next }
            fetched.append(next)
            var readings = machine.settled(next)
            while let reading = readings.popLast() {
                let rows = disk.filter { $0 >= reading.from }
                let keys = Array(rows.prefix(reading.count))
                let isNew = machine.read(keys, host: 1, next: rows.dropFirst(reading.count).first)
                memory += zip(keys, isNew).filter(\.1).map(\.0)
                readings += machine.more(1)
            }
            #expect(memory.count <= 32)
        }
        let order: [ArraySlice<FrontierKey>] = [targets[..<16], pages[..<8], targets[16...], pages[8...]]
        #expect(fetched.elementsEqual(order.joined()))
    }

    @Test func `the redirect targets of many hosts are bounded together, unlike a session's requests`() {
        let machine = Windows(budget: 256)
        for sequence in 1...5_000 as ClosedRange<UInt64> {
            _ = machine.foundUrgent(key(sequence, host: sequence % 100))
        }
        let heldMax: Int = 512 + FrontierWindowMachine.countMin
        #expect(machine.heldCount <= heldMax)
        #expect(machine.foundUrgent(key(5_001), mayWait: false))
    }

    @Test func `with many URLs in memory, a host's URL buffer grows only as the host is crawled`() {
        let machine = Windows(budget: 1 << 18)
        let taken = (1...4 as ClosedRange<UInt64>).map { host in
            (1...5_000 as ClosedRange<UInt64>).count { machine.found(key(host << 20 | $0, host: host)) }
        }
        #expect(taken == [4_096, 4_096, 16, 16])
        var next: UInt64 = 3 << 20 | 17
        var counts: [Int] = []
        for sequence in 1...200 as ClosedRange<UInt64> {
            for reading in machine.settled(key(3 << 20 | sequence, host: 3)) {
                let keys = (next..<next + UInt64(reading.count)).map { key($0, host: 3) }
                next += UInt64(reading.count)
                _ = machine.read(keys, host: 3, next: key(next, host: 3))
                counts.append(reading.count)
            }
        }
        #expect(counts == counts.sorted() && counts.first == 16 && (100...400).contains(counts.last ?? 0))
    }

    @Test func `URLs scheduled for later do not stop a host's other URLs loading from disk`() {
        let machine = Windows(budget: 16)
        for sequence in 1...16 as ClosedRange<UInt64> { #expect(machine.found(key(sequence))) }
        #expect(!machine.found(key(17)))
        var readings: [FrontierWindowMachine.Reading] = []
        for sequence in 1...16 as ClosedRange<UInt64> { readings += machine.waits(key(sequence)) }
        #expect(readings == [.init(host: 1, from: key(17), count: 16)])
        #expect(machine.read([key(17)], host: 1, next: nil) == [true] && machine.heldCount == 17)
        // Beyond a limit, URLs scheduled for later do use up the buffer's capacity.
        for sequence in 18...32 as ClosedRange<UInt64> { #expect(machine.found(key(sequence))) }
        for sequence in 17...32 as ClosedRange<UInt64> { #expect(machine.waits(key(sequence)).isEmpty) }
        #expect(!machine.found(key(33)))
        for sequence in 1...16 as ClosedRange<UInt64> { #expect(machine.settled(key(sequence)).isEmpty) }
    }

    @Test func `a higher-priority URL left on disk during a buffer refill is loaded next`() {
        let machine = Windows(budget: 16)
        for sequence in 1...16 as ClosedRange<UInt64> { _ = machine.found(key(sequence, depth: 5)) }
        _ = machine.found(key(17, depth: 5))
        for sequence in 1...8 as ClosedRange<UInt64> { _ = machine.settled(key(sequence, depth: 5)) }
        // The buffer has space for eight URLs, and the ninth stays on disk.
        for sequence in 20...27 as ClosedRange<UInt64> { #expect(machine.found(key(sequence, depth: 4))) }
        #expect(!machine.found(key(28, depth: 4)))
        #expect(machine.read([key(17, depth: 5)], host: 1, next: nil) == [true])
        #expect(machine.more(1).isEmpty)
        // The next read starts at the first URL that stayed on disk.
        #expect(!machine.found(key(29, depth: 4)))
        var reading: FrontierWindowMachine.Reading?
        for sequence in 9...17 as ClosedRange<UInt64> {
            reading = machine.settled(key(sequence, depth: 5)).first ?? reading
        }
        #expect(reading?.from == key(28, depth: 4))
    }

    @Test func `when frontier memory is full, hosts take turns to load URLs from disk`() {
        let machine = Windows(budget: 32)
        // Each host has forty URLs and may buffer sixteen, so four hosts fill the memory.
        for host in 1...10 as ClosedRange<UInt64> {
            for row in 0..<40 as Range<UInt64> { _ = machine.found(key(host * 100 + row, host: host)) }
        }
        #expect(machine.heldCount == 64)
        var readings: [FrontierWindowMachine.Reading] = []
        // A host that has emptied its buffer waits behind the hosts that have loaded no URLs.
        for host in [1, 2] as [UInt64] {
            for row in 0..<16 as Range<UInt64> {
                readings += machine.settled(key(host * 100 + row, host: host))
            }
        }
        #expect(readings.map(\.host) == [5, 6])
        #expect(readings.allSatisfy { $0.from.sequence == $0.host * 100 && $0.count == 16 })
    }

    @Test(arguments: TestSize.first(2, of: 1...20), [3, 200])
    func `under random events, frontier buffers stay bounded and lose no URL`(seed: Int, hosts: Int) {
        var model = Model(seed: UInt64(seed), hosts: hosts)
        for step in 0..<20_000 {
            switch model.draw(step < 12_000 ? 5 : 4) {
            case 0: model.writerTurn()
            case 1: model.laneTurn()
            case 2, 3: model.settleOne()
            default: model.find(model.draw(6))
            }
            #expect(model.windows.heldCount == model.memory.count)
            #expect(model.memory.count - model.waiting.count <= 40 + 20 + 2 * FrontierWindowMachine.countMin)
        }
        while !model.isAtRest {
            model.writerTurn()
            model.laneTurn()
            model.settleOne()
        }
        #expect(model.done.count == Int(model.sequence) && model.disk.isEmpty, "URLs were forgotten")
    }
}

/// Models a lane and the store writer, which exchange messages and take turns at random.
private struct Model {
    private enum Mail {
        case found(FrontierKey)
        case rows(UInt64, [FrontierKey], next: FrontierKey?)
    }
    private enum Order {
        case settle(FrontierKey)
        case read(FrontierWindowMachine.Reading)
    }

    let windows = Windows(budget: 40)
    private(set) var disk: Set<FrontierKey> = []
    /// The buffered URLs, in arrival order so that a seed always gives the same run.
    private(set) var memory: [FrontierKey] = []
    /// Buffered URLs that are scheduled for later. At most 40 are tracked, which is the buffer's budget.
    private(set) var waiting: Set<FrontierKey> = []
    private(set) var done: Set<FrontierKey> = []
    private(set) var sequence: UInt64 = 0
    private var mail: [Mail] = []
    private var orders: [Order] = []
    private var random: RandomSource
    private let hosts: Int

    init(seed: UInt64, hosts: Int) {
        random = RandomSource(seed: seed)
        self.hosts = hosts
    }

    var isAtRest: Bool { mail.isEmpty && orders.isEmpty && memory.isEmpty }

    mutating func draw(_ bound: Int) -> Int { Int(random.next() % UInt64(bound)) }

    mutating func find(_ count: Int) {
        for _ in 0..<count {
            sequence += 1
            let key = FrontierKey(
                host: UInt64(draw(hosts)), order: 0, depth: UInt32(draw(4)), sequence: sequence)
            disk.insert(key)
            mail.append(.found(key))
        }
    }

    mutating func writerTurn() {
        guard !orders.isEmpty else { return }
        switch orders.removeFirst() {
        case .settle(let key):
            let known = disk.remove(key)
            #expect(known != nil, "settled twice")
        case .read(let reading):
            let rows = disk.filter { $0.host == reading.host && $0 >= reading.from }.sorted()
            let next = rows.count > reading.count ? rows[reading.count] : nil
            mail.append(.rows(reading.host, Array(rows.prefix(reading.count)), next: next))
        }
    }

    mutating func laneTurn() {
        guard !mail.isEmpty else { return }
        switch mail.removeFirst() {
        case .found(let key): if windows.found(key) { take(key) }
        case .rows(let host, let keys, let next):
            for (key, isNew) in zip(keys, windows.read(keys, host: host, next: next)) where isNew {
                take(key)
            }
            for reading in windows.more(host) { orders.append(.read(reading)) }
        }
    }

    mutating func settleOne() {
        guard !memory.isEmpty else { return }
        let key = memory.remove(at: draw(memory.count))
        waiting.remove(key)
        done.insert(key)
        orders.append(.settle(key))
        for reading in windows.settled(key) { orders.append(.read(reading)) }
    }

    private mutating func take(_ key: FrontierKey) {
        #expect(!done.contains(key) && !memory.contains(key), "came twice")
        memory.append(key)
        guard draw(8) == 0 else { return }
        if waiting.count < 40 { waiting.insert(key) }
        for reading in windows.waits(key) { orders.append(.read(reading)) }
    }
}
