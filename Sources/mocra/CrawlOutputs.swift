// What `-o`, `--fields` and `--rotate` come to: a sink for each output. Must not know the crawl.
internal import MocraEngine

/// Where a crawl's items go.
struct CrawlOutputs {
    private enum Format: Equatable {
        case lines
        case table
        /// Of answers, not of items.
        case archive
        case server(ServerOutput)
    }

    private let outputs: [(path: String, format: Format)]
    private let fields: [String]?
    private var columns = CSVColumns.ofFirstItems
    private let rotateBytes: Int?
    private let plan: CrawlPlan

    /// Errors: `Ending`, for what cannot be meant.
    init(_ plan: CrawlPlan) throws {
        self.plan = plan
        outputs = try plan.outputs.map { ($0, try Self.format(of: $0)) }
        if let twice = plan.outputs.indices.first(where: { plan.outputs[..<$0].contains(plan.outputs[$0]) }) {
            throw Ending(Ending.wrongUse, "-o \(Redaction.path(plan.outputs[twice])): list each output once")
        }
        let selected = (plan.select ?? []).map(SiteField.name(in:))
        fields = try plan.fields.map(Self.fields)
        if fields != nil, !outputs.contains(where: { $0.format == .table }) {
            throw Ending(Ending.wrongUse, "--fields selects CSV columns: add -o FILE.csv")
        }
        let known = SiteModule.itemFields + selected
        if plan.module == nil, let wrong = fields?.first(where: { !known.contains($0) }) {
            throw Ending(
                Ending.wrongUse,
                "--fields: found \(wrong.debugDescription), accepted: \(known.joined(separator: ", "))")
        }
        rotateBytes = try plan.rotate.map { text in
            guard let bytes = ConfigurationKey.byteCount(text), Self.rotateRange ~= bytes else {
                throw Ending(
                    Ending.wrongUse,
                    "--rotate: found \(text.debugDescription), accepted: 1kB to 500GB, such as 100MB or 64Mi")
            }
            return bytes
        }
        if rotateBytes != nil, plan.outputs.contains(where: { $0 == "-" || ServerOutput.isOne($0) }) {
            throw Ending(Ending.wrongUse, "--rotate applies only to files: use -o FILE")
        }
        try checkServers()
        if let fields {
            columns = .only(fields)
        } else if outputs.contains(where: { $0.format == .table }) {
            let declared: [String] = try plan.declaredModules()?.flatMap(\.itemFields) ?? known
            columns = CSVColumns(declared: [declared])
        }
    }

    /// Refuses flags for servers where they mean nothing, or would give one server what is for another.
    private func checkServers() throws {
        let servers = outputs.compactMap { if case .server(let server) = $0.format { server } else { nil } }
        if plan.outputSecret != nil, servers.count != 1 {
            throw Ending(
                Ending.wrongUse,
                servers.isEmpty
                    ? "--output-secret requires -o URL or -o postgres:TABLE"
                    : "--output-secret applies to one server: use only one -o server")
        }
        let hooks = servers.filter { if case .http = $0 { true } else { false } }
        if plan.outputArray == true, hooks.isEmpty {
            throw Ending(Ending.wrongUse, "--output-array requires -o URL")
        }
    }

    /// Whether one gets answers instead of items.
    var hasArchive: Bool { outputs.contains { $0.format == .archive } }

    private static let rotateRange = 1_000...500_000_000_000

    /// By the end of the name; what is none is JSON Lines.
    private static func format(of path: String) throws -> Format {
        if let server = try ServerOutput(path) { return .server(server) }
        let name = path.lowercased()
        let plain = name.dropLast(OutputCompression(path: path) == .none ? 0 : name.hasSuffix(".gz") ? 3 : 4)
        if plain.hasSuffix(".warc") {
            guard OutputCompression(path: path) != .zstd else {
                throw Ending(Ending.wrongUse, "-o \(path): WARC files support only gzip: use .warc.gz")
            }
            return .archive
        }
        return plain.hasSuffix(".csv") ? .table : .lines
    }

    private static func fields(_ text: String) throws -> [String] {
        let names = text.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
        guard names.allSatisfy({ !$0.isEmpty }), Set(names).count == names.count else {
            throw Ending(
                Ending.wrongUse,
                "--fields: found \(text.debugDescription), accepted: unique, comma-separated names"
            )
        }
        return names
    }

    /// A sink for each output. What the files among `appending` hold is kept; `directory` is the crawl's own.
    func sinks(appending: [String], capacity: Int, directory: String?) throws(SinkError) -> [any Sink] {
        var sinks: [any Sink] = []
        for (index, (path, format)) in outputs.enumerated() {
            let appending = appending.contains(path)
            switch format {
            case .lines:
                sinks.append(
                    try JSONLinesSink(
                        path: path, appending: appending, capacity: capacity, rotateBytes: rotateBytes))
            case .table:
                let sink = try CSVSink(
                    path: path, columns: columns, appending: appending, capacity: capacity,
                    rotateBytes: rotateBytes)
                // `mocra replay` has neither --set nor an engine to apply the key.
                if plan.set == nil, let settings = try? plan.settings() {
                    sink.escapesFormulas = settings.csv.escapeFormulas
                }
                sinks.append(sink)
            case .server(let server):
                // Each has a file of its own.
                let files = ["batches-\(index)", "refused-\(index).jsonl"].map { name in
                    directory.map { "\($0)/\(name)" }
                }
                sinks.append(try server.sink(plan, cutsFile: files[0], refusedFile: files[1]))
            case .archive:
                sinks.append(try WARCSink(path: path, appending: appending, rotateBytes: rotateBytes))
            }
        }
        return sinks
    }
}
