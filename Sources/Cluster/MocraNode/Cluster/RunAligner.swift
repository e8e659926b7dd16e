import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft

/// Aligns the node's runs with the control state. The control state decides who owns a run, and the owner's
/// record decides how far the run has come.
struct RunAligner {
    /// What the control state has to be told about a run.
    enum Update: Sendable {
        case report(id: String, epoch: FencingToken, ControlRun.Report)
        /// The run is on this disk, but belongs to an earlier member id.
        case claim(id: String, epoch: FencingToken)
        /// The control state does not know the run.
        case adopt(ControlRun)
    }

    let member: MemberID
    let replica: ControlReplica

    /// Called after a renewal has been applied locally. Runs that moved meanwhile are fenced first.
    func extendLease(to deadline: LoopInstant, on manager: isolated RunManager) {
        for id in manager.grants?.granted ?? [] {
            let run = replica.read { $0.runs[id] }
            guard run?.owner != member || run?.phase != .active || run?.epoch != manager.table.runs[id]?.epoch
            else {
                continue
            }
            revoke(id, on: manager)
        }
        if manager.grants?.isLapseLogged != false {
            manager.log.info("this node holds its lease, and can execute runs")
        }
        manager.grants?.isLapseLogged = false
        manager.grants?.extend(to: deadline)
        manager.applyClusterSettings(replica)
        manager.beginNext()
    }

    /// Stops the runs that a node without this one's fault can take. They begin again there.
    func giveUpRunsAfterFault(on manager: isolated RunManager) {
        guard let granted = manager.grants?.granted.subtracting(manager.grants?.givenUp ?? []),
            !granted.isEmpty,
            let node = replica.read({ $0.nodes[member] }), let fault = node.fault,
            fault != .broker || manager.setup.hasBrokerSink
        else { return }
        let raft = manager.setup.configuration.raft
        // An operator who has raised the grace period would rather wait than lose a run's progress.
        let waitMs = raft.graceMs > RaftConfiguration().graceMs ? raft.graceMs : raft.leaseMs
        guard replica.clusterTimeMs - (node.faultChangedAtMs ?? 0) >= waitMs else { return }
        let movable = replica.read { state in
            let placement = RunPlacementMachine(state)
            return granted.filter { id in
                guard var run = state.runs[id] else { return false }
                run.owner = nil
                return placement.capableNodes(for: run).contains {
                    state.nodes[$0]?.isProven(atMs: state.nowMs) == true
                }
            }
        }
        for id in movable {
            guard let record = manager.table.runs[id], !record.state.isOver else { continue }
            manager.log.about(record).warning(
                "run \(id) begins again on another node, as this one \(fault.effect)")
            manager.grants?.giveUp(id)
            manager.engines[id]?.cancel()
        }
    }

    /// Aligns the given runs and those that changed locally; nil `ids` means all of this node's runs.
    func align(_ ids: Set<String>?, on manager: isolated RunManager) -> [Update] {
        manager.applyClusterSettings(replica)
        var pending = (ids ?? Set(manager.table.runs.keys)).union(replica.takeChangedRuns())
        pending.formUnion(manager.grants?.takeChanged() ?? [])
        // A pause or a circuit breaker can block a run without changing its record.
        for id in manager.grants?.granted ?? [] {
            guard let record = manager.table.runs[id], record.state == .queued else { continue }
            if manager.grants?.spent.contains(id) == false, cannotStart(id) {
                // Frees the run's locks, quotas and domains for runs that can use them.
                manager.grants?.giveBack(id)
                pending.insert(id)
            }
            if replica.read({ $0.runs[id]?.waitsFor }) != blocker(of: record, on: manager) {
                pending.insert(id)
            }
        }
        guard !pending.isEmpty else { return [] }
        let all = replica.read { state in pending.sorted().map { (id: $0, run: state.runs[$0]) } }
        for case (_, let run?) in all where run.isSharded == true && run.resumes != nil {
            dropRows(ofMoved: run.id, on: manager)
        }
        let runs = all.filter { $0.run?.isSharded != true }
        // An archived run matters again only if the cluster has reopened it, or no longer has it here.
        let reopened = runs.filter { $0.run.map { $0.phase != .ended || $0.owner != member } ?? false }
        do throws(NodeError) {
            try RunRetention.recall(reopened.map(\.id), on: manager)
        } catch {
            manager.log.error("\(error)")
            for id in pending { manager.grants?.retryLater(id) }
            return []
        }
        for (id, run) in runs {
            if let run {
                follow(run, on: manager)
            } else {
                followUnknown(id, on: manager)
            }
        }
        manager.beginNext()
        defer { RunRetention.archiveLater(on: manager) }
        return runs.compactMap { id, run in
            let update = update(of: run, id: id, on: manager)
            if update == nil, manager.table.isArchivable(id) { manager.retention.markReported(id) }
            return update
        }
    }

