import ArgumentParser
internal import Foundation
internal import MocraEngine

/// The options for crawls that are repeated.
struct ChangeOptions: ParsableArguments {
    @Flag(
        help: """
            Remember the pages in the state directory, and write only the items that are new, changed or \
            removed since the last pass. {time} in -o gives each pass its own file.
            """)
    var changes = false
    @Option(
        help: ArgumentHelp(
            "Keep running, and revisit each URL within this range, such as 1h..30d. Implies --changes.",
            valueName: "min..max"))
    var revisit: String?
    @Flag(help: "With --changes, also write the unchanged items. Every page is then fetched in full.")
    var writeUnchanged = false
    @Flag(help: "With --changes, write the removals and changes that look like a failure of the site.")
    var confirmRemovals = false
    @Flag(help: "With --upsert, take over the rows that a lost state directory wrote for the same crawl.")
    var adoptRows = false
    @Option(
        help: ArgumentHelp(
            "Do not compare the elements that match this CSS selector. Repeatable. Implies --changes.",
            valueName: "selector"))
    var ignoreSelector: [String] = []
    @Option(
        help: ArgumentHelp(
            "Do not compare the text that matches this regular expression. Repeatable. Implies --changes.",
            valueName: "regex"))
    var ignorePattern: [String] = []

    /// Nil if no option asks for changes.
    var plan: ChangePlan? {
        let plan = ChangePlan(
            revisit: revisit, writesUnchanged: writeUnchanged,
            ignoredSelectors: ignoreSelector.isEmpty ? nil : ignoreSelector,
            ignoredPatterns: ignorePattern.isEmpty ? nil : ignorePattern)
        return changes || plan != ChangePlan() ? plan : nil
    }
}

/// What a crawl stores of `ChangeOptions`.
struct ChangePlan: Codable, Equatable {
    static let timePlaceholder = "{time}"

    var revisit: String?
    var writesUnchanged = false
    /// The pass's start time, as it replaces `{time}` in the names of outputs.
    var time: String?
    var ignoredSelectors: [String]?
    var ignoredPatterns: [String]?

    /// Returns the tracking settings of these flags, applied over `own`, the settings in a module's file.
    func tracking(over own: ChangeTracking? = nil) throws -> ChangeTracking {
        var tracking = own ?? ChangeTracking()
        if writesUnchanged { tracking.writesUnchanged = true }
        do {
            tracking.rules.selectors += try (ignoredSelectors ?? []).map { try HTMLSelector($0) }
        } catch {
            throw ExitError(ExitError.wrongUse, "--ignore-selector: \(error)")
        }
        do {
            tracking.rules.patterns += try (ignoredPatterns ?? []).map { try TextPattern($0) }
        } catch {
            throw ExitError(ExitError.wrongUse, "--ignore-pattern: \(error)")
        }
        guard let revisit else { return tracking }
        guard let range = ChangeTracking.revisit(revisit) else {
            throw ExitError(
                ExitError.wrongUse,
                "--revisit: found \(revisit.debugDescription), accepted: \(ChangeTracking.revisitAccepted)")
        }
        tracking.revisit = range
        return tracking
    }
}

extension CrawlPlan {
    /// Whether the flags or any of the modules track changes.
    func tracksChanges() throws -> Bool {
        try changes != nil || declaredModules()?.contains { $0.changes != nil } == true
    }

    func isContinuous() throws -> Bool {
        try changes?.revisit != nil || declaredModules()?.contains { $0.changes?.revisit != nil } == true
    }

    /// The plan with the time of its pass in the names of its outputs.
    func datingOutputs() -> CrawlPlan {
        var plan = self
        let time = changes?.time ?? ScheduledRun.sortableText(of: .now())
        guard (try? tracksChanges()) == true else { return plan }
        plan.changes?.time = time
        plan.output = output?.replacing(ChangePlan.timePlaceholder, with: time)
        plan.moreOutputs = moreOutputs?.map { $0.replacing(ChangePlan.timePlaceholder, with: time) }
        return plan
    }

    /// Everything in a site crawl's plan that decides what a page's item and links are.
    var siteDefinition: String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        var plan = CrawlPlan()
        (plan.content, plan.files, plan.sitemap, plan.followRel) = (content, files, sitemap, followRel)
        plan.content?.localLinks = nil
        plan.select = (select ?? []).sorted()
        plan.detectsLanguage = detectsLanguage
        plan.writesLinks = writesLinks
        plan.keepsNoindex = keepsNoindex
        let ignored = ChangePlan(
            ignoredSelectors: changes?.ignoredSelectors?.sorted(), ignoredPatterns: changes?.ignoredPatterns)
        if ignored != ChangePlan() { plan.changes = ignored }
        // Strings and Booleans always encode.
        return String(decoding: (try? encoder.encode(plan)) ?? Data(), as: UTF8.self)
    }

    /// Refuses to add the columns of changes to a table that a resumed crawl has begun without them.
    func checkColumns(gainingChangesOver earlier: CrawlPlan) throws {
        guard changes != nil, earlier.hasHistory != true else { return }
        let begun = earlier.outputs.map { OutputFiles.resolved($0) ?? $0 }
        for (path, sink) in try CrawlOutputs(self).outputs
        where ["csv", "parquet"].contains(sink.format) && begun.contains(OutputFiles.resolved(path) ?? path) {
            throw ExitError(
                ExitError.wrongUse,
                "--changes adds columns that \(Redaction.path(path)) lacks: give another -o")
        }
    }

    /// Refuses options that do not go with tracking changes.
    func checkChanges() throws {
        guard try tracksChanges() else { return }
        _ = try changes?.tracking()
        guard !checksLinks else {
            throw ExitError(
                ExitError.wrongUse, "--check-links must see every page: omit --changes and --revisit")
        }
        if changes?.ignoredSelectors != nil, module != nil || select?.isEmpty == false && content == nil {
            throw ExitError(
                ExitError.wrongUse,
                "--ignore-selector: --select and --module compare only fields; use --ignore-pattern"
            )
        }
        let fields = try declaredModules()?.filter { $0.changes != nil }.flatMap(\.ownFields)
        let names = fields ?? (select ?? []).map(SiteField.name(in:))
        if let taken = names.first(where: ChangeItem.fieldNames.contains) {
            throw ExitError(
                ExitError.wrongUse, "--changes writes the field \(taken): choose another name for yours")
        }
    }
}
