// What a node does for a job that continues a stopped crawl.
internal import Glibc
internal import MocraEngine

extension CrawlJob {
    /// Checks the job's uploaded crawl, and gives the job that crawl's seed lists. Returns the names of the
    /// files that it has put in `place.lists`.
    mutating func takeMovedCrawl(from upload: String, in place: JobPlace) throws -> (
        files: [String], hasHistory: Bool
    ) {
        guard from.isEmpty else { throw JobRefusal("moved_crawl: the crawl brings its own lists: omit from") }
        let path = "\(place.lists)/\(MovedCrawl.fileName)"
        do throws(StoreError) {
            // A copy, because the client could still append to the upload.
            try Self.copy(upload, to: path)
            let crawl = try MovedCrawl(path: path, policy: place.configuration)
            try crawl.check(module: plan.isList == true ? ListModule.name : SiteModule.name)
            let (files, columns) = try crawl.copyLists(to: place.lists, areInputs: plan.isList == true)
            plan.seedFiles = files.isEmpty ? nil : files.map(\.record)
            plan.listColumns.orEmpty = columns
            if let name = crawl.refusedOverrides.min() {
                Terminal.printError(
                    "warning: overrides with a shorter delay or a larger budget than the node's do not apply"
                        + " (\(crawl.refusedOverrides.count)), such as that of \(name)")
            }
            return (files.map(\.record.fileName) + [MovedCrawl.fileName], try JobHistory.check(crawl))
        } catch {
            guard case .foreign(_, let reason) = error else { throw error }
            throw JobRefusal("moved_crawl: \(reason)")
        }
    }

    private static func copy(_ source: String, to path: String) throws(StoreError) {
        var offset = 0
        while true {
            let bytes: [UInt8]
            do throws(FileDescriptor.Failure) {
                bytes = try FileDescriptor(source, flags: O_RDONLY).read(from: offset, bytesMax: 8 << 20)
            } catch {
                throw .io(path: source, reason: error.reason)
            }
            try DurableFile.extend(bytes, to: path)
            if bytes.isEmpty { return }
            offset += bytes.count
        }
    }
}

extension Engine {
    /// Makes the run begin with the crawl that its job has brought, if any. Returns that crawl's ranks.
    func useMovedCrawl(of job: StoredJob, in place: JobPlace) throws -> DomainRanks? {
        guard let name = job.movedCrawl else { return nil }
        var crawl = try MovedCrawl(path: "\(place.lists)/\(name)", policy: place.configuration)
        if job.hasImported == true { crawl.dropRows() }
        try use(crawl)
        return try crawl.ranks()
    }
}
