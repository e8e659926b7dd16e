import MocraFastPath

/// MediaWiki's recent changes, which name the titles that were edited, created, moved or deleted.
///
/// Source: https://www.mediawiki.org/wiki/API:RecentChanges
struct MediaWikiSource: ChangeSource {
    private static let categoryNamespace: Int = 14
    /// The API takes 50 titles at once, but 50 could exceed a server's limit on a URL.
    private static let titlesMax: Int = 20
    /// The kinds of log entry after which their page exists.
    private static let creatingActions: Set<String> = ["restore", "upload", "interwiki"]
    /// The variables that describe a page to its scripts. They precede its text.
    private static let variables = TextPattern(
        literal: #""(?<name>wg(?:PageName|RedirectedFrom|NamespaceNumber|Action|(?:Cur)?RevisionId))":"#
            + #"\s*(?<value>"(?:[^"\\]|\\.)*"|-?\d+)"#)

    func subject(of page: borrowing Response) -> SourceSubject? {
        guard let api = page.ownLink(rel: "edituri"), api.path.hasSuffix("/api.php") else { return nil }
        let scripts = page.document.css("head script").nodes.map { Array($0.writtenText.utf8) }
        var values: [String: JSONNode] = [:]
        for match in TextMatches(Self.variables, in: scripts, faults: ExtractionFaults()) {
            guard let name = match["name"], let value = match["value"] else { continue }
            values[name] = (try? JSONDocument(value))?.root
        }
        guard let title = values["wgPageName"]?.text, let namespace = values["wgNamespaceNumber"]?.int,
            namespace >= 0, values["wgAction"]?.text == "view",
            values["wgRevisionId"]?.int == values["wgCurRevisionId"]?.int
        else { return nil }
        let alias = values["wgRedirectedFrom"]?.text
        return SourceSubject(
            kind: Profile.ChangeSource.Kind.mediaWiki.rawValue,
            base: String(api.path.dropLast("api.php".count)),
            name: alias ?? title, shownName: alias == nil ? nil : title,
            version: alias == nil ? values["wgCurRevisionId"]?.int.map { Int64($0) } : nil, group: namespace,
            isList: namespace == Self.categoryNamespace)
    }

    func read(_ api: WebURL, route: String, into reading: inout SourceReading) async throws {
        let parameters: [(name: String, value: String)] = [
            ("action", "query"), ("format", "json"), ("meta", "siteinfo"), ("list", "recentchanges"),
            ("rctype", "edit|new|log"), ("rcprop", "title|timestamp|ids|loginfo"), ("rclimit", "500"),
        ]
        var continuation: [(name: String, value: String)] = []
        var reachesBack: Bool = reading.since == nil
        var titles: Set<String> = []
        repeat {
            let root = try await reading.get(api.href, parameters + continuation).root
            guard let changes = root["query"]?["recentchanges"], changes.kind == .array,
                let articlePath = root["query"]?["general"]?["articlepath"]?.text
            else {
                // Without a change's id it marks no place in the list, and the next pass would be full too.
                if reading.position?.lastID == 0 { reading.position = nil }
                throw root["error"] == nil ? SourceFault.malformed : SourceFault("reports an error")
            }
            for change in changes.elements {
                if try !add(change, at: articlePath, on: api, &titles, to: &reading) { reachesBack = true }
            }
            continuation = root["continue"]?["rccontinue"].map { [("rccontinue", $0.text)] } ?? []
        } while !continuation.isEmpty && !reachesBack
        // The oldest changes get pruned, so only one that the last pass has seen shows that none is missing.
        guard reachesBack else {
            throw SourceFault("does not reach back to the last pass")
        }
        let sorted = titles.sorted()
        for start in stride(from: 0, to: sorted.count, by: Self.titlesMax) {
            try await addUsers(of: sorted[start...].prefix(Self.titlesMax), api, to: &reading)
        }
    }

    /// Adds the pages that show these. Any page can serve as a template.
    ///
    /// Source: https://www.mediawiki.org/wiki/API:Transcludedin
    private func addUsers(of titles: ArraySlice<String>, _ api: WebURL, to reading: inout SourceReading)
        async throws
    {
        let parameters: [(name: String, value: String)] = [
            ("action", "query"), ("format", "json"), ("prop", "transcludedin"), ("tiprop", "title"),
            ("tilimit", "500"), ("titles", titles.joined(separator: "|")),
        ]
        var continuation: [(name: String, value: String)] = []
        repeat {
            let root = try await reading.get(api.href, parameters + continuation).root
            guard let query = root["query"] else {
                throw root["error"] == nil ? SourceFault.malformed : SourceFault("reports an error")
            }
            for page in query["pages"]?.elements ?? [] {
                for user in page["transcludedin"]?.elements ?? [] {
                    guard let title = user["title"]?.text else { throw SourceFault.malformed }
                    reading.changed.insert(SourceReading.subject(title.replacing(" ", with: "_")))
                }
            }
            continuation = root["continue"]?["ticontinue"].map { [("ticontinue", $0.text)] } ?? []
        } while !continuation.isEmpty
    }

    /// Returns whether the change came after the last complete pass.
    ///
    /// - Parameter titles: Gains the titles that no complete pass has seen changed.
    private func add(
        _ change: JSONNode, at articlePath: String, on api: WebURL, _ titles: inout Set<String>,
        to reading: inout SourceReading
    ) throws(SourceFault) -> Bool {
        guard let id = change["rcid"]?.int else { throw .malformed }
        let lastID = max(id, reading.position?.lastID ?? 0)
        reading.position?.lastID = lastID
        let time = change["timestamp"].flatMap { WallClockInstant(archived: $0.text) }?.milliseconds ?? .max
        let isRecent =
            reading.since?.former?.isNews("\(id)", at: time) ?? (id > reading.since?.lastID ?? .max)
        let revision = change["type"]?.text == "log" ? 0 : change["revid"]?.int ?? 0
        if revision > 0, let title = change["title"]?.text {
            let subject = SourceReading.subject(title.replacing(" ", with: "_"))
            // The newest change comes first.
            reading.versions[subject] =
                reading.versions[subject]
                ?? SourceReading.Version(number: Int64(revision), isRecent: isRecent)
        }
        guard isRecent else { return false }
        let exists =
            change["type"]?.text != "log" || Self.creatingActions.contains(change["logaction"]?.text ?? "")
        let target = change["logtype"]?.text == "move" ? change["logparams"] : nil
        let pages = [
            (change["title"], change["ns"], exists), (target?["target_title"], target?["target_ns"], true),
        ]
        for case (let title?, let namespace, let exists) in pages {
            let name = title.text.replacing(" ", with: "_")
            let subject = SourceReading.subject(name)
            if revision == 0 { reading.changed.insert(subject) }
            titles.insert(title.text)
            // As the wiki spells a title in its own links.
            let encoded = PercentEncoding.encoded(name.utf8, marks: "-._~;@$!*(),/:")
            guard exists, let url = try? WebURL(articlePath.replacing("$1", with: encoded), base: api) else {
                continue
            }
            let group = Self.group(of: namespace?.int ?? 0)
            reading.entries.append(
                SourceReading.Entry(subject: subject, url: url, group: group, isNominated: true))
        }
        return true
    }

    /// A new page is always wanted in the project's, the files', the help and a wiki's own namespaces. In
    /// others, such as those of users and discussions, it is wanted once one of them has a row.
    private static func group(of namespace: Int) -> Int {
        switch namespace {
        case 4, 6, 12, 100..<200, 3_000..<5_000: namespace.isMultiple(of: 2) ? 0 : namespace
        default: namespace
        }
    }
}
