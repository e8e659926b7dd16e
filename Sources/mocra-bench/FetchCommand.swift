// `mocra-bench fetch`: one URL, a fixed number of connections, a fixed time, the whole fetch path.
import ArgumentParser
internal import Glibc
internal import MocraFastPath

struct FetchCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "fetch",
        abstract: "Benchmark the fetch client against one URL.",
        discussion: """
            Prints requests/s, client CPU time per request, latency percentiles, bytes, errors and heap \
            allocations per request. For comparable figures, pin the server and the client to different \
            cores with taskset. Clients started by --against inherit this process's cores.

            Examples:
              mocra-bench fetch --url http://127.0.0.1:8080/1k.html --connections 64 --seconds 5
              mocra-bench fetch --url https://127.0.0.1:8443/ --http2 --connections 4 --streams 16 \
            --ca-file ca.pem
              mocra-bench fetch --url http://127.0.0.1:8080/ --idle 10000
              taskset -c 1 mocra-bench fetch --url http://127.0.0.1:8080/ --against wrk,h2load,curl
            """)

    enum Mode: String, ExpressibleByArgument, CaseIterable {
        case batch, async
    }

    @Option(help: "The URL to fetch; http or https.")
    var url: String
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

    private func plan() throws -> FetchPlan {
        do {
            return FetchPlan(
                target: try WebURL(url), connections: idle ?? active ?? connections, streams: streams,
                version: http1 ? .http1 : http2 ? .http2 : nil, gzip: gzip, caFile: caFile)
        } catch {
            throw BenchFailure("--url \(url): \(error)", isWrongUse: true)
        }
    }

    func run() async throws {
        let plan = try plan()
        ProcessFacts.raiseDescriptorLimit()
        let peers = try peers()
        if !peers.isEmpty {
            let comparison = try Comparison(
                plan: plan, mode: mode.rawValue, seconds: seconds, peers: peers, peerFolder: peerFolder)
            let result = try comparison.run(rounds: rounds)
            print(json ? result.json : result.text)
        } else if idle != nil {
            let result = try await HeldConnections.measure(plan)
            print(json ? result.json : result.text)
            if !result.isWhole { throw ExitCode(1) }
        } else {
            let result = try await measure(plan)
            print(json ? result.json(mode: mode.rawValue, plan: plan) : result.text)
            if result.requests == 0 { throw ExitCode(1) }
            if active != nil, result.errors > 0 || result.connectionsOpen < plan.connections {
                throw ExitCode(1)
            }
        }
    }

    private func measure(_ plan: FetchPlan) async throws -> FetchResult {
        let fetcher = try await plan.open(plan.configuration)
        let loop = fetcher.loops[0]
        // All connections stand before the clock starts.
        let first =
            active == nil
            ? nil : await FetchWave.run(plan.inFlight, of: try loop.prepare(plan.request), on: loop)
        let bench = FetchBench(
            loop: loop, request: plan.request, inFlight: plan.inFlight, warmup: warmup, seconds: seconds)
        var result: FetchResult
        switch mode {
        case .batch: result = try await bench.runBatch()
        case .async: result = await bench.runAsync()
        }
        if let first {
            result.errors += first.failed
            result.firstError = first.firstError ?? result.firstError
        }
        if let statistics = await loop.statistics() {
            result.connectionsOpen = statistics.connections
            result.driver = statistics.driver.rawValue
        }
        await fetcher.shutdown()
        return result
    }
}
