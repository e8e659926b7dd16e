#if Portable
internal import NIOCore
internal import NIOHTTP1
internal import Synchronization

/// Tells a route's requests when they get a connection, which AsyncHTTPClient's async API does not.
///
/// A request carries a number in a header, and a handler removes that header before the head is encoded.
final class SendReports: Sendable {
    enum Connection: Sendable { case http1, http2 }

    private final class Handler: ChannelOutboundHandler {
        typealias OutboundIn = HTTPClientRequestPart
        typealias OutboundOut = HTTPClientRequestPart

        private let reports: SendReports
        private let connection: Connection

        init(_ reports: SendReports, _ connection: Connection) {
            self.reports = reports
            self.connection = connection
        }

        func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
            guard case .head(var head) = Self.unwrapOutboundIn(data) else {
                return context.write(data, promise: promise)
            }
            if let number = head.headers[SendReports.header].last.flatMap({ Int($0) }) {
                reports.state.withLock { $0.listeners[number] }?.sent(connection)
            }
            head.headers.remove(name: SendReports.header)
            context.write(Self.wrapOutboundOut(.head(head)), promise: promise)
        }
    }

    private struct Listener {
        let sent: @Sendable (Connection) -> Void
    }

    private struct State {
        var lastNumber: Int = 0
        var listeners: [Int: Listener] = [:]
    }

    private static let header: String = "mocra-send-report"

    private let state: Mutex<State> = Mutex(State())

    /// Adds the handler behind the one that decodes the channel's responses, and so behind its encoder.
    func add(to channel: any Channel, _ connection: Connection, after decoder: (some ChannelHandler).Type)
        throws
    {
        let pipeline: ChannelPipeline.SynchronousOperations = channel.pipeline.syncOperations
        try pipeline.addHandler(Handler(self, connection), position: .after(pipeline.handler(type: decoder)))
    }

    /// Has `sent` called when a request with these headers is written. Pass the result to ``forget(_:)``.
    func mark(_ headers: inout HTTPHeaders, sent: @escaping @Sendable (Connection) -> Void) -> Int {
        let number: Int = state.withLock { state in
            state.lastNumber += 1
            state.listeners[state.lastNumber] = Listener(sent: sent)
            return state.lastNumber
        }
        headers.add(name: Self.header, value: String(number))
        return number
    }

    func forget(_ number: Int) { state.withLock { $0.listeners[number] = nil } }
}
#endif
