import Glibc
import MocraConfiguration
import Synchronization

/// One Chromium and its DevTools pipe, which carries JSON messages that end in NUL.
///
/// Ownership: its reader thread retains it until the browser has ended. Isolation: any thread.
final class BrowserProcess: Sendable {
    struct Event: Sendable {
        let method: String
        let parameters: JSONNode
    }

    enum Reply: Sendable {
        case result(JSONNode)
        /// The browser rejected the command, and still works.
        case rejected(String)
    }

    private struct State {
        /// Closed once the browser has its copy.
        var childSocket: FileDescriptor?
        var group: pid_t?
        var lastID = 0
        var calls: [Int: CheckedContinuation<Result<Reply, RenderFailure>, Never>] = [:]
        var listener: AsyncStream<Event>.Continuation?
        var ending: RenderFailure?
        var pages = 0
    }

    private static let messageBytesMax: Int = 512 << 20

    let command: BrowserCommand
    private let socket: FileDescriptor
    private let writer: NamedThread
    private let state: Mutex<State>

    init(_ command: BrowserCommand) throws(RenderFailure) {
        let pipe: (ours: FileDescriptor, theirs: FileDescriptor)
        do throws(FileDescriptor.Failure) {
            pipe = try Self.socketPair()
        } catch {
            throw RenderFailure(.browserLost, "no pipe to the browser: \(error.reason)")
        }
        (self.command, socket) = (command, pipe.ours)
        writer = NamedThread(name: "browser-write")
        state = Mutex(State(childSocket: pipe.theirs))
        // The kernel signals the browser when the thread that started it ends, so this thread outlasts it.
        let reader = NamedThread(name: "browser-read")
        reader.post {
            self.run()
            reader.stop()
        }
    }

    deinit { writer.stop() }

    var ending: RenderFailure? { state.withLock { $0.ending } }
    var pages: Int { state.withLock { $0.pages } }

    func memoryBytes() async -> Int {
        guard let group = state.withLock({ $0.group }) else { return 0 }
        return await BlockingPool.disk.run { ChildProcess.memoryBytes(ofGroup: group) }
    }

    /// The events until the next page begins, or the browser ends.
    func beginPage() -> AsyncStream<Event> {
        let (events, listener) = AsyncStream.makeStream(of: Event.self)
        state.withLock { state in
            state.pages += 1
            state.listener = listener
        }
        return events
    }

    func endPage() { state.withLock { $0.listener.take() }?.finish() }

    /// Sends a command. Only its reply or the end of the browser ends the wait.
    func send(_ method: String, session: String? = nil, _ parameters: (inout JSONWriter) -> Void = { _ in })
        async throws(RenderFailure) -> Reply
    {
        let id = state.withLock { state in
            state.lastID += 1
            return state.lastID
        }
        var message = JSONWriter()
        message.beginObject()
        message.field("id", id)
        message.field("method", method)
        if let session { message.field("sessionId", session) }
        message.key("params")
        message.beginObject()
        parameters(&message)
        message.endObject()
        message.endObject()
        let bytes = message.bytes + [0]
        let result: Result<Reply, RenderFailure> = await withCheckedContinuation { continuation in
            let ending = state.withLock { state in
                if state.ending == nil { state.calls[id] = continuation }
                return state.ending
            }
            if let ending { return continuation.resume(returning: .failure(ending)) }
            writer.post { [socket] in Self.write(bytes, to: socket) }
        }
        return try result.get()
    }

    /// As `send`, for a command that must succeed.
    @discardableResult
    func call(_ method: String, session: String? = nil, _ parameters: (inout JSONWriter) -> Void = { _ in })
        async throws(RenderFailure) -> JSONNode
    {
        switch try await send(method, session: session, parameters) {
        case .result(let result): return result
        case .rejected(let reason): throw RenderFailure(.page, "the browser rejected \(method): \(reason)")
        }
    }

    /// Kills the browser. All calls fail with the first reason given.
    func end(_ reason: RenderFailure) {
        let (calls, reason) = state.withLock { state in
            defer { state.calls = [:] }
            let first = state.ending ?? reason
            state.ending = first
            return (state.calls, first)
        }
        shutdown(socket.number, Int32(SHUT_RDWR))
        endPage()
        for call in calls.values { call.resume(returning: .failure(reason)) }
    }

