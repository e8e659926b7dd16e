// The infinite URL spaces of the scenario `traps`. Each page is computed from its URL; see TrapKind.swift.

extension DemoWeb {
    /// The site that carries the traps.
    private var trapSite: Int { carriers[carriers.count - 1] }

    package var trapURLPrefixes: [DemoURL] {
        scenario == .traps ? TrapKind.allCases.map { DemoURL(trapSite, $0.prefix) } : []
    }

    package func isTrap(_ url: DemoURL) -> Bool { trapKind(of: url) != nil }

    private func trapKind(of url: DemoURL) -> TrapKind? {
        guard scenario == .traps, url.site == trapSite else { return nil }
        return TrapKind.allCases.first { url.target.hasPrefix($0.prefix) }
    }

    mutating func addTraps() {
        let site = trapSite
        let links = TrapKind.allCases.map { Link(DemoURL(site, $0.prefix + $0.first)) }
        addHub(DemoURL(site, "/hub/traps.html"), PageContent(title: "Without an end", links: links))
    }

    func trapResource(at url: DemoURL) -> Resource? {
        guard let kind = trapKind(of: url) else { return nil }
        let rest = String(url.target.dropFirst(kind.prefix.count))
        guard let step = kind.step(from: rest, seed: seed) else { return nil }
        let next = step.next.map { DemoURL(url.site, kind.prefix + $0) }
        if step.isRedirect { return .redirect(status: 302, target: next[0], form: .pathAbsolute) }
        var page = PageContent(
            title: step.title ?? "Further \(url.target)",
            links: [Link(DemoURL(url.site, "/"))] + next.map { Link($0) }, fillerBytes: 2048)
        page.subject = kind.prefix
        page.paragraphs = step.paragraphs
        return .page(page, .whole)
    }
}
