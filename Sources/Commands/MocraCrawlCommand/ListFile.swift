internal import Glibc
internal import MocraEngine
internal import MocraFastPath

/// One list of `--from`. The rest of a large list stays unread until there is a place for it.
struct ListFile {
    /// A longer list is streamed.
    static let inMemoryCountMax = 10_000
    private static let streamedBytesMax = 8 << 30

    /// Of a large list, only its first URL.
    private(set) var seeds: [Seed] = []
    /// With `--list`, the names of a table's other columns.
    private(set) var columns: [String] = []
    /// The URLs of a large list that follow, and its reader.
    private var rest: (seeds: ArraySlice<Seed>, reader: SeedReader)?
    /// With `--list`, the inputs that have been read, and the reader of the others.
    private var inputs: (first: [ListInput], reader: SeedReader)?
    /// With `--list`, standard input if it is no file.
    private(set) var pipe: PipedInputs?
    /// Without `--list`, the rows that were lost to their encoding, once all have been read.
    private(set) var unreadable: UnreadableSeeds?
    /// Whether the command has no URL arguments.
    private let isOnlySource: Bool
    private let name: String
    /// The value of `--url-column`.
    private let column: String?

    /// - Parameters:
    ///   - isList: Whether every row is an input, valid or not. `seeds` then has the first valid one.
    ///   - countMax: A list with more seeds is streamed.
    init(
        _ path: String, isList: Bool, isPersistent: Bool, isOnlySource: Bool, countMax: Int, column: String?,
        encoding: String?
    ) throws {
        self.column = column
        self.isOnlySource = isOnlySource
        name =
            path == "-"
            ? "standard input" : RemoteFiles.store(for: path) == nil ? path : RemoteFiles.place(of: path)
        let text = try open(
            path, encoding: encoding, bytesMax: isPersistent ? Self.streamedBytesMax : SeedList.bytesMax)
        // A compressed stream is checked to its end first, as a file is.
        if isList, path == "-", Self.hasPipedInput, !text.isCompressed {
            try readFirstPipedInputs(text)
        } else {
            try isList ? readFirstInputs(text) : read(text, countMax: countMax)
        }
    }

    var hasRest: Bool { rest != nil || inputs != nil || pipe != nil }

    /// Reads the rest of a large list and reports its problems.
    mutating func readRest(_ body: (Seed) throws -> Void) throws {
        guard var (seeds, reader) = rest.take() else { return }
        while let seed = seeds.popFirst() { try body(seed) }
        do {
            while let seed = try reader.next() { try body(seed) }
        } catch let error as TextFileError {
            throw ExitError(ExitError.wrongUse, "--from \(error)")
        }
        report(reader)
    }

    mutating func readInputs(_ body: (ListInput) throws -> Void) throws {
        do {
            while let inputs = try pipe?.read(countMax: Self.inMemoryCountMax) { try inputs.forEach(body) }
        } catch let error as TextFileError {
            throw ExitError(ExitError.wrongUse, "--from \(error)")
        }
        guard var (first, reader) = inputs.take() else { return }
        while !first.isEmpty { try body(first.removeLast()) }
        do {
            while let input = try reader.nextInput() { try body(input) }
        } catch let error as TextFileError {
            throw ExitError(ExitError.wrongUse, "--from \(error)")
        }
        report(reader)
    }

    /// Reads up to the first valid input. A file that has none near its start is not a list of URLs.
    private mutating func readFirstInputs(_ text: TextReader) throws {
        var first: [ListInput] = []
        do {
            var reader = try SeedReader(text, column: column)
            while first.last?.isValid != true, first.count < Self.inMemoryCountMax,
                let input = try reader.nextInput()
            {
                first.append(input)
            }
            if !first.isEmpty { inputs = (first.reversed(), reader) }
        } catch {
            throw ExitError(ExitError.wrongUse, "--from \(error)")
        }
        try takeFirstURL(of: first)
    }

    private static var hasPipedInput: Bool {
        var status = stat()
        return unsafe fstat(STDIN_FILENO, &status) == 0 && status.st_mode & S_IFMT != S_IFREG
    }

    private mutating func readFirstPipedInputs(_ text: TextReader) throws {
        var first: [ListInput] = []
        do {
            let pipe = try PipedInputs(text, column: column)
            while first.last?.isValid != true, first.count < Self.inMemoryCountMax,
                let inputs = try pipe.read(countMax: 1)
            {
                first += inputs
            }
            pipe.putBack(first)
            if !first.isEmpty { self.pipe = pipe }
        } catch {
            throw ExitError(ExitError.wrongUse, "--from \(error)")
        }
        try takeFirstURL(of: first)
    }

    private mutating func takeFirstURL(of first: [ListInput]) throws {
        guard let last = first.last else { return Terminal.printError("mocra: \(name) contains no URLs") }
        guard last.isValid else {
            throw ExitError(ExitError.wrongUse, "\(name), line \(first[0].line): \(first[0].problem)")
        }
        seeds = [last.seed]
        columns = last.columnNames
    }

    private mutating func read(_ text: TextReader, countMax: Int) throws {
        var reader: SeedReader
        var listed: [Seed] = []
        do {
            reader = try SeedReader(text, column: column)
            while listed.count <= countMax, let seed = try reader.next() { listed.append(seed) }
        } catch {
            throw ExitError(ExitError.wrongUse, "--from \(error)")
        }
        guard listed.count <= countMax else {
            seeds.append(listed[0])
            rest = (listed.dropFirst(), reader)
            return
        }
        seeds += listed
        // Invalid lines are skipped, but a list without any valid line is a usage error.
        if seeds.isEmpty, isOnlySource, let first = reader.problems.first {
            throw ExitError(ExitError.wrongUse, "\(name), \(first)")
        }
        report(reader)
        if listed.isEmpty { Terminal.printError("mocra: \(name) contains no URLs") }
    }

    private func open(_ path: String, encoding: String?, bytesMax: Int) throws -> TextReader {
        guard !["http://", "https://"].contains(where: path.lowercased().hasPrefix) else {
            throw ExitError(
                ExitError.wrongUse,
                "--from reads a file, - or an s3:// URL: download the list first, or pass a sitemap's or"
                    + " feed's URL as a seed")
        }
        do {
            let file =
                path == "-"
                ? FileBytes(descriptor: STDIN_FILENO, name: name)
                : try RemoteFiles.openList(at: path, orPath: path, bytesMax: bytesMax)
            return try TextReader(list: file, bytesMax: bytesMax, encoding: encoding)
        } catch {
            throw ExitError(ExitError.wrongUse, "--from \(error)")
        }
    }

    private mutating func report(_ reader: SeedReader) {
        unreadable = reader.unreadable
        for warning in reader.warnings { Terminal.printError("mocra: \(name): \(warning)") }
        for problem in reader.problems { Terminal.printError("mocra: \(name), \(problem); skipped") }
    }
}
