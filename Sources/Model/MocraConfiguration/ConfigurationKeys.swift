// The table of keys: name, type, unit, range and description. `EngineConfiguration` has the defaults, and
// ConfigurationValues.swift parses the values.

import MocraFastPath

extension EngineConfiguration {
    /// Every key of this version, in the order of the reference.
    public static let keys: [ConfigurationKey] =
        nodeKeys + downloadKeys + politenessKeys + publisherKeys + frontierKeys + crawlerKeys
        + ClusterKeys.channel + storeKeys
        + storageKeys + serviceKeys + jobKeys + ClusterKeys.coordination

    private static let timeoutRange = 1...3_600_000

    private static let nodeKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "node.io_threads", .node, .number(\.node.ioThreads, 0...256, .count),
            "Number of I/O loops, each a thread with its own connections. 0 means one per usable CPU, and at"
                + " most one per 512 MiB of memory."),
        ConfigurationKey(
            "node.parser_threads", .node, .number(\.node.parserThreads, 0...256, .count),
            "Number of threads that parse pages too large for an I/O loop. 0 means one per usable CPU, as"
                + " far as memory allows."),
        ConfigurationKey(
            "node.data_dir", .node, .text(\.node.dataDirectory, lengthMax: 4_096),
            "Directory for persistent state."),
        ConfigurationKey(
            "node.region", .node, .optionalText(\.node.region, lengthMax: 63),
            "The node's region. Sinks, data and cluster members of another region are refused."),
        ConfigurationKey(
            "node.region_directory", .node, .optionalText(\.node.regionDirectory, lengthMax: 4_096),
            "File that maps accounts to regions, and regions to API addresses. Reloaded on SIGHUP."),
    ]

    private static let downloadKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "download_config.timeout", .run(job: .atMost, api: true, version: 1, widens: .never),
            .number(\.download.fetch.timeoutMs, 1_000...3_600_000, .seconds),
            "Total timeout for a fetch, up to the last byte of the response."),
        ConfigurationKey(
            "download_config.connect_timeout_ms", .run(job: .atMost, api: true, version: 1, widens: .never),
            .number(\.download.fetch.connectTimeoutMs, timeoutRange, .milliseconds),
            "Timeout for DNS resolution, connecting and the TLS handshake."),
        ConfigurationKey(
            "download_config.first_byte_timeout_ms",
            .run(job: .atMost, api: true, version: 1, widens: .never),
            .number(\.download.fetch.firstByteTimeoutMs, timeoutRange, .milliseconds),
            "Timeout from sending the request to the first byte of the response."),
        ConfigurationKey(
            "download_config.idle_timeout_ms", .run(job: .atMost, api: true, version: 1, widens: .never),
            .number(\.download.fetch.idleTimeoutMs, timeoutRange, .milliseconds),
            "Timeout between two reads of a response."),
        ConfigurationKey(
            "download_config.pool_size", .api, .optionalNumber(\.download.poolSize, 1...100_000, .count),
            "Maximum connections per I/O loop. If unset, 256 to 8192, depending on ulimit -n and memory."),
        ConfigurationKey(
            "download_config.pool_per_host", .api, .number(\.download.fetch.poolPerHost, 1...100_000, .count),
            "Maximum connections to one host per I/O loop."),
        ConfigurationKey(
            "download_config.pool_idle_ms", .api,
            .number(\.download.fetch.poolIdleMs, 0...3_600_000, .milliseconds),
            "How long an idle connection stays open."),
        ConfigurationKey(
            "download_config.max_response_size", .run(job: .atMost, api: true, version: 1, widens: .never),
            .number(\.download.responseSizeBytes, 1_024...(1 << 30), .bytes),
            "Maximum decompressed body size. A larger body is truncated and marked as such. Unless this is"
                + " set, HTML, JSON, documents and archived bodies have higher limits."),
        ConfigurationKey(
            "download_config.max_file_size", .run(job: .atMost, api: true, version: 1, widens: .never),
            .optionalNumber(\.download.maxFileSizeBytes, 1...(1 << 50), .bytes),
            "Maximum size of a saved file. A larger one fails with too_large."),
        ConfigurationKey(
            "download_config.max_bandwidth", .run(job: .atMost, api: true, version: 1, widens: .never),
            .optionalNumber(\.download.maxBandwidthBytesPerS, 8_000...(1 << 40), .bytesPerSecond),
            "Maximum download rate of the process, including packet headers."),
        ConfigurationKey(
            "download_config.warc_bodies", .run(job: .any, api: true, version: 1, widens: .never),
            .choice(["decoded", "received"]) {
                $0.download.archivesReceivedBodies ? "received" : "decoded"
            } write: {
                $0.download.archivesReceivedBodies = $1 == "received"
            },
            "Whether WARC files store compressed bodies \"decoded\", or as \"received\", which is faster."),
        ConfigurationKey(
            "download_config.warc_languages", .run(job: .any, api: true, version: 1, widens: .never),
            .boolean(\.download.archivesLanguages),
            "Whether WARC files record the detected language of each page."),
        ConfigurationKey(
            "download_config.max_header_size", .api,
            .number(\.download.fetch.maxHeaderSizeBytes, 1_024...(16 << 20), .bytes),
            "Maximum size of the response headers. Larger headers fail the fetch."),
        ConfigurationKey(
            "download_config.max_decompression_ratio", .api,
            .number(\.download.fetch.maxDecompressionRatio, 1...100_000, .count),
            "A body over 10 MiB that expands by more than this factor is rejected as a decompression bomb."),
        ConfigurationKey(
            "download_config.max_redirects", .run(job: .atMost, api: true, version: 1, widens: .never),
            .number(\.download.maxRedirects, 0...100, .count),
            "Maximum consecutive redirects before a URL fails with redirect_loop."),
        ConfigurationKey(
            "download_config.min_rate_bytes_per_s", .api,
            .optionalNumber(\.download.fetch.minRateBytesPerS, 1...(1 << 40), .bytes),
            "Minimum average download rate, after a 1 s grace period. A slower response is aborted."),
        ConfigurationKey(
            "download_config.http2", .api, .boolean(\.download.fetch.http2),
            "Offer HTTP/2 to HTTPS servers."),
        ConfigurationKey(
            "download_config.dns_servers", .node,
            .texts(\.download.fetch.dnsServers, lengthMax: 64, .dnsServers),
            "DNS servers to query, in order. Defaults to the system's servers."),
        ConfigurationKey(
            "download_config.resolve", .node, .texts(\.download.fetch.resolve, lengthMax: 512),
            "Addresses to use instead of DNS, each as HOST:PORT:ADDRESS. The port * matches any."),
        ConfigurationKey(
            "download_config.dns_cache_max", .api,
            .number(\.download.fetch.dnsCacheMax, 0...10_000_000, .count),
            "Maximum names in each I/O loop's DNS cache. Entries expire with their TTL."),
        ConfigurationKey(
            "download_config.bind_address", .node, .optionalText(\.download.fetch.bindAddress, lengthMax: 64),
            "Local address for outgoing connections."),
        ConfigurationKey(
            "download_config.public_headers", .run(job: .adds, api: false, version: 9, widens: .never),
            .texts(\.download.publicHeaders, lengthMax: 256),
            "The names of a crawl's headers that have no secret, and so may go to every host."),
        ConfigurationKey(
            "download_config.accept_encoding", .api, .text(\.download.fetch.acceptEncoding, lengthMax: 256),
            "Accept-Encoding header. Set it to - to omit the header."),
        ConfigurationKey(
            "download_config.user_agent", .run(job: .ifUnset, api: true, version: 1, widens: .never),
            .text(\.download.fetch.userAgent, lengthMax: 512),
            "User-Agent header. Defaults to mocra/VERSION (+contact)."),
        ConfigurationKey(
            "download_config.contact", .api, .optionalText(\.download.contact, lengthMax: 256),
            "URL or email address of the crawl's operator, included in the default user agent."),
        ConfigurationKey(
            "download_config.rate_limit", .run(job: .atMost, api: true, version: 10, widens: .never),
            .optionalNumber(\.download.rateLimit, 1...1_000_000, .count),
            "Default rate limit per module, in requests/s."),
        ConfigurationKey(
            "download_config.enable_rate_limit", .api, .boolean(\.download.enableRateLimit),
            "Enforce module rate limits. Per-host delays always apply."),
        ConfigurationKey(
            "download_config.enable_session", .run(job: .any, api: true, version: 1, widens: .never),
            .boolean(\.download.enableSession),
            "Store cookies and send them back to the servers that set them. A module can override this."),
        ConfigurationKey(
            "download_config.render", .run(job: .unless("never"), api: true, version: 1, widens: .never),
            .choice(RenderMode.allCases.map(\.rawValue)) { configuration in
                configuration.download.render.rawValue
            } write: { configuration, name in
                configuration.download.render = RenderMode(rawValue: name) ?? .never
            },
            "Which HTML pages to render in a browser. See docs/guides/browser.md."),
        ConfigurationKey(
            "download_config.verify_tls", .node, .boolean(\.download.fetch.verifyTLS),
            "Verify server certificates."),
        ConfigurationKey(
            "download_config.ca_file", .node, .optionalText(\.download.fetch.caFile, lengthMax: 4_096),
            "PEM file of CA certificates to trust instead of the system's."),
        ConfigurationKey(
            "download_config.crl_file", .node, .optionalText(\.download.fetch.crlFile, lengthMax: 4_096),
            "PEM file of certificate revocation lists. CAs without a list in it are not checked."),
        ConfigurationKey(
            "download_config.client_cert", .node,
            .optionalText(\.download.fetch.clientCert, lengthMax: 4_096),
            "PEM file with the client certificate for mutual TLS. Requires client_key."),
        ConfigurationKey(
            "download_config.client_key", .node, .optionalText(\.download.fetch.clientKey, lengthMax: 4_096),
            "PEM file with the unencrypted private key for client_cert."),
        ConfigurationKey(
            "download_config.tls_min_version", .api,
            .choice(["1.2", "1.3"]) { configuration in
                configuration.download.fetch.tlsMinVersion.rawValue
            } write: { configuration, name in
                configuration.download.fetch.tlsMinVersion = name == "1.3" ? .v13 : .v12
            },
            "Minimum TLS version."),
        ConfigurationKey(
            "download_config.tls_allow_legacy_servers", .api,
            .boolean(\.download.fetch.allowsLegacyTLSServers),
            "Accept TLS 1.2 servers without secure renegotiation (RFC 5746). mocra never renegotiates."),
        ConfigurationKey(
            "download_config.address_policy",
            .run(job: .towards("public"), api: false, version: 1, widens: .never),
            .choice(["public", "any"]) { configuration in
                configuration.download.fetch.addressPolicy == .publicOnly ? "public" : "any"
            } write: { configuration, name in
                configuration.download.fetch.addressPolicy = name == "public" ? .publicOnly : .any
            },
            "\"public\" blocks loopback, private, link-local and other special-purpose addresses."),
    ]

    private static let politenessKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "politeness.robots",
            .run(job: .towards("obey"), api: true, version: 1, widens: .becomes("ignore")),
            .choice(RobotsMode.allCases.map(\.rawValue)) {
                $0.politeness.robots.rawValue
            } write: {
                $0.politeness.robots = $1 == RobotsMode.ignore.rawValue ? .ignore : .obey
            },
            "Whether to obey robots.txt."),
        ConfigurationKey(
            "politeness.robots_ttl", .api,
            .number(\.politeness.robotsTtlMs, 1_000...(7 * 86_400_000), .seconds),
            "How long a robots.txt file is cached."),
        ConfigurationKey(
            "politeness.delay_ms", .run(job: .atLeast, api: true, version: 1, widens: .never),
            .number(\.politeness.delayMs, 0...3_600_000, .milliseconds),
            "Delay between requests to the same host."),
        ConfigurationKey(
            "politeness.per_host_concurrency", .run(job: .atMost, api: true, version: 1, widens: .never),
            .number(\.politeness.perHostConcurrency, 1...1_024, .count),
            "Maximum concurrent requests per host."),
        ConfigurationKey(
            "politeness.per_address_concurrency", .run(job: .atMost, api: true, version: 1, widens: .never),
            .number(\.politeness.perAddressConcurrency, 1...100_000, .count),
            "Maximum concurrent requests per IP address, across all its hosts. Never less than"
                + " per_host_concurrency."),
        ConfigurationKey(
            "politeness.per_address_delay_ms", .run(job: .atLeast, api: true, version: 1, widens: .never),
            .number(\.politeness.perAddressDelayMs, 0...3_600_000, .milliseconds),
            "Delay between the starts of requests to the same IP address, across all its hosts."),
        ConfigurationKey(
            "politeness.crawl_delay_max_ms", .api,
            .number(\.politeness.crawlDelayMaxMs, 0...3_600_000, .milliseconds),
            "Upper limit for the robots.txt Crawl-delay, the adaptive delay and a host's backoff."),
        ConfigurationKey(
            "politeness.adaptive", .api, .boolean(\.politeness.adaptive),
            "Slow or pause a host that slows down, times out or returns 429 or 503, until it recovers."),
    ]

    private static let frontierKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "frontier.max_depth", .run(job: .atMost, api: true, version: 1, widens: .raised),
            .optionalNumber(\.frontier.maxDepth, 0...1_000_000, .count),
            "Maximum link depth from a seed URL."),
        ConfigurationKey(
            "frontier.max_pages", .run(job: .atMost, api: true, version: 1, widens: .never),
            .optionalNumber(\.frontier.maxPages, 1...1_000_000_000_000, .count),
            "Maximum URLs to fetch per run."),
        ConfigurationKey(
            "frontier.max_pages_per_host", .run(job: .atMost, api: true, version: 1, widens: .never),
            .optionalNumber(\.frontier.maxPagesPerHost, 1...1_000_000_000_000, .count),
            "Maximum URLs to fetch per host in a run."),
        ConfigurationKey(
            "frontier.max_pages_per_domain", .run(job: .atMost, api: true, version: 1, widens: .never),
            .optionalNumber(\.frontier.maxPagesPerDomain, 1...1_000_000_000_000, .count),
            "Maximum URLs to fetch per registrable domain in a run, across all its hosts."),
        ConfigurationKey(
            "frontier.refresh_share", .run(job: .any, api: true, version: 10, widens: .never),
            .ratio(\.frontier.refreshShare),
            "Fraction of a recrawl's budget that goes to known pages while new ones wait too."),
        ConfigurationKey(
            "frontier.max_bytes", .run(job: .atMost, api: true, version: 1, widens: .never),
            .optionalNumber(\.frontier.maxBytes, 1...(1 << 60), .bytes),
            "Maximum page bytes to download per run, before decompression. In-flight requests"
                + " finish, and other URLs stay queued."),
        ConfigurationKey(
            "frontier.max_time_per_host", .run(job: .atMost, api: true, version: 1, widens: .never),
            .optionalNumber(\.frontier.maxTimeMsPerHost, 1_000...(3_650 * 86_400_000), .seconds),
            "Maximum time to crawl a host, from its first fetch. Time while the crawl is stopped"
                + " does not count."),
        ConfigurationKey(
            "frontier.max_bytes_per_host", .run(job: .atMost, api: true, version: 1, widens: .never),
            .optionalNumber(\.frontier.maxBytesPerHost, 1...(1 << 50), .bytes),
            "Maximum bytes to download per host in a run, before decompression. In-flight requests finish."),
        ConfigurationKey(
            "frontier.max_url_length", .run(job: .atMost, api: true, version: 1, widens: .raised),
            .number(\.frontier.maxURLLength, 16...65_536, .bytes),
            "Maximum URL length. Longer URLs are skipped."),
        ConfigurationKey(
            "frontier.memory_budget_mb", .api,
            .optionalNumber(\.frontier.explicitMemoryBudgetMb, 1...1_048_576, .count),
            "Approximate memory for queued URLs, in MiB. A persistent run stores the rest on disk."
                + " If unset, mocra config plan shows it."),
        ConfigurationKey(
            "frontier.strip_session_ids", .run(job: .any, api: true, version: 1, widens: .never),
            .boolean(\.frontier.stripSessionIDs),
            "Remove session ids, such as PHPSESSID, from the links of HTML pages."),
        ConfigurationKey(
            "frontier.strategy", .run(job: .any, api: true, version: 1, widens: .never),
            .choice(FrontierStrategy.allCases.map(\.rawValue)) {
                $0.frontier.strategy.rawValue
            } write: {
                $0.frontier.strategy = $1 == FrontierStrategy.best.rawValue ? .best : .breadth
            },
            "Order of URLs with equal priority: lowest depth first (\"breadth\") or discovery order"
                + " (\"best\"). Unless it is set, a site crawl fetches likely documents first."),
        ConfigurationKey(
            "frontier.canonicalize", .run(job: .any, api: false, version: 1, widens: .never),
            .texts(\.frontier.canonicalize, lengthMax: 32, .names(FrontierConfiguration.rules.map(\.key))),
            "URL normalisation rules used to deduplicate links. Redirect targets always use the"
                + " default rules. percent_case and empty_query do not change what is sent."),
        ConfigurationKey(
            "frontier.include", .run(job: .ifUnset, api: false, version: 1, widens: .gainsEntry),
            .texts(\.frontier.include, lengthMax: 4_096, .patterns),
            "Follow only discovered URLs that match one of these patterns. Seed URLs are exempt."),
        ConfigurationKey(
            "frontier.exclude", .run(job: .adds, api: false, version: 1, widens: .losesEntry),
            .texts(\.frontier.exclude, lengthMax: 4_096, .patterns),
            "Skip discovered URLs that match any of these patterns."),
        ConfigurationKey(
            "frontier.include_lists",
            .run(job: .never, api: false, version: 7, widens: .extends("frontier.include")),
            .texts(\.frontier.includeLists, lengthMax: 4_096),
            "Files with more patterns for frontier.include, one on each line. Changes apply at once."),
        ConfigurationKey(
            "frontier.exclude_lists",
            .run(job: .never, api: false, version: 7, widens: .extends("frontier.exclude")),
            .texts(\.frontier.excludeLists, lengthMax: 4_096),
            "Files with more patterns for frontier.exclude, one on each line. Changes apply at once."),
        ConfigurationKey(
            "frontier.follow_actions", .run(job: .adds, api: false, version: 9, widens: .never),
            .texts(\.frontier.followedActions, lengthMax: 4_096, .patterns),
            "Follow links that match one of these patterns even if they seem to act."),
        ConfigurationKey(
            "frontier.drop_parameters", .run(job: .adds, api: false, version: 7, widens: .losesEntry),
            .texts(\.frontier.droppedParameters, lengthMax: 256),
            "Query parameters to remove from links. A final * matches any ending, so * alone removes all."),
        ConfigurationKey(
            "frontier.one_hop", .run(job: .any, api: false, version: 7, widens: .becomes("true")),
            .boolean(\.frontier.takesOneHop),
            "In a site crawl, also fetch linked pages beyond the scope, without following their links."),
        ConfigurationKey(
            "frontier.documents", .run(job: .any, api: false, version: 9, widens: .never),
            .boolean(\.frontier.wantsDocuments),
            "In a site crawl, leave out views, tools and copies. Resume with false to fetch them."),
        ConfigurationKey(
            "frontier.profile", .run(job: .towards("none"), api: false, version: 9, widens: .never),
            .text(\.frontier.profile, lengthMax: 4_096),
            "The web applications that a site crawl knows: \"auto\", \"none\", or a file of profiles."),
        ConfigurationKey(
            "frontier.block_lists", .node, .texts(\.frontier.blockLists, lengthMax: 4_096),
            "Files of domains that get no request: plain, hosts, AdGuard or dnsmasq. Changes apply at once."),
        ConfigurationKey(
            "frontier.follow_nofollow",
            .run(job: .towards("false"), api: true, version: 1, widens: .becomes("true")),
            .boolean(\.frontier.followsNofollowLinks),
            "Follow links with rel=nofollow. They are always followed if politeness.robots is \"ignore\"."),
        ConfigurationKey(
            "frontier.merge_mirrors", .run(job: .any, api: true, version: 1, widens: .never),
            .boolean(\.frontier.mergesMirrors),
            "Crawl a site under one name if it serves the same pages with and without www."),
        ConfigurationKey(
            "frontier.trap_guard", .run(job: .towards("true"), api: true, version: 1, widens: .never),
            .boolean(\.frontier.trapGuard),
            "Defer URL patterns that keep generating near-identical pages. Resume with false to fetch them."
        ),
    ]

    private static let crawlerKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "crawler.request_max_retries", .run(job: .atMost, api: true, version: 1, widens: .never),
            .number(\.crawler.requestMaxRetries, 0...100, .count),
            "Upper limit on the retries that the error policy allows per request."),
        ConfigurationKey(
            "crawler.task_max_errors", .api, .number(\.crawler.taskMaxErrors, 0...1_000_000, .count),
            "End the run after this many consecutive failures that no site caused. 0 disables the limit."),
        ConfigurationKey(
            "crawler.module_max_errors", .api, .number(\.crawler.moduleMaxErrors, 0...1_000_000, .count),
            "End the run after this many consecutive errors in a module's code, or disable that"
                + " module if the run has others. 0 disables the limit."
        ),
        ConfigurationKey(
            "crawler.module_locker_ttl", .api, .number(\.crawler.moduleTurnMs, 1_000...86_400_000, .seconds),
            "How long a module may process a page or input before it is considered hung and the"
                + " work is retried."),
        ConfigurationKey(
            "crawler.outage_max_secs", .api, .number(\.crawler.outageMaxMs, 0...(365 * 86_400_000), .seconds),
            "How long to wait for our own resolver, network or proxy. A command then stops resumably, and a"
                + " cluster moves the node's work. 0 means no limit."),
        ConfigurationKey(
            "crawler.allow_empty", .run(job: .any, api: true, version: 9, widens: .never),
            .boolean(\.crawler.allowsEmpty), "Whether a run may complete without an item or a saved file."),
        ConfigurationKey(
            "crawler.patience", .run(job: .atMost, api: true, version: 8, widens: .never),
            .optionalNumber(\.crawler.patienceMs, 0...(30 * 86_400_000), .seconds),
            "How long to wait for failing hosts once the others are done. By default, a host gets between a"
                + " minute and an hour."),
        ConfigurationKey(
            "crawler.idle_stop_secs", .node, .number(\.crawler.idleStopMs, 0...(365 * 86_400_000), .seconds),
            "Stop the node after it has been idle for this long. 0 means never."),
        ConfigurationKey(
            "crawler.node_id", .node, .optionalText(\.crawler.nodeID, lengthMax: 255),
            "Identifier of the node. Defaults to the host name."),
        ConfigurationKey(
            "crawler.task_concurrency", .node, .number(\.crawler.taskConcurrency, 1...100_000, .count),
            "Maximum concurrent runs on a node."),
    ]

    private static let storeKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "store.sync_mode", .node,
            .choice(SyncMode.allCases.map(\.rawValue)) {
                $0.store.syncMode.rawValue
            } write: {
                $0.store.syncMode = $1 == SyncMode.async.rawValue ? .async : .fsync
            },
            "Whether a commit waits for the disk (\"fsync\") or only for the operating system (\"async\")."),
        ConfigurationKey(
            "store.block_cache_mb", .node,
            .optionalNumber(\.store.explicitBlockCacheMb, 1...1_048_576, .count),
            "Size of the RocksDB block cache, in MiB. If unset, mocra config plan shows it."),
        ConfigurationKey(
            "store.wal_bytes_max", .node, .number(\.store.walBytesMax, (1 << 20)...(1 << 40), .bytes),
            "Size at which the write-ahead log is flushed and truncated."),
        ConfigurationKey(
            "store.disk_reserve", .node, .number(\.store.diskReserveBytes, 0...(1 << 50), .bytes),
            "Fetching pauses while free disk space is below this value."),
        ConfigurationKey(
            "store.restart_outputs", .node, .boolean(\.store.restartsOutputs),
            "Whether a resumed run starts an output file again that was moved away or emptied."),
        ConfigurationKey(
            "store.retention.crawl_log", .node,
            .optionalNumber(\.store.crawlLogKeptMs, 1_000...(36_500 * 86_400_000), .seconds),
            "Retention period of the crawl log, which mocra why and mocra log read. - means forever."),
        ConfigurationKey(
            "store.retention.dead_letters", .node,
            .optionalNumber(\.store.deadLettersKeptMs, 1_000...(36_500 * 86_400_000), .seconds),
            "Retention period of dead letters. - retains them until they are requeued or deleted."),
        ConfigurationKey(
            "store.retention.runs", .node,
            .number(\.store.runsKeptMs, 1_000...(36_500 * 86_400_000), .seconds),
            "How long a node retains a finished run and its dead letters."),
        ConfigurationKey(
            "csv.escape_formulas", .run(job: .any, api: false, version: 1, widens: .never),
            .boolean(\.csv.escapeFormulas),
            "Prefix an apostrophe to text that a spreadsheet would run as a formula. A resumed run"
                + " keeps its original setting."),
    ]
}
