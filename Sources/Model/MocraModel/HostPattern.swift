// Which hosts a crawl may visit. Scope depends on the host name alone.

public import MocraFastPath

/// An invalid host pattern.
public struct HostPatternError: Error, Sendable, Equatable, CustomStringConvertible {
    public var found: String
    public var description: String {
        "\"\(found)\" is not a host pattern: give a host name such as example.org, or *.example.org for every"
            + " subdomain"
    }
}

/// A host name, or all names below one.
///
/// `example.org` is that host alone; `*.example.org` every name that ends in `.example.org`, at any depth,
/// and not `example.org` itself; `*` every host.
public struct HostPattern: Sendable, Hashable, CustomStringConvertible {
    /// The host, or for a wildcard the suffix including its leading dot.
    let name: String
    let isWildcard: Bool

    /// Reads a pattern.
    ///
    /// Errors: `HostPatternError` for anything with a scheme, port, path, or an asterisk elsewhere.
    public init(_ text: String) throws(HostPatternError) {
        if text == "*" {
            name = ""
            isWildcard = true
            return
        }
        let isWildcard = text.hasPrefix("*.")
        let host = isWildcard ? text.dropFirst(2) : text[...]
        // The URL parser validates the host and normalizes it to the form that URLs have.
        guard !host.isEmpty, !host.contains(where: { "*/?#@\\ ".contains($0) }) else {
            throw HostPatternError(found: text)
        }
        do {
            let url = try WebURL("http://\(host)/")
            guard url.port == nil, !isWildcard || !url.host.hasPrefix("["), !host.hasSuffix(":"),
                host.hasPrefix("[") || !host.hasSuffix(":80")
            else { throw HostPatternError(found: text) }
            name = isWildcard ? "." + url.host : String(url.host)
            self.isWildcard = isWildcard
        } catch let error as HostPatternError {
            throw error
        } catch {
            throw HostPatternError(found: text)
        }
    }

    /// A pattern that matches only the host of `url`.
    public init(hostOf url: WebURL) {
        name = String(url.host)
        isWildcard = false
    }

    /// Whether the pattern matches `host`, given in the form of `WebURL.host`.
    public func matches(_ host: Substring) -> Bool {
        guard isWildcard else { return host == name }
        // Host names are ASCII, and comparing characters is much slower.
        let (bytes, suffix) = (host.utf8, name.utf8)
        return bytes.count > suffix.count && bytes.suffix(suffix.count).elementsEqual(suffix)
    }

    /// Whether it is a wildcard for any number of registrable domains.
    fileprivate var isOpen: Bool {
        name.isEmpty || (try? WebURL("http://\(name.dropFirst())/"))?.registrableDomain == nil
    }

    public var description: String { isWildcard ? "*" + name : name }
}

/// The hosts that a module may visit.
public struct CrawlScope: Sendable, Equatable {
    private var hosts: Set<Substring> = []
    private var wildcards: [HostPattern] = []
    private var allowsAll: Bool
    /// The hosts of the seed URLs in a default scope, which `SeedScope` extends. Empty in an explicit one.
    private var seedHosts: Set<Substring> = []
    /// The seeds that a run streams, whose hosts count like `seedHosts`.
    package var seedIndex: SeedIndex?
    /// The hosts of the seeds that the user has typed, as opposed to those of a list.
    package var namedHosts: Set<Substring> = []
    private var hasOneSeed: Bool = false

    /// Every host.
    public static let any = CrawlScope(allowsAll: true)

    /// The hosts that it names, in a form that is the same in every process.
    package var definition: String {
        "\(allowsAll) \(hosts.sorted()) \(wildcards.map(\.name).sorted())"
    }

    private init(allowsAll: Bool) {
        self.allowsAll = allowsAll
    }

    /// The hosts that fit one of `patterns`.
    public init(_ patterns: [HostPattern]) {
        allowsAll = false
        for pattern in patterns {
            if pattern.isWildcard {
                if !wildcards.contains(pattern) { wildcards.append(pattern) }
            } else {
                hosts.insert(pattern.name[...])
            }
        }
    }

    /// The default scope of a crawl that starts at `seeds`.
    ///
    /// A run also visits each seed's `www.` or bare twin, and the hosts to which a seed redirects within its
    /// registrable domain.
    public init(seeds: [WebURL], allowing patterns: [HostPattern] = []) {
        self.init(patterns)
        seedHosts = Set(seeds.lazy.map { String($0.host)[...] })
        hasOneSeed = seeds.count == 1
    }

    /// The hosts that the scope names, sorted. `*.example.org` is listed as `example.org`.
    package var listedHosts: [Substring] {
        seedHosts.union(hosts).union(wildcards.map { $0.name.dropFirst() }).sorted()
    }

    /// Complexity: O(1), and O(number of wildcards) for a host that is not listed.
    public func allows(_ host: Substring) -> Bool {
        allowsAll || seedHosts.contains(host) || hosts.contains(host)
            || wildcards.contains { $0.matches(host) } || seedIndex?.contains(host: host) == true
    }

    /// Whether it allows any number of registrable domains, as `*` and `*.org` do.
    package var isOpen: Bool { allowsAll || wildcards.contains(where: \.isOpen) }

    /// Whether a pattern names the host or its site. Seeds, `*` and `*.org` do not.
    package func names(_ host: Substring) -> Bool {
        hosts.contains(host) || wildcards.contains { $0.matches(host) && !$0.isOpen }
    }

    package var hasSeeds: Bool { !seedHosts.isEmpty || seedIndex != nil }

    /// Whether a crawl follows this host's seed to another domain. A list of many has parked domains, which
    /// lead into huge sites.
    package func followsMove(ofHost host: Substring) -> Bool {
        hasOneSeed && seedIndex == nil || namedHosts.contains(host)
    }

    package func isSeedHost(_ host: Substring) -> Bool {
        seedHosts.contains(host) || seedIndex?.contains(host: host) == true
    }
}

extension WebURL {
    /// Whether its host begins with `www.`.
    package var hasWWW: Bool { withBytes(in: hostRange) { $0.hasPrefix(ignoringCase: "www.") } }

    /// Its host with `www.` added or removed. Nil for a public suffix and its `www`, which have different
    /// owners.
    package var wwwTwin: Substring? {
        let twin: Substring = hostTogglingWWW
        return registrableDomain.flatMap { twin.utf8.count >= $0.utf8.count ? twin : nil }
    }

    /// As `wwwTwin`, without the cost of a look at the public suffixes.
    package var hostTogglingWWW: Substring {
        withBytes(in: hostRange) { host -> String in
            guard !host.hasPrefix(ignoringCase: "www.") else {
                return String(copying: host.extracting(droppingFirst: 4))
            }
            return unsafe String(unsafeUninitializedCapacity: host.count + 4) { twin in
                let start: Int = unsafe twin.initialize(fromContentsOf: "www.".utf8)
                for index in host.indices { unsafe twin[start + index] = host[index] }
                return start + host.count
            }
        }[...]
    }
}
