// What `mocra crawl` runs: the site module as its flags configure it, or the modules of a file.
package import MocraEngine
package import MocraFastPath
internal import Synchronization

extension CrawlCommand {
    /// Registers the plan's modules with the engine.
    static func register(
        _ plan: CrawlPlan, _ seedFiles: [SeedFile], pipe: PipedInputs?, state: String?, outputs: CrawlOutputs,
        ranks: DomainRanks? = nil, in engine: Engine
    ) throws {
        for warning in engine.configuration.warnings { Terminal.printError("warning: \(warning)") }
        let canonicalization = engine.configuration.frontier.canonicalization
        if let modules = try plan.declaredModules() {
            for warning in modules.flatMap(\.seedWarnings) { Terminal.printError("warning: \(warning)") }
            var overrides = try overrides(plan)
            if !seedFiles.isEmpty {
                overrides.streamedSeeds = try StreamedSeeds(seedFiles, canonicalization: canonicalization)
            }
            for module in modules { try engine.register(try apply(overrides, to: module, plan)) }
            return
        }
        let starts = try plan.starts.map { try WebURL($0) }
        var cookieURLs = starts
        // Each seed host gets its own copy of a --cookie.
        if plan.cookies?.pairs.isEmpty == false {
            for file in seedFiles { try file.forEach { cookieURLs.append($0) } }
        }
        let (fields, cookies) = (
            try siteFields(plan.select ?? []), try plan.cookies?.cookies(cookieURLs) ?? []
        )
        let features = try plan.openFeatures(state: state, canonicalization: canonicalization)
        let changes = try plan.changes.map { (try $0.tracking(), plan.siteDefinition) }
        if plan.isList == true {
            var list = ListModule(
                try pipe.map { StreamedSeeds($0) }
                    ?? StreamedSeeds(seedFiles, canonicalization: canonicalization),
                headers: try headers(plan), fields: fields, features: features, cookies: cookies,
                followsCookies: plan.cookies != nil)
            list.keepsNoindex = plan.keepsNoindex == true
            list.columns = outputs.listColumns
            list.changes = changes
            return try engine.register(list)
        }
        var site = SiteModule(
            starts: starts, allowedHosts: try allowedHosts(plan), headers: try headers(plan),
            sitemaps: plan.sitemap, fields: fields, cookies: cookies, followsCookies: plan.cookies != nil)
        site.features = features
        site.keepsNoindex = plan.keepsNoindex == true
        site.bareDomains = BareDomains(
            try (plan.bareStarts ?? []).map { Seed(try WebURL($0), isBareDomain: true) })
        site.linkedFolder = plan.content?.linkedFolder
        site.relations = plan.followRel ?? []
        site.changes = changes
        site.ranks = ranks
        site.unreadableSeeds = plan.unreadableSeeds
        site.namedStarts = try plan.namedStarts.orEmpty.map { try WebURL($0) }
        let depth: Int? = engine.configuration.frontier.maxDepth
        if changes != nil && plan.tracksSeedEntries != true
            || depth == 0 && (changes != nil || !fields.isEmpty)
        {
            site.seedEntries = .unread
        } else if changes != nil, depth == nil {
            site.seedEntries = .endingAtFeedEntries
        }
        if !seedFiles.isEmpty {
            site.stream(try StreamedSeeds(seedFiles, canonicalization: canonicalization))
        }
        try engine.register(site)
    }

    /// What the flags set for a declared module, except streamed seeds and cookies.
    private static func overrides(_ plan: CrawlPlan) throws -> ModuleOverrides {
        var overrides = ModuleOverrides()
        let bare = Set(plan.bareStarts ?? [])
        if plan.isList != true {
            overrides.seeds = try plan.starts.map { Seed(try WebURL($0), isBareDomain: bare.contains($0)) }
        }
        overrides.unreadableSeeds = plan.unreadableSeeds
        overrides.headers = try headers(plan)
        overrides.hosts = try allowedHosts(plan)
        overrides.findsSitemaps = plan.sitemap
        return overrides
    }

