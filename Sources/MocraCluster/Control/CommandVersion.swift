package import MocraEngine
package import MocraRaft

/// The version of everything that members send to each other or store for each other: Raft commands,
/// journal fields and request identities.
///
/// Each node reports the newest version that it understands. The leader raises the cluster's version once
/// every member has reported a newer one, and it never goes down. Code that writes something new must check
/// `ControlMachine.commandVersion` first.
package enum CommandVersion {
    /// The version of mocra 0.1.0, and of a new cluster.
    package static let initial: UInt8 = 1
    /// Introduced nodes' faults, journal repairs, and the placement of shards by module version.
    package static let faults: UInt8 = 2
    /// Introduced the hosts' logs of seen URLs in shard journals, for runs that are submitted from then on.
    package static let hostLogs: UInt8 = 3
    /// Introduced bound keys in forwarded requests, idempotency keys by account, and erasing runs.
    package static let accounts: UInt8 = 3
    /// Introduced the fault of a node that cannot reach the web.
    package static let outages: UInt8 = 4
    /// Introduced the account of a run, by which eviction, placement and implied locks separate runs, and the
    /// summary that replaces a cancelled run's record.
    package static let isolation: UInt8 = 4
    /// Introduced task streams, with their calls and their notes between shards.
    package static let streams: UInt8 = 4
    /// Introduced routes after `#` as part of a request's identity, for runs that are submitted from then on.
    package static let routes: UInt8 = 4
    /// Introduced overrides for whole domains, with their budgets.
    package static let domains: UInt8 = 5
    /// Introduced the priority and start time of a stream's task, cancellation with results, and batches of
    /// tasks in the broker.
    package static let scheduledTasks: UInt8 = 5
    /// Introduced votes between shards.
    package static let votes: UInt8 = 6
    /// Introduced resuming a sharded run that has ended.
    package static let resumes: UInt8 = 6
    /// Introduced the digest of a shard's block lists in its reports.
    package static let blockDigests: UInt8 = 6
    /// Introduced the job in a run's record, and the copying of its lists.
    package static let jobs: UInt8 = 6
    /// Introduced the rows of pages whose output is on one node's disk, for runs that are submitted from then
    /// on.
    package static let outputPages: UInt8 = 6
    /// Introduced waiting links, small hosts and indexed logs, for runs that are submitted from then on.
    private static let linkBatches: UInt8 = 7
    /// Introduced stopping and changing a run, moving it to the shards, and the heirs of shards.
    package static let steering: UInt8 = 7
    /// Introduced the spelling of a request's URL, the files of feeds, and a job's pattern files, dropped
    /// parameters and pages beyond the scope.
    package static let urlControls: UInt8 = 7
    /// Introduced additions to a sharded job that its engines take while they run, the slot that a changed
    /// run keeps, and stops that new work does not undo.
    package static let amendments: UInt8 = 8
    /// The newest version that this build understands.
    package static let supported: UInt8 = 8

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
    /// The version that introduced the command.
    package var version: UInt8 {
        switch self {
        case .shards(.override(let host, _?)) where host.hasPrefix("*."): CommandVersion.domains
        case .change(_, _, _, .amends): CommandVersion.amendments
        case .stop, .change, .shards(.setHeir): CommandVersion.steering
        case .cancelTasks: CommandVersion.scheduledTasks
        case .resume: CommandVersion.resumes
        case .renew, .expire, .forget, .submit, .adopt, .claim, .report, .cancel, .setPaused,
            .replaceSettings, .resetSchedule, .fire, .shards, .setBusyRuns, .reopen, .removedLetters:
            CommandVersion.initial
        case .raiseVersion(let version): version
        case .setFault(_, .network): CommandVersion.outages
        case .setFault, .journal: CommandVersion.faults
        case .erase: CommandVersion.accounts
        }
    }
}

extension ControlMachine {
    /// The newest version that all these Raft members understand. A member that is down counts with what it
    /// reported last, and one that has never reported holds the cluster at its version.
    package func commandVersion(understoodBy members: [MemberID]) -> UInt8 {
        let reported = members.map { nodes[$0]?.profile.commandVersion ?? CommandVersion.initial }
        return max(commandVersion, reported.min() ?? CommandVersion.initial)
    }

    /// Whether a command may be proposed. A member stops at an entry that it cannot decode.
    func permits(_ command: ControlCommand, members: [MemberID]) -> Bool {
        guard case .raiseVersion = command else { return command.version <= commandVersion }
        return command.version <= commandVersion(understoodBy: members)
    }
}
