import Testing

@testable import MocraConfiguration

@Suite struct KeyRulesTests {
    private static func names(where isWanted: (KeyRules) -> Bool) -> Set<String> {
        Set(EngineConfiguration.keys.filter { isWanted($0.rules) }.map(\.name))
    }

    @Test func `the API overrides no key that protects the machine or names its files`() {
        let open = Self.names(where: \.isOpenToAPI)
        let sections = ["crawler.", "download_config.", "frontier.", "politeness."]
        let ofSections = Self.names { _ in true }.filter { key in sections.contains(where: key.hasPrefix) }
        let closed =
            [
                "address_policy", "bind_address", "ca_file", "client_cert", "client_key", "crl_file",
                "verify_tls",
                "dns_servers", "resolve", "public_headers",
            ].map { "download_config." + $0 }
            + ["idle_stop_secs", "node_id", "task_concurrency"].map { "crawler." + $0 }
            + [
                "exclude", "include", "canonicalize", "block_lists", "include_lists", "exclude_lists",
                "drop_parameters", "one_hop", "follow_actions", "documents", "profile",
            ].map { "frontier." + $0 }
        #expect(open.symmetricDifference(ofSections.subtracting(closed)) == [])
    }

    @Test func `a job sets these keys freely, and no key that names a file`() {
        #expect(
            Self.names { $0.job == .any } == [
                "frontier.strategy", "frontier.canonicalize", "frontier.strip_session_ids",
                "frontier.merge_mirrors", "frontier.documents", "frontier.refresh_share",
                "frontier.one_hop", "download_config.warc_bodies", "download_config.warc_languages",
                "download_config.enable_session", "csv.escape_formulas", "crawler.allow_empty",
            ])
        // A job can turn the profiles off, but cannot name a file of them.
        #expect(Self.names { $0.job == .towards("none") }.contains("frontier.profile"))
        let ofJobs = Self.names { $0.job != .never }.subtracting(["frontier.profile"])
        #expect(
            ofJobs.filter { $0.hasSuffix("_lists") || $0.hasSuffix("file") || $0.hasSuffix("_dir") } == [])
    }

    @Test(
        arguments: [
            ("max_depth=2", "max_depth=3", "max_depth"), ("max_depth=2", "", "max_depth"),
            ("", "max_depth=3", nil),
            ("", "one_hop=true", "one_hop"), ("one_hop=true", "", nil), ("max_pages=2", "max_pages=3", nil),
            ("exclude=a b", "exclude=a", "exclude"), ("exclude=a", "exclude=b a", nil),
            ("", "include=a", nil),
            ("include=a", "include=a b", "include"), ("include=a b", "include=b", nil),
            ("include=a", "", "include"),
            ("exclude_lists=ab", "exclude_lists=a", "exclude_lists"),
            ("exclude_lists=a", "exclude_lists=ab", nil),
            ("exclude=a b", "exclude_lists=ab", nil),
            ("include_lists=a", "include_lists=ab", "include_lists"),
        ] as [(String, String, String?)])
    func `a change widens a crawl if it can accept a skipped URL`(before: String, after: String, key: String?)
        throws
    {
        func configuration(_ setting: String) throws -> EngineConfiguration {
            var configuration = EngineConfiguration()
            let parts = setting.split(separator: "=").map(String.init)
            if parts.count == 2 { try configuration.set("frontier." + parts[0], parts[1]) }
            return configuration
        }
        // Each letter of a file's name is one of its patterns.
        let found = try configuration(after).widenedKey(since: configuration(before)) { $0.map(String.init) }
        #expect(found == key.map { "frontier." + $0 })
    }
}
