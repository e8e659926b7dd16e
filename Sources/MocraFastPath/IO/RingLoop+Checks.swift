internal import CMocraIO
internal import Synchronization

/// Tests of this machine's own resolver, network and proxies. None of them sends an HTTP request.
extension RingLoop {
    /// The DNS queries that all loops together may have in flight. Call it on the loop's thread.
    package var resolverWindow: Int {
        precondition(isCurrent, "the resolver's window is read on its loop")
        return Int(unsafe mocra_loop_resolver_window(state.loop))
    }

    /// Looks up a random name, which no cache can hold: a sibling of the URL's host, or a name in its
    /// top-level domain. If the resolver works, this usually throws `DNS_NAME`, since the name does not
    /// exist.
    ///
    /// Errors: `ARGUMENT` if the host resolves without DNS.
    package func checkResolver(near url: WebURL, isTopLevel: Bool) async throws(FetchError) {
        var request = FetchRequest(url)
        request.isLookup = true
        request.proxy = .direct
        request.check = isTopLevel ? .topLevel : .sibling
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

extension mocra_check {
    init(_ check: FetchCheck?) {
        self =
            switch check {
            case nil: MOCRA_CHECK_NONE
            case .sibling: MOCRA_CHECK_SIBLING
            case .topLevel: MOCRA_CHECK_TOP_LEVEL
            case .connection: MOCRA_CHECK_CONNECTION
            }
    }
}
