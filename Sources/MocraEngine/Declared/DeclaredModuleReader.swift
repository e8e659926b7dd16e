import FoundationEssentials
import MocraFastPath

/// Reads `[[modules]]`, and collects all errors in `faults`.
struct DeclaredModuleReader {
    let faults: FaultList
    private let file: ConfigurationFile
    private let secrets: DeclaredSecrets
    /// Overrides each module's `files_dir`.
    var filesDirectory: String?
    var codeLoader: CodeLoader?
    var seedSource: DeclaredModule.SeedSource = .start

    init(_ file: ConfigurationFile, _ faults: FaultList) {
        self.file = file
        self.faults = faults
        secrets = DeclaredSecrets(file: file.name)
    }

    func modules() -> [DeclaredModule] {
        guard var root = TableReader(file.root, "", faults) else { return [] }
        let list = root.list("modules")
        if list.isEmpty { root.fault("", "found no module, accepted: [[modules]]") }
        // The other keys are node settings. Only their names are checked here.
        for entry in root.all() {
            if case .unknown(let reason) = ConfigurationNames.meaning(of: entry.key) {
                faults.add(entry.key, at: entry.value.place, reason)
            }
        }
        var names: Set<String> = []
        return list.enumerated().compactMap { index, value in
            guard let module = module(value, "modules[\(index)]") else { return nil }
            if !names.insert(module.name).inserted {
                faults.add(
                    "modules[\(index)].name", at: value.place,
                    "found \(module.name.debugDescription) a second time")
            }
            return module
        }
    }

    private func module(_ value: FileValue, _ path: String) -> DeclaredModule? {
        guard var table = TableReader(value, path, faults) else { return nil }
        if Self.namesCode(value) { return externalModule(value, &table, path) }
        let name = table.text("name")
        let version = table.count("version", 1...Int(Int32.max)) ?? 1
        let isEnabled = table.flag("enabled") ?? true
        let headers = DeclaredRequest.members("headers", &table, secrets)
        DeclaredRequest.checkHeaders(headers, table)
        let content = value.content
        let digest = "\(ContentHash(of: Array(content.utf8).span))"
        let isList = table.flag("list") == true || seedSource == .callerList
        var starts = starts(&table, definition: digest, isList: isList)
        let login = login(&table)
        let listed = table.list("nodes")
        let edges = table.list("edges")
        var options = ModuleOptions()
        var hosts: [HostPattern] = []
        if let value = table.value("options") { (options, hosts) = self.options(value, path + ".options") }
        options.maxInflight = table.count("max_inflight", 1...Int(Int32.max))
        let cron = Self.cron(&table)
        let directory = directory(&table)
        var reader = DeclaredNodeReader(faults, secrets, path)
        reader.locale = table.locale()
        reader.namespaces = Self.namespaces(&table)
        (options.sinks, options.changes) = (table.sinkNames(), table.changeTracking())
        options.definition = digest
        options.policies = .declared
        options.stream = table.taskStream()
        let itemKey = table.itemKey()
        table.finish()
        if name == nil { table.fault("name", "missing") }
        var nodes = reader.nodes(listed)
        if listed.isEmpty { table.fault("nodes", "missing: declare at least one step") }
        reader.add(edges, to: &nodes)
        table.apply(itemKey: itemKey, tracksChanges: options.changes != nil, to: &nodes)
        table.checkStream(nodes, options)
        let needsStart =
            seedSource == .start && options.stream == nil && !nodes.isEmpty && nodes[0].request.url == nil
        if starts.inputs != nil {
            table.checkList(nodes, hasLogin: login != nil, headers: headers, &options)
        } else if needsStart, starts.isEmpty, table.value("start") == nil {
            table.fault("start", "missing: list seed URLs, or { sitemap = URL }")
        }
        guard let name, !nodes.isEmpty, faults.faults.isEmpty else { return nil }
        starts.warnings += listed.flatMap { doubtfulBooleans(in: $0, under: ["request", "json"]) }
        let packed = content.filter { $0 != " " }
        let definition = DeclaredDefinition(
            name: name, version: version, options: options, hosts: hosts, headers: headers,
            directory: directory, login: login, starts: starts, nodes: nodes,
            hasLocalValues: packed.contains("{{secret.") || packed.contains("{{env."))
        let module = DeclaredModule(definition, ModuleOverrides(), isEnabled: isEnabled, cron: cron)
        do {
            Self.checkWays(module.nodes, try CompiledModule(module.parts).graph, table)
        } catch {
            table.fault("", "\(error)")
        }
        return module
    }

