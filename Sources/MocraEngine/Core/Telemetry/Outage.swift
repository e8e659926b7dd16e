/// A failure of this machine's own way to the web. Runs wait for its end, and blame no site.
package struct Outage: Sendable, Equatable {
    package enum Part: String, Sendable, CaseIterable {
        case resolver, network, proxy
    }

    package var part: Part
    package var durationMs: Int

    /// Describes the outage. It names no address or server, since `/health` shows it to everyone.
    package var cause: String {
        switch part {
        case .resolver: "the DNS resolver does not work"
        case .network: "the network is unreachable"
        case .proxy: "the proxy does not work"
        }
    }

    /// For the summary of a run that has stopped waiting.
    var warning: CrawlWarning {
        CrawlWarning(
            "outage", subject: part.rawValue,
            cause: "\(cause) after \(HumanText.duration(ms: durationMs)), so the remaining URLs were not"
                + " fetched")
    }
}

extension Outage: CustomStringConvertible {
    package var description: String { "\(cause): fetching is paused, and resumes by itself" }
}
