import Foundation
import MocraEngine
package import MocraRaft

/// Operations on a Raft directory that need no running node.
package enum RaftDirectory {
    package struct Summary: Sendable, Equatable {
        package var clusterName: String
        package var clusterID: String
        package var generation: UInt64
        package var memberID: MemberID
        package var memberName: String
        package var members: [Membership.Member]
        package var term: UInt64
        package var lastIndex: UInt64
        /// A lower bound: a running node stores it at least once per heartbeat interval.
        package var commitIndex: UInt64
        package var snapshotIndex: UInt64

        fileprivate init(_ contents: RaftStore.Contents) {
            clusterName = contents.identity.clusterName
            clusterID = contents.identity.member.clusterID
            generation = contents.identity.member.generation
            memberID = contents.identity.member.id
            memberName = contents.identity.nodeName
            members = contents.membership.members
            term = contents.stored.hardState.term
            lastIndex = contents.lastIndex
            snapshotIndex = contents.stored.snapshot.index
            commitIndex = max(contents.stored.hardState.commit, snapshotIndex)
        }
    }

    /// Verifies and describes a directory without changing it. The node may be running.
    ///
    /// Errors: `configuration` if the directory holds no member's state, `storage` if it is damaged.
    package static func inspect(_ path: String) throws(ClusterError) -> Summary {
        guard let summary = try inspectIfJoined(path) else { throw noState(path) }
        return summary
    }

    /// Like `inspect`, but returns nil if the directory is missing or its node has not joined a cluster.
    package static func inspectIfJoined(_ path: String) throws(ClusterError) -> Summary? {
        guard exists(path) else { return nil }
        var attempt = 1
        while true {
            do throws(ClusterError) {
                let log = try RaftStore(directory: path, readOnly: true)
                defer { log.close() }
                return try log.load().map(Summary.init)
            } catch {
                // A running node may delete a file between two reads, which looks like damage once.
                guard attempt < 3 else { throw error }
                attempt += 1
            }
        }
    }

    /// Makes a stopped node the only voter of a new generation, and commits its entire log.
    package static func recover(_ path: String) throws(ClusterError) -> Summary {
        guard exists(path) else { throw noState(path) }
        let log = try RaftStore(directory: path)
        defer { log.close() }
        guard var contents = try log.load(), contents.lastIndex > 0 else { throw noState(path) }
        // A backup knows nothing of later recoveries, so only the clock can order two recoveries from it.
        let nowMs = UInt64(max(0, Date().timeIntervalSince1970 * 1_000))
        contents.identity.member.generation = max(contents.identity.member.generation + 1, nowMs)
        contents.identity.retirement = nil
        try makeSoleVoter(&contents, in: log)
        try markLive(path)
        // Delete the backup's record file, which is informational and no longer describes this directory.
        unsafe unlink(path + "/" + RaftFiles.recordName)
        return Summary(contents)
    }

    /// Opens a directory for the node that `options` describes, and refuses one that is not its own.
    static func open(_ options: RaftOptions) throws(ClusterError) -> (RaftStore, RaftStore.Contents?) {
        let path = options.directory
        let log = try RaftStore(directory: path)
        guard var contents = try log.load() else {
            try markLive(path)
            return (log, nil)
        }
        guard !isRestored(path) else {
            throw .configuration(
                "\(path) was restored from a backup and may have forgotten votes and entries, so it cannot"
                    + " rejoin as its old member. If the cluster is lost, run `mocra cluster recover"
                    + " --force`. If the cluster is running, remove this directory to join as a new member")
        }
        let identity = contents.identity
        guard identity.clusterName == options.clusterName else {
            throw .configuration(
                "\(path) belongs to the cluster \"\(identity.clusterName)\", but name is"
                    + " \"\(options.clusterName)\": correct name or raft.data_dir")
        }
        if identity.nodeName != options.nodeName {
            // A lone member may be renamed, as after recovery on another machine.
            guard contents.membership.members.map(\.id) == [identity.member.id] else {
                throw .configuration(
                    "\(path) belongs to the node \"\(identity.nodeName)\", but this node is"
                        + " \"\(options.nodeName)\": correct crawler.node_id, or remove the directory to join"
                        + " as a new member")
            }
            contents.identity.nodeName = options.nodeName
            try makeSoleVoter(&contents, in: log)
        }
        return (log, contents)
    }

    /// Commits a membership of this node alone, in a new term. The node fills in its address when it leads.
    private static func makeSoleVoter(_ contents: inout RaftStore.Contents, in log: RaftStore)
        throws(ClusterError)
    {
        let id = contents.identity.member.id
        let member = Membership.Member(
            id: id, name: contents.identity.nodeName, address: contents.membership[id]?.address ?? "",
            isVoter: true)
        let entry = Entry(
            term: contents.stored.hardState.term + 1, index: contents.lastIndex + 1,
            payload: .membership(Membership(members: [member])))
        contents.identity.member.joinedIndex = entry.index
        contents.stored.hardState = HardState(term: entry.term, vote: id, commit: entry.index)
        contents.stored.entries.append(entry)
        try log.save(contents.identity, hardState: contents.stored.hardState, appending: [entry])
    }

    /// Whether a member's directory came from a backup and has not been recovered since.
    private static func isRestored(_ path: String) -> Bool {
        !FileManager.default.fileExists(atPath: path + "/" + RaftFiles.liveMarkerName)
    }

    private static func markLive(_ path: String) throws(ClusterError) {
        let marker = path + "/" + RaftFiles.liveMarkerName
        for (name, flags) in [(marker, O_WRONLY | O_CREAT), (path, O_RDONLY | O_DIRECTORY)] {
            let descriptor = unsafe Glibc.open(name, flags | O_CLOEXEC, 0o644)
            defer { if descriptor >= 0 { close(descriptor) } }
            guard descriptor >= 0, fsync(descriptor) == 0 else {
                throw .storage("\(name) cannot be written: \(unsafe String(cString: strerror(errno)))")
            }
        }
    }

    private static func exists(_ path: String) -> Bool {
        FileManager.default.fileExists(atPath: path + "/store")
    }

    private static func noState(_ path: String) -> ClusterError {
        .configuration("\(path) holds no Raft state: check the path, or use another member's directory")
    }
}
