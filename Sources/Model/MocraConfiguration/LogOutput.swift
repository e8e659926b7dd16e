/// A destination for a node's log: one entry of `logger.outputs[]`.
public enum LogOutput: Sendable, Equatable {
    /// When a log file is rotated, in UTC.
    public enum Rotation: String, Sendable, CaseIterable {
        case never, hourly, daily
    }

    /// Standard error.
    case console
    /// A file. The newest `keep` rotated files are retained.
    case file(path: String, rotation: Rotation, keep: Int)
}

extension LogOutput {
    private enum Kind: String, CaseIterable {
        case console, file
    }

    /// Returns nil and records faults if the entry is invalid.
    init?(_ value: FileValue, _ path: String, _ faults: FaultList) {
        guard var table = TableReader(value, path, faults), let kind: Kind = table.type() else { return nil }
        let before = faults.faults.count
        switch kind {
        case .console: self = .console
        case .file:
            let path = table.text("path") ?? ""
            if path.isEmpty { table.fault("path", "a file path is required") }
            if let reason = FilePaths.refusal(of: path) { table.fault("path", reason) }
            self = .file(
                path: path, rotation: table.choice("rotation") ?? .daily,
                keep: table.count("keep", 1...100_000) ?? 14)
        }
        table.finish()
        if faults.faults.count > before { return nil }
    }
}
