import DequeModule
import MocraFastPath

/// Runs a module on the pages of web archives.
///
/// If a URL occurs several times, its last response is used, as in a crawl that resumed after a crash.
/// Archives of other crawlers work too, with a depth of 0 and no parent.
///
/// ```swift
/// let replay = try ArchiveReplay(SiteModule(starts: []))
/// let summary = try await replay.run(["pages.warc.gz"], to: [JSONLinesSink(path: "items.jsonl")])
/// ```
public struct ArchiveReplay: Sendable {
    /// The result of a replay.
    public struct Summary: Sendable, Equatable {
        /// Responses that the module was given.
        public var pages = 0
        public var items = 0
        /// Responses whose body is missing or cannot be decompressed.
        public var missing = 0
        /// Pages on which the module failed.
        public var failed = 0
        /// Damaged sections that were skipped, each of one or more records.
        public var damaged = 0
        /// Pages whose item was dropped as a duplicate.
        package var dropped = 0
        /// Pages without an item, because they are marked `noindex`.
        package var noindex: Int = 0
        /// The archives that could not be read to their end.
        package var cutOff = 0
        /// The first ten messages about missing bodies and failed pages, and those about damage and cuts.
        public var notices: [String] = []

        /// What the module reported, such as values that failed to convert.
        public var warnings: [CrawlWarning] { warningTable.sorted }
        fileprivate var warningTable = WarningTable()

        public init() {}

        fileprivate mutating func note(_ text: String) {
            if notices.count < 10 { notices.append(text) }
        }

        fileprivate mutating func noteDamage(in answers: borrowing ArchivedAnswers) {
            damaged += answers.damageCount
            notices += answers.damage.map { "\($0); skipped to the next valid record" }
        }

        fileprivate mutating func add(_ other: Summary) {
            (pages, items, dropped) = (pages + other.pages, items + other.items, dropped + other.dropped)
            (missing, failed, damaged) = (
                missing + other.missing, failed + other.failed, damaged + other.damaged
            )
            noindex += other.noindex
            for notice in other.notices { note(notice) }
            warningTable.add(contentsOf: other.warnings)
        }
    }

    /// The result of the first pass, which numbers the responses across all files.
    private struct Survey {
        /// Nil if no page has several captures.
        var captures: CaptureSelection?
        /// The records whose bodies other records refer to.
        var originals = ArchivedOriginals()
        /// Whether the archives have pages of this module. If so, those of other modules are not replayed.
        var hasOwnPages = false
    }

    /// The pages that are being replayed, in the order of the archives.
    private struct Window {
        typealias Page = Task<(items: ItemBatch, summary: Summary), any Error>

        private static let bytesMax: Int = min(256 << 20, ResourcePlan.process.bodyBytes)

        let pagesMax: Int
        let sinks: [any Sink]
        let selectors: SelectorWatch = SelectorWatch(RunMarks([]) { _ in })
        var summary: Summary = Summary()
        var pages: Deque<(task: Page, bytes: Int)> = Deque()
        var bytes: Int = 0

        /// Adds a page, and writes the oldest ones until the window has capacity for the next.
        mutating func add(_ page: Page, bytes count: Int) async throws {
            pages.append((page, count))
            bytes += count
            while pages.count >= pagesMax || bytes > Self.bytesMax { try await writeFirst() }
        }

        mutating func writeAll() async throws {
            while !pages.isEmpty { try await writeFirst() }
        }

        mutating func cancel() {
            while let page = pages.popFirst() { page.task.cancel() }
        }

        /// Closes the sinks, whose manifests say whether all archives were read to their end.
        func close() async throws -> Summary {
            for sink in sinks {
                if summary.cutOff == 0 {
                    (sink as? any UploadingSink)?.runHasCompleted()
                    (sink as? any FileSink)?.files.setComplete(true)
                }
                try await sink.close()
            }
            var summary: Summary = summary
            let unmatched: [CrawlWarning] = selectors.warnings()
            summary.warningTable.add(contentsOf: unmatched)
            if selectors.hasMatch == false {
                summary.warningTable.add(.nothingSelected(example: unmatched.first?.example ?? ""))
            }
            return summary
        }

        private mutating func writeFirst() async throws {
            guard let page = pages.popFirst() else { return }
            bytes -= page.bytes
            let result = try await withTaskCancellationHandler {
                try await page.task.value
            } onCancel: {
                page.task.cancel()
            }
            summary.add(result.summary)
            for sink in sinks where !result.items.isEmpty { try await sink.write(result.items) }
        }
    }