    private static func apply(_ overrides: ModuleOverrides, to module: DeclaredModule, _ plan: CrawlPlan)
        throws -> DeclaredModule
    {
        try checkOrigins(of: overrides, for: module)
        guard let cookies = plan.cookies else { return module.applying(overrides) }
        var overrides = overrides
        // Each seed host gets its own copy of a --cookie.
        overrides.cookies = try cookies.cookies(
            cookies.pairs.isEmpty ? [] : try module.applying(overrides).seedURLs())
        return module.applying(overrides)
    }

    private static func checkOrigins(of overrides: ModuleOverrides, for module: DeclaredModule) throws {
        guard let seed = try module.foreignSeed(in: overrides) else { return }
        throw ExitError(
            ExitError.wrongUse,
            "module \"\(module.name)\" has secrets or credentials, and does not name \(seed.origin): add"
                + " that to its start, or remove start to send them to any seed")
    }

    /// Refuses invalid modules, and flags that conflict with a module file.
    static func checkModules(_ plan: CrawlPlan) throws {
        let overrides = try overrides(plan)
        _ = try siteFields(plan.select ?? [])
        _ = try plan.cookies?.cookies([])
        guard plan.module != nil else { return }
        let job = CrawlJob(plan: plan, urls: plan.starts)
        if let option = job.conflict(with: String(plan.moduleFlag.dropFirst(2))) {
            let flag = option.name == JobOption.urlsName ? "URLs and --from" : option.flag
            throw ExitError(ExitError.wrongUse, "the \(plan.moduleFlag) file defines the crawl: omit \(flag)")
        }
        let modules = try plan.declaredModules() ?? []
        for module in modules {
            if let reason = refusal(of: module, plan, moduleCount: modules.count) {
                throw ExitError(ExitError.wrongUse, "module \"\(module.name)\" \(reason)")
            }
            try checkOrigins(of: overrides, for: module)
        }
    }

    /// Why a module cannot run with the plan's seeds, or without any. Nil if it can.
    private static func refusal(of module: DeclaredModule, _ plan: CrawlPlan, moduleCount: Int) -> String? {
        if module.isList, plan.sitemap { return "is a list, and reads no sitemap: omit --sitemap" }
        if module.isList, module.changes?.revisit != nil { return "is a list: omit --revisit" }
        guard !plan.starts.isEmpty else {
            if plan.isList == true { return "needs inputs for --list: pass them with --from FILE" }
            return module.needsTasks ? "takes a stream of tasks: use mocra run, or give it a start" : nil
        }
        if moduleCount > 1 { return "is one of several, but URLs and --from need one: disable the others" }
        return module.isList && plan.isList != true
            ? "is a list: pass its inputs with --list --from FILE" : nil
    }

    static func allowedHosts(_ plan: CrawlPlan) throws -> [HostPattern] {
        try plan.allowHost.map { text in
            do throws(HostPatternError) {
                return try HostPattern(text)
            } catch {
                throw ExitError(ExitError.wrongUse, "--allow-host: \(error)")
            }
        }
    }

    package static func siteFields(_ select: [String]) throws -> [SiteField] {
        var names: Set<String> = []
        return try select.map { text in
            let name = SiteField.name(in: text)
            guard names.insert(name).inserted else {
                throw ExitError(
                    ExitError.wrongUse,
                    "--select: \(name) is defined twice; combine the selectors:"
                        + " \(name)[]=css:ONE, OTHER")
            }
            do throws(SiteField.Fault) {
                return try SiteField(text)
            } catch {
                throw ExitError(ExitError.wrongUse, "--select: \(error)")
            }
        }
    }

    static func headers(_ plan: CrawlPlan) throws -> [HeaderField] {
        try plan.header.map { line in
            do throws(FetchError) {
                let field = try HeaderField(line: line)
                if field.name.lowercased() == "user-agent" {
                    // The user agent also selects the robots.txt group, so only its own flag sets it.
                    throw FetchError(
                        kind: .config, code: "ARGUMENT", message: "\(line): use --user-agent instead",
                        isRetryable: false)
                }
                return field
            } catch {
                throw ExitError(ExitError.wrongUse, "--header: \(error.message)")
            }
        }
    }
}

