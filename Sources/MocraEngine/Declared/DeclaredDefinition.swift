package import MocraFastPath

/// What a command line sets for a declared module, over the keys of its file.
package struct ModuleOverrides: Sendable {
    /// With `streamedSeeds`, they replace the module's `start`.
    package var seeds: [Seed] = []
    package var streamedSeeds: StreamedSeeds?
    package var unreadableSeeds: UnreadableSeeds?
    /// They replace the module's and its steps' headers of the same names.
    package var headers: [HeaderField] = []
    /// Non-nil turns the cookie jar on.
    package var cookies: [Cookie]?
    /// More hosts in scope.
    package var hosts: [HostPattern] = []
    package var findsSitemaps: Bool = false

    package init() {}

    var hasSeeds: Bool { !seeds.isEmpty || streamedSeeds != nil }
}

/// A declared module as its file has it, before its seeds and headers are shared with its steps.
struct DeclaredDefinition: Sendable {
    let name: String
    let version: Int
    var options: ModuleOptions
    let hosts: [HostPattern]
    let headers: [DeclaredRequest.Member]
    /// Where its `file` fields are saved.
    let directory: String
    let login: DeclaredLogin?
    let starts: DeclaredStarts
    let nodes: [DeclaredNode]
    /// Whether it has a secret or an environment variable anywhere.
    let hasLocalValues: Bool

    /// The module's parts, and its steps as they run.
    func assemble(_ overrides: ModuleOverrides = ModuleOverrides()) -> (ModuleParts, [DeclaredNode]) {
        let starts = starts(with: overrides)
        let seeds = starts.urls + starts.sitemaps
        let index = starts.streamed?.index
        let trusted = TrustedOrigins(named: Set((seeds + stepURLs).map(\.origin)), index: index)
        let headers = overrides.remaining(of: headers)
        let files = DeclaredFiles(directory: directory, headers: headers, trustedOrigins: trusted)
        var declaredHeaders = DeclaredHeaders(shared: Set(headers.map { $0.name.lowercased() }))
        var nodes = nodes
        nodes[0].starts = starts
        for step in nodes.indices {
            if nodes[step].emits, nodes[step].fields.contains(where: \.isFile) {
                nodes[step].files = files.routed(as: nodes[step])
            }
            let own = overrides.remaining(of: nodes[step].request.headers)
            let names = Set(own.map { $0.name.lowercased() })
            nodes[step].request.headers = own + headers.filter { !names.contains($0.name.lowercased()) }
            nodes[step].request.trustedOrigins = trusted
            declaredHeaders.own[nodes[step].key] = names
            for (name, value) in own + headers where value.hasSecret {
                declaredHeaders.secret.insert(name.lowercased())
            }
        }
        var login = login
        login?.request = DeclaredRequest(headers: headers, trustedOrigins: trusted)
        var options = options
        // A browser sends its cookies with a form.
        if nodes.contains(where: { !$0.submissions.isEmpty || $0.rendering?.fillsForms == true }) {
            options.session = options.session ?? true
        }
        if overrides.cookies != nil { options.session = true }
        let hosts = hosts + overrides.hosts
        options.scope = CrawlScope(seeds: seeds + stepURLs, allowing: hosts)
        options.scope?.seedIndex = index
        options.media = .text
        // A recrawl must read a seed again that may now count as a sitemap.
        if starts.findsSitemaps { options.definition += " sitemaps" }
        let parts = ModuleParts(
            name: name, version: version, options: options, headers: overrides.headers,
            declaredHeaders: declaredHeaders,
            declaresSecrets: !declaredHeaders.secret.isEmpty
                || nodes.contains(where: \.sendsSecret),
            cookies: overrides.cookies ?? [], login: login,
            workflow: DeclaredFiles.addingStep(to: DeclaredGraph.workflow(nodes), for: nodes),
            taskRules: TaskRules(nodes, seeds: seeds, stepURLs: stepURLs, listsHosts: !hosts.isEmpty))
        return (parts, nodes)
    }

