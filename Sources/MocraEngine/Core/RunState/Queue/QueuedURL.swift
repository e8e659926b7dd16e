import MocraFastPath

/// A queued URL on its way from the store to its lane. A plain link also stands for those that follow it in
/// its segment.
package struct QueuedURL: Sendable {
    /// Most new URLs never enter memory, so a candidate is completed only when a lane takes it.
    private enum Source: Sendable {
        case found(FrontierStore.Candidate)
        case plain(PlainLinks, index: Int)
    }

    private var source: Source
    private var place: StoredPlace
    /// Bit n is set for the link n + 1 places after this one. Their sequences ascend by one.
    private var followers: UInt64 = 0
    package private(set) var tries: RequestTries = RequestTries()
    private(set) var notBefore: WallClockInstant?
    /// It was queued before, and a shorter way to it was found.
    private(set) var isMoved: Bool = false
    /// Set for a seed of a held host. Its lane reports it, and leaves it on disk.
    var hold: HoldReason?

    init(_ candidate: FrontierStore.Candidate, at place: StoredPlace, notBefore: WallClockInstant?) {
        source = .found(candidate)
        self.place = place
        self.notBefore = notBefore
    }

    init(_ links: PlainLinks, _ index: Int, at place: StoredPlace) {
        (source, self.place) = (.plain(links, index: index), place)
    }

    init(
        candidate: FrontierStore.Candidate, tries: RequestTries = RequestTries(),
        notBefore: WallClockInstant? = nil, isMoved: Bool = false
    ) {
        guard let place = candidate.payload.place else {
            preconditionFailure("a queued URL without a place in the store")
        }
        self.init(candidate, at: place, notBefore: notBefore)
        (self.tries, self.isMoved) = (tries, isMoved)
    }

    /// Adds a later link of the same page to `followers`. Returns false unless it is near enough and has the
    /// next sequence number.
    mutating func append(_ links: PlainLinks, _ index: Int, at key: FrontierKey) -> Bool {
        guard case .plain(let own, let first) = source, own === links, index - first <= UInt64.bitWidth,
            key.sequence == place.key.sequence + UInt64(followers.nonzeroBitCount + 1)
        else { return false }
        followers |= 1 << UInt64(index - first - 1)
        return true
    }

    /// Its first follower, which carries the remaining ones. Nil if it has none.
    var next: QueuedURL? {
        var next = self
        return next.advance() ? next : nil
    }

    /// Becomes `next`. Returns false if there is none.
    mutating func advance() -> Bool {
        guard followers != 0, case .plain(let links, let index) = source else { return false }
        let distance = followers.trailingZeroBitCount + 1
        source = .plain(links, index: index + distance)
        followers >>= distance
        place.key.sequence += 1
        return true
    }

    package var candidate: FrontierStore.Candidate {
        switch source {
        case .plain(let links, let index): return links.candidate(at: index, place: place)
        case .found(var candidate):
            // The target of a redirect arrives with the place of its source.
            if candidate.subject.payload.place != place { candidate.payload.place = place }
            return candidate
        }
    }

    var key: FrontierKey { place.key }

    var isUrgent: Bool {
        guard case .found(let found) = source else { return false }
        return found.priority > 0 && found.subject.payload.request.has(.urgent)
    }

    /// Whether it is urgent only because of a redirect. A session's next request must never be overtaken.
    var mayWait: Bool {
        guard case .found(let found) = source, let work = found.subject.payload.request.work else {
            return true
        }
        return (isRedirect || !work.source.isEmpty) && work.traits.isDisjoint(with: [.holdsSession, .login])
    }

    var isSeed: Bool {
        if case .found(let found) = source { found.subject.payload.isStart } else { false }
    }

    var isRedirect: Bool {
        if case .found(let found) = source { found.subject.payload.isRedirect } else { false }
    }

    var module: Int {
        switch source {
        case .found(let found): found.subject.payload.moduleIndex
        case .plain(let links, _): links.template.subject.payload.moduleIndex
        }
    }
}
