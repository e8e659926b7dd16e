import MocraFastPath

/// Compares a run's sinks with their records at a start, before any of them changes a byte.
struct OutputCheck {
    private static let boot: UInt64 = {
        let id = (try? SmallFile.read("/proc/sys/kernel/random/boot_id")) ?? []
        return URLFingerprint(id.span).low | 1
    }()

    /// By name, as the run continues with them.
    private(set) var records: [String: OutputRecord] = [:]
    /// The sinks' positions, under their present names.
    private(set) var position: Outbox.Position
    /// Renames and deletes rows.
    private(set) var changes: StoreBatch = StoreBatch()
    /// The archives that no longer have what earlier passes wrote.
    private(set) var restartedArchives: [String] = []
    /// The outputs whose open file was gone, and which start again.
    private(set) var restartedOutputs: [String] = []
    /// The rotated outputs that have neither their manifest nor their last finished part.
    private(set) var lostParts: [String] = []
    let sinks: [(name: String, sink: any Sink)]
    private var parts: [String: [FinishedPart]] = [:]
    private var earlier: [String: OutputRecord] = [:]
    private let opening: RunOpening
    private let home: String
    private let boot: UInt64
    /// Whether a backup or a copy may have taken the files in the directory later than the store.
    let ownFilesMayBeAhead: Bool
    /// A stream amends its results after they were stored.
    private let amendsItems: Bool

    init(
        _ sinks: [any Sink], _ opening: RunOpening, _ names: SinkNames, isOnNode: Bool, isStoreAsync: Bool,
        amendsItems: Bool
    ) throws(StoreError) {
        let store = opening.store
        self.opening = opening
        position = opening.outbox
        self.sinks = zip(names.names(of: sinks), sinks).map { ($0, $1) }
        home = isOnNode ? "" : FilePaths.resolved(FilePaths.folder(of: store.path)) ?? ""
        boot = isStoreAsync ? Self.boot : 0
        ownFilesMayBeAhead = isOnNode || OutputFiles.exists(home + "/" + Incarnation.fileName)
        self.amendsItems = amendsItems
        if !opening.isNew { records = try OutputRecord.all(in: store) }
        // The passes of a command share their parts.
        if !opening.isNew || !isOnNode { parts = try OutputRecord.parts(in: store) }
        if records.isEmpty, !isOnNode { earlier = try OutputRecord.ofEarlierPasses(in: store) }
    }

    /// Errors: `sink` if an output has changed, or `store`.
    ///
    /// - Parameter restarts: Whether an output whose open file is gone or empty starts again.
    mutating func run(restarts: Bool) throws(EngineError) {
        var pending: [(sequence: UInt64, items: ItemBatch)] = []
        do throws(StoreError) {
            if !opening.isNew { try opening.forEachItem { pending.append(($0, $1)) } }
        } catch {
            throw .store(error)
        }
        let hasRecords = !records.isEmpty
        findMovedOutputs()
        continueEarlierPasses()
        for (name, sink) in sinks {
            let sequence = position.sinks[name]?.sequence ?? 0
            let waiting = pending.filter { $0.sequence > sequence }.map(\.items)
            var record = records[name] ?? OutputRecord(isArchive: sink is any ArchiveSink)
            do throws(SinkError) {
                if restarts { try restartIfGone(sink, name, &record) }
                try check(sink, name, &record, waiting)
            } catch {
                throw .sink(error)
            }
            // Earlier versions stored nothing about archives.
            let isNew = records[name] == nil && (record.isArchive ? hasRecords : position.sinks[name] == nil)
            if let since = record.absentSince.take() ?? (isNew ? 0 : nil) {
                record.missed += max(0, passed(by: record, waiting: waiting) - since)
            }
            record.home = home
            record.boot = boot
            records[name] = record
        }
        for name in absentNames where records[name]?.absentSince == nil {
            var record = records[name] ?? OutputRecord(isArchive: false)
            let waiting = pending.filter { $0.sequence > position.sinks[name]?.sequence ?? 0 }.map(\.items)
            record.absentSince = passed(by: record, waiting: waiting)
            records[name] = record
        }
    }

