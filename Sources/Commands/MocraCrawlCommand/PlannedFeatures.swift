// From a plan's content and file options to what the site module does.
internal import Foundation
internal import Glibc
package import MocraEngine
package import MocraFastPath
internal import MocraWorkers
internal import Synchronization

extension CrawlPlan {
    /// The path of the site index, relative to the state directory.
    static let indexName = "/index"
    /// The indexes of link checks that await their report, by path. Reopening one would replay its log.
    private static let linkIndexes: Mutex<[String: SiteIndex]> = Mutex([:])

    var checksLinks: Bool { files?.checksLinks == true }

    /// Creates the output directories. Nil for a plain crawl.
    ///
    /// - Parameter state: The state directory; nil for a crawl without one.
    /// - Parameter columns: The only fields that anything reads of an item; nil for all.
    package func openFeatures(
        state: String?, canonicalization: URLCanonicalization = .default, columns: [String]? = nil
    ) throws -> SiteFeatures? {
        let comparesBodies = changes != nil && ((select ?? []).isEmpty || content != nil)
        let languages = try languageDetector()
        guard
            content != nil || files != nil || savesFiles || comparesBodies || languages != nil
                || writesLinks == true
        else {
            return nil
        }
        try makeOutputDirectories(isResuming: state.map { CrawlState.exists($0) } ?? false)
        let hasIndex: Bool = checksLinks || content?.dropsDuplicates == true
        let path: String? = hasIndex ? try Self.indexPath(state: state) : nil
        let index: SiteIndex? = path.map(SiteIndex.init)
        if checksLinks, let path { Self.linkIndexes.withLock { $0[path] = index } }
        var siteContent = try content?.content(index: index)
        if let columns { siteContent?.limit(to: columns) }
        return SiteFeatures(
            content: siteContent, saving: try saving(),
            assets: files?.assetKinds ?? [],
            links: checksLinks
                ? index.map { LinkRecorder(index: $0, canonicalization: canonicalization) } : nil,
            comparison: comparesBodies ? try changes?.tracking().rules : nil, languages: languages,
            writesLinks: writesLinks == true)
    }

    private func languageDetector() throws(ExitError) -> LanguageDetector? {
        guard detectsLanguage == true else { return nil }
        do {
            return try LanguageDetector.shared.get()
        } catch {
            throw ExitError(ExitError.wrongUse, "--detect-language: \(error)")
        }
    }

    private func makeOutputDirectories(isResuming: Bool) throws {
        for case (let flag, let path?) in [
            ("--save", files?.directory), ("--markdown-dir", content?.markdownDirectory),
        ] {
            if let store = RemoteFiles.store(for: path) {
                do throws(RemoteFileError) {
                    try store.checkWritable(path)
                } catch {
                    // The first upload waits for the store.
                    if isResuming, error.isTransient { continue }
                    throw ExitError(ExitError.failed, "\(flag) \(error)")
                }
                continue
            }
            do throws(FileDescriptor.Failure) {
                try DurableFile.makeDirectories(path)
                guard unsafe access(path, W_OK) == 0 else { throw FileDescriptor.Failure(errno) }
            } catch {
                throw ExitError(ExitError.disk, "\(flag): \(path) cannot be written (\(error.reason))")
            }
        }
    }

