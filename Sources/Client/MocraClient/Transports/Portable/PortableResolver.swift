#if Portable
internal import NIOCore
internal import Synchronization

/// Finds the addresses that a request may connect to, with the system's resolver.
final class PortableResolver: Sendable {
    typealias Lookup = @Sendable (_ name: String, _ searches: Bool) throws(FetchError) -> [String]

    /// getaddrinfo does not tell a record's TTL, so an answer is used only briefly.
    private static let cacheMs: Int = 5_000
    private static let avoidedMs: Int = 30_000
    private static let entriesMax: Int = 4_096

    private struct Override {
        let name: String
        /// Nil for any port.
        let port: UInt16?
        let addresses: [String]
    }

    private struct Answer {
        let lookup: Task<Result<[String], FetchError>, Never>
        /// Nil while the lookup is in flight.
        var found: (addresses: [String], until: LoopInstant)?
    }

    private struct State {
        var answers: [String: Answer] = [:]
        /// When each `address port` that failed becomes a first choice again.
        var avoided: [String: LoopInstant] = [:]
    }

    private let network: FetchConfiguration
    private let overrides: [Override]
    private let lookup: Lookup
    private let threads: LookupThreads = LookupThreads()
    private let state = Mutex(State())

    init(_ network: FetchConfiguration, lookup: @escaping Lookup) throws(FetchError) {
        self.network = network
        overrides = try network.resolve.map(Self.override)
        self.lookup = lookup
    }

    /// The allowed addresses of the URL's host, best first. Never empty. `timer` is called before a wait.
    func addresses(of url: WebURL, timer: () -> Scheduled<Void>) async throws(FetchError) -> [String] {
        let found: [String] = try await all(of: url, timer: timer)
        var usable: [String] = url.hostIsAddress ? found : found.filter(isOfUsableFamily)
        guard let first = usable.first else {
            throw .final(.dns, "DNS_NAME", "the host has no address of the family that is to be used")
        }
        if network.addressPolicy == .publicOnly { usable = usable.filter(PublicAddresses.contain) }
        guard !usable.isEmpty else {
            throw .final(.blocked, "ADDRESS_BLOCKED", "the address is not public: \(first)")
        }
        guard usable.count > 1 else { return usable }
        if network.spreadsConnections { usable.shuffle() }
        let now: LoopInstant = .now()
        return state.withLock { state in
            usable.map { (address: $0, from: max(now, state.avoided["\($0) \(url.effectivePort)"] ?? now)) }
        }.sorted { $0.from < $1.from }.map(\.address)
    }

    func avoid(_ address: String, port: UInt16) {
        state.withLock { state in
            if state.avoided.count >= Self.entriesMax { state.avoided = [:] }
            state.avoided["\(address) \(port)"] = LoopInstant.now().advanced(byMs: Self.avoidedMs)
        }
    }

    private func all(of url: WebURL, timer: () -> Scheduled<Void>) async throws(FetchError) -> [String] {
        let name: String = Self.name(of: url)
        let given: [String] = overrides.filter {
            $0.name == name && $0.port ?? url.effectivePort == url.effectivePort
        }
        .flatMap(\.addresses)
        if !given.isEmpty { return given }
        if url.hostIsAddress { return [name] }
        // RFC 6761 §6.3.
        if name == "localhost" || name.hasSuffix(".localhost") { return ["127.0.0.1", "::1"] }
        let answer: Answer = answer(for: String(url.host))
        if let found = answer.found { return found.addresses }
        let limit: Scheduled<Void> = timer()
        defer { limit.cancel() }
        return try await answer.lookup.value.get()
    }

    /// Concurrent requests for a name share one lookup.
    private func answer(for name: String) -> Answer {
        state.withLock { state in
            if let known = state.answers[name], known.found.map({ .now() < $0.until }) ?? true {
                return known
            }
            if state.answers.count >= min(network.dnsCacheMax, Self.entriesMax) { state.answers = [:] }
            let answer = Answer(lookup: Task { await self.look(up: name) })
            state.answers[name] = answer
            return answer
        }
    }

    private func look(up name: String) async -> Result<[String], FetchError> {
        let deadline: LoopInstant = LoopInstant.now().advanced(byMs: network.connectTimeoutMs)
        let result: Result<[String], FetchError> = await threads.run { [self] in
            // Lookups whose callers have given up must not keep later ones from a thread.
            guard .now() < deadline else { return .failure(.lookupTimeout) }
            return Result { () throws(FetchError) in try lookup(name, network.usesSearchDomains) }
        }
        state.withLock { state in
            if case .success(let addresses) = result, network.dnsCacheMax > 0 {
                state.answers[name]?.found = (addresses, LoopInstant.now().advanced(byMs: Self.cacheMs))
            } else {
                state.answers[name] = nil
            }
        }
        return result
    }

    private func isOfUsableFamily(_ address: String) -> Bool {
        let isIPv6: Bool = address.contains(":")
        if let bound = network.bindAddress, bound.contains(":") != isIPv6 { return false }
        return network.addressFamilies != (isIPv6 ? .ipv4 : .ipv6)
    }

    private static func name(of url: WebURL) -> String { (url.domainName ?? url.host).withoutBrackets }

    /// Parses `host:port:address[,address…]`.
    private static func override(_ entry: String) throws(FetchError) -> Override {
        let text: String = entry.filter { !$0.isWhitespace }
        let hostEnd: String.Index =
            text.drop { text.first == "[" && $0 != "]" }.firstIndex(of: ":") ?? text.endIndex
        let parts: [Substring] = text[hostEnd...].split(
            separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
        let addresses: [String] = parts.last?.split(separator: ",").map(\.withoutBrackets) ?? []
        guard parts.count == 3, let url = try? WebURL("http://\(text[..<hostEnd])/"),
            parts[1] == "*" || UInt16(parts[1]) ?? 0 > 0, !addresses.isEmpty,
            addresses.allSatisfy({ !$0.contains("/") && AddressRange($0) != nil })
        else {
            throw .invalid(
                "resolve: \(entry.debugDescription) is not of the form host:port:address[,address]")
        }
        return Override(name: name(of: url), port: UInt16(parts[1]), addresses: addresses)
    }
}
#endif
