internal import MocraConfiguration
internal import MocraFastPath

/// An `s3://BUCKET/KEY?OPTION=VALUE` URL. The key is literal, as for the AWS command line.
struct S3Location: Sendable, Hashable {
    /// How to reach a bucket. The environment supplies what is nil.
    struct Connection: Sendable, Hashable {
        var endpoint: String?
        var region: String?
        var usesPathStyle: Bool?
        var caFile: String?
        var profile: String?
        var timeoutMs = 60_000
        var retryBaseMs: Int?
        var retryMaxMs: Int?
    }

    static let keyBytesMax = 1_024
    static let timeoutsMs = 1...3_600_000
    static let partSizes = 1_000...100_000_000_000
    static let partAgesMs = 100...86_400_000
    static let acceptedSizes = "1 kB to 100 GB, such as \"100MB\""

    var bucket: String
    var key: String
    var connection = Connection()
    var rotateBytes: Int?
    var rotateMs: Int?

    /// Errors never quote the URL or an option's value, either of which may hold a secret.
    init(_ url: String) throws(AWSError) {
        let rest = url.dropFirst("s3://".count)
        let path = rest.prefix { $0 != "?" }
        bucket = String(path.prefix { $0 != "/" })
        key = String(path.dropFirst(bucket.count + 1))
        let isBucket =
            bucket.utf8.allSatisfy { ASCII.isLetter($0) || ASCII.isDigit($0) || ".-_".utf8.contains($0) }
            && (1...255).contains(bucket.utf8.count) && !bucket.hasPrefix(".")
        guard FilePaths.urlScheme(of: url) == "s3", isBucket else {
            throw AWSError(
                "expected s3://BUCKET/KEY, without a host or credentials; AWS_ENDPOINT_URL and"
                    + " AWS_ACCESS_KEY_ID set those")
        }
        // Leaves room for a part's run id and number, or a saved file's name.
        guard key.utf8.count <= 512, Self.isAddressable(key), !key.hasPrefix("/"), !key.contains("//") else {
            throw AWSError("the key must have at most 512 bytes, and no empty, \".\" or \"..\" segment")
        }
        for option in rest.dropFirst(path.count + 1).split(separator: "&") {
            let name = option.prefix { $0 != "=" }
            try set(name, to: PercentEncoding.decoded(option.dropFirst(name.count + 1)))
        }
    }

    /// The URL without its options.
    var place: String { "s3://\(bucket)/\(key)" }

    /// The key as a directory: empty, or with a slash at its end.
    var prefix: String { key.isEmpty || key.hasSuffix("/") ? key : key + "/" }

    /// Whether the key survives as a URL path, from which dot segments are removed.
    static func isAddressable(_ key: String) -> Bool {
        !key.utf8.split(separator: UInt8(ascii: "/")).contains {
            $0.count <= 2 && $0.allSatisfy { $0 == UInt8(ascii: ".") }
        }
    }

    private mutating func set(_ name: Substring, to value: String) throws(AWSError) {
        func number(_ number: Int?, in range: ClosedRange<Int>) throws(AWSError) -> Int {
            if let number, range.contains(number) { return number }
            let accepted =
                name == "rotate_bytes" ? Self.acceptedSizes : "\(range.lowerBound) to \(range.upperBound)"
            throw AWSError("the option \(name) accepts \(accepted)")
        }
        switch name {
        case "endpoint": connection.endpoint = try AWSEnvironment.url(value, "the endpoint").href
        case "region": connection.region = value
        case "ca_file": connection.caFile = value
        case "profile": connection.profile = value
        case "path_style":
            guard let flag = Bool(value) else {
                throw AWSError("the option path_style accepts true or false")
            }
            connection.usesPathStyle = flag
        case "timeout_ms": connection.timeoutMs = try number(Int(value), in: Self.timeoutsMs)
        case "retry_base_ms": connection.retryBaseMs = try number(Int(value), in: Self.timeoutsMs)
        case "retry_max_ms": connection.retryMaxMs = try number(Int(value), in: Self.timeoutsMs)
        case "rotate_ms": rotateMs = try number(Int(value), in: Self.partAgesMs)
        case "rotate_bytes": rotateBytes = try number(ConfigurationKey.byteCount(value), in: Self.partSizes)
        default:
            throw AWSError(
                "unknown option, accepted: endpoint, region, path_style, ca_file, profile, timeout_ms,"
                    + " retry_base_ms, retry_max_ms, rotate_bytes, rotate_ms")
        }
    }
}
