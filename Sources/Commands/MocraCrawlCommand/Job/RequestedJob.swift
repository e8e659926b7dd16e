// From the command line to a job.
internal import Foundation
internal import MocraEngine
internal import MocraFastPath

extension CrawlCommand {
    /// The job that the flags and the `--job` file ask for.
    func requestedJob() throws -> CrawlJob {
        var plan = CrawlPlan(
            depth: scope.depth, maxPages: scope.maxPages, allowHost: scope.allowHost, delay: politeness.delay,
            concurrency: politeness.concurrency, loops: threads.loops, diskReserve: storage.diskReserve,
            robots: politeness.robots, sitemap: seeds.sitemap, select: items.select, fields: items.fields,
            rotate: items.rotate, rotateTime: items.rotateTime, outputSecret: items.outputSecret)
        plan.namedOutputs = items.output
        plan.outputArray.isOn = items.outputArray
        plan.followRel.orEmpty = seeds.followRel
        plan.include.words = try patterns.includePatterns()
        plan.exclude.words = try patterns.excludePatterns()
        plan.blockLists.orEmpty = scope.blockList
        plan.includeLists.orEmpty = patterns.includeFrom
        plan.excludeLists.orEmpty = patterns.excludeFrom
        plan.droppedParameters.words = scope.dropParam.flatMap { $0.split(separator: ",").map(String.init) }
        plan.takesOneHop.isOn = scope.oneHop
        plan.skipsNofollow.isOn = scope.skipNofollow
        try session.apply(to: &plan, isQuiet: reporting.quiet)
        pages.apply(to: &plan)
        connection.apply(to: &plan)
        plan.cache = try cacheOptions.plan()
        contentOptions.apply(to: &plan)
        plan.files = fileOptions.plan
        plan.changes = changeOptions.plan
        plan.upsert.isOn = items.upsert
        plan.isList.isOn = seeds.list
        plan.saveMaxSize = fileOptions.saveMaxSize
        plan.module = seeds.module ?? spiderOptions.common.spider
        plan.warcBodies = items.warcBodies
        var job = CrawlJob(plan: plan)
        for option in JobOption.all {
            if let value = option.given?(self) { option.set(value, in: &job) }
        }
        plan = job.plan
        if let filePlan { plan = plan.merged(over: filePlan) }
        spiderOptions.apply(to: &plan)
        return CrawlJob(
            plan: plan, urls: urls, from: seeds.from, urlColumn: seeds.urlColumn, encoding: seeds.encoding,
            maxTime: scope.maxTime, every: schedule.every, timeZone: schedule.timeZone,
            confirmsRemovals: changeOptions.confirmRemovals, adoptsRows: changeOptions.adoptRows)
    }

    /// The plan of that job on this machine, with the first seeds of its lists.
    func requestedPlan(_ list: StartList) throws -> CrawlPlan {
        var plan = try requestedJob().plan
        plan.takeSeeds(of: list)
        plan.isStrict.isOn = reporting.strict
        // The crawl may resume from another directory.
        func absolute(_ path: String) -> String { URL(fileURLWithPath: path).path }
        if storage.resume != nil { plan.changeLists(absolute) }
        if let path = plan.files?.directory, RemoteFiles.store(for: path) == nil {
            plan.files?.directory = absolute(path)
        }
        if let path = plan.content?.markdownDirectory { plan.content?.markdownDirectory = absolute(path) }
        return plan
    }
}

extension CrawlPlan {
    /// More arguments are a list that a program has passed.
    static let namedStartsMax: Int = 100

    mutating func takeSeeds(of list: StartList) {
        starts = list.seeds.map(\.url.href)
        bareStarts.orEmpty = isList == true ? [] : list.seeds.filter(\.isBareDomain).map(\.url.href)
        let named = list.seeds.count > 1 && list.named.count <= Self.namedStartsMax ? list.named : []
        namedStarts.orEmpty = named.map(\.url.href)
        tracksSeedEntries.isOn = changes != nil
        listColumns.orEmpty = list.columns
    }
}
