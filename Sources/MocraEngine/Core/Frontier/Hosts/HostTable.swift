import MocraFastPath

/// The hosts that a lane has in memory, by index and by name. The index of an evicted host is reused.
struct HostTable: Sendable {
    /// Whether the store may know hosts that are not in memory. A new host is then listed in `namesToLoad`,
    /// and waits for `restore`.
    var hasStoredHosts: Bool = false
    var namesToLoad: [String] = []
    /// The operator's overrides. After a change, each host in memory needs `HostMachine.heed`.
    var rules: HostRules = HostRules()
    private(set) var indicesByName: [Substring: Int] = [:]
    /// Hosts created so far. One that returns after its eviction counts again.
    private(set) var createdCount: Int = 0

    private let limits: FrontierLimits
    /// Nil if the run counts no pages by domain.
    private let domains: DomainBudgets?
    /// When the process began, if another one crawled before. Each host first waits its delay from then.
    private let restartedAt: LoopInstant?
    private var machines: [HostMachine] = []
    private var vacant: [Int] = []

    init(_ limits: FrontierLimits, domains: DomainBudgets?, restartedAt: LoopInstant?) {
        self.limits = limits
        self.domains = domains
        self.restartedAt = restartedAt
    }

    /// All host indices, including those of evicted hosts.
    var indices: Range<Int> { machines.indices }

    subscript(index: Int) -> HostMachine {
        // Not `_read`: without optimization, Swift 6.3.1 frees the copy that it yields before the caller has
        // loaded a field from it.
        @inline(__always) get { machines[index] }
        _modify { yield &machines[index] }
    }

    /// Lends a host. Calling a method on the subscript's value would copy it first.
    @inline(__always)
    mutating func inPlace<Value>(_ index: Int, _ read: (inout HostMachine) -> Value) -> Value {
        read(&machines[index])
    }

    /// Adds a host that is not in memory, and returns its index.
    mutating func create(_ host: Substring) -> Int {
        let name = String(host)
        var machine = HostMachine(
            name: name,
            politeness: HostPoliteness(
                delayMs: limits.delayMs, concurrency: limits.perHostConcurrency,
                adaptiveMsMax: limits.adaptsDelay ? limits.crawlDelayMaxMs : nil),
            budget: HostBudget(limits, domain: domains?.budget(ofHost: host)),
            guardsTraps: limits.guardsTraps)
        if limits.failsHostsEarly { machine.timeouts = 0 }
        let order = rules.order(for: host)
        if order != FrontierOrder() { machine.heed(order) }
        if let restartedAt {
            machine.politeness.block(until: restartedAt.advanced(byMs: limits.delayMs), for: .politeness)
            // Unlike a block, this wait ends when the operator's delay does.
            if order.delayMs != nil { machine.politeness.noteRequest(at: restartedAt) }
        }
        if hasStoredHosts || machine.budget.domain?.isLoaded == false {
            machine.isLoading = true
            namesToLoad.append(name)
        }
        let index = vacant.popLast() ?? machines.count
        if index == machines.count { machines.append(machine) } else { machines[index] = machine }
        indicesByName[name[...]] = index
        createdCount += 1
        return index
    }

    /// Applies what the store has about a host. No request to it starts before `instant`.
    mutating func restore(
        _ index: Int, _ known: StoredHost, blockedUntil instant: LoopInstant, for reason: Bottleneck
    ) {
        machines[index].isLoading = false
        machines[index].traps?.close(known.closedShapes)
        machines[index].traps?.suspect(known.suspects)
        machines[index].budget.restore(known)
        machines[index].politeness.crawlDelay(ms: min(known.crawlDelayMs, limits.crawlDelayMaxMs))
        machines[index].politeness.restore(pauseMs: known.pauseMs)
        machines[index].politeness.block(until: instant, for: reason)
    }

    /// Removes an idle host, and returns any remaining delay for the caller to persist. If that delay ends
    /// within two seconds, keeps the host and returns nil.
    mutating func evict(_ index: Int, at now: LoopInstant) -> EvictedHost? {
        let owedUntil = machines[index].politeness.owedUntil
        guard owedUntil <= now || owedUntil > now.advanced(byMs: 2_000) else { return nil }
        let evicted = EvictedHost(
            index: index, name: machines[index].name, blockedUntil: owedUntil > now ? owedUntil : nil)
        indicesByName[evicted.name[...]] = nil
        machines[index] = HostMachine(
            name: "", politeness: HostPoliteness(delayMs: 0, concurrency: 1), budget: HostBudget(limits))
        vacant.append(index)
        return evicted
    }

    /// A host's state as operators see it.
    func look(at index: Int, _ now: LoopInstant) -> HostSnapshot {
        let politeness = machines[index].politeness
        var look = HostSnapshot(host: machines[index].name)
        look.queued = machines[index].waitingCount
        look.active = politeness.active
        look.delayMs = politeness.distanceMs
        look.nextMs = max(0, now.milliseconds(to: politeness.nextStart))
        look.isResting = politeness.restCount > 0 || politeness.isLost
        look.isBlocked = politeness.isBlocked(at: now)
        look.isDropped = machines[index].isDropped
        return look
    }
}
