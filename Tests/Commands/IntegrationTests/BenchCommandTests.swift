// Tests the arguments and output of `mocra-bench fetch`. Speed is not judged here; perf/ measures it.
import Foundation
import TestSupport
import Testing

/// What `mocra-bench fetch --json` prints.
private struct BenchFigures: Decodable {
    struct Latency: Decodable {
        var p50: Double
        var p99: Double
    }

    var mode: String
    var connections: Int
    var streams: Int
    var connectionsOpen: Int
    var driver: String
    var requests: Int
    var requestsPerSecond: Double
    var cpuUserUsPerRequest: Double
    var cpuSystemUsPerRequest: Double
    var latencyUs: Latency
    var bytes: Int
    var errors: Int
}

/// What `mocra-bench fetch --idle N --json` prints.
private struct HeldFigures: Decodable {
    var connections: Int
    var connectionsHeld: Int
    var secure: Bool
    var failed: Int
    var residentBytesBefore: Int
    var residentBytesAfter: Int
    var bytesPerConnection: Int
}

/// What `mocra-bench fetch --against … --json` prints.
private struct ComparisonFigures: Decodable {
    struct Peer: Decodable {
        var name: String
        var cpuUsPerRequest: Double
        var ratio: Double
        var ratioLow: Double
        var ratioHigh: Double
    }

    var rounds: Int
    var cpuUsPerRequest: Double
    var peers: [Peer]
}

@Suite("mocra-bench fetch", .sharesMachine, .timeLimit(.minutes(5)))
struct BenchCommandTests {
    private static let text = String(repeating: "Some words of a page. ", count: 100)

    /// An nginx with four sites: 0 is HTTP/1.1, 1 is TLS, 2 is HTTP/2 over TLS, and 3 is gzip.
    private final class Server: Sendable {
        let nginx: NginxServer
        let caPath: String
        private let directory: TemporaryDirectory

        init() throws {
            let certificates = try TestCertificates.shared()
            caPath = certificates.caPath
            directory = try TemporaryDirectory(prefix: "mocra-bench-site")
            try directory.write("page.html", BenchCommandTests.text)
            let source = NginxSite.Source.folder(directory.path)
            let certificate = try certificates.certificate()
            nginx = try NginxServer([
                NginxSite(source), NginxSite(source, certificate: certificate),
                NginxSite(source, certificate: certificate, http2: true), NginxSite(source, gzip: true),
            ])
        }

        func url(_ site: Int) -> String { nginx.url(site) + "/page.html" }

        /// The number of requests on each connection to a site.
        func requestsByConnection(_ site: Int) throws -> [Int: Int] {
            try nginx.accessLog().filter { $0.port == nginx.ports[site] }
                .reduce(into: [:]) { $0[$1.connection, default: 0] += 1 }
        }
    }

    private func bench(
        _ arguments: [String], environment: [String: String?] = [:]
    ) async throws -> ProcessResult {
        let program = (try Mocra.binary() as NSString).deletingLastPathComponent + "/mocra-bench"
        return try await TestSupport.run(
            program, ["fetch"] + arguments, environment: environment, withinMs: 240_000)
    }

    private func figures<Figures: Decodable>(
        _ type: Figures.Type, _ result: ProcessResult
    ) throws -> Figures {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        do {
            return try decoder.decode(type, from: Data(result.standardOutput.utf8))
        } catch {
            throw TestSupportError(
                "no \(type): \(result.standardOutput)\n\(result.standardError)\n\(error)")
        }
    }

    @Test(
        "Invalid fetch benchmark arguments exit with 2 and a clear error",
        arguments: [
            ([], "url"),
            (["--url", "ftp://127.0.0.1/"], "ftp://127.0.0.1/"),
            (["--url", "http://127.0.0.1/", "--connections", "0"], "--connections is 0"),
            (["--url", "http://127.0.0.1/", "--connections", "many"], "many"),
            (["--url", "http://127.0.0.1/", "--streams", "0", "--http2"], "--streams is 0"),
            (["--url", "http://127.0.0.1/", "--streams", "2"], "--http2"),
            (["--url", "http://127.0.0.1/", "--http1", "--http2"], "--http1 and --http2"),
            (["--url", "http://127.0.0.1/", "--connections", "7000", "--streams", "9", "--http2"], "60000"),
            (["--url", "http://127.0.0.1/", "--idle", "1"], "--idle is 1"),
            (["--url", "http://127.0.0.1/", "--idle", "9", "--active", "9"], "--idle and --active"),
            (["--url", "http://127.0.0.1/", "--idle", "9", "--streams", "2", "--http2"], "--streams"),
            (["--url", "http://127.0.0.1/", "--active=-3"], "--active is -3"),
            (["--url", "http://127.0.0.1/", "--seconds", "0"], "--seconds is 0"),
            (["--url", "http://127.0.0.1/", "--warmup", "61"], "--warmup is 61"),
            (["--url", "http://127.0.0.1/", "--mode", "turbo"], "turbo"),
            (["--url", "http://127.0.0.1/", "--against", "wget"], "wget"),
            (["--url", "http://127.0.0.1/", "--against", "wrk,"], "not a known client"),
            (["--url", "https://127.0.0.1/", "--against", "wrk", "--http2"], "wrk"),
            (["--url", "http://127.0.0.1/", "--against", "wrk", "--rounds", "0"], "--rounds is 0"),
            (["--url", "http://127.0.0.1/", "--against", "wrk", "--idle", "9"], "--against"),
            (["--url", "https://127.0.0.1/", "--ca-file", "/nonexistent/ca.pem"], "/nonexistent/ca.pem"),
        ])
    func isRefused(arguments: [String], mention: String) async throws {
        let result = try await bench(arguments)
        expectEnded(result, ExitCode.wrongUse)
        #expect(result.standardOutput == "")
        expectOneClearLine(result, mentions: [mention])
    }

