import Logging
import MocraEngine

extension Logger {
    /// Adds a run's id, modules and trace, for programs that read the log.
    func about(_ record: RunRecord) -> Logger {
        var own = self
        own[metadataKey: "run"] = "\(record.id)"
        own[metadataKey: "module"] = "\(record.modules.joined(separator: "+"))"
        if let trace = record.traceparent?.split(separator: "-"), trace.count > 1 {
            own[metadataKey: "trace"] = "\(trace[1])"
        }
        return own
    }

    /// Logs how a run's engine has ended.
    ///
    /// - Parameter record: The run's record, already updated with `end`.
    func report(_ end: RunTableMachine.End, of record: RunRecord) {
        let (log, id) = (about(record), record.id)
        switch end {
        case .outcome(let outcome):
            let (figures, letters) = (record.figures, record.deadLetters)
            for warning in figures.warnings ?? [] { log.warning("run \(id): \(warning)") }
            let isInterrupted = outcome == .cancelled && record.state == .queued
            // A stream's engine completes once its cancelled tasks have their results.
            let shown: RunOutcome = record.state == .cancelled ? .cancelled : outcome
            var line = "run \(id): \(isInterrupted ? "interrupted" : "\(shown)"),"
            line += " \(HumanText.count(figures.pages, "page")), \(HumanText.count(figures.items, "item"))"
            if letters > 0 { line += ", \(letters) dead letter\(letters == 1 ? "" : "s")" }
            // A run without items would otherwise look successful.
            guard figures.items == 0, let notice = figures.notices.first else { return log.info("\(line)") }
            log.warning("\(line); \(notice)")
        case .failed(let reason): log.error("run \(id) failed: \(reason)")
        case .waits(let reason) where record.state == .cancelled:
            log.warning("run \(id) was cancelled, and some of its output may not be delivered: \(reason)")
        case .waits(let reason): log.error("run \(id) will be retried: \(reason)")
        }
    }
}
