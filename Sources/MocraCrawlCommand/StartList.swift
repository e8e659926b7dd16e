// Collects seed URLs from the arguments and from `--from`.
internal import Glibc
internal import MocraEngine
internal import MocraFastPath

/// The seed URLs of a command line. The rest of a large list stays unread until there is a place for it.
struct StartList {
    /// A longer list is streamed.
    private static let inMemoryCountMax = 10_000
    private static let streamedBytesMax = 8 << 30

    /// The arguments and the list, in their order and each once. Of a large list, only its first URL.
    private(set) var urls: [WebURL] = []
    /// The URLs of a large list that follow, and its reader.
    private var rest: (urls: ArraySlice<WebURL>, reader: SeedReader)?
    private let name: String

    init(urls arguments: [String], from path: String?, isPersistent: Bool) throws {
        name =
            path == "-"
            ? "standard input"
            : path.map { RemoteFiles.store(for: $0) == nil ? $0 : RemoteFiles.place(of: $0) } ?? ""
        do throws(SeedList.InvalidURL) {
            for url in arguments { urls.append(try SeedList.url(url)) }
        } catch {
            throw Ending(Ending.wrongUse, error.message)
        }
        if let path { try read(path, bytesMax: isPersistent ? Self.streamedBytesMax : SeedList.bytesMax) }
        var seen: Set<WebURL> = []
        urls.removeAll { !seen.insert($0).inserted }
    }

    /// Copies the rest of a large list to a state directory, or to memory without one. Nil for a small list.
    mutating func copyRest(to directory: String?) throws -> SeedFile? {
        guard rest != nil else { return nil }
        let writer = try SeedFileWriter(directory: directory)
        try readRest { try writer.append($0) }
        return try writer.finish()
    }

    /// Reads the rest of a large list and reports its problems.
    mutating func readRest(_ body: (WebURL) throws -> Void) throws {
        guard var (urls, reader) = rest.take() else { return }
        while let url = urls.popFirst() { try body(url) }
        do {
            while let url = try reader.next() { try body(url) }
        } catch let error as TextFileError {
            throw Ending(Ending.wrongUse, "--from \(error)")
        }
        report(reader)
    }

    private mutating func read(_ path: String, bytesMax: Int) throws {
        var reader: SeedReader
        var listed: [WebURL] = []
        do {
            reader = try SeedReader(try open(path, bytesMax: bytesMax))
            while listed.count <= Self.inMemoryCountMax, let url = try reader.next() { listed.append(url) }
        } catch {
            throw Ending(Ending.wrongUse, "--from \(error)")
        }
        guard listed.count <= Self.inMemoryCountMax else {
            urls.append(listed[0])
            rest = (listed.dropFirst(), reader)
            return
        }
        urls += listed
        // One bad line of many must not cost the others; a list of nothing else is wrong use.
        if urls.isEmpty, let first = reader.problems.first {
            throw Ending(Ending.wrongUse, "\(name), \(first)")
        }
        report(reader)
        if listed.isEmpty { Terminal.printError("mocra: \(name) contains no URLs") }
    }

    private func open(_ path: String, bytesMax: Int) throws -> TextReader {
        if path == "-" { return TextReader(descriptor: STDIN_FILENO, name: name, bytesMax: bytesMax) }
        guard let copy = try RemoteFiles.open(path, bytesMax: bytesMax) else {
            return try TextReader(path: path, bytesMax: bytesMax)
        }
        lseek(copy.number, 0, SEEK_SET)
        let descriptor = withExtendedLifetime(copy) { fcntl(copy.number, F_DUPFD_CLOEXEC, 0) }
        return TextReader(descriptor: descriptor, name: name, bytesMax: bytesMax, closesDescriptor: true)
    }

    private func report(_ reader: SeedReader) {
        for warning in reader.warnings { Terminal.printError("mocra: \(name): \(warning)") }
        for problem in reader.problems { Terminal.printError("mocra: \(name), \(problem); skipped") }
    }
}
