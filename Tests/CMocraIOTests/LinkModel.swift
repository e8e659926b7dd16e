import CMocraIO
import Glibc
import TestSupport

/// Simulates a crawl of unlimited sites over one network link, on virtual time. It only counts the fetches in
/// each stage, so a window of 100,000 costs no more than one of 10.
struct LinkModel {
    var mbitPerS = 10_000.0
    var roundTripS = 0.05
    /// The size of the router's tail-drop queue, in seconds of delay.
    var bufferS = 0.1
    /// The number of competing downloads, each of which gets a fair share of the link.
    var competitors = 0.0
    /// The packet loss rate, independent of load.
    var loss = 0.0
    var thinkS = 0.3
    var pageBytes = 65_000.0
    /// The maximum transfer rate of one site.
    var siteBytesPerS = Double.infinity
    /// The fraction of sites that drop every SYN.
    var deadShare = 0.0
    /// The size of a NAT table, which keeps a closed connection for 10 s.
    var natEntries = Int.max
    /// The maximum number of fetches in flight.
    var workers = 200_000
    private(set) var window = mocra_window()

    /// Totals for one call of `run`.
    struct Result {
        var seconds = 0.0
        var bytes = 0.0
        var pages = 0
        /// Connect timeouts of live sites, except those within 5 s after the window detected overload.
        var wrongTimeouts = 0
        var transferSeconds = 0.0
        var troubledSeconds = 0.0

        var mbitPerS: Double { bytes / 125_000 / seconds }
        var bytesPerTransferS: Double { bytes / transferSeconds }
    }

    private static let tickS = 0.05
    private static let ticksPerS = 20
    private var random: SeededRandom
    private var tick = 20
    private var queueS = 0.0
    private var sample = mocra_window_sample()
    private var waiting = 0
    private var transfers = 0
    /// Pending connections, keyed by the tick of their next SYN or their timeout.
    private var connecting: [Int: [(count: Int, syns: Int)]] = [:]
    private var connectingCount = 0
    private var deadUntil: [Int: Int] = [:]
    private var natFreed: [Int: Int] = [:]
    private var natUsed = 0
    private var fullTicks = 0

    private var nowNs: UInt64 { UInt64(tick) * 50_000_000 }
    private var inFlight: Int { waiting + transfers + connectingCount }
    var limit: mocra_window_limit {
        unsafe withUnsafePointer(to: window) { unsafe mocra_window_current_limit($0, nowNs) }
    }

    init(seed: UInt64) {
        random = SeededRandom(seed: seed)
        unsafe mocra_window_init(&window, nowNs)
    }

    @discardableResult
    mutating func run(seconds: Int) -> Result {
        var result = Result(seconds: Double(seconds))
        for _ in 0..<seconds * Self.ticksPerS {
            tick += 1
            let packetLoss = transfer(&result)
            connect(packetLoss: packetLoss, &result)
            if tick % 5 == 0 { step(packetLoss: packetLoss, &result) }
        }
        return result
    }

    /// Advances the transfers by one tick, and returns the packet loss rate.
    private mutating func transfer(_ result: inout Result) -> Double {
        let started = draw(waiting, 1 - exp(-Self.tickS / (thinkS + 2 * (roundTripS + queueS))))
        waiting -= started
        transfers += started
        // Slow start bounds a short transfer, and random loss a long one (Mathis et al., 1997).
        let alone = min(
            pageBytes / (2 * roundTripS), 1_448 * 1.22 / (roundTripS * sqrt(loss + 1e-9)), siteBytesPerS)
        let capacity = mbitPerS * 125_000
        let fair = capacity / max(1, Double(transfers) + competitors)
        let isFull = competitors > 0 || Double(transfers) * alone > capacity
        queueS = isFull ? min(bufferS, queueS + Self.tickS) : max(0, queueS - Self.tickS)
        let bytes = Double(transfers) * min(alone, fair) * Self.tickS
        let done = min(transfers, draw(1_000_000, bytes / pageBytes / 1_000_000))
        result.bytes += bytes
        result.pages += done
        result.transferSeconds += Double(transfers) * Self.tickS
        sample.bytes += UInt64(bytes)
        transfers -= done
        natFreed[tick + 10 * Self.ticksPerS, default: 0] += done
        natUsed -= natFreed.removeValue(forKey: tick) ?? 0
        // The Mathis formula, solved for the loss rate that limits each transfer to its fair share.
        let packets = fair * (roundTripS + queueS) / 1_448
        return loss + (isFull && queueS >= bufferS ? min(0.3, 0.3 / (packets * packets)) : 0)
    }

