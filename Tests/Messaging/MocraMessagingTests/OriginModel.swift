// Simulates an origin on virtual time: a network, a queue and a pool of workers. The origin knows nothing
// about its callers' limiter.

import MocraMessaging
import TestSupport

/// An origin, its callers and the recorded results.
///
/// Requests are served in arrival order. The model is deterministic, so two runs differ only by their
/// limiter. Times are in nanoseconds.
struct OriginModel {
    /// Events with equal times keep their insertion order.
    private struct Event {
        var time: UInt64
        var order: Int
        var kind: Kind
    }

    private enum Kind {
        case arrive(Request)
        case served(Request)
        case refuse(Request)
        case answer(Request)
    }

    private struct Request {
        /// Nil in a run with a fixed limit.
        var ticket: ConcurrencyLimitMachine.Ticket?
        var startedAt: UInt64
    }

    /// A scheduled change to the origin or the demand.
    struct Change {
        var at: UInt64
        var workers: Int?
        var serviceNs: UInt64?
        var demand: Int?
    }

    static let second: UInt64 = 1_000_000_000

    var workers: Int
    /// The time that a worker needs for one request.
    var serviceNs = Self.second
    /// The network's round-trip time.
    var networkNs: UInt64 = 0
    /// The maximum number of requests that the callers want in flight.
    var demand = Int.max
    /// The origin refuses new requests while it holds this many.
    var refusesAbove = Int.max
    /// Returns a factor for each service time.
    var noise: (inout SeededRandom) -> Double = { _ in 1 }
    /// Maps the time and the true latency to the latency that the limiter sees.
    var outlier: (UInt64, UInt64) -> UInt64 = { _, latency in latency }
    var changes: [Change] = []
    var random = SeededRandom(seed: 1)

    /// The latency without load.
    var baseNs: UInt64 { serviceNs + networkNs }
    /// The number of requests in flight at which all workers are busy and none queues.
    var knee: Double { Double(workers) * Double(baseNs) / Double(serviceNs) }

    /// The clock, followed by the recorded results.
    private(set) var now: UInt64 = 0
    private(set) var limits: [(at: UInt64, limit: Int)] = []
    private(set) var answers: [(at: UInt64, latency: UInt64)] = []
    private(set) var refusals = 0
    private(set) var inFlight = 0
    private(set) var inFlightMost = 0

    private var heap: [Event] = []
    private var order = 0
    private var busy = 0
    private var queue: [Request] = []
    private var queueHead = 0

    init(workers: Int, networkNs: UInt64 = 0) {
        self.workers = workers
        self.networkNs = networkNs
    }

    /// Runs until `end` with a limiter.
    mutating func run(_ machine: inout ConcurrencyLimitMachine, until end: UInt64) {
        if limits.isEmpty { limits.append((0, machine.limit)) }
        fill { machine.acquire() }
        while let event = next(until: end) {
            switch event.kind {
            case .answer(let request):
                let latency = outlier(now, now - request.startedAt)
                answers.append((now, latency))
                machine.finished(
                    request.ticket!, .answer(latencyNs: latency), at: LoopInstant(nanoseconds: now))
                inFlight -= 1
            case .refuse(let request):
                refusals += 1
                machine.finished(request.ticket!, .overload, at: LoopInstant(nanoseconds: now))
                inFlight -= 1
            case .arrive, .served: serve(event.kind)
            }
            if limits.last!.limit != machine.limit { limits.append((now, machine.limit)) }
            precondition(machine.inFlight == inFlight)
            fill { machine.acquire() }
        }
    }

    /// Runs until `end` with a fixed limit.
    mutating func run(limit: Int, until end: UInt64) {
        let placeholder: ConcurrencyLimitMachine.Ticket? = nil
        func admit(_ inFlight: Int) -> Bool { inFlight < limit }
        fillFixed(admit, placeholder)
        while let event = next(until: end) {
            switch event.kind {
            case .answer(let request):
                answers.append((now, now - request.startedAt))
                inFlight -= 1
            case .refuse: inFlight -= 1
            case .arrive, .served: serve(event.kind)
            }
            fillFixed(admit, placeholder)
        }
    }

    private mutating func fill(_ acquire: () -> ConcurrencyLimitMachine.Ticket?) {
        while inFlight < demand, let ticket = acquire() { start(Request(ticket: ticket, startedAt: now)) }
    }

    private mutating func fillFixed(_ admit: (Int) -> Bool, _ ticket: ConcurrencyLimitMachine.Ticket?) {
        while inFlight < demand, admit(inFlight) { start(Request(ticket: ticket, startedAt: now)) }
    }

