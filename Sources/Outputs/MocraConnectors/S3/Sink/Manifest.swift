internal import FoundationEssentials
internal import MocraConfiguration

/// The list of a run's uploaded parts.
struct Manifest: Encodable {
    struct Part: Codable, Sendable {
        var key: String
        /// For WARC, the number of responses.
        var items: Int
        var bytes: Int
        var sha256: String
        /// True if the run was restored to a time before this part, and has fetched its pages again.
        var superseded: Bool?
    }

    private enum CodingKeys: String, CodingKey {
        case version, run, bucket, format, items, bytes, parts, complete
        case missingNodes = "missing_nodes"
    }

    private static let concurrentRequests = 16

    private let version = 1
    private let run: String
    private let bucket: String
    private let format: String
    private let items: Int
    private let bytes: Int
    private let parts: [Part]
    var complete: Bool = true
    /// The nodes that were lost before they had uploaded their parts.
    private let missingNodes: [String]?

    init(_ parts: [Part], _ names: PartNames, _ destination: S3Destination, missingNodes: [String]) {
        self.missingNodes = missingNodes.isEmpty ? nil : missingNodes
        run = names.run
        bucket = destination.location.bucket
        format = destination.format.rawValue
        (items, bytes) = (parts.reduce(0) { $0 &+ $1.items }, parts.reduce(0) { $0 &+ $1.bytes })
        self.parts = parts
    }

    /// Finds the parts that all writers of a run have uploaded, including those that are lost.
    static func listParts(_ names: PartNames, in objects: S3Objects) async throws(AWSError) -> [Part] {
        let keys = try await objects.list("\(names.directory)\(names.stem)-").filter {
            names.part(named: String($0.dropFirst(names.directory.count))) != nil
        }
        var parts: [Part] = []
        for start in stride(from: 0, to: keys.count, by: concurrentRequests) {
            let results = await withTaskGroup(of: Result<Part, AWSError>.self) { group in
                for key in keys[start...].prefix(concurrentRequests) {
                    group.addTask { await part(at: key, in: objects) }
                }
                return await group.reduce(into: []) { $0.append($1) }
            }
            for result in results { parts.append(try result.get()) }
        }
        return parts.sorted { $0.key < $1.key }
    }

    static func part(at key: String, in objects: S3Objects) async -> Result<Part, AWSError> {
        do throws(AWSError) {
            guard let found = try await objects.head(key), let sha256 = found.sha256,
                let items = found.metadata["items"].flatMap({ Int($0) })
            else { throw AWSError("cannot read the metadata of \(key.debugDescription): allow s3:GetObject") }
            return .success(Part(key: key, items: items, bytes: found.bytes, sha256: sha256))
        } catch {
            return .failure(error)
        }
    }
}

extension Encodable {
    /// One line of JSON, for a value that has only strings, integers and Booleans.
    var jsonLine: [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(self) else {
            preconditionFailure("the value is always encodable")
        }
        return Array(data) + [UInt8(ascii: "\n")]
    }
}
