import MocraFastPath
import Synchronization

/// Sites that redirect in a circle until their cookie is sent back. They get a cookie jar even though the
/// module did not ask for one.
///
/// Isolation: any thread.
final class CookieGates: Sendable {
    private struct State {
        var sites: Set<String> = []
        /// URLs whose redirects recently set a cookie.
        var setters: Set<URLFingerprint> = []
    }

    private static let settersMax = 16_384
    private static let sitesMax = 65_536

    private let state = Mutex(State())
    /// Lets `contains` skip the lock while `sites` is empty, as it is in most crawls.
    private let hasSites = Atomic(false)

    func contains(_ url: WebURL) -> Bool {
        guard hasSites.load(ordering: .acquiring) else { return false }
        let site = CookieJar.site(of: url)
        return state.withLock { $0.sites.contains(site) }
    }

    func insert(site: String) {
        state.withLock { if $0.sites.count < Self.sitesMax { $0.sites.insert(site) } }
        hasSites.store(true, ordering: .releasing)
    }

    /// Records that `url`, reached through `chain`, redirects to `target`. If that closes a loop in which a
    /// cookie was set, the loop's sites get a cookie jar.
    func redirected(_ url: WebURL, after chain: [WebURL], to target: WebURL, setsCookie: Bool) {
        if setsCookie {
            state.withLock { state in
                if state.setters.count >= Self.settersMax { state.setters.removeAll() }
                state.setters.insert(url.fingerprint)
            }
        }
        guard url == target || chain.contains(target), setCookie(chain + [url]) else { return }
        for hop in chain + [url] { insert(site: CookieJar.site(of: hop)) }
    }

    /// Whether one of these redirects set a cookie.
    func setCookie(_ chain: [WebURL]) -> Bool {
        state.withLock { state in chain.contains { state.setters.contains($0.fingerprint) } }
    }
}
