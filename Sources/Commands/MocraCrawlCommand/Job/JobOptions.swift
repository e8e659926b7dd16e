// The table of the options of `mocra crawl`. Their help is with their parser, in the `…Options` types.
internal import MocraEngine

extension JobOption {
    static let all: [JobOption] =
        seeds + spiders + scope + outputs + content + files + state + politeness + requests + changes
        + process

    private static let code: String = "a job carries no module or code: declare it in the node's file"
    private static let file: String = "it names a file of this machine: set it in the node's file"
    private static let machine: String = "the node's own settings decide it"

    private static let nodeState: String = "the node keeps the run's state"

    private static let seeds: [JobOption] = [
        JobOption(urlsName, .texts(\.urls), .adds, notWith: ["spider"]),
        JobOption("from", .texts(\.from), .adds, notWith: ["spider"]),
        JobOption("url-column", .text(\.urlColumn), .once, notWith: ["spider"]),
        JobOption("encoding", .text(\.encoding), .once, notWith: ["spider"]),
        JobOption("list", .flag(\.plan.isList.isOn)),
        JobOption("sitemap", .flag(\.plan.sitemap), notWith: ["list", "spider"]),
        JobOption("follow-rel", .texts(\.plan.followRel.orEmpty), notWith: ["list", "module", "spider"]),
        JobOption("module", .text(\.plan.module), notOnNode: code),
    ]

    private static let spiders: [JobOption] = [
        JobOption("spider", .replaces, notOnNode: code) { $0.spiderOptions.common.spider != nil },
        JobOption("spider-name", .replaces, notOnNode: code) { $0.spiderOptions.common.spiderName != nil },
        JobOption("spider-arg", .adds, notOnNode: code) { !$0.spiderOptions.common.spiderArg.isEmpty },
        JobOption("spider-setting", .adds, notOnNode: code) {
            !$0.spiderOptions.common.spiderSetting.isEmpty
        },
        JobOption("spider-env", .adds, notOnNode: code) { !$0.spiderOptions.common.spiderEnv.isEmpty },
        JobOption("spider-env-all", .replaces, notOnNode: code) { $0.spiderOptions.common.spiderEnvAll },
        JobOption("python", .replaces, notOnNode: code) { $0.spiderOptions.common.python != nil },
        JobOption("spider-workers", .replaces, notOnNode: code) { $0.spiderOptions.spiderWorkers != nil },
        JobOption("spider-resume", .replaces, notOnNode: code) { $0.spiderOptions.spiderResume != nil },
        JobOption("spider-feeds", .replaces, notOnNode: code) { $0.spiderOptions.spiderFeeds },
    ]

    private static let scope: [JobOption] = [
        JobOption("allow-host", .texts(\.plan.allowHost), .adds, notWith: ["spider"]),
        JobOption("include", .texts(\.plan.include.words), key: "frontier.include", notWith: ["list"]),
        JobOption("exclude", .texts(\.plan.exclude.words), key: "frontier.exclude", notWith: ["list"]),
        // A job has these two as the regular expressions of the two above.
        JobOption("include-glob", .replaces) { !$0.patterns.includeGlob.isEmpty },
        JobOption("exclude-glob", .replaces) { !$0.patterns.excludeGlob.isEmpty },
        JobOption(
            "include-from", .texts(\.plan.includeLists.orEmpty), addsTo: "frontier.include_lists",
            notWith: ["list"]),
        JobOption(
            "exclude-from", .texts(\.plan.excludeLists.orEmpty), addsTo: "frontier.exclude_lists",
            notWith: ["list"]),
        JobOption(
            "drop-param", .texts(\.plan.droppedParameters.words), key: "frontier.drop_parameters",
            notWith: ["list", "spider"]),
        JobOption(
            "one-hop", .flag(\.plan.takesOneHop.isOn), key: "frontier.one_hop",
            notWith: ["list", "module", "spider"]),
        JobOption("documents", sets: "frontier.documents", notWith: ["list", "module", "spider"]) {
            $0.scope.documents
        },
        JobOption("profile", sets: "frontier.profile", notWith: ["list", "module", "spider"]) {
            $0.scope.profile
        },
        JobOption("follow-actions", sets: "frontier.follow_actions") { $0.scope.followActions },
        // Earlier block lists stay in force, so that omitting one by mistake never unblocks its domains.
        JobOption("block-list", .texts(\.plan.blockLists.orEmpty), .adds),
        JobOption(
            "skip-nofollow", .flag(\.plan.skipsNofollow.isOn), key: "frontier.follow_nofollow",
            keyValue: "false"),
        JobOption("depth", .text(\.plan.depth), key: "frontier.max_depth", notWith: ["list"]),
        JobOption("max-pages", .text(\.plan.maxPages), key: "frontier.max_pages"),
        JobOption("max-time", .text(\.maxTime), .once),
    ]

