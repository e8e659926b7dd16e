import Glibc
import MocraClient
import TestSupport
import Testing

#if Client && os(Linux)
let isNative = true
#else
let isNative = false
#endif

extension Trait where Self == ConditionTrait {
    /// For what only the native transport does. `topic` is its row in the manual's "Transports".
    static func native(_ topic: String) -> Self { .enabled(if: isNative, "native transport only: \(topic)") }
}

/// A client that may reach loopback, and retries without waiting.
func makeClient(_ change: (inout FetchClient.Configuration) throws -> Void = { _ in }) throws -> FetchClient {
    var configuration = FetchClient.Configuration.internalServices
    configuration.timeout = .seconds(120)
    configuration.network.connectTimeoutMs = 60_000
    if isNative { configuration.network.receiveBuffers = 64 }
    configuration.retry.schedule = .none
    try change(&configuration)
    return try FetchClient(configuration)
}

/// The error that an operation throws. Success fails the test.
func failure(
    sourceLocation: SourceLocation = #_sourceLocation, _ operation: () async throws -> some Any
) async throws -> FetchError {
    let error = await #expect(throws: FetchError.self, sourceLocation: sourceLocation) {
        _ = try await operation()
    }
    return try #require(error, sourceLocation: sourceLocation)
}

func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

/// Bytes that do not compress within 4 KiB, and do not repeat at the size of a buffer.
func noise(_ count: Int) -> [UInt8] {
    var random = SeededRandom(seed: UInt64(count))
    var all = (0..<min(count, 4_099)).map { _ in UInt8.random(in: 0...255, using: &random) }
    while all.count < count { all += all.prefix(count - all.count) }
    return all
}

/// Compares with memcmp's speed in a debug build, and keeps megabytes out of a failure's message.
func isSame(_ left: [UInt8], _ right: [UInt8]) -> Bool {
    left.count == right.count && (unsafe memcmp(left, right, left.count)) == 0
}

func sequence(_ chunks: [[UInt8]]) -> AsyncStream<[UInt8]> {
    AsyncStream { continuation in
        for chunk in chunks { continuation.yield(chunk) }
        continuation.finish()
    }
}

/// nginx with HTTP/2 in front of a scripted origin.
func http2Front(of origin: ScriptedOrigin, directives: String = "") async throws -> NginxServer {
    try await onThread {
        let location = "location / { proxy_pass http://127.0.0.1:\(origin.port); proxy_http_version 1.1; }"
        return try NginxServer([
            NginxSite(
                .directives("client_max_body_size 0; \(directives) \(location)"),
                certificate: try TestCertificates.shared().certificate(), http2: true)
        ])
    }
}

func makeTLSClient(_ change: (inout FetchClient.Configuration) -> Void = { _ in }) async throws -> FetchClient
{
    let caFile = try await onThread { try TestCertificates.shared().caPath }
    return try makeClient {
        $0.network.caFile = caFile
        change(&$0)
    }
}
