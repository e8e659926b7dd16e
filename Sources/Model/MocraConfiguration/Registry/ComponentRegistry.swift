/// The types of sinks and downloaders that configuration can name.
///
/// A new registry has mocra's own sinks. Add yours to `ConfigurationLayers.registry` before you call
/// `finish()` or create a node:
///
/// ```swift
/// try layers.registry.register(SinkType("ledger") { LedgerFactory(book: $0.requiredString("book")) })
/// ```
public struct ComponentRegistry: Sendable {
    private(set) var sinkTypes: [SinkType] = SinkType.builtIn
    private(set) var downloaderTypes: [DownloaderType] = []

    /// Creates a registry with the built-in types.
    public init() {}

    /// Adds a type of sink.
    ///
    /// Errors: `RegistryError` if its name is invalid, or its name, a scheme or an extension is taken.
    public mutating func register(_ type: SinkType) throws(RegistryError) {
        try Self.check(type.name, of: "sink", among: sinkTypes.map(\.name))
        let claims = Set(type.prefixes + type.suffixes)
        for other in sinkTypes {
            guard let claim = (other.prefixes + other.suffixes).first(where: claims.contains) else {
                continue
            }
            throw RegistryError("the sink types \(other.name) and \(type.name) both claim \(claim)")
        }
        sinkTypes.append(type)
    }

    /// Adds a type of downloader.
    ///
    /// Errors: `RegistryError` if its name is invalid or taken.
    public mutating func register(_ type: DownloaderType) throws(RegistryError) {
        try Self.check(type.name, of: "downloader", among: downloaderTypes.map(\.name))
        downloaderTypes.append(type)
    }

    /// Opens a sink for an embedded engine, from a destination such as `items.csv` or `postgres:items`.
    ///
    /// The URL scheme selects the type, or else the file extension. A known format that no type writes, such
    /// as `.xlsx`, is refused. Any other path is JSON Lines, even `.json`, since a caller may append to it.
    ///
    /// - Parameter appending: Keeps what the destination holds, for a run that resumes.
    ///
    /// Errors: `SinkError`, also for an unknown URL scheme.
    public func openSink(_ destination: String, appending: Bool = false) throws(SinkError) -> any Sink {
        var destination = SinkDestination(destination)
        destination.keepsLines = appending ? destination.appendsLines : destination.namesJSONFile
        let sink: ConfiguredSink
        do throws(RegistryError) {
            sink = try self.sink(for: destination)
        } catch {
            throw .refused(place: "the destination", reason: error.description)
        }
        return try sink.open(SinkContext(directory: nil, isResuming: appending))
    }

    /// Validates a destination, without opening it.
    package func sink(for destination: SinkDestination) throws(RegistryError) -> ConfiguredSink {
        let text = destination.text
        if let type = type(withSchemeOf: text) { return try type.sink(for: destination) }
        if let scheme = FilePaths.urlScheme(of: text) {
            let accepted = sinkTypes.flatMap(\.prefixes).filter { $0 != "postgresql:" }
            throw RegistryError(
                "unknown URL scheme \(scheme.debugDescription), accepted: a local path, or "
                    + accepted.joined(separator: ", "))
        }
        let name = text.lowercased().dropLast(OutputCompression(path: text).suffix.count)
        let isLines = destination.keepsLines && destination.fileExtension == "tsv"
        if !isLines, let type = sinkTypes.first(where: { $0.suffixes.contains(where: name.hasSuffix) }) {
            return try type.sink(for: destination)
        }
        try destination.requireWritableFormat()
        return try SinkType.jsonLines.sink(for: destination)
    }

    /// Whether a destination names a server instead of a file.
    package func isRemote(_ destination: String) -> Bool {
        type(withSchemeOf: destination) != nil || FilePaths.urlScheme(of: destination) != nil
    }

    /// Replaces a built-in type whose implementation is in a higher layer.
    package mutating func replace(_ type: SinkType) {
        sinkTypes = sinkTypes.map { $0.name == type.name ? type : $0 }
    }

    /// Reads an entry of `[[sinks]]`. Returns nil, and records the reasons, if it is invalid.
    func sink(for entry: SinkEntry) -> ConfiguredSink? {
        if let type = sinkTypes.first(where: { $0.name == entry.typeName }) {
            let common = CommonSinkSettings(entry)
            var sink = type.read(entry)
            sink?.common = common
            return sink
        }
        guard var table = TableReader(entry.value, entry.path, entry.faults) else { return nil }
        let accepted = sinkTypes.map(\.name.debugDescription).joined(separator: ", ")
        if let type = table.value("type") {
            table.fault("type", type, "found \(type.found), accepted: \(accepted)")
        } else {
            table.fault("type", "missing, accepted: \(accepted)")
        }
        return nil
    }

    /// Creates every registered downloader from its table in `[downloaders]`, which may be missing.
    func downloaders(from section: FileValue?, _ faults: FaultList) -> [String: any NamedDownloader] {
        let empty = FileValue(kind: .table([]), place: section?.place ?? FileValue.unset.place)
        guard var tables = TableReader(section ?? empty, "downloaders", faults) else { return [:] }
        var downloaders: [String: any NamedDownloader] = [:]
        for type in downloaderTypes {
            guard let table = tables.table(type.name, tables.value(type.name) ?? empty) else { continue }
            var settings = ComponentSettings(table)
            downloaders[type.name] = type.read(&settings)
            settings.table.finish()
        }
        let names = downloaderTypes.map(\.name)
        for entry in tables.all() where !names.contains(entry.key) {
            let accepted =
                names.isEmpty ? "this program has none" : "accepted: \(names.joined(separator: ", "))"
            tables.fault(entry.key, entry.value, "no such downloader; \(accepted)")
        }
        return downloaders
    }

    private func type(withSchemeOf destination: String) -> SinkType? {
        let text = destination.lowercased()
        return sinkTypes.first { $0.prefixes.contains(where: text.hasPrefix) }
    }

    private static func check(_ name: String, of kind: String, among taken: [String]) throws(RegistryError) {
        guard ConfigurationLayers.isName(name) else {
            throw RegistryError(
                "\(kind) type \(name.debugDescription): accepted: \(ConfigurationLayers.nameAccepted)")
        }
        guard !taken.contains(name) else {
            throw RegistryError("a \(kind) type named \(name) is already registered")
        }
    }
}

/// A type cannot be registered, or a destination is invalid.
public struct RegistryError: Error, Sendable, Equatable, CustomStringConvertible {
    /// What is wrong, in one line.
    public let description: String

    package init(_ description: String) { self.description = description }
}
