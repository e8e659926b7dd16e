import ArgumentParser
internal import MocraFastPath

struct FetchCommand: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "fetch",
        abstract: "Measure the fetch client against a server of your own.",
        discussion: """
            Keeps every connection busy, or holds a fixed --rate. Prints successful requests/s, client CPU \
            time per request, latency percentiles, and counts by status and error. A status of 400 or above \
            is an error. For comparable figures, pin the server and the client to different cores with \
            taskset. Clients started by --against inherit this process's cores.

            Examples:
              mocra-bench fetch --url http://127.0.0.1:8080/1k.html --connections 64 --seconds 5
              mocra-bench fetch --from urls.txt --rate 500 --seconds 30 --save load.json
              mocra-bench fetch --url http://127.0.0.1:8080/search --body-file query.json \
            -H 'Content-Type: application/json'
              mocra-bench fetch --url https://127.0.0.1:8443/ --http2 --connections 4 --streams 16 \
            --ca-file ca.pem
              mocra-bench fetch --url http://127.0.0.1:8080/ --idle 10000
              taskset -c 1 mocra-bench fetch --url http://127.0.0.1:8080/ --against wrk,h2load,curl
            """)

    enum Mode: String, ExpressibleByArgument, CaseIterable {
        case batch, async
    }

    @OptionGroup var request: FetchRequestOptions
    @Option(help: "Start this many requests per second, and measure latency from when each was due.")
    var rate: Double?
    @Option(
        help: ArgumentHelp(
            "Fail a request that takes longer (default: 60 without data).", valueName: "seconds"))
    var timeout: Double?
    @Option(help: ArgumentHelp("Exit with 1 if a larger share of the requests fails.", valueName: "percent"))
    var maxErrors: Double = 1
    @Option(help: "Connections, each with --streams requests in flight.")
    var connections = 64
    @Option(help: "Concurrent requests per connection; more than one needs --http2.")
    var streams = 1
    @Flag(help: "HTTP/1.1 only, whatever the server offers.")
    var http1 = false
    @Flag(help: "Use HTTP/2, and fail if the server does not support it.")
    var http2 = false
    @Flag(help: "Request and decode gzip; fail if the response is not compressed.")
    var gzip = false
    @Option(help: "Hold this many idle connections instead, and print the memory that each takes.")
    var idle: Int?
    @Option(
        help:
            "Like --connections, but opens all first and fails on an error or a lost connection."
    )
    var active: Int?
    @Option(help: "How long to measure.")
    var seconds = 5.0
    @Option(help: "How long to run before measuring.")
    var warmup = 0.5
    @Option(help: "batch: the batch interface. async: one task per in-flight request, `try await fetch`.")
    var mode = Mode.batch
    @Option(help: "PEM file with the certificate authorities to trust for https.")
    var caFile: String?
    @Option(
        help: "Clients to compare with, comma-separated: wrk, h2load, curl.")
    var against: String?
    @Option(help: "Rounds per client with --against.")
    var rounds = 9
    @Option(help: "Directory that contains curl_multi.c (default: the installed copy).")
    var peerFolder: String?
    @Flag(help: "Print one JSON object.")
    var json = false
    @OptionGroup var saving: SaveOptions

    func validate() throws {
        let ranges: [(String, Int, ClosedRange<Int>)] = [
            ("connections", connections, 1...60_000), ("streams", streams, 1...10_000),
            ("idle", idle ?? 2, 2...60_000), ("active", active ?? 1, 1...60_000),
            ("rounds", rounds, 1...1000),
        ]
        for (name, value, range) in ranges where !range.contains(value) {
            throw ValidationError(
                "--\(name) is \(value); expected \(range.lowerBound) to \(range.upperBound).")
        }
        guard seconds > 0, seconds <= 3600 else {
            throw ValidationError("--seconds is \(seconds); expected more than 0, up to 3600.")
        }
        guard warmup >= 0, warmup <= 60 else {
            throw ValidationError("--warmup is \(warmup); expected 0 to 60.")
        }
        let decimals: [(String, Double?, ClosedRange<Double>)] = [
            ("rate", rate, 0.01...10_000_000), ("timeout", timeout, 0.001...3_600),
            ("max-errors", maxErrors, 0...100),
        ]
        for case (let name, let value?, let range) in decimals where !range.contains(value) {
            throw ValidationError(
                "--\(name) is \(value); expected \(Display.number(range.lowerBound)) to"
                    + " \(Display.number(range.upperBound)).")
        }
        let inFlight = (idle ?? active ?? connections).multipliedReportingOverflow(by: streams)
        guard !inFlight.overflow, inFlight.partialValue <= 60_000 else {
            throw ValidationError("--connections times --streams may be 60000 at most.")
        }
        let conflicts = [
            (http1 && http2, "--http1 and --http2 cannot be combined."),
            (streams > 1 && !http2, "--streams above 1 needs --http2."),
            (idle != nil && active != nil, "--idle and --active cannot be combined."),
            (idle != nil && streams > 1, "--idle sends one request per connection: omit --streams."),
            (
                against != nil && (idle != nil || active != nil),
                "--against compares requests: omit --idle and --active."
            ),
            (
                against != nil && (!request.isPlainGet || rate != nil || timeout != nil),
                "--against sends plain GET requests to one --url, without --rate or --timeout."
            ),
            (
                (idle != nil || active != nil) && (request.from != nil || rate != nil),
                "--idle and --active cannot be combined with --from or --rate."
            ),
        ]
        for (isConflict, text) in conflicts where isConflict { throw ValidationError(text) }
        for peer in try peers() where !peer.speaks(http2: http2) {
            throw ValidationError("\(peer.rawValue) does not speak HTTP/2: leave it out of --against.")
        }
    }

    private func peers() throws -> [Peer] {
        guard let against else { return [] }
        return try against.split(separator: ",", omittingEmptySubsequences: false).map { name in
            guard let peer = Peer(rawValue: String(name)) else {
                let known = Peer.allCases.map(\.rawValue).joined(separator: ", ")
                throw ValidationError("--against \"\(name)\" is not a known client; use \(known).")
            }
            return peer
        }
    }

    func measure() async throws -> Measurements {
        let plan = FetchPlan(
            requests: try request.requests(), connections: idle ?? active ?? connections, streams: streams,
            version: http1 ? .http1 : http2 ? .http2 : nil, gzip: gzip, caFile: caFile,
            timeoutMs: timeout.map { Int($0 * 1_000) })
        ProcessFacts.raiseDescriptorLimit()
        let peers = try peers()
        if !peers.isEmpty {
            let comparison = try Comparison(
                plan: plan, mode: mode.rawValue, seconds: seconds, peers: peers, peerFolder: peerFolder)
            let result = try comparison.run(rounds: rounds)
            print(json ? result.json : result.text)
            return Measurements(series: result.series)
        }
        if idle != nil {
            let result = try await HeldConnections.measure(plan)
            print(json ? result.json : result.text)
            return result.measurements
        }
        let result = try await load(plan)
        print(json ? result.json(mode: (rate == nil ? mode : .async).rawValue, plan: plan) : result.text)
        return Measurements(
            series: [result.series], notes: ["All requests: \(result.tally.summary(onlyFailures: false))."],
            failures: failure(of: result, plan).map { [$0] } ?? [])
    }

    private func failure(of result: FetchResult, _ plan: FetchPlan) -> String? {
        let tally = result.tally
        if Double(tally.failed) * 100 > (active == nil ? maxErrors : 0) * Double(tally.total) {
            return "\(tally.failed) of \(tally.total) requests failed: \(tally.summary(onlyFailures: true))"
        }
        if active != nil, result.connectionsOpen < plan.connections {
            return "only \(result.connectionsOpen) of \(plan.connections) connections stayed open"
        }
        return result.requests == 0 ? "no response arrived in the measured time" : nil
    }

    private func load(_ plan: FetchPlan) async throws -> FetchResult {
        var tally = FetchTally()
        let fetcher = try await plan.open(plan.configuration, tally: &tally)
        let loop = fetcher.loops[0]
        if active != nil {
            // All connections are open before the clock starts.
            let first = try loop.prepare(plan.requests[0])
            tally = await FetchWave.run(plan.inFlight, of: first, on: loop, adding: tally)
        }
        let isBatch = mode == .batch && rate == nil
        let prepared = isBatch ? try plan.requests.map { try loop.prepare($0) } : []
        let meter = FetchMeter(warmup: warmup, seconds: seconds, tally: tally)
        let bench = FetchBench(loop: loop, requests: plan.requests, inFlight: plan.inFlight, meter: meter)
        if let rate {
            await bench.run(rate: rate)
        } else if isBatch {
            await bench.runBatch(prepared)
        } else {
            await bench.runAsync()
        }
        let statistics = await loop.statistics()
        await fetcher.shutdown()
        var result = meter.result
        result.connectionsOpen = statistics?.connections ?? 0
        result.driver = statistics?.driver.rawValue ?? ""
        return result
    }
}
