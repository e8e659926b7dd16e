// The results of one fetch benchmark run, as text and JSON.

struct FetchResult {
    /// One second of the measured time.
    struct Sample {
        var succeededPerSecond: Double
        var failedPerSecond: Double
        var cpuUsPerRequest: Double
        var p50Ms: Double
        var p99Ms: Double
    }

    /// Responses in the measured time, with any status.
    var requests: Int
    /// Those with a status below 400.
    var succeeded: Int
    var bytes: Int
    var used: (seconds: Double, userUs: Double, systemUs: Double, allocations: UInt64)
    /// p50, p90, p99, p99.9 and the maximum.
    var percentilesUs: [Double]
    var tally: FetchTally
    var samples: [Sample]
    /// The number of open connections at the end of the run.
    var connectionsOpen = 0
    /// The I/O driver: io_uring or epoll.
    var driver = ""

    private var divisor: Double { Double(max(requests, 1)) }
    private var perSecond: Double { used.seconds > 0 ? Double(requests) / used.seconds : 0 }
    private var succeededPerSecond: Double { used.seconds > 0 ? Double(succeeded) / used.seconds : 0 }
    private var userUs: Double { used.userUs / divisor }
    private var systemUs: Double { used.systemUs / divisor }
    private var allocations: Double? {
        AllocationCount.isAvailable ? Double(used.allocations) / divisor : nil
    }

    var text: String {
        var lines = [
            "succeeded       \(succeeded) in \(round(used.seconds, 2)) s, \(round(succeededPerSecond, 0))/s",
            "CPU per request \(round(userUs + systemUs, 2)) µs"
                + " (user \(round(userUs, 2)), system \(round(systemUs, 2)))",
            "latency         p50 \(us(0)), p90 \(us(1)), p99 \(us(2)), p99.9 \(us(3)), max \(us(4))",
            "received        \(bytes) bytes",
            "allocations     \(allocations.map { "\(round($0, 3)) per request" } ?? "not counted")",
            "connections     \(connectionsOpen) open, by \(driver)",
            "all requests    \(tally.total): \(tally.summary(onlyFailures: false))",
            "errors          \(tally.failed)",
        ]
        if let firstError = tally.firstError { lines.append("first error     \(firstError)") }
        return lines.joined(separator: "\n")
    }

    var series: Series {
        func measure(
            _ name: String, _ title: String, _ unit: String, _ better: Measure.Direction?, _ value: Double,
            _ sample: (Sample) -> Double
        ) -> Measure {
            Measure(name, title, unit, better, [value], samples: [samples.map(sample)])
        }
        let failedPerSecond = samples.map(\.failedPerSecond)
        let latencies = [
            measure("p50_ms", "Latency p50", "ms", .lower, percentilesUs[0] / 1_000, \.p50Ms),
            measure("p99_ms", "Latency p99", "ms", .lower, percentilesUs[2] / 1_000, \.p99Ms),
            Measure("max_ms", "Highest latency", "ms", nil, [percentilesUs[4] / 1_000]),
        ]
        let measures = [
            measure(
                "succeeded_per_second", "Throughput", "requests/s", .higher, succeededPerSecond,
                \.succeededPerSecond),
            measure(
                "cpu_us_per_request", "CPU per request", "µs", .lower, userUs + systemUs, \.cpuUsPerRequest),
            Measure("errors", "Failed requests", "", nil, [Double(tally.failed)], samples: [failedPerSecond]),
        ]
        return Series("mocra", measures + (succeeded > 0 ? latencies : []))
    }

    func json(mode: String, plan: FetchPlan) -> String {
        let statuses: [String] = tally.statuses.map { "\"\($0.status)\":\($0.count)" }
        let kinds: [String] = tally.errorKinds.sorted { $0.key < $1.key }.map { "\($0.quoted):\($1)" }
        return jsonObject(
            mode: mode.quoted, connections: plan.connections, streams: plan.streams,
            connections_open: connectionsOpen, driver: driver.quoted, requests: requests,
            seconds: round(used.seconds, 4), requests_per_second: round(perSecond, 1),
            cpu_user_us_per_request: round(userUs, 4), cpu_system_us_per_request: round(systemUs, 4),
            latency_us: jsonObject(
                p50: value(0), p90: value(1), p99: value(2), p99_9: value(3), max: value(4)),
            bytes: bytes, errors: tally.failed, succeeded: succeeded,
            succeeded_per_second: round(succeededPerSecond, 1), statuses: jsonObject(statuses),
            error_kinds: jsonObject(kinds),
            allocations_per_request: allocations.map { round($0, 4) } ?? "null")
    }

    private func value(_ index: Int) -> String { round(percentilesUs[index], 1) }

    private func us(_ index: Int) -> String {
        percentilesUs[index] < 1_000
            ? value(index) + " µs" : Display.number(percentilesUs[index] / 1_000) + " ms"
    }
}
