import MocraFastPath

/// Finds the gaps that any page can have, and removes session ids from its links.
final class ReviewStage: Feature, OutputStage, VerdictStage {
    private let context: FeatureContext
    private let modules: [CompiledModule]

    init(_ context: FeatureContext) { (self.context, modules) = (context, context.modules) }

    func addStages(to pipeline: Pipeline) {
        pipeline.output.append(self)
        pipeline.verdict.append(self)
    }

    func review(_ output: inout NodeOutput, of response: borrowing Response, _ call: StepCall) {
        guard !output.notes[flag: .skipsReview] else { return }
        let (module, review) = (call.module, context.urlRules.review)
        let hasOwnLimit = modules[module].nodes[call.node].bodyBytesMax != nil
        if response.isTruncated, !hasOwnLimit {
            let cutsRecord = context.plan.recordsResponses && response.download.spool == nil
            let readsAll = modules[module].media != .unread || cutsRecord
            review.reportTruncation(&output, of: response, readsAllTypes: readsAll)
        }
        // The rest is about links.
        guard !modules[module].has(.ignoresLinks) else { return }
        if response.parent == nil, call.parses, !output.hasRequests, output.dispatches.isEmpty {
            suggestSitemap(&output, for: response, call)
        }
        if response.parent == nil, call.parses, forbidsLinks(response, call) {
            output.warn(CrawlWarning("seed_nofollow", example: response.url.href))
        }
        context.removeSessionIDs(&output, of: response, module: module)
        let hasData = !modules[module].listsPages && !(output.items.isEmpty && output.dispatches.isEmpty)
        if !hasData, !hasOwnLimit, response.rendering == nil,
            PageReview.needsJavaScript(response, output: output)
        {
            output.warn(.needsJavaScript(response.url))
        }
        guard response.parent == nil, modules[module].listsPages, output.hasRequests,
            let refresh = response.page.links.first(where: { $0.kind == .metaRefresh })
        else { return }
        context.redirects.followSeed(
            response.redirectChain.first ?? response.url, to: refresh.url, on: response.url, module: module)
    }

    /// Whether a seed's directive keeps a site crawl from the links that it would follow.
    private func forbidsLinks(_ seed: borrowing Response, _ call: StepCall) -> Bool {
        modules[call.module].has(.followsPageLinks) && call.node == 0 && context.limits.frontier.maxDepth != 0
            && !context.plan.isStanding && seed.isHTML && seed.robots.nofollow && seed.scan.links.count > 0
    }

    /// A module or a spider has followed nothing on a seed that lists URLs.
    @inline(never)
    private func suggestSitemap(
        _ output: inout NodeOutput, for response: borrowing Response, _ call: StepCall
    ) {
        let module = modules[call.module]
        let isSpider = module.external != nil
        guard !context.plan.isStanding, module.nodeIndices[SiteRobots.key] == nil,
            isSpider || module.nodes[call.node].type == ObjectIdentifier(DeclaredNode.self),
            SiteSitemap.listFormat(of: response) != nil
        else { return }
        output.warn(.sitemapSeed(response.url, isSpider: isSpider))
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        var gap: CrawlWarning?
        switch verdict {
        case .commit where attempt.record.error != nil && attempt.next == nil:
            guard !attempt.isRetriedByStep(depthMax: context.limits.frontier.maxDepth) else { break }
            gap = self.gap(of: attempt, attempt.record, isRecorded: !attempt.output.items.isEmpty)
        case .deadLetter(let kind, let message):
            var record = attempt.record
            (record.error, record.message) = (kind, message)
            gap = self.gap(of: attempt, record, isRecorded: true)
        default: break
        }
        if let gap { attempt.gaps.add(gap) }
        return verdict
    }

    /// The gap that a failed sitemap or page leaves.
    ///
    /// - Parameter isRecorded: Whether an item or a dead letter shows the failure.
    private func gap(of attempt: Attempt, _ record: FetchRecord, isRecorded: Bool) -> CrawlWarning? {
        guard let kind = record.error else { return nil }
        let page = attempt.entry.payload
        if let warning = SiteSitemap.warning(for: page.request, record) { return warning }
        let (request, isMissing) = (page.request, record.isMissing)
        // A counter finds the end of a list by running past it.
        if request.has(.guessed), isMissing || request.has(.expectsEnd) && kind == .http4xx { return nil }
        // Site crawls, lists and steps that carry work report the failure in an item.
        if modules[page.moduleIndex].listsPages || attempt.rules?.reach.carriesWork == true { return nil }
        if request.has(.nextPage) || page.parent.map({ ListURL.isPage(request.url, ofListAt: $0) }) == true {
            guard request.has(.nextPage) || !isMissing else { return nil }
            let reason = record.status >= 300 ? "status \(record.status)" : kind.rawValue
            return .nextPageFailed(request.url, reason: reason)
        }
        // A broken link loses nothing, but a request for an item loses that item.
        guard !isRecorded,
            !isMissing || request.has(.search) || (request.work?.salt ?? 0) != 0 || !request.isSafe
        else { return nil }
        return .pagesFailed(request.url, kind)
    }
}

extension Attempt {
    /// Whether the step has queued the failed request again, as Scrapy's retry middleware does. The last
    /// attempt then reports the gap.
    func isRetriedByStep(depthMax: Int?) -> Bool {
        // The depth limit would refuse the new request.
        guard entry.depth < depthMax ?? .max else { return false }
        let failed = entry.payload.request
        return output.listedRequests.contains {
            $0.dontFilter && $0.url == failed.url && $0.method == failed.method && $0.body == failed.body
        }
    }
}

extension PageReview {
    /// Whether an almost empty page is a dead end without its scripts.
    static func needsJavaScript(_ response: borrowing Response, output: NodeOutput) -> Bool {
        let (url, status) = (response.url, response.status)
        guard status == 200 || status == 202 || status == 403 else { return false }
        let leadsOn =
            output.links.map { $0.leavesBase && $0.base == url } == true
            || output.leads { $0.hasHost(of: url) && $0.requestTarget != url.requestTarget }
        guard response.parent == nil || !leadsOn, let stub = StubPage(response) else { return false }
        return stub.hasScript && (stub.mentionsJavaScript || stub.isBlank && !leadsOn) && response.isHTML
    }
}
