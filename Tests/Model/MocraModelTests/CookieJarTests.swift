// Tests cookie parsing, scope and limits against the rules that browsers follow.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraHTTPRules
@testable import MocraModel

private let now = WallClockInstant(milliseconds: 1_767_225_600_000)  // 2026-01-01T00:00:00Z
private let day: Int64 = 86_400_000

/// A cookie jar with shorthands for receiving and sending cookies.
private struct Exchange {
    var jar = CookieJar()

    /// Returns why the cookie was refused, or nil if it was stored.
    mutating func set(_ url: String, _ field: String, at moment: WallClockInstant = now) -> CookieFault? {
        do throws(CookieFault) {
            try jar.set(field, from: url.asURL, at: moment)
            return nil
        } catch {
            return error
        }
    }

    mutating func sent(_ url: String, at moment: WallClockInstant = now) -> String? {
        jar.field(for: url.asURL, at: moment)
    }
}

extension String {
    fileprivate var asURL: WebURL {
        guard let url = try? WebURL(self) else { preconditionFailure("\(self) is no URL") }
        return url
    }
}

@Suite("Cookies: parsing Set-Cookie")
struct SetCookieTests {
    @Test(
        arguments: [
            ("a=b", "a", "b"), (" a = b ", "a", "b"), ("a=b=c", "a", "b=c"), ("a=", "a", ""), ("=b", "", "b"),
            ("b", "", "b"), ("a=\"x y\"", "a", "\"x y\""), ("a\t=\tb\t", "a", "b"), ("a=b;", "a", "b"),
            ("a=b;;;", "a", "b"), ("ä=ö", "ä", "ö"), ("a b=c d", "a b", "c d"), ("a=b,c=d", "a", "b,c=d"),
        ]) func `Set-Cookie is split into a name and a value`(field: String, name: String, value: String)
        throws
    {
        let cookie = try SetCookie(field, at: now)
        #expect(cookie.name == name && cookie.value == value)
        #expect(cookie.expiresAt == nil && cookie.domain == nil && cookie.path == nil)
    }

    @Test func `cookie attributes ignore case, and the last duplicate wins`() throws {
        let cookie = try SetCookie(
            "a=b; SECURE; httponly=no; DOMAIN=.Example.ORG; domain=Other.org; Path=/a; path=/b; SameSite=LAX;"
                + " Unknown=1; =; Path",
            at: now)
        #expect(cookie.isSecure && cookie.isHTTPOnly && cookie.domain == "other.org")
        #expect(cookie.path == nil, "an empty Path stands for the page's folder")
        #expect(cookie.sameSite == .lax)
        let long = String(repeating: "x", count: 1_025)
        #expect(try SetCookie("a=b; Path=/ok; Path=/\(long)", at: now).path == "/ok")
    }

    @Test(
        arguments: [
            ("Max-Age=10", 10_000), ("Max-Age=0", 0), ("Max-Age=-5", 0), ("Max-Age=-0", 0),
            ("Max-Age=99999999999999999999", 400 * day), ("Max-Age=9223372036854775807", 400 * day),
            ("Max-Age=x; Max-Age=5", 5_000), ("Max-Age=5; Max-Age=", 5_000), ("Max-Age=1.5", nil),
            ("Max-Age=+5", nil), ("Max-Age=-", 0), ("Expires=Fri, 02 Jan 2026 00:00:00 GMT", day),
            ("Expires=Fri, 02 Jan 2026 00:00:00 GMT; Max-Age=7", 7_000),
            ("Max-Age=7; Expires=Fri, 02 Jan 2026 00:00:00 GMT", 7_000),
            ("Expires=Fri, 02 Jan 2099 00:00:00 GMT", 400 * day), ("Expires=never", nil), ("Expires", nil),
        ] as [(String, Int64?)]) func `Max-Age and Expires set a cookie's lifetime`(
            attributes: String, ms: Int64?
        ) throws
    {
        let cookie = try SetCookie("a=b; \(attributes)", at: now)
        #expect(cookie.expiresAt?.milliseconds == ms.map { now.milliseconds + $0 })
    }

