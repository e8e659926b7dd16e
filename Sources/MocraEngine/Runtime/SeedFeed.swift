import MocraFastPath

/// Reads a module's streamed seeds in batches, off the I/O loops, and records how far a persistent run got.
///
/// ```
/// meta row "seeds/" module "/" variant "/" digest, with the value: byte offset
/// ```
/// Isolation: the task that made it.
final class SeedFeed {
    private let module: CompiledModule
    private let durable: DurableRun?
    private let thread = NamedThread(name: "mocra-seeds")
    private var files: ArraySlice<SeedFile>
    /// Where the next batch starts in the first of `files`. Nil until its checkpoint is loaded.
    private var offset: Int?

    init(_ seeds: StreamedSeeds, of module: CompiledModule, durable: DurableRun?) {
        (self.module, self.durable) = (module, durable)
        files = seeds.files[...]
    }

    deinit { thread.stop() }

    /// The next seed URLs. Nil after the last file.
    func next() async throws(StoreError) -> [WebURL]? {
        while let file = files.first {
            let start = if let offset { offset } else { try await loadCheckpoint(of: file) }
            let result = await withCheckedContinuation { continuation in
                thread.post {
                    continuation.resume(
                        returning: Result { () throws(StoreError) in
                            try file.read(at: start, countMax: RequestOutlet.batch)
                        })
                }
            }
            let batch = try result.get()
            offset = batch.end
            if !batch.urls.isEmpty { return batch.urls }
            (files, offset) = (files.dropFirst(), nil)
        }
        return nil
    }

    /// Call it once the last batch is committed. A crash in between repeats that batch as duplicates.
    func saveCheckpoint() {
        guard let durable, let file = files.first, let offset else { return }
        var row = RowWriter()
        row.sortable(UInt64(offset))
        let (key, value) = (key(file), row.bytes)
        durable.submit(host: nil) { _, batch in batch.put(.meta, key, value) }
    }

    private func loadCheckpoint(of file: SeedFile) async throws(StoreError) -> Int {
        guard let durable else { return 0 }
        let (key, store) = (key(file), durable.frontier.store)
        let result: Result<[UInt8]?, StoreError> = await withCheckedContinuation { continuation in
            let isRunning = durable.writer.perform {
                continuation.resume(
                    returning: Result { () throws(StoreError) in try store.value(.meta, key) })
            }
            if !isRunning { continuation.resume(returning: .failure(.closed(path: store.path))) }
        }
        guard let value = try result.get() else { return 0 }
        do throws(RowError) {
            var reader = unsafe RowReader(value.span.bytes)
            return Int(clamping: try reader.sortable64())
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"seeds\": \(error)")
        }
    }

    private func key(_ file: SeedFile) -> [UInt8] {
        Array("seeds/\(module.name)/\(module.taskRules.requestsVariant)/\(file.record.digest)".utf8)
    }
}
