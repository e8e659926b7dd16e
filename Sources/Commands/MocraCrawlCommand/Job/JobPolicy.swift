internal import MocraEngine

/// Applies a job's settings to a node's, as far as each key's `KeyRules.Job` allows.
enum JobPolicy {
    private typealias Rule = KeyRules.Job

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
            guard let rule = rule(of: key) else {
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
                let syntax = flag.hasPrefix("--set ") ? error.listSyntax : ""
                refusals.append(
                    "\(flag): found \(value.debugDescription), accepted: \(error.accepted)\(syntax)")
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
    static func allows(key: String) -> Bool { rule(of: key) != nil }

    /// What limits a key on a node, for the reference. Nil if nothing does, or if no job may set it.
    static func limit(of key: String) -> String? {
        guard let rule = rule(of: key), case let text = limit(rule), !text.isEmpty else { return nil }
        return "`\(key)`, \(text)"
    }

    /// Nil if no job may set the key.
    private static func rule(of key: String) -> Rule? {
        EngineConfiguration.rules(of: key).flatMap { $0.job == .never ? nil : $0.job }
    }

    private static func allows(
        _ rule: Rule, _ key: String, _ job: EngineConfiguration, over node: EngineConfiguration
    ) -> Bool {
        guard job.text(of: key) != node.text(of: key) else { return true }
        return switch rule {
        case .never: false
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
        case .never, .any, .adds: ""
        case .atMost: "which a job can only lower"
        case .atLeast: "which a job can only raise"
        case .ifUnset: "which a job cannot replace"
        case .towards(let value): "which a job can only change to \(value)"
        case .unless(let value): "which a job cannot change from \(value)"
        }
    }
}
