// The commands' client for a node's API.
import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath
internal import MocraNode
internal import Synchronization

/// The options of `NodeAddress` without `--ca-file`, which `mocra mcp` shares with its options for requests.
struct NodeAccess: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Node API URL, such as http://127.0.0.1:8080 (default: $MOCRA_API).", valueName: "url"))
    var api: String?
    @Option(
        help: ArgumentHelp(
            "API key file; its first key is used (default: $MOCRA_API_KEY_FILE).", valueName: "file"))
    var keyFile: String?
    @Option(
        help: ArgumentHelp(
            "PEM certificate to present to the node (default: $MOCRA_API_CLIENT_CERT).", valueName: "file"))
    var clientCert: String?
    @Option(
        help: ArgumentHelp("PEM key for --client-cert (default: $MOCRA_API_CLIENT_KEY).", valueName: "file"))
    var clientKey: String?

    /// Whether a node is selected, by `--api` or `MOCRA_API`.
    var isGiven: Bool { api != nil || ProcessInfo.processInfo.environment["MOCRA_API"] != nil }
}

/// The options that select a node and authenticate with it.
struct NodeAddress: ParsableArguments {
    private static let environment: [String: String] = ProcessInfo.processInfo.environment

    @OptionGroup var access: NodeAccess
    @Option(
        help: ArgumentHelp(
            "PEM file with the CA of the node's certificate (default: $MOCRA_API_CA_FILE).",
            valueName: "file"))
    var caFile: String?

    var isGiven: Bool { access.isGiven }

    /// Sends one request. An error response is thrown as an `ExitError`.
    func ask(_ path: String, method: String = "GET", body: [String: Any]? = nil, isSlow: Bool = false)
        async throws -> NodeAnswer
    {
        let (status, bytes) = try await answer(path, method: method, body: body, isSlow: isSlow)
        let answer = NodeAnswer(bytes: bytes)
        guard answer.isObject else {
            throw ExitError(
                ExitError.failed, "the response is not from a mocra node (status \(status)): check --api")
        }
        if case let missing = answer["unavailable"].texts, !missing.isEmpty {
            Terminal.printError(
                "warning: the result is incomplete; unavailable: \(missing.joined(separator: ", "))")
        }
        guard status >= 300 else { return answer }
        let fault = answer["error"]
        let hint = fault["hint"].text
        throw ExitError(
            status == 400 || status == 404 ? ExitError.wrongUse : ExitError.failed,
            "\(fault["message"].text ?? "the node returned status \(status)")"
                + (hint.map { $0.isEmpty ? "" : ": \($0)" } ?? ""))
    }

    /// Sends one request, and returns the response whatever its status.
    ///
    /// - Parameters:
    ///   - isSlow: The node may take minutes to respond, with a large body.
    ///   - kept: Shares a connection among requests, which must have the same `isSlow`.
    func answer(
        _ path: String, method: String = "GET", body: [String: Any]? = nil, isSlow: Bool = false,
        kept: KeptFetcher? = nil
    ) async throws -> (status: Int, bytes: [UInt8]) {
        guard let base = access.api ?? Self.environment["MOCRA_API"] else {
            throw ExitError(ExitError.wrongUse, "no node specified: use --api URL or set MOCRA_API")
        }
        let response = try await send(path, method, body, to: base, isSlow: isSlow, kept)
        guard response.status == 307, let location = response.location else {
            return (response.status, response.bytes)
        }
        let target = try await regionAddress(of: location, path: path, from: base)
        let followed = try await send(path, method, body, to: target, isSlow: isSlow, kept)
        guard followed.status != 307 else {
            throw ExitError(
                ExitError.failed, "\(target) redirects the request again: the regions' directories disagree")
        }
        Terminal.printError("mocra: the account's region is at \(target)")
        return (followed.status, followed.bytes)
    }

    private struct Response {
        let status: Int
        let bytes: [UInt8]
        let retryAfter: String?
        let location: String?
    }

