internal import Glibc
internal import MocraConfiguration
internal import MocraParquet
internal import Synchronization

/// Writes one Parquet file from JSON Lines. The file is readable only after `finish()`.
///
/// Isolation: any thread. Calls compress and write, so they must not run on a ring loop.
final class ParquetWriter: Sendable {
    private struct State: ~Copyable {
        /// -1 once it is closed.
        var descriptor: Int32
        /// Nil until the file is started or loaded.
        var encoder: ParquetEncoder?
        var failure: SinkError?
    }

    /// What errors call the file.
    private let name: String
    private let options: ParquetEncoder.Options
    private let state: Mutex<State>

    /// Opens and locks a file without changing it. Next, call `start`, `reopen` or `restore`.
    init(
        locking path: String, name: String, creating: Bool, types: [DeclaredFieldType],
        memory: MemoryFile? = nil
    ) throws(SinkError) {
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
        var options = ParquetEncoder.Options()
        options.groupBytes = ResourcePlan.process.rowGroupBytes
        options.declaredIntegers = Set(types.filter { $0.scalar == .int }.map(\.field))
        options.runner = { pages in
            let jobs = OrderedJobs<Void>()
            for page in pages { jobs.submit(page) }
            while jobs.waitForNext() != nil {}
        }
        self.options = options
        state = Mutex(State(descriptor: descriptor))
    }

    /// Creates or empties a file.
    ///
    /// - Parameter schema: An earlier writer's `schema`, which overrides `columns` and `types`.
    convenience init(
        path: String, columns: CSVColumns, types: [DeclaredFieldType] = [], schema: [UInt8]? = nil,
        memory: MemoryFile? = nil
    ) throws(SinkError) {
        try self.init(locking: path, name: path, creating: true, types: types, memory: memory)
        try start(schema: schema ?? ParquetSchema.declaring(columns, types: types))
    }

    deinit {
        let descriptor = state.withLock { $0.descriptor }
        if descriptor >= 0 { close(descriptor) }
    }

    // MARK: Opening

    func start(schema: [UInt8]) throws(SinkError) {
        try perform { state throws(ParquetError) in
            state.encoder = try ParquetEncoder.start(state.descriptor, schema: schema, options)
        }
    }

    /// Continues a finished file.
    func reopen() throws(SinkError) {
        try perform { state throws(ParquetError) in
            state.encoder = try ParquetEncoder.reopen(state.descriptor, options)
        }
    }

    /// Continues an unfinished file.
    func restore(checkpoint: [UInt8]) throws(SinkError) {
        try perform { state throws(ParquetError) in
            state.encoder = try ParquetEncoder.restore(state.descriptor, checkpoint: checkpoint.span, options)
        }
    }

    /// Drops the later rows. The next write invalidates the footer and all earlier checkpoints.
    func keep(rows: UInt64) throws(SinkError) {
        try perform { state throws(ParquetError) in try state.encoder?.keep(rows: Int(clamping: rows)) }
    }

    // MARK: Writing

    /// Adds a row for each line.
    ///
    /// Errors: after `unfit` for an oversized item, the file can still be finished.
    func write(_ lines: [UInt8]) throws(SinkError) {
        try perform { state throws(ParquetError) in try state.encoder?.write(lines.span) }
    }

    /// Makes the file durable, and returns the state that is not in it.
    func checkpoint() throws(SinkError) -> [UInt8] {
        try sync()
        return state.withLock { $0.encoder?.checkpoint() ?? [] }
    }

    /// Completes the file and makes it durable, but keeps the lock.
    func seal() throws(SinkError) {
        try perform { state throws(ParquetError) in try state.encoder?.finish() }
        try sync()
    }

    /// Completes and closes the file. A second call does nothing.
    func finish() throws(SinkError) {
        guard state.withLock({ $0.descriptor >= 0 }) else { return }
        try perform { state throws(ParquetError) in try state.encoder?.finish() }
        let code: Int32 = state.withLock { state in
            state.failure = .closed(path: name)
            return close(exchange(&state.descriptor, with: -1)) == 0 || errno == EINTR ? 0 : errno
        }
        if code != 0 { throw SinkError(errno: code, writing: name) }
    }

    // MARK: Queries

    func watch(at path: String) -> FileWatch? {
        FileWatch(state.withLock { $0.descriptor }, path: path, isAppendOnly: false)
    }

    var rowCount: UInt64 { UInt64(state.withLock { $0.encoder?.rowCount ?? 0 }) }

    /// Where the last row group ends.
    var flushedBytes: UInt64 { UInt64(state.withLock { $0.encoder?.flushedBytes ?? 0 }) }

    /// An estimate of the finished file's size.
    var byteCount: Int { state.withLock { $0.encoder?.estimate() ?? 0 } }

    /// The columns as one line of JSON. Nil until the first items have decided them.
    var schema: [UInt8]? { state.withLock { $0.encoder?.schema } }

    /// The number of values that did not fit their column, and the first such column.
    var misfits: (count: Int, column: String) { state.withLock { $0.encoder?.misfits ?? (0, "") } }

    /// What to tell the user if this is not the first of several files, which now differ in their types.
    func wideningWarning(in place: String) -> String? {
        state.withLock { $0.encoder?.firstWidened }.map { column in
            "\(place): the column \(column.debugDescription) now has fractions, but earlier parts have"
                + " integers: read them by column name, as with DuckDB's union_by_name, or declare it a float"
        }
    }

    // MARK: Helpers

    private func sync() throws(SinkError) {
        try perform { state throws(ParquetError) in
            guard fdatasync(state.descriptor) == 0 else { throw .system(errno: errno) }
        }
    }

    private func perform(_ call: (inout State) throws(ParquetError) -> Void) throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            if let failure = state.failure { throw failure }
            do throws(ParquetError) {
                try call(&state)
            } catch {
                switch error {
                case .oversizedLine:
                    throw .unfit(
                        path: name, reason: "an item is larger than \(options.lineBytesMax >> 20) MiB")
                case .damaged: state.failure = .damagedParquet(name)
                case .system(let code): state.failure = SinkError(errno: code, writing: name)
                }
            }
            if let failure = state.failure { throw failure }
        }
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
