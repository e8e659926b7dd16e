import MocraFastPath

/// What the frontier must know of the requests that it does not schedule, such as a browser's or a login.
extension FrontierMachine {
    /// Counts subrequests that wait for the URL's host or are in flight. They keep it in memory.
    mutating func addSubrequests(_ count: Int, to url: WebURL) {
        let host = hostIndex(of: url)
        hosts[host].politeness.subrequests += Int32(count)
        reschedule(host)
    }

    /// Takes the host's next turn, and returns when that is.
    mutating func reserveNavigation(to url: WebURL, at now: LoopInstant) -> LoopInstant {
        let host = hostIndex(of: url)
        let turn = hosts[host].politeness.delayEnd(after: now)
        noteNavigation(to: url, at: turn)
        return turn
    }

    /// Makes the host's delay count from `instant` at the earliest.
    mutating func noteNavigation(to url: WebURL, at instant: LoopInstant) {
        let host = hostIndex(of: url)
        hosts[host].politeness.noteRequest(at: instant)
        reschedule(host)
    }

    /// Takes the response to such a request. Returns the length of the host's pause, if one begins.
    mutating func sideRequestEnded(_ response: SiteResponse, host: Int, at now: LoopInstant) -> Int? {
        let report = HostReport(status: response.status, afterMs: nil, at: now)
        // As for robots.txt, a success does not show that failing pages work.
        if report.failure != nil || response.isAnswer && hosts[host].trouble?.pages == 0 {
            sites.responded(response, host, &hosts[host], isNewPage: false, at: now)
        }
        defer { reschedule(host) }
        return sites.heard(report, &hosts[host], startedAt: response.startedAt, isFirst: false)
    }

    /// The rules of the URL's origin, if a page of it has needed them.
    mutating func robots(of url: WebURL, at now: LoopInstant) -> RobotsOutcome? {
        let (host, origin) = (hostIndex(of: url), url.origin)
        for queue in hosts[host].origins where queue.origin == origin && queue.obeysRobots {
            if case .known(let outcome, let until) = queue.robots, now < until { return outcome }
        }
        return nil
    }
}
