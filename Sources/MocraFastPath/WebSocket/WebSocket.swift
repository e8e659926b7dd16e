// A WebSocket over a fetch connection. Incoming frames arrive as the response body, and outgoing frames are
// sent as the request body. WebSocketFrames.swift does the framing.

internal import Synchronization

/// A connection over which both sides send messages whenever they like (RFC 6455).
///
/// ```swift
/// var socket = try await fetcher.webSocket(FetchRequest(try WebURL("https://feed.example/")))
/// try socket.send(.text("subscribe"))
/// while let message = try await socket.next() { print(message) }
/// ```
/// `http` and `https` URLs stand for `ws` and `wss`. While one task waits in `next`, others can use `sender`.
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

    /// The headers of the handshake response, such as `Sec-WebSocket-Protocol`.
    public var headers: [HeaderField] { stream.headers }

    /// Returns the next message, or nil once the server has closed the connection. It also replies to pings.
    /// - Errors: `FetchError` if the connection fails or a frame is invalid.
    public mutating func next() async throws(FetchError) -> WebSocketMessage? {
        while !isOver {
            do throws(WebSocketFault) {
                switch try reader.next() {
                case .message(let message)?: return message
                case .ping(let payload)?:
                    // The pong is dropped if the send buffer is full.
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

    /// A handle for sending, which can be used while another task waits in `next`.
    public var sender: WebSocketSender { WebSocketSender(outbox: outbox) }

    /// As `WebSocketSender.send`.
    public borrowing func send(_ message: WebSocketMessage) throws(FetchError) { try sender.send(message) }

    /// As `WebSocketSender.close`.
    public borrowing func close() { sender.close() }
}

/// The sending side of a WebSocket. Copies share the connection.
/// - Isolation: any task.
public struct WebSocketSender: Sendable {
    fileprivate let outbox: WebSocketOutbox

    /// Queues a message without waiting for it to be sent.
    /// - Errors: `.internal` if the queue would exceed 16 MiB, or after `close`.
    public func send(_ message: WebSocketMessage) throws(FetchError) {
        guard outbox.push(WebSocketWriter.frame(message)) else {
            throw FetchError(
                kind: .internal, code: "WEBSOCKET_FULL",
                message: "the message was not sent: the server is not reading, or the connection is closed",
                isRetryable: false)
        }
    }

    /// Sends a close frame. `next` keeps returning messages until the server closes too.
    public func close() { outbox.close(1_000) }
}

extension Fetcher {
    /// Opens a WebSocket. `request.timeoutMs` limits its lifetime; the default and maximum is one day. The
    /// configuration's `idleTimeoutMs` also applies, but automatic pings keep a live server from reaching it.
    /// - Parameters:
    ///   - request: The URL, and extra headers for the handshake.
    ///   - messageBytesMax: The maximum size of a received message. A longer one is an error.
    /// - Errors: `FetchError`; kind `protocol` if the server refuses the upgrade.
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
        // Messages stay valid even if the connection fails.
        request.keepsPartialBody = true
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

/// Buffers outgoing frames and adds periodic pings.
final class WebSocketOutbox: Sendable {
    private struct State: Sendable {
        var bytes: [UInt8] = []
        var isClosed = false
        /// When the next ping is due. Nil until the handshake completes, since no frame may precede it.
        var pingAt: LoopInstant?
        /// The request body's producer, suspended until there is something to send.
        var waiter: CheckedContinuation<Void, Never>?
    }

    private let state = Guarded(State())
    private let pingMs: Int
    private static let bytesMax = 16 << 20

    init(pingMs: Int) { self.pingMs = pingMs }

    /// Queues a frame. Returns false if the buffer is full or the outbox is closed.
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

    /// Queues the close frame. Later calls do nothing.
    func close(_ code: Int) {
        let waiter = state.withLock { state -> CheckedContinuation<Void, Never>? in
            guard !state.isClosed else { return nil }
            state.bytes += WebSocketWriter.close(code)
            state.isClosed = true
            return state.waiter.take()
        }
        waiter?.resume()
    }

    /// Starts the pings, once the server has accepted the handshake.
    func open() {
        state.withLock { $0.pingAt = LoopInstant.now().advanced(byMs: pingMs) }
        wake()
    }

    /// Waits for the next bytes to send. Returns nil after the close frame, or on cancellation.
    func next() async -> [UInt8]? {
        while true {
            if let bytes = take() { return bytes.isEmpty ? nil : bytes }
            await waitForNews()
            if Task.isCancelled { return nil }
        }
    }

    /// Waits until there may be bytes to send, a ping is due, the outbox closes or the task is cancelled.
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

    /// Takes the queued bytes, adding a ping if one is due. Nil means none yet; empty means closed.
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
