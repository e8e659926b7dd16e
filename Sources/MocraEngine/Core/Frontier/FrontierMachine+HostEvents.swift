// What the lane tells the frontier about its hosts. Nothing outside the machine changes `hosts`.
import MocraFastPath

extension FrontierMachine {
    /// Fails the URLs that are queued for the host of a leased request.
    mutating func abandonHost(of id: RequestID, _ failure: FetchFailure, at now: LoopInstant) {
        let host = entry(id).host
        hosts[host].politeness.abandon(failure, at: now)
        reschedule(host)
    }

    /// Lets a stage change its state in the host of its page. The end of the lease reschedules the host.
    mutating func updateHost<Value>(of id: RequestID, _ change: (inout HostMachine) -> Value) -> Value {
        change(&hosts[entry(id).host])
    }

    mutating func block(by lists: [BlockList]) {
        hosts.rules.lists = lists
        applyRules()
    }

    /// Refuses every queued URL, now and from now on.
    mutating func dropAll() {
        hosts.rules.dropsAll = true
        applyRules()
    }

    /// The store may know hosts that are not in memory, so a new one waits for its row.
    mutating func expectStoredHosts() { hosts.hasStoredHosts = true }

    /// The new hosts whose rows have not been requested yet.
    mutating func takeNamesToLoad() -> [String] { exchange(&hosts.namesToLoad, with: []) }

    /// Restores what an earlier visit learned: whether the host served pages, and its last robots.txt rules.
    mutating func restore(_ host: Int, hasServed: Bool, robots: [(home: WebURL, rules: RobotsRules)]) {
        if hasServed {
            hosts[host].served = FailureBudget.provenPages
            hosts[host].hasResponded = true
        }
        for (home, rules) in robots {
            let origin = hosts[host].originIndex(of: home, obeysRobots: true)
            hosts[host].origins[origin].robotsMemory.restore(rules)
        }
    }
}
