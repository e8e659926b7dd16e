import MocraFastPath

/// URLs of one host that are left out together, unless samples show that they are documents.
struct SampledGroup: Sendable {
    /// `link` stands for a pattern of `noindex` pages.
    let kind: LinkNote.Kind
    let key: UInt64

    static func recombined(_ url: WebURL) -> SampledGroup {
        SampledGroup(kind: .recombined, key: url.shapeKey)
    }

    /// Nil for a URL without a return address.
    static func returning(_ entry: RequestEntry<PendingRequest>) -> SampledGroup? {
        guard let page = entry.payload.redirectChain.last ?? entry.subject.parent else { return nil }
        return ReturnAddress.key(of: entry.url, from: page).map { SampledGroup(kind: .returning, key: $0) }
    }

    static func pattern(_ url: WebURL, _ note: LinkNote) -> SampledGroup {
        SampledGroup(kind: .link, key: note.patternKey(of: url))
    }
}
