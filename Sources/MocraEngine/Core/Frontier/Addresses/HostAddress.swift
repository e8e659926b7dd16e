import MocraFastPath

/// A host's IP address, and its state in that address's concurrency limiter (`AddressSlots`).
struct HostAddress: Sendable {
    /// Whether a fetch may begin.
    enum Answer: Sendable, Equatable {
        /// It may begin now.
        case begins
        /// The host name must be resolved first.
        case lookup
        /// It must wait for a free slot at the address, or until `turnAt`.
        case waits
    }

    private enum Knowledge {
        case unknown
        case lookupRuns
        /// No address was found, so no limit applies.
        case none
        case known(AddressSlots)
    }

    private var knowledge = Knowledge.unknown
    private var running = 0
    /// Whether the host is queued for a slot.
    private(set) var isWaiting = false
    /// When its last fetch began.
    private var begunAt = LoopInstant(nanoseconds: 0)
    /// Whether its lookup is for a robots.txt, and holds one of the lane's robots.txt slots.
    var holdsRobotsSlot = false
    /// Whether it holds a slot that no fetch uses yet.
    private(set) var hasPlace = false
    /// The start time that it has reserved at the address, if any. It holds a slot until then.
    private(set) var turnAt: LoopInstant?

    /// Nil if it is not known, or the host is reached through a proxy.
    var value: InternetAddress? { place?.address }

    var place: AddressSlots? { if case .known(let place) = knowledge { place } else { nil } }

    var needsLookup: Bool { if case .unknown = knowledge { true } else { false } }

    /// Lets fetches begin without an address, until a response has one.
    mutating func skipLookup() { knowledge = .none }

    var isLookingUp: Bool { if case .lookupRuns = knowledge { true } else { false } }

    /// Whether it cannot fetch until a lookup ends or a slot is granted.
    var isHeld: Bool { isLookingUp || isWaiting }

    /// Whether the host holds a slot at its address, or waits for a slot or a lookup.
    var isInUse: Bool { isHeld || hasPlace || running > 0 }

    /// Tries to begin a fetch of `host`.
    mutating func begin(for host: AddressSlots.Host, at now: LoopInstant) -> Answer {
        switch knowledge {
        case .unknown:
            knowledge = .lookupRuns
            return .lookup
        case .lookupRuns: preconditionFailure("a fetch of a host whose address is being looked up")
        case .none: break
        case .known(let place):
            guard hasPlace || place.begin(for: host, isReturning: begunAt.nanoseconds > 0) else {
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

    /// Undoes `begin`. The host keeps the slot for its next fetch.
    mutating func keepPlace() {
        precondition(running > 0 && !hasPlace, "a place is kept that was not taken")
        running -= 1
        guard case .known(let place) = knowledge else { return }
        hasPlace = true
        // The next fetch also inherits the unused turn.
        place.giveTurnBack(begunAt)
        turnAt = begunAt
    }

    /// Ends a fetch. Returns the waiting host that now holds its slot, if any.
    mutating func end() -> AddressSlots.Host? {
        precondition(running > 0, "more fetches of a host ended than began")
        running -= 1
        guard case .known(let place) = knowledge else { return nil }
        return place.end()
    }

    /// Takes the slot that the host was waiting for.
    mutating func receivePlace() {
        precondition(isWaiting && !hasPlace, "a place for a host that did not wait")
        isWaiting = false
        hasPlace = true
    }

    /// Releases an unused slot. Returns the waiting host that now holds it, if any.
    mutating func passPlaceOn() -> AddressSlots.Host? {
        guard hasPlace, case .known(let place) = knowledge else { return nil }
        hasPlace = false
        turnAt = nil
        return place.end()
    }

    /// Abandons a running lookup, so that the next fetch starts another.
    mutating func forgetLookup() { if isLookingUp { knowledge = .unknown } }

    /// Records the address from a lookup or a response; nil if there is none. A new address is ignored while
    /// the host uses or awaits a slot, because a slot must be released where it was taken.
    mutating func found(at address: InternetAddress?, in places: AddressLimiters, now: LoopInstant) {
        if case .known(let place) = knowledge, place.address == address || address == nil { return }
        guard running == 0, !isWaiting, !hasPlace else { return }
        knowledge = address.map { .known(places.place(at: $0, now: now)) } ?? .none
    }
}
