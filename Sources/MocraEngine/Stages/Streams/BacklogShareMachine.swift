/// Decides whether a stream takes a batch. A host that has half of a full backlog must not keep out the tasks
/// of other hosts, so those may exceed the limit by half.
struct BacklogShareMachine: Sendable {
    private let backlogMax: Int
    /// The host of each unfinished task.
    private var hosts: [TaskKey: UInt64] = [:]
    private var counts: [UInt64: Int] = [:]
    private var heavyHosts: Set<UInt64> = []

    init(backlogMax: Int) { self.backlogMax = backlogMax }

    /// - Parameter hosts: Those of the batch. Nil asks whether any batch could be taken.
    func takes(_ hosts: [UInt64]?, openCount: Int) -> Bool {
        guard openCount >= backlogMax else { return true }
        return !heavyHosts.isEmpty && openCount - backlogMax < backlogMax / 2
            && heavyHosts.isDisjoint(with: hosts ?? [])
    }

    mutating func opened(_ task: TaskKey, host: UInt64) {
        ended(task)
        hosts[task] = host
        change(host, by: 1)
    }

    mutating func ended(_ task: TaskKey) {
        if let host = hosts.removeValue(forKey: task) { change(host, by: -1) }
    }

    private mutating func change(_ host: UInt64, by difference: Int) {
        let count = counts[host, default: 0] + difference
        counts[host] = count > 0 ? count : nil
        if count > max(1, backlogMax / 2) { heavyHosts.insert(host) } else { heavyHosts.remove(host) }
    }
}
