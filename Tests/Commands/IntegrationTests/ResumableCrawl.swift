// A crawl of a scripted site that a test can run and resume, with its summary. Every host name is loopback.
import Foundation
import TestSupport

struct ResumableCrawl {
    struct Warning: Decodable {
        var code: String
        var count: Int
        var cause: String
        var remedy: String
    }

    struct Result {
        var process: ProcessResult
        var items: [CrawlItem]
        var warnings: [Warning]

        var titles: Set<String> { Set(items.filter(\.isPage).compactMap(\.title)) }
        var codes: [String] { warnings.map(\.code) }
    }

    private struct Summary: Decodable {
        var warnings: [Warning]?
    }

    let origin: ScriptedOrigin
    let directory: TemporaryDirectory
    private let dns: ScriptedDNS

    var state: String { directory.file("state") }

    /// `site` returns nil for 404.
    init(_ site: @escaping @Sendable (RecordedRequest) -> Script?) throws {
        origin = try ScriptedOrigin { site($0) ?? .response(404) }
        directory = try TemporaryDirectory()
        dns = try ScriptedDNS { _ in .addresses(["127.0.0.1"]) }
    }

    func start(
        _ options: [String] = [], host: String = "shop.test", path: String = "/"
    ) async throws -> Result {
        let storage = options.contains("--no-state") ? [] : ["--state", state]
        return try await run(
            [
                "http://\(host):\(origin.port)\(path)", "-o", directory.file("items.jsonl"),
                "--allow-private",
                "--delay", "0", "--disk-reserve", "0", "--set", "download_config.dns_servers=\(dns.address)",
                "--set", "crawler.request_max_retries=0", "--set", "store.sync_mode=async",
            ] + storage + options)
    }

    func resume(_ options: [String] = []) async throws -> Result {
        try await run(["--resume", state] + options)
    }

    private func run(_ arguments: [String]) async throws -> Result {
        let process = try await Mocra.run(
            ["crawl", "--json"] + arguments, environment: ["no_proxy": "*", "NO_PROXY": "*"])
        guard let summary = try? JSONDecoder().decode(Summary.self, from: Data(process.standardOutput.utf8))
        else { throw TestSupportError("no summary: \(process.standardError)") }
        return Result(
            process: process, items: try Mocra.items(try readText(directory.file("items.jsonl"))),
            warnings: summary.warnings ?? [])
    }
}

/// What a crawl with `--quiet` printed besides its warnings.
func linesOtherThanWarnings(_ text: String) -> [Substring] {
    text.split(separator: "\n").filter { !$0.hasPrefix("mocra: warning: ") }
}

extension Script {
    /// A page with the same menu as all others.
    static func sitePage(
        _ title: String, _ text: String = "", links: [String] = [], headers: [(String, String)] = []
    ) -> Script {
        let menu =
            "one two three four five six seven eight nine ten red green blue black white brown grey pink"
        let anchors = links.map { "<a href=\"\($0)\">more</a>" }.joined()
        return .html("<title>\(title)</title><nav>\(menu)</nav><p>\(text)</p>\(anchors)", headers: headers)
    }
}

extension RecordedRequest {
    /// The number that follows `prefix` in the target.
    func number(after prefix: String) -> Int? {
        target.hasPrefix(prefix) ? Int(target.dropFirst(prefix.count).prefix(while: \.isNumber)) : nil
    }

    var hostName: String { String((header("host") ?? "").prefix { $0 != ":" }) }

    /// A URL on the same server under another name.
    func url(on host: String, _ path: String) -> String {
        "http://\(host)\((header("host") ?? "").drop { $0 != ":" })\(path)"
    }
}
