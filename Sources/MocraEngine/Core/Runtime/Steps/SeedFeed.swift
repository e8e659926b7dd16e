import MocraFastPath

/// Reads a module's streamed seeds in batches, off the I/O loops, and records how far the run got.
///
/// Isolation: the task that made it.
final class SeedFeed {
    /// A pipe is not read while a run has this many URLs queued on disk, or a tenth of them in memory.
    private static let pipeBacklogMax: Int = 1_000_000

    private let module: CompiledModule
    private let progress: SeedProgress
    private let durable: DurableRun?
    private let thread = NamedThread(name: "mocra-seeds")
    private let seeds: StreamedSeeds
    private var files: ArraySlice<SeedFile>
    /// Where the next batch starts in the first of `files`. Nil until its checkpoint is loaded.
    private var position: SeedCheckpoint?

    init(_ seeds: StreamedSeeds, of module: CompiledModule, progress: SeedProgress, durable: DurableRun?) {
        self.module = module
        self.progress = progress
        self.durable = durable
        (files, self.seeds) = (seeds.files[...], seeds)
    }

    deinit { thread.stop() }

    /// The outstanding work above which the caller waits. Nil for files, which are read to their end.
    var backlogMax: Int? { seeds.isPiped ? Self.pipeBacklogMax / (durable == nil ? 10 : 1) : nil }

    /// The requests for the next seeds. Nil after the last one, and empty while a pipe has none.
    ///
    /// Errors: `StoreError`, or why the module's step cannot take a seed.
    func next() async throws -> [Request]? {
        if seeds.isPiped {
            return try await read { [seeds] in seeds.readPipe(countMax: RequestOutlet.batch) }?.requests(
                module)
        }
        while let file = files.first {
            let start =
                if let position { position } else {
                    try await progress.checkpoint(of: file, module: module, durable: durable)
                }
            let countMax: Int = SeedBatch.countMax(after: start.count, for: module)
            let (batch, end) = try await read { [module] in
                try SeedBatch.read(file, at: start.offset, countMax: countMax, for: module)
            }
            position = SeedCheckpoint(offset: end, count: start.count + batch.count)
            if batch.count > 0 { return try batch.requests(module) }
            (files, position) = (files.dropFirst(), nil)
        }
        return nil
    }

    private func read<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
        try await withCheckedThrowingContinuation { continuation in
            thread.post { continuation.resume(with: Result(catching: body)) }
        }
    }

    /// Call it once the last batch is committed. A crash in between repeats that batch as duplicates.
    func saveCheckpoint() {
        seeds.confirmPiped()
        guard let file = files.first, let position else { return }
        progress.save(position, of: file, module: module, durable: durable)
    }
}
