// Tests the response cache: first HTTP's caching rules, then whole crawls.

import MocraFastPath
import Synchronization
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Response cache", .timeLimit(.minutes(3)))
struct ResponseCacheTests {
    private static let now = WallClockInstant(milliseconds: 784_111_777_000)  // Sun, 06 Nov 1994 08:49:37 GMT

    private static func fields(_ text: String) -> [HeaderField] {
        text.split(separator: "|").map { field in
            let parts = field.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
            return HeaderField(String(parts[0]), String(parts[1]))
        }
    }

    // MARK: The rules

    @Test(arguments: [
        ("Cache-Control:max-age=60", 60), ("cache-control:public, MAX-AGE=\"60\"", 60),
        ("Cache-Control:max-age=x", 0), ("Cache-Control:max-age=60, no-cache", 0),
        ("Cache-Control:max-age=99999999999999999999", Int(Int32.max)),
        ("Cache-Control:max-age=60|Age:15", 45), ("Cache-Control:max-age=60|Age:90", 0),
        // The response took a second.
        ("Cache-Control:max-age=60|Age:0", 59),
        ("Date:Sun, 06 Nov 1994 08:49:07 GMT|Cache-Control:max-age=60", 30),
        ("Date:Sun, 06 Nov 1994 08:49:37 GMT|Expires:Sun, 06 Nov 1994 08:59:37 GMT", 600),
        ("Expires:0", 0), ("Expires:0|Cache-Control:max-age=60", 60),
        ("Date:Sun, 06 Nov 1994 08:49:37 GMT|Last-Modified:Sun, 06 Nov 1994 08:32:57 GMT", 100),
        ("Last-Modified:Sun, 06 Nov 1904 08:32:57 GMT", 86_400), ("ETag:x", 0), ("Cache-Control:", 0),
    ]) func `a cached response is fresh for as long as its headers allow`(headers: String, seconds: Int) {
        let fields = Self.fields(headers)
        let requestedAt = WallClockInstant(
            milliseconds: Self.now.milliseconds - (headers.hasSuffix("Age:0") ? 1_000 : 0))
        let until = CacheRules.freshUntil(status: 200, fields, requestedAt: requestedAt, receivedAt: Self.now)
        #expect(until.milliseconds - Self.now.milliseconds == Int64(seconds) * 1_000)
    }

    @Test func `requests and responses that HTTP makes uncacheable are not cached`() {
        #expect(CacheRules.isStorable(status: 200, []))
        #expect(!CacheRules.isStorable(status: 200, Self.fields("Cache-Control:no-store")))
        #expect(!CacheRules.isStorable(status: 200, Self.fields("Vary:*")))
        #expect(!CacheRules.isStorable(status: 302, []))
        #expect(CacheRules.isStorable(status: 302, Self.fields("Cache-Control:max-age=1")))
        #expect(!CacheRules.isStorable(status: 206, Self.fields("Cache-Control:max-age=1")))
        func isCacheable(_ change: (inout FetchRequest) -> Void) -> Bool {
            var request = FetchRequest(Request("http://a.test/").url)
            change(&request)
            return CacheRules.isCacheable(request)
        }
        #expect(isCacheable { _ in })
        #expect(!isCacheable { $0.method = "POST" } && !isCacheable { $0.body = [1] })
        for field in ["Range:bytes=0-1", "If-None-Match:x", "Cache-Control:no-store"] {
            #expect(!isCacheable { $0.headers = Self.fields(field) }, "\(field)")
        }
    }

    @Test func `a 304 updates cached headers, except those that describe the body`() {
        let kept = Self.fields("ETag:1|Content-Type:text/html|Content-Length:5|Age:7|X-A:1")
        let updated = CacheRules.updated(
            kept, by: Self.fields("etag:2|Content-Length:0|Content-Type:text/plain|Age:0"))
        #expect(updated == Self.fields("Content-Type:text/html|Content-Length:5|X-A:1|etag:2|Age:0"))
    }

