import Synchronization

/// The checkpoints of a run's streamed seed lists. A persistent run also stores them.
final class SeedProgress: Sendable {
    /// The checkpoints that this process has saved or loaded, by key.
    private let checkpoints = Mutex<[[UInt8]: SeedCheckpoint]>([:])

    func save(_ checkpoint: SeedCheckpoint, of file: SeedFile, module: CompiledModule, durable: DurableRun?) {
        let key = SeedCheckpoint.key(of: file.record, module: module)
        checkpoints.withLock { $0[key] = checkpoint }
        durable?.write(host: nil) { $0.put(.meta, key, checkpoint.encoded) }
    }

    /// How far the run has read a seed file. The start of the file if it has not read any of it.
    func checkpoint(of file: SeedFile, module: CompiledModule, durable: DurableRun?) async throws(StoreError)
        -> SeedCheckpoint
    {
        let key = SeedCheckpoint.key(of: file.record, module: module)
        if let known = checkpoints.withLock({ $0[key] }) { return known }
        guard let durable else { return SeedCheckpoint() }
        let store = durable.frontier.store
        let result: Result<SeedCheckpoint?, StoreError> = await withCheckedContinuation { continuation in
            let isRunning = durable.writer.perform {
                continuation.resume(
                    returning: Result { () throws(StoreError) in try SeedCheckpoint.all(in: store)[key] })
            }
            if !isRunning { continuation.resume(returning: .failure(.closed(path: store.path))) }
        }
        let stored = try result.get() ?? SeedCheckpoint()
        return checkpoints.withLock { checkpoints in
            // The feed may have saved a later one meanwhile.
            if let known = checkpoints[key] { return known }
            checkpoints[key] = stored
            return stored
        }
    }

    /// The number of the modules' streamed seeds that are not queued yet.
    func unreadCount(of modules: [CompiledModule], durable: DurableRun?) async -> Int {
        var count = 0
        // A task replaces the module's seeds.
        for module in modules where module.taskStep == nil {
            for file in module.taskRules.streamedSeeds?.files ?? [] {
                // The feed reports a checkpoint that cannot be read. Here its whole list counts as unread.
                let checkpoint = try? await checkpoint(of: file, module: module, durable: durable)
                count += max(0, file.record.count - (checkpoint?.count ?? 0))
            }
        }
        return count
    }
}
