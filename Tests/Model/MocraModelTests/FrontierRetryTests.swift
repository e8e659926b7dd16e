// Tests pure functions: Retry-After and HTTP dates, response classification, redirects and host patterns.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraModel

@Suite("Retries")
struct FrontierRetryTests {
    // MARK: Retry-After

    private let now = WallClockInstant(milliseconds: 784_111_777_000)

    @Test(arguments: [
        ("120", 120_000), (" 5 ", 5_000), ("0", 0), ("999999999999999999999", 3_600_000),
        ("86400", 3_600_000),
        ("Sun, 06 Nov 1994 08:49:47 GMT", 10_000), ("Sunday, 06-Nov-94 08:50:37 GMT", 60_000),
        ("Sun Nov  6 08:49:38 1994", 1_000), ("Sun, 06 Nov 1994 08:49:00 GMT", 0),
        ("Mon, 07 Nov 1994 08:49:37 GMT", 3_600_000), ("Sun, 06-Nov-1994 08:49:39 GMT", 2_000),
    ]) func `Retry-After accepts seconds and all three date formats`(field: String, expected: Int) {
        #expect(now.description == "1994-11-06T08:49:37.000Z")
        #expect(RetryAfter.waitMs(field, now: now) == expected)
    }

    @Test(arguments: [
        "", " ", "-1", "1.5", "soon", "Sun, 06 Nov 1994 08:49:37", "Sun, 06 Nov 1994 25:00:00 GMT",
        "Sun, 32 Nov 1994 08:49:37 GMT", "Sun, 06 Foo 1994 08:49:37 GMT", "Sun, 06 Nov 1994 08:49:37 +0200",
        "Sun Nov 6 1994", ",", "a, b, c, d, e", "Sun, 06 Nov 1994 08:49:37 PST",
        "Sun, 06 Nov 1994 08:49 GMT", "١٢",
    ]) func `a malformed Retry-After is ignored`(field: String) {
        #expect(RetryAfter.waitMs(field, now: now) == nil)
    }

    @Test func `calendar dates convert to days since 1970 and back`() {
        #expect(WallClockInstant(milliseconds: 0).description == "1970-01-01T00:00:00.000Z")
        #expect(WallClockInstant(milliseconds: -1).description == "1969-12-31T23:59:59.999Z")
        #expect(WallClockInstant(milliseconds: 951_782_400_000).description == "2000-02-29T00:00:00.000Z")
        #expect(WallClockInstant(milliseconds: 4_107_542_399_999).description == "2100-02-28T23:59:59.999Z")
        // The calendar repeats after 400 years, which are 146,097 days.
        let start: Int64 = TestSize.pick(-70_000, full: -800_000)
        var previous = CivilDate(daysSince1970: start)
        for day in start + 1...80_000 {
            let date = CivilDate(daysSince1970: day)
            guard date.daysSince1970 == day, date.day == previous.day + 1 || date.day == 1 else {
                Issue.record("day \(day)")
                return
            }
            previous = date
        }
    }

    // MARK: Response classification

    private let machine = ResponseClassifier(
        errors: ErrorPolicyMachine(ErrorPolicy(requestMaxRetries: 3)), maxRedirects: 2)

    private func verdict(
        _ status: Int, to target: String? = nil, retryAfterMs: Int? = nil, redirects: Int = 0,
        retries: Int = 0
    ) throws -> ResponseClassifier.Step {
        var machine = machine
        return machine.answered(
            status, redirectTarget: try target.map { try WebURL($0) }, retryAfterMs: retryAfterMs,
            ResponseClassifier.Progress(redirects: redirects, retries: retries), random: .max, at: .now()
        ).step
    }