    /// Whether pages are parsed on all cores. Set it only if a page's items do not depend on earlier pages.
    package var isConcurrent: Bool = false
    /// Whether items get the `RecordFields` of their page.
    package var namesRecords: Bool = false
    /// Why the packages that the archives came from were not read to their end.
    package var inputProblems: [String] = []
    /// The usage settings, whose purposes add to the module's own.
    package var usage = UsageConfiguration()
    private let module: CompiledModule
    /// The step that parses pages from other crawls.
    private var othersNode = 0
    private let run = RunIdentifier(high: 0, low: 0)
    private let cache = ModuleCache()

    /// Errors: `EngineError.module`.
    public init<M: Module>(_ module: M) throws(EngineError) {
        do {
            self.module = try CompiledModule(module)
        } catch {
            throw .module(error)
        }
    }

    /// Errors: `EngineError.module`.
    public init(_ module: DeclaredModule) throws(EngineError) {
        do {
            self.module = try CompiledModule(module.parts)
        } catch {
            throw .module(error)
        }
    }

    /// Selects the step that parses pages from other crawlers' archives; the default is the first. Returns
    /// false if there is no such step.
    public mutating func readOthers(by node: NodeKey) -> Bool {
        guard let index = module.nodeIndex(node) else { return false }
        othersNode = index
        return true
    }

    /// Checks that a file starts like an archive and, unless it is empty, has an intact record.
    ///
    /// Errors: `WARCError`.
    public static func check(_ path: String) throws(WARCError) {
        var reader = try WARCReader(path: path, blockBytesMax: 0)
        let (entry, skipped) = try reader.nextIntact()
        if entry == nil, let skipped { throw skipped }
    }

    /// Replays the archives in order, and closes the sinks. The module's requests are not fetched.
    ///
    /// Errors: `WARCError` for a file that is not an archive, and `SinkError`. Memory: one page, and a few
    /// bytes per URL.
    public func run(_ paths: [String], to sinks: [any Sink]) async throws -> Summary {
        try await run(sources: paths.map { ArchiveSource(path: $0) }, to: sinks)
    }

    /// The same for sources that are no streams.
    package func run(sources: [ArchiveSource], to sinks: [any Sink]) async throws -> Summary {
        let paths = sources.map(\.path)
        let survey = try skim(paths) ?? survey(paths)
        var window = window(to: sinks)
        defer { window.cancel() }
        if let superseded = survey.captures?.superseded, superseded > 0 {
            window.summary.note(
                "repeated captures skipped: \(superseded); each URL is replayed once, from"
                    + " its last successful capture if it has one")
        }
        let originals = survey.originals
        var number = 0
        var sections = ReplayedSections(module, usage)
        for source in sources {
            var answers = try ArchivedAnswers(path: source.path, blockBytesMax: ArchivedAnswers.blockBytesMax)
            while let answer = try answers.next() {
                number += 1
                let keepsNoindex: Bool = sections.keepsNoindex(answer, policy(answer.crawl)) {
                    // A page reports an original that cannot be read.
                    try? ArchivedResponse(answer.record, originals: originals)
                }
                guard isPage(answer), survey.captures?.contains(answer, number: number) ?? true else {
                    continue
                }
                if survey.hasOwnPages, let other = otherModule(of: answer) {
                    window.summary.warningTable.add(.replaySkipped(answer.record.url, module: other))
                    continue
                }
                let page = Window.Page { [selectors = window.selectors] in
                    try await replay(
                        answer, in: source, ArchivedResponse(answer.record, originals: originals), selectors,
                        keepsNoindex: keepsNoindex)
                }
                try await window.add(page, bytes: answer.record.blockBytes)
            }
            try await window.writeAll()
            window.summary.noteDamage(in: answers)
            guard let truncation = answers.truncation else { continue }
            window.summary.notices.append(truncation.description)
            window.summary.cutOff += 1
        }
        return try await window.close()
    }

    /// Replays every capture in one pass, and closes the sinks.
    ///
    /// Errors: `SinkError`. An archive that cannot be read counts as cut off. Memory: does not grow with the
    /// input.
    package func stream(_ sources: [ArchiveSource], to sinks: [any Sink]) async throws -> Summary {
        var window = window(to: sinks)
        defer { window.cancel() }
        var recent = RecentOriginals()
        var sections = ReplayedSections(module, usage)
        for source in sources {
            let problem: String?
            do {
                problem = try await stream(source, &recent, &sections, &window)
            } catch let error as WARCError {
                problem = error.description
            }
            try await window.writeAll()
            guard let problem else { continue }
            window.summary.notices.append(problem)
            window.summary.cutOff += 1
        }
        return try await window.close()
    }

