/// Why a cluster operation failed.
package enum ClusterError: Error, Sendable, Equatable {
    /// There is no leader or no quorum, or a peer is unreachable. A write may still take effect.
    case unavailable(String)
    /// The cluster rejected the request, and nothing changed.
    case refused(String)
    /// The configuration, a certificate or the data directory does not fit this cluster.
    case configuration(String)
    /// The Raft log cannot be read or written.
    case storage(String)
}

extension ClusterError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .unavailable(let reason), .refused(let reason), .configuration(let reason), .storage(let reason):
            reason
        }
    }
}
