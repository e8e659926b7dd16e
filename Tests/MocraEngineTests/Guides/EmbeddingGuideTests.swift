// Compiles the Swift examples of the fetch client, messaging and middleware guides.
import Foundation
import MocraEngine
import MocraFastPath
import TestSupport
import Testing

@Suite("Guides: embedding")
struct EmbeddingGuideTests {
    private func fetch() async throws {
        let fetcher = try Fetcher(FetchConfiguration())
        let response = try await fetcher.response(for: FetchRequest(WebURL("https://docs.example.org/")))
        print(response.status, String(decoding: response.body, as: UTF8.self))
        await fetcher.shutdown()
    }

    private func borrow(_ fetcher: Fetcher) async throws {
        do {
            let response = try await fetcher.fetch(FetchRequest(WebURL("https://docs.example.org/")))
            print(response.status, response.bodyBytes)
        }
        do {
            var request = try FetchRequest(WebURL("https://docs.example.org/archive.tar"))
            request.bodyBytesMax = 100 << 30
            request.timeoutMs = 3_600_000
            var stream = try await fetcher.stream(request)
            while let piece = try await stream.next() { print(piece.count) }
        }
    }

    private func send(_ handle: (Envelope) -> Void) async throws {
        let ids = UUIDv7Generator()
        let id = ids.next()
        var envelope = Envelope(
            .request, namespace: "shop", module: "books", node: "detail", id: id, created: id.milliseconds)
        var message = RequestMessage()
        message.url = "https://docs.example.org/"
        try envelope.setMessage(message, .messagePack)  // must match the envelope's kind

        var buffer = [UInt8](repeating: 0, count: 4096)
        let count = try envelope.encode(into: buffer.mutableSpan)  // throws if the buffer is too small
        handle(try Envelope(buffer.span.extracting(..<count)))
        let queue = BoundedQueue<Envelope>(
            QueueLimits(messagesMax: 1024, bytesMax: 64 << 20, lanes: 3), size: { $0.encodedByteCount })
        try await queue.send(envelope, lane: 1)
        queue.close()  // queued elements are still delivered
        while let envelope = await queue.receive() { handle(envelope) }  // nil when closed and empty
    }

    private func bulk() -> FetchConfiguration {
        var configuration = FetchConfiguration()
        configuration.window = FetchWindow(maxBytesPerS: nil, bodyBytesMax: 256 << 20)
        return configuration
    }

    private func filter(_ engine: Engine) throws {
        struct OnlyWithPrice: Middleware {
            func item(_ item: JSONNode, _ place: MiddlewarePlace) async throws -> ItemVerdict {
                item["price"] == nil ? .drop : .keep
            }
        }
        try engine.use(OnlyWithPrice(), for: ["shop"])
        struct Persistent: Middleware {
            func fetched(_ page: borrowing Response, _ attempt: FetchAttempt) async throws -> FetchVerdict {
                page.title == "Busy" ? .retry(after: .seconds(5 << attempt.retries)) : .keep
            }

            func failed(_ failure: FetchFailure, _ attempt: FetchAttempt) async throws -> FetchVerdict {
                var request = attempt.request
                guard request.url.host == "shop.example" else { return .keep }
                request.url = try WebURL("https://mirror.example" + request.url.requestTarget)
                return .replace(with: request)
            }
        }
        try engine.use(Persistent())
    }

    @Test(
        "The embedding guides' examples match the code compiled in this file",
        arguments: ["embed-fast-path", "messaging", "guides/registry"])
    func isCompiled(_ page: String) throws {
        let code = try readText(#filePath).replacing("\n        ", with: "\n")
        let text = try readText(TestData.packageRoot + "/docs/\(page).md")
        // The examples of custom sinks and downloaders are not in this file.
        let checked = text.components(separatedBy: "\n## Custom sinks")[0]
        let blocks = checked.components(separatedBy: "```swift\n").dropFirst()
        try #require(!blocks.isEmpty)
        for block in blocks where !block.hasPrefix("// swift-tools-version") {
            let example = block.components(separatedBy: "```")[0].replacing(
                "import MocraFastPath\n\n", with: "")
            #expect(code.contains(example), "not compiled: \(example)")
        }
    }
}
