import MocraFastPath

/// Decides for each step which bodies may exceed `download_config.max_response_size`, and where they go.
///
/// That setting caps all but saved files if the user has given it. So it does in an open crawl and for the
/// scrape API, whose URLs nobody has chosen.
final class BodyRules: Sendable {
    private struct Step {
        var use: BodyUse
        var htmlBytesMax: Int?
        var jsonBytesMax: Int?
    }

    /// A worker process gets a body in one message of up to 32 MiB.
    private static let externalBytesMax: Int = 24 << 20

    private let limits: SpoolLimits
    /// By module and step.
    private let steps: [[Step]]

    init(_ context: FeatureContext) {
        let configuration = context.plan.configuration
        // `TMPDIR` may be in memory, so it is the last resort.
        let archives: [String] = context.plan.sinks.compactMap { ($0 as? WARCSink)?.directory }
        limits = SpoolLimits(
            configuration, context.limits.fetch,
            directories: archives + (context.store == nil ? [] : [configuration.node.dataDirectory]),
            patience: context.outputs.patience, isOvertime: { context.stopCause == .maxTime },
            fail: { context.fail(.sink($0)) })
        steps = context.modules.map { module in module.nodes.map { Self.step($0, of: module, context.plan) } }
    }

    var space: DiskSpace { limits.space }
    var maySpool: Bool { steps.joined().contains { $0.use.maySpool } }

    /// Gives HTML and JSON their limits from the memory plan.
    func setLimits(of request: inout FetchRequest, for page: borrowing PendingRequest) {
        request.htmlBytesMax = steps[page.moduleIndex][page.nodeIndex].htmlBytesMax
        request.jsonBytesMax = steps[page.moduleIndex][page.nodeIndex].jsonBytesMax
    }

    /// Nil if the page's body stays in memory.
    func saver(
        for page: borrowing PendingRequest, saving: FileSaving?, isInScope: Bool, mayStream: BodySaver.Rule?,
        host: any DownloadHost
    ) -> BodySaver? {
        var use = steps[page.moduleIndex][page.nodeIndex].use
        if !isInScope { use.convertsDocuments = false }
        guard saving != nil || use.maySpool else { return nil }
        return BodySaver(saving, use, limits, mayStream: mayStream, host: host)
    }

    private static func step(_ node: ErasedNode, of module: CompiledModule, _ plan: RunPlan) -> Step {
        var use = BodyUse()
        use.isArchived = plan.recordsResponses
        use.convertsDocuments = node.rules?.readsPDFs == true
        use.isCapped =
            plan.configuration.download.capsResponses || module.isOpenCrawl || node.bodyBytesMax != nil
            || node.rules?.hasBodyCap == true
        use.readsSavedBodies = node.rules?.readsSavedBodies == true
        use.readsOtherBodies = module.media == .read || module.middleware != nil
        use.readsText = module.media != .unread
        guard !use.isCapped else { return Step(use: use) }
        let planned = min(
            ResourcePlan.process.parsedBodyBytes, module.external == nil ? .max : externalBytesMax)
        guard planned > plan.configuration.download.fetch.maxResponseSizeBytes else { return Step(use: use) }
        return Step(
            use: use, htmlBytesMax: planned, jsonBytesMax: use.readsText || use.isArchived ? planned : nil)
    }
}
