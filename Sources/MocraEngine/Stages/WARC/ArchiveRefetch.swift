import MocraFastPath

/// Fetches the pages of lost WARC parts again, for the archives alone.
///
/// They are subrequests: no step sees them, so no item or link repeats, and no budget or rank holds them up.
/// Their hosts' robots.txt, delays and blocks still apply.
struct ArchiveRefetch: Sendable {
    private enum Outcome: Equatable {
        case archived
        /// The host has responded, or was not asked. The text is the reason.
        case refused(String)
        case failed(String)
        /// The engine is ending, and the page keeps its row.
        case interrupted
    }

    private static let batchPages: Int = 10_000
    /// The hosts that are fetched at a time, each with one request.
    private static let hostsMax: Int = 64
    /// The pauses between the attempts at one page.
    private static let retryPausesMs: [Int] = [1_000, 5_000, 25_000]
    /// The longest Retry-After or backoff of a host that an attempt waits for.
    private static let blockMsMax: Int = 600_000
    /// After this many pages in a row have failed, the rest of their host's batch is given up.
    private static let failuresMax: Int = 3

    let archive: RunArchive
    let uploads: ArchiveUploads
    let usage: UsageGate?
    let lane: CrawlLane
    let context: RunContext

    private var durable: DurableRun { uploads.durable }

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
            _ = try await durable.admit(to: 0, on: nil) { _, _ in FrontierStore.Admission() }
        } catch {
            throw .store(error)
        }
    }

    private func read(_ part: OutputPages, after last: OutputPage?) async throws(EngineError) -> [OutputPage]
    {
        guard await !lane.isStopping else { return [] }
        do throws(StoreError) {
            return try await BlockingPool.disk.run { [store = durable.frontier.store] () throws(StoreError) in
                try part.read(after: last, limit: Self.batchPages, in: store)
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
                group.addTask { await refetch(own, of: part, on: lane) }
            }
        }
    }

    /// Fetches the pages of one host.
    private func refetch(_ pages: [OutputPage], of part: OutputPages, on lane: isolated CrawlLane) async {
        var failures = 0
        for page in pages {
            let outcome =
                failures < Self.failuresMax ? await fetch(page, on: lane) : .failed("its host keeps failing")
            var problem: String?
            switch outcome {
            case .interrupted: return
            case .archived: failures = 0
            case .refused(let reason): problem = reason
            case .failed(let reason):
                problem = reason
                failures += 1
            }
            let warning = problem.map { CrawlWarning.archiveIncomplete(page, reason: $0) }
            if let problem { uploads.output.log("\(page.url) is missing from the archive: \(problem)") }
            var moved = page
            moved.node = uploads.output.node
            durable.submit { [uploads, moved] frontier, batch throws(StoreError) in
                part.remove(page, &batch)
                if let warning { frontier.warn(warning, &batch) } else { uploads.add(moved, &batch) }
            }
        }
    }

    /// Fetches a page, with retries.
    private func fetch(_ page: OutputPage, on lane: isolated CrawlLane) async -> Outcome {
        let candidate: FrontierStore.Candidate?
        do throws(StoreError) {
            candidate = try page.candidate(in: durable.frontier)
        } catch {
            context.coordinator.end(.failed(.store(error)))
            return .interrupted
        }
        guard let candidate else { return .refused("its request cannot be repeated") }
        var pausesMs = Self.retryPausesMs[...]
        while await enterModuleLimits(candidate.payload.moduleIndex, on: lane) {
            let outcome = await send(candidate, for: page, on: lane)
            context.modules[candidate.payload.moduleIndex].places?.leave()
            guard case .failed = outcome else { return outcome }
            if lane.isStopping { break }
            // An outage of our own network costs no attempt.
            guard let pauseMs = lane.reachability.outage == nil ? pausesMs.popFirst() : 1_000 else {
                return outcome
            }
            let host = lane.frontier.hostIndex(of: candidate.url)
            let blockMs = LoopInstant.now().milliseconds(to: lane.frontier.hosts[host].politeness.blockEnd)
            let waitMs = blockMs <= Self.blockMsMax ? max(pauseMs, blockMs) : pauseMs
            // A cancelled task has a lane that is stopping, which ends the loop.
            try? await Task.sleep(for: .milliseconds(waitMs))
        }
        return .interrupted
    }

    /// Waits for the module's rate limit and concurrency limit. False if the lane stops meanwhile.
    private func enterModuleLimits(_ module: Int, on lane: isolated CrawlLane) async -> Bool {
        var hasTurn = false
        while !hasTurn, !lane.isStopping {
            let now = LoopInstant.now()
            var until = now
            switch context.modules[module].pace?.turn(at: now) {
            case nil: hasTurn = true
            case .begin(let instant):
                until = instant
                hasTurn = true
            case .askAgain(let instant): until = instant
            }
            // A cancelled task has a lane that is stopping.
            if until > now { try? await Task.sleep(for: .nanoseconds(until.nanoseconds - now.nanoseconds)) }
        }
        guard !lane.isStopping else { return false }
        return await context.modules[module].places?.take() ?? true
    }

    private func send(_ candidate: FrontierStore.Candidate, for page: OutputPage, on lane: isolated CrawlLane)
        async -> Outcome
    {
        let pending = candidate.payload
        let url = pending.request.url
        if let usage {
            var requester = UsageFiles.Requester(
                services: StageServices(lane), page: pending.request, module: pending.moduleIndex)
            do throws(UsageFiles.Failure) {
                _ = try await usage.files.load(for: url, Array(Set(usage.purposes.joined())), &requester)
            } catch {
                return .failed("its usage preferences are unknown: \(error.cause.message)")
            }
        }
        // A recrawl makes no request conditional that has no place in the frontier.
        var subrequest = Subrequest(
            lane.requestBuilder.request(for: pending, isPaced: true), for: pending.request,
            of: pending.moduleIndex, .navigation)
        subrequest.obeysRobots = context.politeness.obeysRobots(pending)
        let isArchived = Box<Bool>()
        subrequest.recorder = Subrequest.Recorder(page: pending.request) { [archive] download, request in
            let isSame = download.status == page.status && page.status != 304
            let turn: ArchivedFacts.Turn? = isSame ? page.turn : 200..<300 ~= download.status ? .parse : nil
            let writes = archive.add(download, for: request, refetchOf: candidate, turn: turn)
            isArchived.value = !writes.isEmpty
            return writes
        }
        do throws(FetchError) {
            let answer = try await SubrequestClient.fetch(subrequest, from: lane)
            // Behind proxies all hosts would seem to be at one address.
            if context.fetchRouter.proxies(of: pending.moduleIndex) == nil {
                lane.frontier.found(lane.frontier.hostIndex(of: url), at: answer.remoteAddress)
            }
            guard answer.status == page.status || 200..<300 ~= answer.status else {
                let reason = "it now has status \(answer.status)"
                return ErrorKind(status: answer.status)?.isTransient == true
                    ? .failed(reason) : .refused(reason)
            }
            return isArchived.value == true ? .archived : .refused("its publisher has reserved it")
        } catch {
            if error.kind == .cancelled { return .interrupted }
            return error.isRetryable ? .failed(error.message) : .refused(error.message)
        }
    }
}

extension CrawlWarning {
    package static let archiveIncompleteCode: String = "archive_incomplete"

    /// Its subject is the node that was lost.
    fileprivate static func archiveIncomplete(_ page: OutputPage, reason: String) -> CrawlWarning {
        CrawlWarning(
            code: archiveIncompleteCode, subject: page.node, example: "\(page.url): \(reason)",
            cause: "the node has not uploaded the WARC records of these pages, and they could not be fetched"
                + " again",
            remedy: "start the node with its data directory, or see the other nodes' logs for the URLs")
    }
}
