internal import Foundation
internal import Glibc
package import MocraEngine
internal import MocraFastPath
internal import MocraWorkers

/// A crawl's flags and seeds, which are stored so that it can resume.
///
/// Shape: `crawl.json` in the state directory. Only its owner can read it, since headers may be secrets.
package struct CrawlPlan: Codable, Equatable {
    /// The file's format. Any other is refused.
    var format = 1
    /// A checksum of the other fields as encoded; nil in the plans of earlier versions.
    var checksum: String?
    package var isFinished = false
    /// The number of dead letters when the crawl last ended; nil for none.
    var deadLetters: Int?
    /// The seed URLs, in canonical form.
    var starts: [String] = []
    /// The copies of large seed lists, whose URLs follow `starts`; nil without any.
    package var seedFiles: [SeedFile.Record]?
    var output: String?
    var depth: String?
    var maxPages: String?
    var allowHost: [String] = []
    var header: [String] = []
    var userAgent: String?
    var caFile: String?
    var delay: String?
    var concurrency: String?
    var loops: String?
    var diskReserve: String?
    var robots: String?
    var allowPrivate = false
    var sitemap = false
    var followRel: [String]?
    /// The `--select` arguments. This and the later fields are optional, so that the plans of earlier
    /// versions still decode.
    var select: [String]?
    /// Regular expressions, separated by spaces.
    var include: String?
    /// Regular expressions, separated by spaces.
    var exclude: String?
    /// The `KEY=VALUE` arguments of `--set`.
    var set: [String]?
    /// Nil if cookies are not stored.
    var cookies: CookiePlan?
    /// The outputs after `output`.
    var moreOutputs: [String]?
    var fields: String?
    var rotate: String?
    var rotateTime: String?
    /// The absolute path of the state directory when the plan was stored.
    var home: String?
    /// Whether earlier passes have archives, to whose records this one's refer.
    var continuesArchives: Bool?
    var outputSecret: String?
    var outputArray: Bool?
    /// Nil without a response cache.
    var cache: CachePlan?
    /// Nil uses the proxy from the environment.
    var proxies: [String]?
    /// The file with the modules to run; nil for a site crawl.
    var module: String?
    /// Set if `module` is a Python file.
    var spider: SpiderCommand?
    /// The configuration file; nil uses that of `module`, if any.
    var config: String?
    package var content: ContentPlan?
    var render: String?
    /// The path of the identity file.
    var identity: String?
    /// Usage purposes, separated by spaces.
    var purposes: String?
    var files: FilePlan?
    var changes: ChangePlan?
    var upsert: Bool?
    /// Whether the flags or a module have made the crawl keep a history.
    var hasHistory: Bool?
    /// Whether `seedFiles` has all inputs of a list. `starts` then only names the crawl.
    var isList: Bool?
    var saveMaxSize: String?
    var maxBandwidth: String?
    var warcBodies: String?
    var detectsLanguage: Bool?
    var writesLinks: Bool?
    var blockLists: [String]?
    var skipsNofollow: Bool?
    /// Those of `starts` that were bare domains; nil without any.
    var bareStarts: [String]?
    /// The names of a list's other columns.
    var listColumns: [String]?
    /// Separated by spaces.
    var dnsServers: String?
    /// Separated by spaces.
    var resolve: String?

    var outputs: [String] { output == nil && checksLinks ? [] : [output ?? "-"] + (moreOutputs ?? []) }

    var rotates: Bool { rotate != nil || rotateTime != nil }

    /// Changes the local paths of its outputs and of the files that it reads.
    mutating func changePaths(_ change: (String) -> String) {
        func local(_ path: String) -> String {
            path == "-" || ComponentRegistry.commandLine.isRemote(path) ? path : change(path)
        }
        output = output.map(local)
        moreOutputs = moreOutputs?.map(local)
        outputSecret = outputSecret.map(local)
        module = module.map(local)
        config = config.map(local)
        caFile = caFile.map(local)
        identity = identity.map(local)
        blockLists = blockLists?.map(local)
    }

    /// This plan, with its unset options taken from `earlier`. Seeds, hosts, headers and selected fields are
    /// combined, and a new header or field replaces an old one of the same name.
    func merged(over earlier: CrawlPlan) -> CrawlPlan {
        var plan = self
        plan.starts = Self.union(earlier.starts, starts)
        let bare = Self.union(earlier.bareStarts ?? [], bareStarts ?? [])
        plan.bareStarts = bare.isEmpty ? nil : bare
        plan.seedFiles = earlier.seedFiles
        plan.listColumns = earlier.listColumns
        plan.dnsServers = dnsServers ?? earlier.dnsServers
        plan.resolve = resolve ?? earlier.resolve
        plan.allowHost = Self.union(earlier.allowHost, allowHost)
        plan.header = earlier.header.filter { !replacesHeader($0) } + header
        // The outputs are replaced as a set.
        if output == nil { (plan.output, plan.moreOutputs) = (earlier.output, earlier.moreOutputs) }
        plan.fields = fields ?? earlier.fields
        plan.rotate = rotate ?? earlier.rotate
        plan.rotateTime = rotateTime ?? earlier.rotateTime
        plan.continuesArchives = earlier.continuesArchives
        plan.outputSecret = outputSecret ?? earlier.outputSecret
        plan.outputArray = outputArray ?? earlier.outputArray
        (plan.module, plan.spider) = (module ?? earlier.module, spider(over: earlier))
        plan.config = config ?? earlier.config
        plan.depth = depth ?? earlier.depth
        plan.maxPages = maxPages ?? earlier.maxPages
        plan.userAgent = userAgent ?? earlier.userAgent
        plan.caFile = caFile ?? earlier.caFile
        plan.delay = delay ?? earlier.delay
        plan.concurrency = concurrency ?? earlier.concurrency
        plan.loops = loops ?? earlier.loops
        plan.diskReserve = diskReserve ?? earlier.diskReserve
        plan.robots = robots ?? earlier.robots
        plan.render = render ?? earlier.render
        (plan.identity, plan.purposes) = (identity ?? earlier.identity, purposes ?? earlier.purposes)
        plan.include = include ?? earlier.include
        plan.exclude = exclude ?? earlier.exclude
        plan.allowPrivate = allowPrivate || earlier.allowPrivate
        plan.sitemap = sitemap || earlier.sitemap
        plan.followRel = followRel ?? earlier.followRel
        let names = Set((select ?? []).map(SiteField.name(in:)))
        plan.select =
            (earlier.select ?? []).filter { !names.contains(SiteField.name(in: $0)) } + (select ?? [])
        plan.cache = cache ?? earlier.cache
        plan.content = content?.merged(over: earlier.content) ?? earlier.content
        plan.files = files?.merged(over: earlier.files) ?? earlier.files
        plan.changes = changes?.merged(over: earlier.changes) ?? earlier.changes
        plan.upsert = upsert ?? earlier.upsert
        plan.isList = isList ?? earlier.isList
        plan.saveMaxSize = saveMaxSize ?? earlier.saveMaxSize
        plan.maxBandwidth = maxBandwidth ?? earlier.maxBandwidth
        plan.warcBodies = warcBodies ?? earlier.warcBodies
        plan.detectsLanguage = detectsLanguage ?? earlier.detectsLanguage
        plan.writesLinks = writesLinks ?? earlier.writesLinks
        // Earlier block lists stay in force, so that omitting one by mistake never unblocks its domains.
        let known = earlier.blockLists ?? []
        let added = (blockLists ?? []).map { URL(fileURLWithPath: $0).path }.filter { !known.contains($0) }
        plan.blockLists = added.isEmpty ? earlier.blockLists : known + added
        plan.skipsNofollow = skipsNofollow ?? earlier.skipsNofollow
        plan.proxies = proxies ?? earlier.proxies
        plan.cookies = cookies?.merged(over: earlier.cookies) ?? earlier.cookies
        // A new flag or `--set` overrides an earlier `--set` of the same key.
        let keys = Set((set ?? []).map { Self.setting($0).key } + flags.filter { $0.value != nil }.map(\.key))
        plan.set = (earlier.set ?? []).filter { !keys.contains(Self.setting($0).key) } + (set ?? [])
        return plan
    }

    /// The flags that stand for configuration keys, with their values.
    package var flags: [(flag: String, key: String, value: String?)] {
        [
            ("--depth", "frontier.max_depth", depth),
            ("--max-pages", "frontier.max_pages", maxPages),
            ("--user-agent", "download_config.user_agent", userAgent),
            ("--ca-file", "download_config.ca_file", caFile),
            ("--dns-server", "download_config.dns_servers", dnsServers),
            ("--resolve", "download_config.resolve", resolve),
            ("--delay", "politeness.delay_ms", delay),
            ("--concurrency", "politeness.per_host_concurrency", concurrency),
            ("--loops", "node.io_threads", loops),
            ("--disk-reserve", "store.disk_reserve", diskReserve),
            ("--robots", "politeness.robots", robots),
            ("--identity", "identity.file", identity), ("--purpose", "usage.purpose", purposes),
            ("--render", "download_config.render", render),
            ("--save-max-size", "download_config.max_file_size", saveMaxSize),
            ("--max-bandwidth", "download_config.max_bandwidth", maxBandwidth),
            ("--warc-bodies", "download_config.warc_bodies", warcBodies),
            ("--detect-language", "download_config.warc_languages", detectsLanguage == true ? "true" : nil),
            ("--include", "frontier.include", include),
            ("--exclude", "frontier.exclude", exclude),
            ("--skip-nofollow", "frontier.follow_nofollow", skipsNofollow == true ? "false" : nil),
            ("--allow-private", "download_config.address_policy", allowPrivate ? "any" : nil),
        ]
    }

    /// Splits `KEY=VALUE`. The value is nil without an `=`.
    static func setting(_ text: String) -> (key: String, value: String?) {
        let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        return (String(parts[0]), parts.count > 1 ? String(parts[1]) : nil)
    }

    /// The flag that may make this plan admit URLs that `earlier` refused; nil if there is none.
    func wider(than earlier: CrawlPlan) -> String? {
        if let before = earlier.depth.flatMap({ Int($0) }), depth.flatMap({ Int($0) }) ?? .max > before {
            return "--depth"
        }
        if allowHost.count > earlier.allowHost.count { return "--allow-host" }
        if earlier.include != nil, include != earlier.include { return "--include" }
        let excluded = Set((exclude ?? "").split(separator: " "))
        if !excluded.isSuperset(of: (earlier.exclude ?? "").split(separator: " ")) { return "--exclude" }
        return robots == "ignore" && earlier.robots != "ignore" ? "--robots" : nil
    }

    /// Whether this plan replaces an earlier plan's header line: with a header of the same name or, for
    /// `Cookie`, with initial cookies. A server that got two sessions would read only one.
    private func replacesHeader(_ line: String) -> Bool {
        func name(_ line: String) -> String { line.prefix { $0 != ":" }.lowercased() }
        let hasCookies = cookies.map { $0 != CookiePlan() } ?? false
        return header.map(name).contains(name(line)) || hasCookies && name(line) == "cookie"
    }

    private static func union(_ first: [String], _ second: [String]) -> [String] {
        let known = Set(first)
        return first + second.filter { !known.contains($0) }
    }
}

