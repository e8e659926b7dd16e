import Synchronization

/// Keeps everything from a run's sinks until a page has succeeded, so that a run that fails altogether leaves
/// the files of an earlier one alone.
///
/// A persistent run's items wait in its outbox, where a resume finds them. Other writes wait here.
///
/// Isolation: any thread.
package final class OutputHold: Sendable {
    /// Hands something to a sink, and returns the wait for it.
    package typealias Start = @Sendable () -> Attempt.Write

    private enum Phase {
        case holding, released, keepsFiles
    }

    private struct State {
        var phase: Phase = .holding
        var postponed: [Start] = []
        var postponedBytes: Int = 0
        var flush: Task<SinkError?, Never>?
        var waiter: CheckedContinuation<Bool, Never>?
    }

    package let files: [String]
    private let state: Mutex<State> = Mutex(State())
    private let holds: Atomic<Bool> = Atomic(true)

    init?(files: [String]) {
        guard !files.isEmpty else { return nil }
        self.files = files
    }

    package var isHolding: Bool { holds.load(ordering: .acquiring) }
    /// Whether the run has ended without a success.
    package var keepsFiles: Bool { state.withLock { $0.phase == .keepsFiles } }
    package var postponedBytes: Int { state.withLock { $0.postponedBytes } }

    /// Queues a write until the hold is released. Returns false if it already is, so that the caller must
    /// write at once.
    package func postpone(bytes: Int, _ start: @escaping Start) -> Bool {
        state.withLock { state in
            guard state.phase != .released else { return false }
            state.postponed.append(start)
            state.postponedBytes += bytes
            return true
        }
    }

    /// As `postpone`, for the items of a run in memory.
    @inline(never)
    func postpone(_ items: ItemBatch, for sink: any Sink) -> Bool {
        guard isHolding else { return false }
        let write: Attempt.Write = {
            do throws(SinkError) {
                try await sink.write(items)
                return nil
            } catch {
                return error
            }
        }
        return postpone(bytes: items.lines.count) { write }
    }

    /// Waits for the release. Returns false if the run has ended without a success. Only one task may call
    /// it.
    func waitForRelease() async -> Bool {
        await withCheckedContinuation { continuation in
            let phase = state.withLock { state in
                if state.phase == .holding { state.waiter = continuation }
                return state.phase
            }
            if phase != .holding { continuation.resume(returning: phase == .released) }
        }
    }

    package func release() { leave(for: .released) }

    /// Called once the lanes have closed. Releases the hold if the run had a success, and waits for the
    /// postponed writes. `progress` also counts the successes of earlier processes, and items that came from
    /// no page.
    func end(_ progress: RunProgress, _ modules: [CompiledModule]) async -> SinkError? {
        let counters = progress.counters
        let hasData =
            counters.items > 0 && !modules.allSatisfy(\.listsPages) || progress.changes?.removed ?? 0 > 0
        let notPages: Int = counters.rules[.notPages].matched
        leave(for: counters.statusClasses[2] > notPages || hasData ? .released : .keepsFiles)
        return await state.withLock { $0.flush }?.value
    }

    private func leave(for phase: Phase) {
        let waiter = state.withLock { state -> CheckedContinuation<Bool, Never>? in
            guard state.phase == .holding else { return nil }
            state.phase = phase
            let postponed = exchange(&state.postponed, with: [])
            if phase == .released {
                let writes = postponed.map { $0() }
                state.flush = Task {
                    for write in writes {
                        if let error = await write() { return error }
                    }
                    return nil
                }
                holds.store(false, ordering: .releasing)
            }
            return state.waiter.take()
        }
        waiter?.resume(returning: phase == .released)
    }
}
