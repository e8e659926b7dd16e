// Real and synthetic robots.txt files: each must parse, and give its expected rules.

import Foundation
import MocraExtraction
import TestSupport
import Testing

@Suite(
    "robots.txt files", .enabled(if: TestData.directory("robots") != nil, "the robots test data is absent"))
struct RobotsFilesTests {
    private func rules(_ file: String, for token: String) throws -> RobotsRules {
        let directory = try #require(TestData.directory("robots"))
        let data = try Data(contentsOf: URL(fileURLWithPath: directory + "/" + file))
        return RobotsRules.parse([UInt8](data).span, productToken: token)
    }

    /// The files that the tables below cover. A new file needs an expected result.
    private static let files: Set<String> = [
        "astore.amazon.com-robots.txt", "crawl-delay-group-merging.txt", "directive-typos-robots.txt",
        "dos-line-endings.txt", "extended-standard-robots.txt", "extension-robots.txt",
        "extensions-group-merging.txt", "format-errors-robots.txt", "malformed-path.txt",
        "many-user-agents.txt", "merge-rules.txt", "precedence-of-rules.txt",
        "relative-sitemap-robots.txt", "rfc9309-example-longest-match-robots.txt",
        "rfc9309-example-rule-group-merging.txt", "rfc9309-example-simple-robots.txt",
        "robots-with-utf16be-bom.txt", "robots-with-utf16le-bom.txt", "robots-with-utf8-bom.txt",
        "sitemap-robots-dedup.txt", "sitemap-robots.txt", "twitter.com-robots.txt", "wildcards.txt",
        "www.flot.com-robots.txt",
    ]

    @Test("every sample robots.txt parses, and allows /robots.txt itself")
    func everyFileIsRead() throws {
        let directory = try #require(TestData.directory("robots"))
        let files = try FileManager.default.contentsOfDirectory(atPath: directory).filter {
            $0.hasSuffix(".txt")
        }
        for file in files {
            for token in ["mocra", "bot1", "mybot", "*", ""] {
                let parsed = try rules(file, for: token)
                _ = parsed.allows("/a/b?c=d")
                #expect(parsed.allows("/robots.txt"), "\(file)")
            }
        }
        #expect(Set(files) == Self.files)
    }