    @Test(
        arguments: [
            ("Sun, 06 Nov 1994 08:49:37 GMT", 784_111_777), ("Sunday, 06-Nov-94 08:49:37 GMT", 784_111_777),
            ("Sun Nov  6 08:49:37 1994", 784_111_777), ("6 nOvEmBeR 1994 8:49:37", 784_111_777),
            ("1994 Nov 06 08:49:37", 784_111_777), ("08:49:37 6 Nov 94", 784_111_777),
            ("Thu, 01-Jan-1970 00:00:00 GMT", 0), ("01 Jan 69 0:0:0", 3_124_224_000),
            ("Thu, 01 Jan 1970 00:00:00 +0900 (ignored)", 0), ("06 Nov 1994 08:49:37xyz", 784_111_777),
            ("06 Nov 1994", nil), ("08:49:37 Nov 1994", nil), ("31 Feb 2020 00:00:00", nil),
            ("29 Feb 2020 00:00:00", 1_582_934_400), ("29 Feb 2021 00:00:00", nil),
            ("32 Jan 2020 00:00:00", nil), ("0 Jan 2020 00:00:00", nil), ("1 Jan 2020 24:00:00", nil),
            ("1 Jan 2020 00:60:00", nil), ("1 Jan 2020 00:00:60", nil), ("1 Jan 1600 00:00:00", nil),
            ("1 Jan 20200 00:00:00", nil), ("", nil), ("::::", nil), ("1 Jan 2020 1:2", nil),
            ("1 Jan 2020 001:02:03", nil),
        ] as [(String, Int64?)]) func `cookie dates are parsed in each accepted format`(
            text: String, seconds: Int64?
        )
    {
        #expect(CookieDate.parse(text)?.milliseconds == seconds.map { $0 * 1_000 })
    }
}

@Suite("Cookies: the jar")
struct CookieJarTests {
    /// The matching rules are those of RFC 6265bis §5.1.3, §5.1.4 and §5.8.3.
    @Test(
        arguments: [
            ("https://a.test/", "x=1", "https://a.test/any?q", true),
            ("https://a.test/", "x=1", "https://b.a.test/", false),
            ("https://a.test/", "x=1", "https://xa.test/", false),
            ("https://a.test/", "x=1", "http://a.test:8080/", true),
            ("https://b.a.test/", "x=1; Domain=a.test", "https://c.a.test/", true),
            ("https://b.a.test/", "x=1; Domain=a.test", "https://a.test/", true),
            ("https://b.a.test/", "x=1; Domain=a.test", "https://da.test/", false),
            ("https://b.a.test/", "x=1; Domain=.A.Test", "https://c.a.test/", true),
            ("https://a.test/", "x=1; Domain=a.test; Domain=", "https://b.a.test/", false),
            ("https://a.test/", "x=1; Domain=.", "https://b.a.test/", false),
            ("https://a.test/", "x=1; Secure", "http://a.test/", false),
            ("https://a.test/", "x=1; Secure", "https://a.test/", true),
            ("https://a.test/one/two", "x=1", "https://a.test/one", true),
            ("https://a.test/one/two", "x=1", "https://a.test/one/", true),
            ("https://a.test/one/two", "x=1", "https://a.test/one/x/y", true),
            ("https://a.test/one/two", "x=1", "https://a.test/onex", false),
            ("https://a.test/one/two", "x=1", "https://a.test/", false),
            ("https://a.test/one/", "x=1; Path=/two/", "https://a.test/two", false),
            ("https://a.test/one/", "x=1; Path=/two/", "https://a.test/two/x", true),
            ("https://a.test/one/two", "x=1; Path=relative", "https://a.test/one/x", true),
            ("https://127.0.0.1/", "x=1; Domain=127.0.0.1", "https://127.0.0.1/", true),
            ("https://[::1]/", "x=1", "https://[::1]/", true),
            ("https://localhost/", "x=1; Domain=localhost", "https://localhost/", true),
            ("https://localhost/", "x=1; Domain=localhost", "https://a.localhost/", false),
            ("https://github.io/", "x=1; Domain=github.io", "https://me.github.io/", false),
            ("https://a.test./", "x=1", "https://a.test/", false),
        ]) func `a cookie is sent only to matching URLs`(
            from: String, field: String, to: String, isSent: Bool
        )
    {
        var exchange = Exchange()
        #expect(exchange.set(from, field) == nil)
        #expect(exchange.sent(to) == (isSent ? "x=1" : nil))
    }

