internal import MocraConfiguration
internal import MocraFastPath

struct AWSCredentials: Sendable, Equatable {
    var accessKey: String
    var secretKey: String
    var sessionToken: String?
    var expiresAt: WallClockInstant?

    var secrets: [String] { [secretKey, sessionToken ?? ""] }
}

/// Signs requests with AWS Signature Version 4.
struct AWSSigner {
    var credentials: AWSCredentials
    var region: String
    var service: String

    /// Adds the signature over all of the request's headers. Its path and query must be in canonical form:
    /// see `encoded` and `query`.
    func sign(_ request: inout FetchRequest, payload: ContentHash, at now: WallClockInstant) {
        let time = Self.timestamp(now)
        request.headers += [
            HeaderField("host", request.url.authority), HeaderField("x-amz-date", time),
            HeaderField("x-amz-content-sha256", payload.description),
        ]
        if let token = credentials.sessionToken {
            request.headers.append(HeaderField("x-amz-security-token", token))
        }
        let headers = request.headers.map { (name: $0.name.lowercased(), value: $0.value) }
            .sorted { $0.name < $1.name }
        let names = headers.map(\.name).joined(separator: ";")
        let canonical = [
            request.method, String(request.url.path), String(request.url.query ?? ""),
            headers.map { "\($0.name):\($0.value)\n" }.joined(), names, payload.description,
        ].joined(separator: "\n")
        let parts = [String(time.prefix(8)), region, service, "aws4_request"]
        let scope = parts.joined(separator: "/")
        let key = parts.reduce(Array("AWS4\(credentials.secretKey)".utf8)) { Self.hmac($0, $1).bytes }
        let digest = ContentHash(bytes: Array(canonical.utf8))
        let signature = Self.hmac(key, "AWS4-HMAC-SHA256\n\(time)\n\(scope)\n\(digest)")
        let value =
            "AWS4-HMAC-SHA256 Credential=\(credentials.accessKey)/\(scope), SignedHeaders=\(names),"
            + " Signature=\(signature)"
        request.headers.append(HeaderField("Authorization", value))
    }

    /// As `20260131T030000Z`.
    static func timestamp(_ time: WallClockInstant) -> String {
        time.description.prefix(19).filter { $0 != "-" && $0 != ":" } + "Z"
    }

    /// Percent-encodes all but the unreserved characters of RFC 3986.
    static func encoded(_ text: String, keepingSlashes: Bool = false) -> String {
        PercentEncoding.encoded(text.utf8, marks: keepingSlashes ? "-._~/" : "-._~")
    }

    /// A canonical query string or form body.
    static func query(_ parameters: [String: String]) -> String {
        parameters.sorted { $0.key < $1.key }.map { "\($0.key)=\(encoded($0.value))" }.joined(separator: "&")
    }

    /// HMAC-SHA256 (RFC 2104).
    private static func hmac(_ key: [UInt8], _ message: String) -> ContentHash {
        var block = key.count > 64 ? ContentHash(bytes: key).bytes : key
        block += repeatElement(0, count: 64 - block.count)
        let inner = ContentHash(bytes: block.map { $0 ^ 0x36 } + Array(message.utf8))
        return ContentHash(bytes: block.map { $0 ^ 0x5C } + inner.bytes)
    }
}

extension ContentHash {
    init(bytes content: [UInt8]) { self.init(of: content.span) }
}
