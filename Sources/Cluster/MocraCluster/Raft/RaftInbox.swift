import Glibc
import NIOCore
import NIOPosix
import Synchronization

/// Carries work from any thread to the Raft thread, with one wake-up per batch.
///
/// It wakes the thread through a socket pair. `EventLoop.execute` would not do: the loop runs all its
/// tasks before it polls, so proposals that keep arriving during each fsync would starve the sockets.
final class RaftInbox: Sendable {
    enum Job: Sendable {
        case propose([UInt8], RaftWaiter<[UInt8]>)
        case read(RaftWaiter<Void>)
        case run(@Sendable (RaftDriver) -> Void)
    }

    private struct State {
        var jobs: [Job] = []
        /// The sending socket while the inbox is open.
        var descriptor: Int32?
    }

    private final class WakeHandler: ChannelInboundHandler, Sendable {
        typealias InboundIn = ByteBuffer

        private let onWake: @Sendable () -> Void

        init(_ onWake: @escaping @Sendable () -> Void) { self.onWake = onWake }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) { onWake() }
    }

    static let closed = ClusterError.unavailable("the Raft node is not running")

    private let state = Mutex(State())

    /// Starts accepting jobs. The receiving socket closes with the loop, which must outlive `close`.
    func open(on loop: any EventLoop, onWake: @escaping @Sendable () -> Void) async throws {
        var ends: [Int32] = [-1, -1]
        let type = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
        guard unsafe socketpair(AF_UNIX, type, 0, &ends) == 0 else {
            throw IOError(errnoCode: errno, reason: "socketpair")
        }
        do {
            _ = try await ClientBootstrap(group: loop)
                .channelInitializer { $0.pipeline.addHandler(WakeHandler(onWake)) }
                .withConnectedSocket(ends[0]).get()
        } catch {
            Glibc.close(ends[1])
            throw error
        }
        let descriptor = ends[1]
        state.withLock { $0.descriptor = descriptor }
    }

    /// Refuses further jobs, and returns those that were accepted but not taken.
    func close() -> [Job] {
        state.withLock { state in
            if let descriptor = state.descriptor { Glibc.close(descriptor) }
            defer { state = State() }
            return state.jobs
        }
    }

    /// Returns false if the inbox is closed. Otherwise the job will run.
    @discardableResult
    func post(_ job: Job) -> Bool {
        state.withLock { state in
            guard let descriptor = state.descriptor else { return false }
            state.jobs.append(job)
            var byte: UInt8 = 0
            if state.jobs.count == 1 {
                while unsafe send(descriptor, &byte, 1, Int32(MSG_NOSIGNAL)) < 0, errno == EINTR {}
            }
            return true
        }
    }

    func take() -> [Job] {
        state.withLock { state in
            defer { state.jobs = [] }
            return state.jobs
        }
    }

    /// Posts a job and waits until it resumes its waiter.
    func submit<Value: Sendable>(_ job: (RaftWaiter<Value>) -> Job) async throws(ClusterError) -> Value {
        let result: Result<Value, ClusterError> = await withCheckedContinuation { waiter in
            if !post(job(waiter)) { waiter.resume(returning: .failure(Self.closed)) }
        }
        return try result.get()
    }

    /// Runs `body` on the Raft thread.
    func run<Value: Sendable>(
        _ body: @escaping @Sendable (RaftDriver) throws(ClusterError) -> Value
    ) async throws(ClusterError) -> Value {
        try await submit { (waiter: RaftWaiter<Value>) in
            .run { driver in waiter.resume(returning: Result { () throws(ClusterError) in try body(driver) })
            }
        }
    }

    /// Starts a request on the Raft thread and waits for its response, which is an error or a success.
    @discardableResult
    func request(
        _ start: @escaping @Sendable (RaftDriver, @escaping PeerConnection.Completion) -> Void
    ) async throws(ClusterError) -> PeerResponse {
        let response = try await submit { (waiter: RaftWaiter<PeerResponse>) in
            .run { driver in start(driver) { waiter.resume(returning: .success($0)) } }
        }
        switch response {
        case .refused(let reason): throw .refused(reason)
        case .unavailable(let reason): throw .unavailable(reason)
        case .done, .admitted, .data: return response
        }
    }
}

extension PeerResponse {
    init(_ error: ClusterError) {
        if case .unavailable(let reason) = error {
            self = .unavailable(reason)
        } else {
            self = .refused(error.description)
        }
    }
}
