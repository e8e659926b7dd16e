import Foundation
import MocraRaft
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import MocraCluster

@Suite(RaftFixture.Scope())
struct RaftTransportTests {
    private final class Collector: ChannelInboundHandler, Sendable {
        typealias InboundIn = ByteBuffer

        let bytes = Locked<[UInt8]>([])

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            bytes.update { $0 += unwrapInboundIn(data).readableBytesView }
        }
    }

    /// Sends bytes to a node, stays silent, and returns the frames received until the node hangs up.
    private func exchange(_ bytes: [UInt8], with member: RaftTestNode, tls: PeerTLS? = nil) async throws
        -> String
    {
        let address = try PeerAddress(member.options.address, key: "address")
        let collector = Collector()
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    if let tls { try channel.pipeline.syncOperations.addHandler(tls.handler(isClient: true)) }
                    try channel.pipeline.syncOperations.addHandler(collector)
                }
            }
            .connect(host: address.host, port: address.port).get()
        channel.writeAndFlush(ByteBuffer(bytes: bytes), promise: nil)
        #expect(try await eventually { !channel.isActive })
        return "\(try RaftWireTests.decode(collector.bytes.value))"
    }

    private func strangerHello(name: String = "peer") -> PeerFrame {
        var hello = RaftWireTests.hello
        hello.lane = .single
        hello.member = nil
        hello.nodeName = name
        return .hello(hello)
    }

    @Test(
        "a Raft node refuses invalid frames with a reason, and keeps working",
        arguments: [
            (Array("GET / HTTP/1.1\r\n\r\n".utf8), "exceeds the limit of 8192"),
            ([0, 0, 0x20, 1], "a frame of 8193 bytes"),
            ([0, 0, 0, 0], "truncated"),
            ([0, 0, 0, 1, 99], "unknown frame type 99"),
            ([0, 0, 0, 3, 1, 1, 65], "Raft protocol"),
            ([0, 0, 0, 1, 3], "out of order"),
        ] as [([UInt8], String)])
    func garbageIsRefused(bytes: [UInt8], reason: String) async throws {
        let fixture = try #require(RaftFixture.current)
        let member = try await fixture.start(fixture.options("a"))
        #expect(try await exchange(bytes, with: member).contains(reason))
        try await member.write("one")
    }

    @Test func aRaftNodeRefusesMemberOnlyRequestsFromANonMember() async throws {
        let fixture = try #require(RaftFixture.current)
        let member = try await fixture.start(fixture.options("a"))
        for (frame, reason) in [
            (PeerFrame.message(term: 99, .timeoutNow), "not a member"),
            (.request(id: 1, .remove(member.id)), "only members"),
            (.request(id: 1, .join(5, name: "other", address: "127.0.0.1:1")), "its own name"),
        ] {
            #expect(
                try await exchange(RaftWireTests.encode([strangerHello(), frame]), with: member).contains(
                    reason))
        }
        #expect(member.status.term < 99 && member.status.members.count == 1)
    }

    private func useCertificate(
        _ options: inout RaftOptions, in directory: String, trusting roots: String? = nil
    ) {
        options.tlsCert = "\(directory)/\(options.nodeName).pem"
        options.tlsKey = "\(directory)/\(options.nodeName).key"
        options.tlsCA = "\(roots ?? directory)/ca.pem"
    }

    @Test("Raft's mutual TLS admits only a trusted certificate that bears the peer's own name")
    func mutualTLSAdmitsOnlyTheNamedHoldersOfItsCertificates() async throws {
        let fixture = try #require(RaftFixture.current)
        let (ours, theirs) = (fixture.directory.file("ours"), fixture.directory.file("theirs"))
        try ClusterCertificates.make(directory: ours, cluster: "test", nodes: ["a"], days: 10)
        try ClusterCertificates.make(directory: ours, cluster: "test", nodes: ["b", "c"], days: 365)
        try ClusterCertificates.make(directory: theirs, cluster: "test", nodes: ["c"], days: 365)
        let members = try await fixture.cluster(2) { useCertificate(&$0, in: ours) }
        try await members[1].write("one")
        try await members[0].wait { $0.warnings.contains { $0.contains("expires in 9 days") } }

        let peers = [members[0].options.address]
        for (certificates, roots) in [(theirs, ours), (ours, theirs)] {
            var options = try fixture.options("c", peers: peers)
            useCertificate(&options, in: certificates, trusting: roots)
            let refused = try await fixture.start(options)
            try await refused.wait { $0.error?.contains("TLS handshake") == true }
        }
        var options = try fixture.options("c", peers: peers)
        let plain = try await fixture.start(options)
        try await plain.wait { $0.error?.contains("TLS") == true }

        useCertificate(&options, in: ours)
        let claim = RaftWireTests.encode([strangerHello(name: "b")])
        #expect(
            try await exchange(claim, with: members[0], tls: PeerTLS(options)).contains(
                "for another name"))
        #expect(members[0].status.members.count == 2)
    }

    @Test("generating cluster certificates overwrites no file, and only the owner can read the keys")
    func certificatesAreNeverOverwrittenAndKeysArePrivate() async throws {
        let directory = try TemporaryDirectory()
        func make(_ nodes: String...) async -> String {
            await failureText {
                _ = try ClusterCertificates.make(
                    directory: directory.path, cluster: "t", nodes: nodes, days: 1)
            }
        }
        #expect(await make("a") == "no error")
        for name in ["a.key", "ca.key"] {
            let attributes = try FileManager.default.attributesOfItem(atPath: directory.file(name))
            #expect(attributes[.posixPermissions] as? Int == 0o600)
        }
        #expect(await make("b", "a").contains("already exists"))
        #expect(!FileManager.default.fileExists(atPath: directory.file("b.key")))
        for name in ["ca", "../b", "b,DNS:a", ""] { #expect(await make(name).contains("cannot name")) }
        try FileManager.default.removeItem(atPath: directory.file("ca.key"))
        #expect(await make("b").contains("must be a CA certificate"))
    }

    @Test func unsafeOrInvalidRaftSettingsAreRefused() async throws {
        let fixture = try #require(RaftFixture.current)
        let certificates = fixture.directory.file("tls")
        try ClusterCertificates.make(
            directory: certificates, cluster: "test", nodes: ["a", "b"], days: 1)
        /// Nothing listens before `start`.
        func error(_ change: (inout RaftOptions) -> Void) async throws -> String {
            var options = try fixture.options("a")
            change(&options)
            return await failureText { try RaftTestNode(options) }
        }
        func tlsError(_ change: (inout RaftOptions) -> Void) async throws -> String {
            try await error {
                useCertificate(&$0, in: certificates)
                change(&$0)
            }
        }
        #expect(try await error { $0.address = "0.0.0.0:7000" }.contains("set raft.advertise"))
        #expect(
            try await error { ($0.address, $0.advertise) = ("[::]:7000", "a:7000") }.contains(
                "raft.allow_plaintext"))
        #expect(
            try await error {
                ($0.address, $0.advertise, $0.allowsPlaintext) = ("0.0.0.0:7000", "a:7000", true)
            } == "no error")
        for peer in ["a", "a:", ":1", "a:0", "a:65536", "::1:7", "http://a:1"] {
            #expect(try await error { $0.peers = [peer] }.contains("is not HOST:PORT"))
        }
        #expect(try await tlsError { $0.tlsCA = nil }.contains("set together"))
        #expect(try await tlsError { $0.nodeName = "b" }.contains("is not for the node"))
        #expect(try await tlsError { $0.tlsKey = certificates + "/b.key" }.contains("does not match"))
        #expect(try await tlsError { $0.tlsCA = certificates + "/none" }.contains("cannot be read"))
        #expect(try await tlsError { $0.tlsCA = $0.tlsKey }.contains("not a valid"))

        let running = try await fixture.start(fixture.options("a"))
        var options = try fixture.options("b")
        options.address = running.options.address
        await expectFailure("cannot listen") { try await fixture.start(options) }
        #expect(try RaftDirectory.inspectIfJoined(options.directory) == nil)
    }
}
