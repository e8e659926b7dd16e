internal import CMocraParquet
internal import FoundationEssentials
internal import Glibc
internal import MocraConfiguration
internal import Synchronization

/// Writes one Parquet file from JSON Lines. The file is readable only after `finish()`.
///
/// Isolation: any thread. Calls compress and write, so they must not run on a ring loop.
///
/// Unchecked: the lock of `state` guards the encoder.
@safe final class ParquetWriter: @unchecked Sendable {
    private struct State {
        /// -1 once it is closed.
        var descriptor: Int32
        var failure: SinkError?
    }

    /// What errors call the file.
    private let name: String
    private let encoder: OpaquePointer
    private let state: Mutex<State>

    /// Opens and locks a file without changing it. Next, call `start`, `reopen` or `restore`.
    init(locking path: String, name: String, creating: Bool, memory: MemoryFile? = nil) throws(SinkError) {
        if memory == nil, DataKeys.key(for: path) != nil {
            throw .cannotOpen(path: name, reason: DataKeys.unsupportedReason)
        }
        let descriptor =
            memory.map { fcntl($0.file.number, F_DUPFD_CLOEXEC, 0) }
            ?? (unsafe open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW | (creating ? O_CREAT : 0), 0o666))
        guard descriptor >= 0 else {
            throw .cannotOpen(path: path, reason: FileDescriptor.Failure(errno).reason)
        }
        // A file system without locks fails with another code.
        if flock(descriptor, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK {
            close(descriptor)
            throw .cannotOpen(path: name, reason: "another run is writing it")
        }
        self.name = name
        var limits = mocra_parquet_default_limits()
        limits.group_bytes = ResourcePlan.process.rowGroupBytes
        unsafe encoder = mocra_parquet_new(descriptor, limits)
        state = Mutex(State(descriptor: descriptor))
        unsafe mocra_parquet_set_runner(encoder) { count, job, context in
            let jobs = OrderedJobs<Void>()
            // Each job has its own page, and all of them return before the runner does.
            let address = UInt(bitPattern: context)
            for index in 0..<count {
                jobs.submit { unsafe job?(UnsafeMutableRawPointer(bitPattern: address), index) }
            }
            while jobs.waitForNext() != nil {}
        }
    }

    /// Creates or empties a file.
    ///
    /// - Parameter schema: An earlier writer's `schema`, which overrides `columns` and `types`.
    convenience init(
        path: String, columns: CSVColumns, types: [DeclaredFieldType] = [], schema: [UInt8]? = nil,
        memory: MemoryFile? = nil
    ) throws(SinkError) {
        try self.init(locking: path, name: path, creating: true, memory: memory)
        try start(schema: schema ?? ParquetSchema.declaring(columns, types: types))
    }

    deinit {
        unsafe mocra_parquet_free(encoder)
        let descriptor = state.withLock { $0.descriptor }
        if descriptor >= 0 { close(descriptor) }
    }

    // MARK: Opening

    func start(schema: [UInt8]) throws(SinkError) {
        try perform { ftruncate($0, 0) == 0 ? 0 : -errno }
        try perform { _ in unsafe mocra_parquet_start(encoder, schema, schema.count) }
    }

    /// Continues a finished file.
    func reopen() throws(SinkError) { try perform { _ in unsafe mocra_parquet_reopen(encoder) } }

    /// Continues an unfinished file.
    func restore(checkpoint: Data) throws(SinkError) {
        unsafe try perform(on: checkpoint) { unsafe mocra_parquet_restore(encoder, $0, $1) }
    }

    /// Drops the later rows. The next write invalidates the footer and all earlier checkpoints.
    func keep(rows: UInt64) throws(SinkError) {
        try perform { _ in unsafe mocra_parquet_keep(encoder, rows) }
    }

    // MARK: Writing

    /// Adds a row for each line.
    ///
    /// Errors: after `unfit` for an oversized item, the file can still be finished.
    func write(_ lines: some ContiguousBytes) throws(SinkError) {
        unsafe try perform(on: lines) { unsafe mocra_parquet_write(encoder, $0, $1) }
    }

