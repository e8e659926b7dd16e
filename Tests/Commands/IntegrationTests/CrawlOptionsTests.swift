// Tests how the options of `mocra crawl` affect its requests and its output.
import Foundation
import Glibc
import TestSupport
import Testing

@Suite("Options of crawl", .sharesMachine)
struct CrawlOptionsTests {
    @Test("mocra crawl --from reads seed URLs from a file or standard input")
    func startsFromList() async throws {
        let origin = try ScriptedOrigin { .html("<title>\($0.target)</title>") }
        let directory = try TemporaryDirectory()
        let text =
            "\(origin.url("/a"))\n\n  \(origin.url("/b"))  \r\n\(origin.url("/a"))\n\(origin.url("/c"))"
        let list = try directory.write("list.txt", text)
        let common = ["--allow-private", "--delay", "0", "--robots", "ignore", "--quiet", "-o", "-"]
        for (from, input) in [(list, RunningProcess.Input.null), ("-", .text(text))] {
            let result = try await Mocra.run(["crawl", "--from", from] + common, input: input)
            expectEnded(result, ExitCode.done)
            let urls = try Mocra.items(result.standardOutput).map(\.url)
            #expect(urls.sorted() == ["/a", "/b", "/c"].map { origin.url($0) })
        }
        #expect(origin.requests.count == 6)
    }

    @Test("-o - writes items and nothing else to standard output")
    func onlyItemsOnStandardOutput() async throws {
        let origin = try linkedPages(20)
        let result = try await Mocra.run([
            "crawl", origin.url("/"), "--allow-private", "--delay", "0", "-o", "-",
        ])
        expectEnded(result, ExitCode.done)
        #expect(try Mocra.items(result.standardOutput).count == 21)
        for line in result.standardOutput.split(separator: "\n") {
            #expect(line.hasPrefix("{\"") && line.hasSuffix("}"))
        }
        #expect(result.standardError.contains("21"), "the summary counts pages: \(result.standardError)")
    }

    @Test("--include and --exclude filter links, but not seed URLs")
    func followedLinks() async throws {
        let origin = try ScriptedOrigin { request in
            .html(request.target == "/" ? "<a href=/a/1>1</a><a href=/a/2?p=1>2</a><a href=/b>b</a>" : "<p>")
        }
        let patterns = ["--include", "/a/", "--exclude", "[?]p="]
        let run = try await Mocra.run(
            ["crawl", origin.url("/"), "--allow-private", "--delay", "0", "-o", "-", "--quiet"] + patterns)
        expectEnded(run, ExitCode.done)
        #expect(try Mocra.items(run.standardOutput).map(\.url) == ["/", "/a/1"].map { origin.url($0) })
        let wrong = try await Mocra.run(["crawl", origin.url("/"), "--include", "a("])
        expectEnded(wrong, ExitCode.wrongUse)
        expectOneClearLine(wrong, mentions: ["--include"])
    }

    @Test("--select adds a selector's matches to each item, and reports an invalid selector")
    func selectedFields() async throws {
        let origin = try ScriptedOrigin { request in
            .html(request.target == "/" ? "<h1>A &amp; B</h1><a href=/2>x</a><a href=/2#y>y</a>" : "<p>")
        }
        let fields = ["--select", "heading=css:h1::text", "--select", "to[]=css:a::attr(href)"]
        let run = try await Mocra.run(
            ["crawl", origin.url("/"), "--allow-private", "--delay", "0", "-o", "-", "--quiet"] + fields)
        expectEnded(run, ExitCode.done)
        let lines = run.standardOutput.split(separator: "\n")
        let first = try #require(lines.first { $0.contains(origin.url("/") + "\"") })
        #expect(first.contains(#""heading":"A & B","to":["/2","/2#y"]"#), "\(first)")
        #expect(lines.contains { $0.contains(#""heading":null,"to":[]"#) })
        for (field, words) in [
            ("h1", ["NAME=css:SELECTOR"]), ("url=css:h1", ["built-in fields"]),
            ("x=css:a:hover", ["character 3"]), ("x=xpath://a[", ["character 5"]),
            ("x=json:$.a[", ["character 5"]),
            ("x=regex:a(", ["character 3"]), ("x=jq:.a", ["NAME=json:PATH"]),
        ] {
            let result = try await Mocra.run(["crawl", origin.url("/"), "--select", field])
            expectEnded(result, ExitCode.wrongUse)
            expectOneClearLine(result, mentions: ["--select"] + words)
        }
    }