    /// Where the module's `file` fields are saved.
    private func directory(_ module: inout TableReader) -> String {
        let name = module.text("files_dir") ?? "files"
        if let reason = RemoteFiles.refusal(of: name) { module.fault("files_dir", reason) }
        if RemoteFiles.store(for: name) != nil { return filesDirectory ?? name }
        return filesDirectory ?? URL(fileURLWithPath: name, relativeTo: URL(fileURLWithPath: file.name)).path
    }

    private func login(_ module: inout TableReader) -> DeclaredLogin? {
        guard let value = module.value("login"), var table = module.table("login", value) else { return nil }
        let url = table.url("url")
        if table.value("url") == nil { table.fault("url", "missing: name the page with the login form") }
        let form = table.declaredForm(secrets, defaultSelector: "input[type=password i]")
        if form.values.contains(where: { !$0.value.inputs.isEmpty }) {
            table.fault("values", "a login has no {{input.…}}")
        }
        let expired = table.cssSelector("expired").flatMap { try? PageExpression("css", $0) }
        table.finish()
        return url.map { DeclaredLogin(url: $0, form: form, expired: expired) }
    }

    /// Reports edges, links and forms on which every item or page would fail.
    private static func checkWays(_ nodes: [DeclaredNode], _ graph: WorkflowGraph, _ table: TableReader) {
        let places = Dictionary(nodes.enumerated().map { ($1.key, $0) }) { first, _ in first }
        let needsInput = nodes.map { $0.request.needsInput || $0.keepsInput }
        if needsInput[0] { table.fault("nodes", "the first step has no input, so it cannot use {{input.…}}") }
        for (from, node) in nodes.enumerated() {
            for to in node.edges.compactMap({ places[$0.to] }) {
                if to == 0 {
                    table.fault(
                        "edges", "\(node.key) → \(nodes[to].key): the first step cannot receive items")
                } else if graph.passage(from: from, to: to) == .back, nodes[to].lapsMax == 0 {
                    table.fault(
                        "edges",
                        "\(node.key) → \(nodes[to].key) forms a cycle: limit it with loop ="
                            + " { max = 3 } in \(nodes[to].key)")
                }
            }
            for to in node.submissions.compactMap({ places[$0.to] }) {
                let way = "\(node.key) → \(nodes[to].key)"
                if to == from || graph.passage(from: from, to: to) == .back {
                    table.fault("nodes", "\(way): submit forms a cycle; use paginate for a next button")
                }
                if nodes[to].wait != nil || nodes[to].join != nil {
                    table.fault("nodes", "\(way): submit cannot lead to a step with wait or merge")
                }
            }
            for to in node.follows.compactMap({ places[$0.to] }) {
                let way = "\(node.key) → \(nodes[to].key)"
                if needsInput[to] { table.fault("nodes", "\(way): a link has no {{input.…}}; use an edge") }
                if nodes[to].wait != nil {
                    table.fault("nodes", "\(way): a link cannot wait for approval; use an edge")
                }
            }
        }
    }

    /// A JSON body takes any type, so YAML's unquoted `no` may be meant as false or as text.
    private func doubtfulBooleans(in value: FileValue, under path: ArraySlice<String>) -> [String] {
        switch (value.kind, value.untypedKind) {
        case (.table(let entries), _):
            return entries.filter { path.isEmpty || $0.key == path.first }.flatMap {
                doubtfulBooleans(in: $0.value, under: path.dropFirst())
            }
        case (.array(let values), _): return values.flatMap { doubtfulBooleans(in: $0, under: path) }
        case (.boolean(let flag), .text(let text)):
            return ["\(file.name):\(value.place.line): \(text) is sent as \(flag); quote it to send text"]
        default: return []
        }
    }

