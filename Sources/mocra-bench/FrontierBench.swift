// Fills a frontier with new URLs, reopens it, and measures the deduplication of known URLs.
internal import Glibc
internal import MocraEngine
internal import MocraFastPath
internal import Synchronization

struct FrontierBench {
    let path: String
    let urls: Int
    let seconds: Double

    /// The number of pages whose links are added concurrently, and the number of links per page.
    private static let pagesInFlight = 64
    private static let linksPerPage = 100
    /// Small enough for all of them to fit in the cache of seen URLs.
    private static let recentMax = 50_000
    private static let decisionSeconds = 5.0

    /// Fills a frontier, then reopens it in a new process, so that start-up is measured with empty in-process
    /// caches.
    func run() async throws -> FrontierResult {
        var result = FrontierResult(load: ProcessFacts.loadAverage)
        try await Self.named { try await fill(&result) }
        let child = try ChildProcess.run([
            "/proc/self/exe", "frontier", "--filled", path, "--urls", "\(result.urls)", "--seconds",
            "\(seconds)",
        ])
        guard child.code == 0, let start = FrontierResult.Start(child.output) else {
            throw BenchFailure("reopening the store failed: \(child.output)")
        }
        result.start = start
        return result
    }

    /// Reopens a frontier that `run` has filled, and measures lookups of known URLs.
    func start() async throws -> FrontierResult.Start {
        try await Self.named {
            var result = FrontierResult.Start()
            let (store, meter) = try await open(&result)
            defer { store.close() }
            try known(meter, &result)
            try recent(meter, &result)
            await meter.stop()
            result.residentBytesMax = ProcessFacts.residentBytesMax
            return result
        }
    }

    private static func named<Result>(_ body: () async throws -> Result) async throws -> Result {
        do {
            return try await body()
        } catch let error as EngineError {
            throw BenchFailure("the frontier failed: \(error.description)")
        } catch let error as StoreError {
            throw BenchFailure("the frontier failed: \(error)")
        }
    }

    // MARK: New URLs

