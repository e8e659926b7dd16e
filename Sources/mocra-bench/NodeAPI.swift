internal import FoundationEssentials
internal import MocraFastPath

/// A client for the API of a node that a benchmark has started.
struct NodeAPI: Sendable {
    private struct Dispatched: Decodable {
        var runId: String
    }

    /// The network is private, so a fixed key is safe.
    static let key: String = String(repeating: "bench", count: 8)

    let fetcher: Fetcher
    /// The network is private, so this port is free.
    var port: Int = 8_080

    /// Runs `body` with a client that has this many connections to each node.
    static func with<Value>(
        connections: Int, timeoutMs: Int = 300_000, _ body: (NodeAPI) async throws -> Value
    ) async throws -> Value {
        var client = FetchConfiguration()
        client.addressPolicy = .any
        (client.poolSize, client.poolPerHost) = (connections, connections)
        client.timeoutMs = timeoutMs
        client.firstByteTimeoutMs = timeoutMs
        let fetcher = try Fetcher(client)
        do {
            let value = try await body(NodeAPI(fetcher: fetcher))
            await fetcher.shutdown()
            return value
        } catch {
            await fetcher.shutdown()
            throw error
        }
    }

    var isReady: Bool {
        // A node that is starting refuses the connection.
        get async { (try? await call("/ready")) != nil }
    }

    /// Returns the id of the run.
    func dispatch(_ module: String, seeds: [String] = []) async throws -> String {
        let rest = seeds.isEmpty ? "" : ",\"seeds\":\(seeds)"
        let body = try await call("/tasks/dispatch", json: "{\"module\":\"\(module)\"\(rest)}")
        return try Self.decode(Dispatched.self, body).runId
    }

    /// Sends tasks in JSON to a module's stream, and repeats them while its backlog is full.
    func add(_ tasks: [String], to module: String) async throws {
        let json = "{\"module\":\"\(module)\",\"tasks\":[\(tasks.joined(separator: ","))]}"
        while try await call("/tasks/batch", json: json, tolerating: 429).isEmpty {
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    func get<Value: Decodable>(_ path: String, as type: Value.Type) async throws -> Value {
        try Self.decode(type, await call(path))
    }

    private static func decode<Value: Decodable>(_ type: Value.Type, _ body: Data) throws -> Value {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        return try decoder.decode(type, from: body)
    }

    /// Sends a request and returns the response body, which is empty if the status is `tolerating`.
    private func call(_ path: String, json: String? = nil, tolerating: Int? = nil) async throws -> Data {
        var request = FetchRequest(try WebURL("http://127.0.0.1:\(port)\(path)"))
        request.headers = [HeaderField("Authorization", "Bearer \(Self.key)")]
        if let json {
            request.method = "POST"
            request.headers.append(HeaderField("Content-Type", "application/json"))
            request.body = Array(json.utf8)
        }
        let response = try await fetcher.fetch(request)
        let (status, body) = (response.status, response.bodyCopy())
        guard status != tolerating else { return Data() }
        guard (200..<300).contains(status) else {
            throw BenchFailure("\(path) returned \(status): \(String(decoding: body, as: UTF8.self))")
        }
        return Data(body)
    }
}
