import MocraEngine
import MocraFastPath
import Synchronization

/// The workers of one spider in one run. They start with the first call, and each has a thread that reads it.
///
/// Isolation: any thread.
final class WorkerGroup: Sendable {
    private typealias Reply = Result<WorkerOutput, any Error>

    private struct State {
        var machine: DispatchMachine
        /// A frame is kept until its answer, in case its worker dies.
        var calls: [Int: (frame: [UInt8], awaiter: Awaiter<Reply>)] = [:]
        /// The processes that have described their spider.
        var processes: [Int: WorkerProcess] = [:]
        var threadCount: Int = 0
        /// The workers that have been started at least once.
        var spawned: Set<Int> = []
        /// Set when the group closes. Only the workers that were sent `close` may run until the deadline.
        var closing: (workers: Set<Int>, deadline: LoopInstant)?
        var closer: Awaiter<Void>?
        /// Why workers that were sent `close` did not close their spider.
        var closeFailures: [String] = []
        var isCancelled: Bool = false
        /// Set when a worker has refused to open its spider. No call is accepted afterwards.
        var haltReason: String?
        /// One for each of this node's shards.
        var services: [any ExternalServices] = []
    }

    /// Why a worker's thread stops reading.
    private enum End {
        case exited
        case killed(DispatchMachine.Exit, reason: String)
    }

    /// The most output of one call. A page commits as a whole, so its output is held in memory.
    private static let outputBytesMax: Int = 256 << 20
    private static let cancelledCloseMs: Int = 1_000

    private let command: SpiderCommand
    let run: ExternalRun
    private let state: Mutex<State>
    private let lastCall = Atomic<Int>(0)
    private let epoch = LoopInstant.now()

    private var nowMs: Int { epoch.milliseconds(to: .now()) }

    init(_ command: SpiderCommand, _ run: ExternalRun) {
        (self.command, self.run) = (command, run)
        state = Mutex(State(machine: DispatchMachine(workers: command.workerCount, timeoutMs: run.timeoutMs)))
    }

    var hasWorker: Bool { state.withLock { $0.threadCount > 0 } }
    var haltReason: String? { state.withLock { $0.haltReason } }

    func add(_ services: any ExternalServices) {
        state.withLock { $0.services = $0.services.filter(\.isOpen) + [services] }
    }

    func nextCallID() -> Int { lastCall.add(1, ordering: .relaxed).newValue }

    /// Sends a frame to a worker and returns its output. An exception in the spider is not thrown, but
    /// returned as the output's `failure`.
    ///
    /// Errors: `WorkerError`, or `CancellationError`.
    func call(_ id: Int, _ frame: [UInt8], isForSeeds: Bool = false) async throws -> WorkerOutput {
        let reply = await withTaskCancellationHandler {
            await Awaiter<Reply>.wait { awaiter in
                let isQueued = state.withLock { state in
                    guard state.closing == nil, state.haltReason == nil, !Task.isCancelled else {
                        return false
                    }
                    state.calls[id] = (frame, awaiter)
                    let actions = state.machine.submit(id, isForSeeds: isForSeeds, atMs: nowMs)
                    perform(actions, &state)
                    return true
                }
                if !isQueued { awaiter.resume(.failure(CancellationError())) }
            }
        } onCancel: {
            let call = state.withLock { state in
                state.machine.cancel(id)
                return state.calls.removeValue(forKey: id)
            }
            call?.awaiter.resume(.failure(CancellationError()))
        }
        return try reply.get()
    }

    /// Lets idle workers close their spider, kills the others, and returns when all have ended.
    ///
    /// - Returns: The errors of closing.
    func close(_ ending: ExternalRun.Ending) async -> [String] {
        let deadline = LoopInstant.now()
            .advanced(byMs: ending == .cancelled ? Self.cancelledCloseMs : run.timeoutMs)
        await Awaiter<Void>.wait { awaiter in
            let (calls, isClosed) = state.withLock { state in
                let idle = state.processes.filter { state.machine.isIdle($0.key) }
                for process in idle.values { process.send(EngineMessage.close(ending)) }
                for call in state.calls.keys { state.machine.cancel(call) }
                state.closing = (Set(idle.keys), deadline)
                state.isCancelled = ending == .cancelled
                if state.threadCount > 0 { state.closer = awaiter }
                return (exchange(&state.calls, with: [:]), state.threadCount == 0)
            }
            for call in calls.values { call.awaiter.resume(.failure(CancellationError())) }
            if isClosed { awaiter.resume(()) }
        }
        return state.withLock { $0.closeFailures }
    }

    /// Performs the actions, and returns the awaiters of failed calls for the caller to resume. Resuming them
    /// under the lock could deadlock with a cancellation.
    @discardableResult
    private func perform(_ actions: [DispatchMachine.Action], _ state: inout State) -> [Awaiter<Reply>] {
        var failed: [Awaiter<Reply>] = []
        for action in actions {
            switch action {
            case .spawn(let worker):
                state.threadCount += 1
                let isRestart = !state.spawned.insert(worker).inserted
                let thread = NamedThread(name: "mocra-spider")
                thread.post { self.serve(worker, isRestart: isRestart) }
                thread.stop()
            case .deliver(let call, let worker):
                if let frame = state.calls[call]?.frame { state.processes[worker]?.send(frame) }
            case .fail(let call):
                if let call = state.calls.removeValue(forKey: call) { failed.append(call.awaiter) }
            }
        }
        return failed
    }