    /// Removes what this node has of a run that has moved to the shards, which write to the same directory.
    private func dropRows(ofMoved id: String, on manager: isolated RunManager) {
        do throws(NodeError) {
            try RunRetention.recall([id], on: manager)
        } catch {
            manager.log.error("\(error)")
            manager.grants?.retryLater(id)
        }
        // A run that is in use is aligned again afterwards.
        guard manager.table.hold(id) else { return }
        manager.table.forget(id, dropped: nil)
        manager.remove(id, keepsFiles: true)
    }

    /// Whether placement would refuse this node the run now, so that giving it back cannot loop.
    private func cannotStart(_ id: String) -> Bool {
        replica.read { state in
            state.nodes[member]?.acceptsRuns == false
                || state.runs[id].flatMap { ControlMachine.pause(of: $0, among: state.paused) } != nil
        }
    }

    /// Handles a local run that the control state does not have. The cluster forgets only runs that have
    /// ended. So an unfinished run that it granted and has forgotten was cancelled or finished elsewhere,
    /// unless an operator has just reopened it.
    private func followUnknown(_ id: String, on manager: isolated RunManager) {
        guard let local = manager.table.runs[id] else { return }
        revoke(id, on: manager)
        let isReopened = local.state == .queued && local.endedAt != nil
        guard let epoch = local.epoch, ControlRun.Phase(local.state) != .ended, !isReopened,
            manager.tasks[id] == nil,
            replica.read({ $0.hasIssued(epoch) })
        else { return }
        abandon(local, on: manager)
    }

    /// Applies the cluster's decisions to the local record.
    private func follow(_ run: ControlRun, on manager: isolated RunManager) {
        let (id, local) = (run.id, manager.table.runs[run.id])
        let isGranted = run.owner == member && run.phase == .active
        if local != nil, !isGranted || local?.epoch != run.epoch { revoke(id, on: manager) }
        guard !Self.isClaimable(run, local, by: member) else { return }
        if run.owner != member || local?.epoch != run.epoch {
            // The record changes only after its engine has ended, which triggers another round.
            guard manager.tasks[id] == nil else { return }
            guard run.owner == member else { return abandon(local, on: manager) }
            guard var record = local ?? (isGranted ? RunRecord(run)?.restarted : nil) else { return }
            // A run that comes back resumes from the state that it left here.
            if isGranted {
                (record.state, record.endedAt, record.reason) = (.queued, nil, nil)
                record.pass?.isSuperseded = nil
            }
            // An operator may have changed the run while it had no owner.
            if isGranted, run.isReopened == true {
                record.job = RunRecord(run)?.job
                record.isStopped = nil
            }
            if isGranted, local == nil || (local?.node != nil && local?.epoch == nil) {
                manager.grants?.arrivals.insert(id)
            }
            (record.node, record.epoch) = (manager.setup.nodeID, run.epoch)
            manager.table.put(record)
            manager.save(id)
        }
        if isGranted { manager.grants?.grant(id) }
        if run.isSuperseded == true, manager.table.runs[id]?.isLatestPass == true {
            manager.table.setSuperseded(id)
            manager.save(id)
        }
        if run.cancellation != nil, manager.table.runs[id]?.isCancelled != true {
            // It fails only for a run that has already ended, whose report then settles the state.
            try? manager.cancel(id)
        } else if run.isStopping == true {
            try? manager.stop(run: id)
        }
    }