    @Test func `a cached response round-trips, and a truncated row is an error`() throws {
        let answer = CachedResponse(
            freshUntil: Self.now, storedAt: Self.now, status: 200, varied: Self.fields("accept:x"),
            headers: Self.fields("A:b|A:c"), body: Array("body".utf8))
        let bytes = answer.value
        #expect(try unsafe CachedResponse(bytes.span.bytes) == answer)
        for length in bytes.indices {
            let cut = Array(bytes[..<length])
            #expect(throws: RowError.self) { _ = try unsafe CachedResponse(cut.span.bytes) }
        }
    }

    // MARK: Crawls

    /// A site whose responses the test supplies.
    private final class Origin: Sendable {
        let visits = Mutex<[FetchRequest]>([])
        let answer: @Sendable (FetchRequest) -> OwnedAnswer

        init(_ answer: @escaping @Sendable (FetchRequest) -> OwnedAnswer) { self.answer = answer }

        var downloader: FunctionDownloader {
            FunctionDownloader { [self] request throws(FetchError) in
                visits.withLock { $0.append(request) }
                return answer(request)
            }
        }

        /// Fetches the URLs in order through a cache in `store`. Returns each status, body and source.
        func fetch(
            _ requests: [FetchRequest], _ store: MemoryStore, _ options: ResponseCache.Options = .init()
        ) async throws -> [String] {
            let downloader = CachingDownloader(
                downloader, ResponseCache(Reopened(store), options))
            let lane = downloader.lanes[0]
            var found: [String] = []
            for request in requests {
                let download = try await lane.fetch(request, requested: nil)
                let body = download.withBody {
                    unsafe $0.withUnsafeBytes { unsafe String(decoding: $0, as: UTF8.self) }
                }
                found.append("\(download.status) \(body) \(download.origin)")
            }
            await downloader.shutdown()
            return found
        }
    }

    private func request(_ path: String, _ headers: String = "", method: String = "GET") throws
        -> FetchRequest
    {
        FetchRequest(try WebURL("http://a.test/" + path), method: method, headers: Self.fields(headers))
    }

