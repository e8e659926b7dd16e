// Tests the optional rules of URL canonicalisation, and that every set of rules is idempotent.

import TestSupport
import Testing

@testable import MocraFastPath
@testable import MocraHTTP

@Suite("URL canonicalisation by optional rules")
struct URLCanonicalizationTests {
    private func canonical(_ text: String, _ rules: URLCanonicalization) throws -> String {
        let url = try WebURL(text).canonicalized(rules)
        let parsed = try WebURL(url.href)
        #expect(url == parsed && url.path == parsed.path && url.query == parsed.query)
        #expect(url.host == parsed.host && url.port == parsed.port && url.fragment == parsed.fragment)
        #expect(url.username == parsed.username && url.password == parsed.password)
        #expect(url.canonicalized(rules) == url)
        return url.href
    }

    @Test(
        "URL canonicalisation decodes percent escapes of unreserved characters only",
        arguments: [
            ("http://h/%7euser/%41%2d%5F%2e%30", "http://h/~user/A-_.0"),
            ("http://%75:%70%2F@h:81/?%61=%62&c%3D#%7E", "http://u:p%2F@h:81/?a=b&c%3D#~"),
            ("http://h/a%2fb%20%c3%bc%25", "http://h/a%2fb%20%c3%bc%25"),
            // Decoding must not turn a stray percent sign into a new escape.
            ("http://h/%%34%31", "http://h/%%341"), ("http://h/%4%31", "http://h/%4%31"),
            ("http://h/%%41", "http://h/%%41"), ("http://h/%%7e1", "http://h/%~1"),
            ("http://h/%g%41", "http://h/%gA"), ("http://h/%", "http://h/%"), ("http://h/%4", "http://h/%4"),
            ("http://h/%2%65%2%65", "http://h/%2%65%2%65"), ("http://h/%2541", "http://h/%2541"),
            ("http://h/a", "http://h/a"),
        ])
    func unreserved(_ text: String, _ expected: String) throws {
        #expect(try canonical(text, .unreserved) == expected)
    }

    @Test(
        "URL canonicalisation sorts query parameters by name, and keeps the order of equal names",
        arguments: [
            ("http://h/?b=2&a=1&b=1&a", "http://h/?a=1&a&b=2&b=1"), ("http://h/?b&&a&", "http://h/?a&b"),
            ("http://h/?&&", "http://h/"), ("http://h/?", "http://h/?"), ("http://h/", "http://h/"),
            ("http://h/?ab=1&a=2#b", "http://h/?a=2&ab=1#b"), ("http://h/?=2&=1&a", "http://h/?=2&=1&a"),
            ("http://h/?a==2&a=1", "http://h/?a==2&a=1"),
        ])
    func queryOrder(_ text: String, _ expected: String) throws {
        #expect(try canonical(text, .queryOrder) == expected)
    }

    @Test("query order does not depend on the case of percent escapes")
    func orderDoesNotHangOnTheCaseOfDigits() throws {
        let rules: URLCanonicalization = [.queryOrder, .percentCase]
        #expect(try canonical("http://h/?%c3=1&%D3=2&%C2=3", rules) == "http://h/?%C2=3&%C3=1&%D3=2")
    }

    @Test(
        "URL canonicalisation removes tracking parameters such as utm_source, and keeps the others",
        arguments: [
            ("http://h/?utm_source=x&a=1&utm_Medium=y&gclid=z", "http://h/?a=1"),
            ("http://h/?utm_source=x", "http://h/"), ("http://h/?utm_source=x#f", "http://h/#f"),
            ("http://h/?fbclid", "http://h/"), ("http://h/?utm%5Fsource=x&b", "http://h/?b"),
            ("http://h/?a=1&b=2&", "http://h/?a=1&b=2&"), ("http://h/?utm=1&gclids=2&x=utm_a", nil),
            ("http://h/?b&FBCLID=1&a", "http://h/?b&a"), ("http://h/utm_source?", nil),
            ("http://h/?&utm_a", "http://h/"), ("http://u:p@h:81/a/?x&utm_a&y#z", "http://u:p@h:81/a/?x&y#z"),
        ] as [(String, String?)])
    func trackingParameters(_ text: String, _ expected: String?) throws {
        #expect(try canonical(text, .trackingParameters) == expected ?? text)
    }

