internal import FoundationEssentials
internal import Glibc
internal import MocraEngine

/// The file that `--save` writes, and that `compare` and `report` read.
struct SavedResult: Codable {
    private struct Header: Decodable {
        var format: String
        var formatVersion: Int
    }

    private static let formatName: String = "mocra-bench"
    /// Raise it only for a change that an older reader would misread. Readers ignore unknown fields.
    private static let currentVersion: Int = 1

    var format: String = formatName
    var formatVersion: Int = currentVersion
    var benchmark: String
    var label: String
    /// In ISO 8601.
    var started: String
    var machine: Hardware
    /// The share of the cores that other programs used just before the start.
    var busyBefore: Double
    /// True if the figures reflect other programs more than the code under test.
    var disturbed: Bool?
    var versions: [String: String]
    var parameters: [String: String]
    var series: [Series] = []
    var notes: [String] = []
    var failures: [String] = []

    /// Reads one file, or pools the rounds of all results in a directory.
    static func read(_ path: String) throws -> SavedResult {
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: path) else {
            return try read(file: path)
        }
        let paths = names.filter { $0.lowercased().hasSuffix(".json") && !$0.hasPrefix(".") }.sorted()
            .map { "\(path)/\($0)" }
        guard let first = paths.first else { throw refusal(path, "the directory has no .json file") }
        var pooled = try read(file: first)
        for next in paths.dropFirst() {
            let result = try read(file: next)
            guard result.benchmark == pooled.benchmark, result.machine.isLike(pooled.machine),
                result.parameters == pooled.parameters, result.versions["pages"] == pooled.versions["pages"]
            else {
                throw refusal(
                    next, "its benchmark, pages, machine or parameters differ from those of \(first)")
            }
            pooled.add(result)
        }
        pooled.label = path.split(separator: "/").last.map(String.init) ?? path
        return pooled
    }

    static func isResult(_ path: String) -> Bool { (try? read(file: path)) != nil }

    var wasBusy: Bool { busyBefore > 0.25 }

    /// The series that record the size of a crawl's state, from the smallest to the largest.
    var seriesBySize: [(urls: Double, series: Series)] {
        series.map { (urls: $0.median(.storedURLs) ?? 0, series: $0) }.filter { $0.urls >= 1 }
            .sorted { $0.urls < $1.urls }
    }

    /// Reasons to distrust the figures.
    var caveats: [String] {
        var caveats: [String] = []
        if versions["build"] == "debug" {
            caveats.append("This is a debug build, which is several times slower than a release build.")
        }
        if wasBusy {
            let percent = Display.number((busyBefore * 100).rounded())
            caveats.append("Other programs used \(percent)% of the CPU at the start.")
        }
        return caveats
    }

    private mutating func add(_ other: SavedResult) {
        for added in other.series {
            guard let row = series.firstIndex(where: { $0.name == added.name }) else {
                series.append(added)
                continue
            }
            for measure in added.measures {
                guard let column = series[row].measures.firstIndex(where: { $0.name == measure.name }) else {
                    series[row].measures.append(measure)
                    continue
                }
                var pooled = series[row].measures[column]
                pooled.rounds += measure.rounds
                pooled.samples = measure.samples.map { (pooled.samples ?? []) + $0 } ?? pooled.samples
                series[row].measures[column] = pooled
            }
        }
        busyBefore = max(busyBefore, other.busyBefore)
        if other.disturbed == true { disturbed = true }
        notes = (notes + other.notes).distinct
        failures += other.failures
    }

    private static func read(file path: String) throws -> SavedResult {
        let data: Data
        do {
            data = Data(try TextFile(path: path, bytesMax: 256 << 20).text.utf8)
        } catch {
            throw BenchFailure(error.description, isWrongUse: true)
        }
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        guard let header = try? decoder.decode(Header.self, from: data), header.format == formatName else {
            throw refusal(path, "this is not a complete result file; write one with --save FILE")
        }
        guard header.formatVersion == currentVersion else {
            throw refusal(
                path,
                "its format version is \(header.formatVersion), and this mocra-bench reads version"
                    + " \(currentVersion); use the mocra-bench that wrote it")
        }
        let result: SavedResult
        do {
            result = try decoder.decode(SavedResult.self, from: data)
        } catch let error as DecodingError {
            throw refusal(path, "the field \(field(of: error)) is missing or invalid")
        }
        for measure in result.series.flatMap(\.measures) {
            let values = measure.rounds + (measure.samples ?? []).joined()
            guard !measure.rounds.isEmpty, values.allSatisfy({ abs($0) < 1e18 }) else {
                throw refusal(path, "the measure \(measure.name) has no rounds, or a value out of range")
            }
        }
        return result
    }

    private static func field(of error: DecodingError) -> String {
        let keys: [any CodingKey] =
            switch error {
            case .keyNotFound(let key, let context): context.codingPath + [key]
            case .typeMismatch(_, let context), .valueNotFound(_, let context), .dataCorrupted(let context):
                context.codingPath
            @unknown default: []
            }
        let path = keys.map { $0.intValue.map { "[\($0)]" } ?? ".\($0.stringValue)" }.joined()
        return String(path.dropFirst()).snakeCased
    }

    private static func refusal(_ path: String, _ reason: String) -> BenchFailure {
        BenchFailure("\(path): \(reason)", isWrongUse: true)
    }
}

extension String {
    var snakeCased: String { map { $0.isUppercase ? "_" + $0.lowercased() : String($0) }.joined() }
}

extension Encodable {
    /// One line, with sorted keys in snake case.
    func jsonLine() throws -> String {
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return String(decoding: try encoder.encode(self), as: UTF8.self)
    }
}
