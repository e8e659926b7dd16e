import MocraFastPath

/// One module's pass over its history: the constants that all its comparisons use.
struct HistoryPass: Sendable {
    /// How long a page that cannot be read holds removals back, and how long a removal is remembered.
    static let horizonMs: Int64 = 30 * 86_400_000
    /// The fields of a site crawl's items that say how a page was fetched, or vary with its surroundings.
    private static let siteNoise: [String] =
        [
            "redirect_chain", "depth", "parent", "bytes", "wire_bytes", "links", "message", "fetch_ms",
            "fetched_at", SiteFeatures.languageField, PageContent.leftOutField,
        ] + PageMetadata.fieldNames
    /// The fields for which `PageReading.digest` stands in.
    private static let siteContent: [String] = ["content_hash"] + ContentFormat.all.map(\.description)

    let module: CompiledModule
    let reader: HistoryReader
    /// The header as this pass has written it.
    let header: HistoryHeader
    /// A digest of what decides which URLs the pass reaches.
    let scope: UInt64
    /// Whether the run reads only a part of the module's pages, and so may remove nothing.
    let isPartial: Bool
    /// Whether the operator has confirmed removals that would be withheld.
    let confirmsRemovals: Bool
    /// `RestoreRow.openedAt`, or 0.
    let restoredAt: Int64
    /// Nil if the run has no upsert table.
    let writer: TableWriter?
    /// Set for a continuous run.
    let revisits: RevisitMachine?
    /// That of `revisits`, or else that of passes.
    let machine: RevisitMachine
    var plan: PassPlan = PassPlan()
    /// Set once the pass has been planned.
    var schedule: Schedule?
    /// Whether the shard of a continuous run may move to a node that knows no grades of the schedule.
    var filesByTime: Bool = false
    /// Whether the history had no rows when this process opened it, and the pass visits no page twice.
    var isFirst: Bool = false
    /// A digest of what decides which links the pass follows. A pass that skips pages cannot see theirs.
    var linkScope: UInt64 = 0
    /// A digest of the rule for links that act, which decides what a trail holds. 0 if it does not apply.
    var actionRule: UInt64 = 0
    /// Set for a site crawl, whose history may know such links from a pass without credentials.
    var actionLinks: ActionLinks?
    /// Whether the result must be what a new crawl for documents would give, so that a page that turns into
    /// a copy is removed, and files without an item are deleted.
    var wantsDocuments: Bool = false
    /// Whether the history keeps the `DocumentText` of each page with an item.
    var keepsTexts: Bool = false
    var markdown: MarkdownDirectory?
    /// Whether a crawl for documents must read the unchanged pages too, because an output needs them.
    var needsAllPages: Bool = false
    /// Separates the keys of accounts and modules.
    private let salt: URLFingerprint
    /// By step.
    private let keyNames: [[ArraySlice<UInt8>]?]
    /// The members of a site crawl's items that do not count. A selected field may have any name.
    private let ignoredNames: Set<String>
    private let rules: ComparisonRules

    init(
        _ module: CompiledModule, account: String, _ reader: HistoryReader, _ header: HistoryHeader,
        scope: UInt64, isPartial: Bool, confirmsRemovals: Bool, restoredAt: Int64, writer: TableWriter? = nil
    ) {
        (self.restoredAt, self.writer) = (restoredAt, writer)
        self.module = module
        self.reader = reader
        self.header = header
        self.scope = scope
        self.isPartial = isPartial
        self.confirmsRemovals = confirmsRemovals
        revisits = module.changes?.revisit.map { RevisitMachine($0) }
        machine = revisits ?? RevisitMachine()
        salt = HistoryKeys.hash("\(module.name)/\(account)")
        keyNames = module.nodes.map { node in
            (node.itemKey ?? module.itemKey).flatMap { $0.isEmpty ? nil : $0.map(ChangeItem.quoted) }
        }
        var noise = Self.siteNoise + Self.siteContent + (module.changes?.ignoredFields ?? [])
        if module.has(.answersInputs) { noise += ListStep.inputFieldNames }
        if module.nodes.contains(where: { $0.rules?.saving?.fillsShards == true }) {
            // Each pass may put the same file in another shard.
            noise += SavedFile.sampleFieldNames + ["path"]
        }
        ignoredNames = module.listsPages ? Set(noise).subtracting(module.selectedFields) : []
        rules = module.changes?.rules ?? ComparisonRules()
    }

    var keys: HistoryKeys { reader.keys }
    var stamp: Int64 { header.stamp }

    /// The time that rows record. It stands still during a pass that is not continuous.
    var now: Int64 { revisits == nil ? stamp : max(stamp, WallClockInstant.now().milliseconds) }

    /// Whether an item that was emitted at this time may not have reached the sinks.
    func isUndelivered(_ sentAt: Int64) -> Bool { header.undelivered.contains { $0.contains(sentAt) } }

    // MARK: Identities

    /// A request's id in the history. Unlike its identity in a run, it ignores the work that led to it.
    ///
    /// - Parameter step: Nil in a site crawl, where any step may get to a URL first.
    static func id(of request: Request, step: String?) -> HistoryKeys.ID {
        var request = request
        request.work = nil
        var hash = request.identity(namespace: step.map { HistoryKeys.hash($0).high } ?? 0)
        if let page = request.notes[DeclaredFiles.pageNote] {
            hash = hash.mixed(with: HistoryKeys.hash(page))
        }
        return HistoryKeys.ID(host: KeyLayout.sharded.hostKey(of: request.url), hash: hash)
    }