    /// Returns the address in the node's region directory that a redirect leads to. Any other target is
    /// refused, so that the API key is not sent there.
    private func regionAddress(of location: String, path: String, from base: String) async throws -> String {
        let directory = try await send("/regions/directory", "GET", nil, to: base, isSlow: false, nil)
        let addresses = NodeAnswer(bytes: directory.bytes)["regions"].list.flatMap { $0["api"].texts }
        let shown = HumanText.printable(Redaction.text(location))
        guard let url = try? WebURL(location),
            let address = addresses.first(where: { (try? WebURL($0 + path)) == url })
        else {
            throw ExitError(
                ExitError.failed,
                "the redirect to \(shown) was not followed: it is not in the region directory")
        }
        guard url.isSecure || (try? WebURL(base))?.isSecure != true else {
            throw ExitError(
                ExitError.failed,
                "the redirect to \(shown) was not followed: it would send the key without TLS")
        }
        return address
    }

    private func send(
        _ path: String, _ method: String, _ body: [String: Any]?, to base: String,
        isSlow: Bool, _ kept: KeptFetcher?
    ) async throws -> Response {
        let url: WebURL
        do throws(MocraFastPath.URLError) {
            url = try WebURL(base.hasSuffix("/") ? base.dropLast() + path : base + path)
        } catch {
            throw ExitError(ExitError.wrongUse, "--api \(Redaction.describe(error, in: base))")
        }
        var request = FetchRequest(url, method: method, headers: try key())
        if let body {
            request.headers.append(HeaderField("Content-Type", "application/json"))
            request.body = Array(try JSONSerialization.data(withJSONObject: body))
        }
        // A command may exceed `api.rate_limit`. A refused request had no effect, so it is safe to retry.
        var waitsLeft = 10
        while true {
            let answer = try await fetch(request, base, isSlow: isSlow, kept)
            guard answer.status == 429, answer.retryAfter == "1", waitsLeft > 0 else { return answer }
            waitsLeft -= 1
            try await Task.sleep(for: .seconds(1))
        }
    }

    private func key() throws -> [HeaderField] {
        guard let path = access.keyFile ?? Self.environment["MOCRA_API_KEY_FILE"] else { return [] }
        let file: TextFile
        do throws(TextFileError) {
            file = try TextFile(path: path)
        } catch {
            throw ExitError(ExitError.wrongUse, "--key-file \(error)")
        }
        guard let key = APIKeyFile.lines(file.text).first?.words.first else {
            throw ExitError(ExitError.wrongUse, "--key-file \(path): the file contains no key")
        }
        return [HeaderField("Authorization", "Bearer \(key)")]
    }

    private func makeFetcher(isSlow: Bool) throws(ExitError) -> Fetcher {
        var configuration = FetchConfiguration()
        configuration.usesSearchDomains = true
        if isSlow {
            (configuration.timeoutMs, configuration.firstByteTimeoutMs) = (330_000, 330_000)
            configuration.maxResponseSizeBytes = 64 << 20
        }
        // A node is usually on this machine.
        configuration.addressPolicy = .any
        configuration.caFile = caFile ?? Self.environment["MOCRA_API_CA_FILE"]
        configuration.clientCert = access.clientCert ?? Self.environment["MOCRA_API_CLIENT_CERT"]
        configuration.clientKey = access.clientKey ?? Self.environment["MOCRA_API_CLIENT_KEY"]
        guard (configuration.clientCert == nil) == (configuration.clientKey == nil) else {
            throw ExitError(ExitError.wrongUse, "--client-cert and --client-key must be given together")
        }
        do throws(FetchError) {
            return try Fetcher(configuration)
        } catch {
            throw ExitError(error.kind == .config ? ExitError.wrongUse : ExitError.failed, error.message)
        }
    }

