// Tests the defaults, accepted values and error messages of configuration keys.

import MocraFastPath
import Testing

@testable import MocraConfiguration

@Suite("Configuration")
struct ConfigurationTests {
    /// Each row has a key, its default and its unit.
    @Test(
        arguments: [
            ("node.io_threads", "0", nil), ("node.parser_threads", "0", nil),
            ("download_config.timeout", "30", "s"),
            ("download_config.connect_timeout_ms", "5000", "ms"),
            ("download_config.first_byte_timeout_ms", "15000", "ms"),
            ("download_config.idle_timeout_ms", "10000", "ms"), ("download_config.pool_size", "-", nil),
            ("download_config.pool_per_host", "8", nil), ("download_config.pool_idle_ms", "60000", "ms"),
            ("download_config.max_response_size", "10485760", "bytes"),
            ("download_config.max_header_size", "65536", "bytes"),
            ("download_config.max_decompression_ratio", "200", nil),
            ("download_config.max_redirects", "10", nil),
            ("download_config.min_rate_bytes_per_s", "-", "bytes"), ("download_config.http2", "true", nil),
            ("download_config.dns_cache_max", "100000", nil), ("download_config.bind_address", "-", nil),
            ("download_config.accept_encoding", "gzip, deflate, br, zstd", nil),
            ("download_config.user_agent", "-", nil), ("download_config.contact", "-", nil),
            ("download_config.verify_tls", "true", nil), ("download_config.ca_file", "-", nil),
            ("download_config.crl_file", "-", nil), ("download_config.client_cert", "-", nil),
            ("download_config.client_key", "-", nil), ("download_config.tls_min_version", "1.2", nil),
            ("download_config.address_policy", "public", nil),
            ("download_config.enable_session", "false", nil), ("politeness.robots", "obey", nil),
            ("politeness.robots_ttl", "86400", "s"), ("politeness.delay_ms", "1000", "ms"),
            ("politeness.per_host_concurrency", "1", nil),
            ("politeness.per_address_concurrency", "8", nil), ("politeness.per_address_delay_ms", "0", "ms"),
            ("politeness.crawl_delay_max_ms", "60000", "ms"),
            ("politeness.adaptive", "true", nil), ("identity.file", "-", nil),
            ("identity.accounts", "-", nil),
            ("identity.signature_agent", "dictionary", nil), ("identity.reuse_secs", "240", "s"),
            ("usage.purpose", "-", nil), ("usage.require_files", "true", nil),
            ("frontier.max_depth", "-", nil), ("frontier.max_pages", "-", nil),
            ("frontier.max_pages_per_host", "-", nil), ("frontier.max_bytes_per_host", "-", "bytes"),
            ("frontier.max_pages_per_domain", "-", nil), ("frontier.max_bytes", "-", "bytes"),
            ("frontier.max_time_per_host", "-", "s"), ("crawler.patience", "-", "s"),
            ("frontier.strategy", "breadth", nil), ("frontier.trap_guard", "true", nil),
            ("frontier.memory_budget_mb", "-", nil),
            ("frontier.max_url_length", "8192", "bytes"), ("crawler.request_max_retries", "3", nil),
            ("crawler.outage_max_secs", "900", "s"), ("download_config.max_file_size", "-", "bytes"),
            ("download_config.max_bandwidth", "-", "bytes/s"),
            ("download_config.warc_bodies", "decoded", nil), ("download_config.warc_languages", "false", nil),
            ("frontier.block_lists", "-", nil), ("frontier.follow_nofollow", "true", nil),
            ("frontier.merge_mirrors", "true", nil), ("frontier.follow_actions", "-", nil),
            ("download_config.public_headers", "-", nil), ("crawler.allow_empty", "false", nil),
            ("frontier.include_lists", "-", nil), ("frontier.exclude_lists", "-", nil),
            ("frontier.drop_parameters", "-", nil), ("frontier.one_hop", "false", nil),
            ("frontier.documents", "false", nil), ("frontier.profile", "auto", nil),
            ("crawler.task_max_errors", "100", nil), ("crawler.module_max_errors", "20", nil),
            ("crawler.module_locker_ttl", "60", "s"),
            ("channel_config.capacity", "1024", nil), ("channel_config.backend", "memory", nil),
            ("node.data_dir", "./data", nil), ("store.sync_mode", "fsync", nil),
            ("store.block_cache_mb", "-", nil), ("store.wal_bytes_max", "536870912", "bytes"),
            ("store.restart_outputs", "false", nil),
            ("store.disk_reserve", "1073741824", "bytes"), ("store.retention.crawl_log", "2592000", "s"),
            ("store.retention.dead_letters", "-", "s"), ("store.retention.runs", "2592000", "s"),
            ("crawler.task_concurrency", "8", nil), ("api.bind", "127.0.0.1", nil), ("api.port", "-", nil),
            ("api.api_key", "-", nil), ("api.api_key_file", "-", nil), ("api.rate_limit", "100", nil),
            ("api.max_concurrency", "256", nil), ("limits.overflow_policy", "queue", nil),
            ("limits.max_queue_depth", "1024", nil), ("limits.readiness_cache_ms", "250", "ms"),
            ("scheduler.misfire_tolerance_secs", "300", "s"), ("logger.level", "info", nil),
            ("logger.format", "text", nil), ("api.scrape", "false", nil), ("api.trusted_proxies", "-", nil),
            ("encryption.enabled", "false", nil), ("encryption.kms_provider", "local", nil),
            ("encryption.kms_key_id", "-", nil), ("encryption.wrap_command", "-", nil),
            ("encryption.unwrap_command", "-", nil), ("backup.destination", "-", nil),
            ("backup.interval_secs", "3600", "s"), ("backup.keep", "24", nil), ("backup.region", "-", nil),
            ("node.region", "-", nil), ("node.region_directory", "-", nil), ("limits.max_accounts", "-", nil),
        ] as [(String, String, String?)]) func `each configuration key has its expected default and unit`(
            name: String, text: String, unit: String?
        ) throws
    {
        let key = try #require(EngineConfiguration.keys.first { $0.name == name })
        #expect(key.defaultText == text)
        #expect(key.unit == unit)
        #expect(!key.doc.isEmpty && key.doc.hasSuffix("."))
        #expect(!key.accepted.isEmpty && !key.type.isEmpty)
        // A key accepts its own printed default.
        var configuration = EngineConfiguration()
        try configuration.set(name, text)
        // A response size that is given caps all bodies, even if it is the default.
        let isCap: Bool = name == "download_config.max_response_size"
        var expected = EngineConfiguration()
        if isCap { expected.download.responseSizeBytes = expected.download.fetch.maxResponseSizeBytes }
        // A strategy that is given holds against the order of likely documents.
        if name == "frontier.strategy" { expected.frontier.strategy = .breadth }
        #expect(configuration == expected)
        #expect(configuration.download.capsResponses == isCap)
    }

