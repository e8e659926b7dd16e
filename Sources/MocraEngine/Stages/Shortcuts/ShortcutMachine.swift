import MocraFastPath

/// Decides when a request of one site is repeated as a browser would send it, and remembers the pages to
/// fetch again if that gives another response.
struct ShortcutMachine: Sendable {
    /// A response that a shortcut may have caused.
    struct Symptom: Sendable {
        /// Equal for the responses that failed alike, or that collapse into one page.
        var signature: UInt64
        var shortcuts: Shortcut
        /// How many such responses call for a test.
        var needed: UInt8
        /// Whether an unchanged test explains them all. One broken link says little about the next.
        var isExplainedByOne: Bool = true
    }

    /// A page that has ended with a symptom.
    struct Suspect: Sendable {
        var ended: EndedPage
        var signature: UInt64
        /// Empty once its failure has passed by itself.
        var shortcuts: Shortcut
    }

    enum Action: Sendable {
        /// The response counts.
        case accept
        /// The caller repeats the request, and then calls `tested`.
        case test
        /// Another page is being tested. The caller asks again later.
        case wait
    }

    private struct Doubt: Sendable {
        let signature: UInt64
        var count: Int
        /// The count at which a response is tested. 0 for never.
        var dueAt: Int
    }

    private static let doubtsMax: Int = 32
    private static let suspectsMax: Int = 64
    /// The tests that may show no difference, before a site keeps its shortcuts for good.
    private static let vainTestsMax: Int = 16

    var cookies: OfferedCookies = OfferedCookies()
    /// Whether its row is out of date.
    var isChanged: Bool = false
    private(set) var suspects: [Suspect] = []
    private var doubts: [Doubt] = []
    private var vainTests: Int = 0
    private var isTesting: Bool = false

    init() {}

    // MARK: Events

    mutating func saw(_ symptom: Symptom, on page: EndedPage) -> Action {
        guard vainTests < Self.vainTestsMax else { return .accept }
        var doubt =
            doubts.first { $0.signature == symptom.signature }
            ?? Doubt(signature: symptom.signature, count: 0, dueAt: Int(symptom.needed))
        guard doubt.dueAt > 0 else { return .accept }
        guard !isTesting else { return .wait }
        doubt.count += 1
        doubts.removeAll { $0.signature == symptom.signature }
        doubts = doubts.suffix(Self.doubtsMax - 1) + [doubt]
        isTesting = doubt.count >= doubt.dueAt
        if !isTesting { suspect(page, of: symptom) }
        return isTesting ? .test : .accept
    }

    /// - Parameter differs: Nil if the test got no response.
    mutating func tested(_ symptom: Symptom, differs: Bool?) {
        isTesting = false
        isChanged = true
        guard differs != true, let index = doubts.firstIndex(where: { $0.signature == symptom.signature })
        else { return }
        vainTests += 1
        let isExplained = differs == false && symptom.isExplainedByOne
        doubts[index].dueAt = isExplained ? 0 : 4 * doubts[index].count
        if isExplained { suspects.removeAll { $0.signature == symptom.signature } }
    }

    /// Ends a test in which the symptom has gone away although the shortcut was taken again.
    mutating func passed(_ symptom: Symptom) {
        isTesting = false
        isChanged = true
        vainTests += 1
        doubts.removeAll { $0.signature == symptom.signature }
        for index in suspects.indices where suspects[index].signature == symptom.signature {
            suspects[index].shortcuts = []
        }
    }

    /// Removes the suspects that took a shortcut which the site has lost, and those whose failure has passed.
    mutating func takeSuspects(of lost: Shortcut) -> [Suspect] {
        func isDue(_ suspect: Suspect) -> Bool {
            suspect.shortcuts.isEmpty || !suspect.shortcuts.isDisjoint(with: lost)
        }
        let due = suspects.filter(isDue)
        suspects.removeAll(where: isDue)
        return due
    }

    mutating func suspect(_ page: EndedPage, of symptom: Symptom) {
        guard !suspects.contains(where: { $0.ended.url == page.url }),
            doubts.first(where: { $0.signature == symptom.signature })?.dueAt != 0
        else { return }
        let suspect = Suspect(ended: page, signature: symptom.signature, shortcuts: symptom.shortcuts)
        suspects = suspects.suffix(Self.suspectsMax - 1) + [suspect]
        isChanged = true
    }

    // MARK: Storage

    /// Leaves out the suspects of steps that the run no longer has.
    init(_ bytes: RawSpan, _ modules: [CompiledModule]) throws(RowError) {
        var reader = RowReader(bytes)
        vainTests = try reader.count()
        cookies = try OfferedCookies(&reader)
        for _ in 0..<(try reader.count()) {
            doubts.append(
                Doubt(
                    signature: try reader.sortable64(), count: try reader.count(), dueAt: try reader.count()))
        }
        for _ in 0..<(try reader.count()) {
            let (signature, shortcuts) = (try reader.sortable64(), Shortcut(rawValue: try reader.byte()))
            guard let ended = try EndedPage(&reader, modules) else { continue }
            suspects.append(Suspect(ended: ended, signature: signature, shortcuts: shortcuts))
        }
    }

    func encoded(_ modules: [CompiledModule]) -> [UInt8] {
        var writer = RowWriter()
        writer.number(vainTests)
        cookies.write(to: &writer)
        writer.number(doubts.count)
        for doubt in doubts {
            writer.sortable(doubt.signature)
            writer.number(doubt.count)
            writer.number(doubt.dueAt)
        }
        writer.number(suspects.count)
        for suspect in suspects {
            writer.sortable(suspect.signature)
            writer.byte(suspect.shortcuts.rawValue)
            suspect.ended.write(to: &writer, modules)
        }
        return writer.bytes
    }
}
