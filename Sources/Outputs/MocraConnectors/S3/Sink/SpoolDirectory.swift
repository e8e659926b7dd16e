internal import FoundationEssentials
internal import Glibc
internal import MocraConfiguration
internal import MocraFastPath

/// A sink's directory, with the parts that are not uploaded yet. Its calls block.
///
/// ```
/// names.json      the run's `PartNames`
/// format.json     what all parts must have in common, such as columns
/// verified        exists once the server has accepted the destination
/// uploaded.jsonl  one `Manifest.Part` for each uploaded part
/// unfinished.json the multipart uploads that are neither completed nor aborted
/// ```
struct SpoolDirectory: Sendable {
    static let namesFile = "names.json"
    static let formatFile = "format.json"
    static let verifiedFile = "verified"
    static let unfinishedFile: String = "unfinished.json"
    private static let prefix = SinkContext.spoolPrefix
    private static let blockBytes = 1 << 20
    private static let ledgerFile = "uploaded.jsonl"

    let path: String
    /// Whether a later process can resume from it.
    let isPersistent: Bool

    /// Creates a temporary directory if the run has none.
    init(in runDirectory: String?, for sinkName: String) throws(SinkError) {
        isPersistent = runDirectory != nil
        if let runDirectory {
            let hash = ContentHash(bytes: Array(sinkName.utf8)).description.prefix(16)
            path = "\(runDirectory)/\(Self.prefix)\(hash)"
        } else {
            do throws(FileDescriptor.Failure) {
                path = try TemporaryFiles.directory()
            } catch {
                throw .cannotOpen(path: TemporaryFiles.parent, reason: error.reason)
            }
        }
    }

    private init(existing path: String) { (self.path, isPersistent) = (path, true) }

    /// Throws if a run has waiting parts for a URL that none of its sinks has any more.
    static func requireNoAbandonedParts(in runDirectory: String, targets: [String]) throws(SinkError) {
        for entry in try SpoolDirectory(existing: runDirectory).files() where entry.hasPrefix(prefix) {
            let spool = SpoolDirectory(existing: "\(runDirectory)/\(entry)")
            guard let names = try spool.read(PartNames.self, from: namesFile), !targets.contains(names.target)
            else { continue }
            let files = try spool.files()
            // The engine keeps the items until the destination is verified.
            let hasItems =
                files.contains(verifiedFile) && files.contains { $0.hasSuffix(ItemSpool.fileSuffix) }
            guard hasItems || files.contains(where: { names.part(named: $0) != nil }) else { continue }
            throw .refused(
                place: names.target,
                reason: "parts are waiting for this URL, which no sink has any more: add it again, or move"
                    + " \(spool.path) elsewhere to continue without them")
        }
    }

    func path(of name: String) -> String { "\(path)/\(name)" }

    func files() throws(SinkError) -> [String] {
        guard FileManager.default.fileExists(atPath: path) else { return [] }
        do {
            return try FileManager.default.contentsOfDirectory(atPath: path)
        } catch {
            throw .cannotOpen(path: path, reason: "the directory cannot be listed")
        }
    }

    /// Makes the directory exist and be empty, except for the list of uploads to abort.
    func clear() throws(SinkError) {
        for name in try files() where name != Self.unfinishedFile { try remove(name) }
        try access("") { _ throws(FileDescriptor.Failure) in try DurableFile.makeDirectories(path) }
    }

    func remove(_ name: String) throws(SinkError) {
        try access(name) { path throws(FileDescriptor.Failure) in
            guard unsafe unlink(path) == 0 || errno == ENOENT else { throw FileDescriptor.Failure(errno) }
        }
    }

    /// Gives the waiting WARC parts the names that `names` has for them. Opening a part rebuilds its index.
    func renameParts(to names: PartNames) throws(SinkError) {
        for old in try files() {
            guard let new = names.part(named: old).map(names.name), new != old else { continue }
            try remove(WARCFiles.indexPath(old))
            try access(old) { source throws(FileDescriptor.Failure) in
                guard unsafe rename(source, path(of: new)) == 0 else { throw FileDescriptor.Failure(errno) }
            }
        }
    }

    func removeIfTemporary() {
        // A leftover in the temporary directory does not affect the output.
        if !isPersistent { try? FileManager.default.removeItem(atPath: path) }
    }

