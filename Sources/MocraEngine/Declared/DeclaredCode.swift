import MocraFastPath

/// Reads the keys of a module that name its code, and loads that unless the module is disabled. It reports
/// errors to the table.
package typealias CodeLoader = (_ table: inout TableReader, _ name: String, _ isEnabled: Bool) ->
    ExternalCode?

extension DeclaredModule {
    /// A module that consists of external code alone.
    package init(_ code: ExternalCode) throws(ModuleError) {
        let parts = ModuleParts(code, ModuleOptions(), hosts: [])
        _ = try CompiledModule(parts)
        self.init(parts, isEnabled: true, cron: nil, digest: parts.options.definition, nodes: [])
    }

    /// Whether its step is external code, whose fields are not known in advance.
    package var isExternal: Bool { nodes.isEmpty }
}

extension ModuleParts {
    /// The options of a file override those of the code, and its hosts extend the scope.
    fileprivate init(_ code: ExternalCode, _ options: ModuleOptions, hosts: [HostPattern], version: Int = 1) {
        var options = options
        let hosts = code.hosts + hosts
        options.scope = hosts.isEmpty ? .any : CrawlScope(hosts)
        options.session = options.session ?? code.usesCookies
        options.itemKey = options.itemKey ?? code.itemKey
        options.definition += code.digest
        var rules = TaskRules()
        if !code.seeds.isEmpty { rules.seeds = { [seeds = code.seeds] in seeds } }
        self.init(
            name: code.name, version: version, options: options, headers: code.headers,
            workflow: Workflow(nodes: [ErasedNode(code.step)]), taskRules: rules)
    }
}

extension DeclaredModuleReader {
    static func namesCode(_ module: FileValue) -> Bool {
        guard case .table(let entries) = module.kind else { return false }
        return entries.contains { $0.key == "spider" }
    }

    /// Reads a module with the key `spider`. Only a caller that trusts the file has a `codeLoader`.
    func externalModule(_ value: FileValue, _ table: inout TableReader, _ path: String) -> DeclaredModule? {
        guard let codeLoader else {
            table.fault(
                "spider",
                "a module file cannot name code: run the spider with mocra crawl --spider FILE, or keep this"
                    + " module in the file of mocra run, which mocra config check validates")
            return nil
        }
        let name = table.text("name")
        let version = table.count("version", 1...Int(Int32.max)) ?? 1
        let isEnabled = table.flag("enabled") ?? true
        var (options, hosts) = (ModuleOptions(), [HostPattern]())
        if let value = table.value("options") { (options, hosts) = self.options(value, path + ".options") }
        options.maxInflight = table.count("max_inflight", 1...Int(Int32.max))
        let cron = Self.cron(&table)
        (options.sinks, options.changes) = (table.sinkNames(), table.changeTracking())
        (options.stream, options.itemKey) = (table.taskStream(), table.itemKey())
        options.definition = "\(ContentHash(of: Array(value.content.utf8).span))"
        table.checkStream([], options)
        if name == nil { table.fault("name", "missing: give the spider's name") }
        let code = codeLoader(&table, name ?? "", isEnabled && faults.faults.isEmpty)
        table.finish()
        guard let code, faults.faults.isEmpty else { return nil }
        let parts = ModuleParts(code, options, hosts: hosts, version: version)
        do {
            _ = try CompiledModule(parts)
        } catch {
            table.fault("", "\(error)")
        }
        return DeclaredModule(
            parts, isEnabled: isEnabled, cron: cron, digest: parts.options.definition, nodes: [])
    }
}
