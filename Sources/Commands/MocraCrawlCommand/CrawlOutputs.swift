internal import MocraBrokers
package import MocraEngine
internal import Synchronization

/// A crawl's sinks, as `-o`, `--fields` and `--rotate` describe them.
package struct CrawlOutputs {
    /// A list's own columns that its rows repeat as fields. None without a CSV or Parquet output.
    private(set) var listColumns = ListColumns()
    let outputs: [(path: String, sink: ConfiguredSink)]
    let localArchives: [String]
    private let fields: [String]?
    private var columns = CSVColumns.ofFirstItems
    /// The columns of a crawl without modules.
    private var columnNames: [String] = []
    private var fieldTypes: [DeclaredFieldType] = []
    let plan: CrawlPlan

    /// Errors: `ExitError` for invalid or conflicting output options.
    ///
    /// - Parameter place: On a node, where the outputs `sink:NAME` are found.
    /// - Parameter added: The fields that the command adds to every item.
    package init(_ plan: CrawlPlan, in place: JobPlace? = nil, adding added: [DeclaredFieldType] = []) throws
    {
        self.plan = plan
        let rotateBytes = try plan.rotate.map(Self.rotateBytes)
        outputs = try plan.outputs.map { output in
            guard output.hasPrefix(JobPlace.sinkPrefix) else {
                return (output, try Self.sink(for: output, plan, rotateBytes: rotateBytes))
            }
            return (output, try Self.sink(named: output, plan, in: place))
        }
        if let twice = plan.outputs.indices.first(where: { plan.outputs[..<$0].contains(plan.outputs[$0]) }) {
            throw ExitError(
                ExitError.wrongUse, "-o \(Redaction.path(plan.outputs[twice])): list each output once")
        }
        if let target = outputs.map(\.sink).repeatedUploadTarget {
            throw ExitError(ExitError.wrongUse, "-o: two sinks write to \(target): give each its own key")
        }
        try plan.checkShards(in: place)
        let archives = outputs.filter { $0.sink.isLocal && $0.sink.format == "warc" }.map(\.path)
        localArchives = archives
        let indexes = archives.map(WARCFiles.indexPath)
        if let second = indexes.indices.first(where: { indexes[..<$0].contains(indexes[$0]) }) {
            throw ExitError(
                ExitError.wrongUse,
                "-o \(archives[second]): two archives would share the index \(indexes[second]): rename one")
        }
        let selected = (plan.select ?? []).map(SiteField.name(in:))
        fields = try plan.fields.map(Self.fields)
        let hasTable = outputs.contains { ["csv", "parquet"].contains($0.sink.format) }
        if fields != nil, !hasTable {
            throw ExitError(
                ExitError.wrongUse, "--fields selects columns: add -o FILE.csv or -o FILE.parquet")
        }
        let usage = plan.purposes == nil ? [] : [UsageConfiguration.itemField]
        let own = plan.standardFields + selected + (try plan.featureFields()) + usage + added.map(\.field)
        let listed = ListColumns(plan.module == nil ? plan.listColumns ?? [] : [], beside: own)
        let known = own + listed.fields
        if plan.module == nil, let wrong = fields?.first(where: { !known.contains($0) }) {
            throw ExitError(
                ExitError.wrongUse,
                "--fields: found \(wrong.debugDescription), accepted: \(known.joined(separator: ", "))")
        }
        if plan.rotates,
            outputs.contains(where: {
                $0.path == "-" || ComponentRegistry.commandLine.isRemote($0.path) && !$0.sink.uploads
            })
        {
            let flag = plan.rotate == nil ? "--rotate-time" : "--rotate"
            throw ExitError(ExitError.wrongUse, "\(flag) applies only to files: use -o FILE")
        }
        try checkServers()
        guard hasTable else { return }
        listColumns = listed.only(fields)
        let modules = try plan.declaredModules()
        // This count has a column only on request, so that the default columns keep their positions.
        let leftOut = plan.content == nil ? nil : PageContent.leftOutField
        let defaults = known.filter { $0 != leftOut }
        columnNames = fields ?? defaults
        let declared: [[String]?] = modules.map { $0.map(\.itemFields) + [added.map(\.field)] } ?? [defaults]
        columns = fields.map { .only($0) } ?? CSVColumns(declared: declared)
        fieldTypes =
            modules?.flatMap(\.fieldTypes)
            ?? (plan.isList == true ? ListModule.fieldTypes : SiteModule.fieldTypes)
        fieldTypes += added
        if let leftOut { fieldTypes.append(DeclaredFieldType(leftOut, .int)) }
        // A list's cells are text, even where they look like numbers.
        fieldTypes.removeAll { listed.fields.contains($0.field) }
        fieldTypes += listColumns.fields.map { DeclaredFieldType($0, .string) }
    }

    /// Refuses `--output-secret`, `--upsert` and `--output-array` without an output that they apply to. A
    /// secret requires exactly one server, so that it never reaches the wrong one.
    private func checkServers() throws {
        let servers = outputs.filter { !$0.sink.isLocal && !$0.sink.uploads }
        if plan.outputSecret != nil, servers.count != 1 {
            throw ExitError(
                ExitError.wrongUse,
                servers.isEmpty
                    ? "--output-secret requires -o URL or -o postgres:TABLE"
                    : "--output-secret applies to one server: use only one -o server")
        }
        if plan.upsert == true, !outputs.contains(where: { Self.tableTypes.contains($0.sink.type) }) {
            throw ExitError(
                ExitError.wrongUse, "--upsert requires -o postgres:TABLE, -o mysql://… or -o FILE.sqlite")
        }
        if plan.outputArray == true,
            !outputs.contains(where: { $0.sink.type == "http" || SinkDestination($0.path).namesJSONFile })
        {
            throw ExitError(ExitError.wrongUse, "--output-array requires -o FILE.json, -o - or -o URL")
        }
    }

    private static let tableTypes: Set<String> = ["postgres", "mysql", "mariadb", "sqlite"]

    /// Whether any output is a WARC file, which takes responses instead of items.
    package var hasArchive: Bool { outputs.contains { $0.sink.format == "warc" } }

    /// The files that a later pass continues instead of replacing.
    var continuedByPasses: [String] {
        outputs.filter { $0.sink.isLocal && (plan.rotates || !Self.takesItems($0.sink)) }.map(\.path)
    }

    /// The warning for a move to a cluster, whose parts would have one column more than the earlier ones.
    var columnWarning: String? {
        let tables = outputs.filter { $0.sink.uploads && ["csv", "parquet"].contains($0.sink.format) }
        guard let table = tables.first(where: { plan.hasRowIDs != true || !$0.sink.takesRowIDs }) else {
            return nil
        }
        let place = RemoteFiles.place(of: table.path)
        return "warning: in a cluster, the parts of \(place) gain the column _mocra_id:"
            + " read them by column name, as with DuckDB's union_by_name"
    }

    var hasItems: Bool { outputs.contains { Self.takesItems($0.sink) } }

    private static func takesItems(_ sink: ConfiguredSink) -> Bool { !["warc", "tar"].contains(sink.format) }

    /// The outputs as a node opens them. Those with a URL are named by their position.
    var ofJob: JobOutputs {
        var job = JobOutputs(
            sinks: outputs.enumerated().map { index, output in
                let name = output.path.trimmingPrefix(JobPlace.sinkPrefix)
                return (
                    name.count < output.path.count ? String(name) : "job-output-\(index + 1)", output.sink
                )
            })
        job.columns = columnNames
        job.hasChosenColumns = fields != nil
        job.fieldTypes = fieldTypes
        job.columnWarning = columnWarning
        job.hasRowIDs = plan.hasRowIDs == true
        return job
    }

    private static func sink(named output: String, _ plan: CrawlPlan, in place: JobPlace?) throws
        -> ConfiguredSink
    {
        guard let sinks = place?.sinks else {
            throw ExitError(ExitError.wrongUse, "-o \(output) names a node's sink: add --submit URL")
        }
        guard let sink = sinks.first(where: { JobPlace.sinkPrefix + $0.name == output })?.sink else {
            let names = sinks.map(\.name).joined(separator: ", ")
            throw ExitError(ExitError.wrongUse, "-o \(output.prefix(80)): the node's sinks are \(names)")
        }
        guard !plan.rotates else {
            throw ExitError(
                ExitError.wrongUse,
                "-o \(output) has the node's own settings: omit --rotate and --rotate-time")
        }
        return sink
    }

    private static func rotateBytes(_ text: String) throws -> Int {
        guard let bytes = ConfigurationKey.byteCount(text), 1_000...500_000_000_000 ~= bytes else {
            throw ExitError(
                ExitError.wrongUse,
                "--rotate: found \(text.debugDescription), accepted: 1kB to 500GB, such as 100MB or 64Mi")
        }
        return bytes
    }

    private static func rotateMs(_ text: String) throws -> Int {
        let ms = try TimeSpan.milliseconds(text, flag: "--rotate-time")
        guard OutputFiles.partAgesMs.contains(ms) else {
            throw ExitError(
                ExitError.wrongUse, "--rotate-time: found \(text.debugDescription), accepted: 100ms to 24h")
        }
        return ms
    }

    private static func sink(for output: String, _ plan: CrawlPlan, rotateBytes: Int?) throws
        -> ConfiguredSink
    {
        var destination = SinkDestination(output)
        (destination.rotateBytes, destination.sendsArray) = (rotateBytes, plan.outputArray == true)
        (destination.secretFile, destination.caFile) = (plan.outputSecret, plan.caFile)
        destination.keepsLines = plan.keepsLines(output)
        destination.rotateMs = try plan.rotateTime.map(rotateMs)
        let registry = ComponentRegistry.commandLine
        if plan.shardOutputs.contains(output), !registry.isRemote(output) { return .tar(destination) }
        do throws(RegistryError) {
            let sink = try registry.sink(for: destination)
            guard sink.uploads, plan.rotates else { return sink }
            let limits = [
                rotateBytes.map { "rotate_bytes=\($0)" }, destination.rotateMs.map { "rotate_ms=\($0)" },
            ]
            destination.text +=
                (output.contains("?") ? "&" : "?") + limits.compactMap(\.self).joined(separator: "&")
            return try registry.sink(for: destination)
        } catch {
            // The message omits a remote URL, which may hold credentials.
            throw ExitError(
                ExitError.wrongUse, "-o\(registry.isRemote(output) ? "" : " " + output): \(error)")
        }
    }

    private static func fields(_ text: String) throws -> [String] {
        let names = text.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
        guard names.allSatisfy({ !$0.isEmpty }), Set(names).count == names.count else {
            throw ExitError(
                ExitError.wrongUse,
                "--fields: found \(text.debugDescription), accepted: unique, comma-separated names"
            )
        }
        return names
    }

    /// The columns of `--fields`, if every output has only those.
    package var onlyColumns: [String]? {
        outputs.allSatisfy { ["csv", "parquet"].contains($0.sink.format) } ? fields : nil
    }

    /// A sink for each output. Files in `appending` are appended to. `directory` is the crawl's state
    /// directory.
    package func sinks(
        appending: [String], capacity: Int, directory: String?, incarnation: Incarnation? = nil
    ) throws(SinkError) -> [any Sink] {
        var sinks: [any Sink] = []
        for (index, (path, configured)) in outputs.enumerated() {
            var context = SinkContext(directory: directory, isResuming: appending.contains(path))
            (context.index, context.columns, context.capacity) = (index, columns, capacity)
            (context.fieldTypes, context.incarnation) = (fieldTypes, incarnation)
            context.addsIDs = plan.hasRowIDs == true && fields == nil && configured.takesRowIDs
            if context.addsIDs { context.columns = CSVColumns(declared: [columnNames + ["_mocra_id"]]) }
            context.uploadTargets = outputs.compactMap(\.sink.uploadTarget)
            context.allowsPrivate = plan.allowPrivate
            context.onWarning = { Terminal.printError("mocra: \($0)") }
            context.reportTrouble = {
                Terminal.printError("mocra: " + ($0 ?? "the sink is accepting items again"))
            }
            if context.isResuming, plan.rotates, configured.isLocal {
                // Finished parts may have been shipped with their directory. Opening reports a failure.
                try? DurableFile.makeDirectories(FilePaths.folder(of: path))
            }
            let sink = try configured.open(context)
            if plan.upsert == true { _ = (sink as? any UpsertingSink)?.enableUpserts() }
            if configured.isLocal, path.drop(while: { $0 != "{" }).contains("}") {
                Terminal.printError(
                    "mocra: warning: \(path) keeps its braces; the only placeholder is {time}, with --every"
                        + " or --changes")
            }
            if let note = configured.linesNote { Terminal.printError("mocra: note: \(note)") }
            // Applies `csv.escape_formulas` here, because `mocra replay` has no engine to do so.
            if let table = sink as? CSVSink, plan.set == nil, let settings = try? plan.settings() {
                table.escapesFormulas = settings.csv.escapeFormulas
            }
            if let parts = sink as? any ItemUploadingSink, plan.set == nil,
                let settings = try? plan.settings()
            {
                parts.setEscapesFormulas(settings.csv.escapeFormulas)
            }
            sinks.append(sink)
        }
        return sinks
    }
}

extension ComponentRegistry {
    /// The sinks and downloaders of the `mocra` command.
    package static let commandLine: ComponentRegistry = {
        var registry = ComponentRegistry()
        registry.linkBrokers(clients: nil)
        let linked = Program.linkedTypes.withLock { $0 }
        do {
            for type in linked.sinks { try registry.register(type) }
            for type in linked.downloaders { try registry.register(type) }
        } catch {
            preconditionFailure("\(error)")
        }
        return registry
    }()
}

extension CrawlPlan {
    /// Call it for a new crawl. Only one that could move to a cluster, with the default columns, gets ids.
    mutating func chooseRowIDs(in place: JobPlace? = nil) throws {
        guard module == nil, fields == nil else { return }
        let outputs = try CrawlOutputs(try place?.resolving(self) ?? self, in: place).outputs
        hasRowIDs.isOn = outputs.contains { $0.sink.takesRowIDs && !$0.path.hasPrefix(JobPlace.sinkPrefix) }
    }
}
