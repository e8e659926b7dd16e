internal import MocraEngine

/// The settings that make a crawl skip URLs for good, as they were when it last started. A pattern file or a
/// configuration file can change before a resume, although the flags stay the same.
struct CrawlReach: Codable, Equatable {
    /// With the patterns of their files.
    private let include: [String]
    private let exclude: [String]
    /// The values of the other keys, by name.
    private let settings: [String: String]

    init(_ configuration: EngineConfiguration) throws(ExitError) {
        var rest: EngineConfiguration = configuration
        include = try exchange(&rest.frontier.include, with: []) + Self.patterns(rest.frontier.includeLists)
        exclude = try exchange(&rest.frontier.exclude, with: []) + Self.patterns(rest.frontier.excludeLists)
        (rest.frontier.includeLists, rest.frontier.excludeLists) = ([], [])
        var settings: [String: String] = [:]
        for key in rest.changedKeys(from: EngineConfiguration()) {
            if case .never = key.rules.widening { continue }
            settings[key.name] = rest.text(of: key.name)
        }
        self.settings = settings
    }

    /// The first key that lets it take URLs which `earlier` has skipped.
    func widenedKey(since earlier: CrawlReach) -> String? {
        configuration.widenedKey(since: earlier.configuration) { _ in [] }
    }

    private var configuration: EngineConfiguration {
        var configuration = EngineConfiguration()
        // Only another version can have stored a value that this one refuses.
        for (key, value) in settings { try? configuration.set(key, value) }
        (configuration.frontier.include, configuration.frontier.exclude) = (include, exclude)
        return configuration
    }

    private static func patterns(_ paths: [String]) throws(ExitError) -> [String] {
        var texts: [String] = []
        for path in paths {
            do throws(BlockList.Failure) {
                texts += try PatternList(path: path).texts
            } catch {
                throw ExitError(ExitError.wrongUse, "URL patterns: \(error)")
            }
        }
        return texts
    }
}

extension CrawlPlan {
    /// Stores what a resume could not tell from the flags.
    mutating func recordReach(_ configuration: EngineConfiguration) throws(ExitError) {
        let lists: [String] = configuration.frontier.includeLists + configuration.frontier.excludeLists
        reach = settingsFile == nil && lists.isEmpty ? nil : try CrawlReach(configuration)
    }

    /// The flag or key that may make this plan admit URLs that `earlier` refused; nil if there is none.
    ///
    /// - Parameter configuration: A plan's effective settings. Nil if they can no longer be read.
    func wider(than earlier: CrawlPlan, configuration: (CrawlPlan) -> EngineConfiguration?) -> String? {
        if allowHost.count > earlier.allowHost.count { return "--allow-host" }
        guard let now = configuration(self) else { return nil }
        // A file that is gone had patterns that no other has.
        let byFlags: String? = configuration(earlier).flatMap { before in
            now.widenedKey(since: before) { (try? PatternList(path: $0).texts) ?? [$0] }
        }
        guard let key = byFlags else {
            return earlier.reach.flatMap { (try? CrawlReach(now))?.widenedKey(since: $0) }
                .map { "\($0) (from an edited file)" }
        }
        let (job, old) = (CrawlJob(plan: self), CrawlJob(plan: earlier))
        return JobOption.all.first { $0.changedKey == key && $0.value(in: job) != $0.value(in: old) }?.flag
            ?? key
    }
}