    func id(of request: Request, step: Int) -> HistoryKeys.ID {
        // An input of a list has one id, wherever it redirects to and whichever line it is on.
        if let input = ListInput(request) {
            return HistoryKeys.ID(
                host: KeyLayout.sharded.hostKey(of: input.url), hash: HistoryKeys.hash(input.textJSON))
        }
        let id = Self.id(of: request, step: module.listsPages ? nil : module.nodes[step].key.name)
        guard let number = request.notes[PaginationHistory.numberNote] else { return id }
        // The pages of a list that the session holds, or that a button turns, may all have one request.
        if request.has(.holdsSession) || !request.isSafe { return id.mixed(withNumber: number) }
        return id.asStored(nearNumber: number, in: reader)
    }

    func inputDigest(of page: PendingRequest) -> UInt64 {
        var digest = header.definition ^ module.stepIdentities[page.nodeIndex].low ^ actionRule
        // A page that an ordinary pass has read has no stored text or coverage.
        // The number is that of the rules for views and copies.
        if wantsDocuments { digest = ~digest &+ 1 }
        // An input's validators are only for the URL that sent them.
        if module.has(.answersInputs) { return digest &+ page.request.url.fingerprint.low }
        for (name, value) in page.request.metaAndNotes where name != RepeatedRequest.note.key.storedName {
            digest &+= HistoryKeys.hash("\(name)\0\(value)").low
        }
        for field in page.request.headers {
            digest &+= HistoryKeys.hash("\(field.name)\0\(field.value)").high
        }
        return digest
    }

    /// Identifies a page's items: by their `item_key` and host, or else by their page and position.
    func items(
        of output: NodeOutput, on page: HistoryKeys.ID, step: Int, _ warnings: inout [CrawlWarning],
        url: WebURL
    ) -> [PageVisit.Item] {
        var position = 0
        return output.items.splitLines.map { slice in
            let line = Array(slice)
            let item = ChangeItem(line)
            let key = keyNames[step].flatMap(item.key)
            let hash: URLFingerprint
            if let key {
                hash = key.mixed(with: URLFingerprint(high: page.host, low: module.stepIdentities[step].low))
                    .mixed(with: salt)
            } else {
                if keyNames[step] != nil { warnings.append(.itemKeyMissing(url, module: module.name)) }
                hash = self.key(ofItemAt: position, on: page)
                position += 1
            }
            let (own, reading) = (self.hash(of: line, item), output.notes[.reading])
            return PageVisit.Item(
                key: hash, isKeyed: key != nil,
                digest: ItemDigest.of(hash: own &+ (module.listsPages ? reading?.digest ?? 0 : 0)),
                line: line, members: item, bodyDigest: reading?.bodyDigest ?? 0,
                strictDigest: reading?.strictDigest.map { own &+ $0 },
                formerDigest: reading?.formerDigest.map { own &+ $0 })
        }
    }

    /// The key of an item that has no `item_key`.
    func key(ofItemAt position: Int, on page: HistoryKeys.ID) -> URLFingerprint {
        page.hash.mixed(with: URLFingerprint(high: 0, low: UInt64(position))).mixed(with: salt)
    }

    /// Whether an item is no change from its stored version.
    func isSame(_ stored: ItemRow, _ found: PageVisit.Item) -> Bool {
        if ItemDigest.haveSameHash(stored.digest, found.digest) { return true }
        guard module.listsPages else {
            return rules.digest(ofItem: stored.json, ignoring: [])
                == rules.digest(ofItem: found.line, ignoring: [])
        }
        for case let digest? in [found.strictDigest, found.formerDigest]
        where ItemDigest.haveSameHash(stored.digest, digest) {
            return true
        }
        guard ItemDigest.isFromOtherVersion(stored.digest) else { return false }
        // Version 0.2 hashed the members as they are written.
        let noise = Self.siteNoise.filter(ignoredNames.contains).map(ChangeItem.quoted)
        return stored.digest == found.members.digest(ignoring: noise) &+ found.bodyDigest
    }

    /// An item's hash. The comparison rules apply here only in a site crawl: other modules store the item
    /// itself, so `isSame` applies the rules when the hashes differ.
    private func hash(of line: [UInt8], _ item: ChangeItem) -> UInt64 {
        guard module.listsPages else { return item.digest(ignoring: []) }
        return rules.digest(ofItem: line, ignoring: ignoredNames)
    }

    /// Deletes the file that a page's stored item names, if the page's new item has another file or none.
    func deleteFormerFile(of item: PageVisit.Item, host: UInt64, url: WebURL) async throws {
        guard wantsDocuments, let markdown,
            let stored: ItemRow = try reader.row(keys.row(.item, HistoryKeys.ID(host: host, hash: item.key))),
            case let former = MarkdownFile.path(inItem: stored.json) ?? MarkdownFile.usualPath(of: url),
            former != MarkdownFile.path(inItem: item.line)
        else { return }
        try await markdown.delete(former, of: url)
    }

    // MARK: Conditional requests

    /// The validators to send for a page, if its stored trail can stand in for its content.
    func validators(for page: PendingRequest) throws(StoreError) -> Validators? {
        guard !isFirst, page.fallsBackFor == 0, !needsAllPages, Self.mayBeConditional(page.request),
            let row = try reader.page(id(of: page.request, step: page.nodeIndex)), !row.validators.isEmpty,
            row.inputDigest == inputDigest(of: page), !isUndelivered(row.sentAt), row.readAt >= restoredAt
        else { return nil }
        return row.validators
    }

    static func mayBeConditional(_ request: Request) -> Bool {
        request.method == "GET" && request.render == nil && request.downloader == nil
            && !request.has(.holdsSession) && !request.has(.login) && !Validators.areSet(in: request)
    }
}
