import CMocraIO
import MocraFastPath

@testable import MocraCore
@testable import MocraEngine

/// A link that the bodies share equally, behind a router that queues 100 ms, and the window that it informs.
struct SimulatedLink<Fetch> {
    static var tickMs: Int { 50 }

    var inFlight = 0
    var sample = mocra_window_sample()
    private(set) var window = mocra_window()
    private(set) var queueMs = 0
    private let web: PlantedWeb
    /// What is left of each page, and the most that its site sends in a tick. Slowest first.
    private var bodies: [(fetch: Fetch, left: Double, step: Double, isLossy: Bool)] = []
    private var nearest = (totalMs: Int.max, queueMs: 0)
    private var ticks = 0

    init(_ web: PlantedWeb, at now: LoopInstant) {
        self.web = web
        unsafe mocra_window_init(&window, now.nanoseconds)
    }

    var hasPlace: Bool { inFlight < Int(window.size) }

    func limit(at now: LoopInstant) -> Bottleneck? {
        var copy = window
        let limit = unsafe mocra_window_current_limit(&copy, now.nanoseconds)
        return limit == MOCRA_LIMIT_NONE ? nil : limit == MOCRA_LIMIT_LINK ? .link : .connections
    }

    mutating func connected(to site: PlantedWeb.Site) {
        let ms = site.roundTripMs + queueMs
        if ms < nearest.totalMs { nearest = (ms, queueMs) }
        sample.handshake_ns = min(sample.connects > 0 ? sample.handshake_ns : .max, UInt64(ms) * 1_000_000)
        sample.connects += 1
    }

    /// Begins a body. Returns false if it takes no time.
    mutating func carries(_ fetch: Fetch, from site: PlantedWeb.Site) -> Bool {
        guard site.bodyMs > 0 || web.linkRate.isFinite else {
            sample.bytes += UInt64(web.pageBytes)
            return false
        }
        let step = Double(Self.tickMs) / Double(max(Self.tickMs, site.bodyMs))
        let isLossy = if case .lossy = site.fault { true } else { false }
        let place = bodies.lastIndex { $0.step <= step } ?? -1
        bodies.insert((fetch, 1, step, isLossy), at: place + 1)
        return true
    }

    /// Returns the fetches whose bodies are complete.
    mutating func tick(at now: LoopInstant) -> [Fetch] {
        var capacity = web.linkRate * Double(Self.tickMs) / 1_000
        var isFull = false
        var done: [Fetch] = []
        for index in bodies.indices {
            let wanted = min(bodies[index].step, bodies[index].left)
            let part = min(wanted, capacity / Double(bodies.count - index))
            isFull = isFull || part < wanted
            capacity -= part
            bodies[index].left -= part
            sample.bytes += UInt64(part * web.pageBytes)
            if bodies[index].left < 1e-6 { done.append(bodies[index].fetch) }
        }
        if !done.isEmpty { bodies.removeAll { $0.left < 1e-6 } }
        queueMs = min(100, max(0, queueMs + (isFull ? Self.tickMs : -Self.tickMs)))
        ticks += 1
        if ticks.isMultiple(of: 5) { stepWindow(at: now) }
        return done
    }

    private mutating func stepWindow(at now: LoopInstant) {
        sample.in_flight = UInt32(inFlight)
        sample.transfers = UInt32(bodies.count)
        sample.inspected = min(16, sample.transfers)
        let lossy = max(queueMs == 100 ? bodies.count / 3 : 0, bodies.count { $0.isLossy })
        sample.lossy = sample.inspected * UInt32(lossy) / max(1, sample.transfers)
        sample.has_retest = window.retest_asked_ns == window.stepped_ns && web.answersRetests
        sample.retest_ns = UInt64(max(0, queueMs - nearest.queueMs)) * 1_000_000
        unsafe mocra_window_step(&window, &sample, now.nanoseconds)
        sample = mocra_window_sample()
    }
}