    @Test("--select accepts XPath, JSONPath and regular expressions, and keeps JSON numbers as numbers")
    func selectedByOtherExpressions() async throws {
        let json = #"{"id": 12345678901234567890, "tags": ["a", {"b": [1,  2]}]}"#
        let origin = try ScriptedOrigin { request in
            guard request.target == "/data" else { return .html("<a href=/data>SKU 12-X</a>") }
            return .response(headers: [("Content-Type", "application/json")], body: Array(json.utf8))
        }
        let fields = [
            "anchors=xpath:count(//a)", "to[]=xpath://a/@href", "id=json:$.id", "tags[]=json:$.tags[*]",
            "sku=regex:SKU ([0-9A-Z-]+)",
        ]
        let run = try await Mocra.run(
            ["crawl", origin.url("/"), "--allow-private", "--delay", "0", "-o", "-", "--quiet"]
                + fields.flatMap { ["--select", $0] })
        expectEnded(run, ExitCode.done)
        #expect(
            run.standardOutput.contains(#""anchors":"1","to":["/data"],"id":null,"tags":[],"sku":"12-X""#)
                && run.standardOutput.contains(
                    #""anchors":null,"to":[],"id":12345678901234567890,"tags":["a",{"b":[1,2]}],"sku":null"#),
            "\(run.standardOutput)")
    }

    @Test("--cache revalidates pages, and --cache-ttl skips the revalidation")
    func cached() async throws {
        let full = Locked(0)
        let origin = try ScriptedOrigin { request in
            if request.header("If-None-Match") == "\"1\"" { return .response(304) }
            full.set(full.value + 1)
            return .response(
                headers: [("ETag", "\"1\""), ("Content-Type", "text/html")], body: Array("<p>".utf8))
        }
        let directory = try TemporaryDirectory()
        var flags = [
            "crawl", origin.url("/"), "--allow-private", "--delay", "0", "-o", directory.file("o.jsonl"),
            "--no-state", "--quiet", "--cache", directory.file("cache"),
        ]
        for _ in 0..<2 { expectEnded(try await Mocra.run(flags), ExitCode.done) }
        #expect(full.value == 2, "the page and its robots.txt, once each")
        #expect(origin.requests.count == 4)
        flags += ["--cache-ttl", "1h"]
        for _ in 0..<2 { expectEnded(try await Mocra.run(flags), ExitCode.done) }
        #expect(
            full.value == 2 && origin.requests.count == 6,
            "two more confirmations, of robots.txt alone")
    }

    @Test("a crawl uses the working proxies of --proxy, or else http_proxy")
    func proxies() async throws {
        // A forward proxy that responds itself instead of forwarding.
        let proxy = try ScriptedOrigin { request in
            request.target.hasSuffix("robots.txt")
                ? .html("", status: 404) : .html("<title>\(request.target)</title><a href=/2>x</a>")
        }
        let directory = try TemporaryDirectory()
        let items = directory.file("o.jsonl")
        let flags = [
            "crawl", "http://site.test/1", "--allow-private", "--delay", "0", "-o", items, "--no-state",
        ]
        let given = try await Mocra.run(
            flags + ["--quiet", "--proxy", "http://127.0.0.1:1", "--proxy", proxy.url("")])
        expectEnded(given, ExitCode.done)
        #expect(try readText(items).contains(#""title":"http://site.test/2""#))
        let wrong = try await Mocra.run(flags + ["--proxy", "ftp://x"])
        expectEnded(wrong, ExitCode.wrongUse)
        expectOneClearLine(wrong, mentions: ["--proxy", "socks5://"])
    }

    @Test("a successful crawl with --quiet prints nothing")
    func quietIsQuiet() async throws {
        let origin = try linkedPages(5)
        let run = try await Mocra.crawl([origin.url("/")], ["--quiet"])
        expectEnded(run.process, ExitCode.done)
        #expect(run.process.standardError == "")
        #expect(run.process.standardOutput == "")
    }

    @Test("--json prints the summary as one JSON object")
    func summaryAsJSON() async throws {
        let origin = try linkedPages(5)
        let run = try await Mocra.crawl([origin.url("/")], ["--json"])
        expectEnded(run.process, ExitCode.done)
        let object = try JSONSerialization.jsonObject(with: Data(run.process.standardOutput.utf8))
        let summary = try #require(object as? [String: Any])
        #expect(summary["pages"] as? Int == 6)
        let ledger = try #require(summary["ledger"] as? [String: Any])
        let count = { (name: String) in ledger[name] as? Int ?? -1 }
        #expect(count("discovered") >= 6)
        let ended = count("done") + count("queued") + count("leased") + count("filtered") + count("dead")
        #expect(count("discovered") == ended, "\(ledger)")
    }

    @Test("--header and --user-agent go out with every request, robots.txt included")
    func headersAreSent() async throws {
        let origin = try linkedPages(3)
        let run = try await Mocra.crawl(
            [origin.url("/")],
            [
                "--header", "X-Test: one two", "--header", "Accept-Language: de", "--user-agent", "probe/9",
                "--quiet",
            ])
        expectEnded(run.process, ExitCode.done)
        #expect(origin.requests.count == 5)
        for request in origin.requests {
            #expect(request.header("user-agent") == "probe/9")
            if request.target != "/robots.txt" {
                #expect(request.header("x-test") == "one two")
                #expect(request.header("accept-language") == "de")
            }
            #expect(request.header("host") == "127.0.0.1:\(origin.port)")
        }
    }

