package import MocraEngine
package import MocraRaft

/// The version of everything that members send to each other or store for each other: Raft commands,
/// journal fields and request identities.
///
/// Each node reports the newest version that it understands. The leader raises the cluster's version once
/// every member has reported a newer one, and it never goes down. Code that writes something new must check
/// `ControlMachine.commandVersion` first.
package enum CommandVersion {
    /// The version of mocra 0.1.0, and of a cluster that has just been formed.
    package static let initial: UInt8 = 1
    /// The version of the previous release. A node takes no work until its cluster has reached it.
    package static let oldest: UInt8 = 8
    /// The newest version that this build understands.
    package static let supported: UInt8 = 10

    // Stored logs and runs keep the rules of their own version, which these name.

    /// Introduced the placement of shards by module version.
    package static let faults: UInt8 = 2
    /// Introduced the hosts' logs of seen URLs in shard journals.
    private static let hostLogs: UInt8 = 3
    /// Introduced the account of a run, by which eviction, placement and implied locks separate runs, and the
    /// summary that replaces a cancelled run's record.
    package static let isolation: UInt8 = 4
    /// Introduced routes after `#` as part of a request's identity.
    package static let routes: UInt8 = 4
    /// Introduced the mark of a stream's run.
    package static let scheduledTasks: UInt8 = 5
    /// Introduced votes between shards.
    package static let votes: UInt8 = 6
    /// Introduced the rows of pages whose output is on one node's disk.
    package static let outputPages: UInt8 = 6
    /// Introduced waiting links, small hosts and indexed logs.
    private static let linkBatches: UInt8 = 7
    /// Introduced the mark of a run that has ended and can be resumed.
    package static let steering: UInt8 = 7
    /// Introduced the spelling of a request's URL, and the files of feeds.
    package static let urlControls: UInt8 = 7
    /// Introduced the slot that a changed run keeps, and stops that new work does not undo.
    package static let amendments: UInt8 = 8
    /// Introduced the passes of jobs, and blocks that remove items.
    package static let recrawls: UInt8 = UInt8(JobPlace.recrawlVersion)

    /// The layout of a run that was submitted at this version.
    package static func seenLayout(at version: UInt8) -> SeenLayout {
        version >= linkBatches ? .indexed : version >= hostLogs ? .logs : .rows
    }

    /// The version that a node with these settings reports.
    package static func allowed(by raft: RaftConfiguration) -> UInt8 {
        UInt8(min(raft.maxCommandVersion ?? .max, Int(supported)))
    }
}

extension ControlCommand {
    /// The version that the cluster needs for the command.
    package var version: UInt8 {
        switch self {
        // These lead to a cluster's first raise.
        case .renew, .expire, .forget: CommandVersion.initial
        case .raiseVersion(let version): version
        case .endSeries: CommandVersion.recrawls
        case .submit(let run, _, _, _) where run.series != nil: CommandVersion.recrawls
        case .submit, .adopt, .claim, .report, .cancel, .cancelTasks, .setPaused, .replaceSettings,
            .resetSchedule, .fire, .shards, .setBusyRuns, .reopen, .resume, .stop, .change, .removedLetters,
            .setFault, .erase, .journal:
            CommandVersion.oldest
        }
    }
}

extension ControlMachine {
    /// The newest version that all these Raft members understand. A member that is down counts with what it
    /// reported last, but only a running one holds the cluster below `CommandVersion.oldest`.
    package func commandVersion(understoodBy members: [MemberID]) -> UInt8 {
        let reported = members.map { member in
            guard let node = nodes[member] else { return CommandVersion.oldest }
            return max(node.profile.commandVersion, node.isLive ? 0 : CommandVersion.oldest)
        }
        return max(commandVersion, reported.min() ?? CommandVersion.initial)
    }

    /// Why this build cannot work in the cluster yet, and the upgrade step. It names no node.
    package var versionProblem: String? {
        guard commandVersion < CommandVersion.oldest else { return nil }
        guard nodes.values.contains(where: { $0.isLive && $0.profile.commandVersion < CommandVersion.oldest })
        else { return "the cluster has not raised its command version yet" }
        return
            "a running member is below command version \(CommandVersion.oldest), so this node takes no work:"
            + " upgrade the remaining nodes too, or bring the cluster to mocra 0.7.0 first"
    }

    /// Whether a command may be proposed. A member stops at an entry that it cannot decode.
    func permits(_ command: ControlCommand, members: [MemberID]) -> Bool {
        guard case .raiseVersion = command else { return command.version <= commandVersion }
        return command.version <= commandVersion(understoodBy: members)
    }
}
