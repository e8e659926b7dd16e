// A module gets the answers that an archive has, as if they had just come, and its items go to sinks.
// Must not know the network: requests that the module makes lead nowhere.

import MocraFastPath

/// Asks a module again about pages that were fetched before.
///
/// Of a URL that is there several times the last answer counts: a crawl that went on after a crash made its
/// item of that one. Archives of others work too; what they do not say (depth, parent) is 0 and nothing.
///
/// ```swift
/// let replay = try ArchiveReplay(SiteModule(starts: []))
/// let summary = try await replay.run(["pages.warc.gz"], to: [JSONLinesSink(path: "items.jsonl")])
/// ```
public struct ArchiveReplay: Sendable {
    /// What came of an archive.
    public struct Summary: Sendable, Equatable {
        /// Answers that the module was given.
        public var pages = 0
        public var items = 0
        /// Answers whose body is neither here nor can be unpacked.
        public var missing = 0
        /// Pages with which the module failed.
        public var failed = 0
        /// What is to be told of both and of files that break off; the first ones.
        public var notices: [String] = []

        /// What the module reported, such as values that failed to convert.
        public var warnings: [CrawlWarning] { warningTable.sorted }
        fileprivate var warningTable = WarningTable()

        public init() {}

        fileprivate mutating func note(_ text: String) {
            if notices.count < 10 { notices.append(text) }
        }
    }

    /// What a first pass finds out: answers are counted over all files.
    private struct Survey {
        var lastAnswers: [URLFingerprint: Int] = [:]
        /// Records to which others refer for their body.
        var originals: Set<String> = []
        /// Whether pages are there that this module was asked about. It is then not asked about others.
        var hasOwnPages = false
    }

    private let module: CompiledModule
    /// The node that reads pages of other crawls.
    private var othersNode = 0
    private let run = RunIdentifier(high: 0, low: 0)

    /// Errors: `EngineError.module`.
    public init<M: Module>(_ module: M) throws(EngineError) {
        do {
            self.module = try CompiledModule(module)
        } catch {
            throw .module(error)
        }
    }

    /// Errors: as above.
    public init(_ module: DeclaredModule) throws(EngineError) {
        do {
            self.module = try CompiledModule(module.parts)
        } catch {
            throw .module(error)
        }
    }

    /// Lets that node read the pages of other crawls, whose archives do not say which one is to: the first
    /// does otherwise. False: there is no such node.
    public mutating func readOthers(by node: NodeKey) -> Bool {
        guard let index = module.nodeIndex(node) else { return false }
        othersNode = index
        return true
    }

    /// Whether a file begins as an archive does.
    ///
    /// Errors: `WARCError`.
    public static func check(_ path: String) throws(WARCError) {
        var reader = try WARCReader(path: path, blockBytesMax: 0)
        _ = try reader.next()
    }

    /// Reads the archives, in order, and closes the sinks.
    ///
    /// Errors: `WARCError` for a file that is no archive, `SinkError`. Memory: a page, and some bytes a URL.
    public func run(_ paths: [String], to sinks: [any Sink]) async throws -> Summary {
        let survey = try survey(paths)
        var summary = Summary()
        var places: [String: (path: String, offset: Int)] = [:]
        var number = 0
        for path in paths {
            var answers = try ArchivedAnswers(path: path, blockBytesMax: 1 << 30)
            while let answer = try answers.next() {
                number += 1
                if let id = answer.record.field("WARC-Record-ID"), survey.originals.contains(id) {
                    places[id] = (answer.path, answer.offset)
                }
                guard let turn = turn(of: answer), let identity = identity(of: answer),
                    survey.lastAnswers[identity] == number,
                    !survey.hasOwnPages || answer.facts?.module == module.name
                else { continue }
                let original = answer.record.field("WARC-Refers-To").flatMap { places[$0] }
                guard let items = try await items(of: answer, turn, original, &summary) else {
                    summary.missing += 1
                    summary.note("\(answer.record.url ?? "a page"): its body is not here")
                    continue
                }
                for sink in sinks where !items.isEmpty { try await sink.write(items) }
            }
            if let truncation = answers.truncation { summary.note(truncation.description) }
        }
        for sink in sinks { try await sink.close() }
        return summary
    }

