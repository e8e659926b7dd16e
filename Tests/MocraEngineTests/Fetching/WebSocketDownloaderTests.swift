// Tests a module that gets its pages from a real WebSocket server.
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("WebSocket downloader", .timeLimit(.minutes(5)))
struct WebSocketDownloaderTests {
    private struct Listener: Spider {
        static let name = "listener"
        let start: [Request]
        func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
            for message in try page.json(as: [String].self) { output.emit(String(message.prefix(5))) }
        }
    }

    @Test("the WebSocket downloader collects messages into one response, until a close or timeout")
    func listening() async throws {
        let origin = try await onThread { try WebSocketOrigin() }
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        let start = try ["feed", "echo", "no"].map { behaviour in
            var request = Request(try WebURL(origin.url(behaviour)))
            request.downloader = "websocket"
            request.timeoutMs = 240_000
            request.body = Array((behaviour == "echo" ? "stays" : "hello").utf8)
            return request
        }
        try engine.register(Listener(start: start))
        let sink = KeepingSink()
        try engine.add(sink)
        var configuration = FetchConfiguration()
        configuration.addressPolicy = .any
        let sockets = try WebSocketDownloader(configuration, messagesMax: 10, listeningFor: .seconds(3))
        // Other tests can occupy the cooperative pool for longer than the downloader listens.
        let thread = NamedThread(name: "listener")
        defer { thread.stop() }
        let executor = NamedThreadTasks(thread)
        try engine.use(
            { request throws(FetchError) in
                let listening = Task(executorPreference: executor) { () -> Result<OwnedAnswer, FetchError> in
                    do throws(FetchError) {
                        return .success(try await sockets.answer(request))
                    } catch {
                        return .failure(error)
                    }
                }
                return try await listening.value.get()
            }, named: "websocket")
        let summary = try await engine.run(downloader: FakeDownloader(FakeSite([:])))
        // One server sends three messages and closes, one echoes and times out, and one refuses.
        #expect(sink.lines.sorted() == ["\"AAH/\"", "\"hello\"", "\"stays\"", "\"xxxxx\""])
        #expect(summary.errors.values.reduce(0, +) == 1, "\(summary.text())")
        await sockets.shutdown()
    }
}
