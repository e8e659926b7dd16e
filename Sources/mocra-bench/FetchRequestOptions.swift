import ArgumentParser
internal import FoundationEssentials
internal import MocraEngine
internal import MocraFastPath

/// The options of `fetch` that say what to send.
struct FetchRequestOptions: ParsableArguments {
    @Option(help: "The URL to fetch; http or https.")
    var url: String?
    @Option(help: ArgumentHelp("Fetch the URLs of this text or CSV list in turn.", valueName: "file"))
    var from: String?
    @Option(help: "The request method (default: GET, or POST with a body).")
    var method: String?
    @Option(
        name: [.customShort("H"), .long],
        help: ArgumentHelp("Send this header, as 'Name: value'. Repeatable.", valueName: "field"))
    var header: [String] = []
    @Option(help: ArgumentHelp("Send this text as the body.", valueName: "text"))
    var body: String?
    @Option(help: ArgumentHelp("Send this file's bytes as the body.", valueName: "file"))
    var bodyFile: String?

    /// Whether the peers of `--against` can send the same request.
    var isPlainGet: Bool { from == nil && method == nil && header.isEmpty && body == nil && bodyFile == nil }

    func validate() throws {
        guard (url == nil) != (from == nil) else {
            throw ValidationError("pass either --url URL or --from FILE.")
        }
        guard body == nil || bodyFile == nil else {
            throw ValidationError("--body and --body-file cannot be combined.")
        }
    }

    func requests() throws -> [FetchRequest] {
        let headers = try header.map { line in
            do throws(FetchError) {
                return try HeaderField(line: line)
            } catch {
                throw BenchFailure("--header: \(error.message)", isWrongUse: true)
            }
        }
        let content = try content()
        let method = method?.uppercased() ?? (content == nil ? "GET" : "POST")
        return try urls().map { FetchRequest($0, method: method, headers: headers, body: content ?? []) }
    }

    private func content() throws -> [UInt8]? {
        guard let bodyFile else { return body.map { Array($0.utf8) } }
        guard let data = FileManager.default.contents(atPath: bodyFile) else {
            throw BenchFailure("--body-file \(bodyFile): the file cannot be read", isWrongUse: true)
        }
        return Array(data)
    }

    private func urls() throws -> [WebURL] {
        guard let from else {
            do {
                return [try WebURL(url ?? "")]
            } catch {
                throw BenchFailure("--url \(Redaction.text(url ?? "")): \(error)", isWrongUse: true)
            }
        }
        let list: SeedList
        do {
            list = try SeedList(path: from)
        } catch {
            throw BenchFailure("--from \(error.description)", isWrongUse: true)
        }
        // Skipping a row would change the mix of requests without a trace in the result.
        if let problem = list.problems.first { throw BenchFailure("\(from): \(problem)", isWrongUse: true) }
        guard !list.urls.isEmpty else { throw BenchFailure("\(from) has no URL", isWrongUse: true) }
        for warning in list.warnings { Display.status("mocra-bench: warning: \(warning)") }
        return list.urls
    }
}
