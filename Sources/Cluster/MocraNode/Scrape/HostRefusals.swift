import MocraEngine
import MocraFastPath
import Synchronization

/// The recent statuses that have made runs wait, by host, so that a timeout can name its cause. A host's
/// pause holds for all runs of a node, so the status may have been another request's.
final class HostRefusals: Sendable {
    private static let hostsMax: Int = 1_000

    private let entries = Mutex<[Substring: (text: String, until: LoopInstant)]>([:])

    @Sendable func add(_ url: WebURL, status: Int, retryAfterMs: Int?) {
        let wait = retryAfterMs.map { " and asked for a wait of \(($0 + 999) / 1_000) s" } ?? ""
        // The message omits the path, which may come from another account's request.
        let subject = url.path == "/robots.txt" ? "the robots.txt of \(url.host)" : String(url.host)
        let now = LoopInstant.now()
        entries.withLock { entries in
            if entries.count >= Self.hostsMax { entries = entries.filter { $0.value.until > now } }
            if entries.count >= Self.hostsMax { entries.removeAll() }
            entries[url.host] = (
                "\(subject) returned status \(status)\(wait)", now.advanced(byMs: retryAfterMs ?? 0)
            )
        }
    }

    /// The latest refusal by one of the hosts that was still in effect at `start`, or came later.
    func latest(of hosts: [Substring], since start: LoopInstant) -> String? {
        entries.withLock { entries in
            hosts.compactMap { entries[$0] }.filter { $0.until >= start }.max { $0.until < $1.until }?.text
        }
    }
}
