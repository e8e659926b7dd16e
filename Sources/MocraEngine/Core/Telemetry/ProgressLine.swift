/// Formats a run's progress as one line.
package enum ProgressLine {
    /// For a terminal, at most `columns` wide, without a line feed. The caller overwrites the line before it.
    ///
    /// - Parameters:
    ///   - previous: The previous snapshot, for the current rate; nil for the first line.
    ///   - forecast: The estimate from a `ForecastMachine`.
    package static func terminal(
        _ progress: RunProgress, previous: RunProgress?, columns: Int, forecast: Forecast? = nil
    ) -> String {
        let parts = parts(progress, previous, forecast)
        var line = ""
        // Adds only whole parts, so that a narrow terminal never truncates a number.
        for part in parts {
            let longer = line.isEmpty ? part : line + "  " + part
            if longer.count > columns { break }
            line = longer
        }
        return line
    }

    /// For a file or a pipe: everything, without a line feed.
    package static func plain(
        _ progress: RunProgress, previous: RunProgress?, forecast: Forecast? = nil
    ) -> String {
        parts(progress, previous, forecast).joined(separator: ", ")
    }

    /// A shorter wait for the next fetch is not shown. Units: milliseconds.
    private static let nextMsMin = 2_000

    /// The line's parts, most important first.
    private static func parts(
        _ progress: RunProgress, _ previous: RunProgress?, _ forecast: Forecast?
    ) -> [String] {
        let counters = progress.counters
        var parts = [HumanText.duration(ms: progress.elapsedMs)]
        if let pause = progress.pause {
            let (free, needed) = (HumanText.bytes(pause.freeBytes), HumanText.bytes(pause.neededBytes))
            parts.append("paused: disk has \(free) free, needs \(needed)")
        }
        if let outage = progress.outage { parts.append("paused: \(outage.cause)") }
        parts += [
            "\(HumanText.count(counters.pages, "page"))",
            "\(HumanText.decimal(rate(progress, previous)))/s",
            "\(HumanText.count(progress.ledger.queued)) queued",
        ]
        // Without this, a crawl that waits for a retry or a long delay would look hung.
        if progress.inFlight == 0, progress.pause == nil, progress.outage == nil,
            let nextMs = progress.nextMs, nextMs >= nextMsMin
        {
            let seconds = (nextMs + 999) / 1_000
            let wait = seconds < 60 ? "\(seconds) s" : HumanText.duration(ms: seconds * 1_000)
            let reason = progress.trouble.map { " (\(HumanText.printable($0)))" } ?? ""
            parts.append("next fetch in \(wait)\(reason)")
        }
        if let bottleneck = progress.bottleneck, progress.outage == nil {
            parts.append("limited by \(bottleneck.name)")
        }
        if progress.suspended > 0 {
            parts.append("\(HumanText.count(progress.suspended)) awaiting approval")
        }
        if let forecast { parts.append("\(forecast)") }
        parts += [
            "\(HumanText.count(progress.inFlight)) in flight",
            HumanText.bytes(counters.bytes),
        ]
        let classes = counters.statusClasses.named.map { "\($0.name) \(HumanText.count($0.count))" }
        if !classes.isEmpty { parts.append(classes.joined(separator: " ")) }
        let errors = counters.errors.values.reduce(0, +)
        if errors > 0 { parts.append("\(HumanText.count(errors, "error"))") }
        if progress.ledger.filtered > 0 {
            parts.append("\(HumanText.count(progress.ledger.filtered)) skipped")
        }
        if counters.retries > 0 { parts.append(HumanText.retries(counters.retries)) }
        return parts
    }

    /// Pages/s since the previous snapshot.
    private static func rate(_ progress: RunProgress, _ previous: RunProgress?) -> Double {
        guard let previous, progress.elapsedMs > previous.elapsedMs else { return progress.pagesPerSecond }
        let pages = progress.counters.pages - previous.counters.pages
        return Double(pages) * 1_000 / Double(progress.elapsedMs - previous.elapsedMs)
    }
}
