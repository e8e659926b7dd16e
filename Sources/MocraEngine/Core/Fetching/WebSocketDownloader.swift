public import MocraFastPath

/// Turns the messages of a WebSocket into a response.
///
/// ```swift
/// let feeds = try WebSocketDownloader(messagesMax: 100)
/// try engine.use(feeds.answer, named: "websocket")
/// ```
/// A request whose `downloader` is `"websocket"` then opens `ws://` or `wss://` instead of its `http://` or
/// `https://`, sends its body, if it has one, as a first message, and listens. The response is a JSON array
/// of the messages, binary ones as Base64: `page.json(as: [String].self)`.
public final class WebSocketDownloader: Sendable {
    private let fetcher: Fetcher
    private let messagesMax: Int
    private let listensMs: Int
    private let bytesMax: Int

    /// Creates a downloader with its own event loop.
    ///
    /// - Parameters:
    ///   - messagesMax: The response is complete after this many messages.
    ///   - duration: The longest time to listen. The response then has the messages so far; without any, the
    ///     fetch times out.
    ///
    /// The messages together are limited to `maxResponseSizeBytes`.
    ///
    /// Errors: `FetchError` with kind `config`.
    public init(
        _ configuration: FetchConfiguration = FetchConfiguration(), messagesMax: Int = 1,
        listeningFor duration: Duration = .seconds(60)
    ) throws(FetchError) {
        fetcher = try Fetcher(configuration)
        self.messagesMax = max(1, messagesMax)
        bytesMax = configuration.maxResponseSizeBytes
        listensMs = duration.millisecondsRoundedUp
    }

    /// Opens the request's WebSocket, and returns its messages as a response.
    public func answer(_ request: FetchRequest) async throws(FetchError) -> OwnedAnswer {
        var opening = request
        opening.method = "GET"
        opening.body = []
        opening.timeoutMs = listensMs
        opening.bodyBytesMax = opening.bodyBytesMax ?? bytesMax
        var socket = try await fetcher.webSocket(opening)
        if !request.body.isEmpty { try socket.send(.text(String(decoding: request.body, as: UTF8.self))) }
        var messages: [String] = []
        do throws(FetchError) {
            while messages.count < messagesMax, let message = try await socket.next() {
                switch message {
                case .text(let text): messages.append(text)
                case .binary(let bytes): messages.append(Base64.encode(bytes))
                }
            }
        } catch  where (error.kind == .timeoutTotal || error.kind == .tooLarge) && !messages.isEmpty {
            // The time or size limit was reached. Return the messages so far.
        }
        socket.close()
        var writer = JSONWriter()
        writer.beginArray()
        for message in messages { writer.string(message) }
        writer.endArray()
        return OwnedAnswer(
            status: 200, headers: [HeaderField("Content-Type", "application/json")], body: writer.bytes)
    }

    /// Stops its thread. No request may be in flight.
    public func shutdown() async { await fetcher.shutdown() }
}