/// A crawl's state directory, which this process has locked.
package final class CrawlState {
    let path: String
    /// Set for a fresh start. The old state is deleted only in `begin`, once the new crawl is validated.
    var isReplaced = false
    /// Whether the new crawl is the next pass of the old one, and keeps its history.
    var keepsHistory = false
    private let lock: Int32
    /// The stored plan that a resume has replaced.
    private var previous: CrawlPlan?

    /// `.mocra/HOST` for the first seed, with `_PORT` for a non-default port.
    static func defaultPath(_ starts: [WebURL]) -> String? {
        guard let first = starts.first else { return nil }
        let name = first.host + (first.port.map { "_\($0)" } ?? "")
        let safe = name.map { $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) ? $0 : "_" }
        return ".mocra/" + String(safe)
    }

    package static func exists(_ path: String) -> Bool {
        FileManager.default.fileExists(atPath: path + "/store")
    }

    /// The state directories in `.mocra`, by name.
    static func all() -> [String] {
        // A missing or unreadable directory has no crawls.
        ((try? FileManager.default.contentsOfDirectory(atPath: ".mocra")) ?? []).sorted()
            .map { ".mocra/" + $0 }.filter { newest(in: $0) != nil }
    }

    /// The directory if it holds a crawl, or else that of its schedule's latest run. Nil if there is neither.
    static func newest(in path: String) -> String? {
        if exists(path) { return path }
        let files = FileManager.default
        let runs = (try? files.contentsOfDirectory(atPath: path + "/runs/crawl")) ?? []
        // The runs are named by their times.
        return runs.sorted().last { exists("\(path)/runs/crawl/\($0)") }.map { "\(path)/runs/crawl/\($0)" }
    }

    /// Creates the directory if necessary, and locks it.
    package init(_ path: String) throws {
        self.path = path
        let failure = Self.makeDirectory(path)
        guard failure == 0 else {
            throw ExitError(
                ExitError.disk,
                "\(path) cannot be created (\(unsafe String(cString: strerror(failure)))): choose another"
                    + " with --state DIR, or use --no-state")
        }
        lock = unsafe open(path + "/lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard lock >= 0 else {
            throw ExitError(
                ExitError.disk,
                "\(path) cannot be written (\(unsafe String(cString: strerror(errno)))): choose another"
                    + " with --state DIR, or use --no-state")
        }
        guard flock(lock, LOCK_EX | LOCK_NB) == 0 else {
            close(lock)
            throw ExitError(
                ExitError.wrongUse,
                "\(path) is in use by another mocra process: stop that one first, or choose another with"
                    + " --state DIR")
        }
    }

    deinit { close(lock) }

    /// The stored plan; nil in a new directory.
    package func plan() throws -> CrawlPlan? {
        guard let plan = try Self.plan(in: path) else { return nil }
        // A restored crawl continues beside its original's files, under other names.
        guard try incarnation() == nil else { return plan }
        return MovedFolder(plan, state: path)?.apply(to: plan) ?? plan
    }

    /// Nil unless the crawl here comes from a backup.
    func incarnation() throws(StoreError) -> Incarnation? {
        try Incarnation(in: path, file: Incarnation.crawlFileName)
    }

    /// As `plan()`, for a directory that another process may be using.
    package static func plan(in path: String) throws -> CrawlPlan? {
        let planPath = planPath(in: path)
        guard let data = try CrawlPlan.stored(at: planPath) else { return nil }
        do {
            var plan = try JSONDecoder().decode(CrawlPlan.self, from: data)
            guard plan.format == CrawlPlan().format else {
                throw ExitError(
                    ExitError.wrongUse,
                    "\(planPath) has format \(plan.format), this version supports"
                        + " \(CrawlPlan().format): use the version that wrote it, or another directory")
            }
            if let checksum = plan.checksum {
                plan.checksum = nil
                guard checksum == Self.checksum(of: try Self.encoded(plan)) else {
                    throw ExitError(
                        ExitError.disk,
                        "\(planPath) is damaged, or was changed by hand: restore it, or start again with"
                            + " --fresh")
                }
            }
            return plan
        } catch let ending as ExitError {
            throw ending
        } catch {
            throw ExitError(
                ExitError.disk,
                "\(planPath) cannot be read (\(Self.reason(error))): restore it, or start again with --fresh")
        }
    }

    /// Stores the plan, which is durable on return.
    package func write(_ plan: CrawlPlan) throws { try write(plan, home: URL(fileURLWithPath: path).path) }

    /// Takes back the outputs and the relocated paths of a resume whose outputs were refused. The rest of
    /// its plan stays, because the store may already have its seeds.
    func restorePaths(in refused: CrawlPlan) throws {
        guard let previous else { return }
        var plan = MovedFolder(previous, state: path)?.revert(refused, to: previous) ?? refused
        plan.output = previous.output
        plan.moreOutputs = previous.moreOutputs
        plan.fields = previous.fields
        plan.rotate = previous.rotate
        plan.rotateTime = previous.rotateTime
        plan.outputSecret = previous.outputSecret
        plan.outputArray = previous.outputArray
        plan.upsert = previous.upsert
        try write(plan, home: previous.home)
    }

    /// Earlier versions stored nothing about an archive, so only its files tell where it continues.
    func requireUnrecordedArchives(_ archives: [String]) throws {
        guard let stored = try plan(), stored.home == nil, try incarnation() == nil else { return }
        let known = stored.outputs.compactMap(OutputFiles.resolved)
        for archive in archives where OutputFiles.resolved(archive).map(known.contains) == true {
            if stored.rotates ? !NumberedFiles(archive).numbers().isEmpty : OutputFiles.exists(archive) {
                continue
            }
            let cause =
                stored.rotates
                ? "its parts are gone, and the older mocra that wrote them did not store their numbers:"
                    + " move the last part back"
                : "it is gone, with the pages already written: restore it"
            throw ExitError(ExitError.failed, "\(archive): \(cause), or resume with another output")
        }
    }

    private func write(_ plan: CrawlPlan, home: String?) throws {
        var plan = plan
        // Paths become absolute, because the crawl may resume from another directory.
        plan.changePaths { URL(fileURLWithPath: $0).path }
        plan.home = home
        plan.checksum = nil
        do {
            plan.checksum = Self.checksum(of: try Self.encoded(plan))
            try SmallFile.replace(planPath, Array(try Self.encoded(plan)))
        } catch {
            throw ExitError(
                ExitError.disk,
                "\(planPath) cannot be written (\(Self.reason(error))): check its disk's free space and its"
                    + " permissions, then resume; progress is saved")
        }
    }

    private static func encoded(_ plan: CrawlPlan) throws -> Data {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        return try encoder.encode(plan)
    }

    private static func checksum(of data: Data) -> String {
        let fingerprint = URLFingerprint(Array(data).span)
        return String(fingerprint.high, radix: 16) + "-" + String(fingerprint.low, radix: 16)
    }

    /// Stores the plan of a starting crawl. With `isReplaced`, it first deletes the earlier crawl's state.
    func begin(_ plan: CrawlPlan) throws {
        previous = isReplaced ? nil : try Self.plan(in: path)
        if isReplaced {
            try clear(for: plan)
            try remove(path + "/" + Incarnation.crawlFileName)
        }
        (isReplaced, keepsHistory) = (false, false)
        try write(plan)
        // Copies of seed lists that a replaced crawl, or one that failed to start, left behind.
        let used = Set((plan.seedFiles ?? []).map(\.fileName))
        for name in (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []
        where SeedFile.isOwnName(name) && !used.contains(name) {
            try remove(path + "/" + name)
        }
    }

    /// Deletes an earlier crawl's state. The store is renamed first, so that a crash cannot leave a partial
    /// one that looks corrupt.
    private func clear(for plan: CrawlPlan) throws {
        if keepsHistory, Self.exists(path) {
            do throws(StoreError) {
                try CrawlHistory.beginPass(in: path)
            } catch {
                throw ExitError(error.exitCode, error.description)
            }
            // A pass with other options reads every page again, and so rebuilds the index of duplicates.
            if try self.plan()?.siteDefinition != plan.siteDefinition {
                try remove(path + CrawlPlan.indexName)
            }
            return
        }
        let (store, dropped) = (path + "/store", path + "/store.dropped")
        try remove(dropped)
        // Without a plan or a database, these names are not a crawl's.
        guard [planPath, store + "/CURRENT"].contains(where: FileManager.default.fileExists) else { return }
        guard unsafe rename(store, dropped) == 0 || errno == ENOENT else {
            throw ExitError(
                ExitError.disk, "\(store) cannot be removed: \(unsafe String(cString: strerror(errno)))")
        }
        try remove(path + CrawlPlan.indexName)
        try remove(planPath)
        try remove(dropped)
    }

    private func remove(_ path: String) throws {
        guard FileManager.default.fileExists(atPath: path) else { return }
        do {
            try FileManager.default.removeItem(atPath: path)
        } catch {
            throw ExitError(ExitError.disk, "\(path) cannot be removed: \(Self.reason(error))")
        }
    }

    /// Creates a directory and its parents. Returns 0 or an errno.
    private static func makeDirectory(_ path: String) -> Int32 {
        if unsafe mkdir(path, 0o700) == 0 { return 0 }
        let failure = errno
        if failure == EEXIST {
            var status = stat()
            guard unsafe stat(path, &status) == 0 else { return errno }
            return status.st_mode & S_IFMT == S_IFDIR ? 0 : ENOTDIR
        }
        let above = (path as NSString).deletingLastPathComponent
        guard failure == ENOENT, !above.isEmpty, above != path else { return failure }
        let failureAbove = makeDirectory(above)
        if failureAbove != 0 { return failureAbove }
        return unsafe mkdir(path, 0o700) == 0 || errno == EEXIST ? 0 : errno
    }

    private var planPath: String { Self.planPath(in: path) }

    private static func planPath(in path: String) -> String { path + "/crawl.json" }

    private static func reason(_ error: any Error) -> String {
        if let failure = error as? SmallFile.Failure { return failure.reason }
        return (error as NSError).localizedDescription.trimmingCharacters(in: CharacterSet(charactersIn: "."))
    }
}
