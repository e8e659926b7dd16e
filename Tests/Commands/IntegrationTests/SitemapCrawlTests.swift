// Tests `mocra crawl --sitemap` and oversized robots.txt files over real connections.
import Foundation
import TestSupport
import Testing

@Suite("Sitemaps and robots.txt over the wire", .sharesMachine)
struct SitemapCrawlTests {
    private func plain(_ text: String, type: String = "text/plain") -> Script {
        .response(headers: [("Content-Type", type)], body: Array(text.utf8))
    }

    @Test(
        "a crawl fetches the sitemaps in robots.txt and their pages only with --sitemap",
        arguments: [true, false])
    func sitemaps(isAsked: Bool) async throws {
        let packed = try await onThread {
            try Gzip.compress(Array("<urlset><url><loc>/listed</loc></url></urlset>".utf8))
        }
        let origin = try ScriptedOrigin([
            "/robots.txt": plain("Sitemap: /index.xml\n"),
            "/index.xml": plain(
                "<sitemapindex><sitemap><loc>/map.xml.gz</loc></sitemap></sitemapindex>", type: "text/xml"),
            "/map.xml.gz": .response(headers: [("Content-Type", "application/gzip")], body: packed),
            "/": .html("<title>start</title>"), "/listed": .html("<title>listed</title>"),
        ])
        let run = try await Mocra.crawl([origin.url("/")], ["--quiet"] + (isAsked ? ["--sitemap"] : []))
        expectEnded(run.process, ExitCode.done)
        let found = isAsked ? ["/", "/index.xml", "/map.xml.gz", "/listed"] : ["/"]
        #expect(Set(run.items.map(\.url)) == Set(found.map { origin.url($0) }))
    }

    @Test("The rules at the start of a 20 MB robots.txt are obeyed")
    func hugeRobots() async throws {
        let text = "User-agent: *\nDisallow: /no\n"
        let body = Array(text.utf8) + [UInt8](repeating: UInt8(ascii: "#"), count: 20_000_000)
        let origin = try ScriptedOrigin([
            "/robots.txt": .response(headers: [("Content-Type", "text/plain")], body: body),
            "/": .html("<a href=/no>no</a><a href=/yes>yes</a>"), "/no": .html(""), "/yes": .html(""),
        ])
        let run = try await Mocra.crawl([origin.url("/")], ["--quiet"])
        expectEnded(run.process, ExitCode.done)
        #expect(run.pages == Set(["/", "/yes"].map { origin.url($0) }))
    }

    @Test("X-Robots-Tag applies with --robots obey, but not with ignore")
    func tags() async throws {
        let page = "<a href=/next>next</a>"
        let origin = try ScriptedOrigin([
            "/": .response(
                headers: [("Content-Type", "text/html"), ("X-Robots-Tag", "mocra: nofollow")],
                body: Array(page.utf8)),
            "/next": .html(""),
        ])
        for mode in ["obey", "ignore"] {
            let run = try await Mocra.crawl([origin.url("/")], ["--quiet", "--robots", mode])
            expectEnded(run.process, ExitCode.done)
            #expect(run.pages.count == (mode == "obey" ? 1 : 2), "\(mode)")
        }
    }
}