    /// Returns why the archive was not read to its end, or nil.
    private func stream(
        _ source: ArchiveSource, _ recent: inout RecentOriginals, _ sections: inout ReplayedSections,
        _ window: inout Window
    )
        async throws -> String?
    {
        let input = try source.open()
        var answers = try ArchivedAnswers(source, input)
        while let answer = try answers.next() {
            recent.add(answer.record)
            let keepsNoindex: Bool = sections.keepsNoindex(answer, policy(answer.crawl)) {
                recent.payload(of: answer.record).map { ArchivedResponse(answer.record, payload: $0) }
            }
            guard isPage(answer) else { continue }
            guard let payload = recent.payload(of: answer.record) else {
                window.summary.warningTable.add(.revisitUnresolved(answer.record.url))
                continue
            }
            let page = Window.Page { [selectors = window.selectors] in
                try await replay(
                    answer, in: source, ArchivedResponse(answer.record, payload: payload), selectors,
                    keepsNoindex: keepsNoindex)
            }
            try await window.add(page, bytes: payload.blockBytes)
        }
        try await window.writeAll()
        window.summary.noteDamage(in: answers)
        let name: String = source.name.debugDescription
        if let error = input.downloadError { return "cannot read \(name) to its end: \(error)" }
        if let truncation = answers.truncation { return truncation.description }
        // A failed download looks like an empty pipe.
        return !answers.hasRecords && source.isStream ? "\(name) ended without a record" : nil
    }

    private func window(to sinks: [any Sink]) -> Window {
        var window = Window(pagesMax: isConcurrent ? 8 * ResourcePlan.process.parsers : 1, sinks: sinks)
        if !module.purposes(under: usage).isEmpty { window.summary.note(UsageConfiguration.ownSignalsNotice) }
        window.summary.notices += inputProblems
        window.summary.cutOff = inputProblems.count
        return window
    }

    /// A survey that decompresses only the headers of responses. It cannot tell whether they are intact, so
    /// it never excludes a page: it returns nil if there is a choice to make.
    private func skim(_ paths: [String]) throws(WARCError) -> Survey? {
        var survey = Survey()
        var targets: Set<URLFingerprint> = []
        var hasOtherModules = false
        let selection = selection
        for path in paths {
            var answers = try ArchivedAnswers(path: path, blockBytesMax: 64 << 10, skims: true)
            while let answer = try answers.next() {
                survey.originals.expect(answer.record)
                guard isPage(answer) else { continue }
                if answer.facts?.module == module.name { survey.hasOwnPages = true }
                if otherModule(of: answer) != nil { hasOtherModules = true }
                guard targets.insert(selection.target(of: answer)).inserted,
                    !(survey.hasOwnPages && hasOtherModules)
                else { return nil }
            }
            guard answers.damageCount == 0 else { return nil }
        }
        try survey.originals.locate(in: paths)
        return survey
    }

    private func survey(_ paths: [String]) throws(WARCError) -> Survey {
        var survey = Survey(captures: selection)
        var number = 0
        for path in paths {
            // This pass needs no bodies.
            var answers = try ArchivedAnswers(path: path, blockBytesMax: 64 << 10)
            while let answer = try answers.next() {
                number += 1
                survey.originals.expect(answer.record)
                guard isPage(answer) else { continue }
                survey.captures?.add(answer, number: number)
                if answer.facts?.module == module.name { survey.hasOwnPages = true }
            }
        }
        try survey.originals.locate(in: paths)
        survey.captures?.finish(survey.originals)
        return survey
    }

    private var selection: CaptureSelection {
        CaptureSelection(module: module.name, step: module.nodes[othersNode].key.name)
    }

    /// The name of the module that archived a page, if that is known and is not this one.
    private func otherModule(of answer: ArchivedAnswers.Answer) -> String? {
        guard let name = answer.facts?.module, !name.isEmpty, name != module.name else { return nil }
        return name
    }

    /// False for a response that the crawl gave to no module.
    private func isPage(_ answer: ArchivedAnswers.Answer) -> Bool {
        if let facts = answer.facts { return facts.turn != nil }
        guard let url = answer.record.url, url.hasSuffix("/robots.txt") else { return true }
        return (try? WebURL(url)).map { $0.path != "/robots.txt" } ?? false
    }

    // MARK: One page

    private func replay(
        _ answer: ArchivedAnswers.Answer, in source: ArchiveSource, _ stored: ArchivedResponse,
        _ selectors: SelectorWatch, keepsNoindex: Bool
    )
        async throws -> (items: ItemBatch, summary: Summary)
    {
        var summary = Summary()
        switch stored {
        case .read(let url, let head, let body):
            let response = head.sharing(body)
            let purposes = module.purposes(under: usage)
            guard !purposes.isEmpty,
                let reason = OriginUsage().preferences(for: url, Download(response)).reason(against: purposes)
            else {
                let items = try await items(
                    of: answer, url, response, selectors, keepsNoindex: keepsNoindex, &summary)
                return (namesRecords ? RecordFields(of: answer, in: source).added(to: items) : items, summary)
            }
            summary.warningTable.add(
                .usageReserved(url, reason: reason, remedy: "ask the publishers for permission"))
        case .unreadable(let reason):
            summary.missing += 1
            let url = (answer.record.url ?? "").debugDescription
            let file = source.name.debugDescription
            summary.note("\(file), byte \(answer.place.offset): skipped \(url): \(reason)")
        }
        return (ItemBatch(), summary)
    }