    @Test func `the cache serves fresh responses and revalidates stale ones`() async throws {
        let origin = Origin { request in
            let isKnown = request.headers.contains { $0.name == "If-None-Match" && $0.value == "\"1\"" }
            switch request.url.path {
            case "/fresh":
                return OwnedAnswer(
                    status: 200, headers: Self.fields("Cache-Control:max-age=600"), body: [102])
            case "/stale" where isKnown:
                return OwnedAnswer(status: 304, headers: Self.fields("Cache-Control:max-age=600"))
            case "/stale": return OwnedAnswer(status: 200, headers: Self.fields("ETag:\"1\""), body: [115])
            default: return OwnedAnswer(status: 503)
            }
        }
        let store = MemoryStore()
        let paths = try ["fresh", "stale", "gone"].map { try request($0) }
        #expect(
            try await origin.fetch(paths + paths, store) == [
                "200 f network", "200 s network", "503  network", "200 f cache", "200 s confirmedCache",
                "503  network",
            ])
        // A later crawl uses the lifetime from the 304 response.
        #expect(try await origin.fetch(Array(paths[..<2]), store) == ["200 f cache", "200 s cache"])
        #expect(origin.visits.withLock { $0.count } == 5)
    }

    @Test
    func `the response cache separates entries by Cookie and Vary, and a POST invalidates its URL`()
        async throws
    {
        let origin = Origin { request in
            let who = request.headers.map(\.value).joined()
            return OwnedAnswer(
                status: 200, headers: Self.fields("Cache-Control:max-age=600|Vary:Accept-Language"),
                body: Array(who.utf8))
        }
        let store = MemoryStore()
        let requests = [
            try request("", "Cookie:ann"), try request("", "Cookie:bob"),
            try request("", "Accept-Language:de"),
            try request("", "Accept-Language:fr"), try request("", "Cookie:ann"),
            try request("", "Cookie:ann", method: "POST"), try request("", "Cookie:ann"),
        ]
        #expect(
            try await origin.fetch(requests, store) == [
                "200 ann network", "200 bob network", "200 de network", "200 fr network", "200 ann cache",
                "200 ann network", "200 ann network",
            ])
    }

    @Test func `the response cache shares neither pages nor cookies between login sessions`() async throws {
        let origin = Origin { request in
            let key = CacheRules.value("x-api-key", request.headers) ?? "none"
            return OwnedAnswer(
                status: request.url.path == "/busy" ? 429 : 200,
                headers: Self.fields("Cache-Control:max-age=600|Set-Cookie:sid=\(key)"), body: Array(key.utf8)
            )
        }
        let store = MemoryStore()
        let (ann, bob) = (try request("", "X-Api-Key:ann"), try request("", "X-Api-Key:bob"))
        let busy = try request("busy")
        #expect(
            try await origin.fetch([ann, bob, ann, busy, busy], store)
                == [
                    "200 ann network", "200 bob network", "200 ann cache", "429 none network",
                    "429 none network",
                ])
        let cache = ResponseCache(Reopened(store), ResponseCache.Options())
        let kept = try #require(await cache.answer(to: ann))
        #expect(CacheRules.value("set-cookie", kept.headers) == nil)
        await cache.close()
        await cache.close()
        #expect(await cache.answer(to: ann) == nil, "a cache that is closed has nothing")
    }

    @Test func `a fixed cache lifetime overrides no-store, except for robots.txt`() async throws {
        let origin = Origin { _ in OwnedAnswer(status: 200, headers: Self.fields("Cache-Control:no-store")) }
        var options = ResponseCache.Options()
        options.use = .fixed(.seconds(600))
        let requests = [
            try request(""), try request("robots.txt"), try request(""), try request("robots.txt"),
        ]
        #expect(
            try await origin.fetch(requests, MemoryStore(), options).map { $0.split(separator: " ").last }
                == [
                    "network", "network", "cache", "network",
                ])
    }

    @Test func `a request can bypass the cache or set its own maximum age`() async throws {
        let origin = Origin { _ in OwnedAnswer(status: 200, headers: Self.fields("Cache-Control:max-age=600"))
        }
        let downloader = CachingDownloader(origin.downloader, ResponseCache(MemoryStore(), .init()))
        let lane = downloader.lanes[0]
        let request = try request("")
        for use in [nil, CacheUse.asServed, .fixed(.seconds(60)), .never, .fixed(.zero)] {
            _ = try await lane.fetch(request, cache: use, requested: nil)
        }
        // Only the first fetch, `.never` and `.fixed(.zero)` reach the origin.
        #expect(origin.visits.withLock { $0.count } == 3)
        await downloader.shutdown()
    }

    @Test(arguments: [401, 403, 408, 425, 429, 500, 503])
    func `authentication errors and retryable statuses are not cached`(status: Int) {
        #expect(!CacheRules.isStorable(status: status, Self.fields("Cache-Control:max-age=600")))
    }

    @Test func `cached responses are deleted after the retention time`() async throws {
        let store = MemoryStore()
        let origin = Origin { _ in OwnedAnswer(status: 200, headers: Self.fields("Cache-Control:max-age=600"))
        }
        _ = try await origin.fetch([try request("")], store)
        var rows = 0
        func count() throws -> Int {
            rows = 0
            try store.scan(.responses, from: [], below: nil, reversed: false) { _, _ in
                rows += 1
                return true
            }
            return rows
        }
        #expect(try count() == 1)
        var options = ResponseCache.Options()
        options.keeps = .seconds(1)
        let later = WallClockInstant(milliseconds: WallClockInstant.now().milliseconds + 10_000)
        await ResponseCache(Reopened(store), options, now: later).close()
        #expect(try count() == 0)
    }

    @Test(.timeLimit(.minutes(3)))
    func `a page served from the response cache does not wait for its host's politeness delay`() async throws
    {
        let origin = Origin { request in
            let links = (0..<50).map { "<a href=/\($0)>x</a>" }.joined()
            return OwnedAnswer(
                status: request.url.path == "/robots.txt" ? 404 : 200,
                headers: Self.fields("Cache-Control:max-age=600|Content-Type:text/html"),
                body: request.url.path == "/" ? Array(links.utf8) : [])
        }
        let store = MemoryStore()
        for delayMs in [0, 600_000] {
            let engine = try Engine(configuration: quickConfiguration { $0.politeness.delayMs = delayMs })
            try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
            let cache = ResponseCache(Reopened(store), ResponseCache.Options())
            let summary = try await engine.run(downloader: CachingDownloader(origin.downloader, cache))
            #expect(summary.ledger.done == 51)
        }
        #expect(origin.visits.withLock { $0.count } == 52)
    }
}
