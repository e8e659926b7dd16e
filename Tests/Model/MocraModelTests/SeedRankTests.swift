import Testing

@testable import MocraModel

@Suite("Ranks in seed lists")
struct SeedRankTests {
    @Test(arguments: [
        "1.0,a.test\n2000.0,b.test", "url,Rank\na.test,#1\nb.test,\"2,000.00\"",
        "url;rank\na.test;1,0\nb.test;2.000,00", "url\trank\na.test\t1.00E+00\nb.test\t2\u{A0}000",
        #"[{"url":"a.test","rank":1.000},{"url":"b.test","rank":"2,000"}]"#,
        #"{"sites":[{"domain":"a.test","global_rank":1},{"domain":"b.test","global_rank":2e3}]}"#,
        "{\"url\":\"a.test\",\"rank\":1}\n{\"url\":\"b.test\",\"rank\":2000}",
        "[1,\"a.test\"]\n[2000,\"b.test\"]",
    ])
    func `a seed list gives the same ranks in every supported notation`(text: String) throws {
        let list = try seedList(Array(text.utf8))
        #expect(list.seeds.map(\.rank) == [1, 2_000])
        #expect(list.warnings.isEmpty)
    }

    @Test(arguments: ["1.000", "1.234", "1,5", "2.5", "0", "-3", "high", "1e99"])
    func `a seed list's ambiguous or invalid rank gives a warning, and its seed is kept`(rank: String) throws
    {
        let list = try seedList(Array("url;rank\na.test;1\nb.test;\(rank)".utf8))
        #expect(list.seeds.map(\.rank) == [1, nil])
        #expect(list.warnings.first?.hasPrefix("line 3: the rank \(rank) is") == true)
    }

    @Test(arguments: [
        "url,rank\na.test,\nb.test,N/A", #"[{"url":"a.test","rank":null},"b.test"]"#,
        "[7,\"a.test\"]\n[9,\"b.test\"]",
    ])
    func `a seed without a rank in a ranked seed list gives no warning`(text: String) throws {
        let list = try seedList(Array(text.utf8))
        #expect(list.seeds.map(\.rank) == [nil, nil])
        #expect(list.warnings.isEmpty)
    }
}
