// One connection of the demo site. It responds to requests in order, with the pauses and closes that each
// response plans. `SiteState` chooses the responses.
import NIOCore
import NIOHTTP1
import NIOPosix

/// Isolation: confined to its channel's event loop.
final class DemoConnection: ChannelDuplexHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// Pipelined requests beyond this stop the reading, so that a client cannot fill the memory.
    private static let waitingMax = 64

    /// The index of the listener that accepted it.
    private let place: Int
    private let state: SiteState
    private let arrivals: ArrivalClock
    private var head: HTTPRequestHead?
    private var waiting: [SiteRequest] = []
    private var isAnswering = false
    private var isOver = false
    private var isInputClosed = false
    private var heldRead = false

    init(place: Int, state: SiteState, arrivals: ArrivalClock) {
        self.place = place
        self.state = state
        self.arrivals = arrivals
    }

    // MARK: - Events

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head):
            self.head = head
        case .body:
            // No response depends on a request's body.
            break
        case .end:
            guard let head, !isOver else { return }
            self.head = nil
            waiting.append(Self.request(head, arrivedAt: arrivals.arrivedAt))
            answerNext(context)
        }
    }

    func read(context: ChannelHandlerContext) {
        if waiting.count >= Self.waitingMax {
            heldRead = true
        } else {
            context.read()
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        isOver = true
        waiting = []
        context.fireChannelInactive()
    }

    /// After a half-close, pending requests still get their responses.
    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case ChannelEvent.inputClosed? = event as? ChannelEvent {
            isInputClosed = true
            if !isAnswering, waiting.isEmpty { context.close(promise: nil) }
        }
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard error is HTTPParserError, !isAnswering, !isOver else {
            context.close(promise: nil)
            return
        }
        let client = ClientTraits(keepsAlive: false)
        run(PlannedResponse.text(400, "this is not HTTP").wireSteps(client)[...], context)
    }

    // MARK: - Answers

    private func answerNext(_ context: ChannelHandlerContext) {
        guard !isAnswering, !isOver, !waiting.isEmpty else { return }
        isAnswering = true
        switch state.answer(waiting.removeFirst(), place: place) {
        case .ready(let bytes): send(bytes, then: [], context)
        case .steps(let steps): run(steps[...], context)
        }
    }

    private func run(_ steps: ArraySlice<WireStep>, _ context: ChannelHandlerContext) {
        guard !isOver else { return }
        isAnswering = true
        let rest = steps.dropFirst()
        switch steps.first {
        case nil:
            isAnswering = false
            answered(context)
        case .bytes(let bytes)?:
            send(ByteBuffer(bytes: bytes), then: rest, context)
        case .pause(let ms)?:
            context.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(Int64(ms))) {
                self.run(rest, context)
            }
        case .close?:
            isOver = true
            context.close(promise: nil)
        case .reset?:
            isOver = true
            reset(context)
        }
    }

    private func answered(_ context: ChannelHandlerContext) {
        if !waiting.isEmpty {
            // Schedule it on the loop, since recursing through many pipelined requests would overflow the
            // stack.
            context.eventLoop.assumeIsolated().execute { self.answerNext(context) }
        } else if isInputClosed {
            context.close(promise: nil)
        }
        if heldRead, waiting.count < Self.waitingMax {
            heldRead = false
            context.read()
        }
    }

    /// Waits for the write before the next step, so a slow reader buffers only one response.
    private func send(_ bytes: ByteBuffer, then rest: ArraySlice<WireStep>, _ context: ChannelHandlerContext)
    {
        context.writeAndFlush(wrapOutboundOut(bytes)).assumeIsolated().whenComplete { result in
            switch result {
            case .success: self.run(rest, context)
            case .failure: context.close(promise: nil)
            }
        }
    }

    /// A zero linger time turns the close into a reset (socket(7), SO_LINGER).
    private func reset(_ context: ChannelHandlerContext) {
        guard let socket = context.channel as? any SocketOptionProvider else {
            preconditionFailure("connections of the demo site are sockets")
        }
        // If the option fails, the client sees an early close, which is still a broken response.
        socket.setSoLinger(linger(l_onoff: 1, l_linger: 0)).assumeIsolated().whenComplete { _ in
            context.close(promise: nil)
        }
    }

    private static func request(_ head: HTTPRequestHead, arrivedAt: NIODeadline) -> SiteRequest {
        let codings = head.headers[canonicalForm: "accept-encoding"].map { $0.lowercased() }
        return SiteRequest(
            method: head.method.rawValue, target: DemoWeb.uppercasingEscapes(head.uri),
            hostField: head.headers.first(name: "host"),
            userAgent: head.headers.first(name: "user-agent") ?? "",
            client: ClientTraits(
                acceptsGzip: codings.contains { accepts("gzip", $0) },
                acceptsDeflate: codings.contains { accepts("deflate", $0) },
                isHead: head.method == .HEAD, keepsAlive: head.isKeepAlive),
            arrivedAt: arrivedAt)
    }

    /// Whether the field names the coding with a non-zero weight (RFC 9110 section 12.5.3).
    private static func accepts(_ coding: String, _ field: String) -> Bool {
        let parts = field.split(separator: ";").map { $0.filter { $0 != " " } }
        guard parts.first == coding else { return false }
        return !parts.dropFirst().contains {
            $0.hasPrefix("q=0") && !$0.contains { ("1"..."9").contains($0) }
        }
    }
}
