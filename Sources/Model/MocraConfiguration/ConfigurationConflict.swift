// Rules that involve several keys, or the form of an address.

import Glibc

/// A key whose value is in range, but does not fit the rest of the configuration.
struct ConfigurationConflict: Sendable, Equatable {
    var key: String
    /// The value, with secrets masked; nil if the key is unset.
    var found: String?
    var accepted: String

    init(_ key: String, _ found: String?, _ accepted: String) {
        self.key = key
        self.found = found
        self.accepted = accepted
    }

    var message: String {
        (found.map { "found \($0.debugDescription)" } ?? "missing") + ", accepted: \(accepted)"
    }

    fileprivate func within(_ section: String) -> Self { Self("\(section).\(key)", found, accepted) }

    /// The rules for `username`, `password` and `password_file`.
    fileprivate static func credentials(_ username: String?, _ password: String?, _ file: String?) -> [Self] {
        if password != nil, file != nil {
            return [Self("password", Redaction.mask, "either password or password_file, not both")]
        }
        switch (username, password ?? file) {
        case (.some, nil): return [Self("password_file", nil, "a file with the password for username")]
        case (nil, .some): return [Self("username", nil, "the user name for the password")]
        default: return []
        }
    }
}

/// An address of the form `HOST:PORT` or `[IPv6]:PORT`.
package struct HostAndPort {
    static let form = "HOST:PORT or [IPv6]:PORT"

    package let host: String
    package let port: Int

    package init?(_ text: String, defaultPort: Int? = nil) {
        var text = text
        if let defaultPort, !text.contains(":") || text.hasSuffix("]") { text += ":\(defaultPort)" }
        guard let colon = text.lastIndex(of: ":") else { return nil }
        let (name, digits) = (text[..<colon], text[colon...].dropFirst())
        guard digits.allSatisfy(\.isNumber), let port = UInt16(digits) else { return nil }
        self.port = Int(port)
        if name.hasPrefix("["), name.hasSuffix("]") {
            host = String(name.dropFirst().dropLast())
            var address = [UInt8](repeating: 0, count: 16)
            guard unsafe inet_pton(AF_INET6, host, &address) == 1 else { return nil }
        } else {
            host = String(name)
            let isName = host.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) }
            guard isName, !host.isEmpty else { return nil }
        }
    }

    var isWildcard: Bool { host == "0.0.0.0" || host == "::" }

    /// Whether others can connect to it.
    var isDestination: Bool { port != 0 && !isWildcard }

    /// Whether the host is an IP address other than loopback. A name is checked later, once it is resolved.
    var isBeyondLoopback: Bool {
        if host.contains(":") { return host != "::1" }
        return host.allSatisfy { $0.isNumber || $0 == "." } && !host.hasPrefix("127.")
    }
}

extension EngineConfiguration {
    var conflicts: [ConfigurationConflict] {
        var all = raft.conflicts.map { $0.within("raft") } + storageConflicts + jobConflicts
        for case (let key, let path?) in [
            ("node.data_dir", node.dataDirectory), ("raft.data_dir", raft.dataDirectory),
        ]
        where FilePaths.urlScheme(of: path) != nil {
            all.append(.init(key, Redaction.text(path), "a local path, not a URL"))
        }
        if download.archivesLanguages, case .failure(let error) = LanguageDetector.shared {
            all.append(.init("download_config.warc_languages", "true", "false, because \(error)"))
        }
        all += channel.kafka.conflicts.map { $0.within("channel_config.kafka") }
        all += channel.nats.conflicts.map { $0.within("channel_config.nats") }
        if channel.kafka.isEnabled, channel.nats.isEnabled {
            all.append(
                .init(
                    "channel_config.nats.enabled", "true",
                    "one broker for tasks: set enabled = false in [channel_config.kafka] or"
                        + " [channel_config.nats]"))
        }
        if raft.isEnabled, raft.shards > 0, channel.broker == nil {
            all.append(
                .init(
                    "raft.shards", "\(raft.shards)",
                    "0, unless [channel_config.kafka] or [channel_config.nats] is enabled"))
        }
        if cache.backend == .raftRocksDB, !raft.isEnabled {
            all.append(
                .init("cache.backend", cache.backend.rawValue, "\"local\", unless [raft] is enabled"))
        }
        let missing: String? =
            switch channel.sharedBackend {
            case .kafka where !channel.kafka.isEnabled: "channel_config.kafka"
            case .nats where !channel.nats.isEnabled: "channel_config.nats"
            case .raft where !raft.isEnabled: "raft"
            default: nil
            }
        if let missing {
            all.append(
                .init(
                    "channel_config.backend", channel.sharedBackend?.rawValue,
                    "this value only with an enabled [\(missing)] section"))
        }
        return all
    }

