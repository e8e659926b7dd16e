// A WebSocket over a connection of the fetch client: the answer's body is what the server says, the request's
// content what we say. Frames are WebSocketFrames' matter.

internal import Synchronization

/// A connection over which both sides send messages whenever they like (RFC 6455).
///
/// ```swift
/// var socket = try await fetcher.webSocket(FetchRequest(try WebURL("https://feed.example/")))
/// try socket.send(.text("subscribe"))
/// while let message = try await socket.next() { print(message) }
/// ```
/// `http` and `https` URLs stand for `ws` and `wss`. While one task waits in `next`, others send by `sender`.
/// - Ownership: dropping it ends the connection.
/// - Isolation: any task; one reader at a time.
public struct WebSocket: ~Copyable, Sendable {
    private var stream: FetchStream
    private var reader: WebSocketReader
    private let outbox: WebSocketOutbox
    private var isOver = false

    fileprivate init(_ stream: consuming FetchStream, _ outbox: WebSocketOutbox, messageBytesMax: Int) {
        self.stream = stream
        self.outbox = outbox
        reader = WebSocketReader(messageBytesMax: messageBytesMax)
    }

    /// What the server answered with: `Sec-WebSocket-Protocol`, for example.
    public var headers: [HeaderField] { stream.headers }

    /// The next message; nil once the server has closed the connection. Pings are answered on the way.
    /// - Errors: `FetchError`: a connection that breaks, or frames that are none.
    public mutating func next() async throws(FetchError) -> WebSocketMessage? {
        while !isOver {
            do throws(WebSocketFault) {
                switch try reader.next() {
                case .message(let message)?: return message
                case .ping(let payload)?:
                    // Whoever pings faster than it reads gets no answer.
                    _ = outbox.push(WebSocketWriter.pong(payload))
                    continue
                case .pong?: continue
                case .close(let code, _)?:
                    isOver = true
                    outbox.close(WebSocketWriter.reply(toClose: code))
                    return nil
                case nil: break
                }
            } catch {
                isOver = true
                outbox.close(error.closeCode)
                throw FetchError(
                    kind: .protocol, code: "WEBSOCKET_FRAME", message: "\(error)", isRetryable: false)
            }
            guard let piece = try await stream.next() else {
                isOver = true
                if stream.isTruncated() {
                    throw FetchError(
                        kind: .tooLarge, code: "WEBSOCKET_LIMIT",
                        message: "the server sent more than the request's bodyBytesMax",
                        isRetryable: false)
                }
                throw FetchError(
                    kind: .reset, code: "WEBSOCKET_END",
                    message: "the connection ended without a close frame",
                    isRetryable: true)
            }
            piece.withBytes { reader.feed($0) }
        }
        return nil
    }

    /// Sends messages, also while another task waits for one.
    public var sender: WebSocketSender { WebSocketSender(outbox: outbox) }

    /// As `WebSocketSender.send`.
    public borrowing func send(_ message: WebSocketMessage) throws(FetchError) { try sender.send(message) }

    /// As `WebSocketSender.close`.
    public borrowing func close() { sender.close() }
}

/// The way out of a WebSocket. Copies send over the same connection.
/// - Isolation: any task.
public struct WebSocketSender: Sendable {
    fileprivate let outbox: WebSocketOutbox

    /// Sends a message; it goes out in its turn, and nobody waits for that.
    /// - Errors: `.internal` when 16 MiB wait already, or after `close`.
    public func send(_ message: WebSocketMessage) throws(FetchError) {
        guard outbox.push(WebSocketWriter.frame(message)) else {
            throw FetchError(
                kind: .internal, code: "WEBSOCKET_FULL",
                message: "the message was not sent: the server is not reading, or the connection is closed",
                isRetryable: false)
        }
    }

    /// Says that we send no more; `next` returns what is on its way, and then the server's own close.
    public func close() { outbox.close(1_000) }
}