extension CrawlPlan {
    /// The copies of the crawl's large seed lists. Records `list` unless it is small or already among them.
    mutating func openSeedFiles(adding list: inout StartList, in directory: String?) throws -> [SeedFile] {
        let added = try list.copyRest(to: directory)
        unreadableSeeds = list.unreadable ?? unreadableSeeds
        guard let directory else { return added.map { [$0] } ?? [] }
        if let record = added?.record, seedFiles?.contains(record) != true {
            // The line numbers of two lists would be ambiguous.
            guard isList != true || seedFiles == nil else {
                throw ExitError(
                    ExitError.wrongUse,
                    "--from: the stored crawl has another list: omit --from to resume it, or give this list"
                        + " its own --state DIR")
            }
            seedFiles = (seedFiles ?? []) + [record]
        }
        return try (seedFiles ?? []).map { try SeedFile($0, directory: directory) }
    }

    /// The modules in the plan's file; nil for a site crawl.
    package func declaredModules() throws -> [DeclaredModule]? {
        guard let module else { return nil }
        let modules = try spiderModules() ?? enabledModules(in: module)
        guard !modules.isEmpty else { throw ExitError(ExitError.wrongUse, "\(module): no module is enabled") }
        guard let changes else { return modules }
        return try modules.map { $0.tracking(try changes.tracking(over: $0.changes)) }
    }

    /// A module file, and what else decides how it is read.
    private struct ModuleFile: Equatable {
        let path: String
        let filesDirectory: String?
        let seeds: DeclaredModule.SeedSource
    }

    /// A plan's modules are needed many times, and their seed lists may be large.
    private static let lastRead: Mutex<(file: ModuleFile, modules: [DeclaredModule])?> = Mutex(nil)

    /// Makes the next plan read its module file, seed lists and secrets again.
    static func forgetModules() { lastRead.withLock { $0 = nil } }

    private func enabledModules(in path: String) throws -> [DeclaredModule] {
        let file = ModuleFile(
            path: path, filesDirectory: files?.directory,
            seeds: starts.isEmpty ? .start : isList == true ? .callerList : .caller)
        if let last = Self.lastRead.withLock({ $0 }), last.file == file { return last.modules }
        do throws(FileFaults) {
            let modules = try DeclaredModule.read(
                try ConfigurationFile(path: path), filesDirectory: file.filesDirectory, seeds: file.seeds
            ).filter(\.isEnabled)
            Self.lastRead.withLock { $0 = (file, modules) }
            return modules
        } catch {
            throw ExitError(ExitError.wrongUse, error.description)
        }
    }

    /// The `cron` expression that the file's modules share.
    func cron() throws -> String {
        let times = Set(try declaredModules()?.map(\.cron) ?? [])
        guard times.count == 1, let cron = times.first ?? nil else {
            throw ExitError(
                ExitError.wrongUse,
                "--every module: "
                    + (module == nil
                        ? "name its file with --module"
                        : times == [nil]
                            ? "the file has no `cron`: add one, or pass a schedule to --every"
                            : "the modules of the file need the same `cron`"))
        }
        return cron
    }

    /// The proxies from `--proxy`; nil uses the environment.
    func proxyPool() throws -> ProxyPool? { try fetchProxies().map { ProxyPool($0) } }

    package func fetchProxies() throws(ExitError) -> [FetchProxy]? {
        do throws(FetchError) {
            return try proxies?.map { text throws(FetchError) in try FetchProxy(text) }
        } catch {
            throw ExitError(ExitError.wrongUse, "--proxy: \(error.message)")
        }
    }

    /// The default state directory; nil without a seed or a module.
    func defaultState() throws -> String? {
        if let modules = try declaredModules() { return modules.first.map { ".mocra/" + $0.name } }
        return CrawlState.defaultPath(try starts.map { try WebURL($0) })
    }
}