    private static let archive: Need = Need(text: "-o FILE.warc.gz") { _, outputs in outputs.hasArchive }
    private static let items: Need = Need(text: "an output for items, such as -o FILE.jsonl") {
        plan, outputs in
        outputs.hasItems || plan.content?.markdownDirectory != nil || plan.changes != nil
    }

    private static let outputs: [JobOption] = [
        JobOption("output", .texts(\.plan.namedOutputs)),
        JobOption(
            "warc-bodies", .text(\.plan.warcBodies), key: "download_config.warc_bodies", needs: archive),
        JobOption(
            "select", .texts(\.plan.select.orEmpty), .replacesByName { SiteField.name(in: $0) }, needs: items,
            notWith: ["module", "spider"]),
        JobOption("fields", .text(\.plan.fields)),
        JobOption("rotate", .text(\.plan.rotate)),
        JobOption("rotate-time", .text(\.plan.rotateTime)),
        JobOption("output-secret", .text(\.plan.outputSecret), notOnNode: file),
        JobOption(
            "output-array", .flag(\.plan.outputArray.isOn),
            notOnNode: "parts in S3 are JSON Lines, and a node's sinks have their own settings"),
        JobOption("allow-empty", sets: "crawler.allow_empty") { $0.items.allowEmpty },
        JobOption("upsert", .flag(\.plan.upsert.isOn), notOnNode: "set upsert = true in the node's sink"),
    ]

    private static let content: [JobOption] = [
        JobOption("content", .text(\.plan.content.part.format), needs: items),
        JobOption("links", .flag(\.plan.writesLinks.isOn), needs: items),
        JobOption("keep-noindex", .flag(\.plan.keepsNoindex.isOn), needs: items),
        JobOption("whole-page", .flag(\.plan.content.part.isWholePage)),
        JobOption("precise", .flag(\.plan.content.part.isPrecise.isOn)),
        JobOption(
            "drop-duplicates", .flag(\.plan.content.part.dropsDuplicates),
            notWithShards: "they share no index of their pages' content", notWith: ["list"]),
        JobOption(
            "markdown-dir", .text(\.plan.content.part.markdownDirectory),
            notOnNode: "it writes to a local directory: use --content markdown"),
        JobOption(
            "local-links", .flag(\.plan.content.part.localLinks.isOn),
            notOnNode: "it changes the files of a local directory", notWith: ["list", "module", "spider"]),
        JobOption(
            "detect-language", .flag(\.plan.detectsLanguage.isOn), key: "download_config.warc_languages"),
    ]

    private static let files: [JobOption] = [
        JobOption("save", .text(\.plan.files.part.directory)),
        JobOption("save-type", .texts(\.plan.files.part.types)),
        JobOption("save-match", .texts(\.plan.files.part.patterns)),
        JobOption(
            "save-max-size", .text(\.plan.saveMaxSize), key: "download_config.max_file_size",
            needs: Need(text: "--save") { plan, _ in plan.savesFiles || plan.module != nil }),
        JobOption(
            "no-offsite-files", .flag(\.plan.files.part.staysInScope.isOn),
            needs: Need(text: "--save") { plan, _ in plan.savesFiles }),
        JobOption(
            "tar-member", .text(\.plan.files.part.memberExtension),
            needs: Need(text: "-o FILE.tar") { plan, _ in !plan.shardOutputs.isEmpty }),
        JobOption("assets", .flag(\.plan.files.part.fetchesAssets), notWith: ["list"]),
        JobOption(
            "check-links", .flag(\.plan.files.part.checksLinks),
            notOnNode: "its report is read from a local state directory"),
        JobOption(
            "accept-status", .texts(\.plan.files.part.acceptedStatuses.orEmpty),
            notOnNode: "it needs --check-links"),
    ]

    private static let state: [JobOption] = [
        JobOption("state", notOnNode: nodeState) { $0.storage.state != nil },
        JobOption("resume", notOnNode: "with --submit, it moves a stopped crawl to the node") {
            $0.storage.resume != nil && $0.jobOptions.submit == nil
        },
        JobOption("fresh", notOnNode: "each job starts a new run") { $0.storage.fresh },
        JobOption("retry-failed", notOnNode: "use POST /runs/ID/retry-failed") { $0.storage.retryFailed },
        JobOption("restart-outputs", notOnNode: "set store.restart_outputs on the node") {
            $0.storage.restartOutputs
        },
        JobOption("no-state", notOnNode: nodeState) { $0.storage.noState },
        JobOption("disk-reserve", .text(\.plan.diskReserve), key: "store.disk_reserve", notOnNode: machine),
        JobOption("cache", .replaces, notOnNode: "it names a directory of this machine") {
            $0.cacheOptions.cache != nil
        },
        JobOption("cache-ttl", .replaces, notOnNode: "it needs --cache") { $0.cacheOptions.cacheTtl != nil },
    ]