    private static func namespaces(_ table: inout TableReader) -> [String: String] {
        guard let value = table.value("namespaces"), var prefixes = table.table("namespaces", value) else {
            return [:]
        }
        var namespaces: [String: String] = [:]
        for entry in prefixes.all() { namespaces[entry.key] = prefixes.text(entry.key) }
        return namespaces
    }

    static func cron(_ table: inout TableReader) -> String? {
        guard let value = table.value("cron") else { return nil }
        guard let text = value.string else {
            table.fault(
                "cron", value, "found \(value.found), accepted: a cron expression, such as \"0 3 * * *\"")
            return nil
        }
        do throws(CronError) {
            _ = try CronExpression(text)
        } catch {
            table.fault("cron", value, "\(error)")
        }
        return text
    }

    func options(_ value: FileValue, _ path: String) -> (ModuleOptions, [HostPattern]) {
        var options = ModuleOptions()
        guard var table = TableReader(value, path, faults) else { return (options, []) }
        options.rateLimit = table.read("rate_limit", "a number above 0") { kind in
            DeclaredValue(kind)?.asNumber.flatMap { $0 > 0 && $0.isFinite ? $0 : nil }
        }
        options.timeout = table.read("timeout", "seconds, above 0") { kind in
            DeclaredValue(kind)?.asNumber.flatMap { $0 > 0 && $0 < 1e6 ? .seconds($0) : nil }
        }
        options.priority = table.count("priority", -1_000...1_000) ?? 0
        options.lock = table.flag("lock") ?? false
        options.maxQueueDepth = table.count("max_queue_depth", 1...1_000_000)
        options.overflowPolicy = table.choice("overflow_policy")
        options.session = table.flag("session")
        options.maxErrors = table.count("max_errors", 0...Int(Int32.max))
        options.robots = table.read("robots", "\"obey\" or \"ignore\"") { kind in
            if case .text(let text) = kind { RobotsMode(rawValue: text) } else { nil }
        }
        options.purposes = table.list("purpose").compactMap { value in
            if let purpose = value.typed.flatMap(UsagePurpose.init) { return purpose }
            let names = UsagePurpose.allCases.map(\.rawValue.debugDescription).joined(separator: ", ")
            table.fault("purpose", value, "found \(value.found), accepted: \(names)")
            return nil
        }
        options.responseCache = table.read("response_cache", "seconds, true or false") { kind in
            if case .boolean(let isUsed) = kind { return isUsed ? .asServed : .never }
            return DeclaredValue(kind)?.asNumber.flatMap { $0 > 0 && $0 < 1e9 ? .fixed(.seconds($0)) : nil }
        }
        let hosts = table.list("hosts").compactMap { value -> HostPattern? in
            do throws(HostPatternError) {
                return try HostPattern(value.typed ?? "")
            } catch {
                table.fault("hosts", value, error.description)
                return nil
            }
        }
        table.finish()
        return (options, hosts)
    }

    // MARK: Seeds

    private func starts(_ table: inout TableReader, definition: String, isList: Bool) -> DeclaredStarts {
        let builder = DeclaredStartsBuilder(definition: definition, isList: isList)
        var problems: [String] = []
        let values = table.list("start")
        if isList, values.count > 1, values.contains(where: { $0.string == nil }) {
            table.fault("start", "a list has one file, or URLs: their lines must not be ambiguous")
        }
        for (index, value) in values.enumerated() {
            if case .table = value.kind, var source = TableReader(value, table.path(of: "start"), faults) {
                let sitemap = source.url("sitemap")
                if let sitemap { builder.starts.sitemaps.append(sitemap) }
                let list = source.text("from")
                let column = source.text("url_column")
                let encoding = source.text("encoding")
                if let list {
                    problems += addSeeds(
                        inFile: list, column: column, encoding: encoding, to: builder, source)
                }
                source.finish()
                if sitemap == nil, list == nil {
                    source.fault("", "accepted: { sitemap = URL }, { from = FILE }")
                }
            } else if let url = table.url("start", value) {
                builder.add(url, position: index + 1)
            }
        }
        if isList, !builder.starts.sitemaps.isEmpty { table.fault("start", "a list reads no sitemap") }
        builder.starts.warnings += problems.map { "\($0); skipped" }
        do {
            let starts = try builder.finish()
            // Invalid rows are skipped, but a module that has only those would crawl nothing.
            if starts.isEmpty, let first = problems.first { table.fault("start", first) }
            return starts
        } catch {
            table.fault("start", "\(error)")
            return builder.starts
        }
    }

