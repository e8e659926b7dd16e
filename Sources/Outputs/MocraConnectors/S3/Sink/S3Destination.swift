internal import MocraConfiguration

/// Where a sink's parts go, and their format, which the URL's file name selects.
struct S3Destination: Sendable {
    enum Format: String {
        case jsonl, csv, parquet, warc, tar
    }

    private static let placeholders = ["{run}", "{module}", "{time}", "{account}"]

    let location: S3Location
    let format: Format
    let compression: OutputCompression
    /// The key without its extension.
    private let template: String
    /// Such as `.jsonl.gz`.
    let suffix: String

    init(_ location: S3Location) throws(AWSError) {
        self.location = location
        let key = location.prefix == location.key ? location.key + "items.jsonl" : location.key
        compression = OutputCompression(path: key)
        let plain = key.dropLast(compression.suffix.count)
        let name = plain.split(separator: "/", omittingEmptySubsequences: false).last ?? ""
        let ending = name.lastIndex(of: ".").map { name[$0...].dropFirst().lowercased() } ?? ""
        guard let format = ["json", "ndjson"].contains(ending) ? .jsonl : Format(rawValue: ending),
            compression == .none || [.jsonl, .csv].contains(format) || format == .warc && compression == .gzip
        else {
            throw AWSError(
                "the key must end in .jsonl or .csv, optionally with .gz or .zst, or in .parquet, .tar,"
                    + " .warc or .warc.gz")
        }
        self.format = format
        template = String(plain.dropLast(ending.count + 1))
        suffix = String(key.dropFirst(template.count))
        guard !Self.placeholders.reduce(template, { $0.replacing($1, with: "") }).contains("{") else {
            throw AWSError("unknown placeholder, accepted: \(Self.placeholders.joined(separator: ", "))")
        }
    }

    /// The URL without options. It is the same for all URLs that give a run's objects the same names.
    var target: String {
        let plain = template.dropLast(template.hasSuffix("-{run}") ? "-{run}".count : 0)
        return "s3://\(location.bucket)/\(plain.contains("{run}") ? template : String(plain))\(suffix)"
    }

    /// A part ends when it has this many bytes, counted before items are encoded or compressed.
    var rotateBytes: Int { location.rotateBytes ?? 128_000_000 }
    var rotateMs: Int { location.rotateMs ?? 300_000 }

    /// The names of one run's objects. They contain its id, so that runs never overwrite each other.
    func names(run: String, module: String, time: String, account: String) -> PartNames {
        var key = zip(Self.placeholders, [run, module, time, account]).reduce(template) {
            $0.replacing($1.0, with: $1.1)
        }
        if !template.contains("{run}") { key += "-" + run }
        let start = key.lastIndex(of: "/").map { key.index(after: $0) } ?? key.startIndex
        return PartNames(
            target: target, run: run, directory: String(key[..<start]), stem: String(key[start...]),
            suffix: suffix)
    }
}

/// The keys of one run's parts and manifest.
struct PartNames: Codable, Sendable {
    static let writerDigits = 12

    /// The destination's `target`.
    var target: String
    var run: String
    /// Empty, or with a slash at its end.
    var directory: String
    var stem: String
    var suffix: String
    /// Distinguishes the nodes and the restored directories that have written parts of the run.
    var writer: String?
    /// The id of the restore after which `writer` was chosen.
    var incarnation: String?
    /// Whether the run has parts from before it had writers.
    var hasPlainParts: Bool?

    var manifestKey: String { directory + PartManifest.name(of: stem + suffix, isComplete: true) }

    /// Until the run is complete, each writer lists its own parts.
    var partialManifestKey: String {
        directory + PartManifest.name(of: stem + (writer.map { "-" + $0 } ?? "") + suffix, isComplete: false)
    }

    /// Whether a key is the `partialManifestKey` of any of the run's writers.
    func isPartialManifest(_ key: String) -> Bool {
        var other = self
        let rest = key.dropFirst("\(directory)_\(stem)".count)
        other.writer = rest.first == "-" ? String(rest.dropFirst().prefix(Self.writerDigits)) : nil
        return other.partialManifestKey == key
    }

    func name(of part: Int) -> String {
        let digits = String(repeating: "0", count: max(0, 5 - String(part).count)) + String(part)
        return "\(stem)-\(writer.map { $0 + "-" } ?? "")\(digits)\(suffix)"
    }

    /// What distinguishes a part's name from the run's others: its writer and its number.
    func id(of name: String) -> String { String(name.dropFirst(stem.count + 1).dropLast(suffix.count)) }

    func key(ofID id: String) -> String { "\(directory)\(stem)-\(id)\(suffix)" }

    /// The inverse of `name`, for any writer. Nil for another name.
    func part(named name: String) -> Int? {
        guard name.hasPrefix(stem + "-"), name.hasSuffix(suffix) else { return nil }
        let fields = name.dropFirst(stem.count + 1).dropLast(suffix.count)
            .split(separator: "-", omittingEmptySubsequences: false)
        let hasWriter =
            fields.count == 2 && fields[0].count == Self.writerDigits && fields[0].allSatisfy(\.isHexDigit)
        let isPlain = fields.count == 1 && (writer == nil || incarnation != nil || hasPlainParts == true)
        guard isPlain || hasWriter, let digits = fields.last, digits.count >= 5 else { return nil }
        return Int(digits)
    }
}