    @Test func `each expected configuration key is declared once, and no other`() {
        let names = EngineConfiguration.keys.map(\.name)
        #expect(Set(names).count == names.count)
        #expect(names.count == 205)
    }

    @Test(arguments: [("8Mbit", 1_000_000), ("1.5Mbit", 187_500), ("0.5MB", 500_000), ("1.2.3MB", nil)])
    func `max_bandwidth accepts a value with decimals`(text: String, bytes: Int?) {
        var configuration = EngineConfiguration()
        try? configuration.set("download_config.max_bandwidth", text)
        #expect(configuration.download.maxBandwidthBytesPerS == bytes)
    }

    @Test func `the default engine configuration passes validation`() {
        #expect(EngineConfiguration().validate().isEmpty)
    }

    @Test
    func `a setting given as a bare number uses its default unit, and one with a suffix uses that unit`()
        throws
    {
        var configuration = EngineConfiguration()
        try configuration.set("politeness.delay_ms", "250")
        #expect(configuration.politeness.delayMs == 250)
        try configuration.set("politeness.delay_ms", "2s")
        #expect(configuration.politeness.delayMs == 2_000)
        try configuration.set("download_config.timeout", "45")
        #expect(configuration.download.fetch.timeoutMs == 45_000)
        try configuration.set("download_config.timeout", "1500ms")
        #expect(configuration.download.fetch.timeoutMs == 1_500)
        #expect(configuration.text(of: "download_config.timeout") == "1500ms")
        try configuration.set("politeness.robots_ttl", "1h")
        #expect(configuration.politeness.robotsTtlMs == 3_600_000)
        try configuration.set("download_config.max_response_size", "64Mi")
        #expect(configuration.download.fetch.maxResponseSizeBytes == 64 << 20)
        try configuration.set("download_config.max_response_size", "1MB")
        #expect(configuration.download.fetch.maxResponseSizeBytes == 1_000_000)
        try configuration.set("frontier.max_depth", "3")
        #expect(configuration.frontier.maxDepth == 3)
        try configuration.set("frontier.max_depth", "-")
        #expect(configuration.frontier.maxDepth == nil)
        try configuration.set("politeness.robots", "ignore")
        #expect(configuration.politeness.robots == .ignore)
        try configuration.set("download_config.address_policy", "any")
        #expect(configuration.download.fetch.addressPolicy == .any)
        try configuration.set("download_config.verify_tls", "false")
        #expect(!configuration.download.fetch.verifyTLS)
        try configuration.set("download_config.ca_file", "ca.pem")
        #expect(configuration.download.fetch.caFile == "ca.pem")
        #expect(configuration.validate().isEmpty)
    }