    /// Settings that are accepted but have no effect, one line each.
    package var warnings: [String] {
        let obsolete = channel.minidTime.map { _ in
            "channel_config.minid_time has no effect, because identifiers are UUIDv7: remove it"
        }
        return [obsolete, resourceWarning].compactMap(\.self)
    }
}

extension RaftConfiguration {
    fileprivate var conflicts: [ConfigurationConflict] {
        guard isEnabled, let address else { return [] }
        var all: [ConfigurationConflict] = []
        let listen = HostAndPort(address)
        if listen == nil { all.append(.init("addr", address, HostAndPort.form)) }
        if advertise.map({ HostAndPort($0)?.isDestination != true }) ?? (listen?.isWildcard == true) {
            all.append(
                .init(
                    "advertise", advertise, "the \(HostAndPort.form) at which other members reach this node")
            )
        }
        let files = [("tls_cert", tlsCert), ("tls_key", tlsKey), ("tls_ca", tlsCA)]
        let missing = files.filter { $0.1 == nil }.map(\.0)
        if missing.count < files.count {
            all += missing.map { .init($0, nil, "a PEM file: mutual TLS needs tls_cert, tls_key and tls_ca") }
        } else if listen?.isBeyondLoopback == true, !allowsPlaintext {
            all.append(
                .init(
                    "addr", address,
                    "a loopback address, unless tls_cert, tls_key and tls_ca are set (mocra cluster certs"
                        + " creates them) or allow_plaintext = true"))
        }
        let timeout = "election_timeout_ms (\(electionTimeoutMs))"
        if heartbeatMs >= electionTimeoutMs {
            all.append(.init("heartbeat_interval_ms", "\(heartbeatMs)", "less than \(timeout)"))
        }
        if leaseMs <= electionTimeoutMs {
            all.append(.init("lease_ms", "\(leaseMs)", "more than \(timeout)"))
        }
        if voters.isMultiple(of: 2) { all.append(.init("voters", "\(voters)", "3, 5 or 7")) }
        return all
    }
}

extension KafkaConfiguration {
    var conflicts: [ConfigurationConflict] {
        guard !brokers.isEmpty else { return [] }
        var all = ConfigurationConflict.credentials(username, password, passwordFile)
        let wrong = addresses.first { HostAndPort($0, defaultPort: 9_092)?.isDestination != true }
        if let wrong = addresses.isEmpty ? brokers.first : wrong {
            all.append(.init("brokers", Redaction.text(wrong), "a list of \(HostAndPort.form)"))
        }
        if let caFile, !tls {
            all.append(.init("ca_file", Redaction.path(caFile), "a file only with tls = true"))
        }
        if saslMechanism != .plain, username == nil, password ?? passwordFile == nil {
            all.append(.init("username", nil, "the user name for sasl_mechanism"))
        }
        return all
    }
}

extension NATSConfiguration {
    var conflicts: [ConfigurationConflict] {
        guard let url else { return [] }
        var all = ConfigurationConflict.credentials(username, password, passwordFile)
        if urls.isEmpty || !urls.allSatisfy(Self.isServerURL) {
            all.append(
                .init(
                    "url", Redaction.text(url),
                    "nats://HOST:PORT or tls://HOST:PORT, or several separated by commas"))
        }
        if token != nil, tokenFile != nil {
            all.append(.init("token", Redaction.mask, "either token or token_file, not both"))
        } else if let username, token ?? tokenFile != nil {
            all.append(.init("username", username, "either a user name or a token, not both"))
        }
        if let caFile, !tls, !url.hasPrefix("tls://") {
            all.append(.init("ca_file", Redaction.path(caFile), "a file only with tls = true"))
        }
        return all
    }

    private static func isServerURL(_ url: String) -> Bool {
        var rest = url[...]
        if let scheme = ["nats://", "tls://"].first(where: url.hasPrefix) { rest.removeFirst(scheme.count) }
        guard !rest.contains("://") else { return false }
        if let at = rest.lastIndex(of: "@") { rest = rest[at...].dropFirst() }
        return HostAndPort(String(rest), defaultPort: 4_222)?.isDestination == true
    }
}