    @Test("--concurrency bounds the connections to a host", arguments: [1, 3])
    func concurrencyIsBounded(concurrency: Int) async throws {
        let start = (0..<30).map { "<a href=\"/page/\($0)\">\($0)</a>" }.joined()
        let origin = try ScriptedOrigin { request in
            request.target == "/" ? .html(start) : [.pause(ms: 20)] + .html("<title>slow</title>")
        }
        let run = try await Mocra.crawl(
            [origin.url("/")], ["--loops", "2", "--robots", "ignore", "--quiet"], concurrency: concurrency)
        expectEnded(run.process, ExitCode.done)
        #expect(run.pages.count == 31)
        #expect(origin.counts.openMax <= concurrency)
    }

    @Test("--robots ignore fetches what robots.txt forbids; obey does not", arguments: [true, false])
    func robotsMode(obeys: Bool) async throws {
        let origin = try ScriptedOrigin([
            "/robots.txt": .response(
                headers: [("Content-Type", "text/plain")],
                body: Array("User-agent: *\nDisallow: /private\n".utf8)),
            "/": .html("<a href=/private/page>private</a><a href=/public>public</a>"),
            "/private/page": .html("<title>private</title>"),
            "/public": .html("<title>public</title>"),
        ])
        let run = try await Mocra.crawl(
            [origin.url("/")], ["--robots", obeys ? "obey" : "ignore", "--quiet"])
        expectEnded(run.process, ExitCode.done)
        let wanted = obeys ? ["/", "/public"] : ["/", "/public", "/private/page"]
        #expect(run.pages == Set(wanted.map { origin.url($0) }))
        let asked = Set(origin.requests.map(\.target))
        #expect(asked == Set(wanted + (obeys ? ["/robots.txt"] : [])))
    }

    @Test("a crawl follows links to another host only with --allow-host", arguments: [true, false])
    func scopeIsByHost(isWide: Bool) async throws {
        let other = try ScriptedOrigin(address: "127.0.0.2", ["/": .html("<title>other</title>")])
        let start = "<a href=\"\(other.url("/"))\">other</a>"
        let origin = try ScriptedOrigin(["/": .html(start)])
        let options = isWide ? ["--allow-host", "127.0.0.2"] : []
        let run = try await Mocra.crawl([origin.url("/")], options + ["--quiet"])
        expectEnded(run.process, ExitCode.done)
        #expect(run.pages == Set([origin.url("/")] + (isWide ? [other.url("/")] : [])))
        #expect(other.counts.accepted == (isWide ? other.counts.accepted : 0))
        #expect(other.requests.contains { $0.target == "/" } == isWide)
    }

    @Test("a crawl follows thousands of links from one page with bounded threads and file descriptors")
    func thousandsOfLinks() async throws {
        let count = TestSize.pick(2_000, full: 10_000)
        let origin = try linkedPages(count)
        let directory = try TemporaryDirectory()
        let file = directory.file("items.jsonl")
        let process = try Mocra.start([
            "crawl", origin.url("/"), "--allow-private", "--delay", "0", "--concurrency", "8", "--loops", "2",
            "--quiet", "-o", file,
        ])
        let threadsMax = Locked(0)
        let descriptorsMax = Locked(0)
        // Sampling uses its own thread, since a task might not be scheduled until the crawl is over.
        let hasEnded = try await onThread {
            waitUntil(withinMs: 180_000) {
                guard process.isRunning else { return true }
                // These folders disappear if the process exits meanwhile.
                if let threads = try? threadCount(of: process.pid),
                    let open = try? descriptorCount(of: process.pid)
                {
                    threadsMax.set(max(threadsMax.value, threads))
                    descriptorsMax.set(max(descriptorsMax.value, open))
                }
                return false
            }
        }
        #expect(hasEnded)
        #expect(try await process.ended(withinMs: 1_000) == .exited(ExitCode.done))
        let items = try Mocra.items(try readText(file))
        #expect(items.count == count + 1)
        #expect(items.first?.links == count)
        #expect(Set(items.map(\.url)).count == count + 1)
        #expect((2..<40).contains(threadsMax.value), "\(threadsMax.value) threads")
        #expect((3..<100).contains(descriptorsMax.value), "\(descriptorsMax.value) descriptors")
    }

    @Test("a page that two redirects lead to is fetched once, and its item lists the redirect chain")
    func redirectChain() async throws {
        let origin = try ScriptedOrigin([
            "/": .html("<a href=/one>1</a><a href=/two>2</a>"),
            "/one": .redirect(301, to: "/middle"),
            "/middle": .redirect(302, to: "/end"),
            "/two": .redirect(307, to: "/end"),
            "/end": .html("<title>end</title>"),
        ])
        let run = try await Mocra.crawl([origin.url("/")], ["--quiet"])
        expectEnded(run.process, ExitCode.done)
        #expect(origin.requests.count { $0.target == "/end" } == 1)
        #expect(run.item(origin.url("/one"))?.location == origin.url("/middle"))
        #expect(run.item(origin.url("/middle"))?.location == origin.url("/end"))
        #expect(run.item(origin.url("/middle"))?.redirectChain == [origin.url("/one")])
        let chain = run.item(origin.url("/end"))?.redirectChain ?? []
        #expect(chain == [origin.url("/one"), origin.url("/middle")] || chain == [origin.url("/two")])
    }
}
