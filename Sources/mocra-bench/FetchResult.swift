// The results of one fetch benchmark run, as text and JSON.
internal import CAllocationCount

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
        mocra_allocation_count_available() ? Double(used.allocations) / divisor : nil
    }

    var text: String {
        var lines = [
            "succeeded       \(succeeded) in \(Self.round(used.seconds, 2)) s,"
                + " \(Self.round(succeededPerSecond, 0))/s",
            "CPU per request \(Self.round(userUs + systemUs, 2)) µs"
                + " (user \(Self.round(userUs, 2)), system \(Self.round(systemUs, 2)))",
            "latency         p50 \(us(0)), p90 \(us(1)), p99 \(us(2)), p99.9 \(us(3)), max \(us(4))",
            "received        \(bytes) bytes",
            "allocations     \(allocations.map { "\(Self.round($0, 3)) per request" } ?? "not counted")",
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
        let fields: [(String, String)] = [
            ("mode", "\"\(mode)\""),
            ("connections", "\(plan.connections)"),
            ("streams", "\(plan.streams)"),
            ("connections_open", "\(connectionsOpen)"),
            ("driver", "\"\(driver)\""),
            ("requests", "\(requests)"),
            ("seconds", Self.round(used.seconds, 4)),
            ("requests_per_second", Self.round(perSecond, 1)),
            ("cpu_user_us_per_request", Self.round(userUs, 4)),
            ("cpu_system_us_per_request", Self.round(systemUs, 4)),
            (
                "latency_us",
                "{\"p50\":\(value(0)),\"p90\":\(value(1)),\"p99\":\(value(2)),\"p99_9\":\(value(3))"
                    + ",\"max\":\(value(4))}"
            ),
            ("bytes", "\(bytes)"),
            ("errors", "\(tally.failed)"),
            ("succeeded", "\(succeeded)"),
            ("succeeded_per_second", Self.round(succeededPerSecond, 1)),
            ("statuses", Self.object(tally.statuses.map { ("\($0.status)", "\($0.count)") })),
            (
                "error_kinds",
                Self.object(tally.errorKinds.sorted { $0.key < $1.key }.map { ($0.key, "\($0.value)") })
            ),
            ("allocations_per_request", allocations.map { Self.round($0, 4) } ?? "null"),
        ]
        return Self.object(fields)
    }

    private static func object(_ fields: [(String, String)]) -> String {
        "{" + fields.map { "\"\($0.0)\":\($0.1)" }.joined(separator: ",") + "}"
    }

    private func value(_ index: Int) -> String { Self.round(percentilesUs[index], 1) }

    private func us(_ index: Int) -> String {
        percentilesUs[index] < 1_000
            ? value(index) + " µs" : Display.number(percentilesUs[index] / 1_000) + " ms"
    }

    static func round(_ value: Double, _ digits: Int) -> String {
        let scale = (0..<digits).reduce(1.0) { product, _ in product * 10 }
        let scaled = (value * scale).rounded() / scale
        return digits == 0 ? "\(Int(scaled))" : "\(scaled)"
    }
}
