// A webhook sink. `ItemSender` does the batching and the retries.

public import MocraFastPath

/// Posts items to a URL, a batch at a time.
///
/// The body is JSON Lines (`application/x-ndjson`) or one JSON array. Each object has `_mocra_id` as its last
/// member. `Idempotency-Key` names the batch: a batch that is repeated after a lost response or a crash has
/// the same key and the same items. So every item arrives at least once, and a receiver that drops batches or
/// items that it knows has each once.
///
/// Any 2xx status means success. After 408, 409, 425, 429, 5xx and failures of the network the batch is sent
/// again, with growing pauses and no sooner than Retry-After says; the crawl waits meanwhile. After 400, 413
/// or 422 the batch is split, down to single items. Any other response ends the run. A persistent run sends
/// the unacknowledged items again when it resumes.
public final class HTTPSink: Sink, ServerSink {
    /// How items are written into a request.
    public enum Format: Sendable {
        /// One item per line.
        case lines
        /// One array.
        case array
    }

    /// The sink's settings, all of which have defaults.
    public struct Options: Sendable {
        public var format = Format.lines
        /// The maximum number of items per request.
        public var batch = 100
        /// The timeout for one request.
        public var timeoutMs = 30_000
        /// A file with one header per line, such as `Authorization: Bearer …`. It is read for each request,
        /// so a secret can be rotated during a crawl.
        public var headerFile: String?
        /// Allows loopback, private and other special addresses. A URL with a literal address or `localhost`
        /// is always allowed.
        public var allowsPrivate = false
        /// PEM file with the certificate authorities to trust instead of the system's.
        public var caFile: String?
        /// PEM file with the certificate chain to present to the server. Requires `clientKey`.
        public var clientCert: String?
        /// PEM file with the private key for `clientCert`.
        public var clientKey: String?
        /// The delay before the first retry, which then doubles, with jitter. Nil for 1 s.
        public var retryBaseMs: Int?
        /// The longest delay between retries. Nil for 5 minutes.
        public var retryMaxMs: Int?
        /// A file that records the batch boundaries, so that a batch is identical after a crash. Without it,
        /// a repeated batch may hold other items; deduplicate on `_mocra_id`.
        public var cutsFile: String?
        /// A JSON Lines file for the items that the server rejects. If nil, the first such item ends the run.
        public var refusedFile: String?
        /// The number of pages whose items may be queued before writers must wait.
        public var capacity = 64

        public init() {}
    }

    public let name: String
    package let sender: ItemSender

    /// - Parameter onTrouble: Called with the reason when delivery fails, and with nil when it recovers.
    ///
    /// Errors: `SinkError`, when a file cannot be read or the URL has a password in it.
    public convenience init(
        _ url: WebURL, options: Options = Options(),
        onTrouble: @escaping @Sendable (String?) -> Void = { _ in }
    ) throws(SinkError) {
        try self.init(url, options: options, sending: ItemSenderOptions(), onTrouble: onTrouble)
    }

    init(
        _ url: WebURL, options: Options, sending: ItemSenderOptions,
        onTrouble: @escaping @Sendable (String?) -> Void
    ) throws(SinkError) {
        precondition(options.batch > 0 && options.timeoutMs > 0 && options.capacity > 0)
        var sending = sending
        sending.itemsMax = options.batch
        sending.refusedFile = options.refusedFile
        sending.setBackoff(baseMs: options.retryBaseMs, maxMs: options.retryMaxMs)
        let receiver = try HTTPReceiver(url, options)
        name = "HTTPSink \(url.withoutCredentials.href)"
        sender = ItemSender(
            receiver, capacity: options.capacity, options: sending,
            cuts: try options.cutsFile.map { path throws(SinkError) in try BatchCuts(path: path) },
            onTrouble: onTrouble)
    }

    public func write(_ items: ItemBatch) async throws(SinkError) { try await sender.write(items) }

    /// Returns when the server has accepted every item. The sink cannot rewind.
    public func commit() async throws(SinkError) -> UInt64? {
        try await sender.flush()
        return nil
    }

    public func close() async throws(SinkError) { try await sender.close() }

    /// Why the server is unreachable or rejects the credentials, or nil. Never sends a POST request.
    package static func probe(_ url: WebURL, _ options: Options) async throws(SinkError) -> String? {
        let receiver = try HTTPReceiver(url, options)
        let fault = await receiver.probe()
        await receiver.close()
        return fault
    }
}

/// Sends each batch as a request, and converts the response to a receipt.
private final class HTTPReceiver: ItemReceiver {
    private static let secretHint = "check the secret in the header file"

    let place: String
    private let url: WebURL
    private let options: HTTPSink.Options
    private let fetcher: Fetcher

    init(_ url: WebURL, _ options: HTTPSink.Options) throws(SinkError) {
        // The path and query may hold secrets, so logs show only the origin.
        place = url.origin
        self.url = url
        self.options = options
        guard !url.hasCredentials else {
            throw .refused(
                place: url.origin,
                reason: "credentials in a URL are not sent; put Authorization in the header file")
        }
        var configuration = FetchConfiguration()
        configuration.usesSearchDomains = true
        configuration.userAgent = "mocra/\(Release.version)"
        configuration.caFile = options.caFile
        (configuration.clientCert, configuration.clientKey) = (options.clientCert, options.clientKey)
        configuration.timeoutMs = options.timeoutMs
        configuration.firstByteTimeoutMs = options.timeoutMs
        configuration.poolPerHost = 2
        configuration.receiveBuffers = 16
        configuration.maxResponseSizeBytes = 64 << 10
        configuration.addressPolicy = options.allowsPrivate || Self.isNamed(url) ? .any : .publicOnly
        do throws(FetchError) {
            configuration.proxy = try FetchProxy.fromEnvironment()
            fetcher = try Fetcher(configuration)
        } catch {
            throw .refused(place: url.origin, reason: error.message)
        }
        _ = try fields()
    }

