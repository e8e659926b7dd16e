import FoundationEssentials
import MocraFastPath

/// Begins or resumes a run's passes over the history of its modules.
struct HistoryOpening {
    private let context: FeatureContext
    private let runStore: FeatureStore
    private let options: RunOptions
    private let configuration: EngineConfiguration
    private(set) var warnings: [CrawlWarning] = []
    /// These apply once a page was not modified, since any other page gets its file again.
    private(set) var lostFiles: [CrawlWarning] = []

    init(_ context: FeatureContext, _ runStore: FeatureStore, _ options: RunOptions) {
        self.context = context
        self.runStore = runStore
        self.options = options
        configuration = context.plan.configuration
    }

    /// The store that a run's rows are a part of.
    static func database(of runStore: FeatureStore) -> any Store {
        (runStore.rows as? RunStore)?.host.rows ?? runStore.rows
    }

    static func keys(of module: CompiledModule, _ runStore: FeatureStore, _ options: RunOptions)
        -> HistoryKeys
    {
        let root = (runStore.rows as? RunStore)?.host.ownKeyPrefix ?? []
        let account: String = options.history.account
        return options.history.name.map { JobHistory.keys(root: root, account: account, name: $0) }
            ?? HistoryKeys(root: root, account: account, module: module.name)
    }

    /// The run's stored counts, by partition.
    func counts() throws(StoreError) -> [Int: ChangeCounts] {
        let store = runStore.rows
        var rows: [Int: [UInt8]] = [:]
        try store.scanMeta(ChangeCountsRow.name) { key, value in
            let partition = Int(
                String(decoding: key.dropFirst(ChangeCountsRow.name.count + 1), as: UTF8.self))
            rows[partition ?? -1] = unsafe value.withUnsafeBytes { unsafe Array($0) }
            return true
        }
        var counts: [Int: ChangeCounts] = [:]
        for (partition, row) in rows { counts[partition] = try ChangeCountsRow.read(row, in: store).counts }
        return counts
    }

    /// Nil for a module that does not track changes.
    mutating func pass(of module: CompiledModule) async throws(StoreError) -> HistoryPass? {
        guard module.changes != nil else { return nil }
        let (store, account) = (runStore.rows, options.history.account)
        let keys = Self.keys(of: module, runStore, options)
        let reader = HistoryReader(store: Self.database(of: runStore), keys: keys)
        var header: HistoryHeader = try reader.row(keys.header) ?? HistoryHeader()
        let (lastStamp, definition) = (header.stamp, definition(of: module))
        if lastStamp != 0, header.definition != definition {
            warnings.append(.definitionChanged(module: module.name))
        }

        var own: PassRow?
        if let bytes = try store.value(.meta, PassRow.key(module: module.name)) {
            own = try PassRow.read(bytes, in: store)
        }
        let isResumed = own?.stamp == lastStamp
        if !isResumed {
            if lastStamp != 0 { context.marks.insert(RunMarks.laterPass) }
            header.beginPass(at: WallClockInstant.now().milliseconds)
            own = PassRow(prefix: keys.prefix, stamp: header.stamp, wasOvertaken: own != nil)
            if options.lease != nil, !context.isShard,
                await isElsewhere(keys, lastStamp, next: header.stamp)
            {
                warnings.append(.historyElsewhere(module: module.name))
                header.undelivered = [1...header.stamp - 1]
            }
        }
        (header.isOpen, header.definition) = (true, definition)
        var changes = StoreBatch()
        var restore: RestoreRow? = try reader.row(keys.restore)
        let incarnation = try incarnation()
        if let id = incarnation?.id, id != restore?.incarnation {
            let row = beginIncarnation(id, &header, of: module, isResumed: isResumed, isEmpty: lastStamp == 0)
            changes.put(HistoryKeys.table, keys.restore, row.bytes)
            restore = row
        }
        if let end = options.history.lostUntilMs, end >= header.stamp,
            !header.undelivered.contains(header.stamp...end)
        {
            header.undelivered.append(header.stamp...end)
        }
        changes.put(HistoryKeys.table, keys.header, header.bytes)
        let coverage = try coverage(of: module, reader, header, isFirst: lastStamp == 0, isResumed: isResumed)
        changes.put(HistoryKeys.table, keys.coverage, coverage.bytes)
        try await runStore.write { [changes, row = own?.bytes ?? []] batch in
            batch.append(unprefixed: changes)
            batch.put(.meta, PassRow.key(module: module.name), row)
        }
        var pass = HistoryPass(
            module, account: account, reader, header, scope: scope(of: module),
            isPartial: own?.wasOvertaken == true || module.taskStep != nil,
            confirmsRemovals: options.history.confirmsRemovals, restoredAt: restore?.openedAt ?? 0,
            writer: tableWriter(of: module, restoredAtMs: incarnation?.restoredAtMs ?? 0))
        pass.isFirst = lastStamp == 0 && pass.revisits == nil
        pass.filesByTime = pass.revisits != nil && context.isShard && options.history.commandVersion < 10
        applyRules(of: module, to: &pass, lacksFiles: coverage.lacksFiles)
        try await PassPlanner(context: context, store: runStore, options: options)
            .plan(&pass, isBehind: coverage.isBehind)
        return pass
    }