    var databases: [(String, any DatabaseFileSink)] {
        sinks.compactMap { name, sink in
            (sink as? any DatabaseFileSink).flatMap { $0.databasePath == nil ? nil : (name, $0) }
        }
    }

    /// Compares each database file with its position. Call it after `run`.
    mutating func checkDatabases(restarts: Bool) async throws(EngineError) {
        for (name, database) in databases {
            let missing = await database.missingItems(
                of: opening.run, at: records[name]?.databasePosition ?? 0)
            records[name]?.databasePosition = database.databasePosition
            guard missing > 0, !restartedOutputs.contains(name) else { continue }
            guard restarts else {
                throw .sink(
                    .refused(
                        place: (database.databasePath ?? name).debugDescription,
                        reason:
                            "it lacks the last \(HumanText.count(missing, "row")) that the crawl wrote:"
                            + " restore it together with its -wal file"))
            }
            restartedOutputs.append(name)
        }
    }

    private var absentNames: [String] {
        Set(records.keys).union(position.sinks.keys).subtracting(sinks.map(\.name) + [NoSink().name]).sorted()
    }

    /// How much of the run an output can no longer get.
    private func passed(by record: OutputRecord, waiting: [ItemBatch]) -> Int {
        let counters = opening.counts.counters
        return record.isArchive
            ? counters.pages : max(0, counters.items - waiting.reduce(0) { $0 + $1.count })
    }

    private mutating func check(
        _ sink: any Sink, _ name: String, _ record: inout OutputRecord, _ waiting: [ItemBatch]
    )
        throws(SinkError)
    {
        if sink is any DatabaseFileSink, let path = lostFile(of: sink, record) {
            throw .refused(
                place: path.debugDescription,
                reason:
                    "it is gone, with the \(record.items) rows already written: restore it, or resume with"
                    + " another output")
        }
        guard let sink = sink as? any FileSink else { return }
        let files = sink.files
        var isRecorded = records[name] != nil
        if let end = endWithoutRecord(of: name, files, record) {
            record.end = end
            isRecorded = false
        }
        files.assign(to: "\(opening.run)", end: record.end, parts: parts[name] ?? [])
        guard let end = record.end else {
            if files.isAppending {
                if !isRecorded, !position.sinks.isEmpty { try checkAdded(files, name) }
                if !record.isArchive { try continueOpenPart(of: files, name) }
                record.wholeDigest = try ExistingFile(files.path(files.firstNumber())).digest()
                return
            }
            let digest = try ExistingFile(files.path(files.numbered?.numbers().last ?? 1)).digest()
            // The run has already deleted some of the earlier parts if the manifest is its own.
            guard !isRecorded || digest == 0 || digest == record.wholeDigest || files.manifestRun == files.run
            else {
                throw .foreign(files.place)
            }
            record.wholeDigest = digest
            return
        }
        let isOwnFile = name.contains(":./") || name.contains(":~/")
        let mayBeAhead =
            isOwnFile && ownFilesMayBeAhead || ![0, Self.boot].contains(record.boot)
            || amendsItems && !waiting.isEmpty
        try files.requireOwnManifest()
        if let last = parts[name]?.last, !restartedOutputs.contains(name),
            !([files.path(last.number)] + PartManifest.paths(of: files.path)).contains(
                where: OutputFiles.exists)
        {
            lostParts.append(name)
        }
        try sink.check(
            OutputClaim(end: end, wholeDigest: isRecorded ? record.wholeDigest : nil, mayBeAhead: mayBeAhead)
            {
                waiting.flatMap(Self.lines)
            })
        if !isRecorded { record.wholeDigest = try ExistingFile(files.path(end.number)).digest() }
    }

