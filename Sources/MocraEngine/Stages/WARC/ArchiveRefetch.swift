import MocraFastPath

/// Fetches the pages of lost WARC parts again, for the archives alone.
///
/// They are subrequests: no step sees them, so no item or link repeats, and no budget or rank holds them up.
/// The job's exclusions and their hosts' robots.txt, delays and blocks still apply.
struct ArchiveRefetch: Sendable {
    private typealias Outcome = RefetchClient.Outcome

    private static let batchPages: Int = 10_000
    /// The hosts that are fetched at a time, each with one request.
    private static let hostsMax: Int = 64
    /// After this many pages in a row have failed, the rest of their host's batch is given up.
    private static let failuresMax: Int = 3

    let archive: RunArchive
    let uploads: ArchiveUploads
    let usage: UsageGate?
    let services: RunServices
    let context: FeatureContext

    private var store: FeatureStore { uploads.store }

    /// Settles the parts that earlier engines have left unconfirmed.
    func run(_ parts: [OutputPages]) async throws(EngineError) {
        // The lane has its peers and the operator's overrides once the store takes changes.
        try await waitForCommits()
        var count = 0
        for part in parts where !Task.isCancelled {
            do throws(SinkError) {
                if try await uploads.adopt(part) { continue }
            } catch {
                if Task.isCancelled { return }
                throw .sink(error)
            }
            var last: OutputPage?
            while !Task.isCancelled, case let pages = try await read(part, after: last), !pages.isEmpty {
                uploads.output.log(
                    "fetching \(HumanText.count(pages.count, "page")) again, whose WARC part node"
                        + " \(pages[0].node) has not uploaded")
                await refetch(pages, of: part)
                last = pages.last
                count += pages.count
            }
        }
        if count > 0 { try await waitForCommits() }
    }

    private func waitForCommits() async throws(EngineError) {
        do throws(StoreError) {
            try await store.waitForStart()
        } catch {
            throw .store(error)
        }
    }

    private func read(_ part: OutputPages, after last: OutputPage?) async throws(EngineError) -> [OutputPage]
    {
        guard await !services.isStopping() else { return [] }
        do throws(StoreError) {
            return try await BlockingPool.disk.run { [rows = store.rows] () throws(StoreError) in
                try part.read(after: last, limit: Self.batchPages, in: rows)
            }
        } catch {
            throw .store(error)
        }
    }

    private func refetch(_ pages: [OutputPage], of part: OutputPages) async {
        // A stored URL is valid.
        let hosts = Dictionary(grouping: pages) { String((try? WebURL($0.url))?.host ?? "") }
        await withTaskGroup(of: Void.self) { group in
            // The hosts with the most pages take longest, so they begin.
            for (index, own) in hosts.values.sorted(by: { $0.count > $1.count }).enumerated() {
                if index >= Self.hostsMax { await group.next() }
                group.addTask { await refetch(ofHost: own, part) }
            }
        }
    }

    private func refetch(ofHost pages: [OutputPage], _ part: OutputPages) async {
        var failures = 0
        for page in pages {
            let outcome =
                failures < Self.failuresMax ? await fetch(page) : .failed("its host keeps failing")
            var problem: String?
            switch outcome {
            case .interrupted: return
            case .fetched: failures = 0
            case .refused(let reason): problem = reason
            case .failed(let reason):
                problem = reason
                failures += 1
            }
            let warning = problem.map { CrawlWarning.archiveIncomplete(page, reason: $0) }
            if let problem { uploads.output.log("\(page.url) is missing from the archive: \(problem)") }
            var moved = page
            moved.node = uploads.output.node
            store.submit { [archive, uploads, moved] batch, effects in
                part.remove(page, &batch)
                if let warning { return effects.warnings.append(warning) }
                uploads.add(moved, to: archive.lastParts(on: uploads.output.disk), &batch)
            }
        }
    }

    /// Fetches a page, with retries.
    private func fetch(_ page: OutputPage) async -> Outcome {
        let candidate: QueueCandidate?
        do throws(StoreError) {
            candidate = try page.candidate(store.modules, in: store.rows)
        } catch {
            context.fail(.store(error))
            return .interrupted
        }
        guard let candidate else { return .refused("its request cannot be repeated") }
        let isArchived = Box<Bool>()
        let recorder = Subrequest.Recorder(page: candidate.payload.request) { [archive] download, request in
            let isSame = download.status == page.status && page.status != 304
            let turn: ArchivedFacts.Turn? = isSame ? page.turn : 200..<300 ~= download.status ? .parse : nil
            let writes = archive.add(download, for: request, refetchOf: candidate, turn: turn)
            isArchived.value = !writes.isEmpty
            return writes
        }
        let job = RefetchClient.Job(
            page: candidate.payload, depth: candidate.depth, earlierStatus: page.status, recorder: recorder
        ) { [bodies = BodyRules(context)] subrequest, host in
            bodies.setLimits(of: &subrequest.request, for: candidate.payload)
            subrequest.saver = bodies.saver(
                for: candidate.payload, saving: nil, isInScope: false, mayStream: nil, host: host)
        } prepare: {
            await loadUsage(of: candidate.payload, $0)
        }
        let outcome = await services.refetch(job)
        return outcome == .fetched && isArchived.value != true
            ? .refused("its publisher has reserved it") : outcome
    }

    /// Returns why the page's usage preferences are unknown, or nil.
    private func loadUsage(of page: PendingRequest, _ services: StageServices) async -> String? {
        guard let usage else { return nil }
        var requester = UsageFiles.Requester(services: services, page: page.request, module: page.moduleIndex)
        do throws(UsageFiles.Failure) {
            _ = try await usage.files.load(
                for: page.request.url, Array(Set(usage.purposes.joined())), &requester)
            return nil
        } catch {
            return "its usage preferences are unknown: \(error.cause.message)"
        }
    }
}

extension CrawlWarning {
    package static let archiveIncompleteCode: String = "archive_incomplete"

    /// Its subject is the node that was lost.
    static func archiveIncomplete(_ page: OutputPage, reason: String) -> CrawlWarning {
        CrawlWarning(archiveIncompleteCode, subject: page.node, example: "\(page.url): \(reason)")
    }
}