    /// Returns the list's invalid rows.
    private func addSeeds(
        inFile name: String, column: String?, encoding: String?, to builder: DeclaredStartsBuilder,
        _ table: TableReader
    )
        -> [String]
    {
        let path = URL(fileURLWithPath: name, relativeTo: URL(fileURLWithPath: file.name)).path
        do {
            let file = try RemoteFiles.openList(at: name, orPath: path, bytesMax: SeedList.bytesMax)
            builder.starts.files.append(path)
            return try builder.add(file, named: name, column: column, encoding: encoding)
        } catch {
            table.fault("from", "\(error)")
            return []
        }
    }
}

extension TableReader {
    /// Reads an http or https URL.
    mutating func url(_ key: String, _ given: FileValue? = nil) -> WebURL? {
        guard let value = given ?? value(key) else { return nil }
        guard let text = value.string else {
            fault(key, value, "found \(value.found), accepted: a URL")
            return nil
        }
        do throws(URLError) {
            return try WebURL(text)
        } catch {
            fault(key, value, "\(Redaction.text(text).debugDescription): \(error)")
            return nil
        }
    }

    /// The key `sinks` of a module or a step.
    mutating func sinkNames() -> [String]? {
        guard let value = value("sinks") else { return nil }
        let values = list("sinks")
        let names = values.compactMap(\.string)
        if names.isEmpty || names.count < values.count {
            fault("sinks", value, "accepted: one or more names from [[sinks]], such as [\"warehouse\"]")
        }
        return names
    }

    mutating func locale() -> ValueLocale? {
        read("locale", "a language tag, such as \"de\" or \"en-GB\"") { kind in
            if case .text(let text) = kind { ValueLocale(text) } else { nil }
        }
    }

    mutating func template(_ key: String, _ secrets: DeclaredSecrets) -> DeclaredTemplate? {
        guard let value = value(key) else { return nil }
        guard let text = value.typed else {
            fault(key, value, "found \(value.found), accepted: a string")
            return nil
        }
        // The number's original spelling is lost, so its text may differ from what was typed.
        if case .number = value.kind, value.spelling == nil {
            fault(key, value, "found \(value.found), accepted: a quoted string")
        }
        do throws(DeclaredTemplate.Fault) {
            return try DeclaredTemplate(text, secrets)
        } catch {
            fault(key, value, error.message)
            return nil
        }
    }

    mutating func pattern(_ key: String, _ given: FileValue? = nil) -> TextPattern? {
        guard let value = given ?? value(key) else { return nil }
        guard let text = value.typed else {
            fault(key, value, "found \(value.found), accepted: a regular expression")
            return nil
        }
        do throws(ExtractionError) {
            return try TextPattern(text)
        } catch {
            fault(key, value, error.description)
            return nil
        }
    }

    /// Reads the expression under `css`, `xpath` or another language key. Without one it returns nil, and
    /// reports an error if `isNeeded`.
    mutating func expression(_ namespaces: [String: String], isNeeded: Bool = true) -> PageExpression? {
        let given = PageExpression.languages.compactMap { language in
            value(language).map { (language, $0) }
        }
        guard let (language, value) = given.first else {
            if isNeeded {
                fault("", "accepted: one of " + PageExpression.languages.joined(separator: ", "))
            }
            return nil
        }
        if given.count > 1 { fault(given[1].0, given[1].1, "cannot be combined with \(language)") }
        guard let text = value.string else {
            fault(language, value, "found \(value.found), accepted: a string")
            return nil
        }
        do throws(ExtractionError) {
            return try PageExpression(language, text, namespaces: namespaces)
        } catch {
            fault(language, value, error.description)
            return nil
        }
    }
}
