/// The keys of all that mocra stores with a request, beside the user's `meta`.
///
/// Queues, dead letters, histories and archives have the stored names, and so do the links that nodes of
/// different versions exchange. A name therefore never changes. A version that lacks one passes it along.
package enum RequestNoteKey: UInt8, CaseIterable, Sendable {
    // Fields of `Request` itself.
    case work, source, render, spelling, writtenURL
    // Any module.
    case boundBody, oneHopCookies, referrerPolicy, revisit, usageRecord
    // Site crawls and lists.
    case link, feedEntry, assetLevel, listInput, listLink
    case sitemapSeeded, sitemapLevel, sitemapPages, sitemapGuess, sitemapShare, sitemapFile
    // Declared modules.
    case stepInput, stepCharset, fileItem, filePage, fileStep
    case pageNumber, seenEntries, stalePages, lastItems, identicalPages, bodyPosition, edgeRows, pagingMode
    // Streams.
    case taskID, taskMeta, taskPage, taskPriority
    // External steps.
    case cookieScopes, attemptRetries, attemptPage, sentCookies

    package var storedName: String {
        switch self {
        case .work: "mocra_work"
        case .source: "mocra_source"
        case .render: "mocra_render"
        case .spelling: "mocra_spelling"
        case .writtenURL: "mocra_written"
        case .boundBody: "mocra_bound_body"
        case .oneHopCookies: "one_hop_cookies"
        case .referrerPolicy: "referrer_policy"
        case .revisit: "mocra_revisit"
        case .usageRecord: "usage_record"
        case .link: "mocra_link"
        case .feedEntry: "feed_entry"
        case .assetLevel: "asset_level"
        case .listInput: "mocra_input"
        case .listLink: "list_link"
        case .sitemapSeeded: "sitemap_seeded"
        case .sitemapLevel: "sitemap_level"
        case .sitemapPages: "sitemap_pages"
        case .sitemapGuess: "sitemap_guess"
        case .sitemapShare: "sitemap_share"
        case .sitemapFile: "sitemap_file"
        case .stepInput: "declared_input"
        case .stepCharset: "declared_charset"
        case .fileItem: "declared_item"
        case .filePage: "mocra_file_page"
        case .fileStep: "declared_step"
        case .pageNumber: "declared_page"
        case .seenEntries: "declared_seen"
        case .stalePages: "declared_stale"
        case .lastItems: "declared_items"
        case .identicalPages: "declared_identical"
        case .bodyPosition: "declared_position"
        case .edgeRows: "declared_rows"
        case .pagingMode: "declared_mode"
        case .taskID: "mocra_task_id"
        case .taskMeta: "mocra_task_meta"
        case .taskPage: "mocra_task_page"
        case .taskPriority: "mocra_task_priority"
        case .cookieScopes: "cookie_scopes"
        case .attemptRetries: "mocra_retries"
        case .attemptPage: "mocra_page"
        case .sentCookies: "mocra_sent_cookies"
        }
    }

    private static let byName: [String: RequestNoteKey] = Dictionary(
        allCases.map { ($0.storedName, $0) }, uniquingKeysWith: { first, _ in first })

    init?(storedName: String) {
        guard let key = Self.byName[storedName] else { return nil }
        self = key
    }
}