    /// The fields that the options add to items. Refuses options that cannot be combined.
    func featureFields() throws -> [String] {
        _ = try files?.statuses()
        guard !checksLinks || droppedParameters == nil else {
            throw ExitError(ExitError.wrongUse, "--check-links tests each link as it is: omit --drop-param")
        }
        if try languageDetector() != nil, module != nil {
            throw ExitError(
                ExitError.wrongUse,
                "the \(moduleFlag) file defines the items: omit --detect-language, and for an archive use"
                    + " --set download_config.warc_languages=true")
        }
        if writesLinks == true, module != nil {
            throw ExitError(ExitError.wrongUse, "the \(moduleFlag) file defines the items: omit --links")
        }
        guard spider == nil || content == nil && files == nil else {
            throw ExitError(
                ExitError.wrongUse, "the --spider file defines the items: omit the content and file options")
        }
        if module != nil {
            guard content == nil else {
                throw ExitError(
                    ExitError.wrongUse,
                    "the --module file defines the items: declare a field such as text = \"content:markdown\""
                )
            }
            guard files == nil || files == FilePlan(directory: files?.directory) else {
                throw ExitError(
                    ExitError.wrongUse,
                    "the --module file defines the crawl: omit --save-type, --save-match, --assets and"
                        + " --check-links"
                )
            }
            return []
        }
        let names =
            (try saving() == nil ? [] : SavedFile.fieldNames)
            + (shardOutputs.isEmpty ? [] : SavedFile.sampleFieldNames)
            + (detectsLanguage == true ? [SiteFeatures.languageField] : [])
            + (writesLinks == true ? [SiteFeatures.linksField] : [])
            + (try content?.content(index: nil).fieldNames ?? [])
        if let taken = (select ?? []).map(SiteField.name(in:)).first(where: names.contains) {
            let flag =
                [SiteFeatures.languageField: "--detect-language", SiteFeatures.linksField: "--links"][taken]
                ?? (SavedFile.sampleFieldNames.contains(taken) ? "-o FILE.tar" : "--content or --save")
            throw ExitError(ExitError.wrongUse, "--select: \(flag) writes \(taken); choose another name")
        }
        return names + (changes == nil ? [] : ChangeItem.fieldNames)
    }

    /// Refuses to add `--revisit` or `--check-links` on resume, since they would miss the pages crawled so
    /// far. With `--changes`, the next pass finds those.
    func checkResuming(_ earlier: CrawlPlan) throws {
        if changes?.revisit != nil, earlier.hasHistory != true {
            throw ExitError(
                ExitError.wrongUse,
                "--revisit must see every page: resume with --changes and then make a pass, or use --fresh")
        }
        guard checksLinks, !earlier.checksLinks else { return }
        throw ExitError(ExitError.wrongUse, "--check-links must see every page: start again with --fresh")
    }

    /// The result of `--check-links`; nil without that flag, and after an interruption.
    func linkReport(_ summary: RunSummary, state: String?) async throws -> LinkReport? {
        guard checksLinks else { return nil }
        let path: String = try Self.indexPath(state: state)
        let index: SiteIndex =
            Self.linkIndexes.withLock { $0.removeValue(forKey: path) } ?? SiteIndex(path: path)
        guard summary.outcome != .stopped, summary.outcome != .cancelled else {
            await index.close()
            return nil
        }
        let statuses = try files?.statuses() ?? []
        do {
            let run = try state.map { try StoredRun(reading: $0) }
            let report = try await LinkReport.read(index, run: run, accepting: statuses)
            await run?.close()
            await index.close()
            return report
        } catch {
            throw ExitError(ExitError.disk, "--check-links: \(error)")
        }
    }

    private static func indexPath(state: String?) throws -> String {
        // The name `store` makes a backup copy the index consistently, after the crawl's own store.
        try (state ?? TemporaryDirectory.path()) + indexName + "/store"
    }
}

extension LinkReport {
    /// The exit code of a link check. Dead letters do not affect it, because the report covers their URLs.
    func exitCode(after summary: RunSummary) -> Int32 {
        let code = summary.exitCode
        if code == ExitError.failed { return code }
        if brokenCount > 0 || summary.itemsRefused > 0 { return ExitError.deadLetters }
        guard code == ExitError.deadLetters else { return code }
        return summary.warnings.contains { $0.severity == .limit } ? ExitError.limited : ExitError.done
    }

    /// A JSON object with this report as its last member.
    func added(to object: String) -> String {
        var writer = JSONWriter()
        writer.value(self)
        return object.dropLast() + ",\"links\":" + String(decoding: writer.bytes, as: UTF8.self) + "}"
    }
}