    @Test(arguments: [
        ("politeness.delay_ms", "fast"), ("politeness.delay_ms", "-1"), ("politeness.delay_ms", ""),
        ("politeness.delay_ms", "3600001"), ("politeness.delay_ms", "1.5s"), ("politeness.delay_ms", "5 s"),
        ("politeness.delay_ms", "99999999999999999999"), ("politeness.delay_ms", "9223372036854775807d"),
        ("politeness.delay_ms", "-"), ("politeness.delay_ms", "2MB"),
        ("politeness.per_host_concurrency", "0"),
        ("politeness.robots", "maybe"), ("download_config.verify_tls", "yes"), ("frontier.max_pages", "0"),
        ("download_config.timeout", "0"), ("download_config.timeout", "999ms"),
        ("download_config.pool_size", "1s"),
        ("download_config.user_agent", "a\r\nX-Evil: 1"),
        ("download_config.accept_encoding", "gzip\r\nX-Evil: 1"), ("frontier.max_depth", "none"),
    ]) func `an invalid setting changes nothing, and its error lists the accepted values`(
        key: String, value: String
    )
        throws
    {
        var configuration = EngineConfiguration()
        let error = try #require(throws: ConfigurationError.self) { try configuration.set(key, value) }
        #expect(configuration == EngineConfiguration())
        #expect(
            error.key == key && error.found == value && error.fault == .notAccepted && !error.accepted.isEmpty
        )
        #expect(error.description.hasPrefix(key + ": found \"") && !error.description.contains("\n"))
    }

    @Test func `the error for a misspelled configuration key suggests the closest key`() throws {
        var configuration = EngineConfiguration()
        let typo = try #require(throws: ConfigurationError.self) {
            try configuration.set("politeness.dealy_ms", "1")
        }
        #expect(typo.fault == .unknownKey(nearest: "politeness.delay_ms"))
        #expect(typo.description == "politeness.dealy_ms: no such key; did you mean politeness.delay_ms?")
        let far = try #require(throws: ConfigurationError.self) { try configuration.set("redis", "1") }
        #expect(far.fault == .unknownKey(nearest: nil))
    }
}
