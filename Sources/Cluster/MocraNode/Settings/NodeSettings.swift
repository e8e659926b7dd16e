import MocraEngine
import Synchronization

/// The versioned entries of `/config`, which override the configuration file for the runs of an account, a
/// platform, a module or a combination of these.
///
/// Isolation: any thread. A change is durable on return.
final class NodeSettings: Sendable {
    enum Kind: String, Sendable, CaseIterable {
        case accounts, platforms, modules, profiles, middlewares
    }

    struct Entry: Codable, Sendable, Equatable {
        /// The table's revision at this entry's last change.
        var version = 0
        /// Whether its runs may start. For middleware, whether it is used.
        var enabled = true
        /// Configuration keys with their values.
        var settings: [String: String] = [:]
        /// For a profile, the runs that it applies to. Nil matches any.
        var account: String?
        var platform: String?
        var module: String?
        /// For middleware, its modules and its weight. Nil keeps the built-in value.
        var modules: [String]?
        var weight: Int?
    }

    /// The properties of a run that select its entries.
    struct Subject: Sendable, Hashable {
        var account: String
        var platform: String
        var modules: [String]

        init(account: String, platform: String, modules: [String]) {
            self.account = account
            self.platform = platform
            self.modules = modules
        }

        init(_ run: RunRecord) {
            self.init(account: run.account, platform: run.platform, modules: run.modules)
        }
    }

    /// A configuration with a run's entries applied.
    struct Resolution: Sendable {
        var configuration: EngineConfiguration
        /// By key, the entry that overrides the file, such as `modules/books@3`.
        var sources: [String: String] = [:]
        /// The entries that were applied, lowest precedence first.
        var entries: [String] = []
        /// The first disabled entry, which keeps the run from starting.
        var disabledBy: String?

        /// The versions of the profile and the module entry with the highest precedence. 0 without one.
        var versions: (profile: UInt32, configuration: UInt32) {
            func version(of kind: Kind) -> UInt32 {
                let entry = entries.last { $0.hasPrefix(kind.rawValue + "/") }
                return entry?.split(separator: "@").last.flatMap { UInt32($0) } ?? 0
            }
            return (version(of: .profiles), version(of: .modules))
        }
    }

    struct Table: Codable, Sendable, Equatable {
        /// Counts all changes, so that a version is never reused.
        var revision = 0
        /// By kind and name.
        var entries: [String: [String: Entry]] = [:]

        /// Replaces the entry at `version`; nil deletes it. Returns the entry's new version.
        mutating func change(
            _ kind: Kind, _ name: String, from version: Int, to entry: Entry?
        ) throws(Conflict) -> Int {
            let known = entries[kind.rawValue]?[name]?.version ?? 0
            guard known == version else { throw Conflict(version: known) }
            revision += 1
            var next = entry
            next?.version = revision
            entries[kind.rawValue, default: [:]][name] = next
            return next?.version ?? 0
        }
    }

    /// The entry has changed since the caller read it.
    struct Conflict: Error {
        /// Its current version; 0 if it does not exist.
        let version: Int
    }

    private let files: NodeFiles
    private let table: Mutex<Table>

    init(_ files: NodeFiles) throws(NodeError) {
        self.files = files
        table = Mutex(try files.settings())
    }

    func all(_ kind: Kind) -> [String: Entry] { table.withLock { $0.entries[kind.rawValue] ?? [:] } }

    /// Replaces the entry at `version`; nil deletes it. Returns the new version.
    ///
    /// Errors: `Conflict` if the entry has another version; `NodeError`.
    func change(_ kind: Kind, _ name: String, from version: Int, to entry: Entry?) throws -> Int {
        try table.withLock { table in
            var changed = table
            let version = try changed.change(kind, name, from: version, to: entry)
            try files.write(changed)
            table = changed
            return version
        }
    }

    /// Uses the cluster's entries, which the Raft log persists instead of `settings.json`.
    func replace(with replicated: Table) { table.withLock { $0 = replicated } }

    // MARK: Resolving a run's settings

    /// The disabled entry that keeps a subject's runs from starting, if any. Cheap if none is disabled.
    func disables(_ subject: Subject) -> String? {
        let isAny = table.withLock { table in
            table.entries.values.contains { $0.values.contains { !$0.enabled } }
        }
        return isAny ? resolve(EngineConfiguration(), subject).disabledBy : nil
    }

    /// The file's configuration with the entries for these runs. A later one wins: platform, module, profiles
    /// for all accounts, account, and the account's profiles. A caller chooses its platform and modules, so
    /// their entries must not lift an account's limits.
    func resolve(_ base: EngineConfiguration, _ subject: Subject) -> Resolution {
        let table = table.withLock { $0 }
        var resolution = Resolution(configuration: base)
        func add(_ kind: Kind, _ name: String) {
            guard let entry = table.entries[kind.rawValue]?[name] else { return }
            let source = "\(kind.rawValue)/\(name)@\(entry.version)"
            resolution.entries.append(source)
            if !entry.enabled { resolution.disabledBy = resolution.disabledBy ?? "\(kind.rawValue)/\(name)" }
            for (key, value) in entry.settings.sorted(by: { $0.key < $1.key }) {
                do throws(ConfigurationError) {
                    try resolution.configuration.set(key, value)
                    resolution.sources[key] = source
                } catch {
                    // A newer version of mocra may reject a stored value, which is then ignored.
                    resolution.sources[key] = "\(source), refused: \(error)"
                }
            }
        }
        let all = table.entries[Kind.profiles.rawValue] ?? [:]
        let profiles = Self.profiles(all, for: subject)
        add(.platforms, subject.platform)
        for module in subject.modules { add(.modules, module) }
        for name in profiles where all[name]?.account == nil { add(.profiles, name) }
        add(.accounts, subject.account)
        for name in profiles where all[name]?.account != nil { add(.profiles, name) }
        return resolution
    }

    /// The matching profiles, those with the most conditions last.
    private static func profiles(_ all: [String: Entry], for subject: Subject) -> [String] {
        func conditions(_ entry: Entry) -> Int {
            [entry.account, entry.platform, entry.module].count { $0 != nil }
        }
        return all.filter { _, entry in
            (entry.account ?? subject.account) == subject.account
                && (entry.platform ?? subject.platform) == subject.platform
                && entry.module.map(subject.modules.contains) ?? true
        }.sorted { (conditions($0.value), $0.key) < (conditions($1.value), $1.key) }.map(\.key)
    }
}
