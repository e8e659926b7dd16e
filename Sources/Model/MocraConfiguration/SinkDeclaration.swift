// An entry of `[[sinks]]` in a configuration file.

import MocraFastPath

/// Where the items of a node's runs go.
///
/// ```toml
/// [[sinks]]
/// type = "jsonl"
/// path = "items/{module}-{run}.jsonl.zst"
/// ```
public struct SinkDeclaration: Sendable, Equatable {
    /// The type of the sink.
    public enum Kind: String, Sendable, CaseIterable {
        case jsonl, csv, warc, http, postgres

        var isFile: Bool { [.jsonl, .csv, .warc].contains(self) }
    }

    public var kind: Kind
    public var isEnabled = true
    /// The output file's path. `{run}`, `{module}` and `{time}` are replaced with the run's values.
    public var path = ""
    public var rotateBytes: Int?
    var rotateMs: Int?
    /// The URL of a server that receives items as POST requests.
    public var url: String?
    /// A file with the headers for those requests.
    public var headerFile: String?
    /// The Postgres table.
    public var table: String?
    /// A file with the Postgres connection string.
    public var dsnFile: String?
    /// The number of items per request or transaction. Nil for the sink's default.
    public var batch: Int?
    /// The timeout of one request or transaction. Nil for the sink's default. Units: milliseconds.
    public var timeoutMs: Int?
    /// The first and the longest delay between attempts at a server. Nil for the sink's defaults.
    var retryBaseMs: Int?
    var retryMaxMs: Int?
    /// PEM files for a webhook.
    var caFile: String?
    var clientCert: String?
    var clientKey: String?

    /// Declares a sink that writes items to a file.
    public init(_ kind: Kind, path: String) {
        self.kind = kind
        self.path = path
    }

    // MARK: From a file

    /// Reads a `[[sinks]]` entry. If it is invalid, adds the errors to `faults` and returns nil.
    init?(_ value: FileValue, _ path: String, _ faults: FaultList) {
        guard var table = TableReader(value, path, faults) else { return nil }
        let before = faults.faults.count
        let kind: Kind? = table.type()
        self.init(kind ?? .jsonl, path: table.text("path") ?? "")
        isEnabled = table.flag("enabled") ?? true
        rotateBytes = table.bytes(
            "rotate_bytes", 1_000...500_000_000_000, "1 kB to 500 GB, such as \"100MB\"")
        rotateMs = table.count("rotate_ms", OutputFiles.partAgesMs)
        if let packing: OutputCompression = table.choice("compress") {
            // The path's suffix determines the compression, for mocra and for readers of the file.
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
        (retryBaseMs, retryMaxMs) = table.backoff()
        caFile = table.text("ca_file")
        clientCert = table.text("client_cert")
        clientKey = table.text("client_key")
        table.acceptCommonSinkKeys()
        table.finish()
        // These checks depend on the type, so they are skipped if it is invalid.
        if kind != nil { for (key, fault) in self.faults { table.fault(key, fault) } }
        if faults.faults.count > before { return nil }
    }

    private var faults: [(String, String)] {
        var faults: [(String, String)] = []
        if kind.isFile, let reason = FilePaths.refusal(of: path) {
            faults.append(("path", reason))
        } else if kind.isFile, !path.contains("{run}") {
            // Concurrent runs would overwrite each other's file.
            faults.append(
                (
                    "path",
                    "each run needs its own file, accepted: a path with {run} in it, such as"
                        + " \"items/{module}-{run}.jsonl\""
                ))
        }
        let others: [(String, Bool, [Kind])] = [
            ("path", !path.isEmpty, [Kind.jsonl, .csv, .warc]),
            ("rotate_bytes", rotateBytes != nil, [.jsonl, .csv, .warc]),
            ("rotate_ms", rotateMs != nil, [.jsonl, .csv, .warc]),
            ("url", url != nil, [.http]), ("header_file", headerFile != nil, [.http]),
            ("table", table != nil, [.postgres]), ("dsn_file", dsnFile != nil, [.postgres]),
            ("batch", batch != nil, [.http, .postgres]),
            ("timeout_ms", timeoutMs != nil, [.http, .postgres]),
            ("retry_base_ms", retryBaseMs != nil, [.http, .postgres]),
            ("retry_max_ms", retryMaxMs != nil, [.http, .postgres]),
            ("ca_file", caFile != nil, [.http]), ("client_cert", clientCert != nil, [.http]),
            ("client_key", clientKey != nil, [.http]),
        ]
        for (key, isGiven, kinds) in others where isGiven && !kinds.contains(kind) {
            faults.append((key, "not valid for a \"\(kind.rawValue)\" sink: remove this key"))
        }
        if kind == .http, (url.flatMap { try? WebURL($0) }) == nil {
            faults.append(("url", "accepted: an http or https URL"))
        }
        if kind == .http, (clientCert == nil) != (clientKey == nil) {
            let missing = clientCert == nil ? "client_cert" : "client_key"
            faults.append((missing, "missing: client_cert and client_key must be set together"))
        }
        if kind == .postgres, table?.isEmpty ?? true { faults.append(("table", "a table name is required")) }
        return faults
    }
}
