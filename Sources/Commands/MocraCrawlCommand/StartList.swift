internal import MocraEngine
internal import MocraFastPath

/// The seed URLs of a command line: its arguments, and then each list of `--from`.
struct StartList {
    /// In their order and each once. Of a large list, only its first URL.
    private(set) var seeds: [Seed] = []
    /// Those of `seeds` that no list has given.
    let named: [Seed]
    /// With `--list`, the names of the tables' other columns.
    private(set) var columns: [String] = []
    private var files: [ListFile] = []
    /// The domain ranks of the seeds that have been read so far.
    private var ranks: DomainRanks = DomainRanks()
    /// The first ranked seeds, whose domains are unknown until the crawl has its public suffix list.
    private var ranked: [Seed] = []

    /// - Parameter isList: Whether every row is an input, valid or not. `seeds` then has the first valid one.
    init(
        urls arguments: [String], from paths: [String], column: String?, encoding: String?, isList: Bool,
        isPersistent: Bool
    ) throws {
        try self.init(
            seeds: try arguments.map { try Seed(argument: $0) }, from: paths, column: column,
            encoding: encoding, isList: isList, isPersistent: isPersistent,
            inMemoryCountMax: ListFile.inMemoryCountMax)
    }

    /// - Parameter inMemoryCountMax: Lists with more seeds than this are streamed.
    init(
        seeds arguments: [Seed], from paths: [String], column: String?, encoding: String?, isList: Bool,
        isPersistent: Bool, inMemoryCountMax: Int
    )
        throws
    {
        seeds = arguments
        named = arguments
        guard !isList || seeds.isEmpty else {
            throw ExitError(
                ExitError.wrongUse, "--list takes its inputs from --from FILE, or from - for standard input")
        }
        guard column == nil && encoding == nil || !paths.isEmpty else {
            throw ExitError(
                ExitError.wrongUse, "\(column == nil ? "--encoding" : "--url-column") requires --from FILE")
        }
        var known: Set<String> = []
        for path in paths where known.insert(path).inserted {
            let file = try ListFile(
                path, isList: isList, isPersistent: isPersistent, isOnlySource: arguments.isEmpty,
                countMax: max(0, inMemoryCountMax + arguments.count - seeds.count), column: column,
                encoding: encoding)
            if !isList || seeds.isEmpty { seeds += file.seeds }
            columns += file.columns.filter { [columns] in !columns.contains($0) }
            files.append(file)
        }
        ranked = seeds.filter { $0.rank != nil }
        // The first seed names the state directory.
        if !ranked.isEmpty, case let kept = max(1, arguments.count) {
            seeds = seeds.prefix(kept) + Array(seeds.dropFirst(kept)).sortedByRank()
        }
        var seen: Set<WebURL> = []
        seeds.removeAll { !seen.insert($0.url).inserted }
    }

    /// With `--list`, standard input if it is no file and the only list.
    var pipe: PipedInputs? { files.count == 1 ? files[0].pipe : nil }

    /// The seeds that were lost to their encoding. Call it after `copyRest`.
    var unreadable: UnreadableSeeds? {
        files.reduce(into: nil) { UnreadableSeeds.add($1.unreadable, to: &$0) }
    }

    /// Copies the rest of large lists to a state directory, or to memory without one. Nil for small lists.
    mutating func copyRest(to directory: String?) throws -> SeedFile? {
        guard files.contains(where: \.hasRest) else { return nil }
        let writer = try SeedFileWriter(directory: directory)
        try readRest { try writer.append($0) }
        // An input's line identifies it, so each list continues the numbers of the one before.
        var lastLine = 0
        for index in files.indices {
            let offset = lastLine
            try files[index].readInputs { input in
                var input = input
                input.line += offset
                lastLine = input.line
                try writer.append(input)
            }
        }
        return try writer.finish()
    }

    /// Reads the rest of large lists and reports their problems.
    mutating func readRest(_ body: (Seed) throws -> Void) throws {
        var unread = exchange(&files, with: [])
        defer { files = unread }
        for index in unread.indices {
            try unread[index].readRest { seed in
                noteRank(of: seed)
                try body(seed)
            }
        }
    }

    /// Nil if no list has a rank column. Call it after `copyRest`.
    mutating func takeRanks() -> DomainRanks? {
        for seed in exchange(&ranked, with: []) { noteRank(of: seed) }
        ranks.sort()
        return ranks.isEmpty ? nil : exchange(&ranks, with: DomainRanks())
    }

    private mutating func noteRank(of seed: Seed) {
        if let rank = seed.rank { ranks.add(seed.url, rank: rank) }
    }
}
