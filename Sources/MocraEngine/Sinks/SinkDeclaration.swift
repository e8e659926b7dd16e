// An output that a file declares: `[[sinks]]`. Must not know who runs what.

import Glibc
import MocraFastPath

/// Where the items of a node's runs go.
///
/// ```toml
/// [[sinks]]
/// type = "jsonl"
/// path = "items/{module}-{run}.jsonl.zst"
/// ```
public struct SinkDeclaration: Sendable, Equatable {
    /// What takes the items.
    public enum Kind: String, Sendable, CaseIterable {
        case jsonl, csv, warc, http, postgres

        var isFile: Bool { [.jsonl, .csv, .warc].contains(self) }
    }

    /// The run that a sink is made for.
    package struct Place: Sendable {
        package var run: String
        package var module: String
        /// As `20260131T030000Z`.
        package var time: String
        /// The run's own directory.
        package var directory: String

        package init(run: String, module: String, time: String, directory: String) {
            self.run = run
            self.module = module
            self.time = time
            self.directory = directory
        }
    }

    public var kind: Kind
    public var isEnabled = true
    /// Of a file; `{run}`, `{module}` and `{time}` stand for those of the run.
    public var path = ""
    public var rotateBytes: Int?
    /// Of a server that takes items as POST requests.
    public var url: String?
    /// A file with header fields for it.
    public var headerFile: String?
    /// Of Postgres.
    public var table: String?
    /// A file with where that is.
    public var dsnFile: String?
    /// Items in a request or a transaction; nil: as the sink has it.
    public var batch: Int?
    /// For one of these; nil as above. Units: milliseconds.
    public var timeoutMs: Int?

    /// Items go to a file.
    public init(_ kind: Kind, path: String) {
        self.kind = kind
        self.path = path
    }

    /// What counts where nobody declares a sink: a file in the run's own directory.
    package static let standard = SinkDeclaration(.jsonl, path: "{directory}/items.jsonl")

    // MARK: From a file

    /// Nil, and faults, for an entry that is wrong.
    init?(_ value: FileValue, _ path: String, _ faults: FaultList) {
        guard var table = TableReader(value, path, faults) else { return nil }
        let before = faults.faults.count
        let kind: Kind? = table.type(others: BrokerKind.allCases.map(\.rawValue))
        self.init(kind ?? .jsonl, path: table.text("path") ?? "")
        isEnabled = table.flag("enabled") ?? true
        rotateBytes = table.bytes(
            "rotate_bytes", 1_000...500_000_000_000, "1 kB to 500 GB, such as \"100MB\"")
        if let packing: OutputCompression = table.choice("compress") {
            // The name of a file says how it is packed, to mocra and to whoever reads it.
            let named = OutputCompression(path: self.path)
            if !self.kind.isFile {
                table.fault("compress", "only file sinks can be compressed: remove this key")
            } else if named == .none {
                self.path += packing.suffix
            } else if named != packing {
                table.fault("compress", "the path ends in \(named.suffix): remove the suffix or this key")
            }
        }
        batch = table.count("batch", 1...100_000)
        timeoutMs = table.count("timeout_ms", 1...3_600_000)
        url = table.text("url")
        headerFile = table.text("header_file")
        self.table = table.text("table")
        dsnFile = table.text("dsn_file")
        table.finish()
        // What is wrong for one type is right for another.
        if kind != nil { for (key, fault) in self.faults { table.fault(key, fault) } }
        if faults.faults.count > before { return nil }
    }

    private var faults: [(String, String)] {
        var faults: [(String, String)] = []
        if kind.isFile, !path.contains("{run}") {
            // Two runs at a time would write over one another.
            faults.append(
                (
                    "path",
                    "each run needs its own file, accepted: a path with {run} in it, such as"
                        + " \"items/{module}-{run}.jsonl\""
                ))
        }
        let others = [
            ("path", !path.isEmpty, [Kind.jsonl, .csv, .warc]),
            ("rotate_bytes", rotateBytes != nil, [.jsonl, .csv, .warc]),
            ("url", url != nil, [.http]), ("header_file", headerFile != nil, [.http]),
            ("table", table != nil, [.postgres]), ("dsn_file", dsnFile != nil, [.postgres]),
            ("batch", batch != nil, [.http, .postgres]),
            ("timeout_ms", timeoutMs != nil, [.http, .postgres]),
        ]
        for (key, isGiven, kinds) in others where isGiven && !kinds.contains(kind) {
            faults.append((key, "not valid for a \"\(kind.rawValue)\" sink: remove this key"))
        }
        if kind == .http, (url.flatMap { try? WebURL($0) }) == nil {
            faults.append(("url", "accepted: an http or https URL"))
        }
        if kind == .postgres, table?.isEmpty ?? true { faults.append(("table", "a table name is required")) }
        return faults
    }

