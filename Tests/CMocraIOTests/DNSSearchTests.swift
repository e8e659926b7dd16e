// The search list of resolv.conf, and the order in which names are tried.
import CMocraIO
import Testing

@Suite("DNS search domains")
struct DNSSearchTests {
    private func names(_ host: String, _ file: String, domains: String? = nil, options: String? = nil)
        -> String
    {
        let search = UnsafeMutablePointer<mocra_dns_search>.allocate(capacity: 1)
        defer { unsafe search.deallocate() }
        unsafe mocra_dns_search_parse(file, domains, options, search)
        var names: [String] = []
        var next: UInt8 = 0
        var name = [CChar](repeating: 0, count: Int(MOCRA_DNS_NAME_MAX) + 1)
        while true {
            let length = unsafe mocra_dns_search_next(search, host, host.utf8.count, &next, &name)
            if length == 0 { return names.joined(separator: " ") }
            names.append(String(decoding: name[..<length].map { UInt8($0) }, as: UTF8.self))
        }
    }

    @Test("the names to look up follow the search list of resolv.conf")
    func candidatesFollowTheFile() {
        let long = Array(repeating: String(repeating: "a", count: 62), count: 4).joined(separator: ".")
        let rows: [(host: String, file: String, expected: String)] = [
            ("h", "", "h"), ("h", "search a b\n", "h.a h.b h"), ("h.x", "search a b", "h.x h.x.a h.x.b"),
            ("h.x", "search a\noptions rotate ndots:5\n", "h.x.a h.x"), ("h.", "search a", "h"),
            ("h", "options ndots:0\nsearch a", "h h.a"), ("h", "search a\ndomain b c", "h.b h"),
            ("H", "search\tA. . b..c d # e\r\n;search f\r\n", "h.a h.d h"), ("h", "searching a", "h"),
            ("h", "search a\noptions ndots: 0", "h.a h"), (long, "search ab c", "\(long) \(long).c"),
        ]
        for row in rows { #expect(names(row.host, row.file) == row.expected, "\(row.file)") }
    }

    @Test("DNS search settings in the environment override resolv.conf")
    func theEnvironmentOverridesTheFile() {
        #expect(
            names("h.x", "search a\noptions ndots:1", domains: "b c", options: "ndots:2") == "h.x.b h.x.c h.x"
        )
        #expect(names("h", "search a", domains: "") == "h")
    }
}
