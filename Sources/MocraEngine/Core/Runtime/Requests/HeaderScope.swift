package import MocraFastPath
import Synchronization

/// Decides which hosts get the headers that a user has given for a whole crawl or module.
///
/// | Header | Goes to |
/// |---|---|
/// | Harmless, or named in `download_config.public_headers` | Every host |
/// | A credential by its name | The seeds' origins, and a spider's `allowed_domains` |
/// | Any other | Also the seeds' sites, and the hosts that the scope names |
///
/// Isolation: any thread.
package final class HeaderScope: Sendable {
    private let modules: [CompiledModule]
    private let seeds: RunSeeds
    private let marks: RunMarks
    private let isStanding: Bool
    private let publicNames: Set<String>
    /// The names that have had their note.
    private let reported: Mutex<Set<String>> = Mutex([])

    init(_ plan: RunPlan, _ seeds: RunSeeds, _ marks: RunMarks) {
        (modules, self.seeds, self.marks, isStanding) = (plan.modules, seeds, marks, plan.isStanding)
        publicNames = Set(plan.configuration.download.publicHeaders.map { $0.lowercased() })
    }

    package func isPublic(_ field: HeaderField) -> Bool {
        field.privacy == .harmless || !publicNames.isEmpty && publicNames.contains(field.name.lowercased())
    }

    /// The page's own headers, and those of its module that its host may get.
    ///
    /// - Parameter report: Gets one note for each name that the run withholds.
    func headers(of page: PendingRequest, report: (CrawlWarning) -> Void) -> [HeaderField] {
        let module: CompiledModule = modules[page.moduleIndex]
        var headers: [HeaderField] = page.request.headers
        guard !module.headers.isEmpty || !module.declaredHeaders.shared.isEmpty else { return headers }
        lazy var isOwnSite: Bool = self.isOwnSite(page)
        func admit(_ field: HeaderField) -> Bool {
            if isPublic(field) || (field.privacy == .bound ? getsCredentials(page, field) : isOwnSite) {
                return true
            }
            if reported.withLock({ $0.insert(field.name.lowercased()).inserted }) {
                report(CrawlWarning("header_withheld", subject: field.name, example: page.request.url.href))
            }
            return false
        }
        // A declared step has left out the credentials itself, since it also trusts the URLs in its file.
        headers.removeAll {
            module.declaredHeaders.isInherited($0.name.lowercased(), by: module.nodes[page.nodeIndex].key)
                && $0.privacy != .bound && !Redirects.isBoundToBody($0.name) && !admit($0)
        }
        for field in module.headers {
            let name: String = field.name.lowercased()
            if page.request.headers.contains(where: { $0.name.lowercased() == name }) { continue }
            if admit(field) { headers.append(field) }
        }
        return headers
    }

    /// Gives a redirect to another origin those of its source's own headers that may follow it.
    package func carryOver(from source: Request, to next: inout PendingRequest) {
        let target: WebURL = next.request.url
        guard !source.headers.isEmpty, target.origin != source.url.origin else { return }
        let isOwn: Bool = Self.staysOnSite(source.url, target) || isOwnSite(next)
        let secret: Set<String> = modules[next.moduleIndex].declaredHeaders.secret
        next.request.headers += source.headers.filter {
            $0.maySecret && (isPublic($0) || isOwn && $0.privacy != .bound)
        }
        if !secret.isEmpty { next.request.headers.removeAll { secret.contains($0.name.lowercased()) } }
    }

    private func getsCredentials(_ page: PendingRequest, _ field: HeaderField) -> Bool {
        let (url, module) = (page.request.url, modules[page.moduleIndex])
        // A seed that redirects must not reach another one's origin.
        if module.hasUnrelatedSeeds, page.isRedirect,
            page.request.has(.fallback) || page.redirectChain[0].origin != url.origin
        {
            return false
        }
        if seeds.isStartOrigin(url.origin, module: page.moduleIndex) { return true }
        guard module.external?.credentials.covers(url) == true, field.name.lowercased() != "host" else {
            return false
        }
        return url.isSecure
            || page.parent?.isSecure != true && !page.redirectChain.contains(where: \.isSecure)
                && seeds.startsOnlyOverHTTP(module: page.moduleIndex)
    }

    private func isOwnSite(_ page: PendingRequest) -> Bool {
        let (url, index) = (page.request.url, page.moduleIndex)
        let module: CompiledModule = modules[index]
        if page.request.has(.fallback), !url.isSecure { return false }
        if module.scope.names(url.host) { return true }
        if page.isStart {
            guard let seed = page.redirectChain.first else { return true }
            if Self.staysOnSite(seed, url) {
                if !module.hasUnrelatedSeeds, !isStanding { marks.insert(Self.mark(url, module)) }
                return true
            }
            if module.hasUnrelatedSeeds { return false }
        }
        if isStanding, module.taskRules.keptInScope != nil, module.hasOrdinaryLinks(step: page.nodeIndex) {
            // Each task has a scope of its own, which has admitted the link.
            if page.redirectChain.first.map({ Self.staysOnSite($0, url) }) ?? true { return true }
        }
        return isAtSeed(url.host, url, index) || url.wwwTwin.map { isAtSeed($0, url, index) } == true
            || marks.contains(Self.mark(url, module))
    }

    /// Whether the URL, with this host, is at a seed's origin or at its HTTPS origin.
    private func isAtSeed(_ host: Substring, _ url: WebURL, _ module: Int) -> Bool {
        let port: String = url.port.map { ":\($0)" } ?? ""
        if seeds.isStartOrigin("http://\(host)\(port)", module: module) { return true }
        if url.isSecure, seeds.isStartOrigin("https://\(host)\(port)", module: module) { return true }
        // Of a task's seeds and of the URLs in a module's steps, only the hosts are known.
        return modules[module].scope.isSeedHost(host) && !seeds.isSeedHost(host)
    }

    /// Marks the origin to which a seed has redirected.
    private static func mark(_ url: WebURL, _ module: CompiledModule) -> String {
        "site \(module.name) \(url.origin)"
    }

    /// Whether a redirect stays within its registrable domain, and does not leave HTTPS.
    private static func staysOnSite(_ source: WebURL, _ target: WebURL) -> Bool {
        guard target.isSecure || !source.isSecure else { return false }
        guard let domain = source.registrableDomain else {
            // The ports of an address belong to different services, apart from its HTTPS one.
            return source.origin == target.origin
                || source.host == target.host && target.isSecure && !source.isSecure
        }
        return domain == target.registrableDomain
    }
}
