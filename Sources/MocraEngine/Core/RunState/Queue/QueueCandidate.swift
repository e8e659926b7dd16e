import MocraFastPath

package typealias QueueCandidate = FrontierCandidate<PendingRequest>
/// A URL that was found, with the reason why its lane refuses it, if it does.
package typealias FoundCandidate = (candidate: QueueCandidate, refusal: SkipReason?)

/// The conversions between candidates and their rows, which store a step by its number.
extension ModuleNumbers {
    /// Converts a stored row into a lane's candidate.
    func candidate(_ row: FrontierRow, _ key: FrontierKey) throws(RowError) -> QueueCandidate {
        let position = try self.position(row.node)
        var pending = PendingRequest(
            request: row.request, moduleIndex: position.module, nodeIndex: position.node, parent: row.parent,
            redirectChain: row.redirectChain)
        pending.place = StoredPlace(
            key: key, parentLog: row.parentLog, lastLog: row.lastLog, deaths: row.deaths)
        pending.laps = row.laps
        pending.lineage = row.lineage
        // An earlier version stored this unfiltered request.
        if row.lineage == .root, row.request.dontFilter, row.redirectChain.isEmpty, row.fallsBackFor == nil {
            pending.lineage = .row(key.sequence)
        }
        if let node = row.fallsBackFor {
            pending.fallsBackFor = UInt16(clamping: try self.position(node).node + 1)
        }
        return QueueCandidate(
            url: row.request.url, identity: row.identity, depth: row.depth, priority: row.priority,
            parent: row.parent, payload: pending)
    }

    /// A link of a `TransferRow` as a candidate.
    ///
    /// Errors: for a step that is not registered.
    package func link(_ row: FrontierRow) throws(RowError) -> QueueCandidate {
        var link = try candidate(row, FrontierKey(host: 0, order: 0, depth: 0, sequence: 0))
        var pending = link.payload
        (pending.request.notBefore, pending.lineage) = (row.notBefore, row.lineage)
        link.payload = pending
        return link
    }

    package func row(
        of candidate: QueueCandidate, _ tries: RequestTries = RequestTries(),
        notBefore: WallClockInstant? = nil
    ) -> FrontierRow {
        let pending = candidate.payload
        return FrontierRow(
            node: number(module: pending.moduleIndex, node: pending.nodeIndex),
            identity: candidate.identity, depth: candidate.depth, priority: candidate.priority,
            request: pending.request, parent: pending.parent, redirectChain: pending.redirectChain,
            tries: tries, notBefore: notBefore, parentLog: pending.place?.parentLog ?? 0,
            lastLog: pending.place?.lastLog ?? 0, deaths: pending.place?.deaths ?? 0, laps: pending.laps,
            fallsBackFor: pending.fallsBackFor == 0
                ? nil : number(module: pending.moduleIndex, node: Int(pending.fallsBackFor) - 1),
            lineage: pending.lineage)
    }
}
