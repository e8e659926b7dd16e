// Whether this process may open enough files for a crawl.
// Must not know what is opened: the fetch core leaves a part of the limit to the rest of the process.

import Glibc

/// The limit of open files (`ulimit -n`) when everything but connections is open.
enum DescriptorLimit {
    /// Below this no connection, or so few, could be opened that each fetch would wait until its time-out.
    static let connectionsMin = 4

    /// What a store's failure is to a person: one that could open no more files has this cause.
    static func cause(of error: StoreError) -> EngineError {
        guard case .io(_, let reason) = error, reason.contains(unsafe String(cString: strerror(EMFILE)))
        else {
            return .store(error)
        }
        var limit = rlimit()
        _ = unsafe getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
        return .descriptors(limit: Int(clamping: limit.rlim_cur), open: Int(clamping: limit.rlim_cur))
    }

    /// Refuses a run that could open no connection.
    ///
    /// Errors: `EngineError.descriptors`.
    static func check() throws(EngineError) {
        var limit = rlimit()
        guard unsafe getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return }
        // The lowest free number is given out, so as many are in use as that, but for gaps.
        let next = unsafe open("/dev/null", O_RDONLY | O_CLOEXEC)
        if next >= 0 { close(next) }
        let most = Int(clamping: limit.rlim_cur)
        let used = next >= 0 ? Int(next) : most
        // What connections leave to the rest of the process, as in the fetch core (`descriptors.c`).
        let left = min(most / 8, 64)
        guard used + connectionsMin > most - left else { return }
        throw .descriptors(limit: most, open: used)
    }
}
