// Tests the sort form of a URL, which web archives use as an index key.

import Testing

@testable import MocraFastPath
@testable import MocraHTTP

@Suite("URL sort form")
struct URLSortFormTests {
    @Test(
        "a URL's sort key reverses its host labels, like the SURT form of web archives",
        arguments: [
            ("http://www.example.com/path?query", "com,example,www)/path?query"),
            ("https://user:secret@WWW.Example.com:8443/a?b#c", "com,example,www:8443)/a?b"),
            ("http://example.com.:80/", "com,example)/"), ("http://localhost/?", "localhost)/?"),
            ("http://127.1:81/x", "127.0.0.1:81)/x"), ("http://[::1]:81/x#y", "[::1]:81)/x"),
            ("http://a..b/", "b,,a)/"), ("http://./", ",)/"),
            ("http://münchen.de/ü", "de,xn--mnchen-3ya)/%C3%BC"),
            ("http://1.a2/", "a2,1)/"),
        ])
    func isAsInWebArchives(_ text: String, _ expected: String) throws {
        #expect(try WebURL(text).sortForm == expected)
    }

    @Test("the URL sort keys of one domain and its subdomains are adjacent")
    func hostsOfADomainAreNeighbours() throws {
        let hosts = [
            "example.com", "a.example.com", "b.a.example.com", "z.example.com", "example-a.com",
            "examplea.com", "a.examplea.com", "example.org",
        ]
        let sorted = try hosts.map { try WebURL("http://\($0)/").sortForm }.sorted()
        let inside = sorted.indices.filter {
            sorted[$0].hasPrefix("com,example)") || sorted[$0].hasPrefix("com,example,")
        }
        #expect(inside == Array(inside[0]..<(inside[0] + 4)))
    }
}