    private func survey(_ paths: [String]) throws(WARCError) -> Survey {
        var survey = Survey()
        var number = 0
        for path in paths {
            // Bodies are not looked at.
            var answers = try ArchivedAnswers(path: path, blockBytesMax: 64 << 10)
            while let answer = try answers.next() {
                number += 1
                if let id = answer.record.field("WARC-Refers-To") { survey.originals.insert(id) }
                guard turn(of: answer) != nil, let identity = identity(of: answer) else { continue }
                survey.lastAnswers[identity] = number
                if answer.facts?.module == module.name { survey.hasOwnPages = true }
            }
        }
        return survey
    }

    /// What a node is to make of an answer; nil where the crawl made nothing of it either.
    private func turn(of answer: ArchivedAnswers.Answer) -> ArchivedFacts.Turn? {
        if let facts = answer.facts { return facts.turn }
        guard let head = HTTPHead.read(answer.record.block) else { return nil }
        // A crawler's own errand is no page.
        if answer.record.url?.hasSuffix("/robots.txt") ?? true { return nil }
        return 200..<300 ~= head.status ? .parse : .status
    }

    private func identity(of answer: ArchivedAnswers.Answer) -> URLFingerprint? {
        guard let url = answer.record.url else { return nil }
        let facts = answer.facts
        return URLFingerprint(Array("\(facts?.module ?? "") \(facts?.node ?? "") \(url)".utf8).span)
    }

    // MARK: One page

    /// What the node makes of the answer; nil where a part of that is missing.
    private func items(
        of answer: ArchivedAnswers.Answer, _ turn: ArchivedFacts.Turn,
        _ original: (path: String, offset: Int)?, _ summary: inout Summary
    ) async throws -> ItemBatch? {
        let facts = answer.facts ?? ArchivedFacts()
        guard let url = answer.record.url.flatMap({ try? WebURL($0) }),
            let head = HTTPHead.read(answer.record.block), let body = try body(of: answer, head, original)
        else { return nil }
        let own = facts.module == module.name ? module.nodeIndex(NodeKey(stringLiteral: facts.node)) : nil
        let nodeIndex = own ?? othersNode
        let node = module.nodes[nodeIndex]
        var owned = OwnedAnswer(
            status: head.status,
            headers: HTTPHead.asReceived(head.fields).map { HeaderField($0.name, $0.value) }, body: body)
        owned.isTruncated = facts.isTruncated
        if let wireBytes = facts.wireBytes { owned.wireBytes = wireBytes }
        var request = Request(url)
        if !facts.notes.isEmpty { request.meta = facts.notes }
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
        let context = ParseContext(
            run: run, module: module.name, node: node.key, depth: facts.depth, parent: pending.parent,
            redirectChain: pending.redirectChain, at: fetchedAt, fetchMs: facts.fetchMs)
        summary.pages += 1
        do {
            let output =
                turn == .parse
                ? try await node.parse(response, context) : try await node.handleStatus(response, context)
            if let fault = response.extractionFault { throw fault }
            summary.warningTable.add(contentsOf: output.warnings + response.extractionWarnings)
            summary.items += output.items.count
            return output.items
        } catch {
            summary.failed += 1
            summary.note("\(url.href): the module failed: \(error)")
            return ItemBatch()
        }
    }

    private func body(
        of answer: ArchivedAnswers.Answer, _ head: HTTPHead.Parsed, _ original: (path: String, offset: Int)?
    ) throws(WARCError) -> [UInt8]? {
        guard answer.record.kind == .revisit else { return head.body(in: answer.record.block) }
        guard let original else { return nil }
        var reader = try WARCReader(path: original.path, from: original.offset)
        guard let record = try reader.next()?.record, let head = HTTPHead.read(record.block) else {
            return nil
        }
        return head.body(in: record.block)
    }

    /// What the crawl did about pages that do not want to be indexed.
    private func policy(_ crawl: [(name: String, value: String)]) -> PageRobotsPolicy {
        func value(_ name: String) -> String? { crawl.first { $0.name == name }?.value }
        return PageRobotsPolicy(
            obeysDirectives: value("robots") != RobotsMode.ignore.rawValue,
            productToken: RunContext.productToken(of: value("http-header-user-agent") ?? "mocra"))
    }
}
