import CMocraIO
import TestSupport
import Testing

/// A client that keeps looking up names on virtual time. Each lookup has two attempts of 2 s.
private struct Simulation {
    var limitPerSecond = Double.infinity
    var loss = 0.01
    var silentShare = 0.01
    var isDown = false
    private(set) var window = mocra_dns_window()
    private(set) var answered = 0
    private(set) var failed = 0

    private struct Query {
        var sentMs: Int
        var isSilent: Bool
        var timeouts: UInt32 = 0
        var isAnswered = false
    }

    private var random: SeededRandom
    private var nowMs = 1_000
    private var tokens = 0.0
    private var due: [Int: [Query]] = [:]

    init(seed: UInt64) {
        random = SeededRandom(seed: seed)
        unsafe mocra_dns_window_init(&window, 2_000_000_000)
    }

    /// Resets `answered` and `failed`, then runs the simulation.
    mutating func run(seconds: Int) {
        (answered, failed) = (0, 0)
        for _ in 0..<seconds * 100 {
            nowMs += 10
            tokens = min(limitPerSecond, tokens + limitPerSecond / 100)
            for var query in due.removeValue(forKey: nowMs) ?? [] {
                if !query.isAnswered { query.timeouts += 1 }
                if !query.isAnswered, query.timeouts < 2 {
                    send(query)
                    continue
                }
                if query.isAnswered { answered += 1 } else if !query.isSilent { failed += 1 }
                unsafe mocra_dns_window_ended(
                    &window, ns(query.sentMs), query.timeouts, query.isAnswered, ns(nowMs))
            }
            // The client itself starts at most 2,000 queries/s.
            for _ in 0..<20 where window.in_flight < window.size {
                unsafe mocra_dns_window_sent(&window, ns(nowMs))
                send(Query(sentMs: nowMs, isSilent: chance(silentShare)))
            }
        }
    }

    private mutating func send(_ query: Query) {
        var query = query
        query.isAnswered = tokens >= 1 && !isDown && !query.isSilent && !chance(loss)
        if tokens >= 1 { tokens -= 1 }
        let latencyMs = query.isAnswered ? 10 * Int.random(in: 1...25, using: &random) : 2_000
        due[nowMs + latencyMs, default: []].append(query)
    }

    private mutating func chance(_ share: Double) -> Bool { Double.random(in: 0..<1, using: &random) < share }
    private func ns(_ ms: Int) -> UInt64 { UInt64(ms) * 1_000_000 }
}

@Suite("DNS window")
struct DNSWindowTests {
    @Test(arguments: [50.0, 100, 1_000], TestSize.first(1, of: 1...3 as ClosedRange<UInt64>))
    func `DNS concurrency settles near a resolver's rate limit`(limit: Double, seed: UInt64) {
        var simulation = Simulation(seed: seed)
        simulation.limitPerSecond = limit
        simulation.run(seconds: 45)
        simulation.run(seconds: 60)
        #expect(Double(simulation.answered) > 0.7 * 60 * limit)
        #expect(simulation.failed * 20 < simulation.answered)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `DNS concurrency stays low while the resolver is severely overloaded`(seed: UInt64) {
        var simulation = Simulation(seed: seed)
        simulation.limitPerSecond = 100
        simulation.run(seconds: 8)
        for _ in 0..<60 {
            simulation.run(seconds: 1)
            #expect(simulation.window.size < MOCRA_DNS_WINDOW_START / 2)
        }
    }

    @Test(arguments: [(0.25, 0.01), (0.01, 0.6)], TestSize.first(1, of: 1...3 as ClosedRange<UInt64>))
    func `DNS concurrency stays high despite steady packet loss and unresponsive zones`(
        shares: (loss: Double, silent: Double), seed: UInt64
    ) {
        var simulation = Simulation(seed: seed)
        (simulation.loss, simulation.silentShare) = shares
        var reducedSeconds = 0
        for _ in 0..<80 {
            simulation.run(seconds: 1)
            if simulation.window.size < MOCRA_DNS_WINDOW_START { reducedSeconds += 1 }
        }
        #expect(reducedSeconds <= (shares.loss > 0.1 ? 16 : 0))
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `DNS lookups regain their full rate soon after a resolver outage`(seed: UInt64) {
        var simulation = Simulation(seed: seed)
        simulation.run(seconds: 10 + Int(seed))
        simulation.isDown = true
        simulation.run(seconds: 20)
        simulation.isDown = false
        simulation.run(seconds: 20)
        simulation.run(seconds: 5)
        #expect(simulation.answered > 5 * 1_800)
    }

    @Test func `DNS concurrency grows again when the resolver's rate limit is lifted`() {
        var simulation = Simulation(seed: 1)
        simulation.limitPerSecond = 100
        simulation.run(seconds: 30)
        #expect(simulation.window.size < 100)
        simulation.limitPerSecond = .infinity
        simulation.run(seconds: 45)
        #expect(simulation.window.size > 400)
    }
}
