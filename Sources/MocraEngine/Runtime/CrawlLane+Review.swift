// What a lane does with a node's output before delivering it, while the response is still there.

import MocraFastPath

extension CrawlLane {
    /// Removes session ids, adds warnings and follows a seed's refresh. Runs on the thread that parsed.
    nonisolated func review(
        _ output: inout NodeOutput, of response: borrowing Response, module: Int, node: Int
    ) {
        let hasOwnLimit = context.modules[module].nodes[node].bodyBytesMax != nil
        if response.isTruncated, !hasOwnLimit {
            let readsAll = context.modules[module].media != .unread || context.archive != nil
            context.review.reportTruncation(&output, of: response, readsAllTypes: readsAll)
        }
        if context.sessions?.isUsed[module] != true { context.review.removeSessionIDs(&output, of: response) }
        let hasData =
            !context.modules[module].listsPages && !(output.items.isEmpty && output.dispatches.isEmpty)
        if !hasData, !hasOwnLimit, let need = PageReview.need(of: response, output: output) {
            switch need {
            case .javaScript: output.warn(.needsJavaScript(response.url))
            case .cookies:
                if context.sessions?.isUsed[module] != true { output.warn(.cookieGate(response.url)) }
            }
        }
        guard response.parent == nil, context.modules[module].listsPages, output.hasRequests,
            let refresh = response.page.links.first(where: { $0.kind == .metaRefresh })
        else { return }
        followSeed(
            response.redirectChain.first ?? response.url, to: refresh.url, on: response.url, module: module)
    }

    /// Reports a failed sitemap, and a failed page that leaves neither an item nor a dead letter.
    func reviewFailure(_ id: RequestID, _ record: FetchRecord, isRecorded: Bool) {
        guard let kind = record.error else { return }
        let pending = frontier.entry(id).payload
        if let warning = SiteSitemap.warning(for: pending.request, record) {
            counters.warnings.add(warning)
        } else if !isRecorded, kind != .http4xx, !context.modules[pending.moduleIndex].listsPages {
            counters.warnings.add(.pagesFailed(pending.request.url, kind))
        }
    }

    /// Extends the scope to the target of a seed's redirect. The row is written before the page's commit.
    nonisolated func followSeed(_ seed: WebURL, to target: WebURL, on page: WebURL, module: Int) {
        guard let row = context.seedScope?.follow(seed, to: target, module: module) else { return }
        context.durable?.submit(host: page.host) { _, batch in batch.put(.meta, row.key, row.value) }
    }
}
