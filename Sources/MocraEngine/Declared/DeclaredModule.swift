package import MocraFastPath

/// A crawler that a file declares instead of a Swift type.
///
/// ```toml
/// [[modules]]
/// name = "books"
/// start = ["https://books.example/"]
/// [[modules.nodes]]
/// key = "list"
/// follow = [{ css = "article h3 a", to = "book" }]
/// [[modules.nodes]]
/// key = "book"
/// fields = { title = "css:h1::text" }
/// ```
/// `docs/guides/declared-modules.md` has all keys.
public struct DeclaredModule: Sendable {
    public let name: String
    public let version: Int
    /// Whether the module may run.
    public let isEnabled: Bool
    /// Its schedule, as a cron expression; nil if it runs only on request.
    public let cron: String?
    /// A hash of the module's definition. Comments and its position in the file do not affect it.
    package let digest: String
    var parts: ModuleParts
    let nodes: [DeclaredNode]
    /// Nil for a module of external code.
    private(set) var definition: DeclaredDefinition?

    init(_ parts: ModuleParts, isEnabled: Bool, cron: String?, digest: String, nodes: [DeclaredNode]) {
        name = parts.name
        version = parts.version
        self.isEnabled = isEnabled
        self.cron = cron
        self.digest = digest
        self.parts = parts
        self.nodes = nodes
    }

    init(_ definition: DeclaredDefinition, _ overrides: ModuleOverrides, isEnabled: Bool, cron: String?) {
        let (parts, nodes) = definition.assemble(overrides)
        self.init(
            parts, isEnabled: isEnabled, cron: cron, digest: definition.options.definition, nodes: nodes)
        self.definition = definition
    }

    /// Where the seeds of a file's modules come from.
    package enum SeedSource: Sendable {
        case start
        /// The caller applies `ModuleOverrides` with seeds, so `start` may be missing.
        case caller
        /// As `caller`, and the modules are lists.
        case callerList
    }

    /// Reads a file's modules. The file is YAML if its suffix is `.yaml` or `.yml`, and TOML otherwise.
    ///
    /// Errors: `FileFaults`, with the line and key of every error.
    public static func read(path: String) throws(FileFaults) -> [DeclaredModule] {
        try read(try ConfigurationFile(path: path))
    }

    /// - Parameters:
    ///   - filesDirectory: Overrides the modules' `files_dir`.
    ///   - codeLoader: Only for the operator's own file. Without it, a module that names code is an error.
    package static func read(
        _ file: ConfigurationFile, filesDirectory: String? = nil, codeLoader: CodeLoader? = nil,
        seeds: SeedSource = .start
    ) throws(FileFaults) -> [DeclaredModule] {
        let faults = FaultList(file: file.name)
        var reader = DeclaredModuleReader(file, faults)
        (reader.filesDirectory, reader.codeLoader) = (filesDirectory, codeLoader)
        reader.seedSource = seeds
        let modules = reader.modules()
        try faults.finish()
        return modules
    }

    /// Like `digest`, but also changes with the contents of its seed lists.
    package var digestWithSeeds: String {
        definition?.starts.digest ?? "\(ContentHash(of: Array("\(digest)\n".utf8).span))"
    }

    /// The paths of the seed lists that it has read.
    package var seedFiles: [String] { nodes.first?.starts?.files ?? [] }

    /// What was guessed or skipped while reading its seed lists and requests.
    package var seedWarnings: [String] { nodes.first?.starts?.warnings ?? [] }

    /// The field names of the steps that emit items, in order and with repeats.
    package var ownFields: [String] { nodes.filter(\.emits).flatMap(\.fields).map(\.name) }

    /// Whether it writes one row for each input.
    package var isList: Bool { nodes.first?.starts?.inputs != nil }

    /// Whether it has no pages without the tasks of a stream.
    package var needsTasks: Bool {
        guard parts.options.stream != nil, let first = nodes.first, first.request.url == nil else {
            return false
        }
        return first.starts.map { $0.isEmpty && $0.inputs?.isEmpty != false } ?? true
    }

    /// As `ownFields`, with those that a list or tracking changes adds. Nil if they are not known.
    package var itemFields: [String]? {
        guard !isExternal else { return nil }
        return (isList ? ListStep.fieldNames : []) + ownFields + (changes == nil ? [] : ChangeItem.fieldNames)
            + (parts.options.stream == nil ? [] : StreamTask.itemFields)
    }

    /// Whether some of its items need approval.
    public var asksPersons: Bool { nodes.contains { $0.wait != nil } }

    /// Its steps and their edges, one per line.
    public var graph: String {
        let lines = nodes.map { node in
            var parts: [String] = []
            if !node.fields.isEmpty {
                let names = node.fields.map { $0.isRequired ? "\($0.name)!" : $0.name }
                parts.append((node.emits ? "items " : "reads ") + names.joined(separator: ", "))
            }
            if node.wait != nil { parts.append("waits for approval") }
            if let pagination = node.pagination {
                parts.append("up to \(pagination.max ?? DeclaredPagination.defaultMax) pages")
            }
            let next =
                node.follows.map(\.to.name) + node.submissions.map(\.to.name) + node.edges.map(\.to.name)
            var seen: Set<String> = []
            let leads = next.filter { seen.insert($0).inserted }
            if !leads.isEmpty { parts.append("→ " + leads.joined(separator: ", ")) }
            return "  \(node.key)" + (parts.isEmpty ? "" : ": " + parts.joined(separator: "; "))
        }
        let starts = nodes.first?.starts?.count ?? 0
        let times = cron.map { ", at \($0)" } ?? ""
        let stream =
            parts.options.stream.map {
                ", a stream of tasks of up to \(HumanText.count($0.maxPages, "page"))"
            } ?? ""
        let origin = parts.workflow.nodes[0].external.map { "spider \($0.source)" } ?? "seeds \(starts)"
        let head = "\(name), version \(version)\(isEnabled ? "" : ", disabled")\(times): \(origin)\(stream)"
        return ([head] + lines).joined(separator: "\n")
    }

    /// The `render` key of a step, or of the first one.
    package func rendering(node: String?) -> StepRendering? {
        (nodes.first { $0.key.name == node } ?? nodes[0]).stepRendering
    }

    /// The request that a step, by default the first, would make for a URL.
    ///
    /// Errors: if the step's requests need an input.
    package func request(to url: WebURL, node: String?) throws -> Request {
        let known = nodes.first { $0.key.name == node } ?? nodes[0]
        return try known.request.request(to: url, DeclaredInput())
    }
}