    private static let politeness: [JobOption] = [
        JobOption("delay", .text(\.plan.delay), key: "politeness.delay_ms"),
        JobOption("concurrency", .text(\.plan.concurrency), key: "politeness.per_host_concurrency"),
        JobOption("robots", .text(\.plan.robots), key: "politeness.robots"),
        JobOption("patience", sets: "crawler.patience") { $0.politeness.patience },
        JobOption("loops", .text(\.plan.loops), key: "node.io_threads", notOnNode: machine),
    ]

    private static let requests: [JobOption] = [
        JobOption("header", .texts(\.plan.header), .replacesByName { headerName($0) }, notWith: ["spider"]),
        JobOption("public-header", sets: "download_config.public_headers") { $0.session.publicHeader },
        JobOption("cookies", .flag(\.plan.cookies.isPresent), notWith: ["spider"]),
        JobOption("cookie", .texts(\.plan.cookies.part.pairs), .adds),
        JobOption("cookie-file", .texts(\.plan.cookies.part.saved), .adds),
        JobOption("render", .text(\.plan.render), key: "download_config.render"),
        JobOption("purpose", .texts(\.plan.purposes.words), key: "usage.purpose"),
        JobOption("user-agent", .text(\.plan.userAgent), key: "download_config.user_agent"),
        JobOption("identity", .text(\.plan.identity), key: "identity.file", notOnNode: file),
        JobOption("proxy", .texts(\.plan.proxies.orEmpty), notOnNode: machine),
        JobOption("ca-file", .text(\.plan.caFile), key: "download_config.ca_file", notOnNode: file),
        JobOption(
            "allow-private", .flag(\.plan.allowPrivate), key: "download_config.address_policy",
            keyValue: "any"),
        JobOption(
            "dns-server", .texts(\.plan.dnsServers.words), key: "download_config.dns_servers",
            notOnNode: machine),
        JobOption(
            "resolve", .texts(\.plan.resolve.words), key: "download_config.resolve", notOnNode: machine),
        JobOption(
            "max-bandwidth", .text(\.plan.maxBandwidth), key: "download_config.max_bandwidth",
            notWithShards: "each node would use all of it: set download_config.max_bandwidth on the nodes"),
        JobOption("config", .text(\.plan.config), notOnNode: "it names a file of this machine: use --set"),
        JobOption("set", .texts(\.plan.set.orEmpty), .replacesByName { CrawlPlan.setting($0).key }),
    ]

    private static let changes: [JobOption] = [
        JobOption("revisit", .text(\.plan.changes.part.revisit), notWith: ["list"]),
        JobOption("write-unchanged", .flag(\.plan.changes.part.writesUnchanged)),
        JobOption("ignore-selector", .texts(\.plan.changes.part.ignoredSelectors.orEmpty)),
        JobOption("ignore-pattern", .texts(\.plan.changes.part.ignoredPatterns.orEmpty)),
        JobOption("changes", .flag(\.plan.changes.isPresent)),
        JobOption("confirm-removals", .flag(\.confirmsRemovals), .once),
        JobOption("adopt-rows", .flag(\.adoptsRows), .once),
        JobOption("every", .text(\.every), .once),
        JobOption("time-zone", .text(\.timeZone), .once),
    ]

    private static let process: [JobOption] = [
        JobOption("quiet") { $0.reporting.quiet },
        JobOption("json") { $0.reporting.json },
        JobOption("strict", .replaces) { $0.reporting.strict },
        JobOption("metrics", notOnNode: "the node serves /metrics") { $0.metricsOptions.metrics != nil },
        JobOption("job") { $0.jobOptions.job != nil },
        JobOption("print-job") { $0.jobOptions.printJob },
        JobOption("submit") { $0.jobOptions.submit != nil },
        JobOption("key-file") { $0.jobOptions.keyFile != nil },
        JobOption("account") { $0.jobOptions.account != nil },
        JobOption("name") { $0.jobOptions.name != nil },
        JobOption("detach") { $0.jobOptions.detach },
        JobOption("ignore-move") { $0.jobOptions.ignoreMove },
        JobOption("attach") { $0.jobOptions.attach != nil },
    ]
}
