import Glibc
import Synchronization

/// Appends whole lines to a file, a pipe or standard output.
///
/// Lines are buffered until the buffer fills, or until `flush` or `close`. A slow reader blocks the writers;
/// nothing is dropped.
///
/// A failure is permanent: every later call throws the same error, and buffered lines are lost. After a
/// partial write, a regular file is truncated to its last complete line if possible. It is also a failure
/// if the open file is renamed, deleted, cut or replaced.
///
/// Isolation: any thread; a call may block for as long as the disk or the reader takes, so not on a ring
/// loop.
/// Ownership: owns its descriptor, except standard output, which `close` leaves open.
package final class JSONLinesFile: Sendable {
    /// The path as given; `-` is standard output.
    package let path: String
    /// The size of the write buffer.
    package let bufferBytes: Int
    /// How long the reader of a pipe may take nothing; nil waits forever.
    package let stallTimeoutMs: Int?

    private struct State {
        var descriptor: Int32
        var pending: [UInt8] = []
        /// The file's length up to its last complete line.
        var wholeBytes: off_t
        /// False while the file's old contents still have to be truncated.
        var isReplaced: Bool
        /// The file was empty when it was opened, and nothing has been written.
        var isUntouched: Bool
        var failure: SinkError?
        /// The bytes that `endDigest` covers. Nil until it is first called.
        var lastBytes: [UInt8]?
        var isNameDurable: Bool = false
        var watch: FileWatch?
    }

    private let state: Mutex<State>
    let isRegular: Bool
    /// Nil unless the file is in an encrypted directory.
    private let sealed: SealedFile?
    /// Each write is a self-delimiting frame rather than lines.
    private let takesFrames: Bool
    /// A pipe that polls as writable takes this much without blocking (POSIX, PIPE_BUF).
    private static let pipeBytes = 4_096

    /// Opens the output, creating a missing file. Unless `appending`, the first write or the close replaces
    /// the old contents, so a failed start leaves them intact.
    ///
    /// Errors: `SinkError.cannotOpen`, also for a directory, or to replace another process's open output.
    package convenience init(
        path: String, appending: Bool = false, bufferBytes: Int = 256 << 10, stallTimeoutMs: Int? = nil
    ) throws(SinkError) {
        try self.init(
            path: path, appending: appending, bufferBytes: bufferBytes, stallTimeoutMs: stallTimeoutMs,
            takesFrames: false)
    }

    /// With `takesFrames`, the content is not lines, and is truncated only between writes.
    init(
        path: String, appending: Bool, bufferBytes: Int = 256 << 10, stallTimeoutMs: Int? = nil,
        takesFrames: Bool
    ) throws(SinkError) {
        precondition(bufferBytes > 0 && stallTimeoutMs ?? 1 > 0)
        var descriptor = STDOUT_FILENO
        if path != "-" {
            guard !path.utf8.contains(0) else {
                throw .cannotOpen(path: path, reason: "a path cannot contain a NUL byte")
            }
            if let reason = FilePaths.refusal(of: path) { throw .cannotOpen(path: path, reason: reason) }
            let flags = O_WRONLY | O_CREAT | O_CLOEXEC | O_APPEND
            repeat { descriptor = unsafe open(path, flags, 0o666) } while descriptor < 0 && errno == EINTR
            guard descriptor >= 0 else { throw .cannotOpen(path: path, reason: Self.reason(errno)) }
        }
        var status = stat()
        guard unsafe fstat(descriptor, &status) == 0 else {
            let failure = errno
            if path != "-" { _ = Glibc.close(descriptor) }
            throw .cannotOpen(path: path, reason: Self.reason(failure))
        }
        do throws(FileDescriptor.Failure) {
            sealed = path == "-" ? nil : try SealedFile.attach(to: descriptor, path: path)
        } catch {
            _ = Glibc.close(descriptor)
            throw .cannotOpen(path: path, reason: error.reason)
        }
        if let sealed { status.st_size = sealed.size }
        self.path = path
        self.bufferBytes = bufferBytes
        self.stallTimeoutMs = stallTimeoutMs
        self.takesFrames = takesFrames
        // Other processes may also write to standard output's file, so it is never truncated.
        isRegular = status.st_mode & S_IFMT == S_IFREG && path != "-"
        state = Mutex(
            State(
                descriptor: descriptor, wholeBytes: isRegular ? status.st_size : 0,
                isReplaced: appending || !isRegular || status.st_size == 0,
                isUntouched: status.st_size == 0,
                watch: FileWatch(descriptor, path: path, isAppendOnly: sealed == nil)))
        guard isRegular else { return }
        WriterMark.set(on: descriptor)
        if !appending { try WriterMark.requireNoOther(at: path) }
    }

    deinit {
        // This only frees the descriptor. Call `close()` to flush and see errors.
        let descriptor = state.withLock { $0.descriptor }
        if descriptor >= 0, path != "-" { _ = Glibc.close(descriptor) }
    }

    /// Appends lines contiguously and in order, adding a final line feed if it is missing.
    ///
    /// Errors: `SinkError`, possibly for lines that an earlier call buffered.
    package func write(_ lines: [UInt8]) throws(SinkError) {
        guard let last = lines.last else { return }
        try state.withLock { state throws(SinkError) in
            if let failure = state.failure { throw failure }
            state.pending += lines
            if last != UInt8(ascii: "\n"), !takesFrames { state.pending.append(UInt8(ascii: "\n")) }
            if state.pending.count >= bufferBytes { try drain(&state) }
        }
    }

    /// Writes frames at once, and without a copy if the file is a plain one.
    func write(frames: [[UInt8]]) throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            if let failure = state.failure { throw failure }
            try drain(&state)
            try append(isRegular && sealed == nil ? frames : [frames.reduce(into: [], +=)], &state)
        }
    }

    /// Syncs what has been written, while another thread may write more. No other sync, `commit` or `close`
    /// may overlap with it, since only one of two syncs would see an error.
    func sync() throws(SinkError) {
        let target = try state.withLock { state throws(SinkError) -> (descriptor: Int32, isNew: Bool)? in
            if let failure = state.failure { throw failure }
            try replace(&state)
            try check(&state)
            guard isRegular, !state.isUntouched else { return nil }
            return (state.descriptor, !exchange(&state.isNameDurable, with: true))
        }
        guard let target else { return }
        do throws(SinkError) {
            try sync(target.descriptor, withName: target.isNew)
        } catch {
            state.withLock { $0.failure = error }
            throw error
        }
    }

    /// Drops the file's start from the page cache, as far as the disk has it. `close` must not overlap.
    func evict(before end: Int) {
        // This is only advice, which a pipe refuses.
        _ = posix_fadvise(state.withLock { $0.descriptor }, 0, end, POSIX_FADV_DONTNEED)
    }

    /// How long the file will be once everything has been written; for a pipe, what went through it.
    var length: Int {
        state.withLock { ($0.isReplaced ? Int($0.wholeBytes) : 0) + $0.pending.count }
    }

    /// The `FileEnd.digest` of what has been written.
    func endDigest() throws(SinkError) -> UInt64 {
        try state.withLock { state throws(SinkError) in
            if state.lastBytes == nil {
                state.lastBytes =
                    state.wholeBytes == 0 ? [] : try ExistingFile(path).lastBytes(before: state.wholeBytes)
            }
            return FileEnd.digest(of: state.lastBytes ?? [])
        }
    }

    /// Writes the buffered lines.
    package func flush() throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            if let failure = state.failure { throw failure }
            try drain(&state)
        }
    }

    /// Writes the buffered lines and syncs the file.
    ///
    /// Returns: the file's length, or nil if it is not a regular file.
    package func commit() throws(SinkError) -> UInt64? {
        try state.withLock { state throws(SinkError) in
            if let failure = state.failure { throw failure }
            try replace(&state)
            try drain(&state)
            try check(&state)
            guard isRegular else { return nil }
            do throws(SinkError) {
                if !state.isUntouched {
                    try sync(state.descriptor, withName: !exchange(&state.isNameDurable, with: true))
                }
            } catch {
                state.failure = error
                throw error
            }
            return UInt64(state.wholeBytes)
        }
    }

    /// Truncates the file to a length that `commit` returned, and appends from there. Call it before the
    /// first write.
    ///
    /// Errors: `changed` when the file is shorter than that, or no regular file; `cannotOpen` while another
    /// process writes it.
    package func rewind(to length: UInt64) throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            if let failure = state.failure { throw failure }
            precondition(state.pending.isEmpty, "a file is rewound before it is written")
            guard isRegular, let offset = off_t(exactly: length), offset <= state.wholeBytes else {
                throw .changed(path: path, committed: length)
            }
            try WriterMark.requireNoOther(at: path)
            if let code = truncate(&state, to: offset) { throw Self.error(code, path: path) }
            state.wholeBytes = offset
            state.lastBytes = nil
            state.isReplaced = true
        }
    }

    /// Flushes and closes the output. Later calls do nothing.
    ///
    /// Errors: includes those that a network file system defers until close. The descriptor is always closed.
    package func close() throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            guard state.descriptor >= 0 else { return }
            var failure = state.failure
            if failure == nil {
                do throws(SinkError) {
                    try replace(&state)
                    try drain(&state)
                    try state.watch?.check(comparing: true)
                } catch {
                    failure = error
                }
            }
            let descriptor = state.descriptor
            state.descriptor = -1
            state.failure = failure ?? .closed(path: path)
            // Linux closes the descriptor even when it says EINTR (close(2)), so there is no second try.
            if path != "-", Glibc.close(descriptor) != 0, errno != EINTR, failure == nil {
                failure = Self.error(errno, path: path)
            }
            if let failure { throw failure }
        }
    }

    // MARK: System calls

    private func sync(_ descriptor: Int32, withName: Bool) throws(SinkError) {
        do throws(FileDescriptor.Failure) {
            guard fdatasync(descriptor) == 0 else { throw FileDescriptor.Failure(errno) }
            guard withName, let name = FilePaths.resolved(path) else { return }
            try DurableFile.syncDirectory(FilePaths.folder(of: name))
        } catch {
            throw Self.error(error.code, path: path)
        }
    }

    private func check(_ state: inout State) throws(SinkError) {
        do throws(SinkError) {
            try state.watch?.check()
        } catch {
            state.failure = error
            throw error
        }
    }

    /// Returns the error code of a failure.
    private func truncate(_ state: inout State, to length: off_t) -> Int32? {
        defer { state.watch = FileWatch(state.descriptor, path: path, isAppendOnly: sealed == nil) }
        guard let sealed else { return ftruncate(state.descriptor, length) == 0 ? nil : errno }
        do throws(FileDescriptor.Failure) {
            try sealed.truncate(to: length)
            return nil
        } catch {
            return error.code
        }
    }

    /// Truncates the file's old contents, once.
    private func replace(_ state: inout State) throws(SinkError) {
        guard !state.isReplaced else { return }
        try check(&state)
        if let code = truncate(&state, to: 0) {
            let failure = Self.error(code, path: path)
            state.failure = failure
            state.pending = []
            throw failure
        }
        state.isReplaced = true
        state.wholeBytes = 0
    }

    private func drain(_ state: inout State) throws(SinkError) {
        guard !state.pending.isEmpty else { return }
        try append([state.pending], &state)
        state.pending.removeAll(keepingCapacity: true)
    }

    /// - Parameter pieces: Only frames of a plain file come in more than one.
    private func append(_ pieces: [[UInt8]], _ state: inout State) throws(SinkError) {
        let total = pieces.reduce(0) { $0 + $1.count }
        guard total > 0 else { return }
        try replace(&state)
        state.isUntouched = false
        let last = FileEnd.lastBytes(of: pieces)
        var written = 0
        do throws(SinkError) {
            try state.watch?.check()
            if pieces.count > 1 { written = GatheredWrite.attempt(pieces, to: state.descriptor) }
            var start = 0
            for piece in pieces {
                try writeRest(of: piece.span, at: start, to: state.descriptor, written: &written)
                start += piece.count
            }
            if sealed == nil {
                try state.watch?.noteAppend(of: total, endingWith: last)
            } else {
                // The first write also cuts off a torn frame.
                try state.watch?.noteWrite(mayShrink: true)
            }
        } catch {
            state.failure = error
            cutPartialLine(state, written: written)
            state.pending = []
            throw error
        }
        state.wholeBytes += off_t(total)
        state.lastBytes = state.lastBytes.map { FileEnd.lastBytes(of: [$0, last]) }
    }

    /// Removes a partial line after a failed write. If that fails too, the first error is still reported. A
    /// file that another process has appended to is left alone.
    private func cutPartialLine(_ state: State, written: Int) {
        var status = stat()
        guard isRegular, written > 0, unsafe fstat(state.descriptor, &status) == 0 else { return }
        guard status.st_size == state.wholeBytes + off_t(written) else { return }
        let end = takesFrames ? nil : state.pending[..<written].lastIndex(of: UInt8(ascii: "\n"))
        let whole = end.map { $0 + 1 } ?? 0
        _ = ftruncate(state.descriptor, state.wholeBytes + off_t(whole))
    }

    /// - Parameter start: The position of `bytes` among those that `written` counts.
    private func writeRest(
        of bytes: Span<UInt8>, at start: Int, to descriptor: Int32, written total: inout Int
    ) throws(SinkError) {
        if let sealed {
            do throws(FileDescriptor.Failure) {
                return try sealed.append(unsafe bytes.withUnsafeBufferPointer { unsafe Array($0) })
            } catch {
                throw Self.error(error.code, path: path)
            }
        }
        while case let position = total - start, position < bytes.count {
            var room = bytes.count - position
            if stallTimeoutMs != nil, !isRegular {
                // A large write could block in the kernel, beyond the reach of the timeout.
                try waitUntilWritable(descriptor)
                room = min(room, Self.pipeBytes)
            }
            let part = bytes.extracting(position..<(position + room))
            let written = unsafe part.withUnsafeBufferPointer {
                unsafe Glibc.write(descriptor, $0.baseAddress, room)
            }
            if written > 0 {
                total += written
            } else if written == 0 {
                // A non-empty write should never return 0, but it must not loop forever if it does.
                throw .cannotWrite(path: path, reason: "the write made no progress")
            } else if errno == EAGAIN {
                try waitUntilWritable(descriptor)
            } else if errno != EINTR {
                throw Self.error(errno, path: path)
            }
        }
    }

    /// Waits until the descriptor is writable. A closed pipe also ends the wait, and the write reports it.
    private func waitUntilWritable(_ descriptor: Int32) throws(SinkError) {
        let start = ContinuousClock.now
        while true {
            var timeoutMs: Int32 = -1
            if let stallTimeoutMs {
                let elapsed = start.duration(to: .now) / .milliseconds(1)
                timeoutMs = Int32(clamping: Int(max(0, Double(stallTimeoutMs) - elapsed).rounded(.up)))
            }
            var entry = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
            let ready = unsafe poll(&entry, 1, timeoutMs)
            if ready > 0 { return }
            if ready == 0, let stallTimeoutMs { throw .stalled(path: path, timeoutMs: stallTimeoutMs) }
            if ready < 0, errno != EINTR { throw Self.error(errno, path: path) }
        }
    }

    /// The first bytes of a file; fewer where it cannot be read.
    static func head(of path: String, bytesMax: Int) -> [UInt8] {
        if DataKeys.key(for: path) != nil {
            return (try? FileDescriptor(path, flags: O_RDONLY).read(bytesMax: bytesMax)) ?? []
        }
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return [] }
        defer { _ = Glibc.close(descriptor) }
        var status = stat()
        guard unsafe fstat(descriptor, &status) == 0, status.st_size > 0 else { return [] }
        let wanted = min(bytesMax, Int(status.st_size))
        return unsafe [UInt8](unsafeUninitializedCapacity: wanted) { buffer, count in
            while count < wanted, let address = buffer.baseAddress {
                let read = unsafe Glibc.read(descriptor, address + count, wanted - count)
                guard read > 0 else { return }
                count += read
            }
        }
    }

    static func error(_ code: Int32, path: String) -> SinkError {
        switch code {
        case EPIPE: .closedPipe(path: path)
        case ENOSPC, EDQUOT, EFBIG: .diskFull(path: path)
        default: .cannotWrite(path: path, reason: reason(code))
        }
    }

    /// The message for an `errno` value. Thread-safe.
    static func reason(_ code: Int32) -> String {
        switch code {
        case EBADMSG: return DataKeys.reason(code)
        case EISDIR: return "it is a directory"
        case ENOENT: return "its directory does not exist"
        default: break
        }
        return unsafe withUnsafeTemporaryAllocation(of: CChar.self, capacity: 256) { buffer in
            guard let address = buffer.baseAddress, unsafe strerror_r(code, address, buffer.count) == 0 else {
                return "error \(code)"
            }
            return unsafe String(cString: address)
        }
    }
}
