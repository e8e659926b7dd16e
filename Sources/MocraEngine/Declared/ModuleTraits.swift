import MocraFastPath

/// What a node must know about a module to place its runs.
package struct ModuleTraits: Sendable, Equatable {
    private static let domainsMax = 64

    /// `ModuleOptions.lock`: one run at a time, whatever its account.
    package var isLocked: Bool
    package var tracksChanges: Bool
    package var hasRateLimit: Bool
    /// Whether a declared step asks for a browser.
    package var renders: Bool
    /// The registrable domains or IP literals of the module's own seeds, at most 64. A `Module` generates its
    /// seeds at run time, so its scope and trusted origins stand in for them.
    package var seedDomains: [String]
    /// `ModuleOptions.sinks`.
    package var sinks: [String]?
    /// The sinks of the steps that choose their own, by step key.
    package var stepSinks: [String: [String]] = [:]
    package var maxQueueDepth: Int?
    package var overflowPolicy: OverflowPolicy?
    package var stream: TaskStreamOptions?

    package init(_ module: DeclaredModule) { self.init(module.parts) }

    package init(_ module: some Module) { self.init(ModuleParts(module)) }

    package init(_ spider: some Spider) { self.init(SpiderModule(spider: spider)) }

    private init(_ parts: ModuleParts) {
        isLocked = parts.options.lock
        tracksChanges = parts.options.changes != nil
        hasRateLimit = parts.options.rateLimit != nil
        renders = parts.workflow.nodes.contains { $0.rendering?.mode ?? .never != .never }
        let listed = { parts.options.scope?.listedHosts.compactMap { try? WebURL("http://\($0)/") } ?? [] }
        seedDomains = Self.domains(
            ofURLs: (parts.taskRules.seeds?() ?? listed()) + parts.options.trustedOrigins)
        (sinks, stream) = (parts.options.sinks, parts.options.stream)
        for step in parts.workflow.nodes { stepSinks[step.key.name] = step.sinks }
        (maxQueueDepth, overflowPolicy) = (parts.options.maxQueueDepth, parts.options.overflowPolicy)
    }

    /// Whether each account has one run at a time, because an account's runs share a history.
    package var locksPerAccount: Bool { tracksChanges && !isLocked }

    /// Whether any of its items can go to the sink.
    package func usesSink(_ name: String) -> Bool {
        sinks?.contains(name) ?? true || stepSinks.values.contains { $0.contains(name) }
    }

    /// The first 64 distinct registrable domains or IP literals of `seeds`. Invalid URLs are skipped.
    package static func domains(of seeds: [String]) -> [String] {
        domains(ofURLs: seeds.lazy.compactMap { try? WebURL($0) })
    }

    private static func domains(ofURLs urls: some Sequence<WebURL>) -> [String] {
        var domains: [String] = []
        var lastHost: Substring = ""
        for url in urls where url.host != lastHost {
            lastHost = url.host
            let domain = String(url.registrableDomain ?? url.host)
            if !domains.contains(domain) { domains.append(domain) }
            if domains.count == domainsMax { break }
        }
        return domains
    }
}