    @Test(
        arguments: [
            ("https://a.test/", "", .empty), ("https://a.test/", "=", .empty),
            ("https://a.test/", " ; Path=/", .empty),
            ("https://a.test/", "a=\u{1}", .controlCharacter),
            ("https://a.test/", "a=b; Path=/\n", .controlCharacter),
            ("https://a.test/", "a=b\0c", .controlCharacter),
            ("https://a.test/", "a\tb=c", .controlCharacter),
            ("https://a.test/", "a=b; Domain=b.test", .foreignDomain),
            ("https://a.test/", "a=b; Domain=x.a.test", .foreignDomain),
            ("https://a.test/", "a=b; Domain=test", .publicSuffix),
            ("https://a.example.co.uk/", "a=b; Domain=co.uk", .publicSuffix),
            ("https://me.github.io/", "a=b; Domain=github.io", .publicSuffix),
            ("https://127.0.0.1/", "a=b; Domain=0.0.1", .publicSuffix),
            ("http://a.test/", "a=b; Secure", .secureOverHTTP),
            ("http://a.test/", "a=b; SameSite=None", .sameSiteNone),
            ("https://a.test/", "__Secure-a=b", .prefix), ("https://a.test/", "__sEcUre-a=b", .prefix),
            ("https://a.test/", "__Host-a=b; Secure", .prefix),
            ("https://a.test/", "__Host-a=b; Path=/", .prefix),
            ("https://a.test/", "__Host-a=b; Secure; Path=/x", .prefix),
            ("https://a.test/", "__Host-a=b; Secure; Path=/; Domain=a.test", .prefix),
            ("https://a.test/", "=__Host-a=b; Secure; Path=/", .prefix),
            ("https://a.test/", "__Secure-a; Secure", .prefix),
        ] as [(String, String, CookieFault)])
    func `an invalid cookie is refused with a reason`(from: String, field: String, fault: CookieFault) {
        var exchange = Exchange()
        #expect(exchange.set(from, field) == fault)
        #expect(exchange.jar.cookies(at: now).isEmpty)
        #expect(!fault.description.isEmpty)
    }

    @Test func `a __Host- or __Secure- cookie is stored if it meets its prefix's rules`() {
        var exchange = Exchange()
        #expect(exchange.set("https://a.test/", "__Host-a=1; Secure; Path=/") == nil)
        #expect(exchange.set("https://a.test/", "__Secure-b=2; Secure; Domain=a.test") == nil)
        #expect(exchange.set("https://a.test/", "c=3; SameSite=None; Secure") == nil)
        #expect(exchange.sent("https://a.test/") == "__Host-a=1; __Secure-b=2; c=3")
    }

    @Test func `a cookie whose name and value exceed 4 KiB is refused`() {
        var exchange = Exchange()
        for nameBytes in [1, 4_095, 4_096] {
            let name = String(repeating: "n", count: nameBytes)
            let value = String(repeating: "v", count: 4_096 - nameBytes)
            #expect(exchange.set("https://a.test/", "\(name)=\(value)") == nil)
            #expect(exchange.set("https://a.test/", "\(name)=\(value)v") == .tooLong)
        }
    }

    @Test func `cookies are sent longest path first, then oldest first, even after an update`() {
        var exchange = Exchange()
        for field in ["a=1", "b=2; Path=/deep/er", "c=3; Path=/deep", "d=4", "a=5", "e; Path=/"] {
            #expect(exchange.set("https://a.test/", field) == nil)
        }
        #expect(exchange.sent("https://a.test/deep/er/x") == "b=2; c=3; a=5; d=4; e")
    }

    @Test func `cookies with one name but different scopes are stored separately`() {
        var exchange = Exchange()
        for field in ["a=1", "a=2; Domain=a.test", "a=3; Path=/x"] {
            #expect(exchange.set("https://a.test/", field) == nil)
        }
        #expect(exchange.sent("https://a.test/x") == "a=3; a=1; a=2")
        #expect(exchange.set("https://a.test/", "a=; Max-Age=0") == nil)
        #expect(exchange.sent("https://a.test/x") == "a=3; a=2")
    }

    @Test func `an expired cookie is not sent, and a past date deletes a cookie`() {
        var exchange = Exchange()
        #expect(exchange.set("https://a.test/", "a=1; Max-Age=10") == nil)
        #expect(exchange.set("https://a.test/", "b=2") == nil)
        let before = WallClockInstant(milliseconds: now.milliseconds + 9_999)
        let after = WallClockInstant(milliseconds: now.milliseconds + 10_000)
        #expect(exchange.sent("https://a.test/", at: before) == "a=1; b=2")
        #expect(exchange.sent("https://a.test/", at: after) == "b=2")
        #expect(exchange.set("https://a.test/", "b=; Expires=Thu, 01 Jan 1970 00:00:00 GMT") == nil)
        #expect(exchange.sent("https://a.test/", at: after) == nil)
    }

