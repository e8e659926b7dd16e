import Glibc
import MocraFastPath
import Synchronization

/// The public suffix list of a state or data directory. Stored counts and cookies are keyed by registrable
/// domain, so it changes only between runs.
///
/// Shape: a copy of the list, beside `hosts.json`. Without one, libpsl's own list applies.
package struct PinnedSuffixList: Sendable {
    /// Not the usual name, which a file of the user's may have.
    private static let fileName: String = "pinned-suffixes.dat"
    /// Whether a crawl or node has chosen the process's list.
    private static let isChosen: Atomic<Bool> = Atomic(false)

    private let path: String
    private let stored: [UInt8]?
    private var text: [UInt8]?

    /// Reads the list of a node, a crawl, or a run of a node or schedule.
    package init(of directory: String) throws(StoreError) {
        let parts = (FilePaths.resolved(directory) ?? directory).split(separator: "/")
        let isScheduled = parts.dropLast().suffix(2) == ["runs", "crawl"]
        let schedule = isScheduled ? FilePaths.resolved(directory + "/../../..") : nil
        path = "\(RunDirectory(directory).nodeDirectory ?? schedule ?? directory)/\(Self.fileName)"
        stored = try SmallFile.load(path)
        text = stored
    }

    /// Lets a command that inspects a run follow the run's list. It has no effect in a crawl or node.
    package static func follow(_ directory: String) throws(StoreError) {
        guard SuffixListFile.isEnabled, !isChosen.load(ordering: .relaxed) else { return }
        try PinnedSuffixList(of: directory).activateStored()
    }

    /// Continues with the stored list. Returns a warning if the user has named another.
    package func resume() throws(StoreError) -> String? {
        Self.isChosen.store(true, ordering: .relaxed)
        try activateStored()
        guard let named = SuffixListFile.named, named.text != stored else { return nil }
        return "\(SuffixListFile.variable) is not used yet: an unfinished crawl keeps its public suffix list"
    }

    /// Changes to the preferred list, unless that would void a budget. Returns a warning in that case.
    ///
    /// - Parameter budgeted: The `*.DOMAIN` names of operators' budgets.
    package mutating func renew(budgeted: [String]) -> String? {
        choose(stored.flatMap { SuffixListFile.isComplete($0) ? $0 : nil })
        let earlier = text
        let domains = budgeted.map { $0.dropFirst(2) }.filter(Self.isRegistrable).sorted()
        choose(SuffixListFile.preferred?.text)
        guard let lost = domains.first(where: { !Self.isRegistrable($0) }) else { return nil }
        choose(earlier)
        return
            "the earlier public suffix list stays in use, because \(lost) has a budget and is no registrable"
            + " domain in the new one; remove it with mocra domains budget \(lost) default"
    }

    /// Ignores installed lists, which may differ between the nodes that share a run.
    package mutating func useNamedOrBuiltIn() { choose(SuffixListFile.named?.text) }

    /// Stores the chosen list. Call it before the run writes its first row.
    package func save() throws(StoreError) {
        guard text != stored else { return }
        if let text { return try DurableFile.save(path, text) }
        guard unsafe unlink(path) == 0 || errno == ENOENT else {
            throw StoreError(errno: errno, path: path, what: "cannot be deleted")
        }
    }

    /// - Parameter isNeeded: Whether the run began with a copy.
    package func check(isNeeded: Bool) throws(StoreError) {
        guard stored.map(SuffixListFile.isComplete) ?? !isNeeded else {
            throw .corrupt(
                path: path, reason: "the public suffix list is \(stored == nil ? "missing" : "incomplete")")
        }
    }

    private func activateStored() throws(StoreError) {
        try check(isNeeded: false)
        PublicSuffixes.use { [stored] in stored }
    }

    private mutating func choose(_ text: [UInt8]?) {
        self.text = text
        Self.isChosen.store(true, ordering: .relaxed)
        PublicSuffixes.use { text }
    }

    private static func isRegistrable(_ domain: Substring) -> Bool {
        (try? WebURL("http://www.\(domain)/"))?.registrableDomain == domain
    }
}
