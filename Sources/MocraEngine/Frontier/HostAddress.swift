// Where a host stands with the limit of fetches at its address.
// Pure but for the shared count: must not know how a name becomes an address.

import MocraFastPath

/// A host's address, and its fetches there.
struct HostAddress: Sendable {
    /// What has to happen before a fetch.
    enum Answer: Sendable, Equatable {
        /// Nothing: it may begin.
        case begins
        /// The host's address has to be found.
        case lookup
        /// Another fetch at the address has to end, or `turnAt` to come.
        case waits
    }

    private enum Knowledge {
        case unknown
        case lookupRuns
        /// It has none, so nothing limits it.
        case none
        case known(AddressPlace)
    }

    private var knowledge = Knowledge.unknown
    private var running = 0
    /// Whether the address will give it a place.
    private var isWaiting = false
    /// The last fetch.
    private var begunAt = LoopInstant(nanoseconds: 0)
    /// Whether its look-up counts as an errand for a robots.txt, which it is for.
    var isErrand = false
    /// Whether it has a place that no fetch uses yet.
    private(set) var hasPlace = false
    /// When the address may let its next fetch begin, for which it keeps a place; nil: it was told no time.
    private(set) var turnAt: LoopInstant?

    /// Nil if it is not known, or the host is reached through a proxy.
    var value: InternetAddress? { place?.address }

    var place: AddressPlace? { if case .known(let place) = knowledge { place } else { nil } }

    var isLookingUp: Bool { if case .lookupRuns = knowledge { true } else { false } }

    /// Whether only an event can bring a fetch.
    var isHeld: Bool { isLookingUp || isWaiting }

    /// Whether the address counts the host, or will call it.
    var isInUse: Bool { isHeld || hasPlace || running > 0 }

    /// A fetch of `host` wants to begin.
    mutating func begin(for host: AddressPlace.Host, at now: LoopInstant) -> Answer {
        switch knowledge {
        case .unknown:
            knowledge = .lookupRuns
            return .lookup
        case .lookupRuns: preconditionFailure("a fetch of a host whose address is being looked up")
        case .none: break
        case .known(let place):
            guard hasPlace || place.begin(for: host) else {
                isWaiting = true
                return .waits
            }
            turnAt = place.takeTurn(turnAt, at: now)
            hasPlace = turnAt != nil
            if hasPlace { return .waits }
            begunAt = now
        }
        running += 1
        return .begins
    }

    /// A fetch did not begin after all: the host keeps the place for what comes next.
    mutating func keepPlace() {
        precondition(running > 0 && !hasPlace, "a place is kept that was not taken")
        running -= 1
        guard case .known(let place) = knowledge else { return }
        hasPlace = true
        // Its turn is not used up: the next thing that it fetches has it.
        place.giveTurnBack(begunAt)
        turnAt = begunAt
    }

    /// A fetch is over. Returns the host that has its place now, if one waited.
    mutating func end() -> AddressPlace.Host? {
        precondition(running > 0, "more fetches of a host ended than began")
        running -= 1
        guard case .known(let place) = knowledge else { return nil }
        return place.end()
    }

    /// The address gave it a place.
    mutating func receivePlace() {
        precondition(isWaiting && !hasPlace, "a place for a host that did not wait")
        isWaiting = false
        hasPlace = true
    }

    /// It has nothing to fetch now, so its place goes to another host, if one waits.
    mutating func passPlaceOn() -> AddressPlace.Host? {
        guard hasPlace, case .known(let place) = knowledge else { return nil }
        hasPlace = false
        turnAt = nil
        return place.end()
    }

    /// The next fetch begins with another lookup.
    mutating func forgetLookup() { if isLookingUp { knowledge = .unknown } }

    /// The host was found, or heard, at `address`; nil: nowhere. What runs there already stays counted where
    /// it began, so a host that has moved is believed once nothing of it runs.
    mutating func found(at address: InternetAddress?, in places: AddressPlaces, now: LoopInstant) {
        if case .known(let place) = knowledge, place.address == address || address == nil { return }
        guard running == 0, !isWaiting, !hasPlace else { return }
        knowledge = address.map { .known(places.place(at: $0, now: now)) } ?? .none
    }
}