    @Test func `an HTTP response cannot replace a Secure cookie`() {
        var exchange = Exchange()
        #expect(exchange.set("https://login.a.test/", "sid=good; Secure; Domain=a.test; Path=/in") == nil)
        #expect(exchange.set("http://a.test/", "sid=bad; Path=/in/side") == .shadowsSecure)
        #expect(exchange.set("http://x.a.test/", "sid=bad; Path=/in") == .shadowsSecure)
        // Allowed: a path outside the Secure cookie's, an HTTPS origin, or another site.
        #expect(exchange.set("http://a.test/", "sid=other; Path=/") == nil)
        #expect(exchange.set("https://a.test/", "sid=plain; Path=/in") == nil)
        #expect(exchange.set("http://b.test/", "sid=b; Path=/in") == nil)
        #expect(exchange.sent("https://a.test/in") == "sid=good; sid=plain; sid=other")
    }

    @Test func `a site at its cookie limit evicts non-Secure cookies first, then the least recently used`() {
        var limits = CookieJar.Limits()
        limits.cookiesPerSite = 4
        var exchange = Exchange(jar: CookieJar(limits: limits))
        for field in ["a=1; Secure", "b=2; Path=/b", "c=3; Path=/c", "d=4; Secure"] {
            #expect(exchange.set("https://a.test/", field) == nil)
        }
        _ = exchange.sent("https://a.test/b")
        #expect(exchange.set("https://x.a.test/", "e=5; Secure") == nil)
        #expect(exchange.jar.cookies(at: now).map(\.name) == ["a", "b", "d", "e"])
        #expect(exchange.set("https://a.test/", "f=6; Secure") == nil)
        #expect(exchange.jar.cookies(at: now).map(\.name) == ["a", "d", "e", "f"])
        #expect(exchange.set("https://a.test/", "d=4; Secure; Max-Age=1") == nil)
        let later = WallClockInstant(milliseconds: now.milliseconds + 5_000)
        #expect(exchange.set("https://a.test/", "g=7", at: later) == nil)
        #expect(exchange.jar.cookies(at: later).map(\.name) == ["a", "e", "f", "g"])
    }

    @Test func `a cookie jar at its memory limit keeps the cookies of recently used sites`() {
        var limits = CookieJar.Limits()
        limits.bytesMax = 100_000
        var exchange = Exchange(jar: CookieJar(limits: limits))
        #expect(exchange.set("https://kept.test/", "a=1") == nil)
        let value = String(repeating: "v", count: 800)
        for site in 0..<1_000 {
            #expect(exchange.set("https://s\(site).test/", "a=\(value)") == nil)
            #expect(exchange.sent("https://kept.test/") == "a=1")
        }
        let left = exchange.jar.cookies(at: now)
        #expect((70...100).contains(left.count), "\(left.count) cookies are left")
        #expect(left.contains { $0.domain == "s999.test" })
    }

    @Test func `the Cookie header stays within its size limit`() throws {
        var exchange = Exchange()
        for name in 0..<20 {
            #expect(
                exchange.set("https://a.test/", "n\(name)=\(String(repeating: "v", count: 1_000))") == nil)
        }
        #expect(exchange.set("https://a.test/", "last=1") == nil)
        let sent = exchange.sent("https://a.test/")
        let field = try #require(sent)
        #expect(field.utf8.count <= CookieJar.fieldBytesMax && field.utf8.count > 7_000)
        #expect(field.hasPrefix("n0=v") && field.hasSuffix("last=1"))
    }

    /// No Set-Cookie value may trap, produce an invalid Cookie header, or set a cookie for a foreign domain.
    @Test(arguments: TestSize.first(2, of: 0..<8 as Range<UInt64>))
    func `the cookie jar tolerates random Set-Cookie headers`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var limits = CookieJar.Limits()
        limits.cookiesPerSite = 5
        limits.bytesMax = 4_000
        var exchange = Exchange(jar: CookieJar(limits: limits))
        let pieces = [
            "a", "b", "=", "=", ";", "; ", " ", "\t", "Domain", "domain=", "a.test", ".test", "b.a.test",
            "Path=/",
            "/x", "Secure", "HttpOnly", "Max-Age=", "-", "9999999999999999999999", "0", "Expires=",
            "Thu, 01 Jan 1970 00:00:00 GMT", "31 Dec 9999 23:59:59", "__Host-", "__Secure-", "SameSite=None",
            "ß",
            "\u{0}", "\u{7f}", "\"", ",", "👩‍👩‍👧", "\r\n",
        ]
        let urls = [
            "https://a.test/", "http://a.test/x/y", "https://b.a.test/x", "https://c.test/",
            "http://1.2.3.4/",
        ]
        for step in 0..<3_000 {
            let field = (0..<Int.random(in: 0...12, using: &random))
                .map { _ in pieces.randomElement(using: &random) ?? "" }.joined()
            let moment = WallClockInstant(milliseconds: now.milliseconds + Int64(step) * 1_000)
            _ = exchange.set(urls.randomElement(using: &random) ?? "", field, at: moment)
            let url = urls.randomElement(using: &random) ?? ""
            if let sent = exchange.sent(url, at: moment) {
                #expect(!sent.isEmpty && sent.utf8.allSatisfy { $0 >= 0x20 && $0 != 0x7F || $0 == 0x09 })
            }
        }
        for cookie in exchange.jar.cookies(at: now) {
            #expect(cookie.fault == nil, "\(cookie)")
            #expect(["a.test", "b.a.test", "c.test", "1.2.3.4"].contains(cookie.domain))
        }
    }
}

