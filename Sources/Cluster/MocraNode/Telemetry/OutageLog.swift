import Logging
import MocraEngine

/// Logs when an outage begins and ends. It also rechecks an outage, since no run may be left to do so.
struct OutageLog {
    let runtime: CrawlRuntime
    let log: Logger

    /// Runs until the task is cancelled.
    func follow() async {
        var last: Outage?
        while !Task.isCancelled {
            let outage = runtime.outage
            if let outage, outage.part != last?.part {
                log.warning("\(outage)")
            } else if outage == nil, let last {
                log.info(
                    "the \(last.part.rawValue) works again after \(HumanText.duration(ms: last.durationMs))")
            }
            last = outage
            if outage != nil { await runtime.recheckOutages() }
            // Cancellation ends the sleep and the loop.
            try? await Task.sleep(for: .seconds(1))
        }
    }
}
