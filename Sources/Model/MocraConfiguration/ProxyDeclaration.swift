// Section `proxy`.

import Foundation
package import MocraFastPath
import Synchronization

/// The proxies in a configuration file, and the services that provide more.
///
/// ```toml
/// [proxy]
/// direct = [{ url = "http://one.example:8080", rate_limit = 5 }]
/// tunnel = [{ endpoint = "two.example:1080", tunnel_type = "socks5", username = "u", password_file = "p" }]
/// ip_provider = [{ url = "https://service.example/proxies.txt" }]
/// ```
public struct ProxyDeclaration: Sendable, Equatable {
    struct Way: Sendable, Equatable {
        var proxy: FetchProxy
        /// A file whose first line is its password.
        var passwordFile: String?
        /// Maximum requests per second.
        var rate: Double?
    }

    private enum TunnelType: String, CaseIterable {
        case http, socks5
    }

    var isEnabled = true
    var ways: [Way] = []
    /// URLs that list proxies, one per line.
    var providers: [WebURL] = []
    var options = ProxyPool.Options()
    private var isTrusted = false

    /// Like `TableReader.init`, but the fault omits the value, which may contain a password.
    private static func table(_ value: FileValue, _ path: String, _ faults: FaultList) -> TableReader? {
        if case .table = value.kind { return TableReader(value, path, faults) }
        faults.add(path, at: value.place, "accepted: a table")
        return nil
    }

    /// Returns nil and records faults if the section is invalid.
    init?(_ value: FileValue, _ faults: FaultList) {
        guard var table = Self.table(value, "proxy", faults) else { return nil }
        let before = faults.faults.count
        isEnabled = table.flag("enabled") ?? true
        isTrusted = table.flag("trusted") ?? false
        for (index, entry) in table.list("direct").enumerated() {
            guard var entry = Self.table(entry, "proxy.direct[\(index)]", faults) else { continue }
            add(&entry, url: entry.text("url"), key: "url")
            entry.finish()
        }
        for (index, entry) in table.list("tunnel").enumerated() {
            guard var entry = Self.table(entry, "proxy.tunnel[\(index)]", faults) else { continue }
            _ = entry.text("name")
            let type: TunnelType = entry.choice("tunnel_type") ?? .http
            let user = entry.text("username")?.addingPercentEncoding(withAllowedCharacters: .alphanumerics)
            let endpoint = entry.text("endpoint")
            let passwordFile = entry.text("password_file")
            add(
                &entry,
                url: endpoint.map { "\(type.rawValue)://\(user.map { $0 + "@" } ?? "")\($0)" },
                key: "endpoint", passwordFile: passwordFile)
            entry.finish()
        }
        for (index, entry) in table.list("ip_provider").enumerated() {
            guard var entry = Self.table(entry, "proxy.ip_provider[\(index)]", faults) else { continue }
            _ = entry.text("name")
            if let url = entry.text("url").flatMap({ try? WebURL($0) }) {
                providers.append(url)
            } else {
                entry.fault("url", "missing or not a valid URL")
            }
            entry.finish()
        }
        readOptions(&table)
        table.finish()
        if isEnabled, ways.isEmpty, providers.isEmpty, faults.faults.count == before {
            table.fault("", "no proxy is configured: set direct, tunnel or ip_provider")
        }
        if faults.faults.count > before { return nil }
    }

    private mutating func add(
        _ entry: inout TableReader, url: String?, key: String, passwordFile: String? = nil
    ) {
        let rate = entry.read("rate_limit", "a number above 0, at most 100000") { kind -> Double? in
            let rate: Double? =
                switch kind {
                case .integer(let value): Double(value)
                case .number(let value): value
                default: nil
                }
            return rate.flatMap { $0 > 0 && $0 <= 100_000 ? $0 : nil }
        }
        guard let url else { return entry.fault(key, "missing") }
        do throws(FetchError) {
            ways.append(
                Way(
                    proxy: try FetchProxy(url, isTrusted: isTrusted), passwordFile: passwordFile, rate: rate))
        } catch {
            entry.fault(key, error.message)
        }
    }

    private mutating func readOptions(_ table: inout TableReader) {
        guard let value = table.value("pool_config"), var pool = table.table("pool_config", value) else {
            return
        }
        if let count = pool.count("max_errors", 1...1_000) { options.failuresMax = count }
        if let seconds = pool.count("health_check_interval_secs", 1...86_400) {
            options.rest = .seconds(seconds)
        }
        let share = pool.read("refill_threshold", "0 to 1") { kind -> Double? in
            if case .number(let value) = kind, 0...1 ~= value { value } else { nil }
        }
        if let share { options.refillBelow = share }
        pool.finish()
    }

