/// Who may change a configuration key, and what a change needs and does.
package struct KeyRules: Sendable {
    /// How a job may change a node's value. It can tighten a limit, and never loosen one.
    package enum Job: Sendable, Equatable {
        case never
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

    /// Which change lets a resumed crawl take URLs that it has already skipped for good.
    package enum Widening: Sendable {
        case never
        /// A greater number, or none.
        case raised
        case becomes(String)
        /// A list loses one of its entries.
        case losesEntry
        /// A list that had entries gains one, or loses all.
        case gainsEntry
        /// The key names files with more entries for that key, whose rule then applies to all of them.
        case extends(String)
    }

    package let job: Job
    /// Whether the API's entries for an account, a platform, a module or a profile may override it. Keys that
    /// protect the machine or name its files must not be.
    package let isOpenToAPI: Bool
    /// The command version that a cluster needs for a job that changes it. Older nodes would ignore it.
    package let commandVersion: Int
    package let widening: Widening

    /// Only the node's file, its environment and a local command set it.
    static let node: KeyRules = .run(job: .never, api: false, version: 1, widens: .never)
    /// As `node`, but the API may override it for some runs.
    static let api: KeyRules = .run(job: .never, api: true, version: 1, widens: .never)

    static func run(job: Job, api: Bool, version: Int, widens: Widening) -> KeyRules {
        KeyRules(job: job, isOpenToAPI: api, commandVersion: version, widening: widens)
    }
}

extension EngineConfiguration {
    /// Nil for an unknown key.
    package static func rules(of key: String) -> KeyRules? { keys.first { $0.name == key }?.rules }

    /// The keys whose values differ from those of `other`.
    package func changedKeys(from other: EngineConfiguration) -> [ConfigurationKey] {
        Self.keys.filter { $0.text(in: self) != $0.text(in: other) }
    }

    /// The first key that lets this configuration take URLs which `earlier` has skipped for good.
    ///
    /// - Parameter entries: The entries of a file that a key with `Widening.extends` names.
    package func widenedKey(since earlier: EngineConfiguration, entries: (_ path: String) -> [String])
        -> String?
    {
        func all(_ name: String, in configuration: EngineConfiguration) -> Set<String> {
            var found: Set<String> = []
            for key in Self.keys {
                guard case .texts(let path, _, _) = key.kind else { continue }
                if key.name == name { found.formUnion(configuration[keyPath: path]) }
                if case .extends(name) = key.rules.widening {
                    found.formUnion(configuration[keyPath: path].flatMap(entries))
                }
            }
            return found
        }
        func isWider(_ name: String) -> Bool {
            switch Self.rules(of: name)?.widening ?? .never {
            case .never: return false
            case .raised: return number(of: name) ?? .max > earlier.number(of: name) ?? .max
            case .becomes(let value): return text(of: name) == value
            case .losesEntry: return !all(name, in: self).isSuperset(of: all(name, in: earlier))
            case .gainsEntry:
                let (before, now) = (all(name, in: earlier), all(name, in: self))
                return !before.isEmpty && (now.isEmpty || !now.isSubset(of: before))
            case .extends(let other): return isWider(other)
            }
        }
        return changedKeys(from: earlier).map(\.name).first(where: isWider)
    }
}
