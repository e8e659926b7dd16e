import MocraFastPath

/// Reads the sitemaps that profiles name, and knows whether they account for the documents in an
/// application's lists.
///
/// Isolation: the lane that owns it.
struct ListAccounts {
    private struct Account: Sendable, Equatable {
        /// Whether the part that the profile needs has listed pages.
        var hasDocuments: Bool = false
        /// Whether any part could not be read in this run.
        var hasFailed: Bool = false
    }

    private let rows: SiteRows?
    private var accounts: RecentTable<Account> = RecentTable(generationMax: 1 << 12)

    init(_ rows: SiteRows?) { self.rows = rows }

    /// Whether a crawl reads profiles' sitemaps. They would lead beyond a depth limit, a user who includes
    /// lists wants them, and `--sitemap` reads all sitemaps anyway.
    static func areKept(_ context: FeatureContext, module: Int) -> Bool {
        context.wantsDocuments(module: module) && context.limits.frontier.maxDepth == nil
            && context.urlRules.links.filter.current?.include.isEmpty != false
            && context.modules[module].taskRules.requestsVariant != SiteModule.sitemapsVariant
    }

    /// The request for an application's sitemap.
    static func request(for application: Application, _ context: FeatureContext, module: Int) -> Request? {
        guard areKept(context, module: module), let sitemap = application.profile.sitemap,
            let url = try? WebURL(sitemap.url, base: application.base)
        else { return nil }
        var request: Request = SiteSitemap.request(url, level: 0)
        var note = LinkNote()
        note.kind = .sitemap
        note.profile = application.profile.name
        note.base = String(application.base.path)
        note.attach(to: &request)
        return request
    }

    /// Whether the sitemap has the documents of the list at `url`. Nil while that is unknown.
    mutating func covers(_ url: WebURL, _ note: LinkNote) -> Bool? {
        let account: Account = update(Self.name(url, note)) { _ in }
        return account.hasFailed ? false : account.hasDocuments ? true : nil
    }

    /// Takes the result of a sitemap, and follows its parts that have documents. The user has not asked for
    /// the sitemap, so it gives no item, and its failure is only a reason to fetch the lists.
    mutating func review(_ verdict: Verdict, _ attempt: Attempt, _ note: LinkNote, _ profile: Profile?)
        -> Verdict
    {
        var isRead: Bool = false
        switch verdict {
        case .retry, .putBack, .failRun: return verdict
        case .commit:
            isRead = attempt.decision == .parse || attempt.record.status == 304 || attempt.next != nil
        case .filter, .deadLetter: break
        }
        if attempt.gaps.warnings.contains(where: \.mayMeanLoss) { isRead = false }
        attempt.gaps.remove { $0.code == "sitemap_unreadable" || $0.code == "sitemap_limit" }
        var requests: [Request] = attempt.output.listedRequests.filter {
            $0.node != SiteSitemap.key || profile?.kind(of: $0.url, base: note.base) != .list
        }
        let parts: [Int] = requests.indices.filter { requests[$0].node == SiteSitemap.key }
        for index in parts { note.attach(to: &requests[index]) }
        attempt.output = attempt.output.replacing(requests: requests, keepsLinks: true)
        attempt.output.replaceItems(with: ItemBatch())
        let isNeeded: Bool =
            profile?.sitemap?.needs.map { $0.firstMatch(in: attempt.url.href) != nil } ?? true
        let listsPages: Bool = attempt.record.status == 304 || requests.count > parts.count
        let name: String = Self.name(attempt.page.redirectChain.first ?? attempt.url, note)
        let account: Account = update(name) { account in
            if !isRead { account.hasFailed = true }
            // An earlier pass may have read a part that the index no longer has.
            if !isRead || !parts.isEmpty { account.hasDocuments = false }
            if isRead, isNeeded, listsPages { account.hasDocuments = true }
        }
        if let rows {
            attempt.changes.append(
                rows.change(name) { writer in
                    writer.byte(account.hasDocuments ? 1 : 0)
                    writer.number(account.hasFailed ? rows.run : 0)
                })
        }
        guard case .deadLetter = verdict else { return verdict }
        return .filter(.dropped)
    }

    private mutating func update(_ name: String, _ change: (inout Account) -> Void) -> Account {
        let rows: SiteRows? = rows
        func stored() -> Account? {
            rows?.read(name) { reader throws(RowError) in
                Account(hasDocuments: try reader.byte() == 1, hasFailed: try reader.number() == rows?.run)
            }
        }
        return accounts.update(name[...].stableHash, default: stored() ?? Account()) { account in
            change(&account)
            return account
        }
    }

    private static func name(_ url: WebURL, _ note: LinkNote) -> String {
        "lists/\(url.host)\(note.base) \(note.profile)"
    }
}
