// The passes of a job with a history or a schedule. At most one is the latest, and only that one runs.
import MocraFastPath

extension ControlRun {
    var isLatestPass: Bool { series != nil && isSuperseded != true }

    /// Whether retention and eviction leave it alone.
    var isPinned: Bool { isKept == true || isLatestPass }

    /// What the next pass puts into `follows`. It changes whenever an operator stops or changes the job.
    package var successionMark: String {
        let digest = URLFingerprint(Array((record + (amendedJob ?? "")).utf8).span).low
        return "\(id) \(digest) \(isStopping == true)"
    }

    var superseded: ControlRun {
        var run = self
        run.isSuperseded = true
        run.isKept = nil
        run.isStopping = nil
        return run
    }
}

extension ControlRunTable {
    /// Adds a pass in place of the latest. False if that has not ended, or is not the one that it follows.
    mutating func succeed(with new: ControlRun) -> Bool {
        let latest: ControlRun? = latestPass(of: new.series)
        guard latest?.successionMark == new.follows, latest?.phase ?? .ended == .ended else { return false }
        var run = new
        run.follows = nil
        // Without shards, the history is on the node of the last pass.
        if run.isSharded != true, latest?.isSharded != true { run.owner = latest?.owner }
        if let latest { put(latest.superseded) }
        put(run)
        return true
    }
}