extension Fetcher {
    /// Opens a WebSocket. `request.timeoutMs` bounds its whole life, a day at most and by default; the
    /// configuration's `idleTimeoutMs` how long the server is silent, which pings keep it from.
    /// - Parameters:
    ///   - request: Where; its header fields go along.
    ///   - messageBytesMax: Of a message; a longer one is an error.
    /// - Errors: `FetchError`; kind `protocol` when the server does not want to.
    public func webSocket(
        _ request: FetchRequest, messageBytesMax: Int = 16 << 20
    ) async throws(FetchError) -> WebSocket {
        let outbox = WebSocketOutbox(pingMs: max(1, loops[0].configuration.idleTimeoutMs / 3))
        let key = Base64.encode((0..<16).map { _ in UInt8.random(in: 0...255) })
        var request = request
        request.headers += [
            HeaderField("Connection", "Upgrade"), HeaderField("Upgrade", "websocket"),
            HeaderField("Sec-WebSocket-Version", "13"),
            HeaderField("Sec-WebSocket-Key", key),
        ]
        request.upgrades = true
        request.content = FetchContent { await outbox.next() }
        request.bodyBytesMax = request.bodyBytesMax ?? .max
        request.timeoutMs = request.timeoutMs ?? 86_400_000
        let stream = try await stream(request)
        let handshake = WebSocketHandshake(key: key, asked: request.headers)
        guard stream.status == 101, handshake.isAccepted(by: stream.headers) else {
            throw FetchError(
                kind: .protocol, code: "WEBSOCKET_REFUSED",
                message: stream.status == 101
                    ? "the server switched to a protocol other than WebSocket"
                    : "the server refused the WebSocket upgrade with status \(stream.status)",
                isRetryable: stream.status >= 500)
        }
        outbox.open()
        return WebSocket(stream, outbox, messageBytesMax: messageBytesMax)
    }
}

/// Frames on their way out, and pings while there are none.
final class WebSocketOutbox: Sendable {
    private struct State: Sendable {
        var bytes: [UInt8] = []
        var isClosed = false
        /// When the next ping is due; nil before the server has agreed, since nothing is said until then.
        var pingAt: LoopInstant?
        /// The fetch's content, while there is nothing.
        var waiter: CheckedContinuation<Void, Never>?
    }

    private let state = Guarded(State())
    private let pingMs: Int
    private static let bytesMax = 16 << 20

    init(pingMs: Int) { self.pingMs = pingMs }

    /// False: too much waits already, or no more may go.
    func push(_ frame: [UInt8]) -> Bool {
        let (isTaken, waiter) = state.withLock { state -> (Bool, CheckedContinuation<Void, Never>?) in
            guard !state.isClosed, state.bytes.isEmpty || state.bytes.count + frame.count <= Self.bytesMax
            else { return (false, nil) }
            state.bytes += frame
            return (true, state.waiter.take())
        }
        waiter?.resume()
        return isTaken
    }

    /// The last frame; no effect the second time.
    func close(_ code: Int) {
        let waiter = state.withLock { state -> CheckedContinuation<Void, Never>? in
            guard !state.isClosed else { return nil }
            state.bytes += WebSocketWriter.close(code)
            state.isClosed = true
            return state.waiter.take()
        }
        waiter?.resume()
    }

    /// The server has agreed.
    func open() {
        state.withLock { $0.pingAt = LoopInstant.now().advanced(byMs: pingMs) }
        wake()
    }

    /// What goes out next; nil when that is all.
    func next() async -> [UInt8]? {
        while true {
            if let bytes = take() { return bytes.isEmpty ? nil : bytes }
            await waitForNews()
            if Task.isCancelled { return nil }
        }
    }

    /// Returns when there may be something, or when it is time for a ping.
    private func waitForNews() async {
        let waitMs = state.withLock { $0.pingAt }.map { LoopInstant.now().milliseconds(to: $0) + 1 } ?? pingMs
        let clock = Task {
            do {
                try await Task.sleep(for: .milliseconds(max(1, waitMs)))
            } catch {
                return
            }
            wake()
        }
        await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                let hasNews = state.withLock { state in
                    let isPingDue = state.pingAt.map { $0 <= .now() } ?? false
                    if Task.isCancelled || !state.bytes.isEmpty || state.isClosed || isPingDue { return true }
                    state.waiter = continuation
                    return false
                }
                if hasNews { continuation.resume() }
            }
        } onCancel: {
            wake()
        }
        clock.cancel()
    }

    private func wake() { state.withLock { $0.waiter.take() }?.resume() }

    /// Nil: there is nothing yet; empty: nothing comes any more. A ping goes along when it is due.
    private func take() -> [UInt8]? {
        state.withLock { state in
            if let pingAt = state.pingAt, !state.isClosed, pingAt <= .now() {
                state.bytes += WebSocketWriter.ping()
                state.pingAt = LoopInstant.now().advanced(byMs: pingMs)
            }
            if state.bytes.isEmpty { return state.isClosed ? [] : nil }
            defer { state.bytes = [] }
            return state.bytes
        }
    }
}
