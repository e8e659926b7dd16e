internal import MocraEngine

/// What to crawl. Flags, a job file and a node's API all produce one.
struct CrawlJob: Equatable {
    /// The options that a crawl stores. It gets its seeds once the lists have been read.
    var plan: CrawlPlan = CrawlPlan()
    /// The seed URLs and domains, as they were written.
    var urls: [String] = []
    /// The seed lists.
    var from: [String] = []
    /// The column of those lists that has the URLs.
    var urlColumn: String?
    /// The character encoding of those lists.
    var encoding: String?
    var maxTime: String?
    /// The schedule of its passes.
    var every: String?
    var timeZone: String?
    /// This and the next hold for one pass.
    var confirmsRemovals: Bool = false
    var adoptsRows: Bool = false
    /// The upload with the state of a stopped crawl that the job continues.
    var movedCrawl: String?

    /// This job, with the options of `earlier` as each one's `Resume` rule says.
    func merged(over earlier: CrawlJob) -> CrawlJob {
        var job = self
        for option in JobOption.all { option.merge(earlier, into: &job) }
        job.plan.takeRest(of: earlier.plan, resumedWith: plan)
        return job
    }

    /// The options that it sets.
    var options: [JobOption] { JobOption.all.filter { $0.value(in: self) != nil } }

    /// The first of its options that the option `name` refuses.
    func conflict(with name: String) -> JobOption? { options.first { $0.conflicts.contains(name) } }

    /// Prints a warning for each option that has no effect with these outputs.
    func warnAboutIdleOptions(_ outputs: CrawlOutputs) {
        for option in options {
            guard let need = option.need, !need.isMet(plan, outputs) else { continue }
            Terminal.printError("mocra: warning: \(option.flag) has no effect without \(need.text)")
        }
    }
}

extension CrawlPlan {
    func warnAboutIdleCache() {
        guard cache != nil, changes != nil else { return }
        Terminal.printError("mocra: warning: --cache has no effect on pages whose changes are tracked")
    }

    /// This plan, with the options of `earlier` as each one's `Resume` rule says.
    func merged(over earlier: CrawlPlan) -> CrawlPlan {
        CrawlJob(plan: self).merged(over: CrawlJob(plan: earlier)).plan
    }

    /// The flags that stand for configuration keys, with their values.
    package var flags: [(flag: String, key: String, value: String?)] {
        let job = CrawlJob(plan: self)
        return JobOption.all.compactMap { option in
            option.key.map { (option.flag, $0, option.setting(in: job)) }
        }
    }

    /// Merges what is no single option's value. `own` is this plan before the options were merged.
    fileprivate mutating func takeRest(of earlier: CrawlPlan, resumedWith own: CrawlPlan) {
        // A list that is given again has been read again.
        if unreadableSeeds == nil, earlier.starts.first.map(starts.contains) != true {
            unreadableSeeds = earlier.unreadableSeeds
        }
        starts = earlier.starts.adding(starts)
        bareStarts.orEmpty = earlier.bareStarts.orEmpty.adding(bareStarts.orEmpty)
        namedStarts.orEmpty = Array(
            earlier.namedStarts.orEmpty.adding(namedStarts.orEmpty).prefix(Self.namedStartsMax))
        if earlier.changes != nil || earlier.hasHistory == true {
            tracksSeedEntries = earlier.tracksSeedEntries
        }
        seedFiles = earlier.seedFiles
        listColumns = earlier.listColumns
        continuesArchives = earlier.continuesArchives
        hasRowIDs = earlier.hasRowIDs
        isStrict = isStrict ?? earlier.isStrict
        spider = own.spider(over: earlier)
        cache = cache ?? earlier.cache
        if let time = earlier.changes?.time { changes?.time = time }
        // A server that got two sessions would read only one.
        if own.cookies.map({ $0 != CookiePlan() }) == true {
            header.removeAll { JobOption.headerName($0) == "cookie" && !own.header.contains($0) }
        }
        // A new flag overrides an earlier `--set` of its key.
        let keys = Set(own.flags.filter { $0.value != nil }.map(\.key))
        set?.removeAll { keys.contains(Self.setting($0).key) && own.set?.contains($0) != true }
    }
}

// The forms in which a plan stores its options, as plain lists and Booleans for the option table.

extension CrawlPlan {
    /// The values of `-o`, without its default.
    var namedOutputs: [String] {
        get { output.map { [$0] + moreOutputs.orEmpty } ?? [] }
        set {
            output = newValue.first
            moreOutputs.orEmpty = Array(newValue.dropFirst())
        }
    }
}

extension [String] {
    /// These, and then the others that are new.
    func adding(_ others: [String]) -> [String] {
        let known = Set(self)
        return self + others.filter { !known.contains($0) }
    }
}

extension [String]? {
    var orEmpty: [String] {
        get { self ?? [] }
        set { self = newValue.isEmpty ? nil : newValue }
    }
}

extension String? {
    var words: [String] {
        get { self?.split(separator: " ").map(String.init) ?? [] }
        set { self = CrawlPlan.joined(newValue) }
    }

    var isOn: Bool {
        get { self != nil }
        set { self = newValue ? "true" : nil }
    }
}

extension Bool? {
    var isOn: Bool {
        get { self == true }
        set { self = newValue ? true : nil }
    }
}

/// A group of options that a plan stores only if one of them was given.
protocol PlanPart {
    init()
}

extension ContentPlan: PlanPart {}
extension FilePlan: PlanPart {}
extension ChangePlan: PlanPart {}
extension CookiePlan: PlanPart {}

extension Optional where Wrapped: PlanPart {
    var part: Wrapped {
        get { self ?? Wrapped() }
        set { self = newValue }
    }

    var isPresent: Bool {
        get { self != nil }
        set { self = newValue ? part : nil }
    }
}
