import Foundation
import Logging
import MocraRaft
import TestSupport
import Testing

@testable import MocraCluster

/// A state machine that lists its commands. Each command's result is its position.
final class CommandList: ReplicatedState {
    static let poison = Array("poison".utf8)

    private let list = Locked<[[UInt8]]>([])
    let restores = Locked(0)

    var commands: [[UInt8]] { list.value }
    var texts: [String] { commands.map { String(decoding: $0, as: UTF8.self) } }

    func apply(_ command: [UInt8], index: UInt64) throws(ClusterError) -> [UInt8] {
        guard command != Self.poison else { throw .storage("unknown command") }
        list.update { $0.append(command) }
        return Array("\(commands.count)".utf8)
    }

    func snapshot() -> @Sendable () -> [UInt8] {
        { [commands] in
            var encoder = RaftEncoder()
            encoder.count(commands.count)
            for command in commands { encoder.blob(command) }
            return encoder.bytes
        }
    }

    func restore(_ snapshot: [UInt8]) throws(ClusterError) {
        var decoder = RaftDecoder(snapshot)
        let commands = try? decoder.list(max: .max) { decoder throws(RaftDecodingError) in try decoder.blob()
        }
        guard let commands else { throw .storage("invalid snapshot") }
        list.set(commands)
        restores.update { $0 += 1 }
    }
}

/// A started node with its state.
struct RaftTestNode: Sendable {
    let options: RaftOptions
    let state = CommandList()
    let failure = Locked<ClusterError?>(nil)
    let node: RaftNode

    init(_ options: RaftOptions) throws {
        self.options = options
        let log = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        node = try RaftNode(options, state: state, log: log) { [failure] in failure.set($0) }
    }

    var status: RaftStatus { node.status }
    var id: MemberID { status.memberID ?? 0 }

    /// Proposes until it succeeds. On a loaded machine, a command can therefore be applied more than once.
    func write(_ text: String) async throws {
        _ = try await retrying { try await node.propose(Array(text.utf8)) }
    }

    /// The distinct commands, after a linearizable read.
    func read() async throws -> Set<String> {
        try await retrying { try await node.readBarrier() }
        return Set(state.texts)
    }

    func wait(
        sourceLocation: SourceLocation = #_sourceLocation, until condition: @Sendable (RaftStatus) -> Bool
    ) async throws {
        let held = try await eventually { condition(status) }
        try #require(held, "\(status)", sourceLocation: sourceLocation)
    }
}

/// Repeats an operation while the cluster is unavailable.
func retrying<Value>(_ operation: () async throws -> Value) async throws -> Value {
    let deadline = monotonicNanoseconds() + 60_000_000_000
    while true {
        do {
            return try await operation()
        } catch ClusterError.unavailable where monotonicNanoseconds() < deadline {
            await Task.yield()
        }
    }
}

/// The description of the error that `operation` throws.
func failureText(_ operation: () async throws -> Any) async -> String {
    do {
        _ = try await operation()
        return "no error"
    } catch {
        return "\(error)"
    }
}

/// The description of the first error, other than `unavailable`, that `operation` throws.
func refusalText(_ operation: @Sendable () async throws -> Void) async -> String {
    do {
        try await retrying(operation)
        return "no error"
    } catch {
        return "\(error)"
    }
}

func expectFailure(
    _ text: String, sourceLocation: SourceLocation = #_sourceLocation, _ operation: () async throws -> Any
) async {
    let failure = await failureText(operation)
    #expect(failure.contains(text), sourceLocation: sourceLocation)
}

func expectRefusal(
    _ text: String, sourceLocation: SourceLocation = #_sourceLocation,
    _ operation: @Sendable () async throws -> Void
) async {
    let refusal = await refusalText(operation)
    #expect(refusal.contains(text), sourceLocation: sourceLocation)
}

/// Real nodes on loopback.
final class RaftFixture: Sendable {
    /// Gives each test case a fixture, and stops its nodes afterwards.
    struct Scope: SuiteTrait, TestTrait, TestScoping {
        var isRecursive: Bool { true }

        func provideScope(
            for test: Test, testCase: Test.Case?,
            performing function: @concurrent @Sendable () async throws -> Void
        ) async throws {
            let fixture = try RaftFixture()
            var failure: (any Error)?
            do { try await RaftFixture.$current.withValue(fixture) { try await function() } } catch {
                failure = error
            }
            for member in fixture.nodes.value { await member.node.stop(handingOver: false) }
            if let failure { throw failure }
        }
    }

    @TaskLocal static var current: RaftFixture?

    let directory: TemporaryDirectory
    private let nodes = Locked<[RaftTestNode]>([])

    private init() throws { directory = try TemporaryDirectory() }

    static func freeAddress() throws -> String { "127.0.0.1:\(try FreePort.next())" }

    func options(_ name: String, peers: [String] = []) throws -> RaftOptions {
        let address = try Self.freeAddress()
        var options = RaftOptions(
            clusterName: "test", nodeName: name, address: address, directory: directory.file(name + address))
        options.peers = peers
        options.heartbeatMs = 30
        options.electionTimeoutMs = 400
        return options
    }

    func start(_ options: RaftOptions) async throws -> RaftTestNode {
        let member = try RaftTestNode(options)
        nodes.update { $0.append(member) }
        try await member.node.start()
        return member
    }

    /// Starts nodes a, b, c… that list each other as peers, and waits until the voters are promoted.
    func cluster(_ count: Int = 3, _ change: (inout RaftOptions) -> Void = { _ in }) async throws
        -> [RaftTestNode]
    {
        let all = try ["a", "b", "c", "d"].prefix(count).map { try options($0) }
        var members: [RaftTestNode] = []
        for var options in all {
            options.peers = all.map(\.address)
            change(&options)
            members.append(try await start(options))
        }
        try await members[0].node.found()
        try await settle(members)
        return members
    }

    /// Waits until every node sees exactly these members, healthy and with a leader.
    func settle(_ members: [RaftTestNode], sourceLocation: SourceLocation = #_sourceLocation) async throws {
        for member in members {
            try await member.wait(sourceLocation: sourceLocation) { status in
                Set(status.members.map(\.id)) == Set(members.map(\.id)) && status.leader != nil
                    && status.members.allSatisfy(\.isHealthy) && status.appliedIndex == status.commitIndex
                    && status.members.count(where: \.isVoter) == min(3, members.count)
            }
        }
    }
}
