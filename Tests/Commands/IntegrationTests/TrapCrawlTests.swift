// Tests that the trap guard allows finite sites and cuts off endless ones, and that a resume can fetch the
// URLs that it blocked.
import TestSupport
import Testing

@Suite("Traps and finite sites", .sharesMachine)
struct TrapCrawlTests {
    private static let count = 130

    private static func finite(_ kind: String, _ request: RecordedRequest) -> Script? {
        let isChain = kind.hasSuffix("chain")
        if request.target == "/" {
            return .sitePage("index", links: (0..<(isChain ? 1 : count)).map { "/p/\($0)" })
        }
        guard let number = request.number(after: "/p/") else { return nil }
        let next = number + 1 < count ? ["/p/\(number + 1)"] : []
        switch kind {
        case "leaves": return .sitePage("\(number)")
        case "neighbours": return .sitePage("\(number)", links: next)
        case "variants": return .sitePage("\(number)", links: ["/p/\(number % 1_000 + 1_000)"])
        case "rate chain": return .sitePage("\(number)", "USD 1.\(number * 37)", links: next)
        default:
            let scalars = (0..<12).compactMap { Unicode.Scalar(0x4E00 + number * 13 + $0) }
            return .sitePage("\(number)", String(String.UnicodeScalarView(scalars)), links: next)
        }
    }

    @Test(
        "Trap detection drops no page of a finite site",
        arguments: TestSize.first(2, of: ["leaves", "Chinese chain", "neighbours", "variants", "rate chain"]))
    func finiteSite(kind: String) async throws {
        let run = try await ResumableCrawl { Self.finite(kind, $0) }.start(["--concurrency", "8"])
        #expect(run.titles.count == 1 + Self.count * (kind == "variants" ? 2 : 1))
        #expect(run.codes == [])
    }

    @Test(
        "trap detection keeps following list pages with equal text while their linked pages differ",
        arguments: TestSize.first(1, of: [true, false]))
    func pagedList(isNumeric: Bool) async throws {
        let crawl = try ResumableCrawl { request in
            if let page = request.number(after: "/list/") {
                return .sitePage("list", links: ["/part/\(page)", "/list/\(min(page + 1, Self.count))"])
            }
            guard let part = request.number(after: "/part/") else { return nil }
            let name = String(part, radix: 2).map { $0 == "1" ? "long" : "short" }.joined(separator: " ")
            return .sitePage("part", isNumeric ? "\(part * 7).50" : name)
        }
        #expect(try await crawl.start(["--no-state"], path: "/list/1").items.count == 2 * Self.count)
    }

    @Test("A URL that grows past the length limit gives a warning, and the crawl succeeds")
    func growing() async throws {
        let crawl = try ResumableCrawl { .sitePage("login", links: ["/login?next=\($0.target)\($0.target)"]) }
        let run = try await crawl.start(["--no-state"])
        expectEnded(run.process, ExitCode.done)
        #expect(run.codes == ["growing_url", "same_result"])
    }

    @Test("Two URL patterns that link to each other endlessly are cut off as a trap")
    func alternating() async throws {
        let crawl = try ResumableCrawl { request in
            if let day = request.number(after: "/day/") { return .sitePage("day", links: ["/week/\(day)"]) }
            return request.number(after: "/week/").map { .sitePage("week", links: ["/day/\($0 + 1)"]) }
        }
        let run = try await crawl.start(["--no-state", "--max-pages", "400"], path: "/day/1")
        expectEnded(run.process, ExitCode.done)
        #expect(run.codes == ["trap"])
    }

    @Test("a resume with trap detection disabled fetches each previously blocked URL once")
    func recovery() async throws {
        let crawl = try ResumableCrawl { request in
            request.number(after: "/p/").map { .sitePage("\($0)", links: ["/p/\(min($0 + 1, Self.count))"]) }
        }
        let first = try await crawl.start(path: "/p/1")
        #expect(first.items.count < Self.count && first.process.standardError.contains("trap_guard=false"))
        #expect(try await crawl.resume().codes == ["trap"])
        let last = try await crawl.resume(["--set", "frontier.trap_guard=false"])
        #expect(last.items.count == Self.count && last.titles.count == Self.count && last.codes == [])
        expectEnded(try await Mocra.run(["verify", crawl.state]), ExitCode.done)
    }
}
