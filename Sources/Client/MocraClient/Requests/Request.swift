public import HTTPTypes
internal import MocraHTTPRules

/// What a client takes as a URL: a `String`, a `WebURL`, or with `MocraClientFoundation` a `URL`.
public protocol FetchURLConvertible {
    /// The absolute http or https URL.
    /// - Errors: `.config` with the code `URL`.
    func fetchURL() throws(FetchError) -> WebURL
}

extension WebURL: FetchURLConvertible {
    /// This URL.
    public func fetchURL() -> WebURL { self }
}

extension String: FetchURLConvertible {
    /// Parses this text by the URL Standard.
    public func fetchURL() throws(FetchError) -> WebURL {
        do {
            return try WebURL(self)
        } catch {
            throw .final(.config, "URL", error.description)
        }
    }
}

extension FetchClient {
    /// A request and its options. An option that is nil comes from the client's configuration.
    public struct Request: Sendable {
        /// Credentials in the URL are sent as Basic authentication, unless there is an `Authorization`
        /// header.
        public var url: WebURL
        /// A token in upper case, for example `GET`.
        public var method: String
        /// They replace the client's headers of the same name, and the body's `Content-Type`.
        public var headers: [HeaderField]
        /// The content to send.
        public var body: Body
        /// Which redirects are followed.
        public var redirects: RedirectPolicy?
        /// Which failures are retried.
        public var retry: RetryPolicy?
        /// Whether the response's content coding is removed.
        public var decoding: Decoding
        /// The deadline of the whole call: redirects, retries, and the last byte of the body, even a
        /// stream's.
        public var timeout: Duration?
        /// How long each attempt may wait for its response to begin. A retry then opens a new connection.
        /// The time includes sending a body from memory, but starts after a streamed one.
        public var firstByteTimeout: Duration?
        /// A path and query to send byte for byte instead of the URL's, whose parser resolves `..` and
        /// `%2E`. Cookies and redirects still go by the URL.
        public var rawTarget: String?
        /// The longest pause within the response, once it has begun.
        public var idleTimeout: Duration?
        /// The largest response body, after decoding. A larger one is an error. For a stream, nil is no
        /// limit.
        public var bodyBytesMax: Int?
        /// A jar to use instead of the client's.
        public var cookies: FetchCookieJar?
        /// The path of a Unix socket to connect to. The URL then supplies only `Host` and the target. The
        /// address policy and proxies do not apply, and redirects are returned instead of followed.
        public var unixSocket: String?
        /// Which proxy it goes through, if any.
        public var proxy = FetchProxyChoice.asConfigured
        /// Sends `Expect: 100-continue`, and over HTTP/1.1 waits up to a second before sending the body.
        public var expectsContinue = false
        /// Makes a stream give its ``OriginLimiter`` permit back when the head arrives, as event streams do.
        /// Set it if you call the same origin while you read the stream.
        public var releasesPermitAtHead: Bool = false

        /// Creates a request. `query` is encoded, and appended to the URL's own.
        /// - Errors: `.config` if the URL is invalid.
        public init(
            _ url: some FetchURLConvertible, method: String = "GET",
            query: KeyValuePairs<String, String> = [:],
            headers: [HeaderField] = [], body: Body = .empty, redirects: RedirectPolicy? = nil,
            retry: RetryPolicy? = nil, decoding: Decoding = .automatic, timeout: Duration? = nil
        ) throws(FetchError) {
            self.url = try url.fetchURL()
            (self.method, self.headers, self.body) = (method, headers, body)
            self.redirects = redirects
            self.retry = retry
            self.decoding = decoding
            self.timeout = timeout
            if !query.isEmpty { try addQuery(query.map { ($0.key, $0.value) }) }
        }

        /// Creates the request that a proxy sends for `incoming`: the same method and end-to-end headers,
        /// including its credentials, without decoding or redirects.
        /// - Errors: `.config` if the URL is invalid.
        public init(
            forwarding incoming: HTTPRequest, to url: some FetchURLConvertible, body: Body = .empty
        ) throws(FetchError) {
            let fields = incoming.headerFields.map { HeaderField($0.name.rawName, $0.value) }.endToEnd
            try self.init(
                url, method: incoming.method.rawValue,
                headers: fields.filter { !["host", "content-length", "expect"].contains(where: $0.isNamed) },
                body: body, redirects: .manual, decoding: .none)
        }