    /// A resume appends to an output that is new to it.
    private func checkAdded(_ files: OutputFiles, _ name: String) throws(SinkError) {
        // The content of a file can select its sink's type.
        let known = absentNames.flatMap { [$0, records[$0]?.movedName($0, to: home) ?? $0] }
        if known.map(SinkNames.subject).contains(SinkNames.subject(of: name)),
            try ExistingFile(files.path(1)).size > 0, !known.contains(name)
        {
            throw .foreign(files.place)
        }
        if parts[name] == nil { try files.requireOwnManifest() }
        try files.requireOpenEnd()
    }

    /// The items as a file gets them.
    private static func lines(of items: ItemBatch) -> [[UInt8]] {
        let isChange = items.source?.page == ItemBatch.Source.changes
        let lines = (isChange ? ChangeItem.droppingSources(of: items) : items).lines
        return lines.split(separator: UInt8(ascii: "\n")).map { Array($0) + [UInt8(ascii: "\n")] }
    }

    // MARK: Restarts

    /// The path of an output's open file, if that had content and is now gone or empty.
    private func lostFile(of sink: any Sink, _ record: OutputRecord) -> String? {
        if let path = (sink as? any DatabaseFileSink)?.databasePath {
            return record.items > 0 && !ExistingFile.hasContent(path) ? path : nil
        }
        guard let files = (sink as? any FileSink)?.files, let end = record.end, end.length > 0 else {
            return nil
        }
        let path = files.path(end.number)
        return [path, path + ".partial"].contains(where: ExistingFile.hasContent) ? nil : path
    }

    /// Forgets a lost file. A rotated output goes on with the next part, so that no name is used twice.
    private mutating func restartIfGone(_ sink: any Sink, _ name: String, _ record: inout OutputRecord)
        throws(SinkError)
    {
        let files = (sink as? any FileSink)?.files
        if let files, record.end == nil, let end = endWithoutRecord(of: name, files, record) {
            var known = record
            known.end = end
            if lostFile(of: sink, known) != nil { record = known }
        }
        guard let path = lostFile(of: sink, record) else { return }
        // SQLite and Parquet keep their latest rows beside the file, and a restart would delete those.
        for suffix in ["-wal", ".spool"] where ExistingFile.hasContent(path + suffix) {
            let rest = path + suffix
            throw .refused(
                place: path.debugDescription,
                reason:
                    "\(rest.debugDescription) has the latest rows of the earlier file: move it beside that"
                    + " file, under that file's name plus \(suffix)")
        }
        let index = WARCFiles.indexPath(path)
        if sink is WARCSink, files?.numbered == nil, ExistingFile.hasContent(index) {
            throw .refused(
                place: path.debugDescription,
                reason: "\(index.debugDescription) is the index of the earlier file: move it away too")
        }
        restartedOutputs.append(name)
        record.items = 0
        guard let files, let old = record.end else { return }
        var end = FileEnd(number: files.numbered == nil ? 0 : old.number + 1, length: 0)
        end.columns = old.columns
        record.end = end
        if position.sinks[name]?.position != nil {
            position.sinks[name]?.position = end.position
            changes.put(.meta, Outbox.key, position.bytes)
        }
        guard files.numbered != nil else { return }
        let part =
            files.format == "parquet"
            ? FinishedPart(number: old.number, items: old.length, bytes: 0)
            : FinishedPart(number: old.number, items: old.items, bytes: old.length)
        parts[name, default: []].append(part)
        OutputRecord.put(part, name, &changes)
    }

    // MARK: Moved outputs

    /// Gives a sink without a record that of an absent output, if it has its relative place or its content.
    private mutating func findMovedOutputs() {
        for (name, sink) in sinks where records[name] == nil && position.sinks[name] == nil {
            guard let old = absentNames.first(where: { isSame($0, as: name, sink) }) else { continue }
            records[name] = records.removeValue(forKey: old)
            position.sinks[name] = position.sinks.removeValue(forKey: old)
            moveParts(of: old, to: name)
            changes.delete(.meta, OutputRecord.key(old))
            if position.sinks[name] != nil { changes.put(.meta, Outbox.key, position.bytes) }
        }
    }

