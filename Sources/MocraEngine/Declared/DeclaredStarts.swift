import MocraFastPath

/// A module's seeds.
struct DeclaredStarts: Sendable {
    /// Of a large list, only the first ones.
    var urls: [WebURL] = []
    /// The seeds in `urls` that may fall back to HTTP.
    var bareDomains: [Seed] = []
    var sitemaps: [WebURL] = []
    /// Set for a module with `list = true`. `urls` then has the valid ones.
    var inputs: [ListInput]?
    /// The seeds or inputs that follow those in memory.
    var streamed: StreamedSeeds?
    /// Nil if no list has a rank column.
    var ranks: DomainRanks?
    var unreadable: UnreadableSeeds?
    /// Whether the seeds' robots.txt files are searched for sitemaps.
    var findsSitemaps: Bool = false
    /// A hash of the module's definition and all its seeds.
    var digest: String = ""
    /// The paths of its seed lists.
    var files: [String] = []
    /// What was guessed or skipped while reading the module and its seed lists.
    var warnings: [String] = []

    var isEmpty: Bool { urls.isEmpty && sitemaps.isEmpty && streamed == nil }

    var count: Int { urls.count + sitemaps.count + (streamed?.count ?? 0) }

    /// Complexity: O(seeds).
    func forEach(_ body: (WebURL) -> Void) throws(StoreError) {
        for url in urls + sitemaps { body(url) }
        for file in streamed?.files ?? [] { try file.forEach(body) }
    }
}

/// Collects a module's seeds. Those of large lists go to a `SeedFile`, which each run streams.
///
/// The file is in memory, because a module is read before there is a state directory, and serves many runs.
final class DeclaredStartsBuilder {
    /// The seeds of lists beyond this count are streamed.
    private static let heldCountMax: Int = 10_000

    var starts: DeclaredStarts
    private var rest: SeedFileWriter?
    private var ranks: DomainRanks = DomainRanks()
    /// The ranked seeds, which join the others in the order of their ranks.
    private var ranked: [Seed] = []
    private var hasher: ContentHasher = ContentHasher()

    /// - Parameter definition: The hash of the module's text.
    init(definition: String, isList: Bool) {
        starts = DeclaredStarts(inputs: isList ? [] : nil)
        hash(line: definition)
    }

    /// Adds a URL that the module names itself.
    func add(_ url: WebURL, position: Int) {
        starts.urls.append(url)
        starts.inputs?.append(ListInput(url.href, line: position))
        hash(line: starts.inputs?.last?.encoded ?? url.href)
    }

    /// Adds the seeds of a list, and returns its invalid rows.
    ///
    /// Errors: `TextFileError`.
    func add(_ file: FileBytes, named name: String, column: String?, encoding: String?) throws -> [String] {
        let text = try TextReader(list: file, bytesMax: SeedList.bytesMax, encoding: encoding)
        var reader = try SeedReader(text, column: column)
        if starts.inputs == nil {
            while let seed = try reader.next() { try add(seed) }
        } else {
            while let input = try reader.nextInput() { try add(input) }
        }
        func namingKeys(_ message: String) -> String {
            message.replacing("--url-column", with: "url_column").replacing("--encoding", with: "encoding")
        }
        UnreadableSeeds.add(reader.unreadable, to: &starts.unreadable)
        starts.warnings += reader.warnings.map { "\(name): \(namingKeys($0))" }
        return reader.problems.map { "\(name), \(namingKeys($0))" }
    }

    /// Call it once.
    func finish() throws(StoreError) -> DeclaredStarts {
        if rest == nil {
            for seed in ranked.sortedByRank() { hold(seed) }
        } else {
            for seed in ranked.sortedByRank() { try starts.urls.isEmpty ? hold(seed) : writer().append(seed) }
        }
        if let rest { starts.streamed = try StreamedSeeds([try rest.finish()], canonicalization: .default) }
        ranks.sort()
        starts.ranks = ranks.isEmpty ? nil : ranks
        starts.digest = "\(hasher.finish())"
        return starts
    }

    private func add(_ seed: Seed) throws(StoreError) {
        hash(line: seed.url.href)
        if let rank = seed.rank { ranks.add(seed.url, rank: rank) }
        guard starts.urls.count + ranked.count < Self.heldCountMax else { return try writer().append(seed) }
        if seed.rank == nil { hold(seed) } else { ranked.append(seed) }
    }

    private func add(_ input: ListInput) throws(StoreError) {
        hash(line: input.encoded)
        guard starts.inputs?.count ?? 0 < Self.heldCountMax else { return try writer().append(input) }
        starts.inputs?.append(input)
        if input.isValid { hold(input.seed) }
    }

    private func hold(_ seed: Seed) {
        starts.urls.append(seed.url)
        if seed.isBareDomain { starts.bareDomains.append(seed) }
    }

    private func writer() throws(StoreError) -> SeedFileWriter {
        if let rest { return rest }
        let writer = try SeedFileWriter(directory: nil)
        rest = writer
        return writer
    }

    private func hash(line: String) {
        let bytes = Array("\(line)\n".utf8)
        hasher.update(bytes.span)
    }
}

/// The origins that may receive a module's secrets and credentials.
struct TrustedOrigins: Sendable {
    var named: Set<String> = []
    /// Has those of the streamed seeds.
    var index: SeedIndex?

    func contains(_ origin: String) -> Bool {
        named.contains(origin) || index?.contains(origin: origin) == true
    }

    /// The origins for a browser that opens `page`. Those of the other streamed seeds cannot be listed.
    func listed(for page: String) -> [String] {
        // A page that is no URL adds no origin.
        guard index != nil, let origin = (try? WebURL(page))?.origin, contains(origin) else {
            return Array(named)
        }
        return Array(named.union([origin]))
    }
}
