internal import CMocraIO
internal import Synchronization

/// Tests of this machine's own resolver, network and proxies. None of them sends an HTTP request.
extension RingLoop {
    /// What the process knows about this loop's DNS servers.
    package struct ResolverState: Sendable {
        /// The queries that all loops together may have in flight.
        package let window: Int
        /// When the latest query that they answered was sent.
        package let answeredAt: LoopInstant
    }

    /// Call it on the loop's thread.
    package var resolverState: ResolverState {
        precondition(isCurrent, "the resolver's state is read on its loop")
        var (window, answeredNs): (UInt32, UInt64) = (0, 0)
        unsafe mocra_loop_resolver_state(state.loop, &window, &answeredNs)
        return ResolverState(window: Int(window), answeredAt: LoopInstant(nanoseconds: answeredNs))
    }

    /// Looks up the URL's host past the cache, or asks for the root in its place. Any response for the root
    /// is a success.
    ///
    /// Errors: `ARGUMENT` if the host resolves without DNS.
    package func checkResolver(for url: WebURL, asksRoot: Bool) async throws(FetchError) {
        var request = FetchRequest(url)
        (request.isLookup, request.proxy) = (true, .direct)
        request.check = asksRoot ? .root : .name
        _ = try await fetch(request)
    }

    /// Opens a new connection to the URL's origin, and closes it.
    package func checkConnection(to url: WebURL, proxy: FetchProxyChoice) async throws(FetchError) {
        let outcome = ConnectionOutcome()
        var request = FetchRequest(url)
        (request.check, request.proxy) = (.connection, proxy)
        request.maySend = {
            outcome.isConnected.store(true, ordering: .relaxed)
            return false
        }
        do {
            _ = try await fetch(request)
        } catch {
            guard outcome.isConnected.load(ordering: .relaxed) else { throw error }
        }
    }
}

private final class ConnectionOutcome: Sendable {
    let isConnected: Atomic<Bool> = Atomic(false)
}

/// As `mocra_check`.
enum FetchCheck: Sendable {
    case name, root, connection
}

extension mocra_check {
    init(_ check: FetchCheck?) {
        self =
            switch check {
            case nil: MOCRA_CHECK_NONE
            case .name: MOCRA_CHECK_NAME
            case .root: MOCRA_CHECK_ROOT
            case .connection: MOCRA_CHECK_CONNECTION
            }
    }
}