    /// Runs `body` with the path of a file, and reports its failure as the sink's.
    func access<Value>(_ name: String, _ body: (String) throws(FileDescriptor.Failure) -> Value)
        throws(SinkError) -> Value
    {
        do throws(FileDescriptor.Failure) {
            return try body(path(of: name))
        } catch {
            if [ENOSPC, EDQUOT, EFBIG].contains(error.code) { throw .diskFull(path: path(of: name)) }
            throw .cannotWrite(path: path(of: name), reason: error.reason)
        }
    }

    /// Makes the names of new files durable.
    func sync() throws(SinkError) {
        try access("") { path throws(FileDescriptor.Failure) in
            try FileDescriptor(path, flags: O_RDONLY | O_DIRECTORY).sync()
        }
    }

    /// Passes the file to `body` in blocks of whole lines, and returns the number of lines.
    func forEachBlock(of source: String, _ body: ([UInt8]) throws(SinkError) -> Void) throws(SinkError) -> Int
    {
        let file = try access(source) { path throws(FileDescriptor.Failure) in
            try FileDescriptor(path, flags: O_RDONLY)
        }
        var offset = 0
        var count = 0
        var rest = [UInt8]()
        while true {
            let block = try access(source) { _ throws(FileDescriptor.Failure) in
                try file.read(from: offset, bytesMax: Self.blockBytes)
            }
            if block.isEmpty { return count }
            offset += block.count
            let (lines, end) = Self.lineEnds(in: block)
            count += lines
            rest += block[..<end]
            if lines > 0 { try body(exchange(&rest, with: [])) }
            rest += block[end...]
        }
    }

    /// The number of line feeds, and the position after the last.
    private static func lineEnds(in block: [UInt8]) -> (count: Int, end: Int) {
        unsafe block.withUnsafeBytes { bytes in
            guard let start = bytes.baseAddress else { return (0, 0) }
            var (count, end) = (0, 0)
            while let found = unsafe memchr(start + end, 0x0A, bytes.count - end) {
                (count, end) = (count + 1, unsafe start.distance(to: UnsafeRawPointer(found)) + 1)
            }
            return (count, end)
        }
    }

    // MARK: State

    /// Nil if the file is missing.
    func read<Value: Decodable>(_ type: Value.Type, from name: String) throws(SinkError) -> Value? {
        guard FileManager.default.fileExists(atPath: path(of: name)) else { return nil }
        let bytes = try access(name) { path throws(FileDescriptor.Failure) in
            try FileDescriptor(path, flags: O_RDONLY).read(bytesMax: .max)
        }
        return try decode(bytes[...], in: name) as Value
    }

    func write(_ value: some Encodable, to name: String) throws(SinkError) {
        try access(name) { path throws(FileDescriptor.Failure) in
            try DurableFile.replace(path, value.jsonLine, durably: isPersistent)
        }
    }

    /// The uploaded parts. Cuts off a line that a crash left incomplete.
    func ledger() throws(SinkError) -> [Manifest.Part] {
        let lines = try access(Self.ledgerFile) { path throws(FileDescriptor.Failure) in
            let file = try FileDescriptor(path, flags: O_RDWR | O_CREAT)
            let bytes = try file.read(bytesMax: .max)
            let end = bytes.lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
            try file.truncate(to: end)
            return bytes[..<end].split(separator: UInt8(ascii: "\n"))
        }
        return try lines.map { line throws(SinkError) in try decode(line, in: Self.ledgerFile) }
    }

    func record(_ part: Manifest.Part) throws(SinkError) {
        try access(Self.ledgerFile) { path throws(FileDescriptor.Failure) in
            let file = try FileDescriptor(path, flags: O_WRONLY | O_CREAT | O_APPEND)
            try file.write(part.jsonLine)
            if isPersistent { try file.sync() }
        }
        if isPersistent { try sync() }
    }

    private func decode<Value: Decodable>(_ bytes: ArraySlice<UInt8>, in name: String) throws(SinkError)
        -> Value
    {
        guard let value = try? JSONDecoder().decode(Value.self, from: Data(bytes)) else {
            throw .cannotOpen(path: path(of: name), reason: "the file is damaged")
        }
        return value
    }
}
