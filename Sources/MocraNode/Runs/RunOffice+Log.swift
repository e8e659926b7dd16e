import Logging
import MocraEngine

extension RunOffice {
    /// For programs that read the log: which run it is about, of which module, in which trace.
    nonisolated func log(of record: RunRecord?) -> Logger {
        guard let record else { return log }
        var own = log
        own[metadataKey: "run"] = "\(record.id)"
        own[metadataKey: "module"] = "\(record.modules.joined(separator: "+"))"
        if let trace = record.traceparent?.split(separator: "-"), trace.count > 1 {
            own[metadataKey: "trace"] = "\(trace[1])"
        }
        return own
    }

    func tell(_ end: RunTableMachine.End, _ id: String) {
        let log = log(of: table.runs[id])
        switch end {
        case .outcome(let outcome):
            let (figures, letters) = (
                table.runs[id]?.figures ?? RunFigures(), table.runs[id]?.deadLetters ?? 0
            )
            for warning in figures.warnings ?? [] { log.warning("run \(id): \(warning)") }
            let isInterrupted = outcome == .cancelled && table.runs[id]?.state == .queued
            var line = "run \(id): \(isInterrupted ? "interrupted" : "\(outcome)"),"
            line += " \(figures.pages) pages, \(figures.items) items"
            if letters > 0 { line += ", \(letters) dead letter\(letters == 1 ? "" : "s")" }
            // Nobody looks for the reason of something that says that it is well.
            guard figures.items == 0, let notice = figures.notices.first else { return log.info("\(line)") }
            log.warning("\(line); \(notice)")
        case .failed(let reason): log.error("run \(id) failed: \(reason)")
        case .waits(let reason) where table.runs[id]?.state == .cancelled:
            log.warning("run \(id) was cancelled, and some of its output may not be delivered: \(reason)")
        case .waits(let reason): log.error("run \(id) will be retried: \(reason)")
        }
    }
}
