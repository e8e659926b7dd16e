package import MocraFastPath

/// Identifies a request in a `RequestTable`. It becomes stale when the request is removed.
package struct RequestID: Sendable, Hashable {
    package var slot: UInt32
    package var generation: UInt32
}

/// A request that is queued or leased.
///
/// Shape: plain numbers and one reference, because an entry is copied several times per link.
package struct RequestEntry<Payload: Sendable>: Sendable {
    /// Nil in a free slot.
    private var held: RequestSubject<Payload>?
    /// Its key in the seen set. Nil if it bypasses deduplication.
    let identity: URLFingerprint?
    package var depth: Int
    package var priority: Int
    /// Indices of its host, and of its origin within the host.
    let host: Int
    let origin: Int
    /// Fetches started so far, including those of earlier processes.
    package var starts: Int
    /// Retries that count against the limit.
    package var retries: Int
    /// Retries after errors of this machine, which do not count against that limit.
    package var localRetries: Int
    /// Retries after errors in the module.
    package var moduleRetries: Int
    var isLeased = false
    /// When its current fetch began, which holds a slot of the host. Nil if none is in flight.
    var startedAt: LoopInstant?
    /// Whether the current fetch has sent its request.
    var hasLeft = false
    package let sessionUse: SessionUse
    /// Whether it has taken its host's `SessionTurn`.
    package var holdsSession = false

    /// Whether the trap guard wants the page's `PageText`.
    package var isTextWanted = false
    /// Whether its priority was lowered, and its row still has the old one.
    var awaitsDemotion: Bool = false
    var isExcluded: Bool

    init(_ candidate: FrontierCandidate<Payload>, host: Int, origin: Int, _ tries: RequestTries) {
        held = candidate.subject
        identity = candidate.identity
        depth = candidate.depth
        priority = candidate.priority
        sessionUse = candidate.sessionUse
        isExcluded = candidate.isExcluded
        self.host = host
        self.origin = origin
        starts = tries.starts
        retries = tries.retries
        localRetries = tries.localRetries
        moduleRetries = tries.moduleRetries
    }

    package var subject: RequestSubject<Payload> {
        @inline(__always) get { held! }
        set { held = newValue }
    }
    @inline(__always) package var url: WebURL { subject.url }
    @inline(__always) package var payload: Payload { subject.payload }

    fileprivate var isFree: Bool { held == nil }

    /// Releases the subject.
    fileprivate mutating func free() { held = nil }

    /// Whether the trap guard may refuse it. Seeds and requests that were already attempted are exempt.
    package var isJudged: Bool { starts == 0 && depth > 0 }

    var tries: RequestTries {
        RequestTries(
            starts: starts, retries: retries, localRetries: localRetries, moduleRetries: moduleRetries)
    }
}

/// A frontier's queued and leased requests. Each slot has a generation, to detect stale identifiers.
///
/// Shape: generations have their own array, because most callers only test whether a request still exists.
struct RequestTable<Payload: Sendable>: Sendable {
    /// How often each slot was emptied.
    private var generations: [UInt32] = []
    private var entries: [RequestEntry<Payload>] = []
    private var free: [UInt32] = []

    var count: Int { entries.count - free.count }

    mutating func insert(_ entry: RequestEntry<Payload>) -> RequestID {
        if let slot = free.popLast() {
            entries[Int(slot)] = entry
            return id(at: slot)
        }
        // The seen set reserves the two highest slot numbers.
        precondition(entries.count < Int(UInt32.max) - 2, "the frontier is full")
        entries.append(entry)
        generations.append(0)
        return RequestID(slot: UInt32(entries.count - 1), generation: 0)
    }

    mutating func remove(_ id: RequestID) -> RequestEntry<Payload> {
        let index = Int(id.slot)
        precondition(contains(id), "a request was settled twice")
        let entry = entries[index]
        entries[index].free()
        generations[index] &+= 1
        free.append(id.slot)
        return entry
    }

    /// Removal advances the generation, so no identifier that was issued matches a free slot.
    func contains(_ id: RequestID) -> Bool { generations[Int(id.slot)] == id.generation }

    /// The identifier of a slot's current request.
    func id(at slot: UInt32) -> RequestID {
        RequestID(slot: slot, generation: generations[Int(slot)])
    }

    /// Every identifier in use. Complexity: O(n).
    var ids: [RequestID] {
        entries.indices.lazy.filter { !entries[$0].isFree }.map { id(at: UInt32($0)) }
    }

    subscript(id: RequestID) -> RequestEntry<Payload> {
        // Avoids copying the entry, since most callers want one field.
        _read {
            precondition(contains(id), "a request was used after it was settled")
            yield entries[Int(id.slot)]
        }
        _modify {
            precondition(contains(id), "a request was changed after it was settled")
            yield &entries[Int(id.slot)]
        }
    }
}