    private func fetch(_ request: FetchRequest, _ base: String, isSlow: Bool, _ kept: KeptFetcher?)
        async throws -> Response
    {
        let entry = try await kept?.take() ?? KeptFetcher.Entry(fetcher: makeFetcher(isSlow: isSlow))
        let result: Result<Response, FetchError>
        do throws(FetchError) {
            let response = try await entry.fetcher.fetch(request)
            if response.header("mocra-stale") != nil {
                Terminal.printError("warning: the cluster has no quorum, so this result may be out of date")
            }
            result = .success(
                Response(
                    status: response.status, bytes: response.bodyCopy(),
                    retryAfter: response.header("retry-after"), location: response.header("location")))
        } catch {
            result = .failure(error)
        }
        if let kept, case .success = result { await kept.put(entry) } else { await entry.fetcher.shutdown() }
        do throws(FetchError) {
            return try result.get()
        } catch {
            throw ExitError(ExitError.failed, "\(Redaction.text(base)): \(error.message)")
        }
    }
}

/// Keeps one idle fetcher, and so its connection, for a command's next request to a node.
final class KeptFetcher: Sendable {
    struct Entry: Sendable {
        let fetcher: Fetcher
        fileprivate let madeAt: LoopInstant = .now()
    }

    /// Less than a node's idle timeout. A new fetcher also reads the certificates again.
    private static let ageMsMax: Int = 30_000

    private let idle: Mutex<Entry?> = Mutex(nil)

    /// Nil if there is none that is new enough.
    func take() async -> Entry? {
        guard let entry = idle.withLock({ $0.take() }) else { return nil }
        if entry.madeAt.milliseconds(to: .now()) < Self.ageMsMax { return entry }
        await entry.fetcher.shutdown()
        return nil
    }

    func put(_ entry: Entry) async { await idle.withLock { exchange(&$0, with: entry) }?.fetcher.shutdown() }
}

/// `NodeAddress` with a `--json` flag.
struct NodeOptions: ParsableArguments {
    @OptionGroup var address: NodeAddress
    @Flag(help: "Print the API's JSON response.")
    var json = false

    func ask(_ path: String, method: String = "GET", body: [String: Any]? = nil) async throws
        -> NodeAnswer
    {
        try await address.ask(path, method: method, body: body)
    }
}

/// A JSON value from an API response, with lenient accessors for display.
struct NodeAnswer {
    private let value: Any?
    let bytes: [UInt8]

    init(bytes: [UInt8]) {
        self.bytes = bytes
        value = try? JSONSerialization.jsonObject(with: Data(bytes), options: .fragmentsAllowed)
    }

    private init(_ value: Any?) {
        self.value = value
        bytes = []
    }

    subscript(_ name: String) -> NodeAnswer { NodeAnswer((value as? [String: Any])?[name]) }

    var isObject: Bool { value is [String: Any] }
    var names: [String] { (value as? [String: Any])?.keys.sorted() ?? [] }
    var list: [NodeAnswer] { (value as? [Any])?.map { NodeAnswer($0) } ?? [] }
    /// The string with control characters escaped, since it may come from a site or a caller.
    var text: String? { (value as? String).map { HumanText.printable($0) } }
    var number: Double { (value as? NSNumber)?.doubleValue ?? 0 }
    var count: Int { (value as? NSNumber)?.intValue ?? 0 }

    /// The lines of a string, escaped like `text`.
    var lines: [String]? {
        (value as? String)?.split(separator: "\n").map { HumanText.printable(String($0)) }
    }

    /// The strings of an array.
    var texts: [String] { list.compactMap(\.text) }

    /// An object as JSON, with these members replaced or left out.
    func json(with changes: [String: String?]) -> [UInt8] {
        var members = value as? [String: Any] ?? [:]
        for (name, text) in changes { members[name] = text.map { $0 as Any } }
        // What was decoded from JSON encodes again.
        let data = try? JSONSerialization.data(
            withJSONObject: members, options: [.sortedKeys, .withoutEscapingSlashes])
        return Array(data ?? Data())
    }

    /// Prints a whole response as the node sent it, or a nested value as one line of JSON.
    func printRaw() {
        let part = value.flatMap { try? JSONSerialization.data(withJSONObject: $0, options: .sortedKeys) }
        print(String(decoding: bytes.isEmpty ? part.map(Array.init) ?? [] : bytes, as: UTF8.self))
    }
}
