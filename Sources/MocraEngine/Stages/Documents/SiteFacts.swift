import MocraFastPath

/// What a crawl has learned about the links and the texts of its sites, as small rows by their hashes.
/// Memory only caches them, apart from a run without a store, which forgets the oldest.
///
/// Isolation: any thread.
final class SiteFacts: Sendable {
    enum Kind: UInt64 {
        /// These three belong to `LinkIndex`.
        case label = 1, part, link
        /// The others belong to `TextIndex`.
        case block, twin, title, ending, copies, alias, waiting
    }

    struct Fact: Sendable, Equatable {
        var number: UInt64 = 0
        var text: String = ""
    }

    struct Key: Sendable {
        fileprivate let hash: UInt64

        init(_ kind: Kind, _ subject: UInt64, host: UInt64) {
            hash = ((subject ^ host).scrambled &+ kind.rawValue).scrambled
        }

        fileprivate var name: String { "=" + String(hash, radix: 36) }
    }

    /// What one page has changed, for its commit.
    struct Lessons: Sendable {
        fileprivate var facts: [(key: Key, fact: Fact)] = []
        /// Other rows of `SiteRows`.
        var rows: [SiteRows.Row] = []

        var factCount: Int { facts.count }
    }

    let rows: SiteRows?
    private let cache: SharedRecentTable<Fact?> = SharedRecentTable(generationMax: 1 << 17)

    init(_ rows: SiteRows?) { self.rows = rows }

    subscript(key: Key) -> Fact? { cache.update(key.hash, default: stored(key)) { $0 } }

    /// Returns the fact as it was before.
    @discardableResult
    func update(_ key: Key, _ lessons: inout Lessons, _ change: @Sendable (inout Fact?) -> Void) -> Fact? {
        let (old, new): (Fact?, Fact?) = cache.update(key.hash, default: stored(key)) { fact in
            let old: Fact? = fact
            change(&fact)
            return (old, fact)
        }
        if let new, new != old { lessons.facts.append((key, new)) }
        return old
    }

    /// Nil if there is nothing to write.
    func change(for lessons: Lessons) -> FeatureChange<Void>? {
        guard let rows, !lessons.facts.isEmpty || !lessons.rows.isEmpty else { return nil }
        return rows.change { [cache] in
            // Pages may commit in another order than that in which they have changed a fact.
            lessons.rows
                + lessons.facts.map { key, own in
                    let fact: Fact = (cache[key.hash] ?? nil) ?? own
                    var writer = RowWriter(capacity: 16 + fact.text.utf8.count)
                    writer.number(fact.number)
                    writer.text(fact.text)
                    return (key.name, writer.bytes)
                }
        }
    }

    private func stored(_ key: Key) -> Fact? {
        rows?.read(key.name) { reader throws(RowError) in
            Fact(number: try reader.number(), text: try reader.text())
        }
    }
}

extension Note<SiteFacts.Lessons> {
    static let lessons: Note = Note()
}
