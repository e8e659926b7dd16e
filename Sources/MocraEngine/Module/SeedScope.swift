import MocraFastPath
import Synchronization

/// What a run adds to the default scopes of its modules: the targets of seed redirects, `www.` twins,
/// and the hosts of seeds that arrive while it runs.
///
/// Credentials do not follow the scope. They stay with the origins of the seed URLs.
///
/// ```
/// meta row "scope/" | value, with the value: module | host
/// ```
/// Isolation: any thread.
final class SeedScope: Sendable {
    private static let prefix = "scope"

    private let modules: [(name: String, scope: CrawlScope)]
    /// Redirect targets, by module.
    private let targets: Mutex<[Set<Substring>]>
    let added: AddedSeeds = AddedSeeds()

    init(_ modules: [CompiledModule]) {
        self.modules = modules.map { ($0.name, $0.scope) }
        targets = Mutex(Array(repeating: [], count: modules.count))
    }

    /// Reads the redirect targets of a resumed run.
    func restore(from store: any Store) throws(StoreError) {
        try store.scanMeta(Self.prefix) { _, value throws(RowError) in
            var reader = RowReader(value)
            let (name, host) = (try reader.text(), try reader.text())
            if let module = modules.firstIndex(where: { $0.name == name }) {
                targets.withLock { _ = $0[module].insert(host[...]) }
            }
            return true
        }
    }

    /// Whether the run visits a URL that the module's own scope does not list.
    func allows(_ url: WebURL, module: Int) -> Bool {
        guard modules[module].scope.hasSeeds else { return false }
        let host = url.host
        let twin: Substring = host.hasPrefix("www.") ? host.dropFirst(4) : "www.\(host)"[...]
        let (isTarget, isTwin) = targets.withLock { ($0[module].contains(host), $0[module].contains(twin)) }
        if isTarget || added.contains(module: module, where: { $0.contains(host: host) }) { return true }
        let isSeedTwin =
            modules[module].scope.isSeedHost(twin)
            || added.contains(module: module) { $0.contains(host: twin) }
        // A public suffix and the name `www` below it have different owners.
        guard isTwin || isSeedTwin, let domain = url.registrableDomain else { return false }
        return twin.utf8.count >= domain.utf8.count
    }

    /// Called when a seed redirects. Adds the target's host to the scope if it is new and in the seed's
    /// registrable domain, and then returns the row to store.
    func follow(_ seed: WebURL, to target: WebURL, module: Int) -> (key: [UInt8], value: [UInt8])? {
        let (name, scope) = modules[module]
        guard scope.hasSeeds, !scope.isSeedHost(target.host), !allows(target, module: module),
            let domain = seed.registrableDomain, domain == target.registrableDomain
        else { return nil }
        let host = String(target.host)
        targets.withLock { _ = $0[module].insert(host[...]) }
        var row = RowWriter()
        row.text(name)
        row.text(host)
        return (Array("\(Self.prefix)/".utf8) + row.bytes, row.bytes)
    }
}
