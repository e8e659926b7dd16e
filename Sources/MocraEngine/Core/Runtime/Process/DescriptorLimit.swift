import Glibc

/// Checks that the open file limit (`ulimit -n`) leaves enough descriptors for connections.
enum DescriptorLimit {
    /// With fewer connections, most fetches would wait until they time out.
    static let connectionsMin = 4

    /// Converts a store error. EMFILE becomes `descriptors`, which names the real cause.
    static func cause(of error: StoreError) -> EngineError {
        guard case .io(_, let reason) = error, reason.contains(unsafe String(cString: strerror(EMFILE)))
        else {
            return .store(error)
        }
        let limit = ProcessResources.current.descriptors
        return .descriptors(limit: limit, open: limit)
    }

    /// Refuses a run that could open fewer than `connectionsMin` connections.
    ///
    /// Errors: `EngineError.descriptors`.
    static func check() throws(EngineError) {
        // `open` returns the lowest free descriptor, which approximates the number in use.
        let next = unsafe open("/dev/null", O_RDONLY | O_CLOEXEC)
        if next >= 0 { close(next) }
        let most = ProcessResources.current.descriptors
        let used = next >= 0 ? Int(next) : most
        // The descriptors that the fetch client reserves for the rest of the process (`descriptors.c`).
        let left = min(most / 8, 64)
        guard used + connectionsMin > most - left else { return }
        throw .descriptors(limit: most, open: used)
    }
}
