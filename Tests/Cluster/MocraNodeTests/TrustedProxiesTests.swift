import Testing

@testable import MocraNode

@Suite struct TrustedProxiesTests {
    @Test(
        "the API trusts a forwarded scheme header only from loopback and configured proxies",
        arguments: [
            ("127.0.0.9", true), ("::1", true), ("::ffff:127.0.0.1", true), ("192.0.2.127", true),
            ("192.0.2.128", false), ("2001:db8::7", true), ("2001:db8::8", false), ("198.51.100.1", false),
        ])
    func onlyTrustedPeersNameTheScheme(peer: String, isTrusted: Bool) {
        let proxies = TrustedProxies(["192.0.2.0/25", "2001:db8::7"])
        #expect(proxies.scheme(forwarded: "https", by: peer) == (isTrusted ? "https" : nil))
    }

    @Test(
        "a trusted proxy entry that is not an address or a CIDR range is reported",
        arguments: ["proxy", "192.0.2.0/33", "192.0.2.0/", ""])
    func invalidEntriesAreFound(entry: String) {
        #expect(TrustedProxies.firstInvalid(in: ["::/0", entry]) == entry)
    }
}