    /// File, product token, targets that it allows, targets that it forbids.
    @Test(
        "sample robots.txt files allow and disallow the expected paths",
        arguments: [
            (
                "rfc9309-example-simple-robots.txt", "foobot",
                ["/example/page.html", "/example/allowed.gif"],
                ["/", "/x.gif"]
            ),
            ("rfc9309-example-simple-robots.txt", "bazbot", ["/", "/x.gif"], ["/example/page.html"]),
            ("rfc9309-example-simple-robots.txt", "quxbot", ["/", "/x.gif", "/example/"], []),
            (
                "rfc9309-example-simple-robots.txt", "any", ["/", "/publications/x.gif"],
                ["/x.gif", "/example/"]
            ),
            ("rfc9309-example-rule-group-merging.txt", "examplebot", ["/"], ["/foo", "/bar", "/baz"]),
            ("rfc9309-example-rule-group-merging.txt", "bazbot", ["/foo", "/bar"], ["/baz"]),
            ("rfc9309-example-rule-group-merging.txt", "any", ["/baz"], ["/foo", "/bar"]),
            (
                "rfc9309-example-longest-match-robots.txt", "foobot", ["/example/page/"],
                ["/example/page/disallowed.gif"]
            ),
            ("merge-rules.txt", "wget", ["/foo/bar", "/ckh/bar", "/"], ["/tmp/bar"]),
            ("merge-rules.txt", "curl", [], ["/", "/foo/bar"]),
            ("merge-rules.txt", "any", ["/ckh/bar", "/"], ["/foo/bar", "/tmp/bar"]),
            ("precedence-of-rules.txt", "wget", ["/foo", "/foo/x", "/index.html"], ["/", "/bar"]),
            (
                "precedence-of-rules.txt", "testy", ["/foo/bar", "/foo/bar/x", "/"],
                ["/foo", "/foo/bax", "/foo/x"]
            ),
            ("many-user-agents.txt", "wget", [], ["/", "/x"]),
            ("many-user-agents.txt", "OutfoxBot", [], ["/"]),
            (
                "many-user-agents.txt", "mocra", ["/", "/x"],
                ["/translate/x", "/bot-trap/", "/ylang/el/forum/"]
            ),
            (
                "wildcards.txt", "googlebot", ["/rss/people", "/"],
                ["/rss/people/x/reviews", "/gp/pdp/rss/x/y/reviews", "/a/gcrnsts"]
            ),
            (
                "wildcards.txt", "googlebot", ["/gp/wishlist/universal-x", "/wishlist/get-button"],
                ["/gp/wishlist/", "/wishlist/x"]
            ),
            ("wildcards.txt", "etaospider", [], ["/", "/x"]),
            (
                "wildcards.txt", "mocra", ["/", "/rss/people/x/reviews"],
                ["/gp/registry/wishlist/x/reserve", "/gp/cart?x"]
            ),
            (
                "malformed-path.txt", "mocra", ["/wiki/", "/wiki/Wikipedia_talk%3AMediation_Committee/"],
                ["/wiki/Wikipedia_talk:Mediation_Committee/", "/wiki/Wikipedia_talk%3Mediation_Committee/"]
            ),
            ("robots-with-utf8-bom.txt", "mocra", ["/"], ["/login.aspx", "/a/output/print", "/profile"]),
            ("robots-with-utf16le-bom.txt", "mocra", ["/"], ["/login.aspx", "/a/output/print", "/profile"]),
            (
                "robots-with-utf16be-bom.txt", "googlebot", ["/"],
                ["/login.aspx", "/a/output/print", "/profile"]
            ),
            ("format-errors-robots.txt", "bot1", ["/x"], ["/whitespace-before-colon/", "/no-colon/"]),
            ("format-errors-robots.txt", "bot2", ["/x"], ["/no-colon-useragent/"]),
            ("format-errors-robots.txt", "bot3", ["/whitespace-before-colon"], ["/x"]),
            ("directive-typos-robots.txt", "bot1", ["/x"], ["/desallow/", "/dissalow/"]),
            ("directive-typos-robots.txt", "bot2", ["/dissalow/"], ["/useragent/"]),
            ("directive-typos-robots.txt", "bot4", ["/useragent/"], ["/useragent-no-colon/"]),
            ("extension-robots.txt", "mybot", ["/", "/secret/"], ["/private/"]),
            ("extension-robots.txt", "otherbot", ["/private/"], ["/admin/"]),
            ("extensions-group-merging.txt", "mybot", ["/"], ["/private/"]),
            ("extensions-group-merging.txt", "yourbot", ["/"], ["/private/", "/login/"]),
            ("extensions-group-merging.txt", "any", ["/llms.txt"], ["/", "/private/"]),
            ("extended-standard-robots.txt", "bot3", ["/", "/x"], []),
            ("relative-sitemap-robots.txt", "any", ["/"], ["/cache/", "/files/x"]),
            ("www.flot.com-robots.txt", "any", ["/"], ["/bitrix/", "/img/x"]),
            ("twitter.com-robots.txt", "googlebot", ["/a"], ["/a?b", "/u/with_friends"]),
            ("twitter.com-robots.txt", "any", ["/", "/with_friends"], ["/a?b", "/?", "/u/with_friends/x"]),
            ("astore.amazon.com-robots.txt", "any", ["/", "/x?y"], []),
            ("dos-line-endings.txt", "any", ["/", "/x"], []),
            ("sitemap-robots.txt", "any", ["/", "/dir/my-sitemap.xml"], []),
            ("sitemap-robots-dedup.txt", "any", ["/", "/x"], []),
            ("crawl-delay-group-merging.txt", "mybot", ["/", "/login/"], ["/private/", "/private/x"]),
            ("crawl-delay-group-merging.txt", "yourbot", ["/"], ["/private/", "/login/"]),
            ("crawl-delay-group-merging.txt", "any", ["/", "/private/", "/login/"], []),
            ("directive-typos-robots.txt", "bot3", ["/useg-agent/", "/x"], []),
            ("directive-typos-robots.txt", "any", ["/", "/desallow/", "/useragent/", "/useg-agent/"], []),
            ("extended-standard-robots.txt", "bot1", ["/", "/x"], []),
            ("extended-standard-robots.txt", "bot2", ["/", "/x"], []),
            ("extended-standard-robots.txt", "bot4", ["/", "/x"], []),
            ("extension-robots.txt", "any", ["/", "/private/", "/admin/", "/secret/"], []),
            ("format-errors-robots.txt", "any", ["/", "/whitespace-before-colon/"], []),
            ("robots-with-utf8-bom.txt", "googlebot", ["/"], ["/search.aspx", "/register.aspx"]),
            ("robots-with-utf16le-bom.txt", "googlebot", ["/"], ["/search.aspx", "/register.aspx"]),
            ("robots-with-utf16be-bom.txt", "any", ["/"], ["/search.aspx", "/register.aspx"]),
            (
                "rfc9309-example-longest-match-robots.txt", "any",
                ["/example/page/", "/example/page/disallowed.gif"], []
            ),
            (
                "rfc9309-example-simple-robots.txt", "barbot", ["/", "/x.gif", "/example/"],
                ["/example/page.html"]
            ),
            ("malformed-path.txt", "any", ["/", "/wiki/Wikipedia_talk"], []),
        ])
    func means(_ file: String, _ token: String, _ allowed: [String], _ forbidden: [String]) throws {
        let parsed = try rules(file, for: token)
        for target in allowed { #expect(parsed.allows(target), "\(target)") }
        for target in forbidden { #expect(!parsed.allows(target), "\(target)") }
    }

    /// A delay applies to the user agents named before it, including their merged groups.
    @Test(
        "sample robots.txt files give each user agent the expected Crawl-delay",
        arguments: [
            ("crawl-delay-group-merging.txt", "mybot", 10), ("crawl-delay-group-merging.txt", "yourbot", nil),
            ("crawl-delay-group-merging.txt", "any", 30), ("dos-line-endings.txt", "any", 1),
            ("astore.amazon.com-robots.txt", "any", 5), ("twitter.com-robots.txt", "slurp", 1),
            ("twitter.com-robots.txt", "msnbot", 10), ("twitter.com-robots.txt", "googlebot", nil),
        ] as [(String, String, Int?)])
    func delays(_ file: String, _ token: String, _ seconds: Int?) throws {
        #expect(try rules(file, for: token).crawlDelay == seconds.map { .seconds($0) })
    }

    @Test("a Crawl-delay line in robots.txt does not change which rules apply to each user agent")
    func crawlDelayDoesNotDisturbRules() throws {
        #expect(try !rules("crawl-delay-group-merging.txt", for: "mybot").allows("/private/"))
        #expect(try rules("crawl-delay-group-merging.txt", for: "mybot").allows("/login/"))
        #expect(try !rules("crawl-delay-group-merging.txt", for: "yourbot").allows("/login/"))
        #expect(try rules("crawl-delay-group-merging.txt", for: "any").allows("/private/"))
    }

    @Test(
        "sample robots.txt files list the same sitemaps for every user agent",
        arguments: [
            (
                "sitemap-robots.txt",
                ["http://domain.com/sitemap.xml", "http://domain.com/dir/MixedCased-sitemap.xml"]
            ),
            ("sitemap-robots-dedup.txt", ["http://example.org/sitemap.xml"]),
            ("relative-sitemap-robots.txt", ["/sitemap.xml"]), ("extension-robots.txt", ["/sitemap.xml"]),
            ("format-errors-robots.txt", ["/sitemap.xml"]), ("merge-rules.txt", []),
            ("robots-with-utf16le-bom.txt", ["http://www.newsweek.com/sitemap_index.xml"]),
            ("www.flot.com-robots.txt", ["http://flot.com/sitemap_index.xml"]),
            ("robots-with-utf16be-bom.txt", ["http://www.newsweek.com/sitemap_index.xml"]),
            ("robots-with-utf8-bom.txt", ["http://www.newsweek.com/sitemap_index.xml"]),
            ("astore.amazon.com-robots.txt", []), ("crawl-delay-group-merging.txt", []),
            ("directive-typos-robots.txt", []), ("dos-line-endings.txt", []),
            ("extended-standard-robots.txt", []), ("extensions-group-merging.txt", []),
            ("malformed-path.txt", []), ("many-user-agents.txt", []), ("precedence-of-rules.txt", []),
            ("rfc9309-example-longest-match-robots.txt", []), ("rfc9309-example-rule-group-merging.txt", []),
            ("rfc9309-example-simple-robots.txt", []), ("twitter.com-robots.txt", []),
        ])
    func sitemaps(_ file: String, _ expected: [String]) throws {
        #expect(try rules(file, for: "any").sitemaps == expected)
        #expect(try rules(file, for: "googlebot").sitemaps == expected)
    }

    @Test("the sample robots.txt with wildcards lists eight sitemaps")
    func wildcardsFileNamesItsSitemaps() throws {
        #expect(try rules("wildcards.txt", for: "any").sitemaps.count == 8)
    }
}
