// Inputs that wait for approval, and fallbacks: refetching the page that produced a failed input.

import MocraFastPath

extension FrontierStore {
    // MARK: Approvals

    /// Applies decisions, and queues the approved inputs. With `isOffline`, no step is registered, so inputs
    /// are released without checking for theirs.
    package func release(
        _ choice: HeldChoice, isOffline: Bool = false, _ batch: inout StoreBatch
    ) throws(StoreError) -> (HeldRelease, [(StoredStepInput, StoredStepInput.Position)]) {
        let release: HeldRelease
        // An input may be for a step that no longer exists, so the next start must check again.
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

    /// All inputs that wait for approval, by number.
    package func held() -> Result<[Int: HeldInput], StoreError> {
        Result { () throws(StoreError) in
            var held: [Int: HeldInput] = [:]
            for number in try workflow.heldNumbers() { held[number] = try workflow.held(number) }
            return held
        }
    }

    // MARK: Fallbacks

    /// By step of a module, the number of pages that were refetched for it. `resets` allows them again.
    package func fallbackGates(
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

    /// Encodes a page as a frontier row, without its attempts and log references.
    static func originRow(of entry: RequestEntry<PendingRequest>, _ modules: ModuleNumbers) -> [UInt8] {
        var candidate = Candidate(entry)
        candidate.payload.place = nil
        var writer = RowWriter(capacity: 128)
        modules.row(of: candidate).write(to: &writer)
        return writer.bytes
    }

    /// Drops a failed input and requeues the page that produced it, once per page and step. The page's other
    /// failed inputs are only dropped, since the refetch produces them again. Returns nil if the fallback is
    /// used up or there is no such page.
    func fallBack(
        from place: StoredStepInput.Position, _ batch: inout StoreBatch
    ) throws(StoreError) -> Admission? {
        guard let task = try task(place.sequence), !task.origin.isEmpty else { return nil }
        var page: Candidate
        let node: Int
        do throws(RowError) {
            let row = unsafe try FrontierRow(task.origin.span.bytes)
            // A refetch is useless if either step is no longer registered.
            guard modules.isRegistered(row.node), modules.isRegistered(task.node) else { return nil }
            page = try modules.candidate(row, FrontierKey(host: 0, order: 0, depth: 0, sequence: 0))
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
        batch.delete(.tasks, StoredStepInput.key(place.sequence))
        if step == .comesAgain { return Admission() }
        page.payload = page.payload.askedAgain(for: node)
        page.identity = nil
        return try admit([(page, nil)], parentLog: task.parentLog, &batch)
    }
}
