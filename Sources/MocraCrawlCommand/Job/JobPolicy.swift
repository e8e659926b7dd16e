internal import MocraEngine

/// How a job may change a node's settings. It can tighten a limit, and never loosen one.
enum JobPolicy {
    private enum Rule {
        case any
        /// No more than the node's number, if it has one.
        case atMost
        case atLeast
        /// Only if the node has no value.
        case ifUnset
        /// Its values are added to the node's.
        case adds
        /// This value is always allowed, and so is the node's.
        case towards(String)
        /// Any value, unless the node has this one.
        case unless(String)
    }

    /// A job cannot change any other key.
    private static let rules: [String: Rule] = {
        let keys: [(Rule, section: String, names: [String])] = [
            (.any, "frontier", ["strategy", "canonicalize", "strip_session_ids", "merge_mirrors"]),
            (.any, "frontier", ["one_hop"]),
            (.any, "download_config", ["warc_bodies", "warc_languages", "enable_session"]),
            (.any, "csv", ["escape_formulas"]),
            (
                .atMost, "frontier",
                [
                    "max_depth", "max_pages", "max_pages_per_host", "max_pages_per_domain", "max_bytes",
                    "max_time_per_host", "max_bytes_per_host", "max_url_length",
                ]
            ),
            (
                .atMost, "download_config",
                [
                    "timeout", "connect_timeout_ms", "first_byte_timeout_ms", "idle_timeout_ms",
                    "max_response_size", "max_file_size", "max_bandwidth", "max_redirects",
                ]
            ),
            (.atMost, "politeness", ["per_host_concurrency", "per_address_concurrency"]),
            (.atMost, "crawler", ["request_max_retries"]),
            (.atLeast, "politeness", ["delay_ms", "per_address_delay_ms"]),
            (.ifUnset, "frontier", ["include"]),
            (.ifUnset, "download_config", ["user_agent"]),
            (.adds, "frontier", ["exclude", "drop_parameters"]),
            (.adds, "usage", ["purpose"]),
            (.towards("obey"), "politeness", ["robots"]),
            (.towards("public"), "download_config", ["address_policy"]),
            (.towards("false"), "frontier", ["follow_nofollow"]),
            (.towards("true"), "frontier", ["trap_guard"]),
            (.unless("never"), "download_config", ["render"]),
        ]
        return Dictionary(
            uniqueKeysWithValues: keys.flatMap { rule, section, names in
                names.map { ("\(section).\($0)", rule) }
            })
    }()

    /// The node's settings with those of the plan. A refused setting keeps the node's value.
    static func apply(_ plan: CrawlPlan, to node: EngineConfiguration) -> (
        configuration: EngineConfiguration, refusals: [String]
    ) {
        let flags = plan.flags.compactMap { flag, key, value in value.map { (flag, key, $0 as String?) } }
        let settings = plan.set.orEmpty.map(CrawlPlan.setting).map { ("--set \($0.key)", $0.key, $0.value) }
        var configuration = node
        var refusals: [String] = []
        // A `--set` overrides the flag of its key.
        for (flag, key, value) in flags.filter({ flag in !settings.contains { $0.1 == flag.1 } }) + settings {
            guard let rule = rules[key] else {
                refusals.append("\(flag): only the node's own file can set this key")
                continue
            }
            guard let value else {
                refusals.append("--set: an argument has no \"=\", accepted: KEY=VALUE")
                continue
            }
            var changed = configuration
            do throws(ConfigurationError) {
                try changed.set(key, value)
                if case .adds = rule, let own = node.text(of: key), own != "-", value != own {
                    try changed.set(key, value == "-" ? own : "\(own) \(value)")
                }
            } catch {
                refusals.append("\(flag): found \(value.debugDescription), accepted: \(error.accepted)")
                continue
            }
            if allows(rule, key, changed, over: node) {
                configuration = changed
            } else {
                refusals.append("\(flag): the node has \(key) = \(node.text(of: key) ?? "-"), \(limit(rule))")
            }
        }
        return (configuration, refusals)
    }

    /// Whether a job may set the key, within its rule.
    static func allows(key: String) -> Bool { rules[key] != nil }

    /// What limits a key on a node, for the reference. Nil if nothing does, or if no job may set it.
    static func limit(of key: String) -> String? {
        guard let rule = rules[key], case let text = limit(rule), !text.isEmpty else { return nil }
        return "`\(key)`, \(text)"
    }

    private static func allows(
        _ rule: Rule, _ key: String, _ job: EngineConfiguration, over node: EngineConfiguration
    ) -> Bool {
        guard job.text(of: key) != node.text(of: key) else { return true }
        return switch rule {
        case .any, .adds: true
        case .atMost: job.number(of: key) ?? .max <= node.number(of: key) ?? .max
        case .atLeast: job.number(of: key) ?? 0 >= node.number(of: key) ?? 0
        case .ifUnset: node.text(of: key) == "-"
        case .towards(let value): job.text(of: key) == value
        case .unless(let value): node.text(of: key) != value
        }
    }

    private static func limit(_ rule: Rule) -> String {
        switch rule {
        case .any, .adds: ""
        case .atMost: "which a job can only lower"
        case .atLeast: "which a job can only raise"
        case .ifUnset: "which a job cannot replace"
        case .towards(let value): "which a job can only change to \(value)"
        case .unless(let value): "which a job cannot change from \(value)"
        }
    }
}