    // MARK: A worker's thread

    private func serve(_ worker: Int, isRestart: Bool) {
        let process: WorkerProcess
        do throws(WorkerError) {
            process = try WorkerProcess(command, for: .run(run, isRestart: isRestart))
        } catch {
            return report(worker, .failed, reason: error.description)
        }
        let end: End
        do throws(ProtocolError) {
            end = try receive(from: process, worker)
        } catch {
            end = .killed(.crashed, reason: WorkerError(error).description)
        }
        // Calls that are delivered from now on are queued again by `report`.
        state.withLock { state in
            state.processes[worker] = nil
            if case .killed(_, let reason) = end, state.closing?.workers.contains(worker) == true {
                state.closeFailures.append(reason)
            }
        }
        switch end {
        case .exited:
            report(worker, .crashed, reason: "the spider's worker \(process.end(graceMs: 1_000))")
        case .killed(let exit, let reason):
            process.end()
            report(worker, exit, reason: reason)
        }
    }

    private func report(_ worker: Int, _ exit: DispatchMachine.Exit, reason: String) {
        let (failed, closer) = state.withLock { state in
            state.threadCount -= 1
            let actions = state.machine.exited(worker, exit, atMs: nowMs)
            let failed = perform(actions, &state)
            return (failed, state.threadCount == 0 ? state.closer.take() : nil)
        }
        for awaiter in failed { awaiter.resume(.failure(WorkerError(reason))) }
        closer?.resume(())
    }

    private func receive(from process: WorkerProcess, _ worker: Int) throws(ProtocolError) -> End {
        var inbox = WorkerInbox(process)
        var output = WorkerOutput()
        var outputBytes = 0
        var isReady = false
        let fetches = WorkerFetches(command) { frame in self.state.withLock { _ in process.send(frame) } }
        defer { fetches.cancel() }
        while true {
            switch try inbox.next() {
            case .ended: return .exited
            case .nothing: break
            case .message(.progress, _): progressed(worker)
            case .message(.fetch(let id, let request), _):
                try fetches.begin(id, request, using: state.withLock { $0.services.first(where: \.isOpen) })
                progressed(worker)
            case .message(.halt(let reason), _):
                halt(reason)
                return .killed(.failed, reason: reason)
            case .message(.describe, _):
                guard !exchange(&isReady, with: true) else { throw ProtocolError("a second describe") }
                state.withLock { state in
                    state.processes[worker] = process
                    let actions = state.machine.becameReady(worker, atMs: nowMs)
                    perform(actions, &state)
                }
            case .message(.output(let call, let part), let bytes):
                guard state.withLock({ $0.machine.currentCall(of: worker) }) == call else {
                    throw ProtocolError("output for call \(call) is out of order")
                }
                output.append(part)
                outputBytes += bytes
                if outputBytes > Self.outputBytesMax {
                    let limit = HumanText.bytes(Self.outputBytesMax)
                    return .killed(.failed, reason: "the callback yielded more than \(limit) for one page")
                }
            case .message(.done(let call, let part), _), .message(.error(let call?, let part), _):
                output.append(part)
                let reply: Reply =
                    fetches.takeInterruption() ? .failure(CancellationError()) : .success(output)
                try answer(call, of: worker, reply)
                (output, outputBytes) = (WorkerOutput(), 0)
            case .message(.error(nil, let rest), _): return .killed(.failed, reason: rest.failure ?? "")
            }
            // A fetch has its own timeout.
            if fetches.isWaiting { progressed(worker) }
            if isOverdue(worker) {
                return .killed(
                    .failed,
                    reason: "the spider did not return within \(HumanText.duration(ms: run.timeoutMs)), and"
                        + " its worker was replaced: fix it, or raise crawler.module_locker_ttl")
            }
        }
    }

    private func progressed(_ worker: Int) {
        state.withLock { state in
            state.machine.progressed(worker, atMs: nowMs)
            if !state.isCancelled {
                state.closing?.deadline = LoopInstant.now().advanced(byMs: run.timeoutMs)
            }
        }
    }

    /// Ends the run first, so that the pages of the cancelled calls stay queued.
    private func halt(_ reason: String) {
        for services in state.withLock({ $0.services }) { services.halt(reason) }
        let calls = state.withLock { state in
            state.haltReason = reason
            for call in state.calls.keys { state.machine.cancel(call) }
            return exchange(&state.calls, with: [:])
        }
        for call in calls.values { call.awaiter.resume(.failure(CancellationError())) }
    }

    private func answer(_ call: Int, of worker: Int, _ reply: Reply) throws(ProtocolError) {
        let (isExpected, awaiter) = state.withLock { state -> (Bool, Awaiter<Reply>?) in
            guard state.machine.currentCall(of: worker) == call else { return (false, nil) }
            let actions = state.machine.answered(worker, atMs: nowMs)
            perform(actions, &state)
            return (true, state.calls.removeValue(forKey: call)?.awaiter)
        }
        guard isExpected else { throw ProtocolError("the answer to call \(call) is out of order") }
        awaiter?.resume(reply)
    }

    private func isOverdue(_ worker: Int) -> Bool {
        state.withLock { state in
            guard let (workers, deadline) = state.closing else {
                return state.machine.isHung(worker, atMs: nowMs)
            }
            return !workers.contains(worker) || deadline < .now()
        }
    }
}
