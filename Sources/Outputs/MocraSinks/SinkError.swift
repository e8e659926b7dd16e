/// Why a sink accepts no more items.
public enum SinkError: Error, Sendable, Equatable {
    /// The output could not be opened; the reason is the system's.
    case cannotOpen(path: String, reason: String)
    /// The reader of a pipe or of standard output has closed it.
    case closedPipe(path: String)
    /// The disk or quota is full, or the file has reached its size limit.
    case diskFull(path: String)
    /// The reader of a pipe read nothing for this long.
    case stalled(path: String, timeoutMs: Int)
    /// Any other error in writing, syncing or closing, with the system's message.
    case cannotWrite(path: String, reason: String)
    /// It was closed before this write.
    case closed(path: String)
    /// The output is shorter than what an earlier process committed: bytes, or rows for Parquet.
    case changed(path: String, committed: UInt64)
    /// The items do not fit the output's format.
    case unfit(path: String, reason: String)
    /// A server rejected the items, or was unavailable for too long.
    case refused(place: String, reason: String)
}

extension SinkError: CustomStringConvertible {
    /// One line with the cause and the remedy.
    public var description: String {
        switch self {
        case .cannotOpen(let path, let reason):
            "cannot write items to \(Self.name(path)): \(reason); "
                + "check the path and its permissions, or write to - (standard output)"
        case .closedPipe(let path):
            "the reader of \(Self.name(path)) closed the pipe, so later items are not written; "
                + "keep it reading to the end"
        case .diskFull(let path):
            "no space left to write items to \(Self.name(path)): free space there, or write to another disk"
        case .stalled(let path, let timeoutMs):
            "the reader of \(Self.name(path)) read nothing for \(timeoutMs) ms: "
                + "unblock the reader, or write to a file"
        case .cannotWrite(let path, let reason):
            "cannot write items to \(Self.name(path)): \(reason); check the disk, or use another path"
        case .closed(let path):
            "the output \(Self.name(path)) is already closed: write every item before closing it"
        case .changed(let path, let committed):
            "\(Self.name(path)) no longer contains the \(committed)"
                + " \(path.lowercased().hasSuffix(".parquet") ? "rows" : "bytes") already written: restore"
                + " it, resume with another output, or start a new crawl"
        case .unfit(let path, let reason):
            "\(Self.name(path)) cannot store these items: \(reason); use the same fields as before, write to"
                + " another file, or write JSON Lines"
        case .refused(let place, let reason): "cannot deliver items to \(place): \(reason)"
        }
    }

    /// The path in quotes, control characters escaped; standard output by its name.
    private static func name(_ path: String) -> String {
        path == "-"
            ? "standard output" : (path.contains("://") ? Redaction.text(path) : path).debugDescription
    }
}
