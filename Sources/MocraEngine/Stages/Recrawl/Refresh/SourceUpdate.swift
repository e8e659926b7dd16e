import MocraFastPath

/// Reads a host's change sources once in a pass, and applies what they name to the history and the frontier.
///
/// Errors: `StoreError`, or `CancellationError` if the run stops. Nothing is skipped until the last commit,
/// so a resume can start over.
struct SourceUpdate: Sendable {
    /// What the history has of one source.
    private struct Pages {
        var count: Int = 0
        var subjects: Set<UInt64> = []
        var groups: Set<Int> = [0]
    }

    /// Bounds the memory of a reading.
    private static let requestsMax: Int = 1_000

    let sweeper: HistorySweeper
    /// A page of the host.
    let url: WebURL
    let host: UInt64
    let lane: StageServices
    let readTimes: SharedRecentTable<LoopInstant>

    private var pass: HistoryPass { sweeper.pass }

    /// - Parameter isStored: Whether only the history names it, so that it is dropped if no page does.
    func read(_ stored: SourceRow, isStored: Bool) async throws {
        guard stored.passStamp != pass.stamp, let api = try? WebURL(stored.api),
            let kind = Profile.ChangeSource.Kind(rawValue: stored.kind)
        else { return }
        let key = pass.keys.row(.source, SourceRow.id(stored.key, host: host))
        let pages = try await pages(of: stored.key)
        guard pages.count > 0 || !isStored else { return try await commit { $0.delete(key) } }
        let isFull = stored.scope != pass.linkScope || pass.needsAllPages || pass.confirmsRemovals
        // More requests than pages would cost more than a full pass.
        var reading = SourceReading(
            since: isFull ? nil : stored.position, fullPassAt: stored.fullPassAt,
            requestsMax: min(max(1, pages.count), Self.requestsMax), fetch: { try await fetch($0) })
        var reason: String?
        do {
            try await kind.source.read(api, route: stored.route, into: &reading)
            reason = reading.fullPassReason
        } catch let fault as SourceFault {
            reason = "the list of changes " + fault.reason
        }
        // A page that is fetched after this has every change of that second.
        if reading.hasUnsettledChange { try await Task.sleep(for: .seconds(1)) }
        readTimes.update(stored.key, default: .now()) { $0 = .now() }
        var row = stored
        row.passStamp = pass.stamp
        row.next = reading.position
        row.skipsPages = reading.since != nil && reason == nil
        var result = HistoryResult()
        result.warnings = reason.map { [.fullPass(api, because: $0)] } ?? []
        if row.skipsPages {
            let nominated = try nominate(&reading, known: pages, api: api)
            result.counts.unchanged = try await markChanged(reading, source: stored.key)
            for start in stride(from: 0, to: nominated.count, by: 256) {
                _ = try await sweeper.services.enqueue(Array(nominated[start...].prefix(256)), again: false)
            }
        }
        try await sweeper.recrawl.commit(host: String(url.host), pass) { [row, result] rows in
            rows.put(key, row)
            return result
        }
    }

    private func fetch(_ url: WebURL) async throws -> OwnedAnswer {
        guard sweeper.context.stopCause == nil else { throw CancellationError() }
        let page = PendingRequest(
            request: Request(url), moduleIndex: sweeper.module, nodeIndex: 0, parent: self.url)
        do throws(FetchError) {
            return try await lane.navigate(to: page)
        } catch {
            guard sweeper.context.stopCause == nil, !sweeper.context.hasEnded else {
                throw CancellationError()
            }
            throw SourceFault("could not be fetched: \(error.message)")
        }
    }

    private func pages(of source: UInt64) async throws -> Pages {
        var pages = Pages()
        try await pass.reader.forEachChunk(.page, of: host, as: PageRow.self) { rows in
            for (_, page) in rows {
                guard let coverage = page.coverage, coverage.source == source else { continue }
                pages.count += 1
                if pages.subjects.count < 100 * Self.requestsMax { pages.subjects.insert(coverage.subject) }
                if page.itemCount > 0 { pages.groups.insert(coverage.group) }
            }
        }
        return pages
    }

