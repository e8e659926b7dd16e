// CDXJ keys. The expected ones are the output of surt 0.3.1, which pywb and cdxj-indexer use.
import Testing

@testable import MocraSinks

@Suite("Sinks: index keys")
struct WARCIndexKeyTests {
    @Test func `the URL keys of the CDXJ index match those that pywb computes`() {
        let (id, token) = ("0123456789abcdefabcdef0123456789", "abcdefghijklmnopqrstuvwx")
        let rows: [(String, String)] = [
            ("/p?PHPSESSID=\(id)", "/p"),
            ("/p?b=1&jsessionid=\(id)&a=2", "/p?a=2&b=1"),
            ("/p?a=1&sid=\(id)", "/p?&a=1"),
            ("/p?sid=12", "/p?sid=12"),
            ("/p?sid=\(id)0", "/p?sid=\(id)0"),
            ("/p?osCsid=\(id)&a=1", "/p?osca=1"),
            ("/p?sid=\(id)&sid=\(id)", "/p?&sid=\(id)"),
            ("/p;jsessionid=\(id)", "/p;jsessionid=\(id)"),
            ("/p?ASPSESSIONIDABCDEFGH=\(token)&a", "/p?a"),
            ("/p?z&CFID=1&CFTOKEN=2-a&b", "/p?b&z"),
            ("/p?cfid=&cftoken=2", "/p?cfid=&cftoken=2"),
            ("/a/(S(\(token))F(\(token)))/b/c.aspx", "/a/b/c.aspx"),
            ("/(\(token))/c.aspx?x=1", "/c.aspx?x=1"),
            ("/(\(token))/c.html", "/(\(token))/c.html"),
            ("/a%2F..%2F..%2Fb//c/", "/../b/c"),
            ("/?", "/"),
        ]
        for (target, key) in rows { #expect(WARCIndex.key(of: "http://a.test\(target)") == "test,a)\(key)") }
        #expect(WARCIndex.key(of: "http://[::1]:81/a") == "::1:81)/a")
    }
}