    private func update(of run: ControlRun?, id: String, on manager: isolated RunManager) -> Update? {
        guard let record = manager.table.runs[id] else { return nil }
        guard let run else {
            // Finished runs that the cluster once knew were dropped by its retention.
            let isNew =
                manager.tasks[id] == nil && (record.node == nil || ControlRun.Phase(record.state) != .ended)
            var named = record
            named.node = manager.setup.nodeID
            return isNew ? .adopt(ControlRun(named, manager)) : nil
        }
        guard let epoch = run.epoch, epoch == record.epoch else { return nil }
        if Self.isClaimable(run, record, by: member) { return .claim(id: id, epoch: epoch) }
        guard run.owner == member else { return nil }
        var phase = ControlRun.Phase(record.state)
        if phase == .queued, run.phase == .active, manager.grants?.spent.contains(id) == false {
            phase = .active
        }
        let waitsFor = phase == .active && record.state == .queued ? blocker(of: record, on: manager) : nil
        var report = ControlRun.Report(record, phase: phase, waitsFor: waitsFor)
        if phase == .queued, manager.grants?.arrivals.contains(id) == true, record.figures.requests == 0 {
            report.hasStarted = false
        }
        if phase == .queued, manager.grants?.givenUp.contains(id) == true { report.hasStarted = false }
        return report == run.report ? nil : .report(id: id, epoch: epoch, report)
    }

    private static func isClaimable(_ run: ControlRun, _ local: RunRecord?, by member: MemberID) -> Bool {
        run.owner != member && !run.isUnfinished && run.epoch != nil && run.epoch == local?.epoch
    }

    private func blocker(of record: RunRecord, on manager: isolated RunManager) -> String? {
        manager.table.pause(of: record).map { "\($0) is paused" } ?? manager.holdUp(of: record, manager.table)
            ?? record.reason
    }

    private func revoke(_ id: String, on manager: isolated RunManager) {
        manager.grants?.revoke(id)
        manager.engines[id]?.cancel()
    }

    /// Keeps the directory of a run that moved until retention removes it, but hides its dead letters.
    private func abandon(_ local: RunRecord?, on manager: isolated RunManager) {
        guard var record = local, record.node == nil || record.epoch != nil else { return }
        record.node = manager.setup.nodeID
        record.state = .cancelled
        record.epoch = nil
        record.isCancelled = nil
        record.pass?.isSuperseded = true
        record.deadLetters = 0
        (record.reason, record.endedAt) = ("moved to another node", WallClockInstant.now().description)
        manager.table.put(record)
        manager.save(record.id)
        manager.log.about(record).info("run \(record.id) is no longer assigned to this node")
    }
}

extension RunManager {
    typealias Update = RunAligner.Update

    func extendLease(to deadline: LoopInstant, of member: MemberID, _ replica: ControlReplica) {
        RunAligner(member: member, replica: replica).extendLease(to: deadline, on: self)
    }

    func giveUpRunsAfterFault(as member: MemberID, _ replica: ControlReplica) {
        RunAligner(member: member, replica: replica).giveUpRunsAfterFault(on: self)
    }

    func align(_ ids: Set<String>?, as member: MemberID, _ replica: ControlReplica) -> [Update] {
        RunAligner(member: member, replica: replica).align(ids, on: self)
    }

    func abortIfLeaseLapsed() {
        guard grants?.hasLease == false else { return }
        if grants?.isLapseLogged == false {
            grants?.isLapseLogged = true
            log.warning("this node cannot reach a majority and has lost its lease: fetching is suspended")
        }
        for engine in engines.values { engine.cancel() }
    }

    func applyClusterSettings(_ replica: ControlReplica) {
        let (replicated, scopes) = replica.read { ($0.settings, $0.paused) }
        let pauses = Set(scopes.compactMap(PauseScope.init))
        guard replicated.revision != grants?.settingsRevision || pauses != grants?.pauses else { return }
        if let table = NodeSettings.Table(replicated) { settings.replace(with: table) }
        grants?.settingsRevision = replicated.revision
        if pauses != grants?.pauses {
            log.info(
                "cluster-wide pauses: \(scopes.isEmpty ? "none" : scopes.sorted().joined(separator: ", "))")
        }
        grants?.pauses = pauses
        applyPauses()
    }
}

extension RunRecord {
    /// The record for a node that has none of the run's state.
    fileprivate var restarted: RunRecord {
        var record = self
        record.figures = RunFigures()
        record.deadLetters = 0
        record.isCancelled = nil
        record.isStopped = nil
        return record
    }
}
