import MocraFastPath

/// A queued URL on its way from the store to its lane.
struct QueuedURL: Sendable {
    /// Most new URLs never enter memory, so a candidate is completed only when a lane takes it.
    private enum Source: Sendable {
        case found(FrontierStore.Candidate)
        case plain(PlainLinks, index: Int)
    }

    private let source: Source
    private let place: StoredPlace
    private(set) var tries: RequestTries = RequestTries()
    private(set) var notBefore: WallClockInstant?
    /// It was queued before, and a shorter way to it was found.
    private(set) var isMoved: Bool = false

    init(_ candidate: FrontierStore.Candidate, at place: StoredPlace, notBefore: WallClockInstant?) {
        (source, self.place, self.notBefore) = (.found(candidate), place, notBefore)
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

    var candidate: FrontierStore.Candidate {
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

    var module: Int {
        switch source {
        case .found(let found): found.subject.payload.moduleIndex
        case .plain(let links, _): links.template.subject.payload.moduleIndex
        }
    }
}
