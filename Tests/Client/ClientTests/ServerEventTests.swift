import MocraFastPathTesting
import TestSupport
import Testing

@testable import MocraClient

@Suite("Client: server-sent events", .timeLimit(.minutes(5)))
struct ServerEventTests {
    private func parse(_ chunks: [[UInt8]], bytesMax: Int = 1_000) throws -> [ServerEvent] {
        var (parser, events) = (ServerEventParser(eventBytesMax: bytesMax, lastID: ""), [ServerEvent]())
        for chunk in chunks {
            parser.add(chunk)
            while let event = try parser.next() { events.append(event) }
        }
        return events
    }

    @Test("server-sent events parse correctly wherever the input is split")
    func grammar() throws {
        let text = bytes(
            "\u{FEFF}data: é\r\ndata:  b\r\n\r\n: comment\nevent: lost\n\nevent:tick\rid: 7\rdata\r\r"
                + "id: a\0b\nother: x\ndata:c:d\n\nid\ndata\ndata\n\ndata: unfinished\n")
        let expected = [
            ServerEvent(data: "é\n b"), ServerEvent(type: "tick", data: "", id: "7"),
            ServerEvent(data: "c:d", id: "7"), ServerEvent(data: "\n"),
        ]
        for cut in 0...text.count {
            #expect(try parse([Array(text[..<cut]), Array(text[cut...])]) == expected)
        }
    }

    @Test("the server-sent event parser gives the same events for random input, whole or byte by byte")
    func fuzz() throws {
        var random = SeededRandom(seed: 1)
        let words = ["data", "id", "event", "retry", ":", " ", "\n", "\n", "\r", "9", "\u{FEFF}", "\0"].map(
            bytes)
        var count = 0
        for _ in 0..<300 {
            var text: [UInt8] = []
            for _ in 0..<60 { text += (words + [[0xff]]).randomElement(using: &random) ?? [] }
            let events = try parse([text])
            #expect(try parse(text.map { [$0] }) == events, "\(text)")
            count += events.count
        }
        #expect(count > 20)
    }

    @Test("an endless server-sent event or line is refused", arguments: ["x", "data: x\n"])
    func limit(piece: String) {
        #expect(throws: FetchError.self) {
            try parse(Array(repeating: bytes(piece), count: 200), bytesMax: 100)
        }
    }

    @Test("a server-sent event stream reconnects with Last-Event-ID until it gets a 204")
    func reconnecting() async throws {
        let type = [("Content-Type", "text/event-stream; charset=utf-8")]
        let origin = try ScriptedOrigin { request in
            switch request.index {
            case 0: .closeDelimited("retry: 1\nid: 1\ndata: a\n\nid: 2\ndata: half", headers: type)
            case 1: [.reset]
            case 2: .chunked(["data: b\n", "\n"], headers: type)
            default: .response(204)
            }
        }
        let events = try makeClient().events(.init(origin.url(), retry: .never), reconnectsMax: 2)
        #expect(try await events.reduce([]) { $0 + [$1.data + $1.id] } == ["a1", "b1"])
        #expect(origin.requests.map { $0.header("last-event-id") } == [nil, "1", "1", "1"])
        #expect(origin.requests[0].header("accept") == "text/event-stream")
    }

    @Test("a server-sent event stream exposes its headers before its events are read")
    func headFirst() async throws {
        let headers = [("Content-Type", "text/event-stream"), ("X-Job", "7")]
        let origin = try ScriptedOrigin { request in
            request.index == 0 ? .response(503) : .chunked(["data: a\n\n", "data: b\n\n"], headers: headers)
        }
        let client = try makeClient()
        let refused = try await client.stream(origin.url(), retry: .never)
        await #expect(throws: FetchStatusError.self) { for try await _ in refused.events() {} }
        let stream = try await client.stream(origin.url("/jobs"), query: ["q": "tea"])
        #expect(stream.header("x-job") == "7" && origin.requests[1].target == "/jobs?q=tea")
        #expect(try await stream.events().reduce([]) { $0 + [$1.data] } == ["a", "b"])
    }

    @Test("without reconnection, an event stream ends at EOF and throws on failure")
    func endings() async throws {
        let (mock, url) = (MockFetcher(), "https://a.test/")
        let sent = [ServerEvent(type: "tick", data: "a\n\n b", id: "1"), ServerEvent(data: "")]
        try mock.on(
            url, .events(sent), .events(sent, failure: .reset), .text("page"), .text("why", status: 401))
        let events = try FetchClient(mock: mock).events(.init(url))
        #expect(try await events.reduce([]) { $0 + [$1] } == sent)
        #expect(try await failure { for try await _ in events {} }.kind == .reset)
        #expect(try await failure { for try await _ in events {} }.code == "NOT_EVENTS")
        let refusal = await #expect(throws: FetchStatusError.self) { for try await _ in events {} }
        #expect(refusal?.status == 401 && refusal?.body == bytes("why"))
    }
}