    /// Whether the URL's host is an IP address or localhost.
    private static func isNamed(_ url: WebURL) -> Bool {
        let host = url.host.filter { $0 != "[" && $0 != "]" }
        return InternetAddress(host) != nil || host == "localhost" || host.hasSuffix(".localhost")
    }

    func take(_ items: [OutgoingItem]) async -> ItemReceipt {
        var headers: [HeaderField]
        do throws(SinkError) {
            headers = try fields()
        } catch {
            return .failed("\(error)")
        }
        let secrets = headers.map(\.value)
        let isArray = options.format == .array
        headers.append(HeaderField("Content-Type", isArray ? "application/json" : "application/x-ndjson"))
        headers.append(HeaderField("Idempotency-Key", Self.idempotencyKey(items)))
        let request = FetchRequest(url, method: "POST", headers: headers, body: Self.body(items, isArray))
        do throws(FetchError) {
            return receipt(try await fetcher.fetch(request), hiding: secrets)
        } catch {
            switch error.kind {
            case .blocked:
                return .refused(
                    "\(error.message); use the IP address in the URL, or allow private addresses")
            case .config: return .refused(error.message)
            default: return .failed(error.message)
            }
        }
    }

    func probe() async -> String? {
        do {
            let headers = try fields()
            var status = try await fetcher.fetch(FetchRequest(url, method: "OPTIONS", headers: headers))
                .status
            // Servers often exempt OPTIONS from authentication, for CORS, or do not implement it.
            if status != 401,
                let head = try? await fetcher.fetch(FetchRequest(url, method: "HEAD", headers: headers))
                    .status
            {
                status = head
            }
            return switch status {
            case 401: "\(place): status 401; \(Self.secretHint)"
            case 407: "\(place): status 407; check the proxy's credentials"
            default: nil
            }
        } catch {
            return "\(place): \((error as? FetchError)?.message ?? "\(error)")"
        }
    }

    func close() async { await fetcher.shutdown() }

    /// A hash of all ids. A batch of numbered items keeps the key under which an earlier version sent it.
    private static func idempotencyKey(_ items: [OutgoingItem]) -> String {
        if items.allSatisfy(\.isNumbered) { return "\(items[0].identity)+\(items.count)" }
        return URLFingerprint(Array(items.map(\.identity).joined(separator: " ").utf8).span).description
    }

    private static func body(_ items: [OutgoingItem], _ isArray: Bool) -> [UInt8] {
        var body: [UInt8] = []
        body.reserveCapacity(items.reduce(2) { $0 + $1.json.count + 1 })
        if isArray { body.append(UInt8(ascii: "[")) }
        for (index, item) in items.enumerated() {
            if isArray, index > 0 { body.append(UInt8(ascii: ",")) }
            body += item.json
            if !isArray { body.append(UInt8(ascii: "\n")) }
        }
        if isArray { body.append(UInt8(ascii: "]")) }
        return body
    }

    /// The start of an error response. Servers often echo the token or the URL that they rejected.
    private func excerpt(_ body: [UInt8], hiding values: [String]) -> String {
        var text = String(decoding: body, as: UTF8.self)
        let words = (values + [String(url.requestTarget)]).flatMap { $0.split { " /?&=;".contains($0) } }
        for word in words.sorted(by: { $0.count > $1.count }) where word.count > 5 {
            text = text.replacing(word, with: Redaction.mask)
        }
        return String(text.prefix(200))
    }

    private func receipt(_ response: borrowing FetchResponse, hiding secrets: [String]) -> ItemReceipt {
        let status = response.status
        if 200..<300 ~= status { return .taken }
        let text = excerpt(response.bodyCopy(), hiding: secrets)
        let said = text.isEmpty ? "" : ": " + text.filter { !$0.isNewline && $0 != "\0" }
        let reason = "status \(status)\(said)"
        if [408, 409, 425, 429].contains(status) || status >= 500 {
            let field = response.header("retry-after")
            return .failed(reason, retryAfterMs: field.flatMap { RetryAfter.waitMs($0, now: .now()) })
        }
        return switch status {
        case 401, 403: .refused("\(reason); \(Self.secretHint)")
        case 400, 413, 422: .unfit(reason)
        case 300..<400: .refused(reason + "; use the redirect's target URL")
        default: .refused(reason)
        }
    }

    private func fields() throws(SinkError) -> [HeaderField] {
        guard let path = options.headerFile else { return [] }
        do throws(TextFileError) {
            let file = try TextFile(path: path)
            return try file.entries.map { line throws(TextFileError) in
                // The parser's error quotes the text before the colon, which may be part of a secret.
                guard let field = try? HeaderField(line: String(line.text[...].trimmed)) else {
                    throw TextFileError(path: path, reason: "line \(line.number): expected 'Name: value'")
                }
                return field
            }
        } catch {
            throw .refused(place: place, reason: error.description)
        }
    }
}
