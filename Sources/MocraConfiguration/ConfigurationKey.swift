// The declaration of one key: what a reference page, a schema and an error message say about it.
// Must not know any particular key: ConfigurationKeys.swift has them.

/// A key of the configuration.
public struct ConfigurationKey: Sendable {
    typealias Path<Value> = any WritableKeyPath<EngineConfiguration, Value> & Sendable

    /// What kind of value a key takes.
    enum Kind: Sendable {
        /// A number; with a unit of time also "250ms", "2s", "5m", "1h", "1d", and with bytes "64MB", "64Mi".
        case number(Path<Int>, ClosedRange<Int>, NumberUnit)
        /// The same, or unset.
        case optionalNumber(Path<Int?>, ClosedRange<Int>, NumberUnit)
        case boolean(Path<Bool>)
        /// Printable text of at most so many bytes; the empty text stands for unset.
        case text(Path<String>, lengthMax: Int)
        case optionalText(Path<String?>, lengthMax: Int)
        /// Several of them; in one text with blanks between.
        case texts(Path<[String]>, lengthMax: Int, TextRule = .any)
        /// A part of one.
        case ratio(Path<Double>)
        /// One of a list of names.
        case choice(
            [String], read: @Sendable (EngineConfiguration) -> String,
            write: @Sendable (inout EngineConfiguration, String) -> Void)
    }

    /// What the texts of a list have to be, beside printable.
    enum TextRule: Sendable {
        case any, patterns, dnsServers, addresses
        case names([String])
    }

    /// `section.key`.
    public let name: String
    /// One sentence.
    public let doc: String
    let kind: Kind
    /// Whether nobody is to read its value.
    let isSecret: Bool
    /// Whether the value is a URL whose user information must be masked.
    private let mayHoldCredentials: Bool

    init(
        _ name: String, _ kind: Kind, _ doc: String, isSecret: Bool = false, mayHoldCredentials: Bool = false
    ) {
        self.name = name
        self.kind = kind
        self.doc = doc
        self.isSecret = isSecret
        self.mayHoldCredentials = mayHoldCredentials
    }

    /// The value for display: `-` if unset, and asterisks for a secret.
    public func shown(in configuration: EngineConfiguration) -> String {
        let text = text(in: configuration)
        return text == "-" ? text : found(text)
    }

    /// What an error says that it found.
    func found(_ value: String) -> String {
        isSecret ? Redaction.mask : mayHoldCredentials ? Redaction.text(value) : value
    }

    /// The default as it is written in a file; `-` if unset.
    public var defaultText: String { text(in: EngineConfiguration()) }

    /// `integer`, `boolean`, `string` or `choice`.
    public var type: String {
        switch kind {
        case .number, .optionalNumber: "integer"
        case .boolean: "boolean"
        case .text, .optionalText: "string"
        case .texts: "array"
        case .ratio: "number"
        case .choice: "choice"
        }
    }

    /// The unit of the bare number; nil where there is none.
    public var unit: String? {
        switch kind {
        case .number(_, _, let unit), .optionalNumber(_, _, let unit): unit.name
        case .boolean, .text, .optionalText, .texts, .ratio, .choice: nil
        }
    }

    /// The accepted values, as error messages show them.
    public var accepted: String {
        switch kind {
        case .number(_, let range, let unit):
            Self.describe(range, unit)
        case .optionalNumber(_, let range, let unit):
            Self.describe(range, unit) + ", or - for none"
        case .boolean:
            "true or false"
        case .text(_, let lengthMax), .optionalText(_, let lengthMax):
            "at most \(lengthMax) bytes of printable text"
        case .texts(_, let lengthMax, .any): "strings of at most \(lengthMax) bytes, without spaces"
        case .texts(_, let lengthMax, .patterns):
            "regular expressions of at most \(lengthMax) bytes, without spaces"
        case .texts(_, _, .dnsServers): "at most 8 of ADDRESS, ADDRESS:PORT or [IPv6]:PORT"
        case .texts(_, _, .addresses): "a list of \(HostAndPort.form)"
        case .texts(_, _, .names(let names)):
            "any of " + names.map(\.debugDescription).joined(separator: ", ")
        case .ratio: "0 to 1"
        case .choice(let names, _, _):
            names.map(\.debugDescription).joined(separator: " or ")
        }
    }

    private static func describe(_ range: ClosedRange<Int>, _ unit: NumberUnit) -> String {
        let unitText = unit.name.map { " " + $0 } ?? ""
        let example =
            switch unit {
            case .bytes: ", or a size such as \"64MiB\""
            case .bytesPerSecond: ", or a rate such as \"50Mbit\""
            case .count, .milliseconds, .seconds: ""
            }
        return "\(range.lowerBound / unit.storedPerOne) to \(range.upperBound / unit.storedPerOne)\(unitText)"
            + example
    }
}

/// What a bare number of a key counts, and how the value is kept.
enum NumberUnit: Sendable {
    case count
    case bytes
    case bytesPerSecond
    case milliseconds
    /// Counted in seconds, kept in milliseconds.
    case seconds

    private static let bitSuffixes: [(String, Int)] = [
        ("kbit", 125), ("Kbit", 125), ("kbps", 125), ("Kbps", 125),
        ("mbit", 125_000), ("Mbit", 125_000), ("mbps", 125_000), ("Mbps", 125_000),
        ("gbit", 125_000_000), ("Gbit", 125_000_000), ("gbps", 125_000_000), ("Gbps", 125_000_000),
    ]

    var name: String? {
        switch self {
        case .count: nil
        case .bytes: "bytes"
        case .bytesPerSecond: "bytes/s"
        case .milliseconds: "ms"
        case .seconds: "s"
        }
    }

    /// How much of what is kept makes one of what is counted.
    var storedPerOne: Int {
        switch self {
        case .count, .bytes, .bytesPerSecond, .milliseconds: 1
        case .seconds: 1_000
        }
    }

    /// Suffixes that a value may have, with what they stand for in what is kept.
    var suffixes: [(String, Int)] {
        switch self {
        case .count: []
        case .bytes:
            [
                ("kB", 1_000), ("KB", 1_000), ("MB", 1_000_000), ("GB", 1_000_000_000),
                ("Ki", 1 << 10), ("Mi", 1 << 20), ("Gi", 1 << 30),
                ("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30),
            ]
        case .bytesPerSecond: (Self.bytes.suffixes + Self.bitSuffixes).flatMap { [$0, ($0.0 + "/s", $0.1)] }
        case .milliseconds, .seconds:
            [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)]
        }
    }
}
