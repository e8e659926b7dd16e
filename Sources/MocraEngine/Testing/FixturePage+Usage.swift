import MocraFastPath

extension DeclaredModule {
    /// Its own purposes with the configured ones.
    package func purposes(adding configured: [UsagePurpose]) -> [UsagePurpose] {
        UsagePurpose.allCases.filter((parts.options.purposes + configured).contains)
    }
}

extension FixturePage {
    /// Why the page's own headers or `meta` element reserve it, if they do.
    package func reservation(against purposes: [UsagePurpose]) -> String? {
        let download = Download(OwnedAnswer(status: status, headers: headers, body: body))
        return OriginUsage().preferences(for: url, download).reason(against: purposes)
    }
}
