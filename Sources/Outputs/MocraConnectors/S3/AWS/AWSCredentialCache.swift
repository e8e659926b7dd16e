internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// Caches a client's credentials, and reloads them before they expire.
final class AWSCredentialCache: Sendable {
    private struct State {
        var credentials: AWSCredentials?
        var reloadAtMs: Int64 = 0
        var isLoading = false
        var isFixed = false

        /// The credentials, unless they have expired.
        var usable: AWSCredentials? { credentials?.expiresAt.map { $0 > .now() } ?? true ? credentials : nil }
    }

    /// How long before their expiry credentials are replaced, and how often those without one are.
    private static let marginMs: Int64 = 300_000
    /// The pause after a failed reload, while the old credentials still work.
    private static let retryMs: Int64 = 5_000

    private let profile: String?
    private let fetcher: Fetcher
    private let state = Mutex(State())

    init(profile: String?, fetcher: Fetcher) { (self.profile, self.fetcher) = (profile, fetcher) }

    func credentials(region: String) async throws(AWSError) -> AWSCredentials {
        while true {
            let (usable, loads) = state.withLock { state in
                let loads = !state.isLoading && WallClockInstant.now().milliseconds >= state.reloadAtMs
                if loads { state.isLoading = true }
                return (state.isLoading ? state.usable : state.credentials, loads)
            }
            if loads { return try await reload(region: region) }
            if let usable { return usable }
            // Another task is loading the first credentials.
            guard (try? await Task.sleep(for: .milliseconds(20))) != nil else { throw AWSError("cancelled") }
        }
    }

    /// Makes the next request reload the credentials. Returns false if that cannot change them.
    func invalidate() -> Bool {
        state.withLock { state in
            state.reloadAtMs = 0
            return !state.isFixed
        }
    }

    private func reload(region: String) async throws(AWSError) -> AWSCredentials {
        defer { state.withLock { $0.isLoading = false } }
        do throws(AWSError) {
            let chain = AWSCredentialChain(
                environment: try AWSEnvironment(profile: profile), prefersProfile: profile != nil,
                region: region, fetcher: fetcher)
            let (loaded, isFixed) = (try await chain.load(), chain.fixed != nil)
            let now = WallClockInstant.now().milliseconds
            let leftMs = loaded.expiresAt.map { $0.milliseconds - now }
            let waitMs = leftMs.map { max($0 - Self.marginMs, $0 / 2) } ?? Self.marginMs
            state.withLock { ($0.credentials, $0.reloadAtMs, $0.isFixed) = (loaded, now + waitMs, isFixed) }
            return loaded
        } catch {
            let (usable, hasWorked) = state.withLock { state in
                if state.usable != nil {
                    state.reloadAtMs = WallClockInstant.now().milliseconds + Self.retryMs
                }
                return (state.usable, state.credentials != nil)
            }
            if let usable { return usable }
            var error = error
            // A source that has worked is probably being rotated or restarted.
            error.awaitsCredentials = !error.isTransient
            error.isTransient = error.isTransient || hasWorked
            throw error
        }
    }
}
