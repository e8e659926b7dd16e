// What keeps a scheduler from running, as a person reads it.

/// Why schedules cannot be kept.
public enum SchedulerError: Error, Sendable, Equatable {
    /// The directory cannot be made, written or had alone.
    case store(StoreError)
    /// What earlier runs left there cannot be read.
    case damaged(path: String, reason: String)
    /// There is a schedule of this name already, or it is no name of a directory.
    case name(String)
    /// There is nothing to run.
    case noSchedules
    /// It was changed, or asked to run, after it had begun to.
    case alreadyRun
}

extension SchedulerError: CustomStringConvertible {
    /// One line: what, where, what to do.
    public var description: String {
        switch self {
        case .store(let error): error.description
        case .damaged(let path, let reason):
            "\(path) cannot be read (\(reason)): restore it, or delete it to discard the record of missed"
                + " and interrupted runs"
        case .name(let name):
            "invalid schedule name \(name.debugDescription): names must be unique and contain only letters,"
                + " digits, -, _ and ."
        case .noSchedules: "no schedules: add one before starting the scheduler"
        case .alreadyRun:
            "the scheduler was already started: add schedules first, and create a new scheduler for each"
                + " start"
        }
    }
}
