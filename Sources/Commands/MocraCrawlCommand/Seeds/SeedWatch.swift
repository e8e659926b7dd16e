internal import MocraEngine
internal import MocraFastPath

/// Passes the seeds of `mocra seed` to a running crawl, until `end`.
final class SeedWatch {
    /// Indexes the additions in groups, each less than half the size of the one before. A lookup thus tries
    /// few indexes, and a seed is indexed again only rarely.
    private struct Indexes {
        private var groups: [(additions: [SeedInbox.Addition], count: Int, index: SeedIndex)] = []

        var all: [SeedIndex] { groups.map(\.index) }

        mutating func add(_ addition: SeedInbox.Addition, count: Int, _ rules: URLCanonicalization)
            throws(StoreError)
        {
            var additions = [addition]
            var count = count
            var kept = groups
            while let last = kept.last, last.count <= 2 * count {
                kept.removeLast()
                additions = last.additions + additions
                count += last.count
            }
            let files = try additions.map { each throws(StoreError) in try each.open() }
            let index = try SeedIndex(of: files, canonicalization: rules)
            groups = kept + [(additions, count, index)]
        }
    }

    private static let pollMs: Int = 200

    private let state: String
    private let task: Task<Void, Never>?

    init(state: String, _ plan: CrawlPlan, _ engine: Engine, isQuiet: Bool) {
        self.state = state
        let inbox = SeedInbox(state: state)
        guard plan.takesSeedsWhileRunning else {
            task = nil
            return
        }
        task = Task.detached { await SeedWatch.watch(inbox, engine, isQuiet) }
    }

    deinit { task?.cancel() }

    /// Call it after the run. Returns a warning if some seeds still wait.
    func end() async -> CrawlWarning? {
        task?.cancel()
        await task?.value
        // An inbox that cannot be read may hold seeds, and the resume reports its error.
        let waiting = try? SeedInbox(state: state).additions().filter(\.isWaiting)
        guard waiting?.isEmpty != true else { return nil }
        let count = waiting?.reduce(0) { $0 + ((try? $1.open().record.count) ?? 1) }
        return CrawlWarning(
            "seeds_waiting", count: count ?? 1,
            remedy: "fetch them with mocra crawl --resume \(state)")
    }

    private static func watch(_ inbox: SeedInbox, _ engine: Engine, _ isQuiet: Bool) async {
        var indexes = Indexes()
        var tried: Set<String> = []
        // Cancellation ends the sleep and the loop.
        while (try? await Task.sleep(for: .milliseconds(pollMs))) != nil {
            // Without modules, the run has not begun. `end` reports an inbox that cannot be read.
            guard !engine.moduleNames.isEmpty, let additions = try? inbox.additions() else { continue }
            for addition in additions where !Task.isCancelled && tried.insert(addition.path).inserted {
                do {
                    let file = try addition.open()
                    try indexes.add(
                        addition, count: file.record.count, engine.configuration.frontier.canonicalization)
                    guard try await engine.add(file, indexes: indexes.all) else { return }
                    try addition.markQueued()
                    if !isQuiet { tell("added \(HumanText.count(file.record.count, "seed"))") }
                } catch {
                    if !Task.isCancelled { tell("warning: added seeds wait for a resume: \(error)") }
                }
            }
        }
    }

    private static func tell(_ text: String) {
        if Terminal.isInteractive { Terminal.clearLive() }
        Terminal.printError("mocra: " + text)
    }
}