    /// Makes the file durable, and returns the state that is not in it.
    func checkpoint() throws(SinkError) -> [UInt8] {
        var result: [UInt8] = []
        try perform { _ in
            var bytes = unsafe mocra_parquet_bytes()
            let status = unsafe mocra_parquet_checkpoint(encoder, &bytes)
            result = unsafe Self.copy(bytes)
            return status
        }
        try sync()
        return result
    }

    /// Completes the file and makes it durable, but keeps the lock.
    func seal() throws(SinkError) {
        try perform { _ in unsafe mocra_parquet_finish(encoder) }
        try sync()
    }

    /// Completes and closes the file. A second call does nothing.
    func finish() throws(SinkError) {
        guard state.withLock({ $0.descriptor >= 0 }) else { return }
        try perform { _ in unsafe mocra_parquet_finish(encoder) }
        let code: Int32 = state.withLock { state in
            defer { state = State(descriptor: -1, failure: .closed(path: name)) }
            return close(state.descriptor) == 0 || errno == EINTR ? 0 : errno
        }
        if code != 0 { throw SinkError(errno: code, writing: name) }
    }

    // MARK: Queries

    func watch(at path: String) -> FileWatch? {
        FileWatch(state.withLock { $0.descriptor }, path: path, isAppendOnly: false)
    }

    var rowCount: UInt64 { counts.rows }

    /// Where the last row group ends.
    var flushedBytes: UInt64 { counts.file_bytes }

    /// An estimate of the finished file's size.
    var byteCount: Int { state.withLock { _ in Int(unsafe mocra_parquet_estimate(encoder)) } }

    /// The columns as one line of JSON. Nil until the first items have decided them.
    var schema: [UInt8]? {
        let bytes = state.withLock { _ in unsafe Self.copy(mocra_parquet_schema(encoder)) }
        return bytes.isEmpty ? nil : bytes
    }

    /// The number of values that did not fit their column, and the first such column.
    var misfits: (count: Int, column: String) {
        let name = state.withLock { _ in unsafe Self.copy(mocra_parquet_first_misfit(encoder)) }
        return (Int(counts.misfits), String(decoding: name, as: UTF8.self))
    }

    // MARK: Helpers

    private var counts: mocra_parquet_counts { state.withLock { _ in unsafe mocra_parquet_count(encoder) } }

    private func sync() throws(SinkError) { try perform { fdatasync($0) == 0 ? 0 : -errno } }

    private func perform(
        on bytes: some ContiguousBytes, _ call: (UnsafePointer<UInt8>?, Int) -> Int32
    ) throws(SinkError) {
        try perform { _ in
            unsafe bytes.withUnsafeBytes {
                unsafe call($0.baseAddress?.assumingMemoryBound(to: UInt8.self), $0.count)
            }
        }
    }

    /// `call` gets the descriptor, and returns 0 or a negative errno.
    private func perform(_ call: (Int32) -> Int32) throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            if let failure = state.failure { throw failure }
            switch -call(state.descriptor) {
            case 0: return
            case EMSGSIZE:
                let limit = mocra_parquet_default_limits().line_bytes_max >> 20
                throw .unfit(path: name, reason: "an item is larger than \(limit) MiB")
            case EBADMSG: state.failure = .damagedParquet(name)
            case let code: state.failure = SinkError(errno: code, writing: name)
            }
            if let failure = state.failure { throw failure }
        }
    }

    private static func copy(_ bytes: mocra_parquet_bytes) -> [UInt8] {
        unsafe Array(UnsafeBufferPointer(start: bytes.data, count: bytes.length))
    }
}

extension SinkError {
    init(errno code: Int32, writing path: String) {
        let isFull = [ENOSPC, EDQUOT, EFBIG].contains(code)
        self =
            isFull
            ? .diskFull(path: path) : .cannotWrite(path: path, reason: FileDescriptor.Failure(code).reason)
    }

    static func damagedParquet(_ path: String) -> SinkError {
        .unfit(path: path, reason: "it is damaged, or another program wrote it")
    }
}
