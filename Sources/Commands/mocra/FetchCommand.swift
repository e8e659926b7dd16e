// `mocra fetch`: sends one request with the crawler's fetch client, and prints the response.
import ArgumentParser
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct FetchCommand: AsyncParsableCommand, BrieflyExplained {
    static let configuration = CommandConfiguration(
        commandName: "fetch",
        abstract: "Fetch one URL and print the response.",
        discussion: """
            Redirects are not followed and robots.txt is not checked.

            Example: mocra fetch https://example.org/ --show headers --show timing
            Example: mocra fetch https://example.org/ --http2 --resolve example.org:443:192.0.2.7
            Example: mocra fetch https://example.org/ --proxy socks5h://user:password@proxy.example.org
            """)

    enum View: String, ExpressibleByArgument, CaseIterable {
        case headers, body, links, timing
    }

    static let commonOptions = [
        "--show", "-X", "-d", "--header", "--cookie-file", "--user-agent", "--proxy", "--resolve", "--http2",
        "--allow-private", "--set",
    ]

    @Argument(help: ArgumentHelp("URL or domain to fetch.", valueName: "url"))
    var url: String
    @Option(
        name: .customShort("X"),
        help: ArgumentHelp("HTTP method (default: GET, or POST with -d).", valueName: "method"))
    var method: String?
    @Option(
        name: .customShort("d"), parsing: .unconditional,
        help: ArgumentHelp("Request body.", valueName: "text"))
    var data: String?
    @Option(
        help: ArgumentHelp(
            "Print headers, body, links or timing. Repeatable; the default is body.", valueName: "what"))
    var show: [View] = []
    @Flag(help: "Fail unless the response uses HTTP/2, which is offered to every https server.")
    var http2 = false
    @Flag(name: .customLong("http1"), help: "Do not offer HTTP/2.")
    var http1 = false
    @OptionGroup(title: "Requests") var session: SessionOptions
    @OptionGroup var connection: ConnectionOptions

    func validate() throws {
        guard !http1 || !http2 else { throw ValidationError("--http1 and --http2 cannot be combined") }
    }

    /// The body is streamed unless another view needs all of it.
    private var isStreamed: Bool { show.isEmpty || show == [.body] || show == [.headers, .body] }

    func run() async throws {
        let (seed, settings) = (try Seed(argument: url), try RequestSettings(connection, session))
        guard !http2 || seed.url.isSecure else {
            throw ExitError(
                ExitError.wrongUse, "--http2 requires an https URL: HTTP/2 is negotiated in the TLS handshake"
            )
        }
        let (configuration, signer) = (
            fetchConfiguration(settings), try RequestSigner.open(settings.configuration.identity)
        )
        var request = try fetchRequest(seed.url, settings)
        func send(_ request: FetchRequest) async throws {
            var request = request
            signer?.sign(&request)
            try await exchange(request, configuration)
        }
        do {
            while true {
                do {
                    return try await send(request)
                } catch let error as FetchError where seed.isBareDomain && data == nil && !http2 {
                    guard let url = request.url.fallback(after: FetchFailure(error)) else { throw error }
                    Terminal.printError("mocra: \(Self.message(request.url, error)); trying \(url.href)")
                    request.url = url
                    if !url.isSecure { request.headers.removeAll { $0.maySecret || $0.privacy == .bound } }
                }
            }
        } catch let error as FetchError {
            throw ExitError(
                error.isWrongUse ? ExitError.wrongUse : ExitError.failed, Self.message(request.url, error))
        }
    }

    private func fetchConfiguration(_ settings: RequestSettings) -> FetchConfiguration {
        var configuration = settings.configuration.fetchSettings(loops: 1)
        let defaults = EngineConfiguration().download.fetch
        configuration.poolSize = defaults.poolSize
        if configuration.window?.maxBytesPerS == nil { configuration.window = nil }
        if let proxy = settings.proxies?.first { configuration.proxy = FetchProxyRules(proxy) }
        if http1 || http2 { configuration.http2 = http2 }
        configuration.usesSearchDomains = true
        guard isStreamed else { return configuration }
        // Unless the user has set limits, a download takes as long as it makes progress.
        if configuration.maxResponseSizeBytes == defaults.maxResponseSizeBytes {
            configuration.maxResponseSizeBytes = 1 << 40
        }
        if configuration.timeoutMs == defaults.timeoutMs { configuration.timeoutMs = 86_400_000 }
        return configuration
    }

    private func exchange(_ request: FetchRequest, _ configuration: FetchConfiguration) async throws {
        let fetcher = try Fetcher(configuration)
        do {
            try await isStreamed
                ? stream(request, with: fetcher)
                : fetch(request, with: fetcher, bytesMax: configuration.maxResponseSizeBytes)
        } catch {
            await fetcher.shutdown()
            throw error
        }
        await fetcher.shutdown()
    }

    private static func message(_ url: WebURL, _ error: FetchError) -> String {
        let hint = error.kind == .blocked ? "; --allow-private permits it" : ""
        return error.isWrongUse
            ? error.message : "\(url.href): \(error.kind.rawValue): \(error.message)\(hint)"
    }

    private func stream(_ request: FetchRequest, with fetcher: Fetcher) async throws {
        var response = try await fetcher.stream(request)
        try checkProtocol(isHTTP2: response.isHTTP2)
        if show.first == .headers {
            try StandardOutput.write(Array(Self.head(response.status, response.headers).utf8))
        }
        var bytes = 0
        while let piece = try await response.next() {
            bytes += piece.count
            try StandardOutput.write(piece.copy())
        }
        if response.isTruncated() { throw Self.truncation(after: bytes, isAtLimit: false) }
    }

    private func checkProtocol(isHTTP2: Bool) throws(FetchError) {
        guard isHTTP2 || !http2 else {
            throw FetchError(
                kind: .protocol, code: "HTTP2_PROTOCOL",
                message: "the response used HTTP/1.1, but --http2 requires HTTP/2", isRetryable: false)
        }
    }

    private static func truncation(after bytes: Int, isAtLimit: Bool) -> ExitError {
        let reason =
            isAtLimit
            ? "it reached the size limit; without --show there is none"
            : "the server did not mark its end, or it is compressed implausibly well"
        return ExitError(ExitError.failed, "the body may be truncated after \(bytes) bytes: \(reason)")
    }

    private func fetch(_ request: FetchRequest, with fetcher: Fetcher, bytesMax: Int) async throws {
        let response = try await fetcher.fetch(request)
        try checkProtocol(isHTTP2: response.isHTTP2)
        var output: [UInt8] = []
        for view in show {
            switch view {
            case .headers: output += Self.headers(response).utf8
            case .body: output += response.bodyCopy()
            case .links: output += Self.links(response, request.url).utf8
            case .timing: output += Self.timing(response).utf8
            }
        }
        try StandardOutput.write(output)
        if response.isTruncated, show.contains(.body) || show.contains(.links) {
            throw Self.truncation(
                after: response.bodyBytes, isAtLimit: response.bodyBytes >= bytesMax)
        }
    }

    private func fetchRequest(_ url: WebURL, _ settings: RequestSettings) throws -> FetchRequest {
        var (jar, headers) = (CookieJar(), settings.headers)
        for cookie in try settings.cookies(for: url) {
            do {
                try jar.set(cookie, at: .now())
            } catch {
                Terminal.printError(
                    "mocra: warning: the cookie \(HumanText.printable(cookie.name)) is not sent: \(error)")
            }
        }
        if let cookies = jar.field(for: url, at: .now()) {
            let given = headers.filter { $0.name.lowercased() == "cookie" }
            headers.removeAll(where: given.contains)
            headers.append(HeaderField("Cookie", (given.map(\.value) + [cookies]).joined(separator: "; ")))
        }
        return FetchRequest(
            url, method: method ?? (data == nil ? "GET" : "POST"), headers: headers,
            body: Array((data ?? "").utf8))
    }

    // MARK: Views

    private static func headers(_ response: borrowing FetchResponse) -> String {
        var fields: [HeaderField] = []
        response.forEachHeader { name, value in fields.append(HeaderField(name, value)) }
        return head(response.status, fields)
    }

    private static func head(_ status: Int, _ fields: [HeaderField]) -> String {
        "\(status)\n" + fields.map { "\($0.name): \($0.value)\n" }.joined()
    }

    private static func links(_ response: borrowing FetchResponse, _ url: WebURL) -> String {
        let charset = response.joinedHeader("content-type").flatMap {
            ContentType.parse(ContentType.field(among: $0))
        }?.charset
        let facts = response.withBody { HTMLExtractor.facts(of: $0, documentURL: url, charset: charset) }
        return facts.links.map { $0.url.href + "\n" }.joined()
    }

    private static func timing(_ response: borrowing FetchResponse) -> String {
        let timing = response.timing
        let rows: [(String, Int)] = [
            ("dns", timing.dnsUs), ("connect", timing.connectUs), ("proxy", timing.proxyUs),
            ("tls", timing.tlsUs),
            ("first byte", timing.firstByteUs), ("total", timing.totalUs),
        ]
        let width = 12
        return rows.map { name, microseconds in
            TextTable.left(name, width) + "\(microseconds) µs\n"
        }.joined() + "received    \(response.wireBytes) bytes, \(response.bodyBytes) decoded\n"
            + "protocol    \(response.isHTTP2 ? "HTTP/2" : "HTTP/1.1")"
            + (response.tls.map { ", TLS \($0.version), \($0.cipher)" } ?? "") + "\n"
    }
}
