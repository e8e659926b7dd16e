// The queued and leased requests of a frontier, by slot and generation.
// Must not know in which order they go.

import MocraFastPath

/// Names a request that the frontier holds. Stale once the request is settled.
struct RequestID: Sendable, Hashable {
    var slot: UInt32
    var generation: UInt32
}

/// A request that is queued or leased.
///
/// Shape: plain numbers and one reference, since entries are looked at and copied several times a link.
struct RequestEntry<Payload: Sendable>: Sendable {
    /// Nil in a slot that is free.
    private var held: RequestSubject<Payload>?
    /// What it is known by in the seen-set; nil when it is fetched even if seen.
    let identity: URLFingerprint?
    var depth: Int
    let priority: Int
    /// Indices of its host, and of its origin within the host.
    let host: Int
    let origin: Int
    /// Fetches begun so far, in this process or before.
    var starts: Int
    /// Retries that count against the limit.
    var retries: Int
    /// Retries after a fault of this machine, which cost none of the others.
    var localRetries: Int
    /// Retries after a fault of the module.
    var moduleRetries: Int
    var isLeased = false
    /// The start of the running fetch, which takes one of the host's places; nil when none runs.
    var startedAt: LoopInstant?
    /// Whether the running fetch's request has left.
    var hasLeft = false
    let sessionUse: SessionUse
    /// Whether it has taken its host's `SessionTurn`.
    var holdsSession = false

    /// Whether the trap guard wants to know what the page says.
    var isTextWanted = false

    init(_ candidate: FrontierCandidate<Payload>, host: Int, origin: Int, _ tries: RequestTries) {
        held = candidate.subject
        identity = candidate.identity
        depth = candidate.depth
        priority = candidate.priority
        sessionUse = candidate.sessionUse
        self.host = host
        self.origin = origin
        starts = tries.starts
        retries = tries.retries
        localRetries = tries.localRetries
        moduleRetries = tries.moduleRetries
    }

    var subject: RequestSubject<Payload> {
        get { held! }
        set { held = newValue }
    }
    var url: WebURL { subject.url }
    var payload: Payload { subject.payload }

    fileprivate var isFree: Bool { held == nil }

    /// Gives up what it refers to.
    fileprivate mutating func free() { held = nil }

    /// Whether the trap guard has a say: not over what a person named, and not over what was begun.
    var isJudged: Bool { starts == 0 && depth > 0 }

    var tries: RequestTries {
        RequestTries(
            starts: starts, retries: retries, localRetries: localRetries, moduleRetries: moduleRetries)
    }
}

/// Slots with generations, so that an outdated identifier is noticed.
///
/// Shape: two arrays, since most who ask want to know only whether a request is still there.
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
        // The two highest numbers mean something else in the seen-set.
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

    /// A slot that is free has another generation than any identifier that was given out.
    func contains(_ id: RequestID) -> Bool { generations[Int(id.slot)] == id.generation }

    /// The identifier of whatever is in a slot now.
    func id(at slot: UInt32) -> RequestID {
        RequestID(slot: slot, generation: generations[Int(slot)])
    }

    /// Every identifier in use. Complexity: O(n).
    var ids: [RequestID] {
        entries.indices.lazy.filter { !entries[$0].isFree }.map { id(at: UInt32($0)) }
    }

    subscript(id: RequestID) -> RequestEntry<Payload> {
        // In place, since most callers want one field.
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
