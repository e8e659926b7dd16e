import MocraFastPath

/// A found URL with its keys in the store.
struct FoundLink {
    let candidate: FrontierStore.Candidate
    /// Why its lane refuses it, if it does.
    let refusal: SkipReason?
    let host: UInt64
    /// Nil for a request that is fetched even if it was seen.
    let seen: SeenTable.Key?
    /// Its index among the requests of its page.
    let position: Int

    init(_ found: FrontierStore.Found, position: Int = 0, _ layout: KeyLayout) {
        let subject = found.candidate.subject
        let host = layout.hostKey(of: subject.url)
        candidate = found.candidate
        refusal = found.refusal
        self.host = host
        self.position = position
        seen = found.candidate.identity.map { SeenTable.Key($0, of: subject.payload.request, host: host) }
    }
}
