import Glibc
import MocraEngine
import MocraFastPath
import Synchronization

/// A worker's process group, and the socket to it.
///
/// Isolation: one thread receives and ends it. Others may send, one at a time.
final class WorkerProcess: Sendable {
    enum Purpose {
        /// It only describes the spider.
        case description
        /// - Parameter isRestart: Whether it replaces a worker of this run.
        case run(ExternalRun, isRestart: Bool)
        /// See `SpiderTrial`.
        case trial(runsPipelines: Bool)
    }

    /// `F_SETSIG`, which Glibc declares only with `_GNU_SOURCE`.
    private static let setSignal: Int32 = 10

    let interpreter: String
    private let process: pid_t
    private let socket: FileDescriptor
    /// The kernel kills the worker's group when this closes, and so also when mocra is killed.
    private let lifeline: FileDescriptor
    /// Sends what the socket could not take at once.
    private let writer: NamedThread
    /// The number of frames that `writer` has yet to finish sending.
    private let backlog = Atomic<Int>(0)

    /// Starts the process and sends `hello`. This call blocks.
    init(_ command: SpiderCommand, for purpose: Purpose) throws(WorkerError) {
        let (interpreter, environment) = (try command.interpreter(), try command.environment())
        let started: (process: pid_t, socket: FileDescriptor, lifeline: FileDescriptor)
        do throws(FileDescriptor.Failure) {
            started = try Self.start(interpreter, environment, for: purpose)
        } catch {
            throw WorkerError("\(interpreter) could not be started: \(error.reason)")
        }
        self.interpreter = interpreter
        (process, socket, lifeline) = started
        writer = NamedThread(name: "mocra-spider-tx")
        send(EngineMessage.hello(command, for: purpose))
    }

    private static func start(_ interpreter: String, _ environment: [String], for purpose: Purpose)
        throws(FileDescriptor.Failure) -> (process: pid_t, socket: FileDescriptor, lifeline: FileDescriptor)
    {
        let (socket, lifeline) = (try socketPair(), try socketPair())
        let (theirs, watched) = (socket.theirs.number, lifeline.theirs.number)
        let input = if case .trial = purpose { STDIN_FILENO } else { watched }
        // Items may go to standard output, so whatever the spider prints goes to standard error.
        let process = try ProcessGroup.start(
            [interpreter, "-m", "mocra_crawler.worker"], environment: environment,
            descriptors: [0: input, 1: STDERR_FILENO, 2: STDERR_FILENO, 3: theirs, 4: theirs])
        // These belong to the open socket, which the child shares (fcntl(2), "Managing signals"). Unlike the
        // end of its input, the signal also reaches a worker that hangs, and the processes that it started.
        _ = fcntl(watched, F_SETOWN, -process)
        _ = fcntl(watched, setSignal, SIGKILL)
        _ = fcntl(watched, F_SETFL, O_ASYNC)
        withExtendedLifetime((socket, lifeline)) {}
        return (process, socket.ours, lifeline.ours)
    }

