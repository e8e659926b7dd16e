// Tests the adaptive limit under noise, refusals, low demand, outliers and drift, against a simulated origin.
// ConcurrencyLimitSettlingTests covers sudden changes of capacity.

import MocraMessaging
import TestSupport
import Testing

private typealias Limiter = ConcurrencyLimitMachine
private let second = OriginModel.second

/// A limiter whose requests all have the same latency.
private struct AnswerRig {
    private(set) var machine = Limiter()
    private var tickets: [Limiter.Ticket] = []
    private var now: UInt64 = 0

    var inFlight: Int { tickets.count }

    mutating func fill() {
        while let ticket = machine.acquire() { tickets.append(ticket) }
    }

    mutating func answerUntilChange() {
        let before = machine.limit
        while machine.limit == before { answerOldest() }
    }

    mutating func endOldest(_ outcome: Limiter.Outcome) { end(tickets.removeFirst(), outcome) }
    mutating func endNewest(_ outcome: Limiter.Outcome) { end(tickets.removeLast(), outcome) }
    mutating func answerOldest() {
        fill()
        endOldest(.answer(latencyNs: second))
    }

    private mutating func end(_ ticket: Limiter.Ticket, _ outcome: Limiter.Outcome) {
        now += 1
        machine.finished(ticket, outcome, at: LoopInstant(nanoseconds: now))
    }
}