    private mutating func start(_ request: Request) {
        inFlight += 1
        inFlightMost = max(inFlightMost, inFlight)
        push(now + networkNs / 2, .arrive(request))
    }

    private mutating func serve(_ kind: Kind) {
        switch kind {
        case .arrive(let request):
            if busy + queue.count - queueHead >= refusesAbove {
                push(now + networkNs / 2, .refuse(request))
            } else {
                queue.append(request)
            }
        case .served(let request):
            busy -= 1
            push(now + networkNs / 2, .answer(request))
        case .answer, .refuse: return
        }
        while busy < workers, queueHead < queue.count {
            let request = queue[queueHead]
            queueHead += 1
            busy += 1
            push(now + UInt64(Double(serviceNs) * noise(&random)), .served(request))
        }
        if queueHead > 4_096 {
            queue.removeFirst(queueHead)
            queueHead = 0
        }
    }

    private mutating func next(until end: UInt64) -> Event? {
        guard let first = heap.first, first.time <= end else {
            now = end
            return nil
        }
        while let change = changes.first, change.at <= first.time {
            if let workers = change.workers { self.workers = workers }
            if let serviceNs = change.serviceNs { self.serviceNs = serviceNs }
            if let demand = change.demand { self.demand = demand }
            changes.removeFirst()
        }
        now = first.time
        return pop()
    }

    private mutating func push(_ time: UInt64, _ kind: Kind) {
        order += 1
        let event = Event(time: time, order: order, kind: kind)
        heap.append(event)
        var child = heap.count - 1
        while child > 0, Self.isEarlier(event, heap[(child - 1) / 2]) {
            heap[child] = heap[(child - 1) / 2]
            child = (child - 1) / 2
        }
        heap[child] = event
    }

    private mutating func pop() -> Event {
        let first = heap[0]
        let last = heap.removeLast()
        guard !heap.isEmpty else { return first }
        var parent = 0
        while 2 * parent + 1 < heap.count {
            var child = 2 * parent + 1
            if child + 1 < heap.count, Self.isEarlier(heap[child + 1], heap[child]) { child += 1 }
            guard Self.isEarlier(heap[child], last) else { break }
            heap[parent] = heap[child]
            parent = child
        }
        heap[parent] = last
        return first
    }

    private static func isEarlier(_ left: Event, _ right: Event) -> Bool {
        left.time == right.time ? left.order < right.order : left.time < right.time
    }
}

extension OriginModel {
    /// Responses between two times, as a fraction of the workers' capacity.
    func goodput(_ from: UInt64, _ to: UInt64) -> Double {
        let count = answers.reduce(into: 0) { count, answer in
            if answer.at >= from, answer.at < to { count += 1 }
        }
        return Double(count) / (Double(to - from) / Double(serviceNs) * Double(workers))
    }

    /// The mean of the latencies between two times.
    func latency(_ from: UInt64, _ to: UInt64) -> Double {
        let between = answers.filter { $0.at >= from && $0.at < to }
        return between.reduce(0) { $0 + Double($1.latency) } / Double(max(between.count, 1))
    }

    /// The time-weighted mean of the limit.
    func limit(_ from: UInt64, _ to: UInt64) -> Double {
        var sum = 0.0
        for (index, entry) in limits.enumerated() {
            let end = index + 1 < limits.count ? limits[index + 1].at : to
            let (start, stop) = (max(entry.at, from), min(end, to))
            if stop > start { sum += Double(stop - start) * Double(entry.limit) }
        }
        return sum / Double(to - from)
    }

    /// Every limit that was in force between two times.
    func limitsInForce(_ from: UInt64, _ to: UInt64) -> [Int] {
        limits.indices.filter { index in
            limits[index].at < to && (index + 1 == limits.count || limits[index + 1].at > from)
        }.map { limits[$0].limit }
    }

    /// Finds the fixed limit with the greatest power, throughput ÷ latency (Kleinrock 1979). Power has a
    /// single maximum here, so a ternary search finds it.
    static func bestFixed(workers: Int, networkNs: UInt64) -> Int {
        func power(_ limit: Int) -> Double {
            var model = OriginModel(workers: workers, networkNs: networkNs)
            let base = model.baseNs
            model.run(limit: limit, until: 12 * base)
            let (from, to) = (4 * base, 12 * base)
            return model.goodput(from, to) / model.latency(from, to)
        }
        let bound = Int(OriginModel(workers: workers, networkNs: networkNs).knee) * 2
        var (low, high) = (1, bound)
        while high - low > 2 {
            let (left, right) = (low + (high - low) / 3, high - (high - low) / 3)
            if power(left) < power(right) { low = left + 1 } else { high = right }
        }
        return (low...high).max { power($0) < power($1) }!
    }
}
