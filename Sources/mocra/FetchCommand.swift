// `mocra fetch`: sends one request with the crawler's fetch client, and prints the response.
import ArgumentParser
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct FetchCommand: AsyncParsableCommand {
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

    private static let bufferedBytesMax: Int = 10 << 20

    @Argument(help: ArgumentHelp("URL to fetch.", valueName: "url"))
    var url: String
    @Option(
        name: .customShort("H"), parsing: .unconditionalSingleValue,
        help: ArgumentHelp("Request header, as 'Name: value'. Repeatable.", valueName: "field"))
    var header: [String] = []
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
            "What to print: headers, body (default), links or timing. Repeatable.", valueName: "what"))
    var show: [View] = []
    @Option(
        help: ArgumentHelp(
            "PEM file with the certificate authorities to trust instead of the system's.", valueName: "file"))
    var caFile: String?
    @Option(
        parsing: .singleValue,
        help: ArgumentHelp(
            "Use this address for a host and port instead of DNS; port * matches any. Repeatable.",
            valueName: "host:port:address"))
    var resolve: [String] = []
    @Option(
        parsing: .singleValue,
        help: ArgumentHelp(
            "Use this DNS server, as address or address:port, instead of the system's. Repeatable.",
            valueName: "server"))
    var dnsServer: [String] = []
    @Option(
        help: ArgumentHelp(
            "Proxy URL: [http|socks5|socks5h://][user:password@]host[:port]. Defaults to the"
                + " http_proxy, https_proxy, all_proxy and no_proxy environment variables.",
            valueName: "url"))
    var proxy: String?
    @Flag(help: "Fail unless the response uses HTTP/2, which is offered to every https server.")
    var http2 = false
    @Flag(name: .customLong("http1"), help: "Do not offer HTTP/2.")
    var http1 = false
    @Flag(help: "Allow loopback, private and other non-public addresses.")
    var allowPrivate = false

    func validate() throws {
        guard !http1 || !http2 else { throw ValidationError("--http1 and --http2 cannot be combined") }
    }

    func run() async throws {
        let request = try fetchRequest()
        guard !http2 || request.url.isSecure else {
            throw Ending(
                Ending.wrongUse, "--http2 requires an https URL: HTTP/2 is negotiated in the TLS handshake")
        }
        var configuration = FetchConfiguration()
        configuration.caFile = caFile
        configuration.resolve = resolve
        configuration.dnsServers = dnsServer
        configuration.addressPolicy = allowPrivate ? .any : .publicOnly
        configuration.proxy = try proxyRules()
        configuration.http2 = !http1
        configuration.allowsLegacyTLSServers = true
        configuration.usesSearchDomains = true
        // The body is streamed unless another view needs all of it.
        let isStreamed = show.isEmpty || show == [.body] || show == [.headers, .body]
        configuration.maxResponseSizeBytes = isStreamed ? 1 << 40 : Self.bufferedBytesMax
        // A download takes as long as it makes progress. The other timeouts still apply.
        if isStreamed { configuration.timeoutMs = 86_400_000 }
        do {
            let fetcher = try Fetcher(configuration)
            do {
                try await isStreamed ? stream(request, with: fetcher) : fetch(request, with: fetcher)
            } catch {
                await fetcher.shutdown()
                throw error
            }
            await fetcher.shutdown()
        } catch let error as FetchError {
            throw Ending(error.isWrongUse ? Ending.wrongUse : Ending.failed, Self.message(request.url, error))
        }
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

    private static func truncation(after bytes: Int, isAtLimit: Bool) -> Ending {
        let reason =
            isAtLimit
            ? "it reached the size limit; without --show there is none"
            : "the server did not mark its end, or it is compressed implausibly well"
        return Ending(Ending.failed, "the body may be truncated after \(bytes) bytes: \(reason)")
    }

    private func fetch(_ request: FetchRequest, with fetcher: Fetcher) async throws {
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
                after: response.bodyBytes, isAtLimit: response.bodyBytes >= Self.bufferedBytesMax)
        }
    }

    private func proxyRules() throws -> FetchProxyRules? {
        do throws(FetchError) {
            guard let proxy else { return try FetchProxy.fromEnvironment() }
            return FetchProxyRules(try FetchProxy(proxy))
        } catch {
            throw Ending(Ending.wrongUse, proxy == nil ? error.message : "--proxy: \(error.message)")
        }
    }

    private func fetchRequest() throws -> FetchRequest {
        let target: WebURL
        do throws(URLError) {
            target = try WebURL(url)
        } catch {
            throw Ending(Ending.wrongUse, Redaction.describe(error, in: url))
        }
        guard !target.hasCredentials else {
            throw Ending(
                Ending.wrongUse,
                "\(target.withoutCredentials.href): credentials in a URL are not sent;"
                    + " use -H 'Authorization: …'")
        }
        let fields = try header.map { line in
            do throws(FetchError) {
                return try HeaderField(line: line)
            } catch {
                throw Ending(Ending.wrongUse, "-H: \(error.message)")
            }
        }
        return FetchRequest(
            target, method: method ?? (data == nil ? "GET" : "POST"), headers: fields,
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
        let charset = response.header("content-type").flatMap(ContentType.parse)?.charset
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
            name + String(repeating: " ", count: width - name.count) + "\(microseconds) µs\n"
        }.joined() + "received    \(response.wireBytes) bytes, \(response.bodyBytes) decoded\n"
            + "protocol    \(response.isHTTP2 ? "HTTP/2" : "HTTP/1.1")"
            + (response.tls.map { ", TLS \($0.version), \($0.cipher)" } ?? "") + "\n"
    }
}
