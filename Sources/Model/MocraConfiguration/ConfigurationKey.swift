/// The declaration of a configuration key, used for parsing, errors, the schema and the reference page.
public struct ConfigurationKey: Sendable {
    typealias Path<Value> = any WritableKeyPath<EngineConfiguration, Value> & Sendable

    /// What kind of value a key takes.
    enum Kind: Sendable {
        /// A number; with a unit of time also "250ms", "2s", "5m", "1h", "1d", and with bytes "64MB", "64Mi".
        case number(Path<Int>, ClosedRange<Int>, NumberUnit)
        /// The same, or unset.
        case optionalNumber(Path<Int?>, ClosedRange<Int>, NumberUnit)
        case boolean(Path<Bool>)
        /// Printable text of at most `lengthMax` bytes. Empty means unset.
        case text(Path<String>, lengthMax: Int)
        case optionalText(Path<String?>, lengthMax: Int)
        /// A list of strings, which may also be given as one space-separated string.
        case texts(Path<[String]>, lengthMax: Int, TextRule = .any)
        /// A fraction from 0 to 1.
        case ratio(Path<Double>)
        /// One of a list of names.
        case choice(
            [String], read: @Sendable (EngineConfiguration) -> String,
            write: @Sendable (inout EngineConfiguration, String) -> Void)
    }

    /// Extra validation for a list's strings.
    enum TextRule: Sendable {
        case any, patterns, dnsServers, addresses
        case names([String])
    }

    /// `section.key`.
    public let name: String
    /// A one-sentence description.
    public let doc: String
    package let rules: KeyRules
    let kind: Kind
    /// Whether its value must be masked in output.
    let isSecret: Bool
    /// Whether the value is a URL whose user information must be masked.
    private let mayHoldCredentials: Bool

    init(
        _ name: String, _ rules: KeyRules, _ kind: Kind, _ doc: String, isSecret: Bool = false,
        mayHoldCredentials: Bool = false
    ) {
        self.name = name
        self.rules = rules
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

    /// The value as an error message shows it, with secrets masked.
    func found(_ value: String) -> String {
        isSecret ? Redaction.mask : mayHoldCredentials ? Redaction.text(value) : value
    }

    /// The default as it is written in a file; `-` if unset.
    public var defaultText: String { text(in: EngineConfiguration()) }

    /// The value's type: `integer`, `number`, `boolean`, `string`, `array` or `choice`.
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
            case .bytesPerSecond: ", or a rate such as \"50Mbit\", \"1.5Gbit\" or \"5MB\""
            case .count, .milliseconds, .seconds: ""
            }
        return "\(range.lowerBound / unit.storedPerOne) to \(range.upperBound / unit.storedPerOne)\(unitText)"
            + example
    }
}

/// The unit of a key's bare number, and the unit in which it is stored.
enum NumberUnit: Sendable {
    case count
    case bytes
    case bytesPerSecond
    case milliseconds
    /// Given in seconds, stored in milliseconds.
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

    /// The factor from a bare number to the stored value.
    var storedPerOne: Int {
        switch self {
        case .count, .bytes, .bytesPerSecond, .milliseconds: 1
        case .seconds: 1_000
        }
    }

    /// The accepted suffixes, with their factors to the stored value.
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