    /// Passes an archived response to its step, and returns the items.
    private func items(
        of answer: ArchivedAnswers.Answer, _ url: WebURL, _ stored: OwnedAnswer, _ selectors: SelectorWatch,
        keepsNoindex: Bool, _ summary: inout Summary
    ) async throws(OutputFailure) -> ItemBatch {
        let facts = answer.facts ?? ArchivedFacts()
        var turn: ArchivedFacts.Turn = answer.facts?.turn ?? (200..<300 ~= stored.status ? .parse : .status)
        let own = facts.module == module.name ? module.nodeIndex(NodeKey(stringLiteral: facts.node)) : nil
        let nodeIndex = own ?? othersNode
        let node = module.nodes[nodeIndex]
        var owned = stored
        if answer.facts != nil { owned.isTruncated = facts.isTruncated || answer.isCut }
        if let wireBytes = facts.wireBytes { owned.wireBytes = wireBytes }
        var request = Request(url)
        // An archive has the URL that was sent, and the crawl's items had its key.
        if answer.facts != nil { request.move(to: url) }
        if !facts.notes.isEmpty { request.metaAndNotes = facts.notes }
        var pending = PendingRequest(request: request, moduleIndex: 0, nodeIndex: nodeIndex)
        pending.parent = facts.parent.flatMap { try? WebURL($0) }
        pending.redirectChain = facts.redirectChain.compactMap { try? WebURL($0) }
        let begunAt = answer.record.field("WARC-Date").flatMap(WallClockInstant.init(archived:))
        let fetchedAt = WallClockInstant(
            milliseconds: (begunAt?.milliseconds ?? 0) + Int64(facts.fetchMs))
        var response = Response(
            Download(owned), pending: pending, depth: facts.depth, fetchMs: facts.fetchMs,
            fetchedAt: fetchedAt, robotsPolicy: policy(answer.crawl))
        response.failure = facts.failure
        response.expectsTree = turn == .parse && node.traits.contains(.readsTree)
        if module.listsPages, response.failure == nil {
            let reading = ResponseReading(response, nodeIndex == 0 ? module.policies : [])
            if response.adopt(reading, in: module) { turn = .status }
            if let warning = reading.standIn?.warning(for: url) { summary.warningTable.add(warning) }
        }
        var context = ParseContext(
            run: run, module: module.name, node: node.key, depth: facts.depth, parent: pending.parent,
            redirectChain: pending.redirectChain, at: fetchedAt, fetchMs: facts.fetchMs, moduleCache: cache,
            selectorWatch: module.listsPages ? selectors : nil)
        context.notes[flag: .keepsNoindex] = keepsNoindex
        summary.pages += 1
        do {
            let output =
                turn == .parse
                ? try await node.parse(response, context) : try await node.handleStatus(response, context)
            if let fault = response.extractionFault { throw fault }
            summary.warningTable.add(contentsOf: output.warnings + response.extractionWarnings)
            summary.items += output.items.count
            summary.dropped += output.skips[.dropped] ?? 0
            summary.noindex += output.skips[.noindex] ?? 0
            return output.items
        } catch let failure as OutputFailure {
            throw failure
        } catch {
            summary.failed += 1
            summary.note("\(url.href): the module failed: \(error)")
            return ItemBatch()
        }
    }

    /// The archived crawl's policy for robots directives such as `noindex`.
    private func policy(_ crawl: [(name: String, value: String)]) -> PageRobotsPolicy {
        func value(_ name: String) -> String? { crawl.first { $0.name == name }?.value }
        return PageRobotsPolicy(
            obeysDirectives: value("robots") != RobotsMode.ignore.rawValue,
            productToken: RunPoliteness.productToken(of: value("http-header-user-agent") ?? "mocra"))
    }
}

extension CrawlWarning {
    fileprivate static func nothingSelected(example: String) -> CrawlWarning {
        CrawlWarning(
            "no_items", example: example,
            cause: "no selector matched on any page, so the rows lack all their fields",
            remedy: "try the selectors with mocra shell")
    }

    fileprivate static func revisitUnresolved(_ url: String?) -> CrawlWarning {
        CrawlWarning("revisit_unresolved", example: HumanText.printable(url ?? ""))
    }

    fileprivate static func replaySkipped(_ url: String?, module: String) -> CrawlWarning {
        CrawlWarning(
            "replay_skipped", subject: HumanText.printable(module, charactersMax: 80),
            example: HumanText.printable(url ?? ""))
    }
}
