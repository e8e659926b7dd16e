/// What a run knows about one of its outputs.
///
/// ```
/// meta row "output/" | name: format | is an archive | items | missed | 1 + absent since, or 0 | whole digest
///                            | boot | state directory | for files: the `FileEnd`
/// meta row "earlier/" | name: the same, for an archive or a rotated output of an earlier pass
/// meta row "part/" | name | 0 | number (4 bytes): 1 + items, or 0 | bytes
/// ```
package struct OutputRecord: Sendable {
    private static let partPrefix: String = "part"
    private static let prefix: String = "output"
    private static let earlierPrefix: String = "earlier"

    /// An archive misses pages, where another output misses items.
    var isArchive: Bool = false
    /// The items that it has received.
    var items: Int = 0
    /// How much of the run it will never get.
    var missed: Int = 0
    /// How far the run was when it went on without the output.
    var absentSince: Int?
    /// Identifies a whole file that the run may write again: an earlier crawl's until it is replaced, and
    /// then a Parquet file that the run has finished.
    var wholeDigest: UInt64 = 0
    /// Identifies the machine's boot if a power cut can leave the store behind the files, and is 0 otherwise.
    var boot: UInt64 = 0
    /// The absolute path of the state directory, from which the output's relative place follows.
    var home: String = ""
    var end: FileEnd?

    /// As `DatabaseFileSink.databasePosition`, or 0 if an earlier version stored none. A database is never
    /// written again as a whole, so this shares the place of `wholeDigest`.
    var databasePosition: Int {
        get { Int(clamping: wholeDigest) }
        set { wholeDigest = UInt64(newValue) }
    }

    init(isArchive: Bool) { self.isArchive = isArchive }

    static func key(_ name: String) -> [UInt8] { Array("\(prefix)/\(name)".utf8) }

    /// By the names under which they are stored.
    static func all(in store: any Store) throws(StoreError) -> [String: OutputRecord] {
        try all(in: store, under: prefix)
    }

    static func ofEarlierPasses(in store: any Store) throws(StoreError) -> [String: OutputRecord] {
        try all(in: store, under: earlierPrefix)
    }

    /// Keeps what the next pass needs to continue an archive or a rotated output, wherever its parts are by
    /// then. Only an archive is remembered through passes without it, since dated names would pile up.
    package static func keepForNextPass(of store: any Store, _ batch: inout StoreBatch) throws(StoreError) {
        let parts = try parts(in: store)
        let last = try all(in: store)
        let records = try ofEarlierPasses(in: store)
            .filter { $1.isArchive || last.isEmpty || last[$0] != nil }
            .merging(last) { $1.end == nil ? $0 : $1 }
        for (name, record) in records where record.isArchive || record.end?.number ?? 0 > 0 {
            batch.put(.meta, Array("\(earlierPrefix)/\(name)".utf8), record.bytes)
            for part in parts[name] ?? [] { put(part, name, &batch) }
        }
    }

    /// The output's name if it has moved with the state directory to `newHome`.
    func movedName(_ name: String, to newHome: String) -> String? {
        let type = String(name.prefix { $0 != ":" }) + ":"
        let path = Relocation(from: home, to: newHome)?.path(for: String(name.dropFirst(type.count)))
        return path.map { type + $0 }
    }

    private static func all(in store: any Store, under prefix: String) throws(StoreError) -> [String: Self] {
        var records: [String: OutputRecord] = [:]
        try store.scanMeta(prefix) { key, value throws(RowError) in
            records[String(decoding: key.dropFirst(prefix.count + 1), as: UTF8.self)] = try OutputRecord(
                value)
            return true
        }
        return records
    }

    private init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        guard try reader.byte() == 1 else { throw RowError(reason: "an unknown format", offset: 0) }
        isArchive = try reader.byte() != 0
        items = Int(clamping: try reader.number())
        missed = Int(clamping: try reader.number())
        absentSince = try Self.optional(&reader)
        wholeDigest = try reader.number()
        boot = try reader.number()
        home = try reader.text()
        guard !reader.isAtEnd else { return }
        var end = FileEnd(number: try reader.count(), length: Int(clamping: try reader.number()))
        end.digest = try reader.number()
        end.items = try Self.optional(&reader)
        end.columns = try reader.blob()
        if !reader.isAtEnd {
            end.index = IndexCheckpoint(
                length: Int(clamping: try reader.number()), digest: try reader.number(),
                archiveLength: Int(clamping: try reader.number()))
        }
        self.end = end
    }

    var bytes: [UInt8] {
        var writer = RowWriter()
        writer.byte(1)
        writer.byte(isArchive ? 1 : 0)
        for number in [items, missed, 1 + (absentSince ?? -1)] { writer.number(number) }
        writer.number(wholeDigest)
        writer.number(boot)
        writer.text(home)
        guard let end else { return writer.bytes }
        writer.number(end.number)
        writer.number(end.length)
        writer.number(end.digest)
        writer.number(1 + (end.items ?? -1))
        writer.blob(end.columns)
        guard let index = end.index else { return writer.bytes }
        writer.number(index.length)
        writer.number(index.digest)
        writer.number(index.archiveLength)
        return writer.bytes
    }

    private static func optional(_ reader: inout RowReader) throws(RowError) -> Int? {
        let number = try reader.number()
        return number == 0 ? nil : Int(clamping: number - 1)
    }

    // MARK: Finished parts

    static func key(of part: FinishedPart, _ name: String) -> [UInt8] {
        var writer = RowWriter()
        writer.sortable(UInt32(clamping: part.number))
        return Array("\(partPrefix)/\(name)\0".utf8) + writer.bytes
    }

    static func put(_ part: FinishedPart, _ name: String, _ batch: inout StoreBatch) {
        var writer = RowWriter()
        writer.number(1 + (part.items ?? -1))
        writer.number(part.bytes)
        batch.put(.meta, key(of: part, name), writer.bytes)
    }

    /// By the names of their outputs.
    static func parts(in store: any Store) throws(StoreError) -> [String: [FinishedPart]] {
        var parts: [String: [FinishedPart]] = [:]
        try store.scanMeta(partPrefix) { key, value throws(RowError) in
            var reader = RowReader(value)
            let name = String(decoding: key.dropFirst(partPrefix.count + 1).dropLast(5), as: UTF8.self)
            let number = key.suffix(4).reduce(0) { $0 << 8 | Int($1) }
            let items = try optional(&reader)
            let bytes = Int(clamping: try reader.number())
            parts[name, default: []].append(FinishedPart(number: number, items: items, bytes: bytes))
            return true
        }
        return parts
    }
}
