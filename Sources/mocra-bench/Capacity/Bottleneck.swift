/// What kept a crawl from going faster.
enum Bottleneck: Hashable {
    case cpu, origin, otherPrograms, disk, network, unknown
    case thread(String)

    /// How busy each resource was during the window. CPU use is in cores.
    struct Evidence {
        /// The cores that the crawler was given.
        var cores: Double
        var crawler: Double
        var origin: Double
        var originCores: Double
        var isOriginLocal: Bool
        /// The share of time in which the crawler's cores were idle.
        var idleShare: Double
        var busiestThread: (name: String, share: Double)
        /// The share of time in which a thread waited for the disk.
        var diskWaitShare: Double
    }

    private static let saturated: Double = 0.85

    init(_ evidence: Evidence) {
        let sharedUse = evidence.crawler + evidence.origin
        if evidence.origin >= Self.saturated * evidence.originCores {
            self = .origin
        } else if evidence.crawler >= Self.saturated * evidence.cores {
            self = .cpu
        } else if evidence.isOriginLocal, sharedUse >= Self.saturated * evidence.originCores {
            // The crawler and the origin together saturate the machine or its cgroup quota.
            self = evidence.origin >= (1 - Self.saturated) * sharedUse ? .origin : .cpu
        } else if evidence.busiestThread.share >= Self.saturated {
            self = .thread(evidence.busiestThread.name)
        } else if evidence.idleShare <= 1 - Self.saturated {
            let taken = evidence.cores * (1 - evidence.idleShare) - evidence.crawler
            self = evidence.isOriginLocal && evidence.origin >= taken / 2 ? .origin : .otherPrograms
        } else if evidence.diskWaitShare >= 0.5 {
            self = .disk
        } else {
            self = evidence.isOriginLocal ? .unknown : .network
        }
    }

    var name: String {
        switch self {
        case .cpu: "CPU"
        case .origin: "origin"
        case .otherPrograms: "other programs"
        case .disk: "disk"
        case .network: "network"
        case .unknown: "unknown"
        case .thread(let name): "thread \(name)"
        }
    }

    func explanation(isOriginLocal: Bool) -> String {
        switch self {
        case .cpu: "The crawler kept its cores busy, so more or faster cores would raise the rate."
        case .origin where isOriginLocal:
            "The benchmark's own origin took CPU time from the crawler, so this machine can crawl faster. Run"
                + " `mocra-bench origin` on another machine and pass --origin."
        case .origin: "The origin's CPU was saturated, so this machine can crawl faster. Use a larger origin."
        case .otherPrograms: "Other programs used the crawler's cores. Repeat the run on an idle machine."
        case .disk: "The crawler waited for the disk most of the time. Try a faster one with --directory."
        case .network:
            "The crawler, its disk and the origin all had capacity left, which points to the network."
        case .unknown: "No core, thread or disk was saturated. Try a longer window with --seconds."
        case .thread: "One thread kept a core busy, so further loops will not raise the rate."
        }
    }
}
