// Tests the registrable domain of a URL's host.

import Testing

@testable import MocraFastPath
@testable import MocraHTTP

@Suite("Registrable domain")
struct URLRegistrableDomainTests {
    @Test(
        "a host's registrable domain follows the Public Suffix List",
        arguments: [
            ("example.com", "example.com"), ("www.example.com", "example.com"),
            ("www.example.com.", "example.com"), ("a.b.example.co.uk", "example.co.uk"), ("co.uk", nil),
            ("com", nil), ("localhost", nil), ("github.io", nil), ("mocra.github.io", "mocra.github.io"),
            ("a.mocra.github.io", "mocra.github.io"),
            // The rule *.ck, and its exception www.ck.
            ("www.ck", "www.ck"), ("a.www.ck", "www.ck"), ("b.ck", nil), ("a.b.ck", "a.b.ck"),
            ("a.b.unlisted-name", "b.unlisted-name"), ("127.0.0.1", nil), ("[2001:db8::1]", nil),
            ("0x7f.1", nil), ("食狮.公司.cn", "xn--85x722f.xn--55qx5d.cn"),
            ("www.食狮.中国", "xn--85x722f.xn--fiqs8s"), (".", nil), ("a..com", nil), ("..", nil),
            (".com", nil),
        ] as [(String, String?)])
    func isWhatSomebodyRegistered(_ host: String, _ expected: String?) throws {
        let url = try WebURL("https://u:p@\(host):81/a.example.net/?b")
        #expect(url.registrableDomain.map { String($0) } == expected)
    }

    @Test("a host over the DNS length limit has no registrable domain")
    func aNameLongerThanDNSHasNone() throws {
        let most = String(repeating: "a.", count: 125) + "com"
        #expect(most.utf8.count == 253)
        #expect(try WebURL("http://\(most)/").registrableDomain == "a.com")
        #expect(try WebURL("http://\(most)./").registrableDomain == "a.com")
        #expect(try WebURL("http://a\(most)/").registrableDomain == nil)
        let long = String(repeating: "a.", count: 30_000) + "com"
        #expect(try WebURL("http://\(long)/").registrableDomain == nil)
    }
}
