import MocraFastPath

/// Takes each input of a list from its first request to its row.
final class ListStage: Feature, GiveUpStage, VerdictStage {
    private let modules: [CompiledModule]

    init?(_ context: FeatureContext) {
        guard context.modules.contains(where: { $0.has(.answersInputs) }) else { return nil }
        modules = context.modules
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.giveUp.append(self)
        pipeline.verdict.append(self)
    }

    /// Ends an invalid input with its row, or starts a failed one again from its own URL.
    func giveUp(_ attempt: Attempt, after failure: FetchFailure) -> GiveUpResult? {
        let page = attempt.entry.payload
        guard page.request.has(.unfetched), let input = ListInput(page.request) else { return nil }
        guard input.isValid else {
            attempt.gaps.add(.invalidInput(input))
            return .refuse(FetchFailure(kind: .scope, message: input.problem, isRetryable: false))
        }
        guard let next = restart(input, of: page) else {
            return .refuse(
                FetchFailure(kind: .config, message: "the module no longer takes the URL", isRetryable: false)
            )
        }
        attempt.record = FetchRecord(at: .now())
        return .replace(next)
    }

    /// Makes an input's redirect bypass the duplicate filter, since each input needs its own row. The
    /// redirect also becomes its host's next fetch.
    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .commit = verdict, attempt.rules?.reach.carriesWork == true,
            modules[attempt.module].has(.answersInputs), var next = attempt.next,
            next.isRedirect
        else { return verdict }
        var work = next.request.work ?? RequestWork()
        work.traits.insert(.urgent)
        next.request.work = work
        next.request.dontFilter = true
        attempt.next = next
        return verdict
    }

    /// The input's first request again, for its next attempt.
    private func restart(_ input: ListInput, of page: PendingRequest) -> PendingRequest? {
        var input = input
        input.attempt += 1
        // The step took this URL before, so only a changed module can refuse it.
        guard var request = (try? modules[page.moduleIndex].requests(for: [input]))?.first else { return nil }
        let first = page.redirectChain.first ?? page.request.url
        request.normalizeURL()
        request.url = request.url.withRoute(first.route)
        request.node = nil
        return PendingRequest(request: request, moduleIndex: page.moduleIndex, nodeIndex: page.nodeIndex)
    }
}

extension CrawlWarning {
    fileprivate static func invalidInput(_ input: ListInput) -> CrawlWarning {
        input.problem == SeedList.unreadableProblem
            ? UnreadableSeeds(at: "line \(input.line)").warning
            : CrawlWarning("invalid_inputs", example: "line \(input.line): \(input.problem)")
    }
}