    /// - Parameter name: Nil to forget them.
    private mutating func moveParts(of old: String, to name: String?) {
        guard old != name, let moved = parts.removeValue(forKey: old) else { return }
        for part in moved { changes.delete(.meta, OutputRecord.key(of: part, old)) }
        guard let name else { return }
        parts[name] = moved
        for part in moved { OutputRecord.put(part, name, &changes) }
    }

    private func isSame(_ old: String, as name: String, _ sink: any Sink) -> Bool {
        let type = String(old.prefix { $0 != ":" }) + ":"
        guard name.hasPrefix(type) else { return false }
        if records[old]?.movedName(old, to: home) == name { return true }
        let mayHaveMoved = mayHaveMovedWithoutRecord(old, to: name)
        // Closing a database file would release the locks of a node's other runs.
        if let path = (sink as? any DatabaseFileSink)?.databasePath, !home.isEmpty {
            return (mayHaveMoved || !OutputFiles.exists(SinkNames.subject(of: old)))
                && [path, path + "-wal"].contains(where: endsWithOwnRows)
        }
        guard let record = records[old] else { return mayHaveMoved && reachesPosition(of: old, sink) }
        guard let files = (sink as? any FileSink)?.files, let end = record.end,
            (end.number > 0) == (files.numbered != nil)
        else { return false }
        if files.manifestRun == "\(opening.run)" { return true }
        guard end.length > 0, let file = try? ExistingFile(files.path(end.number)), file.size > 0 else {
            return false
        }
        return end.digest == 0 ? (try? file.digest()) == record.wholeDigest : (try? file.require(end)) != nil
    }

    /// Whether the last pages of a database file have an item's id, which begins with the run's.
    private func endsWithOwnRows(_ path: String) -> Bool {
        guard let file = try? ExistingFile(path),
            let bytes = try? file.read(max(0, file.size - (4 << 20))..<file.size)
        else { return false }
        let run = Array("\(opening.run)".utf8)
        return bytes.indices.contains { bytes[$0...].starts(with: run) }
    }

    // MARK: Later passes

    private func earlierRecords(of name: String) -> [String: OutputRecord] {
        earlier.filter { $0 == name || $1.movedName($0, to: home) == name }
    }

    /// A pass that crashed has left an open part, perhaps with a torn end. This pass writes its items again,
    /// and so continues at its last commit. Parquet finds that in its own files.
    private func continueOpenPart(of files: OutputFiles, _ name: String) throws(SinkError) {
        guard files.format != "parquet", let end = earlierRecords(of: name).values.first?.end else { return }
        let number = files.firstNumber()
        let file = try ExistingFile(files.path(number))
        guard file.size > 0 else { return }
        // A first part also stays open if its pass had no items.
        let wasOpen = number == 1 || OutputFiles.exists(PartManifest.paths(of: files.path)[0])
        guard wasOpen, number == end.number, (try? file.require(end)) != nil else {
            return try files.requireOpenEnd()
        }
        files.committed(end)
    }

    /// Gives a new pass's outputs the parts of the earlier passes.
    private mutating func continueEarlierPasses() {
        for (name, sink) in sinks {
            guard let files = (sink as? any FileSink)?.files else { continue }
            let same = earlierRecords(of: name)
            for old in same.keys { moveParts(of: old, to: files.isAppending ? name : nil) }
            let ends = same.values.filter(\.isArchive).compactMap(\.end)
            let isKept = ends.contains { (try? ExistingFile(files.path($0.number)).require($0)) != nil }
            if !ends.isEmpty, !isKept { restartedArchives.append(name) }
        }
    }
}
