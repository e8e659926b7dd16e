package import MocraEngine

/// Sends commands and cache operations through the Raft log, from any member.
package struct ControlClient: Sendable {
    package let raft: RaftNode
    package let replica: ControlReplica

    package init(_ raft: RaftNode, _ replica: ControlReplica) {
        self.raft = raft
        self.replica = replica
    }

    /// Returns once the local replica has applied the command.
    @discardableResult
    package func send(_ command: ControlCommand) async throws(ClusterError) -> ControlResult {
        let members = raft.status.members.map(\.id)
        guard replica.read({ $0.permits(command, members: members) }) else {
            try checkVersion()
            throw .configuration(
                "this needs command version \(command.version): finish upgrading the cluster's nodes")
        }
        return try ControlCodec.decode(
            try await propose(.control, ControlCodec.json(command), version: command.version))
    }

    /// Throws until the cluster has reached `CommandVersion.oldest`.
    package func checkVersion() throws(ClusterError) {
        if let problem = replica.read(\.versionProblem) { throw .unavailable(problem) }
    }

    private func propose(
        _ kind: ControlCodec.Entry.Kind, _ payload: [UInt8], version: UInt8 = CommandVersion.initial
    ) async throws(ClusterError) -> [UInt8] {
        let status = raft.status
        let entry = ControlCodec.Entry(
            kind: kind, timeMs: replica.timestampMs(term: status.term), term: status.term,
            generation: status.generation, payload: payload, version: version)
        return try await raft.propose(ControlCodec.bytes(of: entry))
    }
}

extension ControlClient: ListableCacheBackend {
    package func keys(withPrefix prefix: String) async throws(SharedCacheError) -> [String] {
        do throws(ClusterError) {
            try await raft.readBarrier()
        } catch {
            throw .unavailable(error.description)
        }
        return replica.cacheKeys(withPrefix: prefix)
    }

    package func usage(of operation: CacheOperation) -> AccountCacheUsage {
        replica.cacheUsage(of: operation)
    }

    package func perform(_ operation: CacheOperation) async throws(SharedCacheError) -> CacheResult {
        do throws(ClusterError) {
            if operation.isRead {
                try await raft.readBarrier()
                // Nil means that the key has just expired. That read goes through the log, so that all
                // members agree on the expiry.
                if let result = replica.readCache(operation) { return result }
            }
            guard let result = CacheResult(bytes: try await propose(.cache, operation.bytes)) else {
                throw ControlCodec.malformed
            }
            return result
        } catch {
            throw .unavailable(error.description)
        }
    }
}
