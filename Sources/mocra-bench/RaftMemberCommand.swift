import ArgumentParser
internal import Glibc
internal import Logging
internal import MocraCluster
import Synchronization

/// One mocra member of `mocra-bench raft`: a `RaftNode` with a key-value store. It runs until it is killed.
struct RaftMemberCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "raft-member", abstract: "Run one member for `mocra-bench raft`.", shouldDisplay: false)

    @Option var name: String
    @Option var address: String
    @Option var clientPort: UInt16
    @Option var directory: String
    @Option var electionTimeout: Int
    @Option var peer: [String] = []

    func run() async throws {
        var options = RaftOptions(
            clusterName: "bench", nodeName: name, address: address, directory: directory)
        options.peers = peer
        options.electionTimeoutMs = electionTimeout
        options.heartbeatMs = electionTimeout / 10
        var log = Logger(label: name)
        log.logLevel = .warning
        let store = RaftMemberStore()
        let node = try RaftNode(options, state: store, log: log) { [log] error in
            log.critical("\(error)")
            Glibc.exit(1)
        }
        try await node.start()
        try await RaftMemberServer(node: node, store: store).serve(port: clientPort)
    }
}

/// The replicated map. A command is an 8-byte key followed by a value of up to 247 bytes.
final class RaftMemberStore: ReplicatedState {
    private static let keyBytes = 8

    /// The latest command of each key.
    private let commands = Mutex<[UInt64: [UInt8]]>([:])

    func value(of key: [UInt8]) -> ArraySlice<UInt8> {
        commands.withLock { $0[Self.number(key)] ?? [] }.dropFirst(Self.keyBytes)
    }

    func apply(_ command: [UInt8], index: UInt64) -> [UInt8] {
        commands.withLock { $0[Self.number(command)] = command }
        return []
    }

    func snapshot() -> @Sendable () -> [UInt8] {
        let commands = commands.withLock { $0 }
        return { commands.values.flatMap { [UInt8($0.count)] + $0 } }
    }

    func restore(_ snapshot: [UInt8]) {
        var (rest, restored) = (snapshot[...], [UInt64: [UInt8]]())
        while let count = rest.popFirst() {
            let command = Array(rest.prefix(Int(count)))
            restored[Self.number(command)] = command
            rest = rest.dropFirst(Int(count))
        }
        commands.withLock { $0 = restored }
    }

    private static func number(_ key: [UInt8]) -> UInt64 {
        key.prefix(keyBytes).reduce(0) { $0 << 8 | UInt64($1) }
    }
}
