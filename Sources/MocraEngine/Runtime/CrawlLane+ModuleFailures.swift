import MocraFastPath

/// What becomes of a page whose step threw or did not return.
extension CrawlLane {
    /// A module threw: the page is fetched once more, and then given up.
    func moduleFailed(_ id: RequestID, _ error: any Error, _ record: FetchRecord) async {
        let pending = frontier.entry(id).payload
        statistics.countModuleError(.parse, context.modules[pending.moduleIndex], node: pending.nodeIndex)
        if context.archive != nil, await !isArchived(id) { return }
        let decision = decideOnModule(id, .parse, at: .now())
        let failure = FetchFailure(kind: .parse, message: "\(error)", isRetryable: false)
        let record = FetchRecord(failure, of: record)
        if decision.alert, decision.step != .end(.deadLetter) {
            alert(frontier.entry(id).url, .parse, failure.message)
        }
        switch decision.step {
        case .retry(let afterMs, _):
            retry(id, record, at: .now(), afterMs: afterMs, after: .module)
        case .end(.item) where !isAskedForInputs(id): await end(id, failure, record)
        case .end, .wait: bury(id, .parse, "\(error)", record)
        }
    }

    /// What the policy says of a page with which its module failed.
    private func decideOnModule(_ id: RequestID, _ kind: ErrorKind, at now: LoopInstant)
        -> ErrorPolicy.Decision
    {
        let entry = frontier.entry(id)
        var facts = FailureFacts(kind)
        facts.phase = .parse
        facts.host = String(entry.url.host)
        facts.retriesSoFar = entry.moduleRetries
        facts.requestLimit = entry.payload.request.maxRetries
        return answers.errors.failed(facts, random: random.next(), at: now)
    }

    /// Goes on with what a module has not given back in its time: again later, and then no more.
    func takeBack(_ call: ModuleCall) {
        let timeout = HumanText.duration(ms: context.limits.moduleTimeoutMs)
        let message =
            "it did not return within \(timeout): limit what it waits for, or raise crawler.module_locker_ttl"
        switch call {
        case .input(let input, _):
            if isClosing { return }
            inputFailed(input, .hang, message)
        case .login(let id): loginFailed(id, message)
        case .failure(let id, let record, _):
            if isClosing { return frontier.putBack(id) }
            bury(id, .hang, message, record)
        case .page(let id, let record, _, _):
            if isClosing { return frontier.putBack(id) }
            let now = LoopInstant.now()
            let decision = decideOnModule(id, .hang, at: now)
            guard case .retry(let afterMs, _) = decision.step else { return bury(id, .hang, message, record) }
            if decision.alert { alert(frontier.entry(id).url, .hang, message) }
            let failure = FetchFailure(kind: .hang, message: message, isRetryable: false)
            retry(id, FetchRecord(failure, of: record), at: now, afterMs: afterMs, after: .module)
        }
    }

    func bury(_ id: RequestID, _ kind: ErrorKind, _ reason: String, _ record: FetchRecord) {
        let pending = frontier.entry(id).payload
        let module = context.modules[pending.moduleIndex]
        let message = "module \"\(module.name)\", step \"\(module.nodes[pending.nodeIndex].key)\": \(reason)"
        context.telemetry.events.tell(.failure(eventPage(id), kind, message: message))
        statistics.count(kind)
        checkErrorLimits(kind, module: pending.moduleIndex)
        statistics.note(url: pending.request.url.href, kind: kind.rawValue, message)
        var record = record
        record.error = kind
        record.message = message
        commitPath.fail(id, kind, record, on: self)
    }
}
