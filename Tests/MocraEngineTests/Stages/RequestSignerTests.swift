import Foundation
import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Signature reuse and key rotation")
struct RequestSignerTests {
    @Test
    func `a request signature is reused for the same host and port until its reuse period ends`() throws {
        let path = NSTemporaryDirectory() + "/mocra-identity-\(UUID().uuidString)"
        try IdentityFile(path).create(try BotIdentity(agent: "https://bot.example.org"))
        defer { try? FileManager.default.removeItem(atPath: path) }
        let signer = try RequestSigner(IdentityFile(path), .dictionary, reuseMs: 300_000)
        func headers(_ url: String, atMs offset: Int64) throws -> [HeaderField] {
            var request = FetchRequest(try WebURL(url))
            signer.sign(&request, at: WallClockInstant(milliseconds: 1_800_000_000_000 + offset))
            return request.headers
        }
        let first = try headers("https://a.example/1", atMs: 0)
        #expect(first.count == 3)
        #expect(try headers("https://a.example/2", atMs: 299_999) == first)
        #expect(try headers("https://a.example:8443/", atMs: 1) != first)
        let second = try headers("https://a.example/", atMs: 300_000)
        #expect(second != first)
        // The clock was set back.
        #expect(try headers("https://a.example/", atMs: 100_000) != second)
    }

    @Test
    func `key rotation publishes the new signing key before use, and keeps the old one published after`()
        throws
    {
        var identity = try BotIdentity(agent: "https://bot.example.org")
        let old = try #require(identity.signingKey(at: 0)).id
        let new = try identity.rotate(afterSeconds: 10_000, at: 0)
        let stored = try BotIdentity(json: String(decoding: identity.fileContent(), as: UTF8.self))
        func published(at time: Int64) -> [String] {
            let directory = String(decoding: stored.directory(at: time), as: UTF8.self)
            return [old, new].filter { directory.contains($0) }
        }
        #expect(stored.signingKey(at: 9_999)?.id == old)
        #expect(stored.signingKey(at: 10_000)?.id == new)
        #expect(published(at: 0) == [old, new])
        #expect(published(at: 10_000 + BotIdentity.signatureSeconds) == [old, new])
        #expect(published(at: 13_600) == [new])
    }
}