    /// A seed of `overrides` that would get credentials which the file means for other origins. A module
    /// without a start of its own leaves their choice to its caller.
    func foreignSeed(in overrides: ModuleOverrides) throws(StoreError) -> WebURL? {
        let all = overrides.remaining(of: headers + nodes.flatMap(\.request.headers))
        let hasCredentials = all.map { $0.name.lowercased() }.contains {
            Redirects.isBoundToOrigin($0) && $0 != "referer" && $0 != "origin"
        }
        guard overrides.hasSeeds, hasLocalValues || hasCredentials,
            !starts.isEmpty || nodes[0].request.url != nil
        else { return nil }
        let own = TrustedOrigins(
            named: Set((starts.urls + starts.sitemaps + stepURLs).map(\.origin)),
            index: starts.streamed?.index)
        var foreign: WebURL?
        try starts(with: overrides).forEach { url in
            if foreign == nil, url != ListInput.invalidURL.url, !own.contains(url.origin) { foreign = url }
        }
        return foreign
    }

    private func starts(with overrides: ModuleOverrides) -> DeclaredStarts {
        var starts = starts
        starts.findsSitemaps = overrides.findsSitemaps
        guard overrides.hasSeeds else { return starts }
        starts.urls = overrides.seeds.map(\.url)
        starts.bareDomains = overrides.seeds.filter(\.isBareDomain)
        starts.sitemaps = []
        starts.inputs?.removeAll()
        starts.streamed = overrides.streamedSeeds
        starts.ranks = nil
        starts.unreadable = overrides.unreadableSeeds
        return starts
    }

    /// The URLs of the login and of the steps' `request.url` whose host is known before the crawl runs.
    private var stepURLs: [WebURL] { nodes.compactMap(\.request.knownURL) + (login.map { [$0.url] } ?? []) }
}

extension ModuleOverrides {
    /// The declared headers that are not replaced.
    fileprivate func remaining(of declared: [DeclaredRequest.Member]) -> [DeclaredRequest.Member] {
        let names = Set(headers.map { $0.name.lowercased() })
        return declared.filter { !names.contains($0.name.lowercased()) }
    }
}

extension DeclaredRequest {
    /// The constant start of `url`, if that has a whole host.
    fileprivate var knownURL: WebURL? {
        // A prefix that is not a valid URL may become one with an item. Otherwise its request fails later.
        guard let (text, isWhole) = url?.prefix, let url = try? WebURL(text) else { return nil }
        // A prefix that ends at a placeholder counts only if its host is complete.
        return isWhole || text.dropFirst(8).contains { "/?#".contains($0) } ? url : nil
    }
}

extension DeclaredModule {
    /// The module with a command line's settings. One of external code takes none.
    package func applying(_ overrides: ModuleOverrides) -> DeclaredModule {
        guard var definition else { return self }
        definition.options.changes = changes
        return DeclaredModule(definition, overrides, isEnabled: isEnabled, cron: cron)
    }

    /// See `DeclaredDefinition.foreignSeed`. Complexity: O(seeds) for a module with credentials.
    package func foreignSeed(in overrides: ModuleOverrides) throws(StoreError) -> WebURL? {
        try definition?.foreignSeed(in: overrides)
    }

    /// All URLs that it starts from. Complexity: O(seeds).
    package func seedURLs() throws(StoreError) -> [WebURL] {
        var urls: [WebURL] = []
        try nodes.first?.starts?.forEach { urls.append($0) }
        return urls.isEmpty ? nodes.prefix(1).compactMap(\.request.knownURL) : urls
    }
}

extension DeclaredNode {
    /// Whether a body, a form or an action of the browser has a password or a value of the machine.
    fileprivate var sendsSecret: Bool {
        rendering?.hasSecret == true || request.hasPassword || request.body?.hasLocalValue == true
            || submissions.contains {
                $0.form.values.contains { $0.value.hasLocalValue || LoginForm.isPasswordName($0.name) }
            }
    }
}
