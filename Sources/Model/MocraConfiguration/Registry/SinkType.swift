/// A type of sink: its name in `[[sinks]]`, the destinations that select it, and how to read its keys.
public struct SinkType: Sendable {
    /// The value of `type` in `[[sinks]]`.
    public let name: String
    /// Lowercase beginnings of destinations, such as `https://`.
    let prefixes: [String]
    /// Lowercase file extensions, with their dot.
    let suffixes: [String]
    /// Returns nil, and records the reasons, for an invalid entry.
    let read: @Sendable (SinkEntry) -> ConfiguredSink?
    private let readDestination: @Sendable (SinkDestination) throws(RegistryError) -> any SinkFactory

    /// Describes a type of sink.
    ///
    /// - Parameters:
    ///   - name: 1 to 63 of `a-z`, `0-9`, `_` and `-`.
    ///   - schemes: URL schemes, such as `ledger`. `read` gets such a destination as the key `url`.
    ///   - extensions: File extensions, such as `xml`. `read` gets such a destination as the key `path`.
    ///   - read: Validates the keys other than `type`, `enabled`, `name` and `warmup`. It runs whenever the
    ///     configuration is checked, so it must not open anything.
    public init(
        _ name: String, schemes: [String] = [], extensions: [String] = [],
        read: @escaping @Sendable (inout ComponentSettings) -> any SinkFactory
    ) {
        let readEntry = { @Sendable (entry: SinkEntry) -> ConfiguredSink? in
            guard let table = TableReader(entry.value, entry.path, entry.faults) else { return nil }
            let before = entry.faults.faults.count
            var settings = ComponentSettings(table)
            _ = settings.table.value("type")
            let isEnabled = settings.boolean("enabled") ?? true
            var sink = ConfiguredSink(type: name, read(&settings), definition: entry.value.content)
            sink.isEnabled = isEnabled
            settings.table.acceptCommonSinkKeys()
            settings.table.finish()
            return entry.faults.faults.count == before ? sink : nil
        }
        self.init(
            name, prefixes: schemes.map { $0.lowercased() + "://" },
            suffixes: extensions.map { "." + $0.lowercased().trimmingPrefix(".") }, read: readEntry
        ) { destination throws(RegistryError) in
            let key = FilePaths.urlScheme(of: destination.text) == nil ? "path" : "url"
            let place = FileValue.unset.place
            let value = FileValue(kind: .text(destination.text), place: place)
            let entry = SinkEntry(
                value: FileValue(kind: .table([FileValue.Entry(key: key, value: value)]), place: place),
                path: "", channel: ChannelConfiguration(), faults: FaultList(file: "the \(name) sink"))
            guard let sink = readEntry(entry) else {
                throw RegistryError(entry.faults.faults.map(\.description).joined(separator: "; "))
            }
            return sink.factory
        }
    }

    init(
        _ name: String, prefixes: [String] = [], suffixes: [String] = [],
        read: @escaping @Sendable (SinkEntry) -> ConfiguredSink?,
        readDestination: @escaping @Sendable (SinkDestination) throws(RegistryError) -> any SinkFactory
    ) {
        self.name = name
        self.prefixes = prefixes
        self.suffixes = suffixes
        self.read = read
        self.readDestination = readDestination
    }

    /// The same type with its own reader for destinations, which also gets the flags that go with `-o`.
    package func readingDestinations(
        with readDestination: @escaping @Sendable (SinkDestination) throws(RegistryError) -> any SinkFactory
    ) -> SinkType {
        SinkType(name, prefixes: prefixes, suffixes: suffixes, read: read, readDestination: readDestination)
    }

    func sink(for destination: SinkDestination) throws(RegistryError) -> ConfiguredSink {
        ConfiguredSink(type: name, try readDestination(destination), definition: destination.text)
    }
}

/// An entry of `[[sinks]]`, before its type has read it.
struct SinkEntry {
    var value: FileValue
    /// How errors name it: `sinks[2]`.
    var path: String
    /// The defaults for broker sinks.
    var channel: ChannelConfiguration
    var faults: FaultList

    var typeName: String? {
        guard case .table(let entries) = value.kind else { return nil }
        return entries.first { $0.key == "type" }?.value.string
    }
}

/// A path or URL that selects a sink, as `-o` takes it, with the flags that apply to it.
package struct SinkDestination: Sendable {
    package var text: String
    package var rotateBytes: Int?
    package var rotateMs: Int?
    /// A file with the server's header fields, connection string or credentials.
    package var secretFile: String?
    package var caFile: String?
    /// Whether a webhook gets a JSON array instead of JSON Lines.
    package var sendsArray: Bool = false
    /// Whether a file gets JSON Lines even though it is named `.json`, `.tsv` or after a foreign format.
    package var keepsLines: Bool = false

    package init(_ text: String) { self.text = text }
}
