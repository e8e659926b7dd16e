// What a lane tells of itself: counters, ledger, hosts, and what a person should hear of by name.

import MocraFastPath

extension CrawlLane {
    /// The lane's part of the run's progress. Complexity: O(hosts).
    func report() -> RunProgress {
        var progress = RunProgress()
        progress.counters = counters
        progress.ledger = frontier.ledger
        progress.skips = frontier.skips.merging(counters.skips) { $0 + $1 }
        progress.inFlight = inFlight
        meter.report(to: &progress, context)
        if !isStopping { progress.nextMs = frontier.readyAt.map { LoopInstant.now().milliseconds(to: $0) } }
        progress.trouble = trouble
        progress.outOfScope = outOfScope
        progress.hosts = frontier.hostsSeen
        surveyHosts()
        progress.longestHostMs = survey.longestMs
        progress.blocked = min(survey.blocked, progress.ledger.queued)
        progress.notices = notices
        progress.noticesLeftOut = noticesLeftOut
        progress.slowestHosts = hostTimings.slowest { frontier.hosts[$0].name }
        return progress
    }

    /// Once in five seconds: a live line asks five times a second, and hosts may be millions.
    private func surveyHosts() {
        let now = LoopInstant.now()
        guard now >= survey.until else { return }
        survey = (0, 0, now.advanced(byMs: 5_000))
        for index in frontier.hosts.indices {
            survey.longestMs = max(survey.longestMs, frontier.hosts[index].waitMs)
            if frontier.hosts[index].politeness.isBlocked(at: now) {
                survey.blocked += frontier.hosts[index].waitingCount
            }
        }
    }

    /// Whether the ledger balances, and agrees with what the frontier holds.
    func isLedgerRight() -> Bool {
        let ledger = frontier.ledger
        return ledger.isBalanced && ledger.queued + ledger.leased == frontier.requestsHeld
            && frontier.skips.values.reduce(0, +) == ledger.filtered
    }

    /// A node's own code failed.
    func countFault(_ kind: ErrorKind, module: Int, node: Int) {
        let module = context.modules[module]
        let place = NodePlace(module: module.name, node: module.nodes[node].key.name)
        meter.count(.moduleError(place, kind))
    }

    /// A page was answered for good.
    func count(_ record: FetchRecord) {
        // A durable run counts it with what became of it.
        guard context.durable == nil else { return }
        counters.count(record)
    }

    /// A URL, or an input of a node, ended with a failure.
    func count(_ kind: ErrorKind) {
        counters.errors[kind, default: 0] += 1
    }

    /// Something ended with a failure that no site may be to blame for: too many in a row end the run, or put
    /// the module aside where others go on.
    func weigh(_ kind: ErrorKind, module: Int) {
        if let stop = context.errorWatch.failed(kind, module: module) { heed(stop) }
    }

    /// A module keeps a thread for itself, as above.
    func weighThread(module: Int) {
        if let stop = context.errorWatch.keepsThread(module: module) { heed(stop) }
    }

    private func heed(_ stop: ErrorThresholdMachine.Stop) {
        guard stop.module != nil, context.modules.count > 1 else { return stopRun(.errors(stop)) }
        guard context.errorWatch.hold(stop) else { return }
        for peer in peers {
            context.coordinator.began()
            peer.lane.post {
                peer.assumeIsolated { $0.setAsideHeld() }
                peer.context.coordinator.ended()
            }
        }
    }

    /// A leased page, for those who listen.
    func eventPage(_ id: RequestID) -> CrawlEvent.Page {
        let entry = frontier.entry(id)
        let module = context.modules[entry.payload.moduleIndex]
        return CrawlEvent.Page(
            url: entry.url, module: module.name, node: module.nodes[entry.payload.nodeIndex].key,
            depth: entry.depth)
    }

    // MARK: Notices

    func note(url: String, kind: String, _ message: String) {
        guard notices.count < RunNotice.countMax else {
            noticesLeftOut += 1
            return
        }
        notices.append(RunNotice(url: url, kind: kind, message: message))
    }

    /// A URL that a person named was refused before it was fetched.
    func note(_ url: WebURL, skipped reason: SkipReason) {
        note(url: url.href, kind: reason.rawValue, reason.explanation)
    }

    /// A URL that a person named, or that one redirects to, was refused when it was found.
    func note(_ candidate: FrontierCandidate<PendingRequest>, filtered reason: SkipReason) {
        guard reason == .scope, let from = candidate.payload.redirectChain.last else {
            return note(candidate.url, skipped: reason)
        }
        note(
            url: from.href, kind: reason.rawValue,
            "it redirects to \(candidate.url.href), whose host is out of scope: use that URL as the seed,"
                + " or allow the host \(candidate.url.host)")
    }
}

extension ErrorThresholdMachine.Stop {
    /// What a person reads first of a run that ended so.
    func notice(_ limit: RunOutcome.Limit, _ modules: [CompiledModule]) -> RunNotice {
        var text = "\(self)"
        if let index = module { text = "module \"\(modules[index].name)\": " + text }
        return RunNotice(
            url: "", kind: limit.rawValue,
            message: text + "; its remaining work is queued: fix the errors below, then resume")
    }
}