    @Test("a custom list of tracking parameters replaces the default one")
    func trackingParametersAreTheCallers() throws {
        let own = URLTrackingParameters(["SID", "trk*"])
        let url = try WebURL("http://h/?sid=1&trk_a=2&utm_source=3&tr=4")
        #expect(url.canonicalized(.trackingParameters, tracking: own).href == "http://h/?utm_source=3&tr=4")
        #expect(url.canonicalized(.trackingParameters, tracking: URLTrackingParameters([])) == url)
        #expect(url.canonicalized(.trackingParameters, tracking: URLTrackingParameters(["*"])).query == nil)
        #expect(url.canonicalized(tracking: own) == url)
        #expect(own.contains("Sid") && own.contains("TRK") && !own.contains("s"))
    }

    @Test(
        "URL canonicalisation trims a path's trailing slashes, but keeps the root path",
        arguments: [
            ("http://h/a/", "http://h/a"), ("http://h/a//", "http://h/a"), ("http://h/", "http://h/"),
            ("http://h//", "http://h/"), ("http://h/a/?b/", "http://h/a?b/"),
            ("http://h/a/#b/", "http://h/a#b/"),
            ("http://h/a", "http://h/a"),
        ])
    func trailingSlash(_ text: String, _ expected: String) throws {
        #expect(try canonical(text, .trailingSlash) == expected)
    }

    @Test("all canonicalisation rules can apply to one URL together")
    func allTogether() throws {
        let rules = URLCanonicalization.default.union(.rewriting)
        let text = "HTTP://%55:p@Ex.org:80/%7ea/./b/?z=%e9&utm_campaign=%2f&a=%41#x"
        #expect(try canonical(text, rules) == "http://U:p@ex.org/~a/b?a=A&z=%E9")
        #expect(URLCanonicalization.default.isDisjoint(with: .rewriting))
    }

    @Test(arguments: [UInt64(41), 42, 43]) func canonicalizingAURLAgainChangesNothingUnderAnyRules(
        _ seed: UInt64
    ) throws {
        var random = SeededRandom(seed: seed)
        let pieces = [
            "%", "%4", "%41", "%2e", "%2E", "%7e", "%e9", "%25", "%34", "%31", "4", "1", "e", "/", "//", ".",
            "&",
            "=", "?", "#", "utm_a", "a", "B", "gclid=", "@", ":", "ü",
        ]
        var changed = 0
        for _ in 0..<20_000 {
            var text = Bool.random(using: &random) ? "http://h/" : "https://h:81/?"
            for _ in 0..<Int.random(in: 0...14, using: &random) {
                text += pieces.randomElement(using: &random) ?? ""
            }
            if Int.random(in: 0..<8, using: &random) == 0 {
                text = "http://%41%4%31:%%34@" + text.dropFirst(7)
            }
            guard let url = try? WebURL(text) else { continue }  // Only what parses is canonicalised.
            let rules = URLCanonicalization(rawValue: UInt16.random(in: 0..<512, using: &random))
            let once = url.canonicalized(rules)
            let parsed = try WebURL(once.href)
            let isWhole =
                parsed == once && parsed.path == once.path && parsed.query == once.query
                && parsed.fragment == once.fragment && parsed.host == once.host && parsed.port == once.port
                && parsed.username == once.username && parsed.password == once.password
            guard isWhole, once.canonicalized(rules) == once else {
                Issue.record("seed \(seed): \(text) by \(rules.rawValue) → \(once), then \(parsed)")
                return
            }
            changed += once == url ? 0 : 1
        }
        #expect(changed > 5_000, "seed \(seed): \(changed) changed")
    }
}
