/// A list has many hosts and few pages on each, so it waits less for one that does not respond.
enum ListRetries {
    /// Where all modules are lists and the operator has not raised the retries, at most one retry after a
    /// response timeout. Empty otherwise.
    static func overrides(_ modules: [CompiledModule], _ configuration: EngineConfiguration)
        -> [PolicyOverride]
    {
        guard modules.allSatisfy(\.isList),
            configuration.crawler.requestMaxRetries <= CrawlerConfiguration().requestMaxRetries,
            !configuration.policy.overrides.contains(where: {
                $0.maxRetries != nil && $0.kind?.isResponseTimeout != false
            })
        else { return [] }
        return ErrorKind.allCases.filter(\.isResponseTimeout).map { kind in
            var override = PolicyOverride()
            (override.kind, override.maxRetries) = (kind, min(1, configuration.crawler.requestMaxRetries))
            return override
        }
    }
}
