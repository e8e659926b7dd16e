#if Portable
internal import AsyncHTTPClient
internal import NIOHTTP1

/// A checked request, with the head that AsyncHTTPClient is to send.
struct PortableRequest: Sendable {
    let request: FetchRequest
    let options: TransferOptions
    let timeoutMs: Int
    let proxy: FetchProxy?
    /// Whether gzip and deflate are to be removed.
    let decodes: Bool
    let decompressionRatioMax: Int
    /// The request without its body.
    let head: HTTPClientRequest
    private let origin: String

    init(_ request: FetchRequest, _ settings: PortableSettings) throws(FetchError) {
        var withoutBytes: FetchRequest = request
        if request.content == nil {
            withoutBytes.body = []
            withoutBytes.content = FetchContent(length: request.body.count) { nil }
        }
        try withoutBytes.checkFields()
        self.request = request
        options = request.transfer ?? TransferOptions()
        timeoutMs = request.timeoutMs ?? settings.network.timeoutMs
        guard timeoutMs > 0 else { throw .totalTimeout }
        decodes = options.decodes && request.method != "HEAD" && !request.headers.has("range")
        decompressionRatioMax = settings.network.maxDecompressionRatio
        proxy =
            switch request.proxy {
            case .asConfigured: settings.network.proxy?.proxy(for: request.url)
            case .direct: nil
            case .through(let proxy): proxy
            }
        if let proxy { try PortableSettings.check(proxy, named: "a request's proxy") }
        origin =
            options.unixSocket.map { "\(request.url.scheme)+unix://" + PercentEncoding.encoded($0.utf8) }
            ?? request.url.origin
        let target: String = Self.strict(options.rawTarget ?? String(request.url.requestTarget))
        guard target == options.rawTarget ?? target else {
            throw .unsupported("a rawTarget with characters that RFC 3986 does not allow")
        }
        var head = HTTPClientRequest(url: origin + target)
        head.method = HTTPMethod(rawValue: request.method)
        let usual: KeyValuePairs<String, String> = [
            "Host": request.url.authority, "User-Agent": settings.network.userAgent, "Accept": "*/*",
            "Accept-Encoding": settings.acceptEncoding.isEmpty ? "identity" : settings.acceptEncoding,
        ]
        for (name, value) in usual where !request.headers.has(name) {
            head.headers.add(name: name, value: value)
        }
        for field in request.headers { head.headers.add(name: field.name, value: Self.trimmed(field.value)) }
        self.head = head
    }

    func routeKey(address: String?) -> PortableRoute.Key {
        PortableRoute.Key(
            origin: origin, host: String(request.url.host), port: request.url.effectivePort, address: address,
            unixSocket: options.unixSocket, proxy: proxy)
    }

    /// Encodes what the URL Standard allows and RFC 3986 does not, such as `|`. If Foundation found one of
    /// these, it would encode the existing escapes a second time.
    private static func strict(_ target: String) -> String {
        let bytes: [UInt8] = Array(target.utf8)
        var result: [UInt8] = []
        for (index, byte) in bytes.enumerated() {
            let isAllowed: Bool =
                byte == UInt8(ascii: "%")
                ? bytes[(index + 1)...].prefix(2).count { $0.hexDigitValue != nil } == 2
                : !"\"<>[\\]^`{|}".utf8.contains(byte)
            if isAllowed { result.append(byte) } else { result += PercentEncoding.encoded([byte]).utf8 }
        }
        return String(decoding: result, as: UTF8.self)
    }

    /// HTTP/2 forbids white space around a value (RFC 9113 §8.2.1).
    private static func trimmed(_ value: String) -> String {
        guard let first = value.utf8.firstIndex(where: { $0 > 0x20 }),
            let last = value.utf8.lastIndex(where: { $0 > 0x20 })
        else { return "" }
        return String(decoding: value.utf8[first...last], as: UTF8.self)
    }
}
#endif