        /// Encodes parameters, and appends them to the URL's query.
        /// - Errors: `.config` if the URL becomes too long.
        public mutating func addQuery(_ parameters: [(String, String)]) throws(FetchError) {
            guard !parameters.isEmpty else { return }
            let separator = url.query.map { $0.isEmpty ? "" : "&" } ?? "?"
            let start = String(url.href.prefix { $0 != "#" })
            url = try (start + separator + FormEncoding.text(parameters.map { (key: $0, value: $1) }))
                .fetchURL()
        }

        /// Applies a client's defaults, and moves the URL's credentials into a header.
        mutating func prepare(with defaults: CallDefaults) throws(FetchError) {
            if url.hasCredentials {
                if !headers.has("authorization") { headers.append(.basic(url.decodedCredentials)) }
                url = url.withoutCredentials
            }
            if let type = body.contentType, !headers.has("content-type") {
                headers.append(HeaderField("Content-Type", type))
            }
            if !defaults.headers.isEmpty {
                headers += defaults.headers.filter { [headers] in !headers.has($0.name) }
            }
            // A range of an encoded body cannot be decoded.
            if decoding == .none || headers.has("range"), !headers.has("accept-encoding") {
                headers.append(HeaderField("Accept-Encoding", "identity"))
            }
            guard bodyBytesMax ?? 1 > 0 else { throw .invalid("bodyBytesMax must be positive") }
            guard idleTimeout.map({ $0 > .zero }) ?? true else {
                throw .invalid("idleTimeout must be positive")
            }
            guard firstByteTimeout.map({ $0 > .zero }) ?? true else {
                throw .invalid("firstByteTimeout must be positive")
            }
            if let target = rawTarget?.utf8,
                target.first != UInt8(ascii: "/") || target.contains(UInt8(ascii: "#"))
                    || !target.allSatisfy({ 0x21...0x7E ~= $0 })
            {
                throw .invalid("rawTarget must start with / and have only visible ASCII characters except #")
            }
            if !headers.isEmpty { adoptFramingHeaders() }
            unixSocket = unixSocket ?? defaults.unixSocket
            let most = TransferOptions.unixSocketBytesMax
            if let path = unixSocket?.utf8, path.isEmpty || path.count > most || path.contains(0) {
                throw .invalid("unixSocket must be a path of 1 to \(most) bytes")
            }
        }

        /// Removes headers that ask for what the fetcher writes itself. It refuses any others of their kind.
        private mutating func adoptFramingHeaders() {
            if removeHeader("expect", value: "100-continue") { expectsContinue = true }
            if !headers.has("content-length") { _ = removeHeader("transfer-encoding", value: "chunked") }
        }

        private mutating func removeHeader(_ name: String, value: String) -> Bool {
            let index = headers.firstIndex { $0.isNamed(name) && $0.value.lowercased() == value }
            if let index { headers.remove(at: index) }
            return index != nil
        }
    }
}

extension HeaderField {
    /// An `Authorization` header with a bearer token (RFC 6750).
    public static func bearer(_ token: String) -> HeaderField {
        HeaderField("Authorization", "Bearer \(token)")
    }

    /// An `Authorization` header for Basic authentication (RFC 7617).
    public static func basic(user: String, password: String) -> HeaderField {
        basic(Array("\(user):\(password)".utf8))
    }

    fileprivate static func basic(_ credentials: [UInt8]) -> HeaderField {
        HeaderField("Authorization", BasicCredentials.field(credentials))
    }
}

extension [HeaderField] {
    /// Without the fields that concern only one connection (RFC 9110 §7.6.1).
    var endToEnd: [HeaderField] {
        var local: Set = [
            "connection", "keep-alive", "proxy-authenticate", "proxy-authorization", "proxy-connection", "te",
            "trailer", "transfer-encoding", "upgrade",
        ]
        for field in self where field.isNamed("connection") {
            for name in field.value.split(whereSeparator: { $0 == "," || $0 == " " || $0 == "\t" }) {
                local.insert(name.lowercased())
            }
        }
        return filter { !local.contains($0.name.lowercased()) }
    }
}