    /// Returns the requests for new pages and for the new URLs of known ones, which count as changed.
    ///
    /// The source may list kinds of pages that the crawl leaves out, so a new one must be of a known kind.
    private func nominate(_ reading: inout SourceReading, known: Pages, api: WebURL) throws
        -> [(page: PendingRequest, depth: Int)]
    {
        var pages: [(page: PendingRequest, depth: Int)] = []
        for entry in reading.entries {
            let isKnown = known.subjects.contains(entry.subject)
            guard isKnown || entry.isNominated && known.groups.contains(entry.group) else { continue }
            let request = Request(entry.url.canonicalized())
            guard try pass.reader.page(pass.id(of: request, step: 0))?.coverage?.subject != entry.subject
            else {
                continue
            }
            reading.changed.insert(entry.subject)
            // Under a depth limit, only links and redirects can tell whether the page is within it.
            guard sweeper.context.limits.frontier.maxDepth == nil else { continue }
            pages.append(
                (PendingRequest(request: request, moduleIndex: sweeper.module, nodeIndex: 0, parent: api), 1))
        }
        return pages
    }

    /// Marks the pages that the source has named. Returns the number of items that the pass will skip.
    private func markChanged(_ reading: SourceReading, source: UInt64) async throws -> Int {
        var skipped = 0
        let sources = RefreshedSources(keys: [source])
        try await pass.reader.forEachChunk(.page, of: host, as: PageRow.self) { rows in
            var edits: [(id: HistoryKeys.ID, isNamed: Bool, version: Int64?)] = []
            for (id, page) in rows where page.triedAt < pass.stamp {
                guard let coverage = page.coverage, coverage.source == source else { continue }
                let isNamed = reading.names(coverage, hasItem: page.itemCount > 0)
                let version = coverage.showsVersion ? nil : reading.versions[coverage.subject]?.number
                if isNamed || version ?? coverage.version != coverage.version {
                    edits.append((id, isNamed, version))
                }
                if !isNamed, sources.vouch(for: page, id, pass) { skipped += page.itemCount }
            }
            guard !edits.isEmpty else { return }
            try await commit { [edits] rows throws(StoreError) in
                var filer = try PageFiler(host: host, pass, rows)
                for (id, isNamed, version) in edits {
                    guard var page: PageRow = try rows.row(pass.keys.row(.page, id)) else { continue }
                    if let version { page.coverage?.version = version }
                    if isNamed {
                        let hasItem = page.itemCount > 0
                        page.coverage?.isCurrent = false
                        page.coverage?.isAwaited = hasItem
                        filer.expedite(&page, id, isStale: true)
                    }
                    rows.put(pass.keys.row(.page, id), page)
                }
                try filer.save()
            }
        }
        return skipped
    }

    private func commit(_ edit: @escaping @Sendable (HistoryWriter) throws(StoreError) -> Void) async throws {
        try await sweeper.recrawl.commit(host: String(url.host), pass) { rows throws(StoreError) in
            try edit(rows)
            return HistoryResult()
        }
    }
}

extension HistorySweeper {
    /// Moves the change sources to where this pass has found them, unless it has left URLs unfetched.
    func advanceSources() async throws {
        guard pass.wantsDocuments, await hasFetchedAll() else { return }
        try await forEachHost { host in
            var changes = StoreBatch()
            for var source in try pass.sources(of: host) where source.passStamp == pass.stamp {
                source.advance(scope: pass.linkScope)
                changes.put(
                    HistoryKeys.table, pass.keys.row(.source, SourceRow.id(source.key, host: host)),
                    source.bytes)
            }
            guard !changes.isEmpty else { return }
            try await recrawl.store.write { [changes] in $0.append(unprefixed: changes) }
        }
    }
}
