import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct MovedRecordTests {
    private func moved(_ row: FrontierRow) throws -> FrontierRow? {
        var writer = RowWriter()
        MovedRecord.queued(row).write(to: &writer)
        let bytes = writer.bytes
        var reader = unsafe RowReader(bytes.span.bytes)
        guard case .queued(let read) = try MovedRecord.read(&reader) else { return nil }
        return read
    }

    private func row(_ request: Request) -> FrontierRow {
        FrontierRow(node: 1, identity: request.url.fingerprint, depth: 2, priority: 3, request: request)
    }

    /// Every stored property by its path, as reflection finds it.
    private func fields(of value: Any, at path: String = "") -> [String: String] {
        let mirror = Mirror(reflecting: value)
        if let url = value as? WebURL { return [path: url.href] }
        if let map = value as? [String: String] { return [path: "\(map.sorted { $0.key < $1.key })"] }
        guard !mirror.children.isEmpty else { return [path: "\(value)"] }
        return mirror.children.enumerated().reduce(into: [:]) { all, child in
            let name = child.element.label ?? "\(child.offset)"
            all.merge(fields(of: child.element.value, at: "\(path)/\(name)")) { $1 }
        }
    }

    private func randomRow(_ random: inout RandomSource) throws -> FrontierRow {
        func number(_ end: Int) -> Int { Int(random.next() % UInt64(end)) }
        var request = try Request("https://example.org/\(number(1_000))?signature=ab%2fcd%3d\(number(10))")
        request.normalizeURL()
        request.priority = number(200) - 100
        request.dontFilter = number(2) == 0
        request.meta = ["page": "\(number(50))", "label": "x\(number(50))"]
        request.notes[RequestNote<Int>(.sitemapLevel)] = number(5)
        let traits: [RequestWork.Traits] = [.urgent, .unfetched, .fallback, .bareDomain]
        request.work = RequestWork(salt: UInt64(number(1 << 40)), traits[number(traits.count)])
        request.work?.listSalt = UInt64(number(1 << 40))
        request.writtenURL = try WebURL("https://www.example.org/a?sid=\(number(1_000))")
        var row = row(request)
        row.depth = number(100)
        row.priority = number(200) - 100
        row.parent = try WebURL("https://example.org/parent\(number(10))")
        row.redirectChain = try (0..<number(3)).map { try WebURL("https://example.org/hop\($0)") }
        row.notBefore = WallClockInstant(milliseconds: Int64(1 + number(1 << 40)))
        return row
    }

    @Test func `a move carries every field of a random request`() throws {
        var random = RandomSource(seed: 7)
        for _ in 0..<200 {
            let row = try randomRow(&random)
            let read = try #require(try moved(row))
            #expect(fields(of: read) == fields(of: row))
            #expect(read.request.sentURL.href.contains("ab%2fcd%3d"))
        }
    }

    /// A new field fails this test. Give it a value in `randomRow`, or have the move refuse it. `source` has
    /// its own tests.
    @Test func `the only fields that the random requests leave unset are those that do not move`() throws {
        var random = RandomSource(seed: 7)
        let all = fields(of: try randomRow(&random).request)
        let unset = all.filter { ["nil", "[]"].contains($0.value) }.keys.compactMap {
            $0.split(separator: "/").last
        }
        #expect(
            unset.sorted() == [
                "body", "downloader", "headers", "idempotencyKey", "maxRetries", "node", "notBefore",
                "render",
                "responseCache", "restart", "session", "source", "timeoutMs",
            ])
    }

    private func target(redirectedFrom request: Request, atMs: Int64 = 1_000) -> FrontierRow {
        let page = PendingRequest(request: request, moduleIndex: 0, nodeIndex: 0)
        var target = row("https://files.example.org/a?signature=1")
        target.redirectChain = [request.url]
        target.request.work = RequestWork(.urgent)
        target.request.work?.source = RedirectSource(page, at: WallClockInstant(milliseconds: atMs)).bytes
        return target
    }

    @Test func `a move carries the source of a redirect's target`() throws {
        let row = target(redirectedFrom: "https://example.org/a")
        let source = try #require(row.request.work?.source)
        #expect(try moved(row)?.request.work?.source == source)
    }

    @Test func `the source of a moved target is checked like any request`() throws {
        var request: Request = "https://example.org/a"
        request.maxRetries = 1_000
        let read = try #require(try moved(target(redirectedFrom: request, atMs: .min)))
        let source = try #require(RedirectSource(of: read.request, redirectChain: read.redirectChain))
        #expect(source.row.request.maxRetries == nil)
        #expect(source.redirectedAt.milliseconds == 0)
        request.method = "POST"
        #expect(throws: RowError.self) { try moved(target(redirectedFrom: request)) }
    }

    @Test func `a moved request cannot choose its limits or another host`() throws {
        var request: Request = "https://example.org/a"
        request.timeoutMs = 1 << 30
        request.maxRetries = 1_000
        let read = try #require(try moved(row(request))).request
        #expect(read.timeoutMs == nil)
        #expect(read.maxRetries == nil)
        request.spelling = ".example.net/a"
        #expect(throws: RowError.self) { try moved(row(request)) }
    }
}
