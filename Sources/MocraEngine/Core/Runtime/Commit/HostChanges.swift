import MocraFastPath

/// The blocks and budgets under which a lane holds hosts.
struct HoldRules: Sendable {
    let check: DeferralCheck
    /// False if the run's steps must hear of each refused URL. All hosts are then released.
    let isEnabled: Bool
    private let budgets: UInt64
    private let blocks: UInt64

    init(_ check: DeferralCheck, isEnabled: Bool) {
        self.check = check
        self.isEnabled = isEnabled
        budgets = check.digest(.budget)
        blocks = check.digest(.blocked)
    }

    var digests: [UInt64] { isEnabled ? [budgets, blocks] : [] }

    func digest(_ reason: HoldReason) -> UInt64 { reason == .budget ? budgets : blocks }
}

extension RunPlan {
    /// Whether blocks and budgets hold whole hosts. The inputs of lists and streams each need a row instead,
    /// and recrawls and link checks record each URL.
    var holdsHosts: Bool {
        guard !isStanding, modules.allSatisfy({ $0.changes == nil }) else { return false }
        return modules.flatMap(\.nodes).allSatisfy {
            $0.rules?.reach ?? .scope == .scope && $0.rules?.logsRefusals != true
        }
    }
}

/// A lane's changes to its partition's `HostIndex`.
struct HostChanges: Sendable {
    /// The rows that one commit examines.
    private static let sliceCount: Int = 512

    let durable: DurableRun
    let lane: Int

    /// Expands small hosts, before the lane's next read.
    func expand(_ hosts: [UInt64]) {
        guard !hosts.isEmpty else { return }
        durable.partitions.write(to: lane) { frontier, batch throws(StoreError) in
            for host in hosts { try frontier.smallHosts.expand(host, &batch) }
            frontier.count(RunCounters(), &batch)
            try frontier.seen.trim(&batch)
        }
    }

    func putBack(_ hosts: [HostCursorMachine.LeftHost]) {
        durable.partitions.write(to: lane) { frontier, batch throws(StoreError) in
            for host in hosts { try frontier.index?.putBack(host) }
            frontier.index?.flush(sequence: 0, &batch)
        }
    }

    func hold(_ hosts: [(host: UInt64, refusal: HostRefusal)], under rules: HoldRules) {
        durable.partitions.write(to: lane) { frontier, batch throws(StoreError) in
            for (host, refusal) in hosts {
                let digest = refusal.isLasting ? rules.digest(refusal.reason) : 0
                try frontier.index?.hold(host, for: refusal.reason, rules: digest)
            }
            frontier.index?.flush(sequence: 0, &batch)
        } then: {
            durable.partitions.send(.held(hosts.map(\.host)), to: lane)
        }
    }

    /// Releases the held hosts that `rules` allow, and files the others under them. Hosts that are already
    /// filed there are not read, so the next process continues an interrupted check.
    ///
    /// - Parameter domain: Nil if any host may be affected.
    func recheck(_ rules: HoldRules, of domain: String?, while isWanted: () -> Bool) async throws(StoreError)
    {
        let hosts = domain.map(QueueReport(frontier: durable.frontier).hostKeys) ?? 0...UInt64.max
        let end = HostQueue.Position.held(.budget, rules: .max).key(of: hosts.upperBound) + [0]
        var next: [UInt8]? = HostQueue.Position.held(.budget, rules: 0).key(of: hosts.lowerBound)
        // The scan must see the lane's earlier holds.
        try await durable.waitForChanges(of: lane)
        while let start = next, isWanted() {
            next = try await durable.commit(to: lane) {
                frontier, _, _ throws(StoreError) -> (next: [UInt8]?, released: [UInt64]) in
                let slice = try Self.heldHosts(from: start, below: end, except: rules.digests, frontier.store)
                return (slice.next, try recheck(slice.hosts, rules, frontier))
            } written: { slice in
                if !slice.released.isEmpty { durable.partitions.send(.released(slice.released), to: lane) }
            }.value.next
        }
    }

    /// Returns the hosts that it has released.
    private func recheck(_ hosts: [UInt64], _ rules: HoldRules, _ frontier: FrontierStore) throws(StoreError)
        -> [UInt64]
    {
        var released: [UInt64] = []
        for host in hosts
        where frontier.layout.lane(ofHostKey: host, count: frontier.outbox.router.count) == lane {
            guard let index = frontier.index, let queue = try index.queue(of: host), let reason = queue.hold
            else {
                continue
            }
            if rules.isEnabled, try !rules.check.allows(queue.name[...], heldFor: reason) {
                try index.hold(host, for: reason, rules: rules.digest(reason))
            } else {
                try index.release(host)
                released.append(host)
            }
        }
        return released
    }

    private static func heldHosts(
        from start: [UInt8], below end: [UInt8], except current: [UInt64], _ store: any Store
    )
        throws(StoreError) -> (hosts: [UInt64], next: [UInt8]?)
    {
        var hosts: [UInt64] = []
        var next: [UInt8]? = start
        while hosts.count < sliceCount, let start = next.take() {
            try IndexRow.held.scan(store, from: start, below: end) { key, _ throws(RowError) in
                var reader = RowReader(key)
                _ = try reader.byte()
                let (rules, host) = (try reader.sortable64(), try reader.sortable64())
                let isSkipped = current.contains(rules)
                if !isSkipped { hosts.append(host) }
                guard isSkipped || hosts.count == sliceCount else { return true }
                let last = isSkipped ? host | UInt64.max >> 8 : host
                next = HostQueue.Position.held(.budget, rules: rules).key(of: last) + [0]
                return false
            }
        }
        return (hosts, next)
    }
}