    @Test func `a 429 or 5xx response is retried, and other statuses are not`() throws {
        let page = ResponseClassifier.Step.status(isDeadLetter: false)
        #expect(try verdict(200) == .parse)
        #expect(try verdict(204) == .parse)
        #expect(try verdict(304) == page)
        #expect(try verdict(301) == page, "a redirect without a target is a page with its status")
        #expect(try verdict(404) == page)
        #expect(try verdict(301, to: "http://b.test/") == .redirect(try WebURL("http://b.test/")))
        #expect(
            try verdict(301, to: "http://b.test/", redirects: 1) == .redirect(try WebURL("http://b.test/")))
        guard
            case .fail(let failure, isDeadLetter: false) = try verdict(
                301, to: "http://b.test/", redirects: 2)
        else {
            Issue.record("the third redirect was followed")
            return
        }
        #expect(failure.kind == .redirectLoop)
        #expect(try verdict(500) == .retry(afterMs: 5_000, blocksHost: false))
        #expect(try verdict(500, retries: 3) == page)
        #expect(try verdict(429) == .retry(afterMs: 5_000, blocksHost: true))
        #expect(try verdict(503, retryAfterMs: 100) == .retry(afterMs: 100, blocksHost: true))
        #expect(try verdict(429, retries: 3) == .status(isDeadLetter: true))
    }

    @Test func `a failed fetch is retried or given up according to its kind of error`() {
        func verdict(_ kind: ErrorKind, isRetryable: Bool = true, localRetries: Int = 0)
            -> ResponseClassifier.Step
        {
            var machine = machine
            return machine.failed(
                FetchFailure(kind: kind, message: "", isRetryable: isRetryable),
                ResponseClassifier.Progress(localRetries: localRetries), random: .max, at: .now()
            ).step
        }
        #expect(verdict(.blocked) == .skip(.blocked))
        #expect(verdict(.connect) == .retry(afterMs: 2_000, blocksHost: false))
        #expect(verdict(.tls) == .retry(afterMs: 30_000, blocksHost: false))
        guard case .fail = verdict(.tls, isRetryable: false), case .fail = verdict(.protocol),
            case .fail = verdict(.internal, isRetryable: false),
            case .fail = verdict(.internal, localRetries: ResponseClassifier.localRetriesMax)
        else {
            Issue.record("a failure that cannot be helped was retried")
            return
        }
        #expect(verdict(.internal) == .retryLocally(afterMs: 1_000))
    }

    // MARK: Redirects

    private func pending(_ url: String) throws -> PendingRequest {
        var request = try Request(url)
        request.method = "POST"
        request.body = [1]
        request.headers = [
            HeaderField("Content-Type", "x"), HeaderField("Authorization", "x"), HeaderField("Cookie", "x"),
            HeaderField("Accept", "x"),
        ]
        return PendingRequest(request: request, moduleIndex: 0, nodeIndex: 0)
    }

    @Test(arguments: [301, 302, 303, 307, 308])
    func `only a 307 or 308 keeps the method and body, and a cross-origin redirect drops credentials`(
        status: Int
    ) throws {
        let pending = try pending("http://a.test/")
        let keeps = status >= 307
        let same = Redirects.follow(pending, status: status, to: try WebURL("http://a.test/b"))
        #expect(same.request.method == (keeps ? "POST" : "GET"))
        #expect(same.request.body == (keeps ? [1] : []))
        #expect(
            same.request.headers.map(\.name) == (keeps ? ["Content-Type"] : []) + [
                "Authorization", "Cookie", "Accept",
            ])
        #expect(same.redirectChain.map(\.href) == ["http://a.test/"])
        for other in ["http://b.test/", "https://a.test/", "http://a.test:81/"] {
            let away = Redirects.follow(pending, status: status, to: try WebURL(other))
            #expect(
                away.request.headers.map(\.name) == (keeps ? ["Content-Type"] : []) + ["Accept"], "\(other)")
        }
    }

    @Test func `a redirect's Location is resolved, and ignored if it cannot be fetched`() throws {
        let base = try WebURL("http://a.test/dir/page?q#f")
        #expect(Redirects.target(of: "other#part", from: base)?.href == "http://a.test/dir/other")
        #expect(Redirects.target(of: "//b.test", from: base)?.href == "http://b.test/")
        #expect(Redirects.target(of: "ftp://b.test/", from: base) == nil)
        #expect(Redirects.target(of: "http://", from: base) == nil)
    }

    // MARK: Scope

    @Test
    func `a host pattern matches its exact host, or with a wildcard only that domain's subdomains`() throws {
        #expect(try HostPattern("Example.ORG").matches("example.org"))
        #expect(try !HostPattern("example.org").matches("www.example.org"))
        #expect(try HostPattern("*.example.org").matches("a.b.example.org"))
        #expect(try !HostPattern("*.example.org").matches("example.org"))
        #expect(try !HostPattern("*.example.org").matches("notexample.org"))
        #expect(try HostPattern("*").matches("anything"))
        #expect(try HostPattern("127.0.0.1").matches("127.0.0.1"))
        #expect(try HostPattern("[::1]").matches("[::1]"))
        #expect(try HostPattern("*.example.org").description == "*.example.org")
        for text in [
            "", "*.", "http://a.test", "a.test/", "a.test:80", "a.test:8080", "a*.test", "*.*.test", "a b",
            "u@a.test",
        ] {
            #expect(throws: HostPatternError(found: text)) { try HostPattern(text) }
        }
    }
}
