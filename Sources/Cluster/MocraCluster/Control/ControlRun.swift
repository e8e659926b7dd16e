package import MocraEngine
package import MocraRaft

/// A run in the control state. Its pages, items and dead letters stay on the node that owns it, or
/// else in its shards.
package struct ControlRun: Codable, Sendable, Equatable {
    package enum Phase: String, Codable, Sendable {
        /// It waits for placement. If it has an owner, it was reopened and resumes on that node.
        case queued
        /// Its owner may execute it.
        case active
        /// It waits for an approval.
        case suspended
        case ended
    }

    package let id: String
    /// The modules, with the version that each needs. Version 0 asks for the newest one in the cluster.
    package var versions: [String: Int]
    package var priority = 0
    package var idempotencyKey: String?
    /// The domains of the task's own seed URLs; nil if the modules start from theirs.
    package var seedDomains: [String]?
    /// Active runs with a common key share a node. `submit` derives the keys.
    package var affinity: [String] = []
    /// How long the affinity outlasts the run, so that the next run on another node is not early.
    package var politenessDelayMs: Int64 = 0
    /// The maximum number of active runs for each key, such as a locked module or an account.
    package var quotas: [String: Int] = [:]
    /// The node's `run.json`, which the control state does not interpret.
    package var record: String
    /// Empty for a run without an account. Nil for one from before `CommandVersion.isolation`.
    package var account: String?
    /// The keys of `quotas` that count only the runs of the same account.
    package var accountQuotas: [String]?
    /// A shorter record, which replaces `record` if the run is cancelled before its first report.
    package var summary: String?

    /// True if it is spread over the shards. Its owner then only coordinates it.
    package var isSharded: Bool?
    /// True for the long-lived run of a task stream, which uses a stream slot instead of a run slot. Nil for
    /// a run from before `CommandVersion.scheduledTasks`.
    package var isStream: Bool?
    /// True from the time when an operator has cancelled a stream's tasks.
    package var isCancelling: Bool?
    /// The cluster's command version when the run was submitted, which fixes its request identities. Nil for
    /// the initial version.
    package var commandVersion: UInt8?
    /// For a sharded run, each declared module's definition when it was submitted, if all nodes agreed.
    package var definitions: [String: String]?
    /// The shards that have lost commits while the run was unfinished.
    package var damagedShards: [Int]?
    package var phase = Phase.queued
    package var owner: MemberID?
    /// Identifies the latest grant. Reports with another epoch are ignored.
    package var epoch: FencingToken?
    package var hasStarted = false
    /// True from the time a sharded run is reopened until its next report, so the record is outdated.
    package var isReopened: Bool?
    /// How often an operator has resumed or changed a sharded run. A node that missed its end sees that.
    package var resumes: Int?
    /// How often a sharded run's job has gained seeds or rules without a restart.
    package var amendments: Int?
    /// The job after the latest of these, which replaces the one in the coordinator's `record`.
    package var amendedJob: String?
    /// True while it waits for placement only because it was changed. It goes before all others.
    package var keepsSlot: Bool?
    /// Dead letters deleted from its shards since its last report, which the record still counts.
    package var removedLetters: Int?
    /// Why the owner holds the run back. Such a run does not occupy a slot.
    package var waitsFor: String?
    /// A cancellation that the owner's record does not show yet.
    package var cancellation: Cancellation?
    /// True from an operator's request to stop the run until it has ended.
    package var isStopping: Bool?
    /// True if an operator has stopped it. Retention then leaves it alone.
    package var isKept: Bool?
    /// Identifies the job that it is a pass of.
    package var series: String?
    /// For a pass that is being submitted, the `successionMark` of the latest one.
    package var follows: String?
    /// True once a later pass exists, or the job's history is deleted.
    package var isSuperseded: Bool?
    /// When the run ended, in cluster time.
    package var endedAtMs: Int64?

    /// What a command assumes about a run. It differs once the run has started, ended or been changed.
    package struct Revision: Codable, Sendable, Equatable {
        let phase: Phase
        let epoch: FencingToken?
        let resumes: Int?
        var amendments: Int?
    }

    /// What a change does, besides replacing the record.
    package enum Effect: String, Codable, Sendable {
        /// A run that has ended stays so, and any other starts again.
        case keepsPhase
        case resumes
        case movesToShards
        /// The run continues, and the command has its job in place of a record.
        case amends
    }

    package struct Cancellation: Codable, Sendable, Equatable {
        /// Wall-clock time, in RFC 3339.
        package var time: String
        package var reason: String?

        package init(time: String, reason: String? = nil) {
            self.time = time
            self.reason = reason
        }
    }

    /// What an owner says about its run.
    package struct Report: Codable, Sendable, Equatable {
        package var phase: Phase
        package var hasStarted: Bool
        package var waitsFor: String?
        package var record: String
        package var isKept: Bool?
        /// How many amendments a completed sharded run had taken. If it lacks one, it starts again.
        package var amendments: Int?

        package init(phase: Phase, hasStarted: Bool, waitsFor: String?, record: String) {
            self.phase = phase
            self.hasStarted = hasStarted
            self.waitsFor = waitsFor
            self.record = record
        }
    }

    package init(id: String, versions: [String: Int], record: String) {
        self.id = id
        self.versions = versions
        self.record = record
    }

    /// The last report that was accepted.
    package var report: Report {
        var report = Report(phase: phase, hasStarted: hasStarted, waitsFor: waitsFor, record: record)
        report.isKept = isKept
        return report
    }

    package var revision: Revision {
        Revision(phase: phase, epoch: epoch, resumes: resumes, amendments: amendments)
    }

    /// Whether only a resume may start it again.
    package var isStoppedByOperator: Bool { isStopping == true || isKept == true }

    /// Whether it is queued or active.
    package var isUnfinished: Bool { phase == .queued || phase == .active }
}
