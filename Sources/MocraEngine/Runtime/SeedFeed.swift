import MocraFastPath

/// Reads a module's streamed seeds in batches, off the I/O loops, and records how far the run got.
///
/// Isolation: the task that made it.
final class SeedFeed {
    private let module: CompiledModule
    private let progress: SeedProgress
    private let durable: DurableRun?
    private let thread = NamedThread(name: "mocra-seeds")
    private var files: ArraySlice<SeedFile>
    /// Where the next batch starts in the first of `files`. Nil until its checkpoint is loaded.
    private var position: SeedCheckpoint?

    init(_ seeds: StreamedSeeds, of module: CompiledModule, progress: SeedProgress, durable: DurableRun?) {
        (self.module, self.progress, self.durable) = (module, progress, durable)
        files = seeds.files[...]
    }

    deinit { thread.stop() }

    /// The next seed URLs. Nil after the last file.
    func next() async throws(StoreError) -> [WebURL]? {
        while let file = files.first {
            let start =
                if let position { position } else {
                    try await progress.checkpoint(of: file, module: module, durable: durable)
                }
            let result = await withCheckedContinuation { continuation in
                thread.post {
                    continuation.resume(
                        returning: Result { () throws(StoreError) in
                            try file.read(at: start.offset, countMax: RequestOutlet.batch)
                        })
                }
            }
            let batch = try result.get()
            position = SeedCheckpoint(offset: batch.end, count: start.count + batch.urls.count)
            if !batch.urls.isEmpty { return batch.urls }
            (files, position) = (files.dropFirst(), nil)
        }
        return nil
    }

    /// Call it once the last batch is committed. A crash in between repeats that batch as duplicates.
    func saveCheckpoint() {
        guard let file = files.first, let position else { return }
        progress.save(position, of: file, module: module, durable: durable)
    }
}
