import MocraFastPath
import Synchronization

/// What a run adds to the default scopes of its modules: the targets of seed redirects, the hosts that
/// seeds have moved to, `www.` twins, and the hosts of seeds that arrive while it runs.
///
/// Credentials do not follow the scope. They stay with the origins of the seed URLs.
///
/// ```
/// meta row "scope/" | value, with the value: module | host, after a "+" if a seed has moved there
/// ```
/// Isolation: any thread.
final class SeedScope: Sendable {
    typealias Row = (key: [UInt8], value: [UInt8])

    private static let prefix = "scope"
    private static let movedMark: String = "+"

    private let modules: [CompiledModule]
    /// By module, whether its scope is the default one.
    private let hasSeeds: [Bool]
    /// Redirect targets, by module.
    private let targets: Mutex<[Set<Substring>]>
    /// The hosts in other domains that seeds have moved to, by module. The user has not named them.
    private let moved: Mutex<[Set<Substring>]>
    let added: AddedSeeds = AddedSeeds()

    init(_ modules: [CompiledModule]) {
        self.modules = modules
        hasSeeds = modules.map(\.scope.hasSeeds)
        targets = Mutex(Array(repeating: [], count: modules.count))
        moved = Mutex(Array(repeating: [], count: modules.count))
    }

    /// Reads the redirect targets of a resumed run.
    func restore(from store: any Store) throws(StoreError) {
        try store.scanMeta(Self.prefix) { _, value throws(RowError) in
            var reader = RowReader(value)
            let (name, host) = (try reader.text(), try reader.text())
            if let module = modules.firstIndex(where: { $0.name == name }) {
                _ = insert(host, module: module)
            }
            return true
        }
    }

    /// Whether the run visits a URL that the module's own scope does not list.
    func allows(_ url: WebURL, module: Int) -> Bool {
        isSeedSite(url, module: module) || isMoveTarget(url, module: module)
    }

    /// Whether the URL is in scope because a seed has moved to its domain.
    func isMoveTarget(_ url: WebURL, module: Int) -> Bool {
        moved.withLock { !$0[module].isEmpty && $0[module].contains(Self.site(of: url)) }
    }

    /// As `allows`, within the registrable domains of the seeds.
    func isSeedSite(_ url: WebURL, module: Int) -> Bool {
        guard hasSeeds[module] else { return false }
        let (host, twin): (Substring, Substring) = (url.host, url.hostTogglingWWW)
        let (isTarget, isTwin) = targets.withLock { ($0[module].contains(host), $0[module].contains(twin)) }
        if isTarget || added.contains(module: module, where: { $0.contains(host: host) }) { return true }
        let isSeedTwin =
            modules[module].scope.isSeedHost(twin)
            || added.contains(module: module) { $0.contains(host: twin) }
        return (isTwin || isSeedTwin) && url.wwwTwin != nil
    }

    /// Called when a seed redirects. Adds the target's host to the scope if it is new and in the registrable
    /// domain of the seed, or of the page to which the seed has moved. It then returns the row to store.
    func follow(_ seed: WebURL, to target: WebURL, on page: WebURL, module: Int) -> Row? {
        guard isNew(target, module: module), let domain = target.registrableDomain else { return nil }
        if domain == seed.registrableDomain { return insert(String(target.host), module: module) }
        guard domain == page.registrableDomain, isMoveTarget(page, module: module) else { return nil }
        return insert(Self.movedMark + Self.site(of: target), module: module)
    }

    /// As `follow`, for a permanent redirect to another domain's root or to the same path there.
    func move(_ seed: WebURL, to target: WebURL, module: Int) -> Row? {
        let scope = modules[module].scope
        guard isNew(target, module: module), ["/", seed.requestTarget].contains(target.requestTarget),
            scope.followsMove(ofHost: seed.host) || scope.followsMove(ofHost: Self.site(of: seed))
        else { return nil }
        return insert(Self.movedMark + Self.site(of: target), module: module)
    }

    private func isNew(_ url: WebURL, module: Int) -> Bool {
        let scope = modules[module].scope
        return scope.hasSeeds && !scope.isSeedHost(url.host) && !allows(url, module: module)
    }

    private func insert(_ host: String, module: Int) -> Row {
        if host.hasPrefix(Self.movedMark) {
            moved.withLock { _ = $0[module].insert(host.dropFirst()) }
        } else {
            targets.withLock { _ = $0[module].insert(host[...]) }
        }
        var row = RowWriter()
        row.text(modules[module].name)
        row.text(host)
        return (Array("\(Self.prefix)/".utf8) + row.bytes, row.bytes)
    }

    /// The host without `www.`, unless that leaves a public suffix.
    private static func site(of url: WebURL) -> Substring {
        url.hasWWW && url.registrableDomain != url.host ? url.host.dropFirst(4) : url.host
    }
}