    private func fill(_ result: inout FrontierResult) async throws {
        let store = try RocksDBStore(path: path)
        defer { store.close() }
        let meter = try await FrontierMeter(store)
        let filling = Filling(from: Usage.now(), seconds: seconds, urls: urls)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for _ in 0..<Self.pagesInFlight {
                group.addTask { try await Self.takePages(filling, meter) }
            }
            try await group.waitForAll()
        }
        await meter.stop()
        guard meter.queued == filling.taken, meter.queued >= urls else {
            throw BenchFailure("\(filling.taken) URLs were admitted, \(meter.queued) of \(urls) are queued")
        }
        result.urls = meter.queued
        result.samples = filling.samples
        let used = filling.measured
        result.newCount = used.count
        result.newSeconds = used.seconds
        result.newCPUUs = used.cpuUs
        let written = meter.statistics
        result.writes = written.writes
        result.bytesOnDisk = store.bytesOnDisk
        result.fillResidentBytesMax = ProcessFacts.residentBytesMax
    }

    private static func takePages(_ filling: Filling, _ meter: FrontierMeter) async throws {
        let page = try WebURL("https://www.site-0.example/section/page-0.html")
        while let first = filling.next(linksPerPage) {
            let found = try meter.found((first..<first + linksPerPage).map(url), on: page)
            let new = try await meter.take(found)
            guard new == linksPerPage else { throw BenchFailure("\(new) of \(linksPerPage) URLs were new") }
            filling.took(linksPerPage)
        }
    }

    /// A URL of about 60 bytes. Consecutive numbers cycle through 10,007 hosts.
    private static func url(_ number: Int) -> [UInt8] {
        Array("https://www.site-\(number % 10_007).example/section-\(number % 89)/page-\(number).html".utf8)
    }

    // MARK: Start-up

    private func open(_ result: inout FrontierResult.Start) async throws -> (RocksDBStore, FrontierMeter) {
        let started = Usage.now()
        let store = try RocksDBStore(path: path)
        do {
            let meter = try await FrontierMeter(store)
            result.storeSeconds = Usage.now().since(started).seconds
            var resident = 0
            let loaded = try meter.load { resident = ProcessFacts.residentBytes }
            result.seconds = Usage.now().since(started).seconds
            result.residentBytes = resident
            guard loaded > 0, meter.queued == urls else {
                throw BenchFailure("\(meter.queued) of \(urls) URLs remain after reopening")
            }
            return (store, meter)
        } catch {
            store.close()
            throw error
        }
    }

    // MARK: Deduplication

    private func known(_ meter: FrontierMeter, _ result: inout FrontierResult.Start) throws {
        // A large stride spreads the lookups over all URLs, so that they miss the cache.
        var number = 0
        var stride = Int(Double(urls) * 0.618) | 1
        while urls % stride == 0 { stride += 2 }
        result.knownPerSecond = try decide(meter) { _ in
            number = (number + stride) % urls
            return Self.url(number)
        }
    }

    private func recent(_ meter: FrontierMeter, _ result: inout FrontierResult.Start) throws {
        let texts = (0..<min(Self.recentMax, urls)).map(Self.url)
        for text in texts { _ = try meter.decide(try meter.found([text], on: nil)) }
        result.recentPerSecond = try decide(meter) { texts[$0 % texts.count] }
    }

    /// Returns lookups per second, excluding the time to generate the URLs.
    private func decide(_ meter: FrontierMeter, _ text: (Int) -> [UInt8]) throws -> Double {
        var count = 0
        var seconds = 0.0
        var page: [[UInt8]] = []
        let least = min(Self.decisionSeconds, self.seconds)
        while seconds < least {
            page.removeAll(keepingCapacity: true)
            for _ in 0..<Self.linksPerPage * 10 {
                page.append(text(count))
                count += 1
            }
            let started = LoopInstant.now()
            var new = 0
            for first in stride(from: 0, to: page.count, by: Self.linksPerPage) {
                new += try meter.decide(
                    try meter.found(Array(page[first..<first + Self.linksPerPage]), on: nil))
            }
            seconds += Double(LoopInstant.now().nanoseconds - started.nanoseconds) / 1e9
            guard new == 0 else { throw BenchFailure("\(new) known URLs were treated as new") }
        }
        return Double(count) / seconds
    }
}

/// The state that the filling tasks share: the next URL number and the measurements.
private final class Filling: Sendable {
    private struct State {
        var next = 0
        var taken = 0
        var samples: [FrontierResult.Sample] = []
        var measured: (count: Int, seconds: Double, cpuUs: Double)?
    }

    private let started: Usage
    private let seconds: Double
    private let urls: Int
    private let state = Mutex(State())

    init(from started: Usage, seconds: Double, urls: Int) {
        self.started = started
        self.seconds = seconds
        self.urls = urls
    }

    /// Reserves `count` URL numbers and returns the first. Nil once both the URL and time targets are met.
    func next(_ count: Int) -> Int? {
        state.withLock { state in
            guard state.measured == nil || state.next < urls else { return nil }
            defer { state.next += count }
            return state.next
        }
    }

    func took(_ count: Int) {
        let elapsed = Double(LoopInstant.now().nanoseconds - started.at.nanoseconds) / 1e9
        state.withLock { state in
            state.taken += count
            if Int(elapsed) > state.samples.count {
                state.samples.append(
                    FrontierResult.Sample(
                        seconds: elapsed, urls: state.taken, residentBytes: ProcessFacts.residentBytes))
            }
            if state.measured == nil, elapsed >= seconds {
                let used = Usage.now().since(started)
                state.measured = (state.taken, used.seconds, used.userUs + used.systemUs)
            }
        }
    }

    var taken: Int { state.withLock { $0.taken } }
    var samples: [FrontierResult.Sample] { state.withLock { $0.samples } }
    var measured: (count: Int, seconds: Double, cpuUs: Double) {
        state.withLock { $0.measured } ?? (0, 0, 0)
    }
}
