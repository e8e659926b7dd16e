import NIOCore
import NIOEmbedded
import TestSupport
import Testing

@testable import MocraCluster

/// Two handlers joined in memory, so that the test decides how the bytes between them are cut.
struct TLSHandlerTests {
    private final class Pair {
        let (client, server) = (EmbeddedChannel(), EmbeddedChannel())
        private var random: SeededRandom

        init(seed: UInt64, serverTrusts: String = "ours") throws {
            random = SeededRandom(seed: seed)
            let directory = try TemporaryDirectory()
            for name in ["ours", "theirs"] {
                try ClusterCertificates.make(
                    directory: directory.file(name), cluster: "test", nodes: ["a.test", "b.test"], days: 1)
            }
            for (channel, node, roots) in [(client, "a.test", "ours"), (server, "b.test", serverTrusts)] {
                let context = try TLSContext(
                    chain: readText(directory.file("ours/\(node).pem")),
                    key: readText(directory.file("ours/\(node).key")),
                    trust: .init(path: directory.file("\(roots)/ca.pem"), requiresCertificate: true),
                    minimumVersion: .tls13)
                try channel.pipeline.syncOperations.addHandler(
                    TLSHandler(context, isClient: channel === client, closeTimeout: .seconds(1)))
                try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 1)).wait()
            }
        }

        /// Delivers records in both directions, in random pieces, until neither side has any.
        func exchange() throws {
            while try move(from: client, to: server) || move(from: server, to: client) {}
        }

        private func move(from source: EmbeddedChannel, to target: EmbeddedChannel) throws -> Bool {
            guard var records = try source.readOutbound(as: ByteBuffer.self) else { return false }
            while records.readableBytes > 0 {
                let limit = Bool.random(using: &random) ? 7 : 40_000
                let length = Int.random(in: 1...min(limit, records.readableBytes), using: &random)
                try target.writeInbound(records.readSlice(length: length) ?? ByteBuffer())
            }
            return true
        }

        func received(by channel: EmbeddedChannel) throws -> [UInt8] {
            var bytes: [UInt8] = []
            while let buffer = try channel.readInbound(as: ByteBuffer.self) {
                bytes += buffer.readableBytesView
            }
            return bytes
        }
    }

    @Test(
        "the TLS handler delivers every byte, wherever the TLS records are split", arguments: UInt64(1)...20)
    func everyByteArrivesHoweverTLSRecordsAreSplit(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let pair = try Pair(seed: seed)
        let payloads = [0, 1, 16_384, 16_385, Int.random(in: 1...60_000, using: &random)].map { count in
            (0..<count).map { UInt8(truncatingIfNeeded: $0 &* 31 &+ count) }
        }
        // The client writes before the handshake, and the server just before it closes.
        for payload in payloads { pair.client.writeAndFlush(ByteBuffer(bytes: payload), promise: nil) }
        try pair.exchange()
        #expect(try pair.received(by: pair.server) == payloads.flatMap(\.self))
        #expect(PeerTLS.peer(of: pair.server, isNamed: "a.test"))
        #expect(!["b.test", ".test", "A.test", ""].contains { PeerTLS.peer(of: pair.server, isNamed: $0) })
        for payload in payloads { pair.server.write(ByteBuffer(bytes: payload), promise: nil) }
        pair.server.close(promise: nil)
        try pair.exchange()
        #expect(try pair.received(by: pair.client) == payloads.flatMap(\.self))
        #expect(!pair.server.isActive && !pair.client.isActive)
    }

    @Test("the TLS handler delivers no data from a client with an untrusted certificate")
    func untrustedClientDeliversNothing() throws {
        let pair = try Pair(seed: 1, serverTrusts: "theirs")
        pair.client.writeAndFlush(ByteBuffer(string: "hello"), promise: nil)
        let error = try #require(throws: TLSError.self) { try pair.exchange() }
        #expect(error.description.contains("certificate verify failed"))
        #expect(try pair.received(by: pair.server).isEmpty && !pair.server.isActive)
    }

    @Test func anAlteredTLSRecordClosesTheConnection() throws {
        let pair = try Pair(seed: 1)
        try pair.exchange()
        try pair.client.writeOutbound(ByteBuffer(string: "hello"))
        var record = Array(try #require(try pair.client.readOutbound(as: ByteBuffer.self)).readableBytesView)
        record[record.count - 1] ^= 1
        #expect(throws: TLSError.self) { try pair.server.writeInbound(ByteBuffer(bytes: record)) }
        #expect(try pair.received(by: pair.server).isEmpty && !pair.server.isActive)
    }

    @Test func aPendingWriteFailsIfTheConnectionClosesDuringTheTLSHandshake() throws {
        let pair = try Pair(seed: 1)
        let written = pair.client.writeAndFlush(ByteBuffer(string: "hello"))
        pair.client.close(promise: nil)
        #expect(throws: ChannelError.ioOnClosedChannel) { try written.wait() }
    }
}
