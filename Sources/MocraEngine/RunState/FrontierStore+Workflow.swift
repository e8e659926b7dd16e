// The page that an input came from, kept with the input, so that it can be asked again.

import MocraFastPath

extension FrontierStore {
    // MARK: What waits for a person

    /// Decides, and queues what starts. `isOffline`: no node is registered, and all may be there later.
    func release(
        _ choice: HeldChoice, isOffline: Bool = false, _ batch: inout StoreBatch
    ) throws(StoreError) -> (HeldRelease, [(StoredTask, StoredTask.Place)]) {
        let release: HeldRelease
        // A node that is gone may get an input: the next start is to look.
        if isOffline { batch.delete(.meta, LostNodes.key) }
        switch choice {
        case .one(let number, let decision):
            release = try workflow.change(&batch) { rows throws(StoreError) in
                if !isOffline, let input = try rows.held(number), !modules.isRegistered(input.task.node) {
                    return HeldRelease()
                }
                return try rows.release(number, decision)
            }
        case .due(let now):
            let numbers = try workflow.heldNumbers()
            release = try workflow.change(&batch) { rows throws(StoreError) in
                try rows.releaseDue(at: now, of: numbers) { modules.isRegistered($0) }
            }
        }
        let tasks = release.tasks.map { ($0, putTask($0, parentLog: $0.parentLog, &batch)) }
        if release.rejected > 0 { counts.counters.skips[.rejected, default: 0] += release.rejected }
        count(RunCounters(), &batch)
        return (release, tasks)
    }

    /// All that wait, by their numbers.
    func held() -> Result<[Int: HeldInput], StoreError> {
        Result { () throws(StoreError) in
            var held: [Int: HeldInput] = [:]
            for number in try workflow.heldNumbers() { held[number] = try workflow.held(number) }
            return held
        }
    }

    // MARK: Pages that inputs came from

    /// For how many inputs of a module's nodes a page was asked once more, by node; `resets`: it may be so
    /// again.
    func fallbackGates(
        of module: String, resets: Bool, _ batch: inout StoreBatch
    ) throws(StoreError) -> [String: Int] {
        var used: [String: Int] = [:]
        var keys: [[UInt8]] = []
        for key in try workflow.fallbacks() {
            guard let node = WorkflowKey.fallback.number(in: key), let names = modules.names(node),
                names.module == module
            else { continue }
            used[names.node, default: 0] += 1
            keys.append(key)
        }
        guard resets, !keys.isEmpty else { return used }
        try workflow.change(&batch) { rows throws(StoreError) in for key in keys { rows.set(key, nil) } }
        return used
    }

    /// A page as a row, without what it has gone through.
    static func originRow(of entry: RequestEntry<PendingRequest>, _ modules: ModuleNumbers) -> [UInt8] {
        var candidate = Candidate(entry)
        candidate.payload.place = nil
        var writer = RowWriter(capacity: 128)
        frontierRow(candidate, RequestTries(), notBefore: nil, modules).write(to: &writer)
        return writer.bytes
    }

    /// Queues the page again that a failed input came from, and drops the input: once a page and node. Other
    /// inputs of that page are dropped as well, since they come again with it. Nil: it did, or there is none.
    func fallBack(
        from place: StoredTask.Place, _ batch: inout StoreBatch
    ) throws(StoreError) -> Admission? {
        guard let task = try task(place.sequence), !task.origin.isEmpty else { return nil }
        var page: Candidate
        let node: Int
        do throws(RowError) {
            let row = unsafe try FrontierRow(task.origin.span.bytes)
            // A page that no node reads any more leads to nothing.
            guard modules.isRegistered(row.node), modules.isRegistered(task.node) else { return nil }
            page = try candidate(row, FrontierKey(host: 0, order: 0, depth: 0, sequence: 0))
            node = try modules.position(task.node).node
        } catch {
            throw .corrupt(path: store.path, reason: "the page that an input came from: \(error)")
        }
        let identity = page.payload.request.identity(
            namespace: CompiledModule.namespace(of: modules.names(task.node)?.module ?? ""))
        let step = try workflow.change(&batch) { [sequences] rows throws(StoreError) in
            try rows.fallBack(task.node, identity, from: place.sequence, now: sequences.lastFrontier + 1)
        }
        if step == .isOver { return nil }
        batch.delete(.tasks, StoredTask.key(place.sequence))
        if step == .comesAgain { return Admission() }
        page.payload = page.payload.askedAgain(for: node)
        page.identity = nil
        return try admit([(page, nil)], parentLog: task.parentLog, &batch)
    }
}