    /// Tells the pass which links and pages this run wants.
    private func applyRules(of module: CompiledModule, to pass: inout HistoryPass, lacksFiles: Bool) {
        pass.actionRule = actionRule(of: module)
        if module.listsPages { pass.actionLinks = context.actionLinks }
        if let index = context.modules.firstIndex(where: { $0 === module }) {
            pass.wantsDocuments = context.wantsDocuments(module: index)
            pass.keepsTexts = context.dropsCopies(module: index)
        }
        pass.markdown = options.outputDirectories.first.map(MarkdownDirectory.init)
        pass.needsAllPages = pass.wantsDocuments && (lacksFiles || module.changes?.writesUnchanged == true)
        let profile = configuration.frontier.profile
        pass.linkScope =
            "\(pass.scope) \(pass.actionRule) \(module.scope.definition) \(profile)"[...].stableHash
    }

    private func actionRule(of module: CompiledModule) -> UInt64 {
        let freed: [String] = configuration.frontier.followedActions
        let isMember: Bool =
            context.modules.firstIndex { $0 === module }.map(context.credentials.areUsed) == true
        // The number is that of the rules. Links that were stored under earlier ones must be judged again.
        return isMember || !freed.isEmpty ? HistoryKeys.hash("actions 2 \(isMember) \(freed)").low : 0
    }

    /// Warns about each upsert table or directory that lacks the items of earlier passes.
    private mutating func coverage(
        of module: CompiledModule, _ reader: HistoryReader, _ header: HistoryHeader, isFirst: Bool,
        isResumed: Bool
    ) throws(StoreError) -> CoverageRow {
        let tables = runStore.outbox.upsertTables
        var row: CoverageRow =
            try reader.row(reader.keys.coverage) ?? CoverageRow(tables: tables.map(CoverageRow.name))
        let filled = exchange(&row.tables, with: [])
        let repeatsAll = isFirst || !isResumed && header.undelivered == [1...max(1, header.stamp - 1)]
        for table in tables {
            let name = CoverageRow.name(of: table)
            let exists = (table as? any DatabaseFileSink)?.databasePath.map(OutputFiles.exists) ?? true
            if repeatsAll || filled.contains(name) && (exists || isResumed) {
                row.tables.append(name)
            } else if module.changes?.writesUnchanged != true {
                warnings.append(
                    CrawlWarning(
                        CrawlWarning.outputIncompleteCode, subject: SinkNames.subject(of: table.name),
                        cause: "the table has missed earlier passes, and this one writes only changes",
                        remedy: "run one pass with --write-unchanged, or a module's write_unchanged"))
            }
        }
        for directory in options.outputDirectories where !isFirst {
            if !MarkdownFile.exists(below: directory) { row.lacksFiles = true }
            guard row.lacksFiles else { continue }
            lostFiles.append(
                CrawlWarning(
                    CrawlWarning.outputIncompleteCode, subject: directory,
                    cause: "the files of earlier passes are gone, and pages that were not modified get none",
                    remedy: "run one pass with --write-unchanged"))
        }
        return row
    }

