// Streamed responses. The loop puts body chunks into the stream's mailbox. Unread and unreleased chunks count
// against a 256 KiB window, and a full window applies backpressure to the server.
internal import CMocraIO
internal import Synchronization

/// A response whose body is read piece by piece.
/// - Ownership: dropping it ends the fetch, at whatever point.
/// - Isolation: any task; one reader at a time.
public struct FetchStream: ~Copyable, Sendable {
    /// The status code.
    public let status: Int
    /// The headers, in the order received.
    public let headers: [HeaderField]
    /// Whether the response used HTTP/2.
    public let isHTTP2: Bool
    /// Timings up to the response head. `totalUs` is 0 unless the whole body arrived with it.
    public let timing: FetchTiming
    /// The negotiated TLS parameters, or nil for plain HTTP.
    public let tls: FetchTLS?
    package let connection: ConnectionFacts?
    let mailbox: StreamMailbox

    init(_ mailbox: StreamMailbox, head: StreamMailbox.Head) {
        self.mailbox = mailbox
        status = head.status
        headers = head.headers
        isHTTP2 = head.isHTTP2
        timing = head.timing
        tls = head.tls
        connection = head.connection
    }

    /// The value of the first field with this name, which is given in lower case.
    public borrowing func header(_ name: String) -> String? {
        headers.first { $0.isNamed(name) }?.value
    }

    /// Returns the next chunk of the decoded body, or nil once it is complete or truncated (`isTruncated`).
    /// - Errors: `FetchError` as soon as the fetch fails; `.cancelled` if the task is cancelled.
    public mutating func next() async throws(FetchError) -> BodyPiece? {
        guard let piece = try await mailbox.nextPiece() else { return nil }
        return piece.leased()
    }

    /// Whether the body was truncated at its limit. Valid once `next` has returned nil.
    public borrowing func isTruncated() -> Bool { mailbox.isTruncated }

    /// Lets the body take any time. The idle timeout and the minimum rate still apply. The reader writes the
    /// body to disk, so only the stream's buffers stay reserved.
    package borrowing func liftTotalTimeout() { mailbox.liftTotalTimeout() }

    deinit { mailbox.abandon() }
}

/// A piece of a body, in the buffer in which it was received.
/// - Ownership: holds the buffer until it is destroyed; on any thread.
public struct BodyPiece: ~Copyable, Sendable {
    private let piece: RawPiece

    fileprivate init(_ piece: RawPiece) { self.piece = piece }

    /// The number of bytes, never 0.
    public var count: Int { piece.count }

    /// Reads the bytes in place.
    public borrowing func withBytes<R, E: Error>(_ read: (RawSpan) throws(E) -> R) throws(E) -> R {
        let bytes = unsafe UnsafeRawBufferPointer(
            start: UnsafeRawPointer(bitPattern: piece.address), count: piece.count)
        return try read(unsafe RawSpan(_unsafeBytes: bytes))
    }

    /// The bytes as an array.
    public borrowing func copy() -> [UInt8] {
        withBytes { span in unsafe span.withUnsafeBytes { unsafe Array($0) } }
    }

    deinit { piece.giveBack() }
}

/// A copyable handle to a chunk. `BodyPiece` releases it once, or the mailbox does if it is never read.
struct RawPiece: Sendable {
    let loop: RingLoop
    let address: UInt
    let count: Int
    let token: UInt64
    let buffer: UInt32

    func leased() -> BodyPiece { BodyPiece(self) }

    func giveBack() {
        if loop.isCurrent {
            loop.finishRelease(self)
        } else {
            loop.post { loop.finishRelease(self) }
        }
    }
}

/// The state that a stream's reader shares with its loop.
final class StreamMailbox: Sendable {
    struct Head: Sendable {
        var status = 0
        var headers: [HeaderField] = []
        var isHTTP2 = false
        var timing = FetchTiming()
        var tls: FetchTLS?
        var connection: ConnectionFacts?
    }

    /// Guard of `@unchecked Sendable`: resumed once, by the thread that removed it from the locked state.
    @safe private struct Waiter: @unchecked Sendable {
        let continuation: UnsafeContinuation<Void, Never>
    }

    private struct State: Sendable {
        var head: Head?
        var pieces: [RawPiece] = []
        /// The fetch has ended. It succeeded if `error` is nil.
        var isOver = false
        var error: FetchError?
        var isTruncated = false
        /// What `detach` left: the bytes that follow the last chunk, and how the response ended.
        var rest: [UInt8] = []
        var ending = TransferEnding()
        var isAbandoned = false
        /// Keeps a fetch that has not started yet from starting.
        var isCancelled = false
        var tag: UInt64?
        var waiter: Waiter?
    }

    private let loop: RingLoop
    private let state = Guarded(State())