@Suite("Concurrency limit")
struct ConcurrencyLimitMachineTests {
    @Test("a full concurrency limiter refuses requests until one finishes")
    func acquire() throws {
        var machine = Limiter(.init(limitInitial: 3))
        let tickets = (0..<5).map { _ in machine.acquire() }
        #expect(tickets.prefix(3).allSatisfy { $0 != nil } && tickets.suffix(2) == [nil, nil])
        machine.finished(try #require(tickets[1]), .unknown, at: LoopInstant(nanoseconds: 1))
        #expect(machine.inFlight == 2)
        #expect(machine.acquire() != nil && machine.acquire() == nil)
        #expect(machine.limit == 3 && machine.baseLatencyNs == nil)
    }

    /// Latencies are exponentially distributed, so the mean of 64 responses is accurate to only ±12%. The
    /// strict bounds therefore apply to the average of all seeds, and single runs may be worse.
    @Test(
        "with noisy latencies, the adaptive concurrency limit follows the server's capacity",
        arguments: [(64, 64), (64, 16), (64, 128), (16, 16)])
    func noise(workers: Int, later: Int) {
        var goodputs: [Double] = []
        var limits: [Double] = []
        let seeds = 0..<5 as Range<UInt64>
        for seed in seeds {
            var model = OriginModel(workers: workers)
            model.random = SeededRandom(seed: seed)
            model.noise = Self.exponential
            model.changes = [.init(at: 150 * second, workers: later)]
            var machine = Limiter()
            model.run(&machine, until: 350 * second)
            goodputs.append(model.goodput(250 * second, 350 * second))
            limits.append(model.limit(250 * second, 350 * second) / Double(later))
            #expect(goodputs.last! > 0.4 && limits.last! < 2.5, "seed \(seed)")
        }
        let goodput = goodputs.reduce(0, +) / Double(seeds.count)
        let limit = limits.reduce(0, +) / Double(seeds.count)
        print("noise, \(workers) → \(later) workers: goodput \(goodput), limit \(limit) × the knee")
        #expect(goodput >= 0.88 && limit <= 1.4)
    }

    private static func exponential(_ random: inout SeededRandom) -> Double {
        // Samples -ln(u) without a maths library.
        var whole = 0.0
        while true {
            // Von Neumann's comparison method (1951) uses the length of the first descending run.
            let first = Double.random(in: 0..<1, using: &random)
            var last = first
            var length = 1
            while true {
                let next = Double.random(in: 0..<1, using: &random)
                if next >= last { break }
                last = next
                length += 1
            }
            if length % 2 == 1 { return whole + first }
            whole += 1
        }
    }

    @Test("overload responses to concurrent requests lower the concurrency limit by a quarter only once")
    func overload() {
        var machine = Limiter(.init(limitMin: 3, limitInitial: 40))
        var tickets = (0..<40).compactMap { _ in machine.acquire() }
        for index in 0..<40 {
            machine.finished(tickets[index], .overload, at: LoopInstant(nanoseconds: UInt64(index)))
            #expect(machine.limit == 30)
        }
        for expected in [22, 16, 12, 9, 6, 4, 3, 3] {
            tickets = (0..<machine.limit).compactMap { _ in machine.acquire() }
            for ticket in tickets { machine.finished(ticket, .overload, at: LoopInstant(nanoseconds: 99)) }
            #expect(machine.limit == expected)
        }
    }

    @Test("an overload response under light load lowers the concurrency limit by a quarter, and no more")
    func overloadAtLittleLoad() {
        var machine = Limiter(.init(limitInitial: 20))
        for expected in [15, 11, 8] {
            let ticket = machine.acquire()!
            machine.finished(ticket, .overload, at: LoopInstant(nanoseconds: 1))
            #expect(machine.limit == expected)
        }
    }

    @Test("adaptive concurrency keeps a server that refuses excess requests busy, with few refusals")
    func refusing() {
        var model = OriginModel(workers: 100)
        // The origin refuses more than 50 concurrent requests, and its latency gives no warning.
        model.refusesAbove = 50
        var machine = Limiter()
        model.run(&machine, until: 400 * second)
        #expect(model.goodput(100 * second, 400 * second) * 2 >= 0.75)
        #expect(Double(model.refusals) < 0.1 * Double(model.answers.count), "\(model.refusals)")
        #expect(model.limit(100 * second, 400 * second) < 55)
    }

    @Test("the concurrency limit does not grow while demand is below it", arguments: [1, 5, 12])
    func unused(demand: Int) {
        var model = OriginModel(workers: 1_000)
        model.demand = demand
        var machine = Limiter()
        model.run(&machine, until: 300 * second)
        #expect(model.answers.count > 250 && model.limits.allSatisfy { $0.limit <= 20 })
        // The limit grows quickly once demand rises.
        model.demand = .max
        model.run(&machine, until: 340 * second)
        #expect(machine.limit > 100)
    }

    @Test(
        "one or two latency outliers do not collapse the adaptive concurrency limit",
        arguments: [50, 1_000_000] as [UInt64])
    func outliers(factor: UInt64) {
        for count in 1...2 as ClosedRange<UInt64> {
            var model = OriginModel(workers: 32)
            var seen: UInt64 = 0
            model.outlier = { now, latency in
                guard now > 100 * second, seen < count else { return latency }
                seen += 1
                return latency * factor
            }
            var machine = Limiter()
            model.run(&machine, until: 160 * second)
            #expect(seen == count)
            let least = model.limitsInForce(100 * second, 160 * second).min()!
            #expect(least >= 24, "\(least)")
            #expect(model.goodput(100 * second, 160 * second) > 0.9)
            for limit in model.limitsInForce(125 * second, 160 * second) { #expect(abs(limit - 32) <= 3) }
        }
    }

    @Test(
        "the adaptive concurrency limit recovers after the server's base latency rises",
        arguments: [2, 5, 10])
    func slower(factor: UInt64) {
        var model = OriginModel(workers: 32)
        model.changes = [.init(at: 60 * second, serviceNs: factor * second)]
        var machine = Limiter()
        let end = 60 * second + 80 * factor * second
        model.run(&machine, until: end)
        // Allows 30 round trips at the new latency to settle.
        let settled = 60 * second + 30 * factor * second
        let limits = model.limitsInForce(settled, end)
        #expect(limits.allSatisfy { abs($0 - 32) <= 4 }, "\(limits)")
        #expect(model.goodput(settled, end) > 0.9)
        #expect(Double(machine.baseLatencyNs!) > 0.95 * Double(factor * second))
    }

    @Test("the adaptive concurrency limit stays near capacity after the server's base latency falls")
    func faster() {
        var model = OriginModel(workers: 32)
        model.changes = [.init(at: 60 * second, serviceNs: second / 4)]
        var machine = Limiter()
        model.run(&machine, until: 100 * second)
        let limits = model.limitsInForce(70 * second, 100 * second)
        #expect(limits.allSatisfy { abs($0 - 32) <= 4 }, "\(limits)")
        #expect(model.goodput(70 * second, 100 * second) > 0.9)
    }

    @Test("adaptive concurrency keeps a server busy while its latency slowly triples and returns")
    func drift() {
        var model = OriginModel(workers: 32)
        for step in 0..<200 as Range<UInt64> {
            let up = min(step, 200 - step)
            model.changes.append(
                .init(at: (60 + 2 * step) * second, serviceNs: second + 2 * second * up / 100))
        }
        var machine = Limiter()
        var least = Double.infinity
        for part in 0..<16 as Range<UInt64> {
            let (from, to) = ((60 + part * 25) * second, (85 + part * 25) * second)
            model.run(&machine, until: to)
            least = min(least, model.goodput(from, to))
            #expect(model.limit(from, to) < 96)
        }
        // Goodput is relative to the service time at the end of each interval, so it is approximate.
        #expect(least > 0.5)
        model.run(&machine, until: 560 * second)
        #expect(model.goodput(500 * second, 560 * second) > 0.9)
        #expect(model.limit(500 * second, 560 * second) < 40)
    }

    @Test("the adaptive concurrency limit rises from its minimum to its maximum when capacity grows")
    func bounds() {
        var model = OriginModel(workers: 2)
        model.changes = [.init(at: 200 * second, workers: 500)]
        var machine = Limiter(.init(limitMin: 8, limitMax: 100, limitInitial: 8))
        model.run(&machine, until: 200 * second)
        #expect(model.limitsInForce(100 * second, 200 * second).allSatisfy { (8...10).contains($0) })
        model.run(&machine, until: 300 * second)
        #expect(model.limitsInForce(260 * second, 300 * second).allSatisfy { (94...100).contains($0) })
        #expect(model.inFlightMost <= 100)
    }

    @Test("after an idle hour, the concurrency limit adapts to a server that became slower")
    func rest() {
        var model = OriginModel(workers: 32)
        var machine = Limiter()
        model.run(&machine, until: 60 * second)
        let before = machine.limit
        // The origin gets no requests for an hour, and is slower afterwards.
        model.demand = 0
        model.run(&machine, until: 3_600 * second)
        #expect(machine.limit <= before + 1 && machine.inFlight == 0)
        model.serviceNs = 3 * second
        model.demand = .max
        model.run(&machine, until: 3_800 * second)
        #expect(model.goodput(3_700 * second, 3_800 * second) > 0.9)
    }

    /// Requests in flight at a change say nothing about the new limit. It is evaluated after one round trip
    /// of its own, however those requests end.
    @Test(
        "failures of requests sent before the concurrency limit changed do not delay its next change",
        arguments: [ConcurrencyLimitMachine.Outcome.unknown, .overload])
    func endsWithoutAnswer(outcome: ConcurrencyLimitMachine.Outcome) {
        var rig = AnswerRig()
        rig.answerUntilChange()
        // The first refusal changes the limit once more.
        if outcome == .overload { rig.endOldest(.overload) }
        let (limit, old) = (rig.machine.limit, rig.inFlight)
        #expect(old > 10)
        for _ in 0..<old {
            rig.endOldest(outcome)
            rig.fill()
        }
        for answer in 1..<limit {
            rig.answerOldest()
            #expect(rig.machine.limit == limit, "after \(answer)")
        }
        rig.answerOldest()
        #expect(rig.machine.limit > limit)
    }

    /// Requests that fail quickly at the new limit must not be mistaken for the slow, older ones.
    @Test("the concurrency limiter ignores responses from before its last change, even if they come last")
    func newOnesEndWithoutAnswer() {
        var rig = AnswerRig()
        rig.answerUntilChange()
        let (limit, old) = (rig.machine.limit, rig.inFlight)
        rig.fill()
        #expect(rig.inFlight > old)
        while rig.inFlight > old { rig.endNewest(.unknown) }
        // The next change needs all older responses, and then a full round trip.
        for answer in 1..<(old + limit) {
            rig.answerOldest()
            #expect(rig.machine.limit == limit, "after \(answer)")
        }
        rig.answerOldest()
        #expect(rig.machine.limit > limit)
    }

    @Test("zero and maximal latencies neither overflow nor raise an unused concurrency limit")
    func extremes() throws {
        for latency in [0, 1, .max] as [UInt64] {
            var machine = Limiter(.init(limitMax: 1_000_000, limitInitial: 4))
            for now in 0..<3_000 as Range<UInt64> {
                let acquired = machine.acquire()
                let ticket = try #require(acquired)
                machine.finished(ticket, .answer(latencyNs: latency), at: LoopInstant(nanoseconds: now))
                #expect(machine.limit <= 4)
            }
            #expect(try #require(machine.baseLatencyNs) > 0)
        }
    }
}