    @Test("The fetch benchmark's help has examples and exits with 0")
    func helpHasExamples() async throws {
        let result = try await bench(["--help"])
        expectEnded(result, ExitCode.done)
        #expect(result.standardOutput.contains("mocra-bench fetch --url http"))
        for option in ["--http2", "--streams", "--gzip", "--idle", "--active", "--against", "--rounds"] {
            #expect(result.standardOutput.contains(option))
        }
    }

    @Test(
        "Each fetch benchmark mode uses the requested number of connections", arguments: ["batch", "async"])
    func keepsConnectionsBusy(mode: String) async throws {
        let server = try Server()
        let result = try await bench([
            "--url", server.url(0), "--connections", "5", "--seconds", "0.5", "--warmup", "0", "--mode", mode,
            "--json",
        ])
        expectEnded(result, ExitCode.done)
        let found = try figures(BenchFigures.self, result)
        #expect(found.mode == mode)
        #expect(found.connections == 5)
        #expect(found.connectionsOpen == 5)
        #expect(found.errors == 0)
        #expect(found.requests > 0 && found.requestsPerSecond > 0)
        #expect(found.cpuUserUsPerRequest + found.cpuSystemUsPerRequest > 0)
        #expect(found.latencyUs.p50 > 0 && found.latencyUs.p50 <= found.latencyUs.p99)
        #expect(found.bytes > found.requests * Self.text.utf8.count)
        // Every request is counted, except the first one and those in flight at the deadline.
        let asked = try server.requestsByConnection(0)
        #expect(asked.count == 5)
        #expect(asked.values.reduce(0, +) <= found.requests + 1 + 5)
    }

    @Test("The fetch benchmark reports the requested I/O driver")
    func namesDriver() async throws {
        let server = try Server()
        let result = try await bench(
            ["--url", server.url(0), "--connections", "2", "--seconds", "0.2", "--json"],
            environment: ["MOCRA_RING_DISABLE": "all"])
        expectEnded(result, ExitCode.done)
        #expect(try figures(BenchFigures.self, result).driver == "epoll")
    }

    @Test("The fetch benchmark uses the requested HTTP/2 connections and streams")
    func speaksHTTP2() async throws {
        let server = try Server()
        let result = try await bench([
            "--url", server.url(2), "--ca-file", server.caPath, "--http2", "--connections", "3", "--streams",
            "4", "--seconds", "0.5", "--json",
        ])
        expectEnded(result, ExitCode.done)
        let found = try figures(BenchFigures.self, result)
        #expect(found.connections == 3 && found.streams == 4)
        #expect(found.connectionsOpen == 3)
        #expect(found.errors == 0 && found.requests > 0)
        #expect(try server.requestsByConnection(2).count == 3)
        #expect(try server.nginx.accessLog().allSatisfy { $0.request.hasSuffix("HTTP/2.0") })
    }

    @Test("the fetch benchmark with --http1 uses HTTP/1.1 even if the server offers HTTP/2")
    func keepsToHTTP1() async throws {
        let server = try Server()
        let result = try await bench([
            "--url", server.url(2), "--ca-file", server.caPath, "--http1", "--connections", "2", "--seconds",
            "0.2",
        ])
        expectEnded(result, ExitCode.done)
        #expect(try server.nginx.accessLog().allSatisfy { $0.request.hasSuffix("HTTP/1.1") })
    }

    @Test("The fetch benchmark fails before measuring if the server cannot serve the request")
    func missingAbilities() async throws {
        let server = try Server()
        let cases = [
            (["--url", server.url(1), "--ca-file", server.caPath, "--http2"], "HTTP/2"),
            (["--url", server.url(0), "--gzip"], "gzip"),
            (["--url", server.nginx.url(0) + "/missing"], "404"),
            (["--url", "http://127.0.0.1:\(try FreePort.next())/"], "127.0.0.1"),
        ]
        for (arguments, mention) in cases {
            let result = try await bench(arguments)
            expectEnded(result, ExitCode.failed)
            #expect(result.standardOutput == "")
            expectOneClearLine(result, mentions: [mention])
        }
    }

