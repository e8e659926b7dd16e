import MocraFastPath

/// Resolves hosts, and applies the concurrency limit of their IP addresses.
extension FrontierMachine {
    enum AddressAnswer {
        case begins
        case lookup(FrontierAction)
        case waits
    }

    /// Takes a turn in the host's rate group and a slot at its address, or says why it cannot start yet.
    mutating func beginAtAddress(_ host: Int) -> AddressAnswer {
        if let groups = sites.rateGroups, groups.isActive, !hosts[host].isDropped,
            !hosts[host].politeness.isLost,
            places == nil || !hosts[host].address.needsLookup, case let now = latest,
            let turn = groups.takeTurn(&hosts[host], at: now)
        {
            hosts[host].groupTurnAt = turn
            reschedule(host)
            return .waits
        }
        guard places != nil else { return .begins }
        // A dropped host needs no lookup to refuse its URLs.
        if hosts[host].isDropped, hosts[host].address.needsLookup { hosts[host].address.skipLookup() }
        let answer = hosts[host].address.begin(for: AddressSlots.Host(lane: lane, host: host), at: latest)
        if answer == .begins { return .begins }
        reschedule(host)
        guard answer == .lookup else {
            hosts[host].keepRules(at: latest)
            return .waits
        }
        return lookups.begin(host) ? .lookup(lookup(host)) : .waits
    }

    func lookup(_ host: Int) -> FrontierAction {
        // A host that only serves another's robots.txt may have lost its ticket to an operator meanwhile.
        let url = hosts[host].anyURL ?? RobotsTicket(origin: "http://" + hosts[host].name).url
        return .lookup(url, host: host)
    }

    mutating func endAtAddress(_ host: Int) {
        guard places != nil, let next = hosts[host].address.end() else { return }
        give(next)
    }

    mutating func give(_ next: AddressSlots.Host) {
        if next.lane == lane { served.append(next.host) } else { servedElsewhere.append(next) }
    }

    /// As `HostWaits.take`.
    ///
    /// - Parameter shared: The addresses at which fetches wait for those of other runs.
    mutating func takeWaits(at now: LoopInstant, shared: Set<InternetAddress> = [])
        -> (main: Bottleneck?, hasWorkingHost: Bool)
    {
        waits.take(at: now) { [hosts] host in
            guard let place = hosts[host].address.place else { return false }
            return place.isSaturated || shared.contains(place.address)
        }
    }

    /// Gives a waiting host the slot that another lane has released at its address.
    mutating func served(_ host: Int) { served.append(host) }

    /// Returns and clears the hosts of other lanes that were granted a slot. Their lanes must be told.
    mutating func takeServedElsewhere() -> [AddressSlots.Host] {
        guard !servedElsewhere.isEmpty else { return [] }
        defer { servedElsewhere = [] }
        return servedElsewhere
    }

    /// Records a host's address, from a lookup or a response.
    mutating func found(_ host: Int, at address: InternetAddress?) {
        guard let places else { return }
        let wasHeld = hosts[host].address.isHeld
        endLookup(host)
        hosts[host].address.found(at: address, in: places, now: latest)
        if wasHeld { reschedule(host) }
    }

    /// The host's lookup failed through no fault of the host, and is repeated after `instant`.
    mutating func postponeLookup(_ host: Int, until instant: LoopInstant) {
        endLookup(host)
        hosts[host].address.forgetLookup()
        hosts[host].politeness.block(until: instant, for: .resolver)
        reschedule(host)
    }

    private mutating func endLookup(_ host: Int) {
        if hosts[host].address.isLookingUp { lookups.ended() }
        if exchange(&hosts[host].address.holdsRobotsSlot, with: false) { robotsQueue.ended() }
    }
}
