extension RunPlan {
    /// The features of a run. Within a phase, their stages run in this order. One that is off is nil.
    func features(_ context: RunContext, _ options: RunOptions) async throws(EngineError) -> [any Feature] {
        let usage = UsageGate(context, options)
        let all: [(any Feature)?] = [
            ListStage(context),
            HTTPFallbackStage(),
            CookieStage(context),
            Spellings(context),
            OneHopStage(context),
            MiddlewareStage(context),
            try SigningStage(context),
            usage,
            SessionPools(context),
            Logins(context),
            SuppliedSessionStage(context),
            ReviewStage(context),
            Forms(context),
            PageHookStage(context),
            LinkCheckStage(context),
            RunArchive(context, usage, options.partOutput),
            try RunRendering(context, usage),
            Traps(context),
            PageValueStage(context),
            ListWatch(context),
            UsageOutput(usage),
            SitemapOrder(context),
            FileStage(context, usage),
            LostDirectories(context, options),
            OutputHoldStage(context),
            LocalOutput(context, options.partOutput),
            // These three read the final verdict and all gaps, so a new feature goes above them.
            GapReportStage(context),
            try await Recrawl.open(context, options, configuration),
            try await TaskStream.open(context, options),
            // It replaces the response with a copy, so it follows those that need the received bytes.
            ExternalSteps(context),
        ]
        return all.compactMap(\.self)
    }
}
