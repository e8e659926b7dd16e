import Glibc
import MocraFastPath

extension SinkType {
    static let builtIn: [SinkType] =
        [jsonLines, file(.csv), file(.warc), webhook, postgres]
        + BrokerKind.allCases.map { broker($0) { UnlinkedBrokerFactory(kind: $0.kind) } }

    static let jsonLines: SinkType = file(.jsonl)

    private static func file(_ kind: SinkDeclaration.Kind) -> SinkType {
        let suffixes = ["." + kind.rawValue] + (kind == .csv ? [".tsv"] : [])
        return SinkType(kind.rawValue, suffixes: suffixes, read: readDeclaration) {
            destination throws(RegistryError) in
            guard kind != .warc || OutputCompression(path: destination.text) != .zstd else {
                throw RegistryError("WARC files support only gzip: use .warc.gz")
            }
            return FileSinkFactory(
                kind: kind, path: destination.text, isTemplate: false, rotateBytes: destination.rotateBytes,
                rotateMs: destination.rotateMs, isArray: destination.writesArray)
        }
    }

    private static let webhook = SinkType("http", prefixes: ["http://", "https://"], read: readDeclaration) {
        destination throws(RegistryError) in
        guard let url = try? WebURL(destination.text) else {
            throw RegistryError("the webhook URL is not valid; check its host and port")
        }
        var options = HTTPSink.Options()
        options.headerFile = destination.secretFile
        options.format = destination.sendsArray ? .array : .lines
        options.caFile = destination.caFile
        return HTTPSinkFactory(url: url, options: options)
    }

    private static let postgres = SinkType(
        "postgres", prefixes: ["postgres:", "postgresql:"], read: readDeclaration
    ) { destination throws(RegistryError) in
        guard destination.text.lowercased().hasPrefix("postgres:") else {
            throw RegistryError(
                "a postgresql: URL is not accepted; put it in a file that only you can read, and use -o"
                    + " postgres:TABLE --output-secret FILE")
        }
        var options = PostgresSink.Options()
        options.table = String(destination.text.dropFirst("postgres:".count))
        options.dsnFile = destination.secretFile
        guard !options.table.isEmpty, !options.table.hasPrefix("/") else {
            throw RegistryError(
                "postgres: requires a table name, as in -o postgres:items; put the connection string in the"
                    + " --output-secret file, or set PGHOST and the other libpq variables")
        }
        return PostgresSinkFactory(options: options)
    }

    @Sendable private static func readDeclaration(_ entry: SinkEntry) -> ConfiguredSink? {
        SinkDeclaration(entry.value, entry.path, entry.faults).map(ConfiguredSink.init)
    }
}

extension ConfiguredSink {
    init(_ sink: SinkDeclaration) {
        let factory: any SinkFactory
        switch sink.kind {
        case .jsonl, .csv, .warc:
            factory = FileSinkFactory(
                kind: sink.kind, path: sink.path, isTemplate: true, rotateBytes: sink.rotateBytes,
                rotateMs: sink.rotateMs)
        case .http:
            guard let url = sink.url.flatMap({ try? WebURL($0) }) else {
                preconditionFailure("a declaration from a file has a valid URL")
            }
            var options = HTTPSink.Options()
            options.batch = sink.batch ?? options.batch
            options.timeoutMs = sink.timeoutMs ?? options.timeoutMs
            options.headerFile = sink.headerFile
            (options.retryBaseMs, options.retryMaxMs) = (sink.retryBaseMs, sink.retryMaxMs)
            options.caFile = sink.caFile
            (options.clientCert, options.clientKey) = (sink.clientCert, sink.clientKey)
            factory = HTTPSinkFactory(url: url, options: options)
        case .postgres:
            var options = PostgresSink.Options()
            options.batch = sink.batch ?? options.batch
            options.timeoutMs = sink.timeoutMs ?? options.timeoutMs
            options.table = sink.table ?? ""
            options.dsnFile = sink.dsnFile
            (options.retryBaseMs, options.retryMaxMs) = (sink.retryBaseMs, sink.retryMaxMs)
            factory = PostgresSinkFactory(options: options)
        }
        self.init(type: sink.kind.rawValue, factory, definition: sink)
        isEnabled = sink.isEnabled
    }
}

