import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Block list formats")
struct BlockListFormatTests {
    private func read(_ text: String) throws -> BlockList {
        let directory = try TemporaryDirectory()
        return try withExtendedLifetime(directory) { try BlockList(path: try directory.write("list", text)) }
    }

    @Test(arguments: [
        "||a.test^", "[Adblock Plus 2.0]\r! Title\r||A.test^|", "||a.test^$important # why", "a.test#why",
        "a.test## why", "a.test ##why", "address=/a.test/", "address=/b.test/.a.test/::", "address=/a.test/#",
        "local=/a.test/", "server=/a.test/ # why",
    ])
    func `an Adblock or dnsmasq rule in a block list blocks its whole domain`(text: String) throws {
        let list = try read(text)
        #expect(list.contains("www.a.test"))
        #expect(list.skippedRules == nil)
    }

    @Test(arguments: [
        "@@||a.test^", "||a.test/ads^", "||a.test^*/ads", "||a.test^$third-party", "||a.test^$badfilter",
        "||a.test:81^", "||a*.test^", "||a.test", "/a.test/", "a.test##.ad", "a.test###ad",
        "a.test#@#div > p",
        "server=/a.test/#", "server=/a.test/192.0.2.1#53", "address=/a.test/192.0.2.1",
    ])
    func `an unsupported block list rule is reported and blocks nothing`(text: String) throws {
        let list = try read("\n" + text)
        #expect(list.isEmpty)
        #expect(list.skippedRules?.contains("line 2") == true)
    }

    @Test(arguments: ["||", "||^", "||a,b^", "||a.test^ b.test", "address=/a.test", "a.test/ads", "<html>"])
    func `a block list with a malformed entry is refused`(text: String) {
        #expect(throws: BlockList.Failure.self) { try read(text) }
    }

    @Test func `a random @@ exception rule in a block list never blocks a domain`() {
        var random = SeededRandom(seed: 4)
        let pieces = ["||", "a.test", "^", "$", "/", "#", " ", "address=", "server=", "*", ",", "all", "["]
        for _ in 0..<2_000 {
            let text = (0..<5).compactMap { _ in pieces.randomElement(using: &random) }.joined()
            _ = BlockListLine(ArraySlice(text.utf8))
            if case .domains = BlockListLine(ArraySlice(("@@" + text).utf8)) { Issue.record("\(text)") }
        }
    }
}