    // MARK: Building the pool

    /// The pool that all of a node's runs share; nil if the section is disabled.
    ///
    /// Errors: a password file is unreadable or empty.
    package func pool() throws(FetchError) -> ProxyPool? {
        guard isEnabled else { return nil }
        var proxies: [FetchProxy] = []
        var rates: [FetchProxy: Double] = [:]
        for way in ways {
            let proxy = try Self.withPassword(way)
            proxies.append(proxy)
            if let rate = way.rate { rates[proxy] = rate }
        }
        let own = proxies
        let providers = providers
        let isTrusted = isTrusted
        guard !providers.isEmpty else { return ProxyPool(tiers: [own], options: options, rates: rates) }
        let known = ProviderLists()
        return ProxyPool(tiers: [own], options: options, rates: rates) {
            var found: [FetchProxy] = []
            for provider in providers {
                // A provider that is temporarily down keeps its last list.
                let list = try? await Self.list(of: provider, isTrusted: isTrusted)
                found += known.list(of: provider, now: list)
            }
            // Proxies from the file are preferred to those from providers.
            return own.isEmpty ? [found] : [own, found]
        }
    }

    private static func withPassword(_ way: Way) throws(FetchError) -> FetchProxy {
        guard let path = way.passwordFile else { return way.proxy }
        let password: String
        do throws(TextFileError) {
            let line = try TextFile(path: path).secret().prefix { $0 != "\n" }
            guard !line.isEmpty else { throw TextFileError(path: path, reason: "the file has no password") }
            password = percentEncoded(line)
        } catch {
            throw FetchError(
                kind: .config, code: "PROXY_PASSWORD", message: "proxy password_file \(error)",
                isRetryable: false)
        }
        let user = (way.proxy.username ?? "").addingPercentEncoding(withAllowedCharacters: .alphanumerics)
        let place = "\(way.proxy.host):\(way.proxy.port)"
        return try FetchProxy(
            "\(way.proxy.kind.rawValue)://\(user ?? ""):\(password)@\(place)",
            isTrusted: way.proxy.isTrusted)
    }

    /// Fetches a provider's list, skipping lines that are not proxies.
    private static func list(of provider: WebURL, isTrusted: Bool) async throws -> [FetchProxy] {
        var configuration = FetchConfiguration()
        configuration.usesSearchDomains = true
        configuration.addressPolicy = .any
        let fetcher = try Fetcher(configuration)
        let response: FetchResponse
        do throws(FetchError) {
            response = try await fetcher.fetch(FetchRequest(provider))
        } catch {
            await fetcher.shutdown()
            throw error
        }
        let (status, body) = (response.status, response.bodyCopy())
        discard(response)
        await fetcher.shutdown()
        guard status == 200 else {
            throw FetchError(
                kind: .proxy, code: "PROXY_PROVIDER", message: "the provider returned status \(status)",
                isRetryable: true)
        }
        return proxies(in: try TextFile(body, name: provider.origin), isTrusted: isTrusted)
    }

    /// The valid proxies among a provider's words.
    static func proxies(in file: TextFile, isTrusted: Bool) -> [FetchProxy] {
        let words = file.entries.flatMap {
            $0.text.split(whereSeparator: \.isWhitespace).prefix { $0.first != "#" }
        }
        return words.compactMap { word in
            // The words of a heading or an error message would parse as host names.
            guard word.dropLast().contains(where: { $0 == ":" || $0 == "." }) else { return nil }
            return try? FetchProxy(String(word), isTrusted: isTrusted)
        }
    }

    private static func percentEncoded(_ text: Substring) -> String {
        PercentEncoding.encoded(text.utf8)
    }

    /// Releases the response, which the fetcher's shutdown waits for.
    private static func discard(_ response: consuming FetchResponse) {}
}

/// Each provider's last non-empty list.
private final class ProviderLists: Sendable {
    private let lists = Mutex<[WebURL: [FetchProxy]]>([:])

    /// Updates and returns a provider's list. `now` is nil if its fetch failed.
    func list(of provider: WebURL, now: [FetchProxy]?) -> [FetchProxy] {
        lists.withLock { lists in
            if let now, !now.isEmpty { lists[provider] = now }
            return lists[provider] ?? []
        }
    }
}
