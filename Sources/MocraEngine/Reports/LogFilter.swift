import MocraFastPath

/// Selects rows of the crawl log. Every condition that is set must hold.
package struct LogFilter: Sendable {
    package var host: String?
    /// A host with its subdomains.
    package var domain: String?
    package var isFailedOnly: Bool

    package init(host: String? = nil, domain: String? = nil, isFailedOnly: Bool = false) {
        self.host = host
        self.domain = domain
        self.isFailedOnly = isFailedOnly
    }

    func includes(_ row: LogRow) -> Bool {
        if isFailedOnly, !row.isFailure { return false }
        guard host != nil || domain != nil else { return true }
        // Rows of earlier versions may have no URL, and so no host.
        guard let found = (try? WebURL(row.url)).map({ String($0.host) }), host ?? found == found else {
            return false
        }
        return domain.map { HostOrder.names(covering: found).contains("*." + $0) } ?? true
    }
}
