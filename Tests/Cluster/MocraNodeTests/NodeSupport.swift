// Runs a node in the test process, and calls its HTTP API.
import Foundation
import MocraEngine
import MocraFastPath
import MocraNode
import Synchronization
import TestSupport
import Testing

/// A node that runs until `stop`.
final class TestNode: Sendable {
    static let key = "a-key-that-may-write"
    static let readKey = "a-key-that-may-read"
    private static let lastBandwidth = Atomic(1 << 39)

    /// A `max_bandwidth` that is never reached, and differs at each call. Tests that count connections need
    /// one: nodes in a process share their fetch window if their limits are equal, and after another test's
    /// failures it closes idle connections and opens probes.
    static func uniqueBandwidth() -> String { String(lastBandwidth.add(1, ordering: .relaxed).newValue) }

    struct Answer: Sendable {
        var status: Int
        var headers: [String: String]
        var bytes: [UInt8]

        var text: String { String(decoding: bytes, as: UTF8.self) }

        func value<Value: Decodable>(_ type: Value.Type) throws -> Value {
            let decoder = JSONDecoder()
            decoder.keyDecodingStrategy = .convertFromSnakeCase
            return try decoder.decode(type, from: Data(bytes))
        }

        var code: String? { try? value([String: [String: String]].self)["error"]?["code"] }
    }

    struct Runs: Decodable {
        var runs: [RunRecord]
        var next: String?
    }

    /// A module `titles` that follows all links from `url`. `options` adds lines of TOML to it.
    static func titles(_ url: String = "http://127.0.0.1:1/", _ options: String = "") -> String {
        """
        [[modules]]
        name = "titles"
        start = ["\(url)"]
        \(options)
        [[modules.nodes]]
        key = "page"
        fields = { title = "css:h1" }
        follow = ["css:a"]

        """
    }

    /// The client's settings for a node that uses TLS.
    struct TLS: Sendable {
        /// The path of the CA certificate to trust.
        var authority: String
        /// The client certificate.
        var own: TestCertificate
    }

    let folder: TemporaryDirectory
    /// The path of the node's configuration file.
    let file: String
    let log = Locked<[String]>([])
    private let scheme: String
    private let service: NodeService
    private let running: Task<Void, any Error>
    private let fetcher: Fetcher

    /// Starts a node with `text` appended to a base configuration, and its API on a free port.
    init(
        _ text: String, in folder: TemporaryDirectory, environment: [String: String] = [:], tls: TLS? = nil,
        waitsForWarmup: Bool = true, linked: [NodeModule] = [], registry: ComponentRegistry = .init()
    ) async throws {
        self.folder = folder
        scheme = tls == nil ? "http" : "https"
        let keys = try folder.write("keys", "# Lab\r\n\(Self.key)\r\n\n\(Self.readKey) read\n")
        let file = try folder.write(
            "mocra.toml",
            """
            name = "lab"
            [node]
            data_dir = "\(folder.file("data"))"
            io_threads = 1
            [politeness]
            delay_ms = 0
            robots = "ignore"
            [download_config]
            address_policy = "any"
            [api]
            port = 0
            api_key_file = "\(keys)"
            rate_limit = 100000
            [[policy.overrides]]
            kind = "parse"
            retryable = false

            """ + text)
        self.file = file
        @Sendable func read() throws -> (ConfigurationLayers, [NodeModule]) {
            var layers = ConfigurationLayers()
            layers.registry = registry
            layers.read(file: file)
            layers.read(environment: environment)
            return (layers, try DeclaredModule.read(path: file).map { NodeModule($0) } + linked)
        }
        let (layers, modules) = try read()
        let log = log
        let service = try NodeService(
            layers, modules: modules,
            log: NodeLog(try layers.finish().logger) { line in
                log.update { $0.append(String(decoding: line, as: UTF8.self)) }
            })
        self.service = service
        service.reloads { try read() }
        running = Task { try await service.run() }
        var configuration = FetchConfiguration()
        configuration.addressPolicy = .any
        configuration.caFile = tls?.authority
        configuration.clientCert = tls?.own.certificatePath
        configuration.clientKey = tls?.own.keyPath
        configuration.timeoutMs = 120_000
        configuration.firstByteTimeoutMs = 120_000
        fetcher = try Fetcher(configuration)
        try #require(try await eventually { service.port != nil })
        if waitsForWarmup { try #require(await service.isReady()) }
    }

    var base: String { "\(scheme)://127.0.0.1:\(service.port ?? 0)" }

    func ask(
        _ path: String, method: String = "GET", body: String? = nil, key: String? = TestNode.key,
        headers: [HeaderField] = [HeaderField("Content-Type", "application/json")]
    ) async throws -> Answer {
        var request = FetchRequest(try WebURL(base + path), method: method, headers: headers)
        if let key { request.headers.append(HeaderField("Authorization", "Bearer \(key)")) }
        request.body = Array((body ?? "").utf8)
        let response = try await fetcher.fetch(request)
        var fields: [String: String] = [:]
        response.forEachHeader { fields[$0.lowercased()] = $1 }
        return Answer(status: response.status, headers: fields, bytes: response.bodyCopy())
    }

    /// Dispatches a run and returns its ID.
    func dispatch(_ body: String) async throws -> String {
        let answer = try await ask("/tasks/dispatch", method: "POST", body: body)
        try #require(answer.status == 202, "\(answer.text)")
        return try #require(try answer.value([String: String].self)["run_id"])
    }

    func run(_ id: String) async throws -> RunRecord { try await ask("/runs/\(id)").value(RunRecord.self) }

    /// Waits for the run to reach `state`, and fails the test if it does not.
    func run(
        _ id: String, reaches state: RunRecord.State, sourceLocation: SourceLocation = #_sourceLocation
    ) async throws -> RunRecord {
        _ = try await eventually(withinMs: 30_000) { try await self.run(id).state == state }
        let run = try await run(id)
        try #require(run.state == state, "\(run)\n\(log.value.joined())", sourceLocation: sourceLocation)
        return run
    }

    /// Runs `titles` to its end.
    func crawl(account: String = "") async throws -> RunRecord {
        let id = try await dispatch("{\"module\": \"titles\", \"account\": \"\(account)\"}")
        return try await run(id, reaches: .completed)
    }

    /// The lines of the run's items file.
    func items(_ id: String) throws -> [String] {
        try readText(folder.file("data/runs/\(id)/items.jsonl")).split(separator: "\n").map(String.init)
    }

    /// Stops the node, and rethrows any error that ended it.
    func stop() async throws {
        await fetcher.shutdown()
        service.stop()
        try await running.value
    }
}