struct FileSinkFactory: SinkFactory {
    var kind: SinkDeclaration.Kind
    var path: String
    /// Whether the path has placeholders, and its directories are created as needed.
    var isTemplate: Bool
    var rotateBytes: Int?
    var rotateMs: Int?
    var isArray = false
    /// Opens a format that another target implements, in place of `kind`.
    var open: SinkType.FileOpener?

    func makeSink(for context: SinkContext) throws -> any Sink {
        var path = path
        if isTemplate {
            path = path.replacing("{run}", with: context.runID ?? "")
                .replacing("{module}", with: context.modules.joined(separator: "+"))
                .replacing("{account}", with: context.accountSegment)
                .replacing("{time}", with: context.time)
                .replacing("{directory}", with: context.directory ?? ".")
            try Self.makeDirectory(of: path)
        }
        if !context.isSharded, let continued = context.incarnation?.continuation(of: path), continued != path
        {
            context.onWarning("the restored run leaves \(path) as it is, and continues in \(continued)")
            path = continued
        }
        let sink = try makeSink(at: path, context)
        (sink as? any FileSink)?.files.setPartAge(ms: rotateMs)
        return sink
    }

    private func makeSink(at path: String, _ context: SinkContext) throws -> any Sink {
        let rotateBytes = rotateBytes ?? rotateMs.map { _ in OutputFiles.partBytesMax }
        if let open { return try open(path, rotateBytes, context) }
        let (appending, capacity) = (context.isResuming, context.capacity)
        if kind == .warc { return try WARCSink(path: path, appending: appending, rotateBytes: rotateBytes) }
        guard kind == .csv else {
            return try JSONLinesSink(
                path: path, appending: appending, capacity: capacity, rotateBytes: rotateBytes,
                isArray: isArray)
        }
        return try CSVSink(
            path: path, columns: context.columns, appending: appending, capacity: capacity,
            rotateBytes: rotateBytes)
    }

    /// Checks the part of the path that all runs share.
    func checkReadiness(_ check: ReadinessCheck) async -> String? {
        guard !path.hasPrefix("{directory}") else { return nil }
        let common = path.prefix { $0 != "{" }
        do throws(SinkError) {
            try Self.makeDirectory(of: String(common))
        } catch {
            return error.description
        }
        // Directories for modules may exist already, and be the only writable ones.
        if path.dropFirst(common.count).contains("/") { return nil }
        let directory = common.lastIndex(of: "/").map { String(common[...$0]) } ?? "."
        return unsafe access(directory, W_OK) == 0 ? nil : "the directory \(directory) is not writable"
    }

    private static func makeDirectory(of path: String) throws(SinkError) {
        guard let slash = path.lastIndex(of: "/"), slash > path.startIndex else { return }
        do throws(StoreError) {
            try StoreDirectory(String(path[..<slash])).make()
        } catch {
            throw .cannotOpen(path: path, reason: error.description)
        }
    }
}

private struct HTTPSinkFactory: SinkFactory {
    var url: WebURL
    var options: HTTPSink.Options

    func makeSink(for context: SinkContext) throws -> any Sink {
        var options = options
        options.allowsPrivate = context.allowsPrivate
        options.cutsFile = context.directory.map { "\($0)/batches-\(context.index)" }
        options.refusedFile = context.refusedFile
        return try HTTPSink(url, options: options, onTrouble: context.reportTrouble)
    }

    func checkReadiness(_ check: ReadinessCheck) async -> String? {
        var options = options
        (options.allowsPrivate, options.timeoutMs) = (check.allowsPrivate, check.timeoutMs)
        do throws(SinkError) {
            return try await HTTPSink.probe(url, options)
        } catch {
            return error.description
        }
    }
}

private struct PostgresSinkFactory: SinkFactory {
    var options: PostgresSink.Options

    func makeSink(for context: SinkContext) throws -> any Sink {
        var options = options
        options.refusedFile = context.refusedFile
        return try PostgresSink(options: options, onTrouble: context.reportTrouble)
    }

    func checkReadiness(_ check: ReadinessCheck) async -> String? {
        var options = options
        options.timeoutMs = check.timeoutMs
        do throws(SinkError) {
            return try await PostgresSink.probe(options)
        } catch {
            return error.description
        }
    }
}

/// Stands in for a broker's sink in a program that does not link the broker's client library.
private struct UnlinkedBrokerFactory: SinkFactory {
    var kind: BrokerKind

    func makeSink(for context: SinkContext) throws -> any Sink {
        throw SinkError.refused(
            place: kind.rawValue, reason: "this type of sink needs a NodeService or the mocra command")
    }
}
