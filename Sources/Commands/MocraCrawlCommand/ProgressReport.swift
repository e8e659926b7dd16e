internal import MocraEngine

/// Prints a crawl's progress until `end`.
final class ProgressReport: Sendable {
    /// What is shown.
    enum Form: Sendable {
        /// One line on a terminal, which is overwritten.
        case live
        /// A line every few seconds.
        case lines
        /// Only pauses and outages.
        case faults

        /// Units: milliseconds.
        var interval: Int {
            switch self {
            case .live: 200
            case .lines: 5_000
            case .faults: 1_000
            }
        }
    }

    private let task: Task<Void, Never>
    private let isLive: Bool

    init(_ engine: Engine, _ options: RunOptions, _ form: Form) {
        isLive = form == .live
        task = Task {
            var recent: [RunProgress] = []
            var pauseBefore: IntakePause?
            var outageBefore: Outage?
            var shown: Set<String> = []
            var machine = ForecastMachine(
                pagesMax: engine.configuration.frontier.maxPages, maxTimeMs: options.maxTimeMs)
            // Pauses are reported within a second, however rare the progress lines are.
            let tickMs = min(form.interval, 1_000)
            for elapsedMs in stride(from: tickMs, to: .max, by: tickMs) {
                do {
                    try await Task.sleep(for: .milliseconds(tickMs))
                } catch {
                    return
                }
                let pause = engine.pause
                if (pause == nil) != (pauseBefore == nil) { Self.tell(pause, form) }
                pauseBefore = pause
                let outage = engine.outage
                if outage?.part != outageBefore?.part { Self.tell(outage, after: outageBefore, form) }
                outageBefore = outage
                if form == .faults || elapsedMs % form.interval != 0 { continue }
                let progress = await engine.progress()
                Self.showUrgent(progress.warnings, &shown, form)
                let forecast = machine.observed(progress)
                let previous = Self.rateBase(for: progress, &recent)
                if form == .live {
                    Terminal.showLive(
                        ProgressLine.terminal(
                            progress, previous: previous, columns: Terminal.columns - 1, forecast: forecast))
                } else {
                    Terminal.printError(
                        ProgressLine.plain(progress, previous: previous, forecast: forecast))
                }
            }
        }
    }

    /// The snapshot to measure the rate from: at least 4 s and 4 pages ago, but no more than a minute.
    private static func rateBase(for progress: RunProgress, _ recent: inout [RunProgress]) -> RunProgress? {
        while recent.count > 1 {
            let ageMs = progress.elapsedMs - recent[1].elapsedMs
            let pages = progress.counters.pages - recent[1].counters.pages
            guard ageMs >= 4_000 && pages >= 4 || ageMs >= 60_000 else { break }
            recent.removeFirst()
        }
        defer { recent.append(progress) }
        return recent.first
    }

    /// Prints urgent warnings at once, since a continuous crawl may never reach its summary. Each is printed
    /// once per host.
    private static func showUrgent(_ warnings: [CrawlWarning], _ shown: inout Set<String>, _ form: Form) {
        let codes = [
            CrawlWarning.revisitsBehindCode, CrawlWarning.removalsWithheldCode,
            CrawlWarning.changesWithheldCode, CrawlWarning.outputMovedCode,
        ]
        for warning in warnings
        where codes.contains(warning.code) && shown.insert("\(warning.code) \(warning.subject)").inserted {
            if form == .live { Terminal.clearLive() }
            Terminal.printError("mocra: warning: \(warning)")
        }
    }

    /// Prints a permanent line when a pause begins or ends, so that both stay in the scrollback.
    private static func tell(_ pause: IntakePause?, _ form: Form) {
        if form == .live { Terminal.clearLive() }
        let text = pause?.description ?? "the disk has free space again: resuming the crawl"
        Terminal.printError("mocra: " + text)
    }

    private static func tell(_ outage: Outage?, after before: Outage?, _ form: Form) {
        if form == .live { Terminal.clearLive() }
        let text = outage?.description ?? "the \(before?.part.rawValue ?? "") works again: resuming the crawl"
        Terminal.printError("mocra: " + text)
    }

    func end() async {
        task.cancel()
        await task.value
        if isLive { Terminal.clearLive() }
    }
}
