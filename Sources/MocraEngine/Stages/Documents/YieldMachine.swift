import MocraFastPath

/// Learns which patterns of a host are barren: their pages are copies or give no item. Their URLs go last.
///
/// A URL whose link was not read has only its `commonPattern`. Until its host has shown its own results,
/// those of the lane's other hosts apply.
struct YieldMachine: Sendable {
    private struct Tally: Sendable {
        var barren: UInt16 = 0
        var yields: UInt16 = 0

        var pages: Int { Int(barren) + Int(yields) }
        var isSuspect: Bool { Int(barren) >= 2 * (1 + Int(yields)) }

        mutating func count(isBarren: Bool) {
            if max(barren, yields) == .max { self = Tally(barren: barren / 2, yields: yields / 2) }
            if isBarren { barren += 1 } else { yields += 1 }
        }
    }

    private static let hostPagesMin: Int = 2
    private static let sharedPagesMin: Int = 8

    private var tallies: RecentTable<Tally> = RecentTable(generationMax: 1 << 14)
    /// Hashes of recent pages' titles and sizes, with their hosts.
    private var signatures: RecentTable<Bool> = RecentTable(generationMax: 1 << 15)

    /// Remembers a page's signature. Returns whether an earlier page of its host had it.
    mutating func repeats(signature: UInt64, on url: WebURL) -> Bool {
        signatures.update(signature ^ url.hostHash, default: false) { exchange(&$0, with: true) }
    }

    mutating func fetched(_ url: WebURL, _ note: LinkNote?, isBarren: Bool) {
        if let note {
            count(note.patternKey(of: url), isBarren: isBarren)
            // A list without an item has done its job if it leads to documents.
            if !isBarren, let source = note.source { count(source, isBarren: false) }
        } else if let pattern = url.commonPattern {
            // One large host must not decide for all others.
            let own: Tally = count(pattern ^ url.hostHash, isBarren: isBarren)
            if own.pages <= Self.hostPagesMin { count(pattern, isBarren: isBarren) }
        }
    }

    func isSuspect(_ url: WebURL, _ note: LinkNote?) -> Bool {
        if let note { return !note.isNamed && tallies[note.patternKey(of: url)]?.isSuspect == true }
        guard let pattern = url.commonPattern else { return false }
        if let own = tallies[pattern ^ url.hostHash], own.pages >= Self.hostPagesMin {
            return own.isSuspect
        }
        return tallies[pattern].map { $0.pages >= Self.sharedPagesMin && $0.isSuspect } ?? false
    }

    @discardableResult
    private mutating func count(_ key: UInt64, isBarren: Bool) -> Tally {
        tallies.update(key, default: Tally()) { tally in
            tally.count(isBarren: isBarren)
            return tally
        }
    }
}