    // MARK: For a run

    /// The path of a run's file.
    package func path(for place: Place) -> String {
        path.replacing("{run}", with: place.run).replacing("{module}", with: place.module)
            .replacing("{time}", with: place.time).replacing("{directory}", with: place.directory)
    }

    /// Opens the sink of a run, whose file is kept where the run goes on (`appending`).
    ///
    /// - Parameters:
    ///   - number: Its place among the run's sinks.
    ///   - onTrouble: Hears why a server takes nothing, and nil when it does again.
    package func open(
        for place: Place, number: Int, appending: Bool, columns: CSVColumns = .ofFirstItems, capacity: Int,
        allowsPrivate: Bool,
        onTrouble: @escaping @Sendable (String?) -> Void
    ) throws(SinkError) -> any Sink {
        let path = path(for: place)
        if kind.isFile { try Self.makeFolder(of: path) }
        let refused = "\(place.directory)/refused-\(number).jsonl"
        switch kind {
        case .jsonl:
            return try JSONLinesSink(
                path: path, appending: appending, capacity: capacity, rotateBytes: rotateBytes)
        case .csv:
            return try CSVSink(
                path: path, columns: columns, appending: appending, capacity: capacity,
                rotateBytes: rotateBytes)
        case .warc: return try WARCSink(path: path, appending: appending, rotateBytes: rotateBytes)
        case .http:
            var options = httpOptions(allowsPrivate: allowsPrivate)
            options.cutsFile = "\(place.directory)/batches-\(number)"
            options.refusedFile = refused
            return try HTTPSink(server, options: options, onTrouble: onTrouble)
        case .postgres:
            var options = postgresOptions
            options.refusedFile = refused
            return try PostgresSink(options: options, onTrouble: onTrouble)
        }
    }

    /// Why the sink could take no items now; nil: it could. Sends none, and heeds cancellation.
    package func probe(timeoutMs: Int, allowsPrivate: Bool) async -> String? {
        var sink = self
        sink.timeoutMs = timeoutMs
        do throws(SinkError) {
            switch kind {
            case .http:
                return try await HTTPSink.probe(server, sink.httpOptions(allowsPrivate: allowsPrivate))
            case .postgres: return try await PostgresSink.probe(sink.postgresOptions)
            case .jsonl, .csv, .warc:
                guard !path.hasPrefix("{directory}") else { return nil }
                // As far as it is the same for all runs.
                let common = path.prefix { $0 != "{" }
                try Self.makeFolder(of: String(common))
                // Folders of modules may be there already, and the only ones that can be written.
                if path.dropFirst(common.count).contains("/") { return nil }
                let folder = common.lastIndex(of: "/").map { String(common[...$0]) } ?? "."
                return unsafe access(folder, W_OK) == 0 ? nil : "the directory \(folder) is not writable"
            }
        } catch {
            return "\(error)"
        }
    }

    private var server: WebURL {
        guard let url = url.flatMap({ try? WebURL($0) }) else {
            preconditionFailure("a sink without the URL that was checked")
        }
        return url
    }

    private func httpOptions(allowsPrivate: Bool) -> HTTPSink.Options {
        var options = HTTPSink.Options()
        options.batch = batch ?? options.batch
        options.timeoutMs = timeoutMs ?? options.timeoutMs
        options.headerFile = headerFile
        options.allowsPrivate = allowsPrivate
        return options
    }

    private var postgresOptions: PostgresSink.Options {
        var options = PostgresSink.Options()
        options.batch = batch ?? options.batch
        options.timeoutMs = timeoutMs ?? options.timeoutMs
        options.table = table ?? ""
        options.dsnFile = dsnFile
        return options
    }

    private static func makeFolder(of path: String) throws(SinkError) {
        guard let slash = path.lastIndex(of: "/"), slash > path.startIndex else { return }
        do throws(StoreError) {
            try StoreDirectory(String(path[..<slash])).make()
        } catch {
            throw .cannotOpen(path: path, reason: error.description)
        }
    }
}