    init(loop: RingLoop) { self.loop = loop }

    var isTruncated: Bool { state.withLock { $0.isTruncated } }

    // MARK: The reader's side

    var ending: TransferEnding { state.withLock { $0.ending } }

    /// Takes the bytes that were unread when a detached stream ended. Call it once `nextPiece` has no more.
    func takeRest() -> [UInt8] { state.withLock { exchange(&$0.rest, with: []) } }

    func head() async throws(FetchError) -> Head {
        while true {
            let (head, error, isOver) = state.withLock { ($0.head, $0.error, $0.isOver) }
            if let head { return head }
            if let error { throw error }
            guard !isOver else {
                throw FetchError(
                    kind: .internal, code: "STREAM", message: "the response ended without headers",
                    isRetryable: false)
            }
            await waitUntil { $0.head != nil || $0.isOver }
        }
    }

    func nextPiece() async throws(FetchError) -> RawPiece? {
        while true {
            let (piece, isOver, error): (RawPiece?, Bool, FetchError?) = state.withLock { state in
                if !state.pieces.isEmpty { return (state.pieces.removeFirst(), false, nil) }
                return (nil, state.isOver, state.error)
            }
            if let piece { return piece }
            if let error { throw error }
            if isOver { return nil }
            await waitUntil { !$0.pieces.isEmpty || $0.isOver }
        }
    }

    /// Waits until `isThere` may be true. Task cancellation cancels the fetch, whose end wakes the waiter.
    private func waitUntil(_ isThere: @Sendable (State) -> Bool) async {
        await withTaskCancellationHandler {
            unsafe await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
                let hasNews = state.withLock { state in
                    precondition(state.waiter == nil, "a stream has one reader at a time")
                    if isThere(state) { return true }
                    unsafe state.waiter = Waiter(continuation: continuation)
                    return false
                }
                if hasNews { unsafe continuation.resume() }
            }
        } onCancel: {
            cancel()
        }
    }

    /// Uses the loop's mailbox even on its own thread, so that it runs after a start that is still queued.
    func cancel() {
        state.withLock { $0.isCancelled = true }
        loop.queue.mail(.closure { [self] in loop.cancelStream(self) })
    }

    func liftTotalTimeout() {
        guard loop.isCurrent else { return loop.post { [self] in loop.liftTotalTimeout(of: self) } }
        loop.liftTotalTimeout(of: self)
    }

    /// Releases unread chunks and cancels the fetch, once the reader is gone.
    func abandon() {
        let pieces = state.withLock { state in
            state.isAbandoned = true
            defer { state.pieces = [] }
            return state.pieces
        }
        for piece in pieces { piece.giveBack() }
        if !state.withLock({ $0.isOver }) { cancel() }
    }

    // MARK: The loop's side

    var isCancelled: Bool { state.withLock { $0.isCancelled } }

    var tag: UInt64? {
        get { state.withLock { $0.tag } }
        set { state.withLock { $0.tag = newValue } }
    }

    func headArrived(_ head: Head) { tell { $0.head = head } }

    func arrived(_ pieces: [RawPiece]) {
        let (isAbandoned, waiter) = state.withLock { state in
            if !state.isAbandoned { state.pieces += pieces }
            return (state.isAbandoned, state.waiter.take())
        }
        if isAbandoned { for piece in pieces { piece.giveBack() } }
        if let waiter { unsafe waiter.continuation.resume() }
    }

    /// Copies the unread chunks and releases them, before `ended`. A stream that nobody reads then neither
    /// holds buffers nor delays a shutdown.
    func detach(_ ending: TransferEnding) {
        let pieces = state.withLock { exchange(&$0.pieces, with: []) }
        var rest: [UInt8] = []
        rest.reserveCapacity(pieces.reduce(0) { $0 + $1.count })
        for piece in pieces {
            piece.leased().withBytes { span in unsafe span.withUnsafeBytes { unsafe rest += $0 } }
        }
        state.withLock { [rest] in ($0.rest, $0.ending) = (rest, ending) }
    }

    /// - Parameter keepsPieces: Keeps unread chunks after an error. Otherwise an error discards them.
    func ended(_ error: FetchError?, isTruncated: Bool, keepsPieces: Bool = false) {
        let dropped = state.withLock { state in
            guard error != nil, !keepsPieces else { return [RawPiece]() }
            defer { state.pieces = [] }
            return state.pieces
        }
        for piece in dropped { piece.giveBack() }
        tell { state in
            state.isOver = true
            state.error = error
            state.isTruncated = isTruncated
            state.tag = nil
        }
    }

    private func tell(_ change: (inout State) -> Void) {
        let waiter = state.withLock { state in
            change(&state)
            return state.waiter.take()
        }
        if let waiter { unsafe waiter.continuation.resume() }
    }
}
