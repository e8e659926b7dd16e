import MocraFastPath
import Synchronization

/// What a run adds to the default scopes of its modules: the targets of seed redirects, the hosts that
/// seeds have moved to, `www.` twins, and the hosts of seeds that arrive while it runs.
///
/// Credentials do not follow the scope. They stay with the origins of the seed URLs.
///
/// ```
/// meta row "scope/" | value, with the value: module | host, after a "+" if a seed has moved there,
///                                                         and before a path if only that section counts
/// ```
/// Isolation: any thread.
final class SeedScope: Sendable {
    typealias Row = (key: [UInt8], value: [UInt8])

    private static let prefix = "scope"
    private static let movedMark: String = "+"
    /// Bounds the lookups for one link.
    private static let sectionBytesMax: Int = 512

    private let modules: [CompiledModule]
    /// By module, whether its scope is the default one.
    private let hasSeeds: [Bool]
    /// Redirect targets, by module.
    private let targets: Mutex<[Set<Substring>]>
    /// The hosts in other domains that seeds have moved to, by module. The user has not named them.
    private let moved: Mutex<[Set<Substring>]>
    /// By module and `site(of:)`, the paths of the sections that seeds lead to on their parent hosts.
    private let sections: Mutex<[[Substring: Set<Substring>]]>
    private let hasSections: Atomic<Bool> = Atomic(false)
    let added: AddedSeeds = AddedSeeds()

    init(_ modules: [CompiledModule]) {
        self.modules = modules
        hasSeeds = modules.map(\.scope.hasSeeds)
        targets = Mutex(Array(repeating: [], count: modules.count))
        moved = Mutex(Array(repeating: [], count: modules.count))
        sections = Mutex(Array(repeating: [:], count: modules.count))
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
            || isInSection(url, module: module)
    }

    /// Whether the scope may have only a part of the URL's host.
    func hasSection(onHostOf url: WebURL) -> Bool {
        hasSections.load(ordering: .acquiring)
            && sections.withLock { $0.contains { $0[Self.site(of: url)] != nil } }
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
        if domain == seed.registrableDomain {
            guard let path = section(of: seed, at: target, on: page) else {
                return insert(String(target.host), module: module)
            }
            return insert(String(Self.site(of: target)) + path, module: module)
        }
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

    /// The path that a subdomain stands for on its parent host, which may be a platform with everybody's
    /// profiles. The path ends at a segment that is a handle, such as `/@name`. Other folders, such as
    /// `/shop/`, often link to their content elsewhere on the host.
    private func section(of seed: WebURL, at target: WebURL, on page: WebURL) -> String? {
        let (own, parent): (Substring, Substring) = (Self.site(of: seed), Self.site(of: target))
        guard own.hasSuffix("." + parent) else { return nil }
        let isHandle = { (segment: Substring) in segment.first == "@" || segment.first == "~" }
        let segments: [Substring] = target.path.split(separator: "/")
        let last: Int? = segments.firstIndex(where: isHandle)
        if let last { return "/" + segments[...last].joined(separator: "/") }
        // A profile that redirects again, as to a login, does not open its platform either.
        let leavesProfile: Bool =
            page.host == target.host && page.path.split(separator: "/").contains(where: isHandle)
        return leavesProfile ? String(target.path) : nil
    }

    private func isInSection(_ url: WebURL, module: Int) -> Bool {
        guard hasSections.load(ordering: .acquiring) else { return false }
        return sections.withLock { sections in
            guard let paths = sections[module][Self.site(of: url)] else { return false }
            var path: Substring = url.path[...]
            // It names the sitemaps.
            if path == "/robots.txt" { return true }
            path = Substring(path.utf8.prefix(Self.sectionBytesMax))
            while !paths.contains(path), let slash = path.lastIndex(of: "/") { path = path[..<slash] }
            return !path.isEmpty
        }
    }

    private func isNew(_ url: WebURL, module: Int) -> Bool {
        let scope = modules[module].scope
        return scope.hasSeeds && !scope.isSeedHost(url.host) && !allows(url, module: module)
    }

    private func insert(_ host: String, module: Int) -> Row {
        if host.hasPrefix(Self.movedMark) {
            moved.withLock { _ = $0[module].insert(host.dropFirst()) }
        } else if let slash = host.firstIndex(of: "/") {
            sections.withLock { _ = $0[module][host[..<slash], default: []].insert(host[slash...]) }
            hasSections.store(true, ordering: .releasing)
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
