// Conversions between the node's records and the JSON documents that the control state carries for it.

import Foundation
import MocraCluster
import MocraEngine
import MocraFastPath

private func json(_ value: some Encodable) -> String {
    do {
        return String(decoding: try NodeFiles.encoder.encode(value), as: UTF8.self)
    } catch {
        preconditionFailure("strings and integers always encode: \(error)")
    }
}

extension ControlRun {
    /// A module that this node lacks gets version 0, which asks for the newest one in the cluster.
    init(_ record: RunRecord, _ manager: RunManager) {
        let setup = manager.setup
        let versions = record.modules.map { name in
            (name, setup.modules.first { $0.name == name }?.version ?? 0)
        }
        self.init(id: record.id, versions: Dictionary(versions) { first, _ in first }, record: json(record))
        priority = record.priority
        if record.shards != nil { isSharded = true }
        isStream = record.isStream
        idempotencyKey = record.scopedKey
        if let seeds = record.task?.seeds, !seeds.isEmpty { seedDomains = ModuleTraits.domains(of: seeds) }
        if let job = record.scrapeJob { seedDomains = job.domains }
        if let job = record.job { seedDomains = job.domains }
        let configuration = manager.settings.resolve(setup.configuration, .init(record)).configuration
        politenessDelayMs = Int64(configuration.politeness.delayMs)
        if let limit = configuration.limits.accounts.first(where: { $0.matches(record.account) }) {
            quotas["account \(record.account) (limits.accounts)"] = limit.runsMax
        }
        phase = Phase(record.state)
        account = record.account
        summary = record.withoutInput.map { json($0) }
        hasStarted = record.starts > 0
        if record.isKept { isKept = true }
        series = record.seriesKey
        isSuperseded = record.pass?.isSuperseded
    }
}

extension ControlRun.Phase {
    init(_ state: RunRecord.State) {
        switch state {
        case .queued: self = .queued
        case .running: self = .active
        case .suspended: self = .suspended
        case .completed, .limited, .stopped, .failed, .cancelled: self = .ended
        }
    }
}

extension ControlRun.Report {
    init(_ record: RunRecord, phase: ControlRun.Phase, waitsFor: String?) {
        // A sharded run can be reopened from this record, and its seeds define its scope.
        let stored = phase == .ended && record.shards == nil ? record.withoutInput ?? record : record
        self.init(phase: phase, hasStarted: record.starts > 0, waitsFor: waitsFor, record: json(stored))
        if record.isKept { isKept = true }
    }
}

extension RunRecord {
    private static let finishedSeedsMax = 100

    /// The record without a job's request and a task's later seeds, which the cluster does not need once the
    /// run has ended. Its node retains them. Nil if there is nothing to drop.
    fileprivate var withoutInput: RunRecord? {
        guard scrapeJob != nil || task?.seeds.count ?? 0 > Self.finishedSeedsMax else { return nil }
        var record = self
        record.scrapeJob?.json = ""
        if let seeds = task?.seeds { record.task?.seeds = Array(seeds.prefix(Self.finishedSeedsMax)) }
        return record
    }

    /// The owner's last report, with what the cluster has decided since. Nil if the record does not decode.
    init?(_ run: ControlRun) {
        guard let decoded = try? NodeFiles.decoder.decode(Self.self, from: Data(run.record.utf8)) else {
            return nil
        }
        self = decoded
        if let amended = run.amendedJob {
            guard let job = try? NodeFiles.decoder.decode(StoredJob.self, from: Data(amended.utf8)) else {
                return nil
            }
            self.job = job
        }
        deadLetters = max(0, deadLetters - (run.removedLetters ?? 0))
        if run.isSuperseded == true { pass?.isSuperseded = true }
        if run.isUnfinished, epoch != run.epoch || run.phase == .queued {
            state = .queued
            if run.owner == nil { (node, epoch) = (nil, nil) }
        }
        if run.isStopping == true || run.isReopened == true { isStopped = run.isStopping }
        isCancelling = run.isUnfinished ? run.isCancelling : nil
        if run.isCancelling == true, state == .completed { state = .cancelled }
        guard let cancellation = run.cancellation else { return }
        if run.phase == .ended {
            if run.isSharded == true, state == .running {
                figures.notices.append("its coordinator was unavailable: the figures may be too low")
            }
            state = .cancelled
            endedAt = cancellation.time
            reason = cancellation.reason
            isCancelled = nil
        } else {
            isCancelled = true
        }
    }
}

extension ControlCommand {
    static func stop(_ run: ControlRun, _ record: RunRecord) -> ControlCommand {
        if record.state.isOver {
            var stopped = record
            stopped.isStopped = true
            return .stop(run: run.id, from: run.revision, record: json(stopped))
        }
        // Shards may still have items to deliver, for which they need a coordinator.
        let endsAtOnce = run.isSharded != true || record.starts == 0
        return .stop(
            run: run.id, from: run.revision, record: endsAtOnce ? json(record.stopped(at: .now())) : nil)
    }

    static func change(_ run: ControlRun, to record: RunRecord, _ effect: ControlRun.Effect) -> ControlCommand
    {
        let document = effect == .amends ? json(record.job) : json(record)
        return .change(run: run.id, from: run.revision, record: document, effect: effect)
    }
}

extension ControlSettings {
    init(_ table: NodeSettings.Table) { self.init(revision: table.revision, document: json(table)) }
}

extension NodeSettings.Table {
    /// Nil if the cluster has no settings yet.
    init?(_ settings: ControlSettings) {
        guard let table = try? NodeFiles.decoder.decode(Self.self, from: Data(settings.document.utf8)) else {
            return nil
        }
        self = table
    }
}