    private mutating func connect(packetLoss: Double, _ result: inout Result) {
        connectingCount -= deadUntil.removeValue(forKey: tick) ?? 0
        let starts = max(0, min(Int(window.size), workers) - inFlight)
        if Int(window.size) < workers { sample.is_full = true }
        let dead = draw(starts, deadShare)
        deadUntil[tick + 5 * Self.ticksPerS] = dead
        connectingCount += starts
        for (count, syns) in (connecting.removeValue(forKey: tick) ?? []) + [(starts - dead, 0)]
        where count > 0 {
            guard syns < 5 else {
                connectingCount -= count
                if window.troubled_ns + 5_000_000_000 < nowNs { result.wrongTimeouts += count }
                continue
            }
            let through = min(count - draw(count, min(1, packetLoss + loss)), natEntries - natUsed)
            natUsed += through
            waiting += through
            connectingCount -= through
            connecting[tick + Self.ticksPerS, default: []].append((count - through, syns + 1))
            if nowNs - UInt64(syns) * 1_000_000_000 >= window.cut_ns {
                note(connects: through, isLate: syns > 0)
            }
        }
        fullTicks = natUsed >= natEntries ? fullTicks + 1 : 0
    }

    private mutating func note(connects: Int, isLate: Bool) {
        if !isLate, connects > 0 {
            // Sites add 0 to 100 ms of round-trip time. This samples the minimum over `connects` sites.
            let extraS = 0.1 * (1 - pow(Double.random(in: 0..<1, using: &random), 1 / Double(connects)))
            let ns = UInt64((roundTripS + queueS + extraS) * 1e9)
            sample.handshake_ns = sample.connects > sample.connects_late ? min(sample.handshake_ns, ns) : ns
        }
        sample.connects += UInt32(connects)
        if isLate { sample.connects_late += UInt32(connects) }
    }

    private mutating func step(packetLoss: Double, _ result: inout Result) {
        sample.in_flight = UInt32(inFlight)
        sample.transfers = UInt32(transfers)
        sample.inspected = UInt32(min(16, transfers))
        sample.lossy = UInt32(draw(Int(sample.inspected), 1 - pow(1 - packetLoss, 10)))
        // A second until SYNs count as unanswered, and another until the probes do.
        sample.is_blocked = fullTicks > 2 * Self.ticksPerS
        unsafe mocra_window_step(&window, &sample, nowNs)
        if window.troubled_ns == nowNs { result.troubledSeconds += 5 * Self.tickS }
        sample = mocra_window_sample()
    }

    /// A binomial variate, approximated for large counts.
    private mutating func draw(_ count: Int, _ chance: Double) -> Int {
        let mean = Double(count) * chance
        if count <= 32 { return (0..<count).count { _ in Double.random(in: 0..<1, using: &random) < chance } }
        if mean < 16 {
            var (events, product) = (0, Double.random(in: 0..<1, using: &random))
            while product > exp(-mean) {
                events += 1
                product *= Double.random(in: 0..<1, using: &random)
            }
            return min(count, events)
        }
        let normal = (0..<3).reduce(0.0) { sum, _ in sum + Double.random(in: -1..<1, using: &random) }
        return min(count, max(0, Int((mean + normal * sqrt(mean * max(0, 1 - chance))).rounded())))
    }
}
