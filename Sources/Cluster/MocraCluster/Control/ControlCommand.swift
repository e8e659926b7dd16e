package import MocraEngine
package import MocraRaft

/// A change to the control state. Case names and labels are part of the Raft log's format.
package enum ControlCommand: Codable, Sendable, Equatable {
    /// Renews a node's lease. `profile` is nil if the state already has the current one.
    case renew(member: MemberID, profile: ControlNode.Profile?, acceptsRuns: Bool, wallClockMs: Int64)
    /// Ends a lease, unless it was renewed after `renewals`.
    case expire(member: MemberID, renewals: UInt64)
    /// Drops a node whose lease has expired and that is no longer a Raft member.
    case forget(member: MemberID)
    case submit(run: ControlRun, queueLimit: Int, sheds: Bool, time: String)
    /// Adds runs that exist only on one node's disk, such as those from before it joined.
    case adopt(member: MemberID, runs: [ControlRun])
    /// Takes over a finished or suspended run from the member that this node was before it joined again.
    case claim(member: MemberID, run: String, epoch: FencingToken)
    case report(member: MemberID, run: String, epoch: FencingToken, report: ControlRun.Report)
    case cancel(run: String, time: String)
    /// `scope` is `namespace` or `module:NAME`.
    case setPaused(scope: String, isPaused: Bool)
    /// Replaces the settings document if it is still at `revision`.
    case replaceSettings(revision: Int, with: ControlSettings)
    /// Starts a schedule, or restarts it with another expression.
    case resetSchedule(module: String, cron: String, sinceMs: Int64)
    /// Fires a schedule. `run` is nil for a missed cron time, and `timeMs` is nil for an operator's trigger.
    case fire(module: String, timeMs: Int64?, run: ControlRun?)
    case shards(ShardCommand)
    case setBusyRuns(member: MemberID, runs: [String])
    /// Queues a sharded run again, because an operator is giving it more work. It gets a new coordinator.
    case reopen(run: String)
    /// Records dead letters deleted from a sharded run that is not active, and so has no coordinator to
    /// update its count.
    case removedLetters(run: String, count: Int)
    /// Lets the cluster use what a newer `CommandVersion` introduced. Older builds can no longer be members.
    case raiseVersion(to: UInt8)
    case setFault(member: MemberID, fault: ControlNode.Fault?)
    case journal(JournalCommand)
    /// Forgets runs before their retention time, unless one of them has not ended.
    case erase(runs: [String])
    /// Makes a stream's run give each unfinished task a result, and then end as cancelled.
    case cancelTasks(run: String)
    /// Queues a sharded run with a new record, if it has not been active since `epoch`.
    case resume(run: String, epoch: FencingToken?, record: String)
    /// Asks a run's owner to stop it. A run without an owner ends at once, if there is a `record`.
    case stop(run: String, from: ControlRun.Revision, record: String?)
    /// Replaces the record of a run that is sharded, has no owner, or moves to the shards.
    case change(run: String, from: ControlRun.Revision, record: String, effect: ControlRun.Effect)
    /// Releases a job's latest pass, whose history has been deleted.
    case endSeries(run: String)
}

/// What a command did.
package enum ControlResult: Codable, Sendable, Equatable {
    case done
    /// The run that was created, or that already had the id or the idempotency key.
    case run(id: String)
    /// The command was based on an outdated view, and changed nothing.
    case stale
    case queueFull
    case unknownModule(name: String)
    case unknownRun
    case acquired(epoch: FencingToken)
}

/// The entries of `/config/*`.
package struct ControlSettings: Codable, Sendable, Equatable {
    package var revision: Int
    /// JSON that the control state does not interpret.
    package var document: String

    package init(revision: Int, document: String) {
        self.revision = revision
        self.document = document
    }
}

/// The progress of a module's cron schedule. Times are wall-clock milliseconds.
package struct ControlSchedule: Codable, Sendable, Equatable {
    package var cron: String
    /// The anchor of `@every` intervals.
    package var sinceMs: Int64
    /// The latest time that was fired or missed.
    package var lastMs: Int64
    /// The latest run.
    package var run: String?
}
