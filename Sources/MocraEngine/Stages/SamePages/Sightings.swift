import MocraFastPath

/// The latest page of each title and size on a lane's hosts, so that a second one is noticed.
///
/// A page is hashed only once another has its outline. A small page waits for that as a copy. A larger one
/// cannot be compared any more, so the tests begin at the third page.
struct Sightings {
    private struct Sighting: Sendable {
        var member: SamePageMachine.Member
        var likeness: PageLikeness?
        /// The page before, if it was too large to be compared.
        var unhashed: SamePageMachine.Member?
        /// The pages in a row that were hashed in vain.
        var misses: Int = 0
        /// How many more pages pass without a hash.
        var unread: Int = 0
    }

    static let copyBytesMax: Int = 4 << 10
    /// After this many misses, as on a site with one title, ever fewer pages are hashed.
    private static let missesMax: Int = 3
    private static let unreadMax: Int = 64

    private var sightings: RecentTable<Sighting> = RecentTable(generationMax: 2_048)
    private var copies: RecentTable<[UInt8]> = RecentTable(generationMax: 128)

    static func key(_ outline: SamePageMachine.Outline, host: UInt64) -> UInt64 {
        outline.title ^ host &+ UInt64(outline.bytes >> 9)
    }

    /// Returns whether the page has to be hashed, and passed to `compare`.
    mutating func saw(_ response: borrowing Response, _ member: SamePageMachine.Member, key: UInt64) -> Bool {
        var isNew: Bool = false
        func first() -> Sighting {
            isNew = true
            return Sighting(member: member, unread: 1)
        }
        let isWanted: Bool = sightings.update(key, default: first()) { sighting in
            defer { sighting.unread = max(0, sighting.unread - 1) }
            return sighting.unread == 0
        }
        if isNew, response.bodyBytes <= Self.copyBytesMax {
            let body: [UInt8] = response.withBytes { unsafe $0.withUnsafeBufferPointer { unsafe Array($0) } }
            copies.update(key, default: []) { $0 = body }
        }
        return isWanted
    }

    /// Returns the earlier pages with this outline, if the last of them may be the same page.
    mutating func compare(_ likeness: PageLikeness, _ member: SamePageMachine.Member, key: UInt64)
        -> (members: [SamePageMachine.Member], likeness: PageLikeness)?
    {
        let copy: [UInt8]? = copies[key]
        return sightings.update(key, default: Sighting(member: member)) { sighting in
            let earlier: SamePageMachine.Member = sighting.member
            var own: PageLikeness? = sighting.likeness
            if own == nil, let copy {
                own = PageLikeness(
                    copy.span, at: earlier.ended.url, source: earlier.ended.page.redirectChain.first)
            }
            let unhashed: SamePageMachine.Member? = exchange(
                &sighting.unhashed, with: own == nil ? earlier : nil)
            sighting.unhashed?.isCompared = false
            sighting.member = member
            sighting.likeness = likeness
            // Matches count too: if they need no further hash, their group no longer asks for one.
            sighting.misses += 1
            sighting.unread = min(Self.unreadMax, 1 << (min(sighting.misses, 16) - Self.missesMax - 1))
            guard let own, likeness.saysEnough, likeness.relation(to: own) != .different else { return nil }
            return ([unhashed, earlier].compactMap(\.self), own)
        }
    }
}
