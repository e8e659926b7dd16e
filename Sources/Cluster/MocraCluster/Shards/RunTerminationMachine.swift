package import MocraEngine

/// One shard's part of a run, as its owner saw it at one moment.
package struct PartObservation: Codable, Sendable, Equatable {
    /// Changes whenever the part may have become busy.
    package struct Version: Codable, Sendable, Equatable {
        package var epoch: FencingToken
        /// Engines that were started for the part in this epoch.
        package var starts: Int
        package var arrivals: Int

        package init(epoch: FencingToken, starts: Int, arrivals: Int) {
            self.epoch = epoch
            self.starts = starts
            self.arrivals = arrivals
        }
    }

    package var version: Version
    /// It has no work, and other shards have acknowledged all that it sent.
    package var isIdle: Bool
    /// Its engine has ended, and the sinks have all its items.
    package var isClosed: Bool

    package init(version: Version, isIdle: Bool, isClosed: Bool) {
        self.version = version
        self.isIdle = isIdle
        self.isClosed = isClosed
    }
}

/// Decides when a sharded run is over, from rounds that visit every shard.
///
/// Shards are observed at different moments, so one idle round proves nothing: a shard that was visited early
/// may get links from one that is idle by the time of its visit. Two idle rounds with equal versions show
/// that all shards were idle between them, and then no work can appear.
package struct RunTerminationMachine: Sendable {
    /// What the shards do before they report.
    package enum Step: Codable, Sendable, Equatable {
        case crawl
        /// The home shard starts the steps that wait for the end, if it is still at this version.
        case startRemainingSteps(PartObservation.Version)
        /// The shards deliver their items and stop.
        case close
    }

    package private(set) var step: Step = .crawl
    private let home: Int
    /// The parts' versions in the previous round, if that round was idle.
    private var versions: [PartObservation.Version]?

    package init(home: Int) { self.home = home }

    /// Whether the previous round was idle, so that the next one should follow soon.
    package var isEnding: Bool { versions != nil }

    /// Takes the round that followed `step`, by shard. Nil stands for an unavailable shard, which is not
    /// idle. Returns whether the run is over.
    package mutating func observe(_ round: [PartObservation?]) -> Bool {
        let idle = round.compactMap { $0?.isIdle == true ? $0?.version : nil }
        let previous = exchange(&versions, with: idle.count == round.count ? idle : nil)
        guard let versions, versions == previous else {
            step = .crawl
            return false
        }
        switch step {
        case .crawl: step = .startRemainingSteps(versions[home])
        case .startRemainingSteps: step = .close
        case .close: return round.allSatisfy { $0?.isClosed == true }
        }
        return false
    }
}