    private static func socketPair() throws(FileDescriptor.Failure) -> (
        ours: FileDescriptor, theirs: FileDescriptor
    ) {
        var ends: [Int32] = [-1, -1]
        guard unsafe socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends) == 0
        else { throw FileDescriptor.Failure(errno) }
        return (try FileDescriptor(owning: ends[0]), try FileDescriptor(owning: ends[1]))
    }

    // MARK: Sending

    /// Sends a frame without blocking. Errors are ignored: they mean that the worker has ended, which the
    /// receiving thread notices.
    func send(_ frame: [UInt8]) {
        let sent = backlog.load(ordering: .acquiring) == 0 ? write(frame[...], flags: Int32(MSG_DONTWAIT)) : 0
        guard sent < frame.count else { return }
        backlog.add(1, ordering: .relaxed)
        writer.post { [self] in
            _ = write(frame[sent...], flags: 0)
            backlog.subtract(1, ordering: .releasing)
        }
    }

    /// Returns how many bytes were sent before the first error.
    private func write(_ bytes: ArraySlice<UInt8>, flags: Int32) -> Int {
        var sent = 0
        while sent < bytes.count {
            let count = unsafe bytes.dropFirst(sent).withUnsafeBytes {
                unsafe Glibc.send(socket.number, $0.baseAddress, $0.count, flags | Int32(MSG_NOSIGNAL))
            }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { break }
            sent += count
        }
        return sent
    }

    // MARK: Receiving

    /// Returns how many bytes were read: 0 if none came in time, and nil if the worker has ended.
    func read(into buffer: inout [UInt8], timeoutMs: Int32) -> Int? {
        var watched = pollfd(fd: socket.number, events: Int16(POLLIN), revents: 0)
        // A child of the worker may keep the socket open.
        guard unsafe poll(&watched, 1, timeoutMs) > 0 else { return hasExited ? nil : 0 }
        let count = unsafe buffer.withUnsafeMutableBytes {
            unsafe Glibc.read(socket.number, $0.baseAddress, $0.count)
        }
        return count > 0 ? count : count < 0 && errno == EINTR ? 0 : nil
    }

    /// Whether the worker has exited. The process is not reaped, so that its id stays valid.
    private var hasExited: Bool {
        var info = unsafe siginfo_t()
        let result = unsafe waitid(P_PID, id_t(process), &info, WEXITED | WNOHANG | WNOWAIT)
        return unsafe result < 0 || info.si_signo != 0
    }

    /// Kills the group, and returns how the worker ended. Nothing may be sent afterwards.
    ///
    /// - Parameter graceMs: How long the worker has to exit by itself.
    @discardableResult
    func end(graceMs: Int = 0) -> String {
        let deadline = LoopInstant.now().advanced(byMs: graceMs)
        while !hasExited, LoopInstant.now() < deadline { usleep(1_000) }
        kill(-process, SIGKILL)
        kill(process, SIGKILL)
        shutdown(socket.number, Int32(SHUT_RDWR))
        writer.stop()
        var status: Int32 = 0
        while unsafe waitpid(process, &status, 0) < 0, errno == EINTR {}
        let signal = status & 0x7F
        return signal == 0 ? "exited with status \(status >> 8 & 0xFF)" : "was killed by signal \(signal)"
    }
}

/// The messages of one worker.
///
/// Isolation: the thread that receives.
struct WorkerInbox {
    enum Event {
        /// A message, and the number of bytes that have arrived since the previous one.
        case message(WorkerMessage, bytes: Int)
        /// No whole message has arrived yet.
        case nothing
        case ended
    }

    private static let waitMs: Int32 = 250

    private let process: WorkerProcess
    private var reader = FrameReader()
    private var buffer = [UInt8](repeating: 0, count: 64 << 10)
    private var unreportedBytes: Int = 0

    init(_ process: WorkerProcess) { self.process = process }

    mutating func next() throws(ProtocolError) -> Event {
        if let event = try buffered() { return event }
        guard let count = process.read(into: &buffer, timeoutMs: Self.waitMs) else { return .ended }
        reader.append(buffer[..<count])
        unreportedBytes += count
        return try buffered() ?? .nothing
    }

    /// Waits for a message or the worker's end. Returns `nothing` if the timeout passes first.
    mutating func wait(timeoutMs: Int?) throws(WorkerError) -> Event {
        let deadline = timeoutMs.map { LoopInstant.now().advanced(byMs: $0) }
        var event = Event.nothing
        do throws(ProtocolError) {
            while case .nothing = event, deadline.map({ LoopInstant.now() < $0 }) ?? true {
                event = try next()
            }
        } catch {
            throw WorkerError(error)
        }
        return event
    }

    /// Waits for the worker's first message, and ends the worker unless that is a description.
    mutating func description(timeoutMs: Int?) throws(WorkerError) -> SpiderDescription {
        let problem: WorkerError
        switch Result(catching: { () throws(WorkerError) -> Event in try wait(timeoutMs: timeoutMs) }) {
        case .success(.message(.describe(let description), _)): return description
        case .success(.ended):
            throw WorkerError(
                "\(process.interpreter) \(process.end(graceMs: 1_000)) before it had loaded the spider; if"
                    + " it lacks the package mocra-crawler, install that or choose another Python")
        case .success(.message(.error(_, let rest), _)): problem = WorkerError(rest.failure ?? "")
        case .success(.message): problem = WorkerError(ProtocolError("it sent no description"))
        case .success(.nothing):
            problem = WorkerError("the spider did not load within \(HumanText.duration(ms: timeoutMs ?? 0))")
        case .failure(let error): problem = error
        }
        process.end()
        throw problem
    }

    private mutating func buffered() throws(ProtocolError) -> Event? {
        guard let value = try reader.next() else { return nil }
        return .message(try WorkerMessage(value), bytes: exchange(&unreportedBytes, with: 0))
    }
}
