import MocraFastPath
import TestSupport
import Testing

@Suite("Envelopes beside Python's libraries")
struct EnvelopePeerTests {
    @Test(
        "Python's MessagePack libraries re-encode our message envelopes to the same bytes",
        arguments: ["msgpack", "ormsgpack"])
    func envelopes(library: String) async throws {
        let seed = UInt64.random(in: 0 ... .max)
        var random = SeededRandom(seed: seed)
        let envelopes = (0..<300).map { _ in randomEnvelope(&random).encodedMessagePack() }
        let back = try await PythonPeer.messagePack.exchange([library, "echo"], envelopes)
        #expect(back == envelopes, "seed \(seed)")
    }
}