    @Test("The fetch benchmark with --gzip counts compressed bytes")
    func gzip() async throws {
        let server = try Server()
        let result = try await bench(["--url", server.url(3), "--gzip", "--seconds", "0.3", "--json"])
        expectEnded(result, ExitCode.done)
        let found = try figures(BenchFigures.self, result)
        #expect(found.errors == 0 && found.requests > 0)
        // The text repeats one sentence, so it compresses well.
        #expect(found.bytes < found.requests * Self.text.utf8.count / 2)
    }

    @Test(
        "the fetch benchmark with --idle holds connections open and reports memory per connection",
        arguments: [0, 1])
    func holdsIdle(site: Int) async throws {
        let server = try Server()
        let result = try await bench([
            "--url", server.url(site), "--ca-file", server.caPath, "--idle", "300", "--json",
        ])
        expectEnded(result, ExitCode.done)
        let found = try figures(HeldFigures.self, result)
        #expect(found.connections == 300 && found.connectionsHeld == 300 && found.failed == 0)
        #expect(found.secure == (site == 1))
        #expect(found.residentBytesAfter >= found.residentBytesBefore)
        let beyond = 300 - 150
        #expect(
            found.bytesPerConnection == (found.residentBytesAfter - found.residentBytesBefore) / beyond)
        #expect(try server.requestsByConnection(site).count == 300)
    }

    @Test("The fetch benchmark with --active exits with 0 if all fetches succeed")
    func keepsActive() async throws {
        let server = try Server()
        let result = try await bench([
            "--url", server.url(0), "--active", "200", "--seconds", "0.5", "--json",
        ])
        expectEnded(result, ExitCode.done)
        let found = try figures(BenchFigures.self, result)
        #expect(found.connections == 200 && found.connectionsOpen == 200 && found.errors == 0)
        #expect(try server.requestsByConnection(0).count == 200)
    }

    @Test("The fetch benchmark with --active counts failed fetches and exits with 1")
    func countsFailures() async throws {
        // Only the first request gets a response. The server closes the connection on all later ones.
        let answered = PlainLock(0)
        let origin = try ScriptedOrigin { _ in
            let isFirst = answered.withLock { count in
                count += 1
                return count == 1
            }
            return isFirst ? .html("first") : [.close]
        }
        let result = try await bench([
            "--url", origin.url("/"), "--active", "4", "--seconds", "0.3", "--warmup", "0", "--json",
        ])
        #expect(result.exitCode == ExitCode.failed)
        #expect(try figures(BenchFigures.self, result).errors > 0)
    }

    @Test(
        "the fetch benchmark names the package to install when a tool to compare with is missing",
        arguments: [
            ("wrk", "wrk"), ("h2load", "nghttp2-client"), ("curl", "gcc"),
        ])
    func namesMissingPeer(peer: String, package: String) async throws {
        let server = try Server()
        let result = try await bench(
            [
                "--url", server.url(0), "--against", peer, "--peer-folder",
                TestData.packageRoot + "/perf/peers",
            ], environment: ["PATH": "/nonexistent"])
        expectEnded(result, ExitCode.failed)
        expectOneClearLine(result, mentions: [peer, package])
    }

    @Test("the fetch benchmark reports a --peer-folder that lacks the curl benchmark's source")
    func namesMissingSource() async throws {
        let result = try await bench([
            "--url", "http://127.0.0.1/", "--against", "curl", "--peer-folder", "/nonexistent",
        ])
        expectEnded(result, ExitCode.failed)
        expectOneClearLine(result, mentions: ["/nonexistent/curl_multi.c", "--peer-folder"])
    }

    @Test("the fetch benchmark with --against also runs wrk, h2load and curl, and prints the ratios")
    func compares() async throws {
        let server = try Server()
        let peers = ["wrk", "h2load", "curl"]
        let result = try await bench([
            "--url", server.url(0), "--connections", "3", "--seconds", "1", "--rounds", "2", "--against",
            peers.joined(separator: ","), "--peer-folder", TestData.packageRoot + "/perf/peers", "--json",
        ])
        expectEnded(result, ExitCode.done)
        let found = try figures(ComparisonFigures.self, result)
        #expect(found.rounds == 2 && found.cpuUsPerRequest > 0)
        #expect(found.peers.map(\.name) == peers)
        for peer in found.peers {
            #expect(peer.cpuUsPerRequest > 0, "\(peer)")
            #expect(
                peer.ratioLow > 0 && peer.ratioLow <= peer.ratio && peer.ratio <= peer.ratioHigh, "\(peer)")
        }
        // Two rounds of four clients, with three connections each.
        #expect(try server.requestsByConnection(0).count == 2 * 4 * 3)
    }
}
