internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath
internal import Synchronization

/// Carries out tool calls through a node's scrape API, and divides their results into parts.
final class MCPTools: Sendable {
    /// What is left of a result.
    private struct Rest: Sendable {
        var text: ArraySlice<UInt8> = []
        /// For a crawl that may have further documents: its path in the API, and the query for the next ones.
        var job: (path: String, query: String)?
        /// The crawl's latest warning, which may say what it waits for.
        var warning: String?
    }

    private static let cursorsMax = 32
    private static let failuresMax = 20
    /// How long a call waits for a crawl's pages. Clients often give up after a minute.
    private static let waitMs = 30_000

    private let node: NodeAddress
    private let fetcher: KeptFetcher = KeptFetcher()
    /// Reading a cursor leaves it valid, so that a client can repeat a call.
    private let cursors = Mutex<(made: Int, rests: [Int: Rest])>((0, [:]))

    init(_ node: NodeAddress) { self.node = node }

    /// Returns a part of the result, and a second text with a cursor if there is more.
    func call(_ tool: MCPTool, _ arguments: JSONNode?) async throws -> [String] {
        var values = try tool.read(arguments)
        let size = values.removeValue(forKey: "maxBytes") as? Int ?? MCPTool.defaultBytes
        var rest =
            switch tool.kind {
            case .scrape: try await scrape(values)
            case .map: try await map(values)
            case .crawl: try await crawl(values)
            case .readMore: try recall(values["cursor"] as? String ?? "")
            }
        do {
            try await fill(&rest, to: size)
        } catch {
            // The client gets no cursor for the new job, so cancel the job. Use a new task, because this one
            // may be cancelled.
            if tool.kind == .crawl, let path = rest.job?.path {
                await Task { [node] in _ = try? await node.answer(path, method: "DELETE") }.value
            }
            throw error
        }
        var part = rest.text.prefix(size)
        if part.count < rest.text.count {
            // End the part at a newline in its second half if there is one, and never inside a character.
            var end =
                part.dropFirst(size / 2).lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? part.endIndex
            while rest.text[end] & 0xC0 == 0x80 { end -= 1 }
            part = part[..<end]
        }
        rest.text = rest.text[part.endIndex...]
        let waiting = "No pages yet." + (rest.warning.map { "\nWarning: \($0)" } ?? "")
        let text = part.isEmpty ? waiting : String(decoding: part, as: UTF8.self)
        guard !rest.text.isEmpty || rest.job != nil else { return [text] }
        return [text, "There is more. Call read_more with the cursor \"\(remember(rest))\"."]
    }

    private func scrape(_ arguments: [String: Any]) async throws -> Rest {
        var body = arguments
        let format = body.removeValue(forKey: "format") as? String ?? "markdown"
        body["formats"] = [format]
        let document = try await ask("/v2/scrape", body)["data"]
        return Rest(text: Array(Self.text(of: document, format).utf8)[...])
    }

    private func map(_ arguments: [String: Any]) async throws -> Rest {
        let answer = try await ask("/v2/map", arguments)
        let links = answer["links"]?.elements ?? []
        var lines = ["URLs found: \(links.count)"]
        if let warning = answer["warning"] { lines.append("Warning: \(warning.text)") }
        lines += links.map { link in ["url", "title"].compactMap { link[$0]?.text }.joined(separator: " ") }
        return Rest(text: Array(lines.joined(separator: "\n").utf8)[...])
    }

    private func crawl(_ arguments: [String: Any]) async throws -> Rest {
        var body = arguments.filter { !MCPTool.pageOptions.contains($0.key) }
        body["scrapeOptions"] = arguments.filter { MCPTool.pageOptions.contains($0.key) }
        body["limit"] = body["limit"] ?? MCPTool.defaultPages
        let id = try await ask("/v2/crawl", body)["id"]?.text ?? ""
        return Rest(job: ("/v2/crawl/\(id)", "?limit=10"))
    }

