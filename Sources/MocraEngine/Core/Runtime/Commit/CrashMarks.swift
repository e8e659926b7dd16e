/// Marks a lane's work as inside module code, so that the next process can attribute a crash to it.
///
/// Isolation: the lane that owns it.
final class CrashMarks {
    private let watch: CrashWatch?
    private let coordinator: RunCoordinator
    private let timeoutMs: Int
    private var leases: ModuleLeases?
    /// The `CrashWatch` entries of the current marks, by their slot.
    private var watched: [Int: CrashWatch.Entry] = [:]

    init(_ board: LeaseBoard?, _ context: RunContext) {
        watch = context.shard.crashWatch
        coordinator = context.coordinator
        timeoutMs = context.limits.moduleTimeoutMs
        leases = board.map(ModuleLeases.init)
    }

    /// Returns the slot for `clear`, or nil if nothing was marked.
    ///
    /// - Parameter deaths: The crashes that have been attributed to the work so far.
    func set(_ mark: LeaseMark, deaths: Int) async -> Int? {
        guard let watch else { return leases?.take(mark) }
        var entry: CrashWatch.Entry?
        do throws(StoreError) {
            entry = try await watch.add(mark, deaths: deaths, timeoutMs: timeoutMs)
        } catch {
            coordinator.end(.failed(.store(error)))
        }
        let slot = leases?.take(mark)
        if let entry { if let slot { watched[slot] = entry } else { watch.remove(entry) } }
        return slot
    }

    func clear(_ slot: Int) {
        leases?.give(back: slot)
        if !watched.isEmpty, let entry = watched.removeValue(forKey: slot) { watch?.remove(entry) }
    }
}
