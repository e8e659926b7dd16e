// Parses an entry of `policy.overrides[]`.

import MocraFastPath

extension PolicyOverride {
    private enum Form: String, CaseIterable {
        case linear, exponential
    }

    /// Returns nil and records faults if the entry is invalid. `index` is its position in the list.
    init?(_ value: FileValue, _ path: String, _ index: Int, _ faults: FaultList) {
        guard var table = TableReader(value, path, faults) else { return nil }
        let before = faults.faults.count
        self.init()
        kind = table.choice("kind")
        domain = table.text("domain")
        let types = EnvelopeKind.allCases
        eventType = table.read("event_type", types.map { "\"\($0)\"" }.joined(separator: ", ")) { kind in
            if case .text(let text) = kind { types.first { "\($0)" == text } } else { nil }
        }
        phase = table.choice("phase")
        isRetryable = table.flag("retryable")
        maxRetries = table.count("max_retries", 0...Self.retriesMax)
        deadLetter = table.choice("dlq")
        alert = table.flag("alert")
        if let value = table.value("backoff") {
            if case .text("none") = value.kind {
                backoff = RetrySchedule.none
            } else {
                backoff = Self.backoff(value, table.path(of: "backoff"), faults)
            }
        }
        table.finish()
        guard faults.faults.count == before else { return nil }
        for fault in self.faults(index: index) {
            faults.add(
                fault.key, at: value.place,
                "found \(fault.found.debugDescription), accepted: \(fault.accepted)")
        }
        if faults.faults.count > before { return nil }
    }

    /// Reads a table such as `{ form = "exponential", base_ms = 1000, max_ms = 60000, jitter = true }`.
    private static func backoff(_ value: FileValue, _ path: String, _ faults: FaultList) -> RetrySchedule? {
        guard case .table = value.kind, var table = TableReader(value, path, faults) else {
            faults.add(
                path, at: value.place,
                "found \(value.found), accepted: \"none\" or a table with form, base_ms and max_ms")
            return nil
        }
        let form: Form = table.choice("form") ?? .exponential
        let baseMs = table.count("base_ms", 1...Self.waitMsMax)
        let maxMs = table.count("max_ms", 1...Self.waitMsMax)
        let hasJitter = table.flag("jitter") ?? true
        table.finish()
        guard let baseMs, let maxMs else {
            if table.value("base_ms") == nil || table.value("max_ms") == nil {
                table.fault("", "base_ms and max_ms are required")
            }
            return nil
        }
        switch form {
        case .linear: return .linear(stepMs: baseMs, maxMs: maxMs)
        case .exponential where hasJitter: return .fullJitter(baseMs: baseMs, maxMs: maxMs)
        case .exponential: return .exponential(baseMs: baseMs, maxMs: maxMs)
        }
    }
}