    private func tableWriter(of module: CompiledModule, restoredAtMs: Int64) -> TableWriter? {
        guard !runStore.outbox.upsertTables.isEmpty, configuration.channel.backend == .rocksdb else {
            return nil
        }
        // RocksDB's random id of the store is in the backups of every release. It need not be decrypted.
        let path = Self.database(of: runStore).path + "/IDENTITY"
        guard let file = FileManager.default.contents(atPath: path), !file.isEmpty else { return nil }
        let store = [UInt8](file)
        // A credential changes with the session, and its hash must not be in a table.
        let headers: [String] = module.headers.map {
            Redirects.isBoundToOrigin($0.name.lowercased()) ? $0.name : "\($0.name): \($0.value)"
        }
        let parts: [String] =
            [options.history.account, options.history.name ?? module.name, "\(scope(of: module))"]
            + headers.sorted()
        let crawl = Array(parts.joined(separator: "\0").utf8)
        return TableWriter(
            crawl: String(ContentHash(of: crawl.span).description.suffix(32)),
            store: String(ContentHash(of: store.span).description.suffix(16)), restoredAtMs: restoredAtMs,
            adoptsRows: options.history.adoptsRows)
    }

    /// Nil unless the history may come from a backup. A shard's history is in its journal.
    private func incarnation() throws(StoreError) -> Incarnation? {
        guard !context.isShard, configuration.channel.backend == .rocksdb else { return nil }
        return try Incarnation(in: options.dataRoot ?? configuration.node.dataDirectory)
    }

    /// Handles a history that may have been restored from a backup. The sinks may have received later
    /// changes, so earlier items count as undelivered unless all sinks are inside the data directory.
    private mutating func beginIncarnation(
        _ id: String, _ header: inout HistoryHeader, of module: CompiledModule, isResumed: Bool, isEmpty: Bool
    ) -> RestoreRow {
        // A resumed pass has read some pages already, so the next pass has to write them again.
        let openedAt = isResumed ? max(WallClockInstant.now().milliseconds, header.stamp + 1) : header.stamp
        if !isEmpty {
            let repeatsItems = !runStore.outbox.writesOnlyInside
            if repeatsItems { header.undelivered = [1...openedAt - 1] }
            warnings.append(.historyRestored(module: module.name, repeatsItems: repeatsItems))
        }
        return RestoreRow(incarnation: id, openedAt: openedAt)
    }

    /// A digest of what turns a response into items and links.
    private func definition(of module: CompiledModule) -> UInt64 {
        let parts: [String] = [
            "\(module.version)", module.definition, "\(configuration.download.render)",
            (module.robots ?? configuration.politeness.robots).rawValue, "\(context.plan.recordsResponses)",
            "\(module.changes?.writesUnchanged == true)",
        ]
        let purposes = module.purposes(under: configuration.usage).map(\.rawValue)
        return HistoryKeys.hash((parts + purposes).joined(separator: "\0")).low
    }

    private func scope(of module: CompiledModule) -> UInt64 {
        let frontier = configuration.frontier
        let limits =
            "\(definition(of: module)) \(frontier.maxDepth ?? -1) \(frontier.include) \(frontier.exclude)"
        var digest = HistoryKeys.hash(limits).low
        for url in module.taskRules.seeds?() ?? [] { digest &+= url.fingerprint.low }
        for file in module.taskRules.streamedSeeds?.files ?? [] where !module.listsPages {
            // The feed reports a file that cannot be read.
            try? file.forEach { digest &+= $0.fingerprint.low }
        }
        return digest
    }

    /// Whether the cluster's last pass over this history ran on another node, or that cannot be known.
    private func isElsewhere(_ keys: HistoryKeys, _ lastStamp: Int64, next: Int64) async -> Bool {
        guard !context.plan.cache.shared.isLocal else { return lastStamp == 0 }
        let key = "mocra/history/\(URLFingerprint(keys.prefix.span).low)"
        do throws(SharedCacheError) {
            let known = try await context.plan.cache.shared.string(key)
            try await context.plan.cache.shared.set(key, "\(next)", ttl: .never)
            return known != nil && known != "\(lastStamp)"
        } catch {
            return true
        }
    }
}