    // MARK: Threads

    private func run() {
        let process: pid_t
        let errors: FileDescriptor
        do throws(FileDescriptor.Failure) {
            guard let pipe = state.withLock({ $0.childSocket.take() }) else { return }
            let childErrors: FileDescriptor
            (errors, childErrors) = try Self.socketPair()
            process = try ChildProcess.start(
                command.arguments, descriptors: [2: childErrors.number, 3: pipe.number, 4: pipe.number])
            withExtendedLifetime((childErrors, pipe)) {}
        } catch {
            return end(RenderFailure(.browserLost, "\(command.arguments[0]): \(error.reason)"))
        }
        state.withLock { $0.group = process }
        let log = String(decoding: read(errors: errors), as: UTF8.self)
        let lines = log.split(separator: "\n")
        let line = lines.first { $0.contains("FATAL") || $0.contains("sandbox") } ?? lines.last
        // Quote standard error only before the first page, since later output may be a page's own text.
        let detail = pages == 0 ? line.map { ": " + HumanText.printable(String($0)) } : nil
        end(RenderFailure(.browserLost, "the browser exited" + (detail ?? "")))
        ChildProcess.end(process, signal: command.stopSignal)
        state.withLock { $0.group = nil }
    }

    /// Dispatches messages until the pipe closes. Returns the start of the browser's standard error.
    private func read(errors: FileDescriptor) -> [UInt8] {
        var buffer = [UInt8](repeating: 0, count: 1 << 16)
        var (message, log): ([UInt8], [UInt8]) = ([], [])
        var watched = [errors, socket].map { pollfd(fd: $0.number, events: Int16(POLLIN), revents: 0) }
        while message.count <= Self.messageBytesMax {
            guard unsafe poll(&watched, 2, -1) > 0 else { continue }
            if watched[0].revents != 0 {
                let count = unsafe Glibc.read(errors.number, &buffer, buffer.count)
                if count <= 0 { watched[0].fd = -1 } else if log.count < 8_192 { log += buffer[..<count] }
            }
            guard watched[1].revents != 0 else { continue }
            let count = unsafe Glibc.read(socket.number, &buffer, buffer.count)
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { break }
            var rest = buffer[..<count]
            while let end = rest.firstIndex(of: 0) {
                dispatch(String(decoding: message + rest[..<end], as: UTF8.self))
                (message, rest) = ([], rest[(end + 1)...])
            }
            message += rest
        }
        return log
    }

    private func dispatch(_ text: String) {
        let message: JSONNode
        do {
            message = try JSONDocument(text).root
        } catch {
            return end(RenderFailure(.page, "the browser sent an invalid message: \(error)"))
        }
        if let id = message["id"]?.int {
            let reason = message["error"]?["message"]?.text ?? "no result"
            let reply: Reply = message["result"].map { .result($0) } ?? .rejected(reason)
            state.withLock { $0.calls.removeValue(forKey: id) }?.resume(returning: .success(reply))
        } else if let method = message["method"]?.text, let parameters = message["params"] {
            // A request that is paused between pages stays so, and ends with its context.
            state.withLock { $0.listener }?.yield(Event(method: method, parameters: parameters))
        }
    }

    /// Writes a message. Errors are ignored, because the reader thread notices a closed pipe.
    private static func write(_ bytes: [UInt8], to socket: FileDescriptor) {
        var written = 0
        while written < bytes.count {
            let count = unsafe bytes[written...].withUnsafeBytes {
                unsafe Glibc.send(socket.number, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
            }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { return }
            written += count
        }
    }

    /// Unlike a pipe, a socket can be written without SIGPIPE, and shut down while a thread reads it.
    private static func socketPair() throws(FileDescriptor.Failure) -> (FileDescriptor, FileDescriptor) {
        var ends: [Int32] = [-1, -1]
        guard unsafe socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends) == 0
        else { throw FileDescriptor.Failure(errno) }
        return (try FileDescriptor(owning: ends[0]), try FileDescriptor(owning: ends[1]))
    }
}
