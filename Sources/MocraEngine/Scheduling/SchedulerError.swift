/// Why the scheduler cannot run.
public enum SchedulerError: Error, Sendable, Equatable {
    /// Its directory cannot be created, written or locked.
    case store(StoreError)
    /// Its state file is unreadable.
    case damaged(path: String, reason: String)
    /// A schedule with this name exists, or the name is not valid for a directory.
    case name(String)
    /// No schedule was added.
    case noSchedules
    /// It was changed or started after `run` had been called.
    case alreadyRun
}

extension SchedulerError: CustomStringConvertible {
    /// One line with the cause and the remedy.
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
