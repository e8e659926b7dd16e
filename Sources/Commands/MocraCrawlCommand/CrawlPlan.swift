package import MocraEngine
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
    /// The rows that the seed lists have lost; nil for none.
    var unreadableSeeds: UnreadableSeeds?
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
    /// Whether this pass continues the archives and the numbered parts of earlier ones.
    var continuesArchives: Bool?
    var outputSecret: String?
    var outputArray: Bool?
    /// See `SinkDestination.keepsLines`. In an earlier version's stored plan, nil means all outputs.
    var lineOutputs: [String]?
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
    /// Whether its Parquet parts in a bucket have `_mocra_id`, as a cluster's do. Earlier crawls lack it.
    var hasRowIDs: Bool?
    /// Whether `seedFiles` has all inputs of a list. `starts` then only names the crawl.
    var isList: Bool?
    var saveMaxSize: String?
    var maxBandwidth: String?
    var warcBodies: String?
    var detectsLanguage: Bool?
    var writesLinks: Bool?
    package var keepsNoindex: Bool?
    var blockLists: [String]?
    var includeLists: [String]?
    var excludeLists: [String]?
    /// Separated by spaces.
    var droppedParameters: String?
    var takesOneHop: Bool?
    var skipsNofollow: Bool?
    /// Those of `starts` that were bare domains; nil without any.
    var bareStarts: [String]?
    /// Those of several `starts` that were typed, and not listed.
    var namedStarts: [String]?
    /// Whether its history has the entries of a seed that is a sitemap or a feed. Earlier ones lack them.
    var tracksSeedEntries: Bool?
    /// The names of a list's other columns.
    var listColumns: [String]?
    /// Separated by spaces.
    var dnsServers: String?
    /// Separated by spaces.
    var resolve: String?
    /// The options that only set a key and have no field above, by name.
    var keyOptions: [String: String]?
    /// `--strict`, which concerns the command and is no part of a job.
    var isStrict: Bool?
    /// Nil if no file has a say in it.
    var reach: CrawlReach?

    var outputs: [String] { output == nil && checksLinks ? [] : [output ?? "-"] + (moreOutputs ?? []) }

    package var keepsHistory: Bool { hasHistory == true }
    var rotates: Bool { rotate != nil || rotateTime != nil }

    /// Changes the local paths of its outputs and of the files that it reads.
    mutating func changePaths(_ change: (String) -> String) {
        func local(_ path: String) -> String {
            path == "-" || ComponentRegistry.commandLine.isRemote(path) ? path : change(path)
        }
        output = output.map(local)
        moreOutputs = moreOutputs?.map(local)
        lineOutputs = lineOutputs?.map(local)
        outputSecret = outputSecret.map(local)
        module = module.map(local)
        config = config.map(local)
        caFile = caFile.map(local)
        identity = identity.map(local)
        if let path = self[option: "profile"], FrontierConfiguration.isProfileFile(path) {
            self[option: "profile"] = local(path)
        }
        changeLists(local)
    }

    /// The options that name files which a crawl reads again when they change.
    static var watchedLists: [(name: String, paths: WritableKeyPath<CrawlPlan, [String]?>)] {
        [("block-list", \.blockLists), ("include-from", \.includeLists), ("exclude-from", \.excludeLists)]
    }

    var watchedPaths: [String] { Self.watchedLists.flatMap { self[keyPath: $0.paths] ?? [] } }

    mutating func changeLists(_ change: (String) -> String) {
        for (_, paths) in Self.watchedLists { self[keyPath: paths] = self[keyPath: paths]?.map(change) }
    }

    /// Splits `KEY=VALUE`. The value is nil without an `=`.
    static func setting(_ text: String) -> (key: String, value: String?) {
        let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        return (String(parts[0]), parts.count > 1 ? String(parts[1]) : nil)
    }

    /// An option in `keyOptions`.
    subscript(option name: String) -> String? {
        get { keyOptions?[name] }
        set {
            var options: [String: String] = keyOptions ?? [:]
            options[name] = newValue
            keyOptions = options.isEmpty ? nil : options
        }
    }
}
