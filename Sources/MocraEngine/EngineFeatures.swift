/// Every feature that a run may have.
struct EngineFeatures: FeatureList {
    var recovery: any RecoveryStage { TaskRecovery() }

    /// Within a phase, the features' stages run in this order. One that is off is nil.
    func open(_ context: FeatureContext, _ options: RunOptions) async throws(EngineError) -> [any Feature] {
        try await JobHistory.importMoved(context, options)
        let usage = UsageGate(context, options)
        let applications = try Applications(context, options)
        let shortcuts = try ShortcutStage(context)
        let all: [(any Feature)?] = [
            ListStage(context),
            BareDomainStage(context),
            MovedSeedStage(context),
            CookieStage(context),
            Spellings(context),
            OneHopStage(context),
            AssetReferrerStage(context),
            MiddlewareStage(context),
            ReadingStage(context),
            CredentialStage(context),
            ActionStage(context),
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
            shortcuts,
            try RunRendering(context, usage),
            ReadingStage.Document(context),
            try SamePages(context, shortcuts),
            StandInStage(context),
            NoindexStage(context),
            Traps(context),
            PageValueStage(context),
            try DocumentOrder(context, options, applications),
            UsageOutput(usage),
            SitemapOrder(context),
            SavedFileStage(context, usage),
            FilePublishing(context, usage, options.partOutput),
            FileStage(context, usage),
            LostDirectories(context, options),
            OutputHoldStage(context),
            LocalOutput(context, options.partOutput),
            SignedRedirects(context),
            RuleStage(context),
            PatternStage(context),
            LossStage(context),
            CommonEndStage(context),
            CopyStage(context),
            RunJudge(context),
            // These three read the final verdict and all gaps, so a new feature goes above them.
            GapReportStage(context),
            try await Recrawl.open(context, options, applications),
            try await TaskStream.open(context, options),
            // It stops after those that write the files of held items.
            FolderLinks(context),
            // It replaces the response with a copy, so it follows those that need the received bytes.
            ExternalSteps(context),
        ]
        let features: [any Feature] = all.compactMap(\.self)
        return BlockedItems(features, options).map { features + [$0] } ?? features
    }
}
