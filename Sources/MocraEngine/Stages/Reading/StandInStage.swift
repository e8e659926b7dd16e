import MocraFastPath

/// Keeps a `StandIn` from counting as the requested page.
///
/// The row of a site crawl or a list gets an error and no content. A module's step still parses the response,
/// since it may submit the form. It follows rendering, and precedes the stages that read directives.
final class StandInStage: Feature, ResponseStage, OutputStage, VerdictStage {
    /// Recognizes a bot check that has an error status, and gets no further attempt.
    private final class Refusals: ResponseStage {
        private let stage: StandInStage

        init(_ stage: StandInStage) { self.stage = stage }

        func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
            guard case .status(let isDeadLetter) = attempt.decision, response.status >= 400,
                attempt.reading.standIn == .botCheck, stage.isWatched(attempt)
            else { return .next }
            attempt.notes[.standIn] = .botCheck
            // A dead letter keeps the kind of its status, by which it is retried.
            if !isDeadLetter, stage.modules[attempt.module].listsPages {
                attempt.decision = .fail(StandIn.botCheck.failure, isDeadLetter: false)
            }
            return .next
        }
    }

    /// Recognizes a consent wall beyond a site crawl's scope by its URL, since it is never fetched.
    private final class Departures: ResponseStage {
        private let stage: StandInStage

        init(_ stage: StandInStage) { self.stage = stage }

        func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
            // A seed's redirect may extend the scope.
            guard case .redirect(let target) = attempt.decision, !attempt.page.isStart,
                attempt.page.nodeIndex == 0, stage.modules[attempt.module].has(.followsPageLinks),
                stage.isWatched(attempt), case let links = stage.context.urlRules.links, !links.takesOneHop,
                !links.hasInScope(target, module: attempt.module),
                links.linkedFiles?.showsWantedFile(target) != true,
                GateURL.isConsentService(target, for: attempt.url)
            else { return .next }
            attempt.notes[.standIn] = .consentWall
            attempt.decision = .fail(StandIn.consentWall.failure, isDeadLetter: false)
            return .next
        }
    }

    private let context: FeatureContext
    private let modules: [CompiledModule]
    /// By module. A link check reports bot checks as unverified links.
    private let checksLinks: [Bool]

    init(_ context: FeatureContext) {
        self.context = context
        modules = context.modules
        checksLinks = modules.map { !$0.nodes.isEmpty && $0.checksLinks }
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.decision.append(Refusals(self))
        pipeline.decision.append(Departures(self))
        pipeline.document.append(self)
        // The other stages review the links that it adds.
        pipeline.output.insert(self, at: 0)
        pipeline.verdict.append(self)
    }

    /// The step for an item's file reports what it got in that item.
    private func isWatched(_ attempt: Attempt) -> Bool {
        !checksLinks[attempt.module] && attempt.rules?.reach != .itemFile
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard let standIn = attempt.reading.standIn, attempt.decision == .parse, isWatched(attempt) else {
            return .next
        }
        guard !modules[attempt.module].listsPages else {
            attempt.notes[.standIn] = standIn
            return .wait
        }
        // A module may be on its way to log in. `LoginStage` knows when it is not.
        if standIn != .loginPage { attempt.notes[.standIn] = standIn }
        return .next
    }

    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        guard let failure = attempt.notes[.standIn]?.failure else { return nil }
        attempt.fail(&response, with: failure)
        if attempt.page.isStart, !modules[attempt.module].has(.expectsBadSites) {
            attempt.services.count { $0.alert(attempt.url, failure.kind, failure.message) }
        }
        return nil
    }

    func review(_ output: inout NodeOutput, of response: borrowing Response, _ call: StepCall) {
        guard !call.parses, let failure = response.failure,
            failure.kind == .standIn || failure == ResponseReading.softMissing
        else { return }
        output.notes[flag: .skipsReview] = true
        // A login page belongs to the site, and may be the only way to its public pages.
        if failure == StandIn.loginPage.failure, modules[call.module].has(.followsPageLinks), call.node == 0 {
            output.followLinks(of: response)
            context.actionLinks.mark(in: &output, of: response, module: call.module)
        }
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard let standIn = attempt.notes[.standIn] else { return verdict }
        let module = modules[attempt.module]
        if case .commit = verdict, !module.listsPages {
            if module.nodes[attempt.page.nodeIndex].type == ObjectIdentifier(DeclaredNode.self) {
                attempt.output.replaceItems(with: ItemBatch())
            }
            // A recrawl then takes the page for a failed one, and keeps its items.
            attempt.output.notes[.validators] = nil
            if Self.answers(attempt.output) {
                attempt.notes[.standIn] = nil
                return verdict
            }
        }
        guard let warning = standIn.warning(for: attempt.page.redirectChain.first ?? attempt.url) else {
            return verdict
        }
        attempt.gaps.add(warning)
        // The site may let a later attempt through.
        attempt.record.isTransient = true
        return verdict
    }

    /// Whether a step submits a form, or requests a page again.
    private static func answers(_ output: NodeOutput) -> Bool {
        output.listedRequests.contains { !$0.isSafe || $0.dontFilter }
    }
}

extension Attempt {
    /// Turns a page into a failure in the document phase, when its response has been counted already.
    func fail(_ response: inout Response, with failure: FetchFailure) {
        decision = .fail(failure, isDeadLetter: false)
        record = FetchRecord(failure, of: record)
        response.failure = failure
        services.count { $0.count(failure.kind) }
    }
}

extension Note<StandIn> {
    /// Set if a stand-in has cost the page. It does not if the page's step answers it, or only checks a link.
    static let standIn: Note = Note()
}
