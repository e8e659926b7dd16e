// WebSockets against a real server, plain and over TLS: messages, idle periods, failed handshakes, closing.
import MocraFastPath
import TestSupport
import Testing

@Suite("WebSockets", .needsRing, .timeLimit(.minutes(5)))
struct WebSocketTests {
    private func open(
        _ fetcher: Fetcher, _ url: String, messageBytesMax: Int = 1 << 20
    ) async throws -> WebSocket {
        try await fetcher.webSocket(FetchRequest(try WebURL(url)), messageBytesMax: messageBytesMax)
    }

    @Test("WebSocket messages are sent and received in order", arguments: [false, true])
    func echo(isSecure: Bool) async throws {
        let certificates = try TestCertificates.shared()
        let origin = try await onThread {
            try WebSocketOrigin(certificate: isSecure ? try certificates.certificate() : nil)
        }
        try await withFetcher {
            $0.caFile = certificates.caPath
        } _: { fetcher in
            var socket = try await open(fetcher, origin.url("echo"))
            let messages: [WebSocketMessage] =
                (0..<300).map { .text("number \($0)") } + [.text(""), .binary([]), .text("é\u{1F600}")]
                + [125, 126, 65_535, 65_536, 900_000].map { .binary([UInt8](repeating: 7, count: $0)) }
            for message in messages { try socket.send(message) }
            for message in messages { #expect(try await socket.next() == message) }
            socket.close()
            #expect(try await socket.next() == nil)
            #expect(throws: FetchError.self) { try socket.send(.text("more")) }
        }
    }

    @Test("a WebSocket joins fragments, answers pings, and returns nil after a close")
    func feed() async throws {
        let origin = try await onThread { try WebSocketOrigin() }
        try await withFetcher { fetcher in
            var socket = try await open(fetcher, origin.url("feed"))
            try socket.send(.text("hello"))
            #expect(try await socket.next() == .text("hello"))
            #expect(try await socket.next() == .text(String(repeating: "x", count: 200_000)))
            #expect(try await socket.next() == .binary([0, 1, 255]))
            #expect(try await socket.next() == nil)
            #expect(try await socket.next() == nil)
        }
    }

    @Test("pings keep a silent WebSocket open, and an abort or oversized message throws")
    func silence() async throws {
        let origin = try await onThread { try WebSocketOrigin() }
        try await withFetcher {
            // Shorter than the server's silence, but longer than a pong's delay on a busy machine.
            $0.idleTimeoutMs = 10_000
        } _: { fetcher in
            var silent = try await open(fetcher, origin.url("silent"))
            #expect(try await silent.next() == .text("awake"))
            var rude = try await open(fetcher, origin.url("rude"))
            #expect(try await rude.next() == .text("last words"))
            await #expect(throws: FetchError.self) { _ = try await rude.next() }
            var long = try await open(fetcher, origin.url("echo"), messageBytesMax: 10)
            try long.send(.text("more than ten"))
            await #expect(performing: { _ = try await long.next() }, throws: { "\($0)".contains("10 bytes") })
        }
    }

    @Test("a refused WebSocket upgrade reports the server's status")
    func refusal() async throws {
        let origin = try await onThread { try WebSocketOrigin() }
        try await withFetcher { fetcher in
            await #expect(
                performing: { _ = try await open(fetcher, origin.url("no")) },
                throws: { ($0 as? FetchError)?.code == "WEBSOCKET_REFUSED" && "\($0)".contains("403") })
            // The next fetch is unaffected.
            let isOver = try await eventually { await fetcher.loops[0].statistics()?.fetches == 0 }
            #expect(isOver)
        }
    }
}