    /// Reads a crawl's documents until the part is full, the crawl is over, or the time is up.
    private func fill(_ rest: inout Rest, to size: Int) async throws {
        let deadline = LoopInstant.now().advanced(byMs: Self.waitMs)
        var query = rest.job?.query ?? ""
        while let path = rest.job?.path, rest.text.count < size, LoopInstant.now() < deadline {
            let page = try await ask(path + query, nil)
            let documents = page["data"]?.elements ?? []
            for document in documents {
                rest.text += (Self.text(of: document, "markdown") + "\n\n---\n\n").utf8
            }
            rest.warning = page["warning"]?.text
            let status = page["status"]?.text ?? ""
            if let next = page["next"]?.text {
                query = String(next.drop { $0 != "?" })
                rest.job = (path, query)
            } else if status != "scraping" || !documents.isEmpty {
                // The crawl has ended, or has reached its limit: a running job then has data but no `next`.
                let count = page["completed"]?.int ?? 0
                rest.text += "Crawl \(status == "scraping" ? "completed" : status). Pages: \(count)".utf8
                if let warning = page["warning"] { rest.text += "\nWarning: \(warning.text)".utf8 }
                rest.text += Self.failures(in: try await ask(path + "/errors", nil)).utf8
                rest.job = nil
            } else {
                try await Task.sleep(for: .milliseconds(250))
            }
        }
    }

    private static func failures(in answer: JSONNode) -> String {
        let failed = (answer["errors"]?.elements ?? []).map { error in
            ["url", "error"].compactMap { error[$0]?.text }.joined(separator: ": ")
        }
        let all =
            failed + (answer["robotsBlocked"]?.elements ?? []).map { "\($0.text): forbidden by robots.txt" }
        let more = all.count > failuresMax ? "\nFurther URLs not fetched: \(all.count - failuresMax)" : ""
        return all.prefix(failuresMax).map { "\nNot fetched: \($0)" }.joined() + more
    }

    private static func text(of document: JSONNode?, _ format: String) -> String {
        let metadata = document?["metadata"]
        let head = [
            ("URL", metadata?["url"]), ("Title", metadata?["title"]), ("Error", metadata?["error"]),
            ("Warning", document?["warning"]),
        ].compactMap { name, value in value.map { "\(name): \($0.text)\n" } }
        let content = document?[format]
        let body = format == "links" ? content?.elements.map(\.text).joined(separator: "\n") : content?.text
        return head.joined() + "\n" + (body ?? "")
    }

    private func ask(_ path: String, _ body: [String: Any]?) async throws -> JSONNode {
        let (status, bytes) = try await node.answer(
            path, method: body == nil ? "GET" : "POST", body: body, isSlow: true, kept: fetcher)
        guard let answer = (try? JSONDocument(String(decoding: bytes, as: UTF8.self)))?.root,
            let isSuccess = answer["success"]?.bool
        else {
            throw ExitError(
                ExitError.failed, "the response is not from a scrape API (status \(status)): check --api")
        }
        guard isSuccess else {
            throw ExitError(
                ExitError.failed,
                ["error", "details"].compactMap { answer[$0]?.text }.joined(separator: "; "))
        }
        return answer
    }

    private func remember(_ rest: Rest) -> String {
        cursors.withLock { cursors in
            cursors.made += 1
            cursors.rests[cursors.made] = rest
            cursors.rests[cursors.made - Self.cursorsMax] = nil
            return "part-\(cursors.made)"
        }
    }

    private func recall(_ cursor: String) throws(ExitError) -> Rest {
        guard let number = Int(cursor.trimmingPrefix("part-")),
            let rest = cursors.withLock({ $0.rests[number] })
        else {
            throw ExitError(
                ExitError.wrongUse, "the cursor is unknown or has expired: repeat the original call")
        }
        return rest
    }
}
