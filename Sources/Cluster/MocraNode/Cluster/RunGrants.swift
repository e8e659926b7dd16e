import MocraEngine
import MocraFastPath

/// The runs that the cluster lets this node execute, and the lease that fences them.
struct RunGrants: Sendable {
    /// Runs that are active on this node in the control state.
    private(set) var granted: Set<String> = []
    /// Runs that ended or were given back under their current epoch. They need a new grant to continue.
    private(set) var spent: Set<String> = []
    /// Spent runs that are to begin again on another node, because this one has a fault.
    private(set) var givenUp: Set<String> = []
    /// Runs that arrived without local state during this process, so that their figures are complete.
    var arrivals: Set<String> = []
    /// Cluster-wide pauses.
    var pauses: Set<PauseScope> = []
    var settingsRevision = 0
    /// Whether the loss of the lease has been logged. It starts true, because a node that has not had a lease
    /// yet has lost none.
    var isLapseLogged = true
    private var validUntil = LoopInstant(nanoseconds: 0)
    /// The lease deadline of each running engine, by run id. Each has its own, so that a renewal never
    /// revives a run that has moved.
    private var leases: [String: LeaseDeadline] = [:]
    private var changed: Set<String> = []
    private let onChange: @Sendable () -> Void

    init(onChange: @escaping @Sendable () -> Void) { self.onChange = onChange }

    var hasLease: Bool { LoopInstant.now() < validUntil }

    func allows(_ id: String) -> Bool { granted.contains(id) && !spent.contains(id) && hasLease }

    mutating func grant(_ id: String) { granted.insert(id) }

    mutating func giveBack(_ id: String) { spent.insert(id) }

    mutating func giveUp(_ id: String) {
        spent.insert(id)
        givenUp.insert(id)
        leases.removeValue(forKey: id)?.expire()
        recordChanged(id)
    }

    mutating func revoke(_ id: String) {
        givenUp.remove(id)
        arrivals.remove(id)
        granted.remove(id)
        spent.remove(id)
        leases[id] = nil
    }

    mutating func extend(to deadline: LoopInstant) {
        validUntil = deadline
        for lease in leases.values { lease.extend(to: deadline) }
    }

    /// The deadline for an engine that starts now. It has already passed if the grant was revoked meanwhile.
    mutating func lease(for id: String) -> LeaseDeadline {
        let lease = LeaseDeadline()
        guard granted.contains(id), !givenUp.contains(id) else { return lease }
        lease.extend(to: validUntil)
        leases[id] = lease
        return lease
    }

    mutating func engineEnded(_ id: String, isOver: Bool) {
        leases[id] = nil
        if isOver, granted.contains(id) { spent.insert(id) }
    }

    mutating func recordChanged(_ id: String) {
        changed.insert(id)
        onChange()
    }

    /// As `recordChanged`, but it waits for the next round.
    mutating func retryLater(_ id: String) { changed.insert(id) }

    mutating func takeChanged() -> Set<String> {
        defer { changed = [] }
        return changed
    }
}
