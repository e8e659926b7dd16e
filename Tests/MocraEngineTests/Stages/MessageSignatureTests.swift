import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Web Bot Auth's published vectors")
struct MessageSignatureTests {
    private struct Vector: Decodable {
        let key: [String: String]
        let targetUrl: String
        let createdMs: Int64
        let expiresMs: Int64
        let nonce: String
        let label: String
        let signature: String
        let signatureInput: String
        let signatureAgent: String?
        let signatureAgentKey: String?
    }

    private static let directory = TestData.directory("web-bot-auth")

    @Test(.enabled(if: directory != nil, "the web-bot-auth data is missing"), arguments: [1, 2])
    func `request signing reproduces the Ed25519 test vectors`(version: Int) throws {
        let path = "\(Self.directory ?? "")/web_bot_auth_architecture_v\(version).json"
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let vectors = try decoder.decode([Vector].self, from: Data(contentsOf: URL(fileURLWithPath: path)))
            .filter { $0.key["crv"] == "Ed25519" }
        #expect(vectors.count == 2)
        for vector in vectors {
            let seed = try #require(Base64.decodeURLSafe(vector.key["d"] ?? ""))
            let key = try #require(SigningKey(seed: seed))
            #expect(key.publicText == vector.key["x"])
            var components = [
                MessageSignature.component(authority: URL(string: vector.targetUrl)?.host ?? "")
            ]
            if let expected = vector.signatureAgent {
                let (agent, field) = MessageSignature.component(
                    agent: "https://signature-agent.test", member: vector.signatureAgentKey)
                #expect(field == expected)
                components.append(agent)
            }
            let made = MessageSignature(
                label: vector.label, covering: components,
                seconds: vector.createdMs / 1_000...vector.expiresMs / 1_000,
                nonce: Base64.decode(vector.nonce) ?? [], key: key)
            #expect(made.input == vector.signatureInput)
            #expect(made.signature == vector.signature)
        }
    }
}
