// What the built-in steps and the stages tell each other about a page.

import MocraFastPath

/// The `lastmod` time of an entry of a sitemap or feed.
typealias Announcement = (url: WebURL, lastModified: WallClockInstant)

extension Note<Bool> {
    /// Whether the page gets its item despite `noindex`.
    static let keepsNoindex: Note = Note()
    /// Whether the response is no page of the crawl, so that nothing about it is worth a warning.
    static let skipsReview: Note = Note()
    /// Whether a seed has a type in which its step looks for no links, and was not saved either.
    static let isUnreadType: Note = Note()
    /// Whether the step's module declares items, so that a run without any has missed its purpose.
    static let expectsItems: Note = Note()
}

extension Note<ContentHash> {
    /// The `sha256` of the file that the step has saved.
    static let fileHash: Note = Note()
    /// The `content_hash` of the step's item.
    static let contentHash: Note = Note()
}

extension Note<[Announcement]> {
    /// Set for a sitemap or feed.
    static let announcements: Note = Note()
}
