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
    private let pipe: PipedInputs?
    private var files: ArraySlice<SeedFile>
    /// Where the next batch starts in the first of `files`. Nil until its checkpoint is loaded.
    private var position: SeedCheckpoint?

    init(_ seeds: StreamedSeeds, of module: CompiledModule, progress: SeedProgress, durable: DurableRun?) {
        (self.module, self.progress, self.durable) = (module, progress, durable)
        (files, pipe) = (seeds.files[...], seeds.pipe)
    }

    deinit { thread.stop() }

    /// The outstanding work above which the caller waits. Nil for files, which are read to their end.
    var backlogMax: Int? { pipe == nil ? nil : Self.pipeBacklogMax / (durable == nil ? 10 : 1) }

    /// The requests for the next seeds. Nil after the last one, and empty while a pipe has none.
    ///
    /// Errors: `StoreError`, or why the module's step cannot take a seed.
    func next() async throws -> [Request]? {
        if let pipe {
            let inputs = await withCheckedContinuation { continuation in
                thread.post { continuation.resume(returning: pipe.next(countMax: RequestOutlet.batch)) }
            }
            return try inputs.map(module.requests)
        }
        guard module.isList else {
            let urls = try await next { file, offset throws(StoreError) in
                try file.read(at: offset, countMax: RequestOutlet.batch)
            }
            return try urls.map { try module.taskRules.requests($0, module.nodes[0].key) }
        }
        let inputs = try await next { file, offset throws(StoreError) in
            try file.readInputs(at: offset, countMax: RequestOutlet.batch)
        }
        return try inputs.map(module.requests)
    }

    private func next<Seed: Sendable>(
        _ read: @escaping @Sendable (SeedFile, _ offset: Int) throws(StoreError) -> ([Seed], Int)
    ) async throws(StoreError) -> [Seed]? {
        while let file = files.first {
            let start =
                if let position { position } else {
                    try await progress.checkpoint(of: file, module: module, durable: durable)
                }
            let result = await withCheckedContinuation { continuation in
                thread.post {
                    continuation.resume(
                        returning: Result { () throws(StoreError) in try read(file, start.offset) })
                }
            }
            let (seeds, end) = try result.get()
            position = SeedCheckpoint(offset: end, count: start.count + seeds.count)
            if !seeds.isEmpty { return seeds }
            (files, position) = (files.dropFirst(), nil)
        }
        return nil
    }

    /// Call it once the last batch is committed. A crash in between repeats that batch as duplicates.
    func saveCheckpoint() {
        pipe?.confirm()
        guard let file = files.first, let position else { return }
        progress.save(position, of: file, module: module, durable: durable)
    }
}
