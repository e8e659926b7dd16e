import MocraFastPath
import Synchronization

/// Notices that many URLs of a host give one page, and finds out why.
///
/// ```
/// meta row "same_pages/" | `WebURL.hostHash` (8 bytes): `SamePageMachine.encoded`
/// ```
final class SamePages: Feature {
    private static let prefix: String = "same_pages"

    let context: FeatureContext
    let shortcuts: ShortcutStage
    private let hasRows: Atomic<Bool> = Atomic(false)

    /// Nil for a standing run, whose tasks have nothing to do with each other.
    init?(_ context: FeatureContext, _ shortcuts: ShortcutStage) throws(EngineError) {
        guard !context.plan.isStanding else { return nil }
        self.context = context
        self.shortcuts = shortcuts
        do throws(StoreError) {
            try context.store?.rows.scanMeta(Self.prefix) { _, _ in
                hasRows.store(true, ordering: .relaxed)
                return false
            }
        } catch {
            throw .store(error)
        }
    }

    func addStages(to pipeline: Pipeline) {
        let stage = SamePageStage(self)
        pipeline.document.append(stage)
        pipeline.verdict.append(stage)
    }

    /// The crawl learns again what an unreadable row would have told it.
    func machine(of host: UInt64) -> SamePageMachine {
        guard hasRows.load(ordering: .relaxed),
            let row = try? context.store?.rows.value(.meta, Self.key(host)),
            let machine = unsafe try? SamePageMachine(row.span.bytes, context.modules)
        else { return SamePageMachine() }
        return machine
    }

    /// Stores a host's machine with a page's commit.
    func store(_ machine: SamePageMachine, with attempt: Attempt) {
        guard context.store != nil else { return }
        hasRows.store(true, ordering: .relaxed)
        let (key, row) = (Self.key(attempt.url.hostHash), machine.encoded(context.modules))
        attempt.changes.append { batch, _ in batch.put(.meta, key, row) }
    }

    private static func key(_ host: UInt64) -> [UInt8] {
        var name = RowWriter()
        name.sortable(host)
        return Array("\(prefix)/".utf8) + name.bytes
    }
}

/// Earlier pages that have turned out to be missing, or stand-ins.
struct DisprovedPages: Sendable {
    let pages: [EndedPage]
    let areMissing: Bool
}

extension Note<DisprovedPages> {
    /// Set for the page whose tests have shown it, and for one of those pages that ends only afterwards.
    static let disprovedPages: Note = Note()
}

extension Note<Bool> {
    /// Whether the site gives this page for any URL.
    static let isEverywhere: Note = Note()
}

extension RuleCount.Kind {
    /// By host: the real pages that are one short notice, and as `refused` the host's other pages.
    static let samePage: RuleCount.Kind = RuleCount.Kind(rawValue: "same_page")
}
