import MocraFastPath

/// Keeps a crawl from the links and redirects that act, and a member's crawl from pages with settings.
final class ActionStage: Feature, ResponseStage, OutputStage, VerdictStage {
    /// A site has only so many ways to log out. If further pages lead there, their session has ended.
    private static let logoutAliasesMax: Int = 3

    private let context: FeatureContext
    private let links: ActionLinks
    private let clicks: ClickLinks
    /// By module.
    private let followsPageLinks: [Bool]
    private let mayHaveCredentials: Bool

    init(_ context: FeatureContext) {
        self.context = context
        links = context.actionLinks
        clicks = ClickLinks(context: context)
        followsPageLinks = context.modules.map { $0.has(.followsPageLinks) }
        mayHaveCredentials = context.mayHaveCredentials
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.output.append(self)
        guard mayHaveCredentials else { return }
        pipeline.document.append(self)
        // Several phases can make a redirect of a response.
        pipeline.verdict.append(self)
    }

    /// Drops a page that may have been a manual's chapter, and has turned out to be a form for settings.
    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard followsPageLinks[attempt.module], attempt.rules?.reach ?? .scope == .scope,
            links.isSettingsForm(response, module: attempt.module)
        else { return .next }
        attempt.gaps.add(ActionKind.area.warning(for: attempt.url))
        return .end(.filter(.dropped))
    }

    func review(_ output: inout NodeOutput, of response: borrowing Response, _ call: StepCall) {
        if followsPageLinks[call.module], call.node == 0, output.links != nil,
            !mayHaveCredentials || !context.credentials.areUsed(by: call.module)
        {
            clicks.follow(on: response, &output, module: call.module)
        }
        links.mark(in: &output, of: response, module: call.module)
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .commit = verdict, let target = attempt.next?.request.url,
            attempt.next?.redirectChain.last == attempt.url,
            let kind = links.evidence(againstRedirectOf: attempt.page, to: target)
        else { return verdict }
        attempt.next?.request.origin = .refusedLink
        attempt.gaps.add(kind.warning(for: target))
        if kind == .logout, !isLogoutAlias(attempt.url) {
            attempt.ruleCounts.append(RuleCount(.lostPages, example: attempt.url.href))
        }
        return verdict
    }

    /// Records the first few paths that redirect to a logout, and returns whether this is one of them.
    private func isLogoutAlias(_ url: WebURL) -> Bool {
        for number in 0..<Self.logoutAliasesMax {
            let prefix: String = "logout alias \(number) "
            let mark: String = prefix + String(url.path.stableHash)
            if !context.marks.contains(prefix: prefix) { context.marks.insert(mark) }
            if context.marks.contains(mark) { return true }
        }
        return false
    }
}

extension FeatureContext {
    var actionLinks: ActionLinks { shared { ActionLinks(self) } }

    /// Follows the links of a page that its step does not get.
    func followLinks(of response: borrowing Response, _ attempt: Attempt) {
        attempt.output.followLinks(of: response)
        actionLinks.mark(in: &attempt.output, of: response, module: attempt.module)
        for warning in attempt.output.takeWarnings() { attempt.gaps.add(warning) }
    }
}