@Suite("Cookies: cookies.txt")
struct CookieFileTests {
    @Test func `cookie files from curl and browsers are read`() throws {
        let text = """
            # Netscape HTTP Cookie File\r
            # https://curl.se/docs/http-cookies.html

            .example.org\tTRUE\t/\tTRUE\t1900000000\tsid\tabc\r
            #HttpOnly_www.example.org\tFALSE\t/in\tFALSE\t0\tx\ta\tb
            127.0.0.1\tFALSE\t/\tFALSE\t1900000000.25\tempty\t
            WWW.Example.org\tFALSE\t/\tFALSE\t-1\tshort
               \t
            """
        let cookies = try CookieFile.cookies(in: text)
        #expect(cookies.map(\.name) == ["sid", "x", "empty", "short"])
        #expect(cookies[0].includesSubdomains && cookies[0].isSecure && cookies[0].domain == "example.org")
        #expect(cookies[0].expiresAt?.milliseconds == 1_900_000_000_000)
        #expect(cookies[1].isHTTPOnly && cookies[1].value == "a\tb" && cookies[1].path == "/in")
        #expect(cookies[1].expiresAt == nil && !cookies[1].includesSubdomains)
        #expect(cookies[2].value == "" && cookies[2].expiresAt?.milliseconds == 1_900_000_000_000)
        #expect(cookies[3].domain == "www.example.org" && cookies[3].expiresAt == nil)
    }

    @Test(
        arguments: [
            ("a.test\tFALSE\t/\tFALSE\t0", "seven fields"), ("sid=abc", "seven fields"),
            (".com\tTRUE\t/\tFALSE\t0\ta\tb", "public suffix"),
            ("not a host\tFALSE\t/\tFALSE\t0\ta\tb", "domain"), ("a.test\tFALSE\t/\tFALSE\t0\t\t", "neither"),
            ("a.test\tFALSE\t/\tFALSE\t0\t__Host-a\tb", "__Host-"),
            ("a.test\tFALSE\t/\tFALSE\t0\ta\t\u{1}", "control"),
        ]) func `a malformed line of a cookie file is reported by number, without the cookie's value`(
            line: String, words: String
        )
    {
        let error = #expect(throws: CookieFileError.self) {
            try CookieFile.cookies(in: "# comment\n\n\(line)\n")
        }
        #expect(error?.line == 3)
        #expect(error?.description.contains(words) == true, "\(error?.description ?? "")")
        #expect(error?.description.contains("abc") == false)
    }

    @Test(arguments: 0..<4 as Range<UInt64>) func `a written cookie file is read back unchanged`(seed: UInt64)
        throws
    {
        var random = SeededRandom(seed: seed)
        var jar = CookieJar()
        for number in 0..<50 {
            var cookie = Cookie(
                number == 0 ? "" : "n\(number)", number == 1 ? "" : "v \(random.next())",
                domain: ["a.test", "b.a.test", "10.0.0.1"][number % 3], includesSubdomains: number % 3 == 1,
                path: number % 2 == 0 ? "/" : "/x", isSecure: Bool.random(using: &random),
                expiresAt: number % 5 == 0
                    ? nil : WallClockInstant(milliseconds: now.milliseconds + Int64(number) * 1_000))
            cookie.isHTTPOnly = Bool.random(using: &random)
            try jar.set(cookie, at: now)
        }
        let cookies = jar.cookies(at: now)
        #expect(cookies.count == 50)
        #expect(try CookieFile.cookies(in: CookieFile.text(of: cookies)) == cookies)
    }
}
